"""How much work a change or a search makes for a real OpenSearch."""

import time

import pytest

from engines.test_opensearch import SETTINGS, request
from support.engines import PATIENT_OPENSEARCH
from support.jmap_mail import Both, message, ok
from support.mailbox import Mailbox
from support.patience import until
from support.searching import wait_for_index
from support.server import Server

REQUESTS = "opensearch_requests_total"


@pytest.fixture(scope="module")
def counted(opensearch_engine, tmp_path_factory):
    settings = SETTINGS | PATIENT_OPENSEARCH | {"opensearch.name": "counted", "opensearch.refresh_interval": "10 min"}
    with Server(tmp_path_factory.mktemp("counted"), settings) as server:
        server.start()
        server.add_domain("example.org")
        yield server


def fewest_requests(server, action):
    """Of three tries, because probes and the hourly count of dead documents make requests too."""
    counts = []
    for number in range(3):
        before = server.metric(REQUESTS)
        action(number)
        until(lambda: not server.metric("index_accounts_waiting"))
        counts.append(server.metric(REQUESTS) - before)
    return min(counts)


def test_a_text_search_is_one_query_and_exact(counted):
    mailbox = Mailbox(counted, "reader@example.org")
    user = Both(counted, mailbox.address)
    hits = [user.append(message(**{field: "walnut@example.net"})) for field in ("From", "To", "Cc", "Bcc", "subject")]
    hits.append(user.append(message(body="a WALNUT tree")))
    misses = [user.append(message(X_Tag="walnut")), user.append(message("waln", "lnut wal aln")), user.append()]
    wait_for_index(mailbox)

    def search(_):
        assert sorted(user.query(filter={"text": "walnut"})) == sorted(hits)

    assert fewest_requests(counted, search) == 4
    assert sorted(user.query(filter={"operator": "NOT", "conditions": [{"text": "walnut"}]})) == sorted(misses)
    assert ok(user.imap.search(None, "OR FROM walnut BODY walnut")) == [b"1 6"]
    assert ok(user.imap.search(None, "NOT OR TO walnut HEADER X-Tag walnut")) == [b"1 3 4 5 6 8 9"]
    assert ok(user.imap.search(None, "OR HEADER X-Other walnut CC walnut")) == [b"3"]
    assert ok(user.imap.search(None, "OR TO walnut BODY tree")) == [b"2 6"]
    hits.append(user.append(message(body="one more walnut")))
    search(0)


@pytest.mark.full
def test_a_flag_change_is_one_request(counted):
    mailbox = Mailbox(counted, "flagger@example.org")
    user = Both(counted, mailbox.address)
    user.append()
    wait_for_index(mailbox)
    assert fewest_requests(counted, lambda number: ok(user.imap.store("1", "+FLAGS", f"(k{number})"))) == 1


@pytest.mark.full
def test_mail_that_trickles_in_for_many_users_shares_refreshes(counted):
    def refreshes():
        return request("GET", "/counted-write/_stats/refresh")["_all"]["primaries"]["refresh"]["external_total"]

    mailboxes = [Mailbox(counted, f"user{number}@example.org") for number in range(30)]
    for mailbox in mailboxes:
        counted.deliver(message(), to=mailbox.address)
    until(lambda: not counted.metric("index_accounts_waiting"))
    before = refreshes()
    for mailbox in mailboxes:
        counted.deliver(message("walnut"), to=mailbox.address)
        time.sleep(0.15)
    with counted.imap(mailboxes[-1].address) as client:
        client.select("INBOX")
        assert ok(client.search(None, "SUBJECT walnut")) == [b"2"]
    for mailbox in mailboxes:
        wait_for_index(mailbox)
    assert refreshes() - before <= 15
