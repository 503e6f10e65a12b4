"""JMAP does not wait for the database once for each folder."""

import time

import pytest

from support import engine_limits
from support.jmap_mail import Both, message, ok
from support.other_engines import create_schema
from support.postgresql import PATIENT_POSTGRESQL, PORT, PostgreSQL
from support.relay import Relay
from support.server import Server

FOLDERS = 100


def restart_with_folders(server):
    with server.imap() as client:
        for number in range(FOLDERS):
            ok(client.create(f"f{number}"))
            ok(client.append(f"f{number}", r"(\Seen)" if number % 2 else None, None, message(f"number {number}.")))
    return Both(server.settle().restart().settle(), "alice@example.org")


def list_folders(user):
    found = {one["name"]: one["unreadEmails"] for one in user.call("Mailbox/get")["list"] if one["totalEmails"] == 1}
    assert found == {f"f{number}": 1 - number % 2 for number in range(FOLDERS)}


def search(user):
    assert len(user.query(filter={"subject": '"number 7."'})) == 1


def test_requests_for_the_first_screen_and_a_search(server):
    def requests():
        return 0 if engine_limits.engine == "rocksdb" else server.metric(f"{engine_limits.engine}_requests_total")

    user = restart_with_folders(server)
    # Cassandra reads a batch with one request for each partition, all at once.
    batched = FOLDERS if engine_limits.engine == "cassandra" else 0
    for action, limit in (list_folders, FOLDERS * 1.7 + batched), (search, FOLDERS * 0.7):
        before = requests()
        action(user)
        assert requests() - before < limit


@pytest.mark.full
@pytest.mark.ci
@pytest.mark.embedded("it starts its own database")
def test_requests_in_a_row(tmp_path):
    depths = []  # of each request: the longest series that it ends

    def count(_data):
        depth = max(depths, default=0) + 1
        time.sleep(0.02)
        depths.append(depth)

    with PostgreSQL() as database, database.keyspace() as name, Relay((database.address, PORT)) as proxy:
        settings = database.settings(name) | PATIENT_POSTGRESQL
        settings["postgresql.connection"] = f"postgresql://holdfast@127.0.0.1:{proxy.port}/{name}"
        create_schema(settings)
        with Server(tmp_path, settings) as server:
            server.start()
            server.add_domain("example.org")
            server.add_user("alice@example.org")
            user = restart_with_folders(server)

            proxy.before = count
            list_folders(user)
            search(user)
            assert max(depths) < FOLDERS  # with new connections and background work
