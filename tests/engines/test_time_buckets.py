"""Dirty markers, reclaim candidates and the vault list are worked off on Cassandra without scanning tombstones."""

import re
import struct
import time
import uuid

import pytest
from cassandra.query import BatchStatement, BatchType

from support.nodes import Nodes
from support.patience import until
from support.vault import expunge, listed

ACCOUNTS = 200_000
SHARDS = 16
SLICE_S = 300
BATCH = 500
ALICE = "alice@example.org"
QUIET = {"search__index": "none", "usage__count": "no"}

pytestmark = pytest.mark.full


def write_markers(session, keyspace, accounts, at):
    """Writes the markers of one slice as a released node does. Returns their partitions."""
    insert = session.prepare(f"INSERT INTO {keyspace}.dirty (partition, key, value) VALUES (?, ?, ?) USING TIMESTAMP ?")
    partitions = [struct.pack(">BI", shard, int(at) // SLICE_S) for shard in range(SHARDS)]
    for shard, partition in enumerate(partitions):
        ids = [account for account in accounts if account[15] % SHARDS == shard]
        for first in range(0, len(ids), BATCH):
            batch = BatchStatement(BatchType.UNLOGGED)
            for account in ids[first : first + BATCH]:
                batch.add(insert, (partition, b"\0" + account, b"\1\0", int(at * 1e6)))
            session.execute(batch)
    return partitions


def scanned(session, keyspace, table, partition):
    """(live rows, tombstones) that Cassandra reads for the partition, by its own trace."""
    result = session.execute(f"SELECT key FROM {keyspace}.{table} WHERE partition = %s", (partition,), trace=True)
    events = " ".join(event.description for event in result.get_query_trace(max_wait_sec=30).events)
    return tuple(map(int, re.search(r"Read (\d+) live rows and (\d+) tombstone", events).groups()))


def marks(session, keyspace, table_id):
    query = f"SELECT value FROM {keyspace}.bucket_mark WHERE partition = %s"
    return [row.value for row in session.execute(query, (bytes([table_id]),))]


def is_empty(session, keyspace, table, partition):
    return not session.execute(f"SELECT key FROM {keyspace}.{table} WHERE partition = %s LIMIT 1", (partition,)).one()


@pytest.mark.soak
@pytest.mark.timeout(2400)
def test_markers_of_200000_accounts_are_dropped_whole(cassandra, tmp_path):
    with cassandra.keyspace() as keyspace, cassandra.session(timeout=60) as session:
        with Nodes(tmp_path, cassandra, keyspace) as nodes:
            # This node's deliveries are still unapplied when it dies.
            server = nodes.start(commit__projection_delay="60 s", **QUIET)
            server.add_domain("example.org")
            server.add_user(ALICE)
            server.deliver("Subject: pending\r\n\r\nx\r\n")
            server.kill()
            assert not session.execute(f"SELECT key FROM {keyspace}.mailbox_message").one()
            accounts = [uuid.uuid4().bytes for _ in range(ACCOUNTS)]
            partitions = write_markers(session, keyspace, accounts, time.time() - 2 * SLICE_S)
            # A released keyspace has no low-water marks.
            session.execute(f"DELETE FROM {keyspace}.bucket_mark WHERE partition = 0x0b")

            del server.settings["commit.projection_delay"]
            server.settings["tests.clock_ahead"] = "3 h"
            server.start()
            until(lambda: len(marks(session, keyspace, 11)) == SHARDS, seconds=1800)
            until(lambda: session.execute(f"SELECT key FROM {keyspace}.mailbox_message").one())
            for partition in partitions:
                live, tombstones = scanned(session, keyspace, "dirty", partition)
                assert live == 0 and tombstones <= 1

            server.deliver("Subject: later\r\n\r\nx\r\n")
            server.restart()
            until(lambda: server.metric("swept_accounts_total"))
            assert server.metric("background_failures_total") == 0
            assert "sweeper" not in server.ctl("health", check=False).stdout


def test_reclaim_leaves_no_row_tombstones_in_its_lists(cassandra, tmp_path):
    messages = 40
    with cassandra.keyspace() as keyspace, cassandra.session(timeout=60) as session:
        with Nodes(tmp_path, cassandra, keyspace) as nodes:
            server = nodes.start(content__reclaim_interval="1 s", content__vault_retention="0", **QUIET)
            server.add_domain("example.org")
            server.add_user(ALICE)
            for number in range(messages):
                server.deliver(f"Subject: {number}\r\n\r\nx\r\n")
            with server.imap(ALICE) as client:
                expunge(client)
            until(lambda: len(list(session.execute(f"SELECT key FROM {keyspace}.vault"))) == messages)
            assert len(listed(server)) == messages
            lists = {
                (table, row.partition)
                for table in ("vault", "blob_candidate")
                for row in session.execute(f"SELECT partition FROM {keyspace}.{table}")
            }

            server.settings["tests.clock_ahead"] = "3 d"
            server.restart().ctl("clock", "accept")
            until(lambda: server.metric("blobs_removed_total") == messages, seconds=180)
            # The next retirement of dirty markers releases the candidates' buckets.
            server.settings["tests.clock_ahead"] = "4 d"
            server.restart()
            until(lambda: all(is_empty(session, keyspace, *each) for each in lists))
            for table, partition in lists:
                assert scanned(session, keyspace, table, partition)[1] <= 1, table
            assert listed(server) == []
