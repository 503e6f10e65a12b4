"""SEARCH and PREVIEW on mail as people send it, with and without an index, and beside Dovecot."""

import base64
import contextlib
import pathlib

import pytest

from format.messages.imap_client import ImapClient
from front.conformance.multilingual import COMMON, SUPERSETS, corpus
from support.mailbox import Mailbox
from support.searching import index_all
from support.server import PASSWORD, Server

CASES = pathlib.Path(__file__).parent / "cases"
# Dovecot searches the source of these: it joins no flowed lines and decodes no HTML.
BEYOND_DOVECOT = {"flowed", "references"}
INNER = base64.encodebytes(b"Subject: inner subject\r\n\r\ninner text\r\n")
# (a case file or a message, a key and a text that find it, a key and a text that do not, its preview)
FOUND = [
    ("japanese-subject.eml", ("SUBJECT", "会議資料"), ("BODY", "会議資料"), "A line of text."),
    ("gb2312-is-gbk.eml", ("BODY", "先生"), ("BODY", "\ufffd"), "王喆先生您好"),
    ("cp932.eml", ("BODY", "会議資料"), ("BODY", "\ufffd"), "会議資料です"),
    ("flowed.eml", ("BODY", "quarterly figures"), ("BODY", "quarterlyfigures"), "the quarterly figures are in"),
    ("html-entities.eml", ("BODY", "Καλημέρα Dvořák"), ("BODY", "rcaron"), "Καλημέρα Dvořák"),
    ("part-header.eml", ("TEXT", "harbourplan"), ("BODY", "harbourplan"), "see file"),
    (b"From: <ann (home)@example.net>\r\n\r\nx", ("FROM", "ann@example.net"), ("TO", "ann@example.net"), "x"),
    (b'Cc: "Lee, A" <a . b @ x.org>\r\n\r\nx', ("CC", "Lee, A <a.b@x.org>"), ("CC", "a.b@y"), "x"),
    (b"Bcc: b(1)@x.org\r\n\r\nx", ("BCC", "b@x.org"), ("CC", "b@x.org"), "x"),
    (b"Subject: one\r\n\t two\r\n\r\nx", ("SUBJECT", "one two"), ("SUBJECT", "onetwo"), "x"),
    (b"\r\ncaf\xe9 cr\xe8me", ("BODY", "café crème"), ("BODY", "\ufffd"), "café crème"),
    (
        b"Content-Type: text/plain; format=flowed; delsp=yes\r\n\r\n> Donau \r\n> dampfer\r\n",
        ("BODY", "Donaudampfer"),
        ("BODY", "Donau dampfer"),
        "> Donaudampfer",
    ),
    (b"Content-Type: text/html\r\n\r\n<meta charset=koi8-r>\xcd\xc9\xd2", ("BODY", "мир"), ("BODY", "koi8"), "мир"),
    (
        b"Content-Type: message/rfc822\r\nContent-Transfer-Encoding: base64\r\n\r\n" + INNER,
        ("BODY", "inner text"),
        ("SUBJECT", "inner"),
        "",
    ),
]


@pytest.fixture(scope="module", params=["none", "fts5"])
def searched(request, tmp_path_factory):
    with Server(tmp_path_factory.mktemp("searched"), {"search.index": request.param}) as running:
        running.start()
        running.add_domain("example.org")
        yield running
        assert running.alarms() == []


def literal(data):
    return b"{%d+}\r\n%s" % (len(data), data)


def find(client, key, text):
    return client.search(b"CHARSET UTF-8 %s %s" % (key.encode(), literal(text.encode())))


def fill(client, contents):
    for at in range(0, len(contents), 100):
        client.ask(b"APPEND INBOX " + b" ".join(map(literal, contents[at : at + 100])))
    client.ask(b"EXAMINE INBOX")


@contextlib.contextmanager
def filled(server, contents):
    mailbox = Mailbox.for_test(server, "text")
    with ImapClient(server.port("imap"), mailbox.address, PASSWORD) as client:
        fill(client, contents)
        if server.settings["search.index"] != "none":
            index_all(mailbox)
        yield client


@pytest.mark.parametrize(("mail", "found", "not_found", "preview"), FOUND, ids=range(len(FOUND)))
def test_text_is_found_and_previewed(searched, mail, found, not_found, preview):
    with filled(searched, [(CASES / mail).read_bytes() if isinstance(mail, str) else mail]) as client:
        assert find(client, *found) == {1}
        assert find(client, *not_found) == set()
        # A second key of the same kind uses the text that was decoded for the first.
        assert find(client, f"OR {found[0]} nowhere {found[0]}", found[1]) == {1}
        assert client.fetch("1", "PREVIEW")[1]["PREVIEW"].decode() == preview


def needles(sentence):
    words = sentence.split()
    return [" ".join(words[:2]), words[-1].upper() if words[-1].upper().lower() == words[-1].lower() else words[-1]]


@pytest.mark.full
def test_a_multilingual_corpus_is_searched_as_by_dovecot(searched, dovecot):
    mails = dict(enumerate(corpus(), 1))
    contents = [mail.content for mail in mails.values()]
    user = f"{searched.settings['search.index']}@example.org"
    differences = []
    with filled(searched, contents) as ours, ImapClient(dovecot.port("imap"), user, PASSWORD) as theirs:
        fill(theirs, contents)
        for row in COMMON + SUPERSETS:
            label, _, sentence = row
            for key in ("SUBJECT", "FROM", "BODY", "TEXT"):
                expected = {uid for uid, mail in mails.items() if mail.sentence == sentence and key in mail.keys}
                for needle in needles(sentence):
                    assert find(ours, key, needle) == expected, (label, key, needle)
                    by_dovecot = find(theirs, key, needle)
                    assert by_dovecot <= expected, (label, key, needle)
                    missed = {mails[uid].form for uid in expected - by_dovecot} - BEYOND_DOVECOT
                    if missed and row in COMMON:
                        differences.append((label, key, needle, missed))
    assert differences == []


@pytest.mark.parametrize("name", ["or-chain.txt", "spaces-in-parentheses.txt"])
def test_commands_of_real_clients_are_accepted(searched, name):
    with filled(searched, [b"From: p50@x.example\r\n\r\n"]) as client:
        for line in (CASES / name).read_bytes().splitlines()[1:]:
            client.ask(line.split(b" ", 1)[1])


CHAINS = {
    "right": lambda keys: b"".join(b"OR %s " % key for key in keys[:-1]) + keys[-1],
    "left": lambda keys: b"OR " * (len(keys) - 1) + b" ".join(keys),
    "right in groups": lambda keys: b"".join(b"(OR %s " % key for key in keys[:-1]) + keys[-1] + b")" * (len(keys) - 1),
    "left in groups": lambda keys: b"(OR " * (len(keys) - 1) + keys[0] + b"".join(b" %s)" % key for key in keys[1:]),
}


@pytest.mark.parametrize("shape", CHAINS)
def test_a_thousand_alternatives_are_a_list(searched, shape):
    keys = [b"%s %s" % (b"FROM" if n % 2 else b"TEXT", literal(b"p%d@x" % n)) for n in range(1000)]
    with filled(searched, [b"From: p%d@x\r\n\r\nx" % n for n in (0, 1000, 501, 999)]) as client:
        assert client.search(CHAINS[shape](keys)) == {1, 3, 4}
        assert client.search(b"NOT " + CHAINS[shape](keys)) == {2}


def test_a_search_beyond_the_limits_is_refused(searched):
    with filled(searched, [b"\r\nx"]) as client:
        assert client.search(CHAINS["left"]([b"ALL"] * 2000)) == {1}
        for keys, reason in (
            (CHAINS["left"]([b"ALL"] * 2001), b"more than 4000 keys"),
            (b"(" * 5000, b"more than 4000 keys"),
            (b"NOT " * 51 + b"ALL", b"nested too deeply"),
            (b"OR ALL (ALL " * 26 + b"ALL" + b")" * 26, b"nested too deeply"),
            (b"OR OR ALL ALL", b"Too few arguments"),
        ):
            client.send(b"SEARCH " + keys)
            tagged, _ = client.finish()
            assert tagged.startswith(b"BAD") and reason in tagged
