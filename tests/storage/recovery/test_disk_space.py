"""Purged mail leaves the disk and new backups, and deleting mail cures a full disk."""

import base64
import concurrent.futures
import contextlib
import math
import random
import shutil
import smtplib

import pytest

from support.disks import small_disk
from support.patience import until
from support.server import Server
from support.vault import expunge, fetch_all, listed

pytestmark = pytest.mark.embedded("it measures the store's disk")

ALICE, BOB = "alice@example.org", "bob@example.org"
MIB = 1 << 20
RECLAIMS = {"content.purge_after": "0 s", "content.reclaim_interval": "200 ms", "search.index": "none"}
SMALL = {**RECLAIMS, "rocksdb.write_buffer": "2 MiB", "rocksdb.min_free": "16 MiB"}


def mail(number, size=120_000):
    """RocksDB cannot compress it, so without content.compression its last lines are in the store's files."""
    body = base64.encodebytes(random.Random(number).randbytes(size)).replace(b"\n", b"\r\n")
    return b"Subject: %d\r\n\r\n%s" % (number, body)


def holds(folder, message):
    pieces = [line[20:44] for line in message.split(b"\r\n")[-6:-2]]
    for path in folder.rglob("*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            content = path.read_bytes()
            if any(piece in content for piece in pieces):
                return True
    return False


def start(server):
    server.start()
    server.add_domain("example.org")
    server.add_user(ALICE)
    server.add_user(BOB)


def is_accepted(server, message, to=ALICE):
    try:
        server.deliver(message, to=to)
    except smtplib.SMTPDataError as refusal:
        assert refusal.smtp_code == 451
        return False
    return True


def fill_to(disk, free):
    """Leave a margin of 5 MiB to any limit: the server's spool files and write-ahead log come and go."""
    assert shutil.disk_usage(disk).free > free
    with (disk / "ballast").open("wb", buffering=0) as ballast:
        while (excess := shutil.disk_usage(disk).free - free) > 0:
            ballast.write(bytes(min(excess, MIB)))


def blob_file_bytes(server):
    """The size of RocksDB's blob files, or infinity if a compaction replaced one during the count."""
    try:
        return sum(path.stat().st_size for path in list((server.data / "rows").glob("*.blob")))
    except FileNotFoundError:
        return math.inf


@pytest.mark.parametrize("settings", [{}, {"content.inline_max": "16 KiB"}], ids=["blob-files", "inline"])
def test_purged_mail_leaves_the_disk_and_new_backups(tmp_path, settings):
    mails = {uid: mail(uid, 9000) for uid in range(1, 21)}
    # The test searches the files for the text of a mail.
    with Server(tmp_path, {**RECLAIMS, **settings, "content.compression": "none"}) as server:
        start(server)
        for message in mails.values():
            server.deliver(message)
        server.ctl("backup", tmp_path / "before")
        assert holds(server.data / "rows", mails[7]) and holds(tmp_path / "before", mails[7])
        with server.imap() as client:
            expunge(client, "7")
        server.ctl("vault", "purge", ALICE, "--all")
        until(lambda: not holds(server.data / "rows", mails[7]))
        server.ctl("backup", tmp_path / "after")
        assert not holds(tmp_path / "after", mails.pop(7)) and holds(tmp_path / "after", mails[8])
        with server.restart().imap() as client:
            kept = fetch_all(client)
        assert kept.keys() == mails.keys() and all(kept[uid].endswith(mails[uid]) for uid in mails)
        assert server.alarms() == []


def test_deleting_every_other_mail_cures_a_full_disk(tmp_path):
    """Less space is free than the remaining mail takes, so the store has to be rewritten in steps."""
    with small_disk(tmp_path / "disk", 80) as disk, Server(disk, SMALL) as server:
        server.log = tmp_path / "log"
        start(server)
        with server.lmtp() as client:
            for uid in range(1, 241):
                client.sendmail("sender@example.net", [ALICE], mail(uid))
        server.restart()
        stored = blob_file_bytes(server)
        assert 240 * 120_000 < stored < 80 * MIB
        fill_to(disk, 8 * MIB)
        until(lambda: not is_accepted(server, mail(0, 10), to=BOB))
        with server.imap() as client:
            expunge(client, ",".join(map(str, range(1, 241, 2))))
        server.ctl("vault", "purge", ALICE, "--all")
        # Free space would be an inexact measure, because RocksDB's preallocated log comes and goes.
        until(lambda: blob_file_bytes(server) < 0.501 * stored, shows=lambda: (blob_file_bytes(server), stored))
        until(lambda: is_accepted(server, mail(0), to=BOB))
        with server.restart().imap() as client:
            kept = fetch_all(client)
        assert list(kept) == list(range(2, 241, 2)) and all(kept[uid].endswith(mail(uid)) for uid in kept)
        assert "engine-failed" not in server.log_text()


def test_every_way_to_delete_works_on_a_full_disk(tmp_path):
    with small_disk(tmp_path / "disk", 64) as disk, Server(disk, SMALL) as server:
        server.log = tmp_path / "log"
        start(server)
        for number in range(30):
            server.deliver(mail(number, 100))
        server.deliver(mail(99, 100), to=BOB)
        client = server.imap()
        client.create("Old")
        client.append("Old", None, None, mail(98, 100))
        client.logout()
        fill_to(disk, 10 * MIB)
        until(lambda: not is_accepted(server, mail(0, 10), to=BOB))
        server.restart()
        client = server.imap()

        # Refused deliveries share commits with the deletions, and neither changes the other's outcome.
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            deliveries = [pool.submit(is_accepted, server, mail(number, 10)) for number in range(100, 200)]
            for uid in range(1, 29):
                expunge(client, str(uid))
        assert not any(delivery.result() for delivery in deliveries)
        assert client.uid("COPY", "29", "Trash")[0] == "NO"
        assert client.uid("MOVE", "29", "Trash")[0] == "OK"
        assert client.delete("Old")[0] == "OK"
        pop3 = server.pop3()
        pop3.dele(1)
        assert pop3.quit().startswith(b"+OK")
        assert server.folders(ALICE)["INBOX"]["messages"] == 0
        bob = server.ctl_json("user", "remove", BOB)["account"]
        until(lambda: len(listed(server)) == 30 and listed(server, account=bob))
        for account in (ALICE, bob):
            server.ctl("vault", "purge", account, "--all")
        until(lambda: server.ctl_json("blobs", "audit")["blobs"] == 1)
