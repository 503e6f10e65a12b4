"""OpenSearch keeps words only for the accounts that use FUZZY."""

import uuid

import pytest

from engines.test_opensearch import SETTINGS, asked, request, then_whole
from support.engines import PATIENT_OPENSEARCH
from support.mailbox import Mailbox
from support.patience import until
from support.searching import FUZZY, fill, fuzzy_answers, mail, wait_for_index
from support.server import Server

WITH_WORDS = "body_words:some"
PEARS = 'FUZZY TEXT "paers"'


@pytest.fixture
def node(opensearch_engine, tmp_path):
    own = {"opensearch.name": uuid.uuid4().hex, "domains": "example.org"}
    with Server(tmp_path, SETTINGS | PATIENT_OPENSEARCH | own) as server:
        yield server


def count(node, query):
    alias = f"{node.settings['opensearch.name']}-write"
    node.settle()
    request("POST", f"/{alias}/_refresh")
    return request("GET", f"/{alias}/_count?q={query}")["count"]


def filled(node, address):
    mailbox = Mailbox(node, address)
    fill(mailbox)
    wait_for_index(mailbox)
    return mailbox


def test_words_come_with_the_first_fuzzy_search_and_go_with_the_account(node):
    other = filled(node.start(), "bob@example.org")
    of_other = count(node, "*:*")
    mailbox = filled(node, "alice@example.org")
    assert count(node, WITH_WORDS) == 0
    then_whole(other, 12)

    first = fuzzy_answers(mailbox)
    assert first[PEARS] == b"1 4 7 10"
    wait_for_index(mailbox)
    before = asked(node)
    assert fuzzy_answers(mailbox) == first
    assert (asked(node) - before, count(node, WITH_WORDS)) == (len(FUZZY), 12)

    node.restart()
    node.deliver(mail(13), to=mailbox.address)
    node.ctl("reindex", "all")
    assert count(node, WITH_WORDS) == 13

    node.ctl("user", "remove", mailbox.address)
    until(lambda: count(node, "*:*") == of_other)


def test_words_without_a_marker_are_used_until_a_rebuild(node):
    """Below feature level 6, every account got words, and none had the marker that asks for them."""
    mailbox = filled(node.start(), "alice@example.org")
    fuzzy_answers(mailbox)
    wait_for_index(mailbox)
    assert count(node, WITH_WORDS) == 12
    alias = f"{node.settings['opensearch.name']}-write"
    [marker] = [hit for hit in request("GET", f"/{alias}/_search?size=100")["hits"]["hits"] if "words" in hit["_id"]]
    request("DELETE", f"/{alias}/_doc/{marker['_id']}?routing={marker['_routing']}")

    node.restart()
    node.deliver(mail(13), to=mailbox.address)
    wait_for_index(mailbox)
    assert fuzzy_answers(mailbox)[PEARS] == b"1 4 7 10 13"
    assert node.metric("index_rebuilds_total") == 0

    node.ctl("reindex", "all")
    assert count(node, WITH_WORDS) == 0
