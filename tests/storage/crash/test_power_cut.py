"""What was acknowledged survives a power cut right after the reply. Each test acknowledges one thing last, because a
later sync would save it too."""

import smtplib
import subprocess
import threading

import pytest

from support.backups import ALICE, BOB, back_up, backing_up, new_server, noise, offline, restored
from support.name_server import NameServer
from support.new_server import NewServer
from support.patience import until
from support.postgresql import Proxy, connection_to
from support.sending import queued
from support.server import HOLDFASTCTL, Server
from support.smtp_peer import Peer

from .power import Disk

pytestmark = pytest.mark.embedded("a database syncs its own files")
SIZES = {"in the rows": 500, "in a file": 2_000_000}
sizes = pytest.mark.parametrize("size", SIZES.values(), ids=SIZES)


@pytest.fixture
def disk(tmp_path):
    return Disk(tmp_path)


@pytest.fixture
def node(tmp_path, disk):
    settings = {"domains": "example.org", "outbound.enabled": "yes", "outbound.hold": "yes"}
    with Server(tmp_path, settings | backing_up(disk.root)) as server:
        server.data = disk.root / "data"
        server.start(prefix=disk.prefix)
        server.add_user(ALICE)
        server.add_user(BOB)
        yield server.settle()


def body_of(mail):
    return (mail if isinstance(mail, bytes) else mail.encode()).partition(b"\r\n\r\n")[2]


def bodies(server, user=ALICE, folder="INBOX"):
    client = server.imap(user)
    client.select(folder)
    return [part[1] for part in client.uid("FETCH", "1:*", "(BODY.PEEK[TEXT])")[1] if isinstance(part, tuple)]


@sizes
@pytest.mark.parametrize("recipients", [[ALICE], [ALICE, BOB]], ids=["alone", "shared"])
def test_a_delivery(node, disk, size, recipients):
    mail = noise("Kept", size)
    with node.lmtp() as client:
        client.sendmail("sender@example.net", recipients, mail)
        assert all(client.getreply()[0] == 250 for _ in recipients[1:])
        disk.cut_power(node)
    node.start()
    assert [bodies(node, user) for user in recipients] == [[body_of(mail)]] * len(recipients)


def test_a_move(node, disk):
    node.deliver(mail := noise("Moved", 500))
    client = node.imap()
    client.select("INBOX")
    assert client.uid("MOVE", "1", "Trash")[0] == "OK"
    disk.cut_power(node)
    assert bodies(node.start(), folder="Trash") == [body_of(mail)] and bodies(node) == []


def test_a_new_user(node, disk):
    node.add_user("carol@example.org")
    disk.cut_power(node)
    assert bodies(node.start(), "carol@example.org") == []


@sizes
def test_queued_mail(node, disk, size):
    node.submission().sendmail(ALICE, "x@example.net", noise("Queued", size))
    disk.cut_power(node)
    assert len(queued(node.start())) == 1
    with Peer() as relay:
        node.settings |= {"outbound.hold": "no", "outbound.relay": f"127.0.0.1:{relay.port}"}
        node.restart().ctl("queue", "flush", "--all")
        assert body_of(noise("Queued", size)) in until(lambda: relay.mails)[0][1]


def test_a_backup_run(node, disk, tmp_path):
    mails = [noise(name, size) for name, size in SIZES.items()]
    for mail in mails:
        node.deliver(mail)
        back_up(node)
    disk.cut_power(node)
    with restored(tmp_path / "new", backing_up(disk.root)) as new:
        assert bodies(new) == list(map(body_of, mails))


def test_a_backup_of_a_checkpoint(node, disk, tmp_path):
    node.deliver(mail := noise("Saved", SIZES["in a file"]))
    subprocess.run([*disk.prefix, HOLDFASTCTL, "--data", node.data, "backup", disk.root / "copy"], check=True)
    disk.cut_power(node)
    with new_server(tmp_path / "new", {}) as new:
        new.ctl("restore", disk.root / "copy", new.data)
        assert bodies(new.start()) == [body_of(mail)]


def test_the_files_of_init(disk, tmp_path, monkeypatch):
    with NameServer() as names, NewServer(tmp_path, names) as server:
        server.config, server.data = disk.root / "etc/holdfast.conf", disk.root / "data"
        environment = server.environment()
        monkeypatch.setattr(server, "environment", lambda: [*environment, *disk.prefix])
        server.init()
        written = {path: path.read_bytes() for path in server.config.parent.rglob("*") if path.is_file()}
        disk.lose_unsynced()
        assert {path: path.read_bytes() for path in written} == written
        assert "INBOX" in server.start().folders("postmaster@example.org")


def test_the_mark_of_an_incomplete_import(server, disk, tmp_path):
    server.ctl("quota", "default", "1", "0")
    (tmp_path / "old.mbox").write_text("From sender Thu Jan  1 00:00:00 2026\nSubject: too large\n\ntext\n")
    command = ["import", "mbox", tmp_path / "old.mbox", ALICE, "--manifest", disk.root / "manifest"]
    subprocess.run([*disk.prefix, HOLDFASTCTL, "--data", server.data, *command], check=False, capture_output=True)
    disk.lose_unsynced()
    assert "old.mbox" in (disk.root / "manifest.incomplete").read_text()


def test_the_ledger_of_uncertain_commits(postgresql, disk, tmp_path):
    with postgresql.keyspace() as database, Proxy(postgresql) as proxy:
        connection = {"postgresql.connection": connection_to(database, proxy) + "?sslmode=disable"}
        with Server(tmp_path, postgresql.settings(database) | connection | {"domains": "example.org"}) as node:
            node.data = disk.root / "data"
            offline(node, "schema", "create")
            node.start(prefix=disk.prefix).add_user(ALICE)

            gate = threading.Event()
            proxy.break_writes(1000, b"Unanswered", gate)
            with pytest.raises(smtplib.SMTPDataError, match="451"):
                node.deliver(b"Subject: Unanswered\r\n\r\n")
            disk.cut_power(node)
            gate.set()
            # Only its entry makes the next process look for the outcome.
            node.log.unlink()
            node.start()
            until(lambda: "uncertain-commit-resolved" in node.log_text(), 20, shows=node.log_text)
