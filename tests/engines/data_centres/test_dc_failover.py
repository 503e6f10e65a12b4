"""A data centre is failed over while it is cut off and still running. Later it returns, merges and rejoins."""

import contextlib
import imaplib
import signal

import pytest

from support.centres import eventually, home_of, status, wait_for_status
from support.patience import until
from support.probes import expunge, mail, ok, pop3_texts, selected, send, view, wait_for_texts
from support.sending import message, queued, send_with, sending_to
from support.smtp_peer import Remote

pytestmark = [pytest.mark.full, pytest.mark.timeout(1800)]


def findings_of_reconcile(server):
    tasks = server.ctl_json("task", "list")["tasks"]
    return [finding for task in tasks if task["kind"] == "reconcile" for finding in task["findings"]]


def test_the_old_home_keeps_writing_and_is_merged(centres):
    old, new = centres.one, centres.two
    user, unused = centres.add_user("dc1"), centres.add_user("dc1")
    for text in ("kept", "expunged late"):
        send(old, user, text)
    send(old, unused, "untouched")
    with selected(old, user) as client:
        ok(client.uid("STORE", "1", "+FLAGS", "(\\Answered project)"))
        ok(client.create("Work"))
        ok(client.append("Work", None, None, mail("filed")))
    before = view(old, user)
    centres.cut()
    send(new, user, "queued")

    new.ctl("dc", "failover", "dc1", "--to", "dc2")
    out = status(new)["dc1"]
    assert (out["state"], out["heir"]) == ("out", "dc2")
    new.ctl("dc", "failover", "dc1", "--to", "dc2")
    assert status(new)["dc1"]["since_us"] == out["since_us"]
    assert "data-centre-failover" in new.log_text()
    send(new, user, "new home")
    live = ["kept", "expunged late", "queued", "new home"]
    taken = wait_for_texts(new, user, live)
    assert taken.uidvalidity != before.uidvalidity and taken.flags["kept"] == {"\\Answered", "project"}
    assert view(new, user, "Work").texts == ["filed"] and home_of(new, user) == "dc2"
    with selected(new, user) as client:
        ok(client.uid("STORE", str(taken.uids["new home"]), "+FLAGS", "(\\Seen)"))
    wait_for_status(new, "dc2", reconciled=True)
    assert home_of(new, unused) == "dc2"

    send(old, user, "old home")
    with selected(old, user) as client:
        ok(client.uid("STORE", "1", "+FLAGS", "(\\Flagged)"))
        expunge(client, 2)
    assert view(old, user).uidvalidity == before.uidvalidity

    centres.heal()
    assert wait_for_status(old, "dc1", state="returned")["dc2"]["state"] == "in"
    live.append("old home")
    for server in centres.servers:
        merged = wait_for_texts(server, user, live)
        assert merged.uidvalidity == taken.uidvalidity and taken.uids.items() <= merged.uids.items()
        assert merged.flags["kept"] == {"\\Answered", "project"} and merged.flags["new home"] == {"\\Seen"}
    centres.wait_until_reconciled()
    assert f"{user}: merged messages 1, dropped changes 3, unreadable messages 0" in findings_of_reconcile(new)
    send(old, user, "returned")
    assert "rejoin dc1" in str(new.ctl_json("health"))

    centres.restore()
    for server in centres.servers:
        assert status(server)["dc1"]["state"] == "in"
        assert sorted(pop3_texts(server, user)) == sorted([*live, "returned"])
        assert view(server, unused).texts == ["untouched"]
    new.ctl("user", "move", user, "dc1")
    assert view(old, user).uidvalidity == taken.uidvalidity
    report = old.ctl_json("user", "solve", user)
    assert not any(report[name] for name in report.keys() - {"mailboxes", "checked"}), report


def test_a_home_that_is_lost_just_after_a_cut_leaves_readable_accounts(centres):
    """The other data centre has then received only a part of what it missed."""
    old, new = centres.one, centres.two
    users = [centres.add_user("dc1") for _ in range(3)]
    for user in users:
        send(old, user, "before")
    centres.cut()
    during = [f"cut {number}" for number in range(5)]
    for text in during:
        for user in users:
            send(old, user, text)
    old.process.send_signal(signal.SIGSTOP)
    centres.cluster.make_whole()
    old.process.send_signal(signal.SIGCONT)
    send(old, users[0], "after")
    old.kill()
    centres.cluster.cut()

    eventually(lambda: new.ctl("dc", "failover", "dc1", "--to", "dc2"))
    for user in users:
        send(new, user, "new home")
        eventually(lambda user=user: assert_has(new, user, {"before", "new home"}))
    centres.cluster.make_whole()
    old.start()
    centres.restore()
    for user in users:
        for server in centres.servers:
            wait_for_texts(server, user, ["before", *during, "new home", *(["after"] if user == users[0] else [])])


def assert_has(server, user, texts):
    """Other mail may be listed before its content has arrived. Its FETCH ends the session, so each has its own."""
    with selected(server, user) as client:
        uids = ok(client.uid("SEARCH", "ALL"))[0].decode().split()

    found = set()
    for uid in uids:
        try:
            with selected(server, user) as client:
                found.add(ok(client.uid("FETCH", uid, "(BODY.PEEK[TEXT])"))[0][1].decode().strip())
        except imaplib.IMAP4.abort as refusal:
            assert "[UNAVAILABLE]" in str(refusal)
    assert texts <= found


def test_the_queue_of_a_lost_data_centre_is_taken_over(centres):
    with Remote() as remote:
        remote.replies = {"*": "450 4.7.1 Greylisted"}
        centres.start_both(**sending_to(remote, **{"queue.retry_min": "2 s", "queue.retry_max": "4 s"}))
        user = centres.add_user("dc1")
        recipients = [f"outside{number}@example.net" for number in range(3)]
        with centres.one.submission(user) as client:
            for recipient in recipients:
                send_with(client, recipient, message(author=user), sender=user)
        until(lambda: all(remote.asked[recipient] for recipient in recipients))
        centres.one.kill()
        centres.cluster.cut()
        remote.replies = {}
        eventually(lambda: centres.two.ctl("dc", "failover", "dc1", "--to", "dc2"))
        until(lambda: remote.recipients() == recipients, 240)
        centres.cluster.make_whole()
        centres.one.start()
        centres.restore()
        for server in centres.servers:
            until(lambda server=server: not queued(server), 240)
        assert sorted(set(remote.recipients())) == recipients


def test_a_failover_to_a_returned_data_centre_needs_force(centres):
    centres.start_both()
    user = centres.add_user("dc1")
    send(centres.one, user, "first")
    centres.cut()
    centres.two.ctl("dc", "failover", "dc1", "--to", "dc2")
    send(centres.two, user, "while dc1 was out")
    wait_for_texts(centres.two, user, ["first", "while dc1 was out"])
    centres.heal()
    centres.wait_until_reconciled()
    assert "dc rejoin dc1" in centres.one.ctl("dc", "drain", "dc1", check=False).stderr

    centres.cut()
    refused = centres.one.ctl("dc", "failover", "dc2", "--to", "dc1", check=False)
    assert refused.returncode == 1 and "add --force" in refused.stderr
    centres.one.ctl("dc", "failover", "dc2", "--to", "dc1", "--force")
    send(centres.one, user, "while dc2 was out")

    def text_of(number):
        """A FETCH of unreachable content ends the session, so each message gets its own."""
        with contextlib.suppress(imaplib.IMAP4.abort), selected(centres.one, user) as client:
            kind, data = client.fetch(number, "(BODY.PEEK[TEXT])")
            return data[0][1].strip() if kind == "OK" else None
        return None

    def reads_the_new_mail():
        """Older mail is listed, but its content may be in dc2 alone. A merge may append it after the new mail."""
        with selected(centres.one, user) as client:
            numbers = ok(client.search(None, "ALL"))[0].decode().split()
        assert b"while dc2 was out" in map(text_of, numbers)

    eventually(reads_the_new_mail)
    centres.restore()
    for server in centres.servers:
        wait_for_texts(server, user, ["first", "while dc1 was out", "while dc2 was out"])
