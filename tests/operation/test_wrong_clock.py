"""What a clock that was ahead leaves behind."""

import imaplib

import pytest

from support.patience import until
from support.server import Server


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
