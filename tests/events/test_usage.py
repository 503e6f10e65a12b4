"""An account's use is recorded when its size changes, and after a crash."""

import time

import pytest

from support.request_counts import TOGETHER_SECONDS

MAIL = "Subject: one\r\n\r\ntext\r\n"


def counted(server):
    return server.settle().ctl_json("usage", "example.org")["domains"][0]["messages"]


# The metric would also count the events of quota warnings.
@pytest.mark.settings({"usage.delay": "1 h", "quota_warning.thresholds": ""})
def test_a_kill_loses_no_change_of_size_and_a_flag_is_none(server):
    server.settle().deliver(MAIL)
    server.kill()
    server.start()
    assert counted(server) == 1

    time.sleep(TOGETHER_SECONDS)
    before = server.metric("consumer_events_total")
    with server.imap("alice@example.org") as client:
        client.select("INBOX")
        client.store("1", "+FLAGS", r"(\Deleted)")
        # PostgreSQL's bus does not tell a follower which commits it announces.
        if server.ctl_json("bus", "status")["kind"] == "local":
            assert server.settle().metric("consumer_events_total") == before
        client.expunge()
    assert counted(server) == 0
