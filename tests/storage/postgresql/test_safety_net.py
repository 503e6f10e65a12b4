"""Changes reach their followers although the nodes differ in their consumers, clocks or bus."""

import contextlib

import pytest

from support.nodes import Nodes, is_live
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL
from support.receiver import Receiver

COMMON = PATIENT_POSTGRESQL | {"domains": "example.org"}
MAIL = "Subject: one\r\n\r\ntext\r\n"
ALICE = "alice@example.org"


@pytest.fixture
def nodes(postgresql, tmp_path):
    with postgresql.keyspace() as database, Nodes(tmp_path, postgresql, database) as made:
        yield made


def reports(server, text):
    return text in " ".join(server.ctl_json("health")["findings"])


@pytest.mark.full
def test_events_arrive_from_a_front_node_with_no_webhook_no_bus_and_a_slow_clock(nodes, tmp_path):
    users = [f"user{number}@example.org" for number in range(6)]
    with contextlib.closing(Receiver(b"key")) as receiver:
        (tmp_path / "key").write_text("key")
        (tmp_path / "hooks").write_text(f"crm {receiver.url}/ {tmp_path}/key delivered\n")
        hooked = {"webhook.hooks": tmp_path / "hooks", "consumer.sweep_interval": "1 s"}
        worker = nodes.start(**COMMON, **hooked, bus__kind="local", node__role="worker")
        front = nodes.new(**COMMON, bus__kind="local", node__role="front", tests__clock_behind="7 min")
        clock = front.use_clock()
        front.start()
        for user in users:
            worker.add_user(user)
        for server in (worker, front):
            until(lambda server=server: reports(server, "webhook-crm") and reports(server, "clocks of the nodes"))

        # Now only markers of the slow clock are new.
        with worker.reloaded({"tests.clock_ahead": "20 min"}):
            clock.set_error(20 * 60)
            worker.settle()
            for user in users:
                front.deliver(MAIL, to=user)
            until(lambda: all(receiver.of("/", user) for user in users))

        # The front node keeps the markers while the worker is away.
        worker.stop()
        for user in users:
            front.deliver(MAIL, to=user)
        for _ in range(3):
            front.skip_time(2 * 3600)
        worker.use_clock(clock)
        worker.start()
        until(lambda: all(len({body["id"] for body, _, _ in receiver.of("/", user)}) == 2 for user in users))
        worker.stop()
        receiver.faults = [fault for fault in receiver.faults if "it is old" not in fault]  # its clock has not moved


@pytest.mark.full
def test_idle_is_not_minutes_late_while_another_node_lacks_the_bus(nodes):
    one, silent = nodes.start(**COMMON), nodes.start(**COMMON, bus__kind="local")
    one.add_user(ALICE)
    until(lambda: is_live(one))
    client = one.imap(ALICE)
    client.select("INBOX")
    client.send(b"a IDLE\r\n")
    assert client.readline().startswith(b"+")
    until(lambda: one.metric("watched_account_polls_total"))
    silent.deliver(MAIL, to=ALICE)
    client.sock.settimeout(60)
    assert b"EXISTS" in client.readline()
    client.shutdown()
