"""What short search strings cost with SQLite's index."""

from unicodedata import normalize

import pytest

from support.damage import index_file
from support.jmap_mail import Both, message, ok
from support.mailbox import Mailbox
from support.searching import give_words, wait_for_index

pytestmark = pytest.mark.settings({"search.small_account": "0", "search.batch": "1"})


def search(client, text):
    client.literal = text.encode()
    return [int(number) for number in ok(client.search("UTF-8", "BODY"))[0].split()]


def test_short_strings_of_other_scripts_use_the_index(server):
    bodies = ["请查收发票。", "发展车票", "ガス代", "カス", "ещё да", "ее", "한국 사람", "né", "ne"] + ["Other"] * 20
    mailbox = Mailbox(server, "reader@example.org")
    user = Both(server, mailbox.address)
    for body in bodies:
        user.append(message(body=body, Content_Type="text/plain; charset=utf-8"))
    texts = ["发票", "票", "收发", "ガス", "カス", "да", "щё", "ще", "한국", "né"]

    for prepare in wait_for_index, give_words:
        prepare(mailbox)
        for text in texts:
            before = server.metric("search_content_reads_total")
            expected = [n for n, body in enumerate(bodies, 1) if normalize("NFD", text) in normalize("NFD", body)]
            assert search(user.imap, text) == expected
            assert server.metric("search_content_reads_total") - before < 10, text


def test_three_bytes_build_no_word_table(server):
    mailbox = Mailbox(server, "reader@example.org")
    user = Both(server, mailbox.address)
    user.append_many(100)
    wait_for_index(mailbox)
    user.imap.select("INBOX")

    for text, rebuilds in ("tex", 0), ("text", 1):
        for _ in range(22):
            assert len(search(user.imap, text)) == 100
        assert server.metric("index_rebuilds_total") == rebuilds


def test_an_unfinished_rebuild_is_removed_at_start(server):
    mailbox = Mailbox(server, "reader@example.org")
    server.deliver(message(), to=mailbox.address)
    wait_for_index(mailbox)
    live = index_file(server, mailbox.address)
    server.stop()
    unfinished = server.data / "index/beside" / live.parent.name / live.name
    unfinished.parent.mkdir(exist_ok=True)
    unfinished.write_bytes(live.read_bytes())

    server.start()
    assert live.exists() and not unfinished.exists()
    give_words(mailbox)
    assert server.metric("index_rebuilds_total") == 1
