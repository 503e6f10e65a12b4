"""One mail cannot keep the server down. The relay and Tika kill it whenever it works on that mail."""

import threading

import pytest

from support import control, fake_tika
from support.findings import findings, wait_for_finding, wait_until_healthy
from support.large_mail import part
from support.nodes import Nodes
from support.patience import until
from support.sending import queued, submit
from support.smtp_peer import CUT, Peer


def with_alice(server):
    server.add_domain("example.org")
    server.add_user("alice@example.org")
    return server


def dies_three_times(server):
    for _ in range(3):
        server.process.wait(120)
        server.start(wait=False)
    server.wait_until_ready()


def relaying_to(peer):
    return {"outbound.enabled": "yes", "outbound.relay": f"127.0.0.1:{peer.port}"}


def test_queued_mail_is_set_aside_and_sent_by_command(bare_server):
    server, accepted = bare_server, threading.Event()

    def kill_for_ann(line):
        accepted.wait()
        return server.kill() or CUT if "ann@" in line else None

    with Peer(RCPT=kill_for_ann) as peer:
        server.settings = relaying_to(peer)
        with_alice(server.start())
        assert "crash" not in control.get(server.data, "/v1/health")
        for name in ("ann", "ben"):
            submit(server, f"{name}@remote.example")
        accepted.set()
        dies_three_times(server)
        wait_for_finding(server, "1 queued deliveries are set aside")
        until(lambda: len(queued(server)) == 1)
        assert peer.mails[0][0] == ["ben@remote.example"] and "Set aside" in str(queued(server))
        assert "crashed or was killed" in server.ctl("health", check=False).stdout
        peer.script.clear()
        server.ctl("queue", "flush", "--all")
        until(lambda: not queued(server))
        assert peer.mails[-1][0] == ["ann@remote.example"]
        wait_until_healthy(server)


@pytest.mark.full
def test_the_node_that_inherits_the_mail_goes_on_from_the_count(tmp_path, postgresql):
    accepted = threading.Event()
    with (
        Peer(RCPT=lambda _: accepted.wait() and (server.kill() or CUT)) as peer,
        postgresql.keyspace() as database,
        Nodes(tmp_path, postgresql, database) as nodes,
    ):
        settings = relaying_to(peer) | {"queue.lease": "4 s"}
        server = with_alice(nodes.start(**settings))
        submit(server, "ann@remote.example")
        accepted.set()
        server.process.wait(120)
        server.start(wait=False).process.wait(120)
        server = nodes.new(**settings)
        server.start(wait=False).process.wait(120)
        server = nodes.start(**settings)
        wait_for_finding(server, "set aside")
        # It gives up the empty shards of its predecessors, and must not forget the mail with them.
        until(lambda: server.metric("queue_shards") == 2)
        assert "set aside" in str(findings(server))


@pytest.mark.embedded("over Cassandra, a local index does not catch up at a start", also="postgresql")
def test_stored_mail_loses_only_the_fatal_step(bare_server, monkeypatch):
    server, accepted = bare_server, threading.Event()
    monkeypatch.setattr(fake_tika.Handler, "become", lambda *_: accepted.wait() and server.kill())
    with fake_tika.FakeTika() as tika:
        server.settings = {"search.tika": tika.url}
        with_alice(server.start()).deliver(b"Subject: Offer\r\n" + part("application/pdf", b"fatal\r\n"))
        accepted.set()
        dies_three_times(server)
        until(lambda: "crashed three times" in server.log_text())
        client = server.imap()
        client.select()
        assert client.search(None, "SUBJECT offer")[1] == [b"1"]
        assert client.fetch("1", "(BODY[1])")[1][0][1] == b"fatal\r\n"
