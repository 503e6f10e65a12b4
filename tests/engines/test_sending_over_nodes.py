"""The queue: two nodes, each with a shard of its own."""

import signal
import smtplib

import pytest

from support.nodes import PATIENT_DATABASE, nodes_over
from support.patience import until
from support.sending import inbox, message, queued, send_with, sending_to, statuses, submit, until_attempted
from support.smtp_peer import Remote

LONG_LEASE, SHORT_LEASE = "10 min", "4 s"


@pytest.fixture(scope="module")
def remote():
    with Remote() as running:
        yield running


@pytest.fixture(scope="module")
def nodes(database, remote, tmp_path_factory):
    settings = sending_to(remote, **PATIENT_DATABASE, **{"queue.lease": LONG_LEASE})
    folder = tmp_path_factory.mktemp("send")
    with database.keyspace() as keyspace, nodes_over(folder, database, keyspace, **settings) as made:
        yield made.servers


@pytest.fixture(autouse=True)
def forget_mail(remote):
    remote.mails.clear()
    remote.replies = {"*": "450 4.2.0 Greylisted"}


def with_lease(nodes, lease):
    """Nodes judge each other by their own setting, so both stop before one of them has another."""
    if nodes[0].settings["queue.lease"] != lease:
        for server in nodes:
            server.stop()
        for server in nodes:
            server.settings["queue.lease"] = lease
            server.start()
    return nodes


def send_until_accepted(server, addresses):
    """A node whose lease has run out accepts no mail until it has renewed it."""

    def is_accepted(address):
        try:
            return send_with(client, address, message())
        except smtplib.SMTPResponseException as refusal:
            assert refusal.smtp_code == 451, refusal
            return False

    with server.submission() as client:
        for address in addresses:
            until(lambda address=address: is_accepted(address))


def test_any_node_lists_changes_and_traces_the_queue(nodes, remote):
    one, other = with_lease(nodes, LONG_LEASE)
    large = message(body="a long line\r\n" * 20000)
    name = submit(one, ["x@one.example", "y@two.example", "bob@example.org"], large)
    until_attempted(other, 2)
    other.ctl("queue", "bounce", "--recipient", "two.example")
    assert list(statuses(inbox(other, count=1)[0])) == ["y@two.example"]
    remote.replies = {}
    other.ctl("queue", "flush", name)
    until(lambda: "is not in the queue" in other.ctl("queue", "show", name, check=False).stderr)
    assert [mail.content.endswith(large) for mail in remote.mails] == [True]
    until(lambda: "Queued as R1" in other.ctl("trace", name).stdout)
    assert len(inbox(other, "bob@example.org", count=1)) == 1


@pytest.mark.parametrize("fault", [signal.SIGKILL, pytest.param(signal.SIGSTOP, marks=pytest.mark.full)])
def test_the_other_node_takes_over_and_sends_each_mail_once(nodes, remote, fault):
    one, other = with_lease(nodes, SHORT_LEASE)
    addresses = sorted(f"user{number}@example.net" for number in range(20))
    send_until_accepted(one, addresses)
    until_attempted(other, 20)
    one.process.send_signal(fault)
    remote.replies = {}
    other.ctl("queue", "flush", "--all")
    until(lambda: len(remote.mails) >= len(addresses))
    until(lambda: not queued(other))
    if fault == signal.SIGKILL:
        one.process.wait()
        one.start()
    else:
        one.process.send_signal(signal.SIGCONT)
        until(lambda: "queue-shard-lost" in one.log_text())
    send_until_accepted(one, ["after@example.net"])
    until(lambda: "after@example.net" in remote.recipients())
    assert remote.recipients() == ["after@example.net", *addresses]
