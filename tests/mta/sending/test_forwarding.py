"""Mail that is forwarded to other servers: SRS, loops in transit, and groups with mixed members."""

import smtplib

import pytest

from support.patience import until
from support.sending import inbox, message, send_with, statuses, submit


def receive(server, recipient, content=None, sender="ann@example.net"):
    with server.smtp() as client:
        send_with(client, recipient, content or message(author="ann@example.net"), sender=sender)


def test_a_forward_uses_srs_is_not_signed_and_its_bounce_finds_the_way_back(start, remote):
    # Only a local author's mail could be signed, so the forgery must get through.
    server = start({"mailauth.local_sender": "accept", "outbound.withhold_junk": "no"})
    server.ctl("dkim", "generate", "example.org")
    server.ctl("forward", "set", "alice@example.org", "alice@home.example")
    receive(server, "alice@example.org", message(author="bob@example.org"))
    until(lambda: remote.mails)
    [forwarded] = remote.mails
    assert forwarded.sender.startswith("SRS0=") and forwarded.sender.endswith("@example.org")
    assert b"DKIM-Signature" not in forwarded.content and inbox(server) == []
    receive(server, forwarded.sender, sender="")
    until(lambda: len(remote.mails) == 2)
    assert (remote.mails[1].sender, list(remote.mails[1].recipients)) == ("", ["ann@example.net"])
    with pytest.raises(smtplib.SMTPResponseException, match="550"):
        receive(server, forwarded.sender.replace("=ann@", "=eve@"), sender="")


def test_a_forward_that_comes_back_is_refused(start, remote):
    server = start()
    server.ctl("forward", "set", "alice@example.org", "alice@home.example")
    receive(server, "alice@example.org")
    until(lambda: remote.mails)
    with pytest.raises(smtplib.SMTPResponseException, match="5.4.6"):
        receive(server, "alice@example.org", remote.mails[0].content)


def test_an_error_mapping_in_a_group_fails_only_itself(start, remote):
    server = start()
    server.ctl("alias", "set", "old@example.org", "error:550 5.1.6 Moved")
    server.ctl("alias", "set", "team@example.org", "bob@example.org", "old@example.org", "x@example.net")
    submit(server, "team@example.org")
    [report] = inbox(server, count=1)
    assert [fields["Status"] for fields in statuses(report).values()] == ["5.1.6"]
    until(lambda: remote.recipients() == ["x@example.net"])
    assert len(inbox(server, "bob@example.org", 1)) == 1
