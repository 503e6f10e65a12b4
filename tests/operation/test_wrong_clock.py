"""What a wrong clock leaves behind."""

import imaplib
import re
import time

import pytest

from operation.machine import DAY
from support.backups import ALICE, assert_sound, with_users
from support.bucket import Bucket
from support.copies import COLLECTS
from support.findings import run_task
from support.patience import until
from support.sending import message
from support.server import Server
from upgrade.frozen import thaw


def test_mail_deleted_meanwhile_stays_in_the_vault_and_is_no_orphan(tmp_path):
    with Server(tmp_path, {"domains": "example.org"}) as server:
        server.start().add_user("alice@example.org")
        server.deliver("Subject: deleted\r\n\r\ntext\r\n")
        with server.reloaded({"tests.clock_ahead": "30 d"}), server.imap() as client:
            client.select("INBOX")
            client.store("1", "+FLAGS", r"\Deleted")
            client.expunge()
            until(lambda: server.ctl_json("blobs", "audit")["waiting"])
        audit = server.ctl_json("blobs", "audit")
        assert (audit["waiting"], audit["orphaned"]) == (1, 0)


def test_a_revocation_meanwhile_does_not_shut_the_user_out(server):
    with server.reloaded({"tests.clock_ahead": "30 d"}):
        server.ctl("user", "disable", "alice@example.org")
        server.ctl("user", "enable", "alice@example.org")
    with server.imap() as client:
        assert client.select("INBOX")[0] == "OK"


def test_a_session_begun_meanwhile_is_revoked(server):
    with server.reloaded({"tests.clock_ahead": "30 d"}):
        client = server.imap()
    server.ctl("user", "disable", "alice@example.org")
    with pytest.raises((imaplib.IMAP4.abort, OSError)):
        client.noop()


def test_new_mail_is_dated_by_the_corrected_clock(tmp_path):
    with Server(tmp_path, {"domains": "example.org"}) as server:
        server.use_clock()
        server.clock.set_error(365 * DAY)
        server.start().add_user(ALICE)
        server.clock.set_error(0)
        server.deliver(message())
        with server.imap() as client:
            client.select("INBOX")
            [reply] = client.fetch("1", "(INTERNALDATE SAVEDATE)")[1]
    saved = re.sub(rb".*SAVEDATE", b"INTERNALDATE", reply)
    received, saved = (time.mktime(imaplib.Internaldate2tuple(text)) - time.time() for text in (reply, saved))
    assert abs(received) < DAY and saved > 364 * DAY


def delete(server, subject):
    with server.imap() as client:
        client.select("INBOX")
        client.store(client.search(None, "SUBJECT", subject)[1][0], "+FLAGS", r"\Deleted")
        client.expunge()
    server.settle()


def in_vault(server):
    return re.findall("mistake|evidence|secret", server.ctl("vault", "list", ALICE).stdout)


def test_the_vault_works_after_a_clock_was_ahead(tmp_path):
    with Bucket(tmp_path) as bucket, with_users(tmp_path / "site", bucket.settings | COLLECTS) as server:
        with server.reloaded({"tests.clock_ahead": "365 d"}):
            server.ctl("folder", "add", ALICE, "Meanwhile")
        for subject in "mistake", "secret", "evidence":
            server.deliver(message(subject))

        delete(server, "mistake")
        server.ctl("vault", "restore", ALICE, "--all")
        assert server.folders(ALICE)["INBOX"]["messages"] == 3
        delete(server, "secret")
        server.ctl("vault", "purge", ALICE, "--all")
        until(lambda: len(bucket.content()) == 3)
        delete(server, "evidence")
        assert "evidence" in server.ctl("vault", "export", ALICE, "-", "--all").stdout
        assert in_vault(server) == ["evidence"]
        assert_sound(server)

        server.settings["tests.clock_ahead"] = "32 d"
        server.restart().ctl("clock", "accept")
        assert in_vault(server) == []
        until(lambda: len(bucket.content()) == 1)


def test_a_deletion_without_its_time_stays_in_the_vault(tmp_path):
    """Feature level 6 has made the deletions of the test above, and has dated them by the wrong MODSEQ."""
    with Bucket(tmp_path) as bucket, Server(tmp_path, bucket.settings | COLLECTS) as server:
        thaw(server, "deleted-after-a-wrong-clock", bucket)
        assert "evidence" in server.start().ctl("vault", "export", ALICE, "-", "--all").stdout
        assert in_vault(server) == ["evidence"]
        assert_sound(server)

        server.settings["tests.clock_ahead"] = "32 d"
        server.restart().ctl("clock", "accept")
        assert in_vault(server) == ["evidence"]
        server.settle()
        assert len(bucket.content()) == 3


@pytest.mark.embedded("S3 refuses a wrong clock", also="postgresql")
def test_a_clock_that_was_behind_makes_no_mail_and_no_deletion_old(server):
    server.deliver(message("evidence"))
    server.skip_time(100 * DAY)
    server.ctl("clock", "accept")
    server.stop()
    server.clock.set_error(-800 * DAY)
    server.start().deliver(message("new"))
    delete(server, "evidence")
    with server.imap() as client:
        client.select("INBOX")
        client.copy("1", "INBOX")

    server.stop()
    server.clock.set_error(0)
    server.start().ctl("retention", "expire", ALICE, "INBOX", "30d")
    assert run_task(server, "retention")["state"] == "done"
    assert server.folders(ALICE)["INBOX"]["messages"] == 2 and in_vault(server) == ["evidence"]


def test_a_legal_hold_keeps_mail_that_is_deleted_after_a_clock_was_ahead(tmp_path):
    with Bucket(tmp_path) as bucket, with_users(tmp_path / "site", bucket.settings | COLLECTS) as server:
        server.deliver(message("evidence"))
        server.ctl("retention", "hold", ALICE)
        with server.reloaded({"tests.clock_ahead": "365 d"}):
            server.ctl("folder", "add", ALICE, "Meanwhile")
        delete(server, "evidence")

        server.settings["tests.clock_ahead"] = "100 d"
        server.restart().ctl("clock", "accept")
        until(lambda: server.metric("blob_candidates_kept_total"))
        assert in_vault(server) == ["evidence"] and bucket.content()
