"""The engine by itself: what every engine promises, a schema made by two at once, and both of Cassandra's Paxos."""

import json
import re
import smtplib
import subprocess
import threading
import time
import uuid

import pytest
from cassandra import ConsistencyLevel
from cassandra.query import SimpleStatement

from support.cql_proxy import REFUSE, CqlProxy, Fault, names
from support.nodes import PATIENT_CASSANDRA, Nodes, nodes_over
from support.on_demand import built
from support.patience import deadline, until
from support.server import HOLDFASTCTL

ALICE, BOB = "alice@example.org", "bob@example.org"
MAIL = "Subject: {0}\r\n\r\n{0}\r\n"
CONTRACT = built("tests/engines/cassandra_contract")


def keeps_the_contract(cluster):
    copies = min(cluster.nodes, 3)
    done = subprocess.run(
        [CONTRACT, cluster.address(1), "dc1", f"dc1={copies}"], capture_output=True, text=True, timeout=280
    )
    output = done.stdout + done.stderr
    assert done.returncode == 0, output
    passed = re.search(r"PASSED\s+\] (\d+) test", output)
    assert passed and int(passed.group(1)) >= 10, output


@pytest.mark.timeout(900)  # it includes the start of the cluster
def test_the_contract_of_all_engines_is_kept(cassandra_3):
    keeps_the_contract(cassandra_3)


def test_the_contract_is_kept_with_the_older_paxos(cassandra_v1):
    with cassandra_v1.session() as session:
        assert session.execute("SELECT release_version FROM system.local").one().release_version.startswith("4.1.")
    keeps_the_contract(cassandra_v1)


def maker_of_schema(folder, cluster, keyspace, node):
    """What makes the tables through one host."""
    folder.mkdir()
    server = Nodes(folder, cluster, keyspace).new(cassandra__contact_points=cluster.address(node))
    server.write_configuration()
    return server


def test_who_may_not_use_the_tables_does_not_start(cassandra, keyspace, tmp_path):
    nodes = Nodes(tmp_path, cassandra, keyspace)
    nodes.make_schema()
    with CqlProxy({"127.0.0.1": "127.0.1.1"}) as proxy:
        through = {"cassandra__contact_points": "127.0.1.1", "cassandra__address_map": "127.0.0.1=127.0.1.1:9042"}
        for statement in ("SELECT key FROM", "DELETE FROM"):
            fault = proxy.add(Fault(REFUSE, match=names(f"{statement} {keyspace}.")))
            with pytest.raises(RuntimeError, match=f"{statement}.*unauthorized"):
                nodes.new(**through).start()
            proxy.clear()
            assert fault.fired == 1
        nodes.start(**through)
        nodes.close()


def deliver_in_the_end(server, text, to=ALICE, seconds=60):
    """The first requests to new nodes are slow: the sender comes again, with the same mail."""
    end = deadline(seconds)
    while True:
        try:
            return server.deliver(f"Received: by test id {text}\r\n{MAIL.format(text)}", to=to)
        except (smtplib.SMTPDataError, smtplib.SMTPRecipientsRefused) as error:
            assert time.monotonic() < end, error


@pytest.fixture
def unused_name(cassandra_3):
    with cassandra_3.keyspace(create=False) as name:
        yield name


@pytest.mark.parametrize("round", [0, *(pytest.param(again, marks=pytest.mark.soak) for again in (1, 2))])
@pytest.mark.full
def test_two_nodes_make_the_schema_at_once(cassandra_3, unused_name, tmp_path, round):
    makers = [maker_of_schema(tmp_path / f"{node}", cassandra_3, unused_name, node) for node in (1, 2, 3)]
    command = [HOLDFASTCTL, "--config"]
    at_once = [
        subprocess.Popen([*command, maker.config, "schema", "create"], stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        for maker in makers[:2]
    ]
    for process in at_once:
        output, errors = process.communicate(timeout=280)
        assert process.returncode == 0, (output, errors)
    # The third host was told nothing by either.
    assert "is up to date" in makers[2].ctl("--config", makers[2].config, "schema", "check").stdout
    with makers[2] as server:
        server.start()
        server.add_domain("example.org")
        server.add_user(ALICE)
        deliver_in_the_end(server, "whole")
        assert server.folders(ALICE)["INBOX"]["messages"] == 1


def deliver_many(server, name, failures):
    try:
        for number in range(30):
            for address in (ALICE, BOB):
                deliver_in_the_end(server, f"{name}-{number}", to=address)
    except Exception as error:
        failures.append(error)


def test_two_nodes_deliver_at_once_with_the_older_paxos(cassandra_v1, keyspace, tmp_path):
    with nodes_over(tmp_path, cassandra_v1, keyspace) as nodes:
        failures = []
        work = [
            threading.Thread(target=deliver_many, args=(server, f"node{n}", failures))
            for n, server in enumerate(nodes.servers)
        ]
        for thread in work:
            thread.start()
        for thread in work:
            thread.join()
        assert not failures, failures
        wanted = sorted(f"node{n}-{number}" for n in range(2) for number in range(30))
        for server in nodes.servers:
            for address in (ALICE, BOB):
                client = server.imap(address)
                client.select("INBOX", readonly=True)
                found = client.fetch("1:*", "(UID BODY.PEEK[TEXT])")[1]
                parts = [part for part in found if isinstance(part, tuple)]
                assert sorted(part[1].decode().strip() for part in parts) == wanted
                uids = [int(re.search(rb"UID (\d+)", part[0]).group(1)) for part in parts]
                assert uids == sorted(set(uids))
                client.logout()


DAY_MS = 86400 * 1000


def given_a_repair(session, keyspace, days_ago, fault=None):
    ended_ms = int(time.time() * 1000) - days_ago * DAY_MS
    tables = session.execute("SELECT table_name FROM system_schema.tables WHERE keyspace_name = %s", (keyspace,))
    insert = SimpleStatement(
        "INSERT INTO system_distributed.parent_repair_history"
        " (parent_id, keyspace_name, finished_at, exception_message, columnfamily_names, successful_ranges)"
        " VALUES (%s, %s, %s, %s, %s, {'(-5,5]', '(5,-5]'})",
        consistency_level=ConsistencyLevel.ALL,
    )
    session.execute(insert, (uuid.uuid1(), keyspace, ended_ms, fault, {row.table_name for row in tables}))
    return ended_ms * 1000


def test_health_tells_of_paxos_and_clocks_and_asks_no_repair_of_one_copy(cassandra_v1, keyspace, tmp_path):
    with nodes_over(tmp_path, cassandra_v1, keyspace, count=1) as nodes:
        server = nodes.servers[0]
        [finding] = server.ctl_json("health")["findings"]
        assert "paxos_variant is v1" in finding
        until(lambda: any("cassandra-doubtful" in line and "paxos_variant is v1" in line for line in server.alarms()))
        ahead = nodes.start(tests__clock_ahead="10 min")
        assert any("behind this node's" in finding for finding in ahead.ctl_json("health")["findings"])


@pytest.mark.full
def test_health_tells_of_the_last_repair(cassandra_3, keyspace, tmp_path):
    with nodes_over(tmp_path, cassandra_3, keyspace, count=1) as nodes, cassandra_3.session() as session:
        server = nodes.servers[0]

        def repairs():
            return [finding for finding in server.ctl_json("health")["findings"] if "repair" in finding]

        def repaired_us():
            return server.ctl_json("overview")["repaired_us"]

        [finding] = repairs()
        assert finding.startswith(f"keyspace {keyspace} has never been repaired; run") and repaired_us() is None
        old = given_a_repair(session, keyspace, 11)
        given_a_repair(session, keyspace, 1, fault="a stream failed")
        given_a_repair(session, "another", 1)
        assert "11 days ago" in repairs()[0] and repaired_us() == old
        given_a_repair(session, keyspace, 9)
        assert "9 days ago" in repairs()[0]
        assert given_a_repair(session, keyspace, 3) == repaired_us()
        assert not repairs()


def is_traced(server, name):
    """A mail that lies below a thousand others is found, and few of them are read for it."""
    shown = server.ctl_json("trace", name, ALICE)
    assert shown["read"] < 10
    steps = {(step["step"], step["outcome"]) for step in shown["steps"]}
    if not shown["complete"]:
        return False
    assert shown["places"] == 1 and ("mailbox", "there") in steps and ("copies", "written") in steps, shown
    assert any("INBOX, UID 1," in step["detail"] for step in shown["steps"])
    return True


def test_a_node_tells_what_another_did_with_a_mail(cassandra, tmp_path):
    """Its tries too, each with its consistency level, by the answer's id or the Message-ID, without an address; also when that
    node has gone."""
    settings = {"consistency__write_fallback_consistency": "quorum"}
    with cassandra.keyspace() as keyspace, nodes_over(tmp_path, cassandra, keyspace, **settings) as nodes:
        one, other = nodes.servers
        with other.lmtp() as client:
            client.ehlo()
            client.mail("sender@example.net")
            client.rcpt(ALICE)
            code, said = client.data("Message-ID: <told@example.net>\r\nSubject: told\r\n\r\nhello\r\n")
        assert code == 250
        answer = said.decode().split()[-1]

        def tells(name, level="local_quorum"):
            shown = one.ctl("trace", name, check=False, as_json=True)
            steps = json.loads(shown.stdout)["steps"] if shown.returncode == 0 else []
            known = {(step["step"], step["outcome"]) for step in steps}
            tries = [step["detail"] for step in steps if step["step"] == "commit"]
            stored = [step["detail"] for step in steps if step["step"] == "append"]
            return {("accepted", "to be delivered"), ("commit", "applied"), ("append", "done"), ("mailbox", "there")} <= known and all(
                f"write at {level}, serial " in detail and "attempt 1" in detail and "by " in detail for detail in tries
            ) and all(f"write at {level}, by " in detail for detail in stored)

        until(lambda: tells(answer), seconds=20)
        until(lambda: tells("<told@example.net>"), seconds=20)
        other.ctl("consistency", "pin", "write", "fallback")
        other.deliver("Message-ID: <fallback@example.net>\r\nSubject: told\r\n\r\nhello\r\n", to=ALICE)
        until(lambda: tells("<fallback@example.net>", "quorum"), seconds=20)
        other.kill()
        began = time.monotonic()
        assert tells(answer)
        assert time.monotonic() - began < 5  # with the start of the program, on a machine that does other things too
        other.start()


def test_a_mail_is_traced_among_many(cassandra, tmp_path):
    """By its Message-ID and by the id of the answer to it; with an index and without; by the node that took it, and by another."""
    with cassandra.keyspace() as keyspace, Nodes(tmp_path, cassandra, keyspace) as nodes:
        one, other = (nodes.start(search__index=index, **PATIENT_CASSANDRA) for index in ("fts5", "none"))
        one.add_domain("example.org")
        one.add_user(ALICE)
        with one.lmtp() as client:
            client.ehlo()
            client.mail("sender@example.net")
            client.rcpt(ALICE)
            code, said = client.data(MAIL.format("sought").replace("Subject", "Message-ID: <sought@example.net>\r\nSubject"))
        assert code == 250
        client = one.imap(ALICE)
        for number in range(32):
            client.append("INBOX", None, None, f"Message-ID: <{number}@example.net>\r\n\r\nhello\r\n".encode())
        for _ in range(5):
            client.select("INBOX")
            client.uid("COPY", "2:*", "INBOX")
        assert one.folders(ALICE)["INBOX"]["messages"] == 1025
        client.logout()
        for server in (one, other):
            for name in ("<sought@example.net>", "sought@example.net", said.decode().split()[-1]):
                until(lambda: is_traced(server, name))
        until(lambda: one.ctl_json("index", "status", ALICE)["indexed"] == 1025)
        until(lambda: is_traced(one, "<sought@example.net>"))
