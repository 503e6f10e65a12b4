"""An order for the queue is reported as being in force only once the standby has it."""

import concurrent.futures

import pytest

from support.nodes import nodes_over
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL, Pair
from support.sending import queued, sending_to, submit, until_attempted
from support.smtp_peer import Remote


@pytest.mark.full
def test_a_repeated_hold_is_not_confirmed_by_a_write_that_the_standby_lacks(tmp_path):
    with (
        Remote() as remote,
        Pair(is_synchronous=True) as pair,
        pair.keyspace() as database,
        nodes_over(tmp_path, pair, database, count=1, **PATIENT_POSTGRESQL | sending_to(remote)) as nodes,
        concurrent.futures.ThreadPoolExecutor() as pool,
    ):
        [server] = nodes.servers
        remote.replies["*"] = "450 4.7.1 Later"
        submit(server, "dave@example.net")
        [mail] = until_attempted(server)
        pair.standby.stop()

        def hold():
            running = pool.submit(server.ctl, "queue", "hold", mail["id"], check=False)
            cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
            until(lambda: (pair.primary.sql(cancel), running.done())[1])
            return running.result().returncode

        assert hold() != 0
        assert [row["state"] for row in queued(server)] == ["held"]
        assert hold() != 0
        pair.standby.start()
        until(lambda: hold() == 0)
