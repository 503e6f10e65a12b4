"""An account in IDLE is polled rarely while the bus works, and the poll still finds what the bus has lost."""

import time

import pytest

from support.nodes import Nodes, is_live
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL

ALICE = "alice@example.org"
POLLS = "watched_account_polls_total"


@pytest.mark.full
def test_level_4_polls_rarely_and_finds_a_change_without_a_notification(postgresql, tmp_path):
    with postgresql.keyspace() as database, Nodes(tmp_path, postgresql, database) as nodes:
        old, new = (nodes.start(**PATIENT_POSTGRESQL, compatibility_level=level) for level in (3, 4))
        silent = nodes.start(**PATIENT_POSTGRESQL, bus__kind="local")
        silent.add_domain("example.org")
        silent.add_user(ALICE)
        until(lambda: is_live(old) and is_live(new))
        clients = [server.imap(ALICE) for server in (old, new)]
        for client in clients:
            client.select("INBOX")
            client.send(b"a IDLE\r\n")
            assert client.readline().startswith(b"+")
        until(lambda: old.metric(POLLS), seconds=40)
        before = new.metric(POLLS)
        silent.deliver("Subject: unannounced\r\n\r\ntext\r\n", to=ALICE)
        assert b"EXISTS" in clients[0].readline()
        time.sleep(2)
        assert new.metric(POLLS) == before
        with new.reloaded({"bus.poll_interval": "1 s"}):
            assert b"EXISTS" in clients[1].readline()
        assert new.metric(POLLS) > before
        for client in clients:
            client.shutdown()
