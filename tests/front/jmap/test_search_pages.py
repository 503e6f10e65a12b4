"""A text search reads only the mail that its window needs, and is exact all the same."""

import itertools

import pytest

from support import documents
from support.fake_tika import FakeTika
from support.jmap_mail import Both, message, ok
from support.patience import until
from support.watched_bucket import server_with_bucket

WALNUT = {"body": "walnut"}


@pytest.fixture(scope="module")
def jmap_server(tmp_path_factory):
    """These accounts are too small for an index, so every mail is a candidate."""
    settings = {"content.cache": "0", "search.small_account": "256 KiB"}
    with server_with_bucket(tmp_path_factory.mktemp("pages"), settings) as server:
        yield server


def test_a_window_reads_its_own_mail_and_a_total_reads_all(both):
    ids = [both.append(message(body="walnut"), ("INBOX", "Archive")[day % 2], day=day) for day in range(30, 0, -1)]
    for arguments, expected, read_count in (
        ({}, ids[:5], 5),
        ({"position": 5}, ids[5:10], 10),
        ({"sort": [{"property": "receivedAt"}]}, ids[:-6:-1], 5),
        ({"calculateTotal": True}, ids[:5], 30),
        ({"anchor": ids[20]}, ids[20:25], 30),
        ({"position": -5}, ids[-5:], 30),
    ):
        reads = []
        both.server.bucket.before_read = reads.append
        result = both.call("Email/query", filter=WALNUT, limit=5, **arguments)
        assert (result["ids"], len(reads), result.get("total", 30)) == (expected, read_count, 30), arguments


@pytest.mark.parametrize("small_account", ["0", "256 KiB"], ids=["indexed", "scanned"])
def test_every_window_is_a_part_of_the_whole_result(both, small_account):
    pear = {"text": "pear"}
    filters = [
        (WALNUT, lambda n: n % 2 == 0),
        ({"operator": "AND", "conditions": [WALNUT, pear]}, lambda n: n % 6 == 0),
        ({"operator": "OR", "conditions": [WALNUT, pear]}, lambda n: n % 2 == 0 or n % 3 == 0),
        ({"operator": "NOT", "conditions": [WALNUT, pear]}, lambda n: n % 2 and n % 3),
    ]
    with both.server.reloaded({"search.small_account": small_account, "search.batch": "1"}):
        ids = []
        for n in range(24):
            body = "walnut " * (n % 2 == 0) + "pear" * (n % 3 == 0)
            mail = message(body=body, References=f"<{n // 4}@thread.example>")
            ids.append(both.append(mail, "INBOX" if n % 5 else "Archive", day=30 - n))
        both.server.settle()

        for (condition, holds), collapses, limit in itertools.product(filters, (False, True), (1, 3, 30)):
            found = list(filter(holds, range(24)))
            if collapses:
                found = [next(thread) for _, thread in itertools.groupby(found, lambda n: n // 4)]
            expected = [ids[n] for n in found[:limit]]
            assert both.query(filter=condition, collapseThreads=collapses, limit=limit) == expected


@pytest.mark.full
def test_a_rare_word_is_found_in_each_field_of_a_large_folder(both):
    """The index is then asked once for all the fields."""
    words = {"From": "quince", "To": "medlar", "Cc": "loquat", "Bcc": "sorrel", "Subject": "damson", "X_Other": "yuzu"}
    with both.server.reloaded({"search.small_account": "0", "search.batch": "1"}):
        both.append_many(400)
        ids = {word: [both.append(message(**{field: f"{word}@example.net"}))] for field, word in words.items()}
        ids |= {"yuzu": [], "rambutan": [both.append(message(body="rambutan"))], "absent": []}
        both.server.settle()
        assert {word: both.query(filter={"text": word}) for word in ids} == ids


def test_more_candidates_than_a_page_and_more_answers_than_are_kept(both):
    both.append_many(205)
    everything = both.query()
    assert both.query(filter={"subject": "hello"}) == everything and len(everything) == 205

    for number in range(40):
        ok(both.imap.create(f"f{number}"))
        both.append(message("walnut" if number % 2 else "pear"), f"f{number}")
    found = both.query(filter={"subject": "walnut"})
    assert both.query(filter={"text": "walnut " * 499}) == found and len(found) == 20


def at_first_read(both, action):
    pending = [action]
    both.server.settle().bucket.before_read = lambda _key: pending and pending.pop()()
    return pending


@pytest.mark.parametrize("source", ["INBOX", "Old"], ids=["searched", "not yet searched"])
@pytest.mark.parametrize("negates", [False, True])
def test_mail_that_moves_during_a_search_is_still_judged(both, source, negates):
    ok(both.imap.create("Old"))
    both.append(message(body="walnut" if negates else "pear"), day=3)
    moving = both.append(message(body="walnut"), source, day=2)
    oldest = both.append(message(body="pear" if negates else "walnut"), "Sent", day=1)

    pending = at_first_read(both, lambda: both.on(source, moving, "MOVE", "Archive"))
    condition = {"operator": "NOT", "conditions": [WALNUT]} if negates else WALNUT
    assert both.query(filter=condition, limit=1) == [oldest if negates else moving]
    assert not pending


@pytest.mark.parametrize("fate", ["missing", "damaged", "expunged"])
def test_lost_content_is_reported_unless_its_mail_has_gone(both, fate):
    server, objects = both.server, both.server.bucket.objects
    both.append(message(body="pear"), day=3)
    sound = both.append(message(body="walnut"), day=1)
    others = server.bucket.content()
    lost = both.append(message(body="walnut"), day=2)
    [key] = server.bucket.content() - others

    def lose():
        body, fields = objects.pop(key)
        if fate == "damaged":
            objects[key] = body[:-1] + bytes([body[-1] ^ 1]), fields
        if fate == "expunged":
            both.on("INBOX", lost, "STORE", "+FLAGS", r"(\Deleted)")
            ok(both.imap.expunge())

    at_first_read(both, lose)
    logged, missing = len(server.log_text()), server.metric("contents_missing_total")
    assert both.query(filter=WALNUT, limit=1) == [sound]
    assert ("search-message-damaged" in server.settle().log_text()[logged:]) == (fate != "expunged")
    assert (server.metric("contents_missing_total") > missing) == (fate == "missing")


def test_one_word_in_an_attachment_and_one_in_the_subject(bare_server):
    with FakeTika() as tika:
        bare_server.settings = {"search.tika": tika.url, "search.attachments": "text"}
        bare_server.start()
        bare_server.add_domain("example.org")
        bare_server.add_user("alice@example.org")
        user = Both(bare_server, "alice@example.org")
        wanted, _ = (
            user.append(documents.attached("walnut", (text, "application/x-fake", "file")), folder)
            for text, folder in ((b"say pelican", "INBOX"), (b"say heron", "Archive"))
        )
        until(lambda: user.query(filter={"text": "pelican"}) and user.query(filter={"text": "heron"}))
        assert user.query(filter={"text": "walnut pelican"}, limit=2) == [wanted]
