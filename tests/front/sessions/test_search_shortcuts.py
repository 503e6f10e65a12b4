"""Searches that skip reading, and accounts that have no index, give the results of a scan."""

import email.message
import email.policy
import random

import pytest

from support.searching import answers, fuzzy_answers, index, index_all, mail, wait_for_index
from support.server import Server

WORDS = [
    *"cafe café cafés CAFE resume résumé re\u0301sume\u0301 strasse straße øl ol naïve naive l'été ete".split(),
    *"łódź lodz report reports reporting e-mail email 東京 東京都 ﬁnal final".split(),
    *("x" * 70, "x" * 30 + "y"),
]
NEEDLES = [*WORDS, "caf", "repo", "port", "res", "sume", "x" * 64, "x" * 65, "cafe report", "mail"]


@pytest.fixture(scope="module")
def shared_server(tmp_path_factory):
    settings = {"search.index": "fts5", "search.small_account": "16 KiB"}
    with Server(tmp_path_factory.mktemp("shortcuts"), settings).start() as server:
        server.add_domain("example.org")
        yield server


def append(mailbox, mails):
    client = mailbox.server.imap(mailbox.address)
    for one in mails:
        assert client.append("INBOX", None, None, one)[0] == "OK"
    client.logout()


def wordy(rng):
    content = email.message.EmailMessage()
    content["Subject"] = " ".join(rng.sample(WORDS[:12], 2))
    content.set_content(" ".join(rng.sample(WORDS, 5)), cte="base64")
    return content.as_bytes(policy=email.policy.SMTP)


def search_all(mailbox):
    client = mailbox.server.imap(mailbox.address)
    client.select("INBOX", readonly=True)
    found = {}
    for key in ("BODY", "TEXT", "NOT BODY", "UID 5:* BODY", "OR UID 1 BODY", "SUBJECT"):
        for needle in NEEDLES:
            client.literal = needle.encode()
            found[key, needle] = client.uid("SEARCH", "CHARSET UTF-8", key)[1][0]
    client.logout()
    return found


def reads(server):
    return server.metric("search_content_reads_total")


def get_a_word_table(mailbox):
    client = mailbox.server.imap(mailbox.address)
    client.select("INBOX", readonly=True)
    assert client.search(None, "FUZZY BODY anything")[0] == "OK"
    client.logout()
    wait_for_index(mailbox)


def test_an_index_gives_the_results_of_a_scan(mailbox):
    rng = random.Random(30)
    append(mailbox, [wordy(rng) for _ in range(40)])
    assert index(mailbox)["small"]
    scanned = search_all(mailbox)
    assert len(set(scanned.values())) > 100
    mailbox.server.ctl("index", "rebuild", mailbox.address)
    wait_for_index(mailbox)
    assert index(mailbox)["documents"] == 40
    assert search_all(mailbox) == scanned
    get_a_word_table(mailbox)
    assert search_all(mailbox) == scanned


def test_a_match_that_the_index_proves_is_not_read(mailbox):
    append(mailbox, [mail(number) for number in range(1, 121)])
    index_all(mailbox)
    get_a_word_table(mailbox)
    client = mailbox.server.imap(mailbox.address)
    client.select("INBOX", readonly=True)
    before = reads(mailbox.server)
    assert len(client.search(None, "BODY pears")[1][0].split()) == 40
    assert len(client.search(None, "FROM carol")[1][0].split()) == 60
    assert reads(mailbox.server) == before
    # Inside a word, the index only proposes.
    assert len(client.search(None, "BODY ears")[1][0].split()) == 40
    assert reads(mailbox.server) >= before + 40


def test_a_small_account_has_no_index_until_it_needs_one(mailbox):
    append(mailbox, [mail(number) for number in range(1, 17)])
    wait_for_index(mailbox)
    scanned = answers(mailbox)
    wait_for_index(mailbox)
    assert (index(mailbox)["small"], index(mailbox)["bytes"]) == (True, 0)
    first = fuzzy_answers(mailbox)
    assert first['FUZZY TEXT "paers"'] == b"1 4 7 10 13 16"
    assert (index(mailbox)["small"], index(mailbox)["documents"]) == (False, 16)
    assert (answers(mailbox), fuzzy_answers(mailbox)) == (scanned, first)


def test_an_account_that_grows_gets_an_index_of_all_its_mail(mailbox):
    append(mailbox, [mail(1)])
    assert index(mailbox)["small"]
    append(mailbox, [mail(number) for number in range(2, 121)])
    index_all(mailbox)
    assert (index(mailbox)["small"], index(mailbox)["documents"]) == (False, 120)
