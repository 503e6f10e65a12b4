"""What the search index cannot take: a dead letter like a webhook's, and found by searches all the same."""

import pytest

from support import tasks
from support.mailbox import Mailbox
from support.patience import until
from support.searching import index_all, mail

ALICE = "alice@example.org"


def letters(server):
    return server.ctl_json("dead-letter", "list", "--consumer", "search", "--address", ALICE)["dead_letters"]


def run_task(server, *arguments):
    return tasks.run_task(server, *arguments)["counts"]


@pytest.fixture
def hidden(bare_server):
    """A server with two messages, and where the content of the second is while it cannot be read."""
    server = bare_server
    server.settings = {"content.store": "file", "content.inline_max": "0"}
    server.start()
    server.add_domain("example.org")
    mailbox = Mailbox(server, ALICE)
    server.deliver(mail(1), to=ALICE)
    before = {file for file in (server.data / "content").rglob("*") if file.is_file()}
    server.deliver(mail(2), to=ALICE)
    (file,) = {file for file in (server.data / "content").rglob("*") if file.is_file()} - before
    index_all(mailbox)
    server.stop()
    away = server.folder / "away"
    file.rename(away)
    server.start()
    run_task(server, "reindex", ALICE)
    return server, file, away


def test_content_that_cannot_be_read_is_a_letter_until_it_is_indexed(hidden):
    server, file, away = hidden
    (letter,) = letters(server)
    assert (letter["consumer"], letter["mailbox"], letter["uid"], letter["attempts"]) == ("search", "INBOX", 2, 1)
    assert "not found" in letter["error"] and letter["operation"] is None
    until(lambda: "1 dead letter:" in " ".join(server.ctl_json("health")["findings"]))
    shown = server.ctl_json("dead-letter", "show", letter["id"])
    assert shown["message"] == letter["message"] and shown["changes"] == []
    assert "INBOX" in server.ctl("dead-letter", "list").stdout

    assert server.ctl("dead-letter", "redeliver", letter["id"], check=False).returncode == 1
    assert letters(server)[0]["attempts"] == 2
    away.rename(file)
    assert "redelivered: 1" in server.ctl("dead-letter", "redeliver", "--all").stdout
    assert letters(server) == []
    counts = run_task(server, "index-audit", ALICE)
    assert counts["checked"] == 2 and counts["unreadable"] == counts["stale"] == 0


def test_a_letter_that_was_deleted_stays_away_until_somebody_asks(hidden):
    server, _, _ = hidden
    (letter,) = letters(server)
    server.ctl("dead-letter", "delete", letter["id"])
    run_task(server, "reindex-stale", ALICE)
    assert letters(server) == []
    run_task(server, "reindex-failed", ALICE)
    assert [letter["uid"] for letter in letters(server)] == [2]
