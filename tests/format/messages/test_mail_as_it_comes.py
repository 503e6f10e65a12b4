"""Every mail is given back as it came, and what IMAP tells of it is what Python's email and GMime see too, or
differences.py says why not."""

import pathlib
import re

import pytest

from corpora import hostile
from format.messages import views
from format.messages.compare import differences
from format.messages.corpus import ALICE, BOB, lines_of
from format.messages.differences import PREVIEWS_EXPLAINED, Case, explanation
from format.messages.preview_reference import preview

# Delivery has limits of its own (smtp.max_header, smtp.max_header_fields).
TOO_LARGE_HEADERS = {"subject-of-a-mebibyte-in-one-line", "fields-10000", "fields-1000-of-one-name"}


def test_each_hostile_mail_is_documented():
    text = pathlib.Path(hostile.__file__).with_name("README.md").read_text()
    assert re.findall(r"^- `(.+?)`: ", text, re.M) == list(hostile.MESSAGES)


def test_what_was_delivered_comes_back(corpus):
    assert set(corpus.refused) == TOO_LARGE_HEADERS
    delivered = [content for name, content in zip(corpus.names, corpus.contents) if name not in corpus.refused]
    with corpus.open(BOB) as client:
        found = client.fetch("1:*", "BINARY.PEEK[] RFC822.SIZE")
    assert len(found) == len(delivered)
    for number, content in enumerate(delivered, 1):
        trace, mail = found[number]["BINARY[]"][: -len(content)], found[number]["BINARY[]"][-len(content) :]
        assert mail == content
        assert re.fullmatch(rb"Return-Path: <>\r\nDelivered-To: .*\r\nReceived: .*\r\n(\t.*\r\n)*", trace), trace
        assert int(found[number]["RFC822.SIZE"]) == len(trace) + len(mail)


@pytest.fixture
def bare_lf_refused(corpus):
    """Also accepts the samples whose From is local or malformed."""
    settings = {"smtp.bare_lf": "trusted", "mailauth.local_sender": "accept", "mailauth.dmarc_reject": "accept"}
    with corpus.server.reloaded(settings):
        yield


def test_what_came_by_smtp_s_data_comes_back(corpus, bare_lf_refused):
    """Lines are all that DATA can carry: a lone CR or LF is refused, and the session goes on."""
    address = "carol@example.org"
    corpus.server.add_user(address)
    contents = [lines_of(content) for content in corpus.contents]
    answers = corpus.deliver_by_data(address, contents)
    refused = {name for name, answer in zip(corpus.names, answers) if not answer.startswith("250")}
    lone = {name for name, content in zip(corpus.names, contents) if re.search(rb"\r(?!\n)", content)}
    assert refused == lone | TOO_LARGE_HEADERS
    delivered = [content for name, content in zip(corpus.names, contents) if name not in refused]
    with corpus.open(address) as client:
        found = client.fetch("1:*", "BINARY.PEEK[]")
    assert len(found) == len(delivered) > 400
    for number, content in enumerate(delivered, 1):
        # A first line must not continue the field before it.
        name = b"X-Malformed-Line:" if content.startswith((b" ", b"\t")) else b""
        assert found[number]["BINARY[]"].endswith(b"\r\n" + name + content)
    as_they_are = [content for content in corpus.contents if re.search(rb"(?<!\r)\n", content)]
    answers = corpus.deliver_by_data(address, [content.removesuffix(b"\r\n") + b"\r\n" for content in as_they_are[:50]])
    assert {answer[:3] for answer in answers} == {"554"}


def unexplained(corpus, who, views_of_others):
    for name, mail, our, their in zip(corpus.names, corpus.contents, corpus.seen, views_of_others):
        if their is None:
            continue
        for aspect, part, ours, theirs in differences(our, their):
            if explanation(Case(who, aspect, mail, ours, theirs, part)) is None:
                yield f"{who}, {aspect} of {name}:\n  {repr(ours)[:300]}\n  {repr(theirs)[:300]}"


def test_python_sees_the_same(corpus):
    found = list(unexplained(corpus, "python", corpus.seen_by_python))
    assert not found, "\n".join(found)


@pytest.mark.full
def test_python_s_default_policy_sees_the_same(corpus):
    seen = [views.of_python_default(content) for content in corpus.contents]
    assert seen.count(None) < 20
    found = list(unexplained(corpus, "default policy", seen))
    assert not found, "\n".join(found)


def test_gmime_sees_the_same(corpus):
    found = list(unexplained(corpus, "gmime", corpus.seen_by_gmime))
    assert not found, "\n".join(found)


def test_an_unknown_encoding_is_told_of(corpus):
    with corpus.open(ALICE) as client:
        number = corpus.names.index("encoding-unknown") + 1
        client.send(b"FETCH %d BINARY[1]" % number)
        assert client.finish()[0].startswith(b"NO [UNKNOWN-CTE]")


def kinds(view):
    return [(part.path, part.type, part.charset.lower() or "us-ascii") for part in view.parts]


def other_previews(corpus, who, views_of_others):
    """Of mails whose parts are read alike."""
    compared = 0
    for name, mail, our, their in zip(corpus.names, corpus.contents, corpus.seen, views_of_others):
        if kinds(our) != kinds(their) or any(aspect == "content" for aspect, *_ in differences(our, their)):
            continue
        compared += 1
        if our.preview != preview(their) and name not in PREVIEWS_EXPLAINED:
            yield f"{who}, preview of {name}:\n  {our.preview[:300]!r}\n  {preview(their)[:300]!r}"
    assert compared > 250


def test_previews_are_the_first_words_that_others_read(corpus):
    found = [*other_previews(corpus, "python", corpus.seen_by_python), *other_previews(corpus, "gmime", corpus.seen_by_gmime)]
    assert not found, "\n".join(found)
