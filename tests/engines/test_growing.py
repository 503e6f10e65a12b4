"""One server becomes a cluster under load and kills. HOLDFAST_GROW_MESSAGES is the size of the site."""

import contextlib
import os

import pytest

from nemesis.checker import report
from nemesis.growing import Growing, fill, kept_by_clients
from support.backups import with_users
from support.everything import then_same
from support.nodes import PATIENT_DATABASE, cassandra_settings
from support.postgresql import PostgreSQL

MESSAGES = int(os.environ.get("HOLDFAST_GROW_MESSAGES", "300"))
SLOWNESS = int(os.environ.get("HOLDFAST_GROW_SLOWNESS", "5"))  # of the clients; 1 is about 50 operations a second
# Neither the index nor the scrub takes part in the move, and both would take CPU time from it.
SETTINGS = {"search.index": "none", "content.watch_rate": 0, "content.compression": "zstd"}

pytestmark = pytest.mark.timeout(900 + MESSAGES // 20)


def grow(folder, stores, target_killed):
    with with_users(folder / "site", SETTINGS) as server:
        users = fill(server, MESSAGES)
        before = kept_by_clients(server, users)
        assert len(before["mbsync"]) == len(before["pop3"]) > 0
        world = Growing(server, stores | PATIENT_DATABASE, target_killed, 1, SLOWNESS)
        with world.new:
            try:
                violations = world.run(1)
            finally:
                print(f"{MESSAGES} messages:", ", ".join(f"{name} {s:.1f} s" for name, s in world.figures.items()))
            assert not violations, f"history {world.path}\n{report(violations)}"
            then_same(kept_by_clients(world.new, users), before)


@pytest.mark.clients
def test_to_postgresql(tmp_path):
    @contextlib.contextmanager
    def killed():
        database.kill()
        yield
        database.start()

    with PostgreSQL() as database, database.keyspace() as name:
        grow(tmp_path, database.settings(name), killed)


@pytest.mark.clients
def test_to_cassandra_and_s3(tmp_path, cassandra, keyspace, s3):
    @contextlib.contextmanager
    def killed():
        cassandra.kill(1)
        s3.kill()
        yield
        s3.start()
        cassandra.make_whole()

    grow(tmp_path, cassandra_settings(cassandra, keyspace) | s3.settings(tmp_path, f"{keyspace}/"), killed)
