"""An account in IDLE is polled rarely while the bus works."""

import pytest

from support.nodes import Nodes, is_live
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL

ALICE = "alice@example.org"
POLLS = "watched_account_polls_total"


@pytest.mark.full
def test_a_node_polls_rarely_by_default(postgresql, tmp_path):
    with postgresql.keyspace() as database, Nodes(tmp_path, postgresql, database) as nodes:
        frequent = nodes.start(**PATIENT_POSTGRESQL, bus__poll_interval="15 s")
        usual = nodes.start(**PATIENT_POSTGRESQL)
        frequent.add_domain("example.org")
        frequent.add_user(ALICE)
        until(lambda: is_live(frequent) and is_live(usual))
        clients = [server.imap(ALICE) for server in (frequent, usual)]
        for client in clients:
            client.select("INBOX")
            client.send(b"a IDLE\r\n")
            assert client.readline().startswith(b"+")
        until(lambda: frequent.metric(POLLS) >= 2, seconds=60)
        before, polled = usual.metric(POLLS), frequent.metric(POLLS)
        until(lambda: frequent.metric(POLLS) > polled, seconds=40)
        assert usual.metric(POLLS) == before
        with usual.reloaded({"bus.poll_interval": "1 s"}):
            until(lambda: usual.metric(POLLS) > before)
        for client in clients:
            client.shutdown()
