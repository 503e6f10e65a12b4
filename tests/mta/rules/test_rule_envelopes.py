"""Rules that choose the envelope sender, or that read DSN requests and count lines."""

import smtplib

import pytest

from support.patience import until
from support.ruled import Ruled
from support.sending import message, send_with
from support.smtp_peer import Peer

ANN = "ann@example.net"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with (
        Peer(RCPT=lambda line: "550 5.1.1 gone" if "<gone@" in line else None) as peer,
        Ruled(tmp_path_factory.mktemp("envelopes"), {"outbound.relay": f"127.0.0.1:{peer.port}"}) as server,
    ):
        server.peer = peer
        yield server.begin()


@pytest.mark.parametrize("action", ["redirect", "copy"])
@pytest.mark.parametrize(
    ("given", "chosen", "sent"),
    [(ANN, "own@example.org", "own@example.org"), (ANN, "<>", ""), ("", "own@example.org", "")],
)
def test_the_chosen_sender_reaches_only_the_new_addresses(site, action, given, chosen, sent):
    user, other, target = site.users(3)
    site.use_one("data", f"recipient: {user}", f"{action}: {{to: [{target}, far@far.test], sender: '{chosen}'}}")
    site.peer.mails.clear()
    assert site.send([user, other], message(author=ANN), given).startswith("250 ")

    until(lambda: site.peer.mails)
    assert [line for line in site.peer.commands if line.startswith("MAIL")][-1].startswith(f"MAIL FROM:<{sent}>")
    assert [site.last(one)["Return-Path"] for one in (target, other)] == [f"<{sent}>", f"<{given}>"]
    assert b"DKIM-Signature" not in site.peer.mails[0][1] and site.counts(user) == [action == "copy"]


def test_the_bounce_goes_to_the_chosen_sender(site):
    user, owner, sender = site.users(3)
    site.use_one("data", f"recipient: {user}", f"redirect: {{to: gone@far.test, sender: {owner}}}")
    with site.submission(sender) as client:
        send_with(client, user, message(author=sender), sender=sender, rcpt_options=["NOTIFY=NEVER"])
    assert b"5.1.1 gone" in site.last_bytes(owner) and site.settle().counts(sender) == [0]


@pytest.mark.parametrize(
    "value", ["{sender: a@example.org}", "{to: a@example.org, sender: a}", "{to: a@b.c, from: a@b.c}"]
)
def test_a_nearly_right_value_is_refused(site, value):
    site.rules_file.write_text(f"- {{name: one, stage: data, then: {{copy: {value}}}}}")
    assert "reload-failed" in site.reload()


@pytest.mark.parametrize("stage", ["rcpt", "data"])
@pytest.mark.parametrize("word", ["success", "failure", "delay", "never", "default"])
def test_dsn_requests(site, stage, word):
    [user] = site.users(1)
    site.use_one(stage, f"dsn_requested: {word}")
    for notify in ("SUCCESS", "failure", "FAILURE,DELAY", "NEVER", ""):
        with site.submission(user) as client:
            try:
                send_with(client, user, message(author=user), sender=user, rcpt_options=notify and [f"NOTIFY={notify}"])
                holds = False
            except smtplib.SMTPResponseException as refusal:
                holds = b"by policy" in refusal.smtp_error
        assert holds == (word in (notify.lower() or "default")), notify


def test_only_the_lines_of_the_body_count(site):
    [user] = site.users(1)
    site.use_one("data", "lines_over: 2")
    bodies = ["", "a\r\nb\r\n", "a\r\nb\r\n\r\n"]
    assert [site.send(user, f"From: {ANN}\r\nA: 1\r\nB: 2\r\n\r\n{body}")[:3] for body in bodies] == [
        "250",
        "250",
        "550",
    ]


def test_postmaster_without_a_domain_matches_in_the_domain_of_the_operator(site):
    (user,) = site.users(1)
    site.ctl("alias", "set", "postmaster@example.org", user)
    site.use_one("rcpt", "recipient: postmaster@example.org", "{reject: By the rule}")
    assert "By the rule" in site.send("Postmaster")
    site.use_one("rcpt", "recipient: postmaster@example.net")
    assert site.send("Postmaster").startswith("250 ")
