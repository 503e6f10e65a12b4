"""A disk that fills up: temporary failures, nothing lost, and all is well when there is room again."""

import concurrent.futures
import os
import shutil
import smtplib

import pytest

from support.disks import resize, small_disk
from support.findings import wait_for_finding
from support.large_mail import large_mail
from support.patience import until
from support.server import Server

pytestmark = pytest.mark.embedded("it fills the store's disk")


def subjects(server):
    client = server.imap()
    client.select()
    _, data = client.uid("FETCH", "1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])")
    client.logout()
    return sorted(part[1].split(b":")[1].strip().decode() for part in data if isinstance(part, tuple))


def fill(server):
    """Delivers until refused; what was acknowledged."""
    acknowledged = []
    body = os.urandom(120000).hex()  # small enough to stand among the rows
    lines = "\r\n".join(body[at : at + 76] for at in range(0, len(body), 76))
    for number in range(1000):
        try:
            server.deliver(f"Subject: n{number:04}\r\n\r\n{lines}\r\n")
        except smtplib.SMTPRecipientsRefused as refusal:
            codes = [code for code, _ in refusal.recipients.values()]
            return acknowledged, codes
        except smtplib.SMTPResponseException as refusal:
            return acknowledged, [refusal.smtp_code]
        acknowledged.append(f"n{number:04}")
    raise AssertionError("the disk does not fill")


SETTINGS = {"rocksdb.write_buffer": "4 MiB", "rocksdb.min_free": "24 MiB"}


@pytest.mark.full
def test_large_mails_that_come_at_once_leave_room_for_rows(tmp_path):
    mail = large_mail(9_500_000)
    with small_disk(tmp_path / "disk", 96) as disk, Server(disk, SETTINGS) as server:
        server.log = tmp_path / "log"
        server.start()
        server.add_domain("example.org")
        server.add_user("alice@example.org")

        def is_taken(number):
            try:
                return server.deliver(b"X-Number: %d\r\n" % number + mail) == {}
            except smtplib.SMTPDataError as refusal:
                assert refusal.smtp_code == 451
                return False

        with concurrent.futures.ThreadPoolExecutor(16) as senders:
            taken = sum(senders.map(is_taken, range(16)))
        assert 0 < taken < 8
        server.deliver("Subject: small\r\n\r\n")
        assert server.folders("alice@example.org")["INBOX"]["messages"] == taken + 1
        server.stop()


def test_a_full_disk_refuses_for_the_time_being_and_loses_nothing(tmp_path):
    with small_disk(tmp_path / "disk", 96) as disk, Server(disk, SETTINGS) as server:
        server.log = tmp_path / "log"
        server.start()
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        (disk / "ballast").write_bytes(bytes(24 << 20))
        acknowledged, codes = fill(server)
        assert acknowledged and all(400 <= code < 500 for code in codes)
        # A flush that is under way frees its write-ahead log, which could make room again.
        with (disk / "ballast").open("ab") as ballast:
            ballast.write(bytes(10 << 20))
        wait_for_finding(server, "the disk is full: ")
        refused = server.ctl("domain", "add", "example.net", check=False)
        assert refused.returncode == 1 and "the disk is full" in refused.stderr
        assert subjects(server) == acknowledged

        (disk / "ballast").unlink()
        until(lambda: server.ctl("domain", "add", "example.net", check=False).returncode == 0)
        server.deliver("Subject: n9999\r\n\r\nroom again\r\n")
        assert subjects(server) == [*acknowledged, "n9999"]
        server.restart()
        assert subjects(server) == [*acknowledged, "n9999"]
        server.stop()


@pytest.mark.alarms
def test_a_server_starts_on_a_disk_that_another_program_has_filled(tmp_path):
    with small_disk(tmp_path / "disk", 400) as disk, Server(tmp_path, SETTINGS) as server:
        server.data = disk / "data"
        server.start().add_domain("example.org")
        server.add_user("alice@example.org")
        server.deliver("Subject: stored\r\n\r\n")
        server.stop()
        resize(disk, shutil.disk_usage(disk).used)
        assert subjects(server.start()) == ["stored"]
        server.stop()

        resize(disk, shutil.disk_usage(disk).used)
        server.start(wait=False)
        until(lambda: not server.is_running())
        assert "reserve is used up" in server.log_text()
        server.kill()
