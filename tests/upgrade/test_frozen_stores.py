"""The store of each feature level reads back whole, and its safeguards work. See README.md."""

import pytest

from support.backups import assert_sound, back_up, offline
from support.postgresql import PATIENT_POSTGRESQL
from support.sending import inbox, queued
from support.server import Server
from support.slapd import Slapd, login
from support.smtp_peer import Remote
from upgrade import dumps, frozen, sample_mail, sample_site

LEVELS = range(1, 10)
# A run has no mail log and no counters. A restore skips UIDs, gives JMAP new states, and holds the queue.
CHANGED_BY_A_RESTORE = (sample_site.MAIL_LOG, "sent_today", "UIDNEXT", "uidnext", "HIGHESTMODSEQ")
CHANGED_BY_A_RESTORE += ("state", "next_attempt_us", "possible_duplicate")


@pytest.fixture
def relay():
    with Remote() as relay:
        yield relay


@pytest.mark.parametrize("level", LEVELS)
def test_an_embedded_store_upgrades_by_itself(bare_server, relay, level):
    recorded = frozen.thaw(bare_server, f"level-{level}")
    bare_server.settings |= sample_site.settings(bare_server, relay)
    sample_site.assert_upgraded(bare_server.start(), recorded, relay)
    assert bare_server.metric("feature_level_enabled") == bare_server.metric("feature_level_supported")
    assert back_up(bare_server)["run"] == 2
    assert bare_server.alarms() == []


# Levels 1 to 5 write the same format.
@pytest.mark.parametrize("level", [pytest.param(n, marks=pytest.mark.full) if 1 < n < 6 else n for n in LEVELS])
def test_a_backup_run_is_restored(bare_server, relay, level):
    recorded = frozen.unpack(bare_server, f"level-{level}")
    bare_server.data.rename(bare_server.folder / "lost")
    bare_server.settings |= sample_site.settings(bare_server, relay)
    offline(bare_server, "restore", "--keep-uidvalidity")
    sample_mail.assert_same(sample_site.read(bare_server.start()), recorded["backup"], CHANGED_BY_A_RESTORE)
    assert {row["state"] for row in queued(bare_server)} == {"held"}
    sample_site.try_safeguards(bare_server, recorded, relay)
    assert_sound(bare_server)


@pytest.mark.parametrize("level", [2, 8, 9])
def test_a_postgresql_database_is_upgraded(postgresql, relay, tmp_path, level):
    with postgresql.keyspace() as name, Server(tmp_path, postgresql.settings(name) | PATIENT_POSTGRESQL) as server:
        recorded = frozen.unpack(server, f"postgresql-{level}")
        dumps.load_postgresql(postgresql, name, tmp_path)
        server.settings |= sample_site.settings(server, relay)
        if level < 8:
            frozen.upgrade_stopped_cluster(server)
        sample_site.assert_upgraded(server.start(), recorded, relay)


def test_an_ldap_account_is_bound_at_its_first_login(bare_server, tmp_path):
    address = frozen.thaw(bare_server, "no-ldap-binding")["address"]
    with Slapd(tmp_path / "slapd") as slapd:
        _, holder = slapd.user(mail=address)
        bare_server.settings |= slapd.settings() | {"auth.failure_delay": "0"}
        assert [one["Subject"] for one in inbox(bare_server.start(), address)] == ["private"]

        slapd.delete(holder)
        slapd.user(mail=address)
        assert login(bare_server.restart(), address) != "OK"
        assert "ldap-entry-changed" in bare_server.log_text()
