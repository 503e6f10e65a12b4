"""Kills a server while the task `upgrade` backfills the sample mail, and checks the result."""

import re

from support.patience import until
from upgrade import sample_mail
from upgrade.sample_mail import ALICE, BOB, ok

FETCHED = re.compile(r"UID (\d+) EMAILID \((.*?)\) THREADID \(?([\w-]+)")


def thread_ids(server, users=(ALICE,)):
    """{(user, folder, UID, EMAILID): THREADID}, without other users' folders, in which THREADID is always NIL."""
    found = {}
    for user in users:
        with server.imap(user) as client:
            for line in sample_mail.text_of(ok(client.list())):
                folder = line.split(' "/" ', 1)[1]
                if "Other Users" in folder:
                    continue
                if "\\noselect" in line.lower() or ok(client.select(folder, readonly=True)) == [b"0"]:
                    continue
                for item in sample_mail.text_of(ok(client.uid("FETCH", "1:*", "(EMAILID THREADID)"))):
                    uid, email_id, thread_id = FETCHED.search(item).groups()
                    found[user, folder.strip('"'), int(uid), email_id] = thread_id
    return found


def upgrade_tasks(server):
    return [task for task in server.ctl_json("task", "list")["tasks"] if task["kind"] == "upgrade"]


def kill_and_start(server, rate, workers=2):
    server.kill()
    server.settings.update({"tasks.rate": rate, "tasks.at_once": workers})
    server.start()


def run_with_kills(server, expected):
    # At one row a second, the task pauses long enough after each page to be killed there.
    server.settings["tasks.rate"] = "1"
    server.start()
    until(lambda: server.metric("summaries_filled_total") > 0)
    sample_mail.assert_same(sample_mail.read(server), expected)
    assert "NIL" in thread_ids(server).values()

    kill_and_start(server, 5)
    client = server.imap(ALICE)
    ok(client.select("INBOX", readonly=True))
    until(lambda: b"NIL" not in ok(client.fetch("1", "(THREADID)"))[0])
    client.shutdown()
    kill_and_start(server, 0, workers=0)
    partial = thread_ids(server)
    assert "NIL" in partial.values() and len(set(partial.values())) > 1

    kill_and_start(server, 0)
    until(lambda: [task["state"] for task in upgrade_tasks(server)] == ["done"])
    (task,) = upgrade_tasks(server)
    assert (task["runs"], task["counts"]["failed"], task["findings"]) == (3, 0, []), task

    final = thread_ids(server, (ALICE, BOB))
    assert "NIL" not in final.values()
    assert all(thread_id in ("NIL", final[copy]) for copy, thread_id in partial.items())
    # Copies share a thread, and no two sample mails are related.
    pairs = {(copy[3], thread_id) for copy, thread_id in final.items()}
    assert len(pairs) == len({email_id for email_id, _ in pairs}) == len(set(final.values())) < len(final)

    for kind, count in (("solve", "fixed"), ("summaries", "old")):
        report = server.ctl_json("task", "await", server.ctl_json("task", "submit", kind)["id"])
        assert (report["counts"][count], report["findings"]) == (0, []), report

    with server.imap(ALICE) as client:
        ok(client.append("Sent", None, None, b"In-Reply-To: <plain-0@example.net>\r\nSubject: Re: plain-0\r\n\r\n"))
    threads = {copy[1:3]: thread_id for copy, thread_id in thread_ids(server).items()}
    assert threads["Sent", 1] == threads["INBOX", 1]
