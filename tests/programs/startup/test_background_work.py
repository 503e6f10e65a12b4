"""The fixtures that spare tests from guessing: waiting for background work, and moving the clock."""

import threading

import pytest

from support.patience import until
from support.sending import queued
from support.smtp_peer import Peer


def send_through(server, relay):
    server.settings = {
        "domains": "example.org",
        "outbound.enabled": "yes",
        "outbound.relay": f"127.0.0.1:{relay.port}",
    }
    server.start().add_user("alice@example.org")
    with server.submission() as client:
        client.sendmail("alice@example.org", "x@example.net", b"From: alice@example.org\r\n\r\nHello\r\n")


def test_the_timeout_names_the_work_that_is_running(bare_server):
    may_reply = threading.Event()
    with Peer(RCPT=lambda _: may_reply.wait(60) and None) as relay:
        send_through(bare_server, relay)
        with pytest.raises(AssertionError, match=r"still busy: .*outbound"):
            bare_server.settle(seconds=1)
        may_reply.set()
        bare_server.settle()
        assert not queued(bare_server)


def test_a_retry_is_not_due_until_the_clock_has_moved(bare_server):
    replies = ["450 4.7.1 Greylisted"]
    with Peer(RCPT=lambda _: replies.pop() if replies else None) as relay:
        bare_server.use_clock()
        send_through(bare_server, relay)
        bare_server.settle()
        assert not replies and len(queued(bare_server)) == 1
        bare_server.skip_time(3600)
        until(lambda: not queued(bare_server))


@pytest.mark.settings({"search.index": "fts5", "search.batch": 1})
def test_followers_have_caught_up_when_it_is_idle(server):
    for count in range(1, 6):
        server.deliver(b"Subject: Hello\r\n\r\nHello\r\n")
        server.settle()
        assert server.metric("index_documents_total") == count
