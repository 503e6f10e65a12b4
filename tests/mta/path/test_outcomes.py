"""Accepted mail is always somewhere, and is there once."""


import pytest

from support import control
from support.milter import packet
from support.patience import until
from support.sending import inbox, message, queued, statuses, submit
from support.server import Server
from support.sieve import put_script

STRANGER = "ann@example.net"


def replace(site, old, new):
    site.milter.at_end(packet("-", f"<{old}>"), packet("+", f"<{new}>"))


def held(site, repository, recipient):
    return site.api("GET", f"/v1/repositories/{repository}/mails?recipient={recipient}")["mails"]


def test_the_sender_hears_when_a_rule_rejects_the_recipient_that_a_milter_put_in(site):
    alice, bob, carol = site.users(3)
    site.use_one("data", f"recipient: {bob}")
    replace(site, alice, bob)
    assert site.send(alice).startswith("550 5.7.1 Rejected by policy")
    assert site.send([alice, carol]).startswith("250 ")
    until(lambda: site.remote.mails)
    [bounce] = site.remote.mails
    assert list(bounce.recipients) == [STRANGER] and f"rfc822; {bob}".encode() in bounce.content
    assert site.counts(alice, bob, carol) == [0, 0, 1]


def test_a_discard_names_its_rule_or_script(site):
    alice, bob = site.users(2)
    site.use(f"- {{name: unwanted, stage: data, if: {{recipient: {alice}}}, then: discard}}")
    put_script(site, "discard;", bob, name="tidy")
    assert site.send([alice, bob]).startswith("250 ")
    lines = site.log_text().splitlines()
    assert any("mail-discarded" in line and "by=unwanted" in line and alice in line for line in lines)
    assert any("sieve-discarded" in line and "tidy" in line and bob in line for line in lines)


@pytest.mark.parametrize("command", ["release", "reprocess"])
def test_mail_from_a_repository_goes_only_to_the_targets_that_were_held(site, command):
    alice, bob, carol = site.users(3)
    targets = [bob, carol, "dan@remote.example"]
    site.api("PUT", f"/v1/users/{alice}/forward", {"targets": targets, "keep_copy": True})
    site.use(f"""
        - {{name: drop, stage: data, if: {{recipient: {carol}}}, then: discard}}
        - {{name: hold, stage: data, then: store}}""")
    assert site.send(alice).startswith("250 2.0.0 accepted")
    site.use("")
    [mail] = held(site, "quarantine", alice)
    site.api("POST", f"/v1/repositories/quarantine/mails/{mail['id']}/{command}")
    until(lambda: not queued(site))
    assert site.counts(alice, bob, carol) == [1, 1, 0]
    [forwarded] = site.remote.mails
    assert list(forwarded.recipients) == ["dan@remote.example"] and forwarded.sender.startswith("SRS0")


def test_a_bounce_that_cannot_be_delivered_is_kept_without_a_finding(site):
    [alice] = site.users(1)
    site.use_one("data", "", "bounce")
    site.remote.replies["gone@example.net"] = "550 5.1.1 Never heard of them"
    for sender in ("gone@example.net", "nobody@example.org"):
        assert site.send_forged(alice, sender).startswith("250 ")
        until(lambda sender=sender: held(site, "undeliverable", sender))
    [kept] = held(site, "undeliverable", "gone@example.net")
    assert "Never heard of them" in kept["reason"]
    assert "undeliverable" not in control.request(site.data, "GET", "/v1/health")[1]
    site.remote.replies.clear()
    site.api("POST", f"/v1/repositories/undeliverable/mails/{kept['id']}/release")
    until(lambda: site.remote.recipients() == ["gone@example.net"])


def test_undeliverable_mail_is_limited_in_size_and_age(tmp_path):
    settings = {"outbound.enabled": "yes", "repository.undeliverable_per_day": "128 KiB", "outbound.hold": "yes"}
    with Server(tmp_path, {**settings, "content.reclaim_interval": "1 s", "tasks.max_clock_jump": "10 d"}) as server:
        server.start().add_domain("example.org")
        server.add_user("alice@example.org")

        def count():
            return len(control.get(server.data, "/v1/repositories/undeliverable/mails")["mails"])

        for number in range(1, 7):
            submit(server, "far@remote.example", sender="")
            control.succeed(server.data, "POST", "/v1/queue/bounce", {"all": True})
            until(lambda number=number: server.log_text().count("queue-unreturnable") == number)
        # Two a day, and midnight may have passed.
        assert 2 <= count() == server.log_text().count("kept=1") <= 4
        assert "neither delivered nor returned was dropped" in server.ctl("health", check=False).stdout
        with server.reloaded({"tests.clock_ahead": "9 d"}):
            until(lambda: count() == 0)


# ---- Orders for one recipient of a queued mail ----


def order(site, action, recipient):
    return site.api("POST", f"/v1/queue/{action}", {"recipient": recipient})["recipients"]


def states(site):
    return {row["recipient"].partition("@")[0]: row["state"] for row in queued(site)}


def test_an_order_affects_only_the_recipient_that_it_names(site):
    [alice] = site.users(1)
    typo, late, boss, gone = (f"{name}@partner.example" for name in ("typo", "late", "boss", "gone"))
    site.remote.replies["*"] = "451 4.3.0 Later"
    with site.submission(alice) as client:
        client.sendmail(alice, [typo, late, boss, gone], message(author=alice))
    until(lambda: set(states(site).values()) == {"deferred"})
    assert [order(site, "delete", typo), order(site, "hold", late), order(site, "bounce", gone)] == [1, 1, 1]
    assert states(site) == {"late": "held", "boss": "deferred"}
    assert [row["recipient"] for row in queued(site, "&state=held")] == [late]
    assert list(statuses(inbox(site, alice, 1)[0])) == [gone]
    site.restart()
    site.remote.replies.clear()
    until(lambda: states(site) == {"late": "held"})
    assert site.remote.recipients() == [boss]
    assert order(site, "release", late) == 1
    until(lambda: not queued(site))
    assert site.remote.recipients() == [boss, late] and site.counts(alice) == [1]


# ---- Redirects ----


def test_members_who_redirect_to_their_group_do_so_once(site):
    members = site.users(6)
    group = f"team-{members[0]}"
    site.api("PUT", f"/v1/aliases/{group}", {"targets": members})
    for member in members:
        put_script(site, f'require "copy"; redirect :copy "{group}";', member)
    for fields in ("Message-ID: <storm@example.net>\r\n", ""):
        before = site.counts(*members)
        assert site.send(group, message(author=STRANGER, fields=fields)).startswith("250 ")
        until(lambda: not queued(site) and not queued(site))
        assert [after - old for after, old in zip(site.counts(*members), before, strict=True)] == [7] * 6


def test_another_mail_with_the_same_message_id_is_kept_instead_of_redirected(site):
    [alice] = site.users(1)
    put_script(site, 'redirect "alice@home.example";', alice)
    for subject in ("First", "Second"):
        site.send(alice, message(subject, STRANGER, fields="Message-ID: <same@example.net>\r\n"))
    until(lambda: not queued(site))
    assert [b"First" in mail.content for mail in site.remote.mails] == [True]
    assert [mail["Subject"] for mail in inbox(site, alice)] == ["Second"]


def test_a_redirect_is_sent_when_a_failed_delivery_is_retried(site):
    [alice] = site.users(1)
    put_script(site, 'require "copy"; redirect :copy "alice@home.example";', alice)
    content = message(author=STRANGER, fields="Message-ID: <again@example.net>\r\n")
    site.api("PUT", f"/v1/users/{alice}/quota", {"bytes": 100, "count": 0})
    assert site.send(alice, content).startswith("552 ")
    site.api("PUT", f"/v1/users/{alice}/quota", {"bytes": 0, "count": 0})
    assert site.send(alice, content).startswith("250 ")
    until(lambda: site.remote.recipients() == ["alice@home.example"])
