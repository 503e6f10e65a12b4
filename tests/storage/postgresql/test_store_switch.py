"""A switch proves the new store first, survives interruptions, and leaves the old store given up."""

import contextlib
import json
import os
import pathlib
import pty
import re
import shutil
import signal
import smtplib
import socket
import subprocess

import pytest

from support import certificates
from support.backups import (
    ALICE,
    back_up,
    backing_up,
    flip_bit,
    key_file,
    noise,
    offline,
    refusal_of_run,
    with_users,
)
from support.damage import RocksRows
from support.growing import STAGES, encrypted_site, follow_the_guide, refusal, store, successor
from support.nodes import Nodes, nodes_over
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL, PORT, SECRET, PostgreSQL, connection_to, give_to_database
from support.sending import inbox, message, queued, sending_to, submit, until_attempted
from support.server import HOLDFASTCTL
from support.smtp_peer import Remote

pytestmark = [pytest.mark.ci, pytest.mark.timeout(300)]

LARGE = 600_000  # so that it is a file
LOSE_CONTENT = "DELETE FROM holdfast.records WHERE get_byte(key, 0) = 7"


@pytest.fixture
def database(postgresql):
    with postgresql.keyspace() as name:
        yield name


@pytest.fixture
def site(postgresql, database):
    """`cluster` is its configuration with the new store."""
    with encrypted_site() as site:
        password = site.share("postgresql-password", SECRET + "\n")
        stores = "engine:\n  kind: postgresql\npostgresql:\n  request_timeout: 30 s\n"
        stores += f"  connection: {connection_to(database, postgresql)}\n  password_file: {password}\n"
        site.cluster = site.share("cluster.conf", site.config.read_text() + stores)
        yield site


def deliver_file(site, subject):
    before = set(site.data.glob("content/*/*/*"))
    site.deliver(noise(subject, LARGE))
    [path] = set(site.data.glob("content/*/*/*")) - before
    return path


def start_switched(site):
    site.process.wait()
    shutil.copy(site.cluster, site.config)
    return site.start()


def test_the_guide_leads_to_postgresql():
    with PostgreSQL() as database:
        tls = certificates.make(database.folder / "tls", f"db,IP:{database.address}")
        database.sql(f"ALTER SYSTEM SET ssl_key_file = '{give_to_database(tls / 'key.pem')}'")
        database.sql(f"ALTER SYSTEM SET ssl_cert_file = '{tls / 'certificate.pem'}'")
        database.set("ssl", "on")
        database.sql("CREATE DATABASE holdfast OWNER holdfast")
        files = {"postgresql-password": SECRET + "\n", "postgresql-ca.pem": (tls / "ca.pem").read_text()}
        follow_the_guide("postgresql", {"10.0.0.1": f"{database.address}:{PORT}"}, files)


def test_nothing_stops_unless_the_servers_user_can_start_and_read_everything(site, postgresql, database):
    path, good = deliver_file(site, "plan"), site.cluster.read_text()

    def refused():
        done = site.run("store", "switch", site.cluster)
        assert done.returncode and site.is_running(), done.stderr
        return done.stderr

    site.cluster.write_text(good + "backup:\n  s3_endpoint: http://127.0.0.1:9\n  s3_bucket: backup\n")
    assert "`holdfastd --check` refuses" in refused()
    site.cluster.write_text(good)

    for private in site.folder / "admin-token", site.folder / "postgresql-password":
        private.chmod(0o600)
        assert private.name in refused()
        private.chmod(0o640)

    shutil.chown(path.parent, "root")
    assert f"cannot list {path.parent}" in refused()
    shutil.chown(path.parent, "nobody")

    assert not site.run("store", "copy", site.cluster).returncode
    postgresql.sql(LOSE_CONTENT, database)
    shutil.chown(path, "root")
    with subprocess.Popen(site.command("store", "switch", site.cluster), stderr=subprocess.PIPE, text=True) as command:
        line = next(line for line in command.stderr if "trying again" in line or "Stopping" in line)
        command.kill()
    assert f"copy content {path.name}" in line
    shutil.chown(path, "nobody")

    before = site.bodies()
    assert not site.run("store", "switch", site.cluster).returncode
    assert start_switched(site).bodies() == before


def test_what_the_old_store_has_lost_is_named_and_does_not_block(site):
    missing, damaged = deliver_file(site, "missing"), deliver_file(site, "damaged")
    missing.unlink()
    flip_bit(damaged)
    done = site.run("--json", "store", "copy", site.cluster)
    assert f"{missing.name} is missing" in done.stderr and f"{damaged.name} is damaged" in done.stderr
    assert json.loads(done.stdout)["lost_objects"] == 2

    # What arrives after the proof of everything is proved as a change.
    with site.switch_held_in("Reading with the new settings.", site.cluster) as (command, messages):
        command.send_signal(signal.SIGSTOP)
        late = deliver_file(site, "late")
        late.unlink()
        command.send_signal(signal.SIGCONT)
        said = b"".join(iter(lambda: messages.read(1 << 16), b"")).decode()
        assert command.wait() == 1 and f"{late.name} is missing" in said and "is retired" in said, said


@pytest.mark.parametrize("level, damage", [(8, "is damaged in the old store"), (9, "a row of account is damaged")])
def test_a_key_that_the_record_lacks_is_missed_all_the_same(tmp_path, postgresql, database, level, damage):
    first, second = key_file(tmp_path / "first"), key_file(tmp_path / "second", "second")
    (tmp_path / "both").write_text(second.read_text() + first.read_text())
    with with_users(tmp_path / "site", {"content.key_file": first, "tests.feature_level": level}) as old:
        old.deliver(message())
        old.stop()
        old.settings["content.key_file"] = second
        store(old, "accept-loss")
        new = successor(old, postgresql.settings(database) | PATIENT_POSTGRESQL)
        assert damage in store(old, "copy", new.config, check=False).stderr

        # A server would record a lost key again when it comes back, so the mark of its loss is removed.
        rows = RocksRows(old)
        rows.remove("restore_mark", [row for row in rows.dump("restore_mark") if b"key first" in row.key])
        old.settings["content.key_file"] = tmp_path / "both"
        old.start().write_configuration()
        words = ["--data", old.data, "--config", old.config, "store", "switch", new.config]
        with subprocess.Popen([HOLDFASTCTL, *words], stderr=subprocess.PIPE) as command:
            line = next(line for line in command.stderr if b"cannot serve" in line or b"Stopping" in line)
            command.kill()
        assert b"the new store cannot serve" in line


def has_written_rows(process):
    """RocksDB creates a write-ahead log when it is opened."""
    with contextlib.suppress(FileNotFoundError):
        return any(path.readlink().match("rows/*.log") for path in pathlib.Path(f"/proc/{process.pid}/fd").iterdir())


def test_after_an_interruption_at_any_stage_the_old_server_serves(site):
    deliver_file(site, "minutes")
    before = site.bodies()
    for stage in STAGES:
        with site.switch_held_in(stage, site.cluster) as (command, _):
            if stage == STAGES[-1]:
                site.process.wait()
                until(lambda: has_written_rows(command))
            command.send_signal(signal.SIGINT)
            assert command.wait() == -signal.SIGINT
        assert site.files_of_root() == [], stage
        if not site.is_running():
            assert not site.run("store", "revive", "--never-served").returncode
            site.start()
        assert site.bodies() == before
        assert not site.run("store", "cancel").returncode

    assert not site.run("store", "switch", site.cluster).returncode
    assert start_switched(site).bodies() == before


def test_other_commands_work_as_the_servers_user_but_read_what_only_root_can(site):
    site.deliver(message())
    back_up(site)
    site.stop()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        stalled = re.sub(r"@[\d.:]+/", f"@127.0.0.1:{silent.getsockname()[1]}/", site.cluster.read_text())
        words = ["--config", site.share("stalled.conf", stalled), "store", "accept-loss"]
        with subprocess.Popen(site.command(*words), umask=0o77) as command, silent.accept()[0]:
            status = pathlib.Path(f"/proc/{command.pid}/status").read_text()
            command.kill()
    assert re.search(r"^Uid:\s+0\s+65534\s", status, re.M)

    shutil.rmtree(site.data)
    shutil.chown(site.folder / "data-backup", "root")
    done = site.run("restore")
    assert not done.returncode and site.files_of_root() == [], done.stderr
    shutil.chown(site.folder / "data-backup", "nobody")
    assert len(site.start().bodies()) == 1


def test_a_terminal_shows_the_total_and_the_time_left(site):
    deliver_file(site, "one")
    terminal, line = pty.openpty()
    subprocess.run(site.command("store", "copy", site.cluster), stderr=line, check=True)
    os.close(line)
    with open(terminal, "rb", buffering=0) as shown:
        done, total = re.search(rb"(\d+) of (\d+) items, \d+:\d\d:\d\d left", shown.read(1 << 16)).groups()
    assert 0 < int(done) <= int(total)


def test_a_node_that_was_cut_off_writes_nothing_into_a_retired_store(postgresql, database, tmp_path):
    settings = backing_up(tmp_path) | PATIENT_POSTGRESQL | {"health.probe_interval": "1 h"}
    with nodes_over(tmp_path, postgresql, database, **settings) as nodes:
        one, other = nodes.servers
        other.deliver(message("before"))
        one.stop()
        other.settle().process.send_signal(signal.SIGSTOP)
        try:
            offline(one, "backup", "final")
        finally:
            other.process.send_signal(signal.SIGCONT)
        with pytest.raises(smtplib.SMTPDataError) as refused:
            other.deliver(message("late"))
        assert refused.value.smtp_code // 100 == 4 and "retired" in refusal(one)

        store(one, "revive", "--never-served")
        one.start().deliver(message("revived"))
        assert [mail["Subject"] for mail in inbox(one)] == ["before", "revived"]


def test_a_rehearsal_sends_nothing_and_leaves_the_backup_alone(postgresql, database, tmp_path):
    with Remote() as remote, with_users(tmp_path / "site", backing_up(tmp_path) | sending_to(remote)) as real:
        uidvalidity = real.folders(ALICE)["INBOX"]["uidvalidity"]
        back_up(real)
        remote.replies["*"] = "450 4.2.0 Later"
        submit(real, "bank@example.net")
        until_attempted(real)
        real.stop()
        remote.replies = {}

        with successor(real, postgresql.settings(database) | PATIENT_POSTGRESQL) as rehearsal:
            said = offline(rehearsal, "schema", "import", real.data).stderr
            assert "queue release --all" in said and "store take-over" in said
            assert rehearsal.start().folders(ALICE)["INBOX"]["uidvalidity"] == uidvalidity
            rehearsal.ctl("queue", "flush", "--all")
            assert [row["state"] for row in queued(rehearsal.settle())] == ["held"] and not remote.mails
            assert "--take-over" in refusal_of_run(rehearsal)

            rehearsal.ctl("queue", "release", "--all")
            until(lambda: remote.mails and not queued(rehearsal))
            assert back_up(rehearsal, take_over=True)["run"] == 2 and back_up(rehearsal)["run"] == 3
        assert len(remote.mails) == 1


@pytest.mark.parametrize("kind", ["bounce", "queued"])
def test_a_target_whose_only_mail_is_not_our_notice_is_not_erased(kind, postgresql, database, tmp_path):
    with Remote() as remote, Nodes(tmp_path, postgresql, database) as nodes, with_users(tmp_path / "old", {}) as old:
        target = nodes.start(**PATIENT_POSTGRESQL, **sending_to(remote))
        target.add_domain("example.org")
        target.add_user(ALICE)
        remote.replies["*"] = "450 4.2.0 Later"
        if kind == "bounce":
            target.deliver(message("Undelivered", "Holdfast <postmaster@example.org>"), sender="")
        else:
            submit(target, "far@example.net")
        target.stop()
        assert "in use" in store(old, "copy", successor(old, target.settings).config, check=False).stderr
        assert len(inbox(target.start()) + queued(target)) == 1
