"""Recipient rewriting, through holdfastctl and SMTP."""

import concurrent.futures
import smtplib

import pytest

from support import control
from support.patience import until
from support.sending import inbox, message, submit
from support.smtp_peer import Peer

ALICE, BOB = "alice@example.org", "bob@example.org"


def rcpt(server, address):
    with server.smtp() as client:
        client.ehlo()
        client.mail("sender@example.net")
        return client.rcpt(address)


def users(server, address):
    return [
        step["address"] for step in server.ctl_json("address", "resolve", address)["steps"] if step["rule"] == "user"
    ]


def refusal(server, *words):
    done = server.ctl(*words, check=False)
    assert done.returncode
    return done.stderr


@pytest.mark.settings({"accounts.detail_delimiter": "+-"})
def test_rules_in_their_order_and_who_may_send(server):
    server.add_domain("example.com")
    server.add_user("bob-two@example.org")
    server.ctl("domain-alias", "set", "example.com", "example.org")
    server.ctl("pattern", "set", "example.org", r"(\w+)\.smith", "$1@example.org")
    server.ctl("pattern", "set", "example.org", "old.*", "error:550 5.1.6 Gone")
    assert rcpt(server, "any@example.org")[0] == 550
    server.ctl("alias", "set", "*@example.org", ALICE)
    server.ctl("forward", "copy", "bob-two@example.org", ALICE)
    assert users(server, "bob-x@example.com") == users(server, "Bob.Smith+x@example.org") == [BOB]
    assert users(server, "bob-two@example.com") == ["bob-two@example.org", ALICE]
    assert rcpt(server, "older@example.org") == (550, b"5.1.6 Gone")
    server.deliver(message(), to="any@example.com")
    assert len(inbox(server)) == 1
    submit(server, BOB, sender="alice@example.com")
    for sender in ("any@example.org", "alice.smith@example.org", "bob-two@example.org", "bob@example.com"):
        with pytest.raises(smtplib.SMTPResponseException):
            submit(server, BOB, sender=sender)


@pytest.mark.alarms
@pytest.mark.settings({"outbound.enabled": "no"})
def test_loops_and_bad_targets_are_refused(server):
    server.add_domain("example.com")
    server.ctl("forward", "set", ALICE, BOB)
    assert "loop" in refusal(server, "forward", "copy", BOB, ALICE)
    assert "loop" in refusal(server, "alias", "set", "*@example.org", "nobody@example.org")
    assert "loop" in refusal(server, "pattern", "set", "example.org", "(.*)", "$1@example.org")
    server.ctl("alias", "set", "a@example.org", "a@example.com")
    assert "loop" in refusal(server, "domain-alias", "set", "example.com", "example.org")
    server.ctl("alias", "remove", "a@example.org")
    server.ctl("domain-alias", "set", "example.com", "example.org")
    assert "loop" in refusal(server, "domain-alias", "set", "example.org", "example.com")
    assert "outbound.enabled" in refusal(server, "forward", "set", BOB, "bob@example.net")
    assert "must be like" in refusal(server, "alias", "set", "a@example.org", "error:250 2.0.0 ok")
    assert "invalid pattern" in refusal(server, "pattern", "set", "example.org", "(", BOB)
    server.ctl("pattern", "set", "example.org", "(a+)+", BOB)
    assert "match limit" in refusal(server, "address", "resolve", "a" * 60 + "b@example.org")
    server.ctl("pattern", "remove", "example.org", "(a+)+")
    assert rcpt(server, "aa@example.org")[0] == 550


def test_concurrent_member_edits_are_all_kept(server):
    path = "/v1/aliases/team@example.org/targets/"
    members = [f"m{number:02}@example.org" for number in range(24)]
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda member: control.succeed(server.data, "PUT", path + member), members))
    server.ctl("alias", "remove-member", "team@example.org", members[0])
    assert sorted(server.ctl_json("alias", "show", "team@example.org")["targets"]) == members[1:]


def test_removal_leaves_nothing_for_the_next_user(server):
    server.ctl("forward", "set", ALICE, BOB)
    server.add_user("dora@example.org")
    server.ctl("forward", "set", BOB, "dora@example.org")
    server.ctl("pattern", "set", "example.org", "rob.*", BOB)
    assert server.ctl_json("alias", "list")["aliases"] == []
    server.ctl("user", "remove", BOB)
    server.add_user(BOB)
    assert [users(server, address) for address in (ALICE, BOB, "rob@example.org")] == [[ALICE], [BOB], []]
    for domain in ("example.com", "example.net"):
        server.add_domain(domain)
    server.ctl("domain-alias", "set", "example.com", "example.net")
    assert "example.com is an alias" in refusal(server, "domain", "remove", "example.net")


@pytest.mark.alarms
def test_outside_targets(server):
    with Peer() as peer:
        server.settings |= {
            "outbound.enabled": "yes",
            "outbound.relay": f"127.0.0.1:{peer.port}",
            "dns.resolvers": "127.0.0.1:9",
        }
        server.restart()
        server.ctl("forward", "copy", ALICE, "Ann+x@example.net")
        server.deliver(message())
        until(lambda: peer.mails)
        assert (peer.mails[0][0], len(inbox(server, count=1))) == (["Ann+x@example.net"], 1)
        server.add_domain("gone.test")
        server.ctl("alias", "set", "a@example.org", "a@gone.test")
        server.ctl("domain", "remove", "gone.test")
        assert rcpt(server, "a@example.org")[0] == 550
        server.settings["outbound.enabled"] = "no"
        server.restart()
        assert rcpt(server, ALICE)[0] == 451
