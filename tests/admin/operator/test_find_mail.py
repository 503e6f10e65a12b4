"""The mail log says what happened to a message, and only to those who may know."""

import json
import re
import time
import urllib.parse

import pytest

from support.console import call
from support.patience import until
from support.sending import message, send_with
from support.server import Server
from support.sieve import put_script


def find(site, count, **query):
    """The sentences, oldest first, when there are so many."""
    path = "/v1/mail-log?" + urllib.parse.urlencode(query, quote_via=urllib.parse.quote)
    until(lambda: len(site.api("GET", path)["events"]) >= count)
    return [event["text"] for event in reversed(site.api("GET", path)["events"])]


def mail(subject="Hello", fields=""):
    return message(subject, "Ann <ann@example.net>", fields=fields)


def test_each_outcome_has_its_words(site):
    [user] = site.users(1)
    script = """require "fileinto";
        if header :is "Subject" "sort" { fileinto "Archive"; keep; }
        if header :is "Subject" "drop" { discard; }"""
    put_script(site, script, user)
    for content in (
        mail(),
        mail("sort"),
        mail("drop"),
        *(mail(fields=f"X-{name}: 1\r\n") for name in ("Junk", "Hold")),
    ):
        assert site.send(user, content).startswith("250")
    refusal = site.send(user, mail(fields="X-Virus: 1\r\n"))
    said = find(site, 6, recipient=user)
    assert said[:2] == ["Filed in INBOX", "Filed in Archive, INBOX"]
    assert said[2].startswith("Discarded by ") and said[2].endswith("the user's Sieve script")
    assert said[3] == "Taken for spam, and filed in Junk"
    assert said[4].startswith("Set aside in the repository quarantine: ")
    assert said[5].startswith("Refused by the rule no-virus: " + refusal[:9])


def test_a_refusal_names_the_drop_list(server):
    lists = {
        "the server": [],
        "example.org": ["example.org"],
        "alice@example.org": ["alice@example.org"],
    }
    for number, (name, owner) in enumerate(lists.items()):
        sender = f"blocked{number}@example.net"
        server.ctl("drop-list", "add", sender, *owner)
        with server.smtp() as client:
            client.ehlo()
            client.mail(sender)
            assert [client.rcpt(one)[0] for one in ("alice@example.org", "nobody@example.org")] == [550, 550]
        until(lambda sender=sender: len(server.ctl_json("find-mail", "--sender", sender)["events"]) == 2)
        unknown, blocked = (one["text"] for one in server.ctl_json("find-mail", "--sender", sender)["events"])
        rule = f"built-in-drop-lists (the sender is on the drop list of {name})"
        assert blocked.startswith(f"Refused by the rule {rule}: 550")
        assert unknown.startswith("Refused: 550")


def test_it_tells_who_moved_or_deleted_the_mail(site):
    user, other = site.users(2)
    site.ctl("alias", "set", "pair@example.org", user, other)
    for subject in ("fate: kept", "fate: lost"):
        site.send("pair@example.org", mail(subject))
    with site.imap(user, site.ctl_json("app-password", "create", user, "Phone")["password"]) as client:
        client.select()
        client.xatom("MOVE", "2", "Trash")
        client.select("Trash")
        client.store("1", "+FLAGS", r"(\Deleted)")
        client.expunge()
    by = rf'on [\d-]+ at [\d:]+ UTC by {user} with "Phone" \(imap from 127.0.0.1\)'
    kept, lost = find(site, 2, recipient=user, subject="fate")
    assert kept == f"Passed on to {user}. Filed in INBOX"
    assert re.fullmatch(rf"{kept}\. Moved to Trash {by}\. Deleted from Trash {by}", lost)
    assert sum("Deleted" in text for text in find(site, 4, subject="fate")) == 1
    site.ctl("undo", user, "--since", "1h")
    assert "Restored to " in site.ctl("find-mail", "--recipient", user, "--subject", "lost").stdout


def test_refusals_before_the_content_count(site):
    assert site.send("nobody@example.org", sender="typo@example.net").startswith("550")
    assert site.send("nobody@example.org", sender="win@lottery.test").startswith("5")
    [user] = site.users(1)
    assert site.send(user, message("Urgent", "ceo@example.org"), sender="fraud@example.net").startswith("550")
    assert find(site, 1, sender="typo@") == ["Refused: 550 5.1.1 <nobody@example.org> Unknown recipient"]
    assert find(site, 1, sender="lottery")[0].startswith("Refused by the rule no-lottery: 5")
    assert find(site, 1, sender="ceo@", subject="urgent")[0].startswith("Refused: 550 5.7.26")


def test_the_queue_names_the_host_and_the_reply(site):
    [user] = site.users(1)
    site.ctl("forward", "copy", user, "home@far.test")
    site.send(user, mail("=?utf-8?q?Gr=C3=BC=C3=9Fe?="))
    said = find(site, 4, subject="GRÜ")
    assert "Filed in INBOX" in said and "Forwarded to home@far.test. Queued" in said
    assert any(text.startswith("Forwarded to home@far.test. Delivered to the server 127.0.0.1") for text in said)
    site.remote.replies["gone@far.test"] = "550 5.1.1 No such mailbox"
    with site.submission(user) as client:
        send_with(client, "gone@far.test", message("Offer", user), user)
    until(
        lambda: "No such mailbox" in site.ctl("find-mail", "--sender", user, "--subject=offer", "--since", "1h").stdout
    )
    assert site.ctl_json("find-mail", "--sender", user, "--older-than", "1h")["events"] == []


def test_a_domain_sees_its_own_mail_alone(site):
    site.add_domain("tenant.test")
    site.add_user("eve@tenant.test")
    [user] = site.users(1)
    site.ctl("forward", "copy", user, "secret@far.test")
    site.send(user, mail("tenancy: private"))
    site.send(user, mail("tenancy: forged"), sender="eve@tenant.test")
    site.send("eve@tenant.test", mail("tenancy: theirs"))
    with site.submission("eve@tenant.test") as client:
        send_with(client, user, message("tenancy: sent", "eve@tenant.test"), "eve@tenant.test")
    find(site, 10, subject="tenancy")
    token = site.api("POST", "/v1/tokens", {"name": "tenant", "role": "admin", "domain": "tenant.test"})["token"]

    def ask(query):
        return call(site.port("admin"), f"Bearer {token}", "GET", f"/v1/mail-log?{query}")

    events = ask("subject=tenancy")[1]["events"]
    assert {(one["subject"][9:], one["outcome"]) for one in events} == {("theirs", "filed"), ("sent", "accepted")}
    assert "secret@" not in json.dumps(events) and ask("recipient=secret")[1]["events"] == []
    assert ask("domain=example.org")[0] == 403

    site.ctl("alias", "set", "probe@tenant.test", user, "own@far.test")
    site.send("probe@tenant.test", mail("probing"))
    find(site, 6, subject="probing")
    said = [one["text"] for one in ask("subject=probing")[1]["events"]]
    assert {"Forwarded to own@far.test. Queued", "Forwarded. Delivered"} < set(said) and "secret@" not in str(said)
    assert ask("recipient=secret")[1]["events"] == []


def test_pages_and_times_leave_nothing_out_across_a_restart(site):
    [user] = site.users(1)
    begun_us = time.time_ns() // 1000 - 1000
    for number in range(5):
        site.deliver(b"Subject: page %d \xff\x1b[2J\r\n\r\nx\r\n" % number, user)
    before = site.api("GET", "/v1/overview")["last_day"]["received"]
    site.restart()
    subjects, after = [], ""
    while after is not None:
        page = site.api("GET", f"/v1/mail-log?recipient={user}&limit=2&since_us={begun_us}{after}")
        subjects += [event["subject"] for event in page["events"]]
        after = page["next"] and f"&after={page['next']}"
    assert [subject[:6] for subject in subjects] == [f"page {number}" for number in (4, 3, 2, 1, 0)]
    assert "\x1b" not in subjects[0]
    assert find(site, 0, recipient=user, until_us=begun_us) == []
    assert site.api("GET", "/v1/overview")["last_day"]["received"] >= max(before, 5)


@pytest.mark.full
def test_strangers_cannot_fill_the_log(tmp_path):
    with Server(tmp_path, {"smtp.max_errors": 1000, "domains": "example.org"}) as server:
        server.start().add_user("alice@example.org")
        while not server.metric("activity_dropped_total"):
            with server.smtp() as client:
                client.ehlo()
                client.mail("guess@example.net")
                assert {client.rcpt(f"a{number}@example.org")[0] for number in range(900)} == {550}
        server.deliver(mail())
        until(lambda: server.ctl_json("find-mail", "--recipient", "alice")["events"])
        assert len(server.ctl_json("find-mail", "--sender", "guess")["events"]) >= 2500  # half of the hour's refusals


@pytest.mark.settings({"activity.mail_log": "no"})
def test_nothing_is_kept_without_the_mail_log(server):
    server.deliver(mail())
    server.restart()
    done = server.ctl("find-mail", as_json=True)
    assert json.loads(done.stdout)["events"] == [] and "activity.mail_log is off" in done.stderr
