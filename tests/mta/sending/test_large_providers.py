"""What large providers reply to a new server."""

import contextlib

import pytest

from support.backups import health
from support.name_server import NameServer
from support.new_server import NewServer
from support.patience import until
from support.sending import inbox, queued, submit
from support.smtp_peer import Peer

RECORDS = [f"d{number}.test. MX 10 mx.provider.test." for number in range(3)]
RECORDS += ["mx.provider.test. A 127.0.0.1", "mx.provider.test. AAAA ::1", "other.test. A 127.0.0.1"]


@contextlib.contextmanager
def sending(folder, port, **settings):
    with NameServer(RECORDS) as names, NewServer(folder, names, {"outbound.mx_port": port} | settings) as server:
        server.init()
        server.start().add_user("alice@example.org")
        yield server


@pytest.mark.parametrize("deferral", ["421 4.7.28 Later", "450 4.2.1 Later"])
def test_a_refusal_over_ipv6_is_not_final_while_ipv4_only_defers(tmp_path, deferral):
    refusal = "550 5.7.25 No PTR record"
    with Peer(RCPT=deferral) as four, Peer("::1", four.port, RCPT=refusal) as six, sending(tmp_path, four.port) as node:
        submit(node, "buyer@d0.test")
        assert len(queued(node.settle())) == 1 and six.clients
        four.script.clear()
        node.ctl("queue", "flush", "--all")
        until(lambda: not queued(node))
        assert len(four.mails) == 1 and not inbox(node)


def test_health_tells_when_one_provider_refuses_all_mail(tmp_path):
    def verdict(line):
        return None if "other.test" in line else "550 5.7.1 Not from you"

    with Peer(RCPT=verdict) as peer, sending(tmp_path, peer.port) as server:
        for number in range(18):
            submit(server, [f"x@d{number % 3}.test", "x@other.test"])
        assert "mx.provider.test" in health(server.settle())
        peer.script.clear()
        submit(server, "x@d0.test")
        assert "mx.provider.test" not in health(server.settle())


def test_health_tells_of_results_that_reach_no_listener(tmp_path):
    (tmp_path / "results.lua").write_text('holdfast.listener("relayed", function() end)')
    settings = {"extensions.scripts": tmp_path / "results.lua", "outbound.networks": "127.0.0.1"}
    with Peer() as peer, sending(tmp_path, peer.port, **settings) as server, server.smtp() as client:
        for targets in (["x@other.test"], ["x@other.test", "alice@example.org"]):
            server.ctl("forward", "set", "postmaster@example.org", *targets)
            client.sendmail("printer@example.org", "x@d0.test", b"From: printer@example.org\r\n\r\n")
            assert ("no webhook or listener" in health(server.settle())) == (len(targets) == 1)


@pytest.mark.parametrize(("reply", "is_reported"), [("Client host blocked", True), ("Not from you", False)])
def test_health_tells_of_a_block_list_at_a_provider_with_one_domain(tmp_path, reply, is_reported):
    with Peer(RCPT=f"550 5.7.1 {reply}") as peer, sending(tmp_path, peer.port) as server:
        for number in range(18):
            submit(server, f"x{number}@d0.test")
        assert ("one provider refuses all our mail" in health(server.settle())) == is_reported
