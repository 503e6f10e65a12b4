"""Three replicas, and what is left of the service when one, two or all of them are gone: what can be served is served,
what cannot is told within two seconds or so, nothing is half done, and no hand is needed afterwards."""

import json
import os
import pathlib
import statistics
import subprocess
import sys
import threading
import time

import pytest

from support.nodes import PATIENT_CASSANDRA, cassandra_settings, nodes_over
from support.patience import code_of, timed, until

MAIL = "Subject: {0}\r\n\r\n{0}\r\n"
# By our own deadlines an answer takes two seconds at the most; the machine that runs the tests may have more to do.
BOUND_S = 8
# Until Cassandra holds a killed node for down; before, an operation may be told to come again.
DETECTION_S = 25

pytestmark = pytest.mark.usefixtures("cassandra_3")


@pytest.fixture(scope="module")
def nodes(cluster, gateway, tmp_path_factory):
    cluster.up(3, 1)
    folder = tmp_path_factory.mktemp("nodes")
    with cluster.keyspace() as keyspace, nodes_over(folder, cluster, keyspace, **gateway.settings(folder, "failures/")) as nodes:
        yield nodes
        cluster.make_whole()


def delivers(server, subject):
    """True once a mail is taken; for what must come back by itself."""
    answer, _ = timed(server.deliver, MAIL.format(subject))
    return not isinstance(answer, Exception)


def subjects(server):
    client = server.imap()
    client.select("INBOX", readonly=True)
    found = client.fetch("1:*", "(BODY.PEEK[TEXT])")[1]
    client.logout()
    return [part[1].decode().strip() for part in found if isinstance(part, tuple)]


SUITES = {
    "sessions": ["front/sessions"],
    "rules": [
        *(f"mta/rules/test_{name}.py" for name in ("rule_marks", "rule_notices", "rule_results", "smime")),
        "mta/local/test_lua_messages.py",
    ],
}


@pytest.mark.timeout(900)  # a suite of its own
@pytest.mark.full
@pytest.mark.parametrize("suite", ["sessions", pytest.param("rules", marks=pytest.mark.soak)])
def test_one_replica_down_every_protocol_test_passes(cluster, suite):
    cluster.kill(3)
    time.sleep(DETECTION_S)
    root = pathlib.Path(__file__).parents[1]
    settings = cassandra_settings(cluster, "unused")
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "--tb=short", *SUITES[suite]],
        cwd=root,
        env={**os.environ, "HOLDFAST_TEST_SETTINGS": json.dumps(settings)},
        capture_output=True,
        text=True,
        timeout=900,
    )
    with cluster.session() as session:
        names = [name for (name,) in session.execute("SELECT keyspace_name FROM system_schema.keyspaces")]
    cluster.spent |= {name: time.monotonic() for name in names if name.startswith("server_")}
    print(done.stdout[-300:])
    assert done.returncode == 0, done.stdout[-6000:]


@pytest.fixture
def patient_nodes(cluster, keyspace, s3, tmp_path):
    with nodes_over(tmp_path, cluster, keyspace, **s3.settings(tmp_path, "one-down/"), **PATIENT_CASSANDRA) as nodes:
        yield nodes.servers


def test_one_replica_down_is_not_noticed(cluster, patient_nodes):
    """A request that waits for the dead host takes 30 s here, which no stall of the machine can be taken for."""
    one, other = patient_nodes
    for server in patient_nodes:
        server.deliver(MAIL.format("before"))
    cluster.kill(2)
    client = one.imap()
    assert client.select("INBOX")[0] == "OK"
    deliveries, noops, stores = [], [], []
    for number in range(30):
        answer, seconds = timed(other.deliver, MAIL.format(f"one down {number}"))
        deliveries.append(seconds)
        if isinstance(answer, Exception):  # Cassandra's own timeouts on a busy machine; its sender comes again
            assert 400 <= code_of(answer) < 500, answer
            until(lambda number=number: delivers(other, f"one down {number}"))
        noops.append(timed(client.noop)[1])
        stores.append(timed(client.store, "1", "+FLAGS", f"(k{number})")[1])
    client.logout()
    for times in (deliveries, noops, stores):
        # Cassandra waits 2 s for a replica.
        assert statistics.median(times) < 2 and max(times) < 25, times
    assert {f"one down {number}" for number in range(30)} <= set(subjects(one))


@pytest.mark.full
def test_two_replicas_down_are_told_in_time(cluster, nodes):
    server = nodes.servers[0]
    server.deliver(MAIL.format("before the fall"))
    client = server.imap()
    client.select("INBOX")
    before = subjects(server)
    cluster.kill(2)
    cluster.kill(3)
    refused = []
    for number in range(6):
        answer, seconds = timed(server.deliver, MAIL.format(f"two down {number}"))
        print(f"refused after {seconds:.2f} s")
        assert seconds < BOUND_S, seconds
        assert isinstance(answer, Exception) and 400 <= code_of(answer) < 500, answer
        (kind, data), seconds = timed(client.append, "INBOX", None, None, b"Subject: no\r\n\r\ntwo down append\r\n")
        assert seconds < BOUND_S and kind == "NO" and b"UNAVAILABLE" in data[0], (seconds, data)
        refused.append(f"two down {number}")
    # Reads are at local_quorum here: none can be had, and that is told in time too.
    bye, seconds = timed(client.fetch, "1", "(FLAGS UID)")
    assert isinstance(bye, client.abort) and "UNAVAILABLE" in str(bye) and seconds < BOUND_S
    cluster.start(2)
    cluster.start(3)
    until(lambda: delivers(server, "they are back"))
    until(lambda: not server.ctl_json("uncertain", "list")["uncertain"])
    after = subjects(server)
    assert after[: len(before)] == before
    for subject in refused:
        assert after.count(subject) <= 1, "told a temporary failure, and twice there"
    assert after.count("they are back") == 1


def is_ready(server):
    """As a load balancer asks."""
    return server.ctl("ready", check=False).returncode == 0


@pytest.mark.full
def test_all_down_and_up_in_the_worst_order(cluster, s3, nodes):
    """Holdfast before its stores, the replicas as they come, S3 last."""
    one, other = nodes.servers
    one.deliver(MAIL.format("all of them"))
    for node in (1, 2, 3):
        cluster.kill(node)
    s3.kill()
    answer, seconds = timed(one.deliver, MAIL.format("nobody there"))
    assert isinstance(answer, Exception) and seconds < BOUND_S
    until(lambda: not is_ready(one))
    other.kill()
    other.start(wait=False)  # it waits for its cluster
    starters = [threading.Thread(target=cluster.start, args=(node,)) for node in (3, 1, 2)]
    for starter in starters:
        starter.start()
    for starter in starters:
        starter.join()
    other.wait_until_ready(90)
    s3.start()
    for server in (one, other):
        until(lambda server=server: delivers(server, "healthy again"))
        assert is_ready(server)
    assert "all of them" in subjects(other)
    assert not one.ctl_json("uncertain", "list")["uncertain"]


@pytest.mark.full
def test_a_stopped_replica_holds_up_nobody(cluster, nodes):
    """SIGSTOP: its connections stay, and nothing comes out of them."""
    server = nodes.servers[0]
    cluster.pause(2)
    findings = server.ctl_json("health")["findings"]
    assert any(cluster.address(2) in finding for finding in findings)
    assert any("never been repaired" in finding for finding in findings), "the silent host hides the others' findings"
    for number in range(10):
        answer, seconds = timed(server.deliver, MAIL.format(f"paused {number}"))
        if isinstance(answer, Exception):
            until(lambda number=number: delivers(server, f"paused {number}"))
        assert seconds < BOUND_S
    cluster.resume(2)
    stored = subjects(server)
    assert all(stored.count(f"paused {number}") >= 1 for number in range(10))
