"""The queue spares a host that hangs, a server that asks for less mail, and a relay that refuses the login."""

import itertools
import threading
import time

import pytest

from support.name_server import NameServer
from support.patience import until
from support.sending import message, queued, send_with, submit, until_attempted
from support.smtp_peer import Peer


def test_one_hung_host_does_not_hold_every_worker(start):
    domains = [f"customer{number}.test" for number in range(12)]
    records = [f"{domain}. MX 10 mx.{domain}." for domain in domains] + [
        f"mx.{domain}. A 127.0.0.2" for domain in domains
    ]
    recovered = threading.Event()

    def hang(_):
        recovered.wait()

    with NameServer([*records, "other.test. A 127.0.0.1"]) as names, Peer() as other:
        with Peer("127.0.0.2", other.port, GREETING=hang) as provider:
            limits = {"concurrency": 6, "host_concurrency": 3, "destination_concurrency": 2}
            outbound = limits | {"relay": "", "mx_port": other.port}
            server = start(names.settings() | {f"outbound.{name}": value for name, value in outbound.items()})
            submit(server, [f"ann@{domain}" for domain in domains])
            until(lambda: len(provider.clients) == 3)
            submit(server, "ann@other.test")
            until(lambda: other.mails)
            assert len(provider.clients) == 3
            recovered.set()
            until(lambda: not queued(server))
            assert len(provider.mails) == len(domains)
            assert server.metric('queue_results_total{result="deferred"}') == 0


@pytest.mark.parametrize("reply", ["451 4.7.28 Too much mail", "432 4.3.2 Too many connections"])
def test_a_request_to_slow_down_is_heeded(start, remote, reply):
    times = []

    def refuse(_):
        times.append(time.monotonic())
        return reply

    server, remote.on_recipient = start({"queue.retry_min": "1 min"}), refuse
    submit(server, "first@example.net")
    until_attempted(server)
    submit(server, [f"ann@domain{number}.test" for number in range(3)])
    until_attempted(server, 4)
    gaps = [later - earlier for earlier, later in itertools.pairwise(times)]
    assert all(gap >= least for gap, least in zip(gaps, (0.2, 0.4, 0.8), strict=True)), gaps


def test_a_wrong_relay_password_pauses_sending(start, tmp_path):
    def check(line):
        return "235 ok" if line.endswith("AG1lAG5ldw==") else "535 5.7.8 Wrong password"

    (tmp_path / "password").write_text("old\n")
    with Peer(extensions=["AUTH PLAIN"], AUTH=check) as relay:
        login = {"relay_user": "me", "relay_password_file": tmp_path / "password", "relay_insecure_auth": "yes"}
        login["relay"] = f"127.0.0.1:{relay.port}"
        server = start({f"outbound.{name}": value for name, value in login.items()})
        with server.submission() as client:
            for _ in range(30):
                send_with(client, "ann@example.net", message())
        until_attempted(server, 30)
        assert sum(line.startswith("AUTH") for line in relay.commands) <= 8
        [finding] = server.ctl_json("health")["findings"]
        assert "route default: " in finding and "535 5.7.8" in finding
        (tmp_path / "password").write_text("new\n")
        server.ctl("queue", "flush", "--all")
        until(lambda: len(relay.mails) == 30)
        assert server.ctl_json("health")["findings"] == []
