"""Nodes divide garbage collection and the scrub among them."""

import pytest

from support.nodes import nodes_over
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL

ALICE = "alice@example.org"
SETTINGS = PATIENT_POSTGRESQL | {
    "content.purge_after": "0 s",
    "content.reclaim_interval": "1 s",
    "tasks.poll_interval": "50 ms",
    "tasks.scrub_interval": "0",
    "tasks.lease": "2 s",
}
ACCOUNTS = 24


@pytest.fixture
def servers(postgresql, tmp_path):
    """Two nodes that do background work, and a front node that does not."""
    with postgresql.keyspace() as database, nodes_over(tmp_path, postgresql, database, **SETTINGS) as nodes:
        nodes.start(**SETTINGS, node__role="front")
        yield nodes.servers


def fill(server):
    users = [f"user{number}@example.org" for number in range(ACCOUNTS - 2)]
    for user in users:
        server.add_user(user)
    for user in [ALICE, "bob@example.org", *users]:
        server.deliver("Subject: kept\r\n\r\nkept\r\n", to=user)


def purge(server, count):
    with server.imap(ALICE) as client:
        for number in range(count):
            client.append("INBOX", "(\\Deleted)", None, b"Subject: %d\r\n\r\n" % number)
        client.select("INBOX")
        client.expunge()
    server.ctl("vault", "purge", ALICE, "--all")


def metrics(servers, name):
    return [server.metric(name) for server in servers]


def scrub(server, *arguments):
    task = server.ctl_json("task", "submit", "scrub", *arguments)["id"]
    return server.ctl_json("task", "await", task, seconds=120)


def parts(server):
    return [task for task in server.ctl_json("task", "list")["tasks"] if task["kind"] == "scrub-part"]


def test_each_deleted_message_is_collected_by_one_node(servers):
    purge(servers[2], 150)
    until(lambda: sum(metrics(servers, "blobs_removed_total")) >= 150)
    one, other, front = metrics(servers, "blobs_removed_total")
    assert (one + other, front) == (150, 0) and one and other
    assert servers[0].ctl("check", ALICE).returncode == 0


@pytest.mark.full
def test_the_scrub_is_divided_and_covers_a_small_cluster_whole(servers):
    fill(servers[2])
    whole = scrub(servers[0], ALICE)["counts"]["checked"]
    before = metrics(servers, "watched_accounts_total")
    ended = scrub(servers[0], "all", "200")
    after = metrics(servers, "watched_accounts_total")
    one, other, front = (now - then for now, then in zip(after, before, strict=True))
    assert (one + other, front) == (ACCOUNTS, 0) and one and other
    assert (ended["state"], ended["counts"]["accounts"], ended["counts"]["fixed"]) == ("done", ACCOUNTS, 0)
    assert ended["counts"]["checked"] >= ACCOUNTS * whole > 0
    assert [part["state"] for part in parts(servers[0])] == ["done"]


@pytest.mark.full
def test_the_work_of_a_dead_node_is_taken_over(servers):
    one, other, front = servers
    fill(front)
    task = front.ctl_json("task", "submit", "scrub", "all", "30")["id"]
    until(lambda: any(part["counts"]["accounts"] for part in parts(front)))
    runs_scrub = [line for line in one.log_text().splitlines() if "task-taken" in line and "scrub-part" not in line]
    left, dead = (one, other) if any(task in line for line in runs_scrub) else (other, one)
    dead.kill()
    purge(front, 100)
    ended = front.ctl_json("task", "await", task, seconds=120)
    assert (ended["state"], ended["counts"]["accounts"]) == ("done", ACCOUNTS)
    until(lambda: left.metric("blobs_removed_total") == 100, seconds=90)
