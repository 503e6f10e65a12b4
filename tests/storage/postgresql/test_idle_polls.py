"""An account in IDLE is polled rarely while the bus works."""

import pytest

from support.nodes import Nodes, is_live
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL

ALICE = "alice@example.org"
POLLS = "watched_account_polls_total"


@pytest.mark.full
def test_level_4_polls_rarely(postgresql, tmp_path):
    with postgresql.keyspace() as database, Nodes(tmp_path, postgresql, database) as nodes:
        old, new = (nodes.start(**PATIENT_POSTGRESQL, compatibility_level=level) for level in (3, 4))
        old.add_domain("example.org")
        old.add_user(ALICE)
        until(lambda: is_live(old) and is_live(new))
        clients = [server.imap(ALICE) for server in (old, new)]
        for client in clients:
            client.select("INBOX")
            client.send(b"a IDLE\r\n")
            assert client.readline().startswith(b"+")
        until(lambda: old.metric(POLLS) >= 2, seconds=60)
        before, polled = new.metric(POLLS), old.metric(POLLS)
        until(lambda: old.metric(POLLS) > polled, seconds=40)
        assert new.metric(POLLS) == before
        with new.reloaded({"bus.poll_interval": "1 s"}):
            until(lambda: new.metric(POLLS) > before)
        for client in clients:
            client.shutdown()
