"""A node serves only when it has read its feature level and its stored policies, and needs no write for that."""

import contextlib
import json
import re
import shutil

import pytest

from support import control, totp
from support.backups import ALICE, BOB, back_up, backing_up, noise, offline, with_users
from support.damage import RocksRows, Row
from support.findings import QUICK_PROBES, findings, wait_for_finding
from support.logins import log_in
from support.nodes import nodes_over
from support.patience import code_of, timed, until
from support.postgresql import PATIENT_POSTGRESQL

MAIL = "Subject: test\r\n\r\ntext\r\n"
TWO_HOURS_LATER = {"tests.clock_ahead": "2 h"}  # when a node renews its registration
UNREGISTERED = "cannot register its feature level"
WAITING = "does not serve until it has read"
GATE = bytes([2, 0, 0, 0, 0])
REGISTRATION = f"SELECT value FROM holdfast.records WHERE position('\\x130005{GATE.hex()}04' IN key) = 1"
EMBEDDED = pytest.mark.embedded("it uses the store's disk")


def turn_on_totp(server, user):
    path = f"/v1/users/{user}/totp"
    offer = json.loads(control.succeed(server.data, "POST", path))
    control.succeed(server.data, "PUT", path, {"key": offer["key"], "code": totp.code(offer["secret"])})


def guard(server):
    """Alice has more mail than the settings allow, and Bob has two-step login."""
    server.ctl("quota", "default", "10G", "1000")
    for _ in range(3):
        server.deliver(MAIL)
    turn_on_totp(server, BOB)
    server.stop()
    server.settings |= QUICK_PROBES | {"accounts.quota_messages": 2, "auth.failure_delay": "1 ms"}


def assert_guarded_and_read_only(server):
    assert log_in(server, BOB) == "wrong"
    assert code_of(timed(server.deliver, MAIL)[0]) in (451, 452)
    assert server.pop3().retr(1)[1][-1] == b"text"
    assert server.metric("feature_level_enabled") == server.metric("feature_level_supported")


@contextlib.contextmanager
def node_over(postgresql, folder):
    with postgresql.keyspace() as name, nodes_over(folder, postgresql, name, 1, **PATIENT_POSTGRESQL) as nodes:
        yield nodes.servers[0], name


@EMBEDDED
@pytest.mark.alarms
def test_a_server_on_a_full_disk_keeps_its_safeguards_and_lets_mail_be_purged(server):
    guard(server)
    server.settings |= TWO_HOURS_LATER | {"rocksdb.min_free": "1024 GiB"}
    assert_guarded_and_read_only(server.start())
    with server.imap() as client:
        client.select()
        client.store("1:*", "+FLAGS", r"\Deleted")
        assert client.expunge()[0] == "OK"
    server.ctl("vault", "purge", ALICE, "--all")
    assert server.folders(ALICE)["INBOX"]["messages"] == 0


@EMBEDDED
def test_an_upgrade_on_a_full_disk_records_its_level(bare_server):
    bare_server.settings["tests.feature_level"] = 8
    bare_server.start().stop()
    bare_server.settings = {"rocksdb.min_free": "1024 GiB"}
    assert bare_server.start().metric("feature_level_enabled") > 8


def test_a_node_over_a_read_only_database_keeps_its_safeguards_and_registers_later(postgresql, tmp_path):
    with node_over(postgresql, tmp_path) as (server, name):
        guard(server)
        postgresql.sql(f"ALTER DATABASE {name} SET default_transaction_read_only = on")
        server.settings |= TWO_HOURS_LATER
        assert_guarded_and_read_only(server.start())
        before = postgresql.sql(REGISTRATION, name)

        postgresql.sql(f"ALTER DATABASE {name} RESET default_transaction_read_only")
        until(lambda: postgresql.sql(REGISTRATION, name) != before)
        until(lambda: timed(server.deliver, MAIL)[0] == {})


@contextlib.contextmanager
def slow_reads(postgresql, name, table):
    """Scans of the table with that id wait until the block ends, or until the node gives them up."""
    scan = postgresql.sql("SELECT pg_get_functiondef('holdfast.scan'::regproc)", name)
    postgresql.sql("CREATE TABLE public.slow (); GRANT SELECT ON public.slow TO holdfast", name)
    postgresql.sql("INSERT INTO public.slow DEFAULT VALUES", name)
    is_slow = f"get_byte(low, 0) = {table} AND EXISTS (SELECT FROM public.slow)"
    wait = f"WHILE {is_slow} LOOP PERFORM pg_sleep(0.02); END LOOP;"
    postgresql.sql(scan.replace("\nBEGIN\n", f"\nBEGIN\n{wait}\n", 1), name)
    yield
    postgresql.sql("DELETE FROM public.slow", name)


def is_waiting(server):
    with contextlib.suppress(FileNotFoundError, ConnectionError):
        return WAITING in str(findings(server))
    return False


@pytest.mark.full
@pytest.mark.parametrize(("table", "subject"), [(19, "the feature level"), (74, "the stored policies")])
def test_a_node_waits_for_a_slow_read_and_says_so(postgresql, tmp_path, table, subject):
    with node_over(postgresql, tmp_path) as (server, name):
        guard(server)
        server.settings["postgresql.request_timeout"] = "1 s"
        with slow_reads(postgresql, name, table):
            server.start(wait=False)
            until(lambda: is_waiting(server), 20, shows=server.log_text)
            assert f"read {subject}" in str(findings(server)) and not control.is_ready(server.data)
            server.process.terminate()
            assert server.process.wait(60) == 1 and "waiting-for-store" in server.log_text()

            server.start(wait=False)
            until(lambda: is_waiting(server))
        assert server.deliver(MAIL) == {}
        assert log_in(server, BOB) == "wrong" and not is_waiting(server)


def refusal_of(server):
    before = len(server.log_text())
    server.start(wait=False)
    assert server.process.wait(60) == 78
    return server.log_text()[before:]


def repair(server, row):
    assert f"{row} is damaged" in (refusal := refusal_of(server)) and "`holdfastctl store repair`" in refusal
    return offline(server, "store", "repair").stdout


def cut_rows(server, table, is_chosen):
    rows = RocksRows(server)
    chosen = [row._replace(value=row.value[:3], version=row.version and row.version + 1) for row in rows.dump(table)]
    assert (chosen := list(filter(is_chosen, chosen)))
    rows.put(table, chosen)


@pytest.mark.parametrize("engine", [pytest.param("rocksdb", marks=EMBEDDED), "postgresql"])
@pytest.mark.alarms
def test_a_damaged_default_quota_is_named_and_repaired(request, tmp_path, engine):
    with contextlib.ExitStack() as stack:
        if engine == "rocksdb":
            guard(server := request.getfixturevalue("server"))
            cut_rows(server, "quota_policy", lambda _: True)
        else:
            postgresql = request.getfixturevalue("postgresql")
            server, name = stack.enter_context(node_over(postgresql, tmp_path))
            guard(server)
            postgresql.sql("UPDATE holdfast.records SET value = substr(value, 1, 3) WHERE get_byte(key, 0) = 74", name)

        assert "unlimited now" in repair(server, "the default quota")
        assert server.start().deliver(MAIL) == {}
        assert list(server.ctl_json("quota", "show").values()) == [{"bytes": 0, "count": 0}] * 2
        server.ctl("quota", "default", "10G", "4")
        assert code_of(timed(server.deliver, MAIL)[0]) == 552
        server.stop()
        assert "now" not in offline(server, "store", "repair").stdout
        assert code_of(timed(server.start().deliver, MAIL)[0]) == 552


@EMBEDDED
@pytest.mark.parametrize("key", [b"\3\0\0", b"\3\0\0\1\x09"], ids=["cut", "flipped"])
@pytest.mark.alarms
def test_a_damaged_level_is_named_and_repaired(server, key):
    guard(server)
    rows = RocksRows(server)
    [level] = [row for row in rows.dump("task") if row.partition == GATE and row.key[:1] == b"\3"]
    rows.remove("task", [level])
    rows.put("task", [level._replace(key=key)])

    assert "repaired" in repair(server, "the feature level")
    assert log_in(server.start(), BOB) == "wrong" and server.deliver(MAIL) == {}
    assert server.metric("feature_level_enabled") == server.metric("feature_level_supported")


@EMBEDDED
def test_damaged_values_in_the_gate_stop_only_the_registration(server):
    guard(server)
    cut_rows(server, "task", lambda row: row.partition == GATE)
    assert log_in(server.start(), BOB) == "wrong" and server.deliver(MAIL) == {}
    wait_for_finding(server, UNREGISTERED)
    server.stop()

    assert "repaired" in offline(server, "store", "repair").stdout
    server.start().stop()
    assert all(len(row.value) > 3 for row in RocksRows(server).dump("task") if row.key[:1] != b"\3")


@EMBEDDED
def test_a_damaged_record_of_retirement_does_not_revive_the_store(tmp_path):
    with with_users(tmp_path / "server", backing_up(tmp_path)) as server:
        server.stop()
        offline(server, "backup", "final")
        cut_rows(server, "restore_mark", lambda row: row.key == b"\1")
        assert "store revive --never-served" in repair(server, "whether the store is retired")
        assert "the store is retired" in refusal_of(server)
        offline(server, "store", "revive", "--never-served")
        assert server.start().deliver(MAIL) == {}


@EMBEDDED
def test_a_damaged_mark_of_a_restore_lets_the_restore_be_repeated(tmp_path):
    with with_users(tmp_path / "server", backing_up(tmp_path)) as server:
        server.deliver(MAIL)
        back_up(server)
        server.stop()
        RocksRows(server).put("restore_mark", [Row(b"\0", b"\0", 1, b"\2")])
        assert "repeat the restore" in repair(server, "an incomplete restore")
        assert "restore into this store is incomplete" in refusal_of(server)
        offline(server, "restore")
        assert server.start().folders(ALICE)["INBOX"]["messages"] == 1


@EMBEDDED
def test_an_offline_renewal_refuses_a_newer_store(server):
    server.settings["tests.feature_level"] = 1000
    server.restart().stop()
    del server.settings["tests.feature_level"]
    refused = offline(server, "uidvalidity", "renew", "--offline", server.data, check=False)
    assert refused.returncode and "the data uses feature level 1000" in refused.stderr


@EMBEDDED
@pytest.mark.full
def test_a_damaged_block_with_the_level_or_the_default_quota_is_repaired(tmp_path):
    with with_users(tmp_path / "server", {}) as server:
        server.ctl("quota", "default", "10G", "1000")
        for number in range(60):
            server.deliver(noise(str(number), 100))
        server.compact()
        server.stop()
        shutil.copytree(server.data, tmp_path / "saved")
        path = max((server.data / "rows").glob("*.sst"), key=lambda path: path.stat().st_size)
        intact, named = path.read_bytes(), set()

        for at in range(0, len(intact), 700):
            shutil.rmtree(server.data)
            shutil.copytree(tmp_path / "saved", server.data)
            path.write_bytes(intact[:at] + bytes([intact[at] ^ 1]) + intact[at + 1 :])
            server.log.unlink()
            with contextlib.suppress(RuntimeError):
                server.start().kill()
            if row := re.search("(the feature level|the default quota) is damaged", server.log_text()):
                named.add(row[1])
                offline(server, "store", "repair")
                server.start().kill()
        assert named
