"""A node that lacks the bus may have made changes that no other node has heard of."""

import pytest

from support.nodes import Nodes, is_live
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL

COMMON = PATIENT_POSTGRESQL | {"domains": "example.org", "bus.poll_interval": "1 h"}
POLLS = "watched_account_polls_total"


@pytest.mark.full
def test_idle_accounts_are_polled_as_soon_as_it_is_noticed(postgresql, tmp_path):
    with postgresql.keyspace() as database, Nodes(tmp_path, postgresql, database) as nodes:
        one = nodes.start(**COMMON)
        one.add_user("alice@example.org")
        until(lambda: is_live(one))
        client = one.settle().imap()
        client.select("INBOX")
        client.send(b"a IDLE\r\n")
        assert client.readline().startswith(b"+")

        before = one.settle().metric(POLLS)
        nodes.start(**COMMON, bus__kind="local")
        until(lambda: one.metric(POLLS) > before)
        client.shutdown()
