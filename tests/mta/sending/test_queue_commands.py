"""holdfastctl queue, and the routes behind it."""

import json

import pytest

from support import control
from support.patience import until
from support.sending import inbox, message, queued, send_with, statuses, submit, until_attempted


@pytest.fixture
def filled(start, remote):
    """Alice has written to two domains in one mail, and Bob to one of them."""
    server = start()
    remote.replies["*"] = "450 4.2.0 <b>Later</b>"
    server.first = submit(server, ["x@one.example", "y@two.example"])
    with server.submission("bob@example.org") as client:
        send_with(client, "z@two.example", message(author="bob@example.org"), sender="bob@example.org")
    until_attempted(server, 3)
    remote.replies = {}
    return server


def listed(server, *options):
    return sorted(row["recipient"][0] for row in server.ctl_json("queue", "list", *options)["recipients"])


def test_list_filters_and_shows_the_last_reply(filled):
    assert listed(filled) == ["x", "y", "z"]
    assert listed(filled, "--recipient", "TWO.example") == ["y", "z"]
    assert listed(filled, "--recipient", "x@one.example") == ["x"]
    assert listed(filled, "--recipient", "wo.example") == []
    assert listed(filled, "--sender", "bob@example.org", "--state", "deferred") == ["z"]
    assert listed(filled, "--sender", "<>") == listed(filled, "--older-than", "1 h") == []
    assert "450 4.2.0 <b>Later</b>" in filled.ctl("queue", "list").stdout
    assert "next_attempt" in filled.ctl("queue", "show", filled.first).stdout.replace(" ", "_")


def test_pages_cover_the_queue_once(filled):
    seen, after = [], ""
    while after is not None:
        page = json.loads(control.succeed(filled.data, "GET", f"/v1/queue/mails?limit=1{after}"))
        seen += [row["recipient"][0] for row in page["recipients"]]
        after = page["next"] and f"&after={page['next']}"
    assert sorted(seen) == ["x", "y", "z"]


def test_held_mail_stays_through_a_flush_and_a_restart(filled, remote):
    assert filled.ctl("queue", "hold", filled.first).stdout == "Held mail for 2 recipients.\n"
    filled.restart()
    assert filled.ctl_json("queue", "flush", "--all") == {"recipients": 1}
    until(lambda: remote.mails and len(queued(filled)) == 2 and listed(filled, "--state", "held") == ["x", "y"])
    assert remote.recipients() == ["z@two.example"]
    filled.ctl("queue", "release", "--state", "held")
    until(lambda: len(remote.mails) == 3)


def test_a_filter_leaves_the_other_recipients_of_a_mail_alone(filled, remote):
    assert filled.ctl_json("queue", "delete", "--recipient", "two.example") == {"recipients": 2}
    assert listed(filled) == ["x"]
    filled.ctl("queue", "flush", filled.first)
    until(lambda: filled.ctl("queue", "show", filled.first, check=False).returncode == 1)
    assert remote.recipients() == ["x@one.example"]
    assert inbox(filled) == []
    assert "Deleted by the administrator" in filled.ctl("trace", filled.first).stdout


def test_bounce_tells_the_sender(filled, remote):
    filled.ctl("queue", "bounce", "--sender", "bob@example.org")
    [report] = inbox(filled, "bob@example.org", 1)
    assert statuses(report)["z@two.example"]["Action"] == "failed"
    assert listed(filled.settle()) == ["x", "y"] and remote.mails == []


def test_nothing_is_changed_without_a_selection(filled):
    for options in ([], ["--sender", ""], ["--older-than", "soon"], ["--all", filled.first]):
        assert filled.ctl("queue", "delete", *options, check=False).returncode == 64
    assert control.request(filled.data, "POST", "/v1/queue/delete", {})[0] in (400, 422)
    unknown = filled.ctl("queue", "delete", "01900000-0000-7000-8000-000000000000", check=False)
    assert unknown.returncode == 1 and "is not in the queue" in unknown.stderr
    assert filled.ctl("queue", "delete", "00000000-0000-0000-0000-000000000000", check=False).returncode == 1
    assert listed(filled) == ["x", "y", "z"]


def test_the_listing_finds_the_mails_among_the_entries_of_deleted_ones(start, remote):
    server = start()
    remote.replies["*"] = "450 4.2.0 Later"
    kept = [f"kept{n}@one.example" for n in range(20)]
    for address in kept:
        submit(server, [address])
    deleted = [submit(server, [f"gone@d{mail}-{n}.example" for n in range(90)]) for mail in range(3)]
    until_attempted(server, 290)
    for mail in deleted:
        server.ctl("queue", "delete", mail)
    until(lambda: all(server.ctl("queue", "show", mail, check=False).returncode == 1 for mail in deleted))
    assert sorted(row["recipient"] for row in queued(server.settle())) == sorted(kept)
