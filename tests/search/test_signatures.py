"""Signatures are read in pieces. Whatever their size, they hide no match and spare most reads."""

import random

import pytest

from support.mailbox import Mailbox
from support.searching import give_words, index_all


@pytest.mark.settings({"search.text_limit": "100 KiB"})
def test_signatures_of_every_size_and_a_missing_one(server):
    generator = random.Random(1)
    sizes = (10, 100, 12000, 500, 2000, 8000)  # in words; the third is too long to get a signature
    texts = [["".join(generator.choices("ABCDEFGHIJKLMNOPQRSTUVWXYZ", k=10)) for _ in range(size)] for size in sizes]
    mailbox = Mailbox(server, "reader@example.org")
    for words in texts:
        server.deliver("Subject: words\r\n\r\n" + "\r\n".join(words) + "\r\n", to=mailbox.address)
    index_all(mailbox)
    give_words(mailbox)

    with server.imap(mailbox.address) as client:
        client.select("INBOX")
        before = server.metric("search_content_reads_total")
        for number, words in enumerate(texts, 1):
            for word in words[-3:]:
                for needle in (word, word[1:]):
                    assert client.search(None, "BODY", needle)[1] == [b"%d" % number]

    # Each search reads the third message. Another is read only for a match inside a word.
    assert server.metric("search_content_reads_total") - before == 6 * 6 + 5 * 3
