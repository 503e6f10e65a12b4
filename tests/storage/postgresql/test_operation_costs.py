"""What a whole operation costs three nodes over PostgreSQL, and that the savings lose no follow-up."""

import pytest

from support.nodes import Nodes, is_live
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL, Proxy, connection_to
from support.request_counts import SETTINGS, Counter, out_of_bounds
from support.sending import inbox, message

ALICE = "alice@example.org"


@pytest.fixture
def nodes(postgresql, tmp_path):
    with postgresql.keyspace() as database, Nodes(tmp_path, postgresql, database) as made:
        yield made


@pytest.mark.full
def test_the_statements_of_whole_operations(nodes):
    counter = Counter()
    with Proxy(nodes.cluster) as proxy:
        proxy.observer = counter.see
        through = {"postgresql.connection": connection_to(nodes.keyspace, proxy) + "?sslmode=disable"}
        counts = counter.measure([nodes.start(**PATIENT_POSTGRESQL, **SETTINGS, **through) for _ in range(3)])
        nodes.close()
    assert not out_of_bounds(counts, login=2.5, delivery=8, flag=3.9, expunge=6.5), counts


def warnings(server):
    return [one["Subject"] for one in inbox(server) if one["Auto-Submitted"]]


def add_small_account(server):
    server.add_domain("example.org")
    server.add_user(ALICE)
    server.ctl("user", "quota", ALICE, "0", "5")


@pytest.mark.parametrize("level", [8, 9])
def test_idle_wakes_and_one_warning_arrives_at_each_feature_level(nodes, level):
    settings = PATIENT_POSTGRESQL | SETTINGS | {"tests.feature_level": level, "bus.poll_interval": "1 h"}
    one, other = nodes.start(**settings), nodes.start(**settings)
    add_small_account(one)
    until(lambda: is_live(one) and is_live(other))
    with other.imap(ALICE) as client:
        client.select()
        client.send(b"a IDLE\r\n")
        assert client.readline().startswith(b"+")
        hints = other.metric("watched_account_hints_total")
        one.deliver(message())
        assert b"EXISTS" in client.readline()
        until(lambda: other.metric("watched_account_hints_total") > hints)
        client.send(b"DONE\r\n")
        until(lambda: client.readline().startswith(b"a OK"))

    for server in other, one, other:
        server.deliver(message())
    until(lambda: warnings(one))
    for server in one, other, one, other:
        server.settle()
    # The first warning fills the account, and so causes the second.
    assert warnings(one) == ["Your mailbox is 80% full", "Your mailbox is 100% full"]


@pytest.mark.full
def test_another_node_warns_for_one_that_died(nodes):
    dying = nodes.start(**PATIENT_POSTGRESQL, quota_warning__delay="1 h", quota_warning__thresholds="80")
    other = nodes.start(**PATIENT_POSTGRESQL, quota_warning__delay="0 s", quota_warning__thresholds="80")
    add_small_account(dying)
    until(lambda: is_live(dying) and is_live(other))
    assert warnings(other) == []
    for _ in range(4):
        dying.deliver(message())
    dying.kill()
    until(lambda: warnings(other), 90)
    other.settle()
    assert warnings(other) == ["Your mailbox is 80% full"]
