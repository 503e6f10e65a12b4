"""A configuration that `init` has not written gets the safe defaults, and they hide nothing that is stored."""

import contextlib
import http.client
import smtplib

import pytest

from operation.machine import DAY
from support.sending import inbox, message, queued, submit
from support.server import Server
from support.tasks import run_task
from support.vault import expunge, listed

ALICE, BOB, CAROL = "alice@example.org", "bob@example.org", "carol@example.org"


@pytest.fixture
def start(tmp_path):
    """The server has only the listeners, paths and cheap hashes of every test, and none of the settings of `init`."""
    with Server(tmp_path) as server:
        server.base_settings = {"domains": "example.org"}

        def start(settings=None):
            server.settings = settings or {}
            server.start()
            for user in ALICE, BOB, CAROL:
                server.add_user(user)
            return server

        yield start


def from_outside(server, sender):
    with server.smtp() as client:
        client.sendmail(sender, ALICE, message(author=sender))


def test_bcc_is_hidden(start):
    server = start()
    submit(server, [BOB, CAROL], message(fields=f"Bcc: {CAROL}\r\n"))
    [copy] = inbox(server, BOB)
    assert "Bcc" not in copy


def test_a_user_cannot_forge_a_colleague(start):
    with pytest.raises(smtplib.SMTPResponseException, match="From header"):
        submit(start(), CAROL, message(author=BOB))


def test_a_stranger_cannot_forge_a_colleague(start):
    with pytest.raises(smtplib.SMTPDataError, match="5.7.26 Mail from the local domain"):
        from_outside(start(), BOB)


def test_a_drop_list_blocks(start):
    server = start()
    server.ctl("drop-list", "add", "example.net")
    with pytest.raises(smtplib.SMTPRecipientsRefused):
        from_outside(server, "sender@example.net")


def test_a_disabled_user_forwards_nothing(start):
    server = start({"outbound.enabled": "yes", "outbound.hold": "yes"})
    server.ctl("forward", "set", ALICE, "private@example.net")
    server.deliver(message(author="sender@example.net"))
    assert len(queued(server)) == 1
    server.ctl("user", "disable", ALICE)
    server.deliver(message(author="sender@example.net"))
    assert len(queued(server)) == 1 and server.folders(ALICE)["INBOX"]["messages"] == 1


def test_a_comment_is_no_token(start, tmp_path):
    (file := tmp_path / "token").write_text(comment := "#revoked-on-monday-see-ticket-4711")
    server = start()
    server.settings = {"admin.token_file": file, "admin.listen": f"127.0.0.1:{server.port('admin')}"}
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.restart().port("admin"))) as api:
        api.request("GET", "/v1/domains", headers={"Authorization": f"Bearer {comment}"})
        assert api.getresponse().status == 401


@pytest.mark.parametrize(
    ("settings", "is_kept"),
    [
        ({"content.grace": "90 d"}, True),
        ({"content.grace": "90 d", "content.vault_retention": "30 d"}, False),
        ({}, False),
    ],
)
def test_the_default_of_the_vault_is_never_shorter_than_the_grace_period(start, settings, is_kept):
    # Without the last setting, the jump of the clock would pause expiry.
    server = start(settings | {"tasks.max_clock_jump": "0"})
    server.deliver(message())
    with server.imap() as client:
        expunge(client)
    server.skip_time(29 * DAY)
    [entry] = listed(server)
    server.skip_time(11 * DAY)
    run_task(server, "gc")
    assert len(listed(server)) == is_kept
    if is_kept:
        server.ctl("vault", "restore", ALICE, entry["id"])
        assert server.folders(ALICE)["Restored-Messages"]["messages"] == 1
