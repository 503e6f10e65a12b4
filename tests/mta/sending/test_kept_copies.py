"""Mail that a user passes on or discards is kept where a legal hold or a deletion from the queue requires it."""

import pytest

from support.patience import until
from support.sending import inbox, incoming, queued, send_with, submit
from support.vault import listed

ALICE, BOB, ANN, HOME = "alice@example.org", "bob@example.org", "ann@example.net", "alice@home.example"


def receive(server, recipient, subject):
    with server.smtp() as client:
        send_with(client, recipient, incoming(subject), sender=ANN)
    server.settle()


def use(server, way):
    if isinstance(way, str):
        server.ctl("sieve", "put", ALICE, "main", "-", "--activate", text=way)
    else:
        server.ctl(*way)


def in_vault(server, user=ALICE):
    return [one["subject"] for one in listed(server, account=user)]


@pytest.mark.parametrize(
    "way",
    [
        ("forward", "set", ALICE, HOME),
        ("forward", "set", ALICE, BOB),
        ("user", "leave", ALICE, "--forward", BOB),
        "discard;",
        f'redirect "{HOME}";',
        'require "editheader"; deleteheader "Subject"; keep;',
    ],
    ids=str,
)
def test_a_legal_hold_keeps_what_a_user_does_not_store(start, way):
    server = start({"content.vault": "no", "quota_warning.thresholds": ""})
    server.ctl("alias", "set", "all@example.org", BOB, ALICE)
    use(server, way)
    receive(server, ALICE, "Before")
    server.ctl("retention", "hold", ALICE)
    stored = server.ctl_json("user", "show", ALICE)["used"]["count"]
    if not stored:
        server.ctl("user", "quota", ALICE, "10", "0")
    receive(server, ALICE, "Direct")
    receive(server, "all@example.org", "To the group")
    # A leaver gets no mail through a group.
    until(lambda: sorted(in_vault(server)) == ["Direct", "To the group"][: 1 if "leave" in way else 2])
    assert server.ctl_json("user", "show", ALICE)["used"]["count"] == 3 * stored and not in_vault(server, BOB)

    server.ctl("vault", "restore", ALICE, listed(server)[0]["id"], "--to", BOB)
    assert server.restart().ctl("check").returncode == 0


def test_a_legal_hold_keeps_the_copy_that_a_full_mailbox_refuses(start):
    server = start({"quota_warning.thresholds": ""})
    server.ctl("forward", "copy", ALICE, HOME)
    server.ctl("retention", "hold", ALICE)
    receive(server, ALICE, "Stored")
    inbox(server, count=1)
    server.ctl("user", "quota", ALICE, "10", "0")
    receive(server, ALICE, "Only forwarded")
    until(lambda: in_vault(server) == ["Only forwarded"])


@pytest.mark.parametrize("way", [("forward", "set", ALICE, HOME), f'redirect "{HOME}";'], ids=str)
def test_the_clean_up_after_a_stolen_password_keeps_other_peoples_mail(start, remote, way):
    server = start()
    remote.replies[HOME] = "451 4.3.0 Later"
    use(server, way)
    receive(server, ALICE, "Contract")
    submit(server, HOME, incoming("Spam").replace(ANN.encode(), ALICE.encode()))
    until(lambda: remote.asked[HOME] >= 2)
    server.ctl("user", "lockdown", ALICE)
    server.ctl("queue", "delete", "--login", ALICE)
    until(lambda: not queued(server))
    until(lambda: server.ctl_json("user", "show", ALICE)["used"]["count"])
    server.ctl("user", "password", ALICE, text="another password\n")
    server.ctl("user", "enable", ALICE)
    with server.settle().imap(ALICE, "another password") as client:
        assert client.select()[1] == [b"1"] and client.search(None, "SUBJECT", "Contract")[1] == [b"1"]
    assert not remote.mails and not inbox(server, BOB)


@pytest.mark.parametrize("target", [HOME, BOB])
def test_a_user_who_forwards_without_a_copy_sends_the_vacation_reply(start, remote, target):
    server = start()
    server.ctl("forward", "set", ALICE, target)
    server.ctl("vacation", "set", ALICE, "--text", "Back on Monday.")
    use(server, "discard;")
    with server.smtp() as client:
        send_with(client, ALICE, incoming(fields=f"To: {ALICE}\r\nPrecedence: bulk\r\n"), sender="list@example.net")
        for _ in range(2):
            send_with(client, ALICE, incoming(fields=f"To: {ALICE}\r\n"), sender=ANN)
    until(lambda: not queued(server.settle()))
    [reply] = [mail for mail in remote.mails if b"Back on Monday." in mail.content]
    assert list(reply.recipients) == [ANN] and not inbox(server)
    assert len(remote.mails) + len(inbox(server, BOB)) == 4


def test_a_leavers_vacation_reply_is_signed(start, remote):
    server = start()
    server.ctl("user", "leave", ALICE)
    server.ctl("vacation", "set", ALICE, "--text", "Alice has left.")
    with server.smtp() as client:
        send_with(client, ALICE, incoming(fields=f"To: {ALICE}\r\n"), sender=ANN)
    [reply] = until(lambda: remote.mails)
    assert b"DKIM-Signature" in reply.content


def test_a_jump_of_the_clock_returns_no_queued_mail(start, remote):
    server = start()
    remote.replies[HOME] = "451 4.3.0 Later"
    submit(server, HOME)
    until(lambda: remote.asked[HOME])
    with server.reloaded({"tests.clock_ahead": "30 d"}):
        server.ctl("queue", "flush", "--all")
        until(lambda: remote.asked[HOME] > 1)
        assert queued(server.settle())
        server.ctl("clock", "accept")
        server.ctl("queue", "flush", "--all")
        until(lambda: not queued(server))
