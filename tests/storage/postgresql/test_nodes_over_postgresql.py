"""Two nodes whose only service is PostgreSQL."""

import re
import signal

import pytest

from engines.test_nodes import (  # noqa: F401 (they run with this file's nodes)
    MAIL,
)
from events.test_webhooks import KEY, settings_telling
from jobs.test_tasks import add_users, submit
from support.nodes import is_live, nodes_over
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL
from support.receiver import Receiver


@pytest.fixture(scope="module")
def receiver():
    made = Receiver(KEY)
    yield made
    made.close()


@pytest.fixture(scope="module")
def nodes(postgresql, receiver, tmp_path_factory):
    """While they listen, they do not poll. Only a notification can wake an idle client."""
    folder = tmp_path_factory.mktemp("nodes")
    settings = PATIENT_POSTGRESQL | settings_telling(receiver, folder)
    settings |= {"bus.poll_interval": "60 min", "tasks.poll_interval": "200 ms"}
    with postgresql.keyspace() as database, nodes_over(folder, postgresql, database, **settings) as made:
        yield made


@pytest.fixture(autouse=True)
def listening(nodes):
    until(lambda: all(map(is_live, nodes.servers)))


def new_user(nodes, name):
    nodes.servers[0].add_user(f"{name}@example.org")
    return f"{name}@example.org"


def test_large_content_is_in_the_database_and_each_node_searches_its_own_index(nodes):
    user = new_user(nodes, "reader")
    one, other = nodes.servers
    body = "".join(f"line {number} of a long mail\r\n" for number in range(150000)) + "xylophone"
    one.deliver(MAIL.format("long", body), to=user)
    other.deliver(MAIL.format("short", "trombone"), to=user)
    for server in (other, one):
        with server.imap(user) as client:
            client.select("INBOX")
            assert client.fetch("1", "(BODY.PEEK[TEXT])")[1][0][1] == f"body {body}\r\n".encode()
            assert client.search(None, "BODY", "trombone")[1] == [b"2"]
        until(lambda server=server: list(server.data.glob("index/**/*.*")))
    assert other.ctl("check", user).returncode == 0


def test_healthy_nodes_send_each_webhook_once(nodes, receiver):
    user = new_user(nodes, "once")
    for number in range(40):
        nodes.servers[number % 2].deliver(MAIL.format("news", number), to=user)
    until(lambda: len({body["id"] for body, *_ in receiver.of("/one", user)}) >= 40)
    for server in nodes.servers:
        server.settle()
    ids = [body["id"] for body, *_ in receiver.of("/one", user)]
    assert len(ids) == len(set(ids))


def test_webhooks_report_each_change_though_a_node_is_killed(nodes, receiver):
    one, other = nodes.servers
    users = [new_user(nodes, f"told{number}") for number in range(6)]
    other.kill()
    for user in users:
        one.deliver(MAIL.format("news", 1), to=user)
    until(lambda: all(receiver.of("/one", user) for user in users))
    other.start()


def test_a_task_goes_on_at_the_other_node(nodes):
    one, other = nodes.servers
    add_users(one)
    usual = dict(one.settings)
    one.settings.update({"tasks.lease": "2 s", "tasks.rate": "1"})
    one.reload()
    other.process.send_signal(signal.SIGSTOP)
    try:
        task = submit(one, "solve")
        until(lambda: one.ctl_json("task", "show", task)["counts"]["accounts"] >= 1)
        one.kill()
    finally:
        other.process.send_signal(signal.SIGCONT)
        one.settings = usual
    ended = other.ctl_json("task", "await", task, seconds=120)
    assert (ended["state"], ended["counts"]["fixed"]) == ("done", 0) and ended["runs"] >= 2
    one.start()


def test_health_names_the_mode_and_its_risk(nodes):
    assert re.match("asynchronous: .* can lose the newest mail", nodes.servers[0].ctl_json("health")["durability"])


def test_expired_rows_and_tombstones_are_removed(nodes, postgresql):
    server = nodes.servers[0]
    user = new_user(nodes, "brief")
    for subject in ("expunged", "kept"):
        server.deliver(MAIL.format(subject, 1), to=user)
    with server.imap(user) as client:
        client.select("INBOX")
        client.store("1", "+FLAGS", "\\Deleted")
        client.expunge()

    def count(condition):
        return int(postgresql.sql(f"SELECT count(*) FROM holdfast.records WHERE {condition}", nodes.keyspace))

    until(lambda: count("is_deleted"))
    postgresql.sql("UPDATE holdfast.records SET expires = now() WHERE is_deleted", nodes.keyspace)
    assert count("expires <= now()")
    with server.reloaded({"content.reclaim_interval": "1 s"}):
        until(lambda: not count("expires <= now()"))
    assert server.folders(user)["INBOX"]["messages"] == 1
