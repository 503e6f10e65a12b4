"""What a server does while nobody uses it."""

import concurrent.futures
import os
import select
import socket

import pytest

from support.patience import until


def thread_count(server):
    return len(os.listdir(f"/proc/{server.process.pid}/task"))


@pytest.mark.full
def test_threads_come_and_go_with_the_load(server):
    idle = thread_count(server)
    for _ in range(2):
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            list(pool.map(server.deliver, (f"Subject: {n}\r\n\r\nhello\r\n" for n in range(200))))
        assert thread_count(server) > idle
        until(lambda: thread_count(server) <= idle)
    assert server.imap().select("INBOX")[1] == [b"400"]


def test_the_resolver_is_not_asked_while_outgoing_mail_is_held(bare_server):
    with socket.socket(type=socket.SOCK_DGRAM) as resolver:
        resolver.bind(("127.0.0.1", 0))
        bare_server.settings = {
            "domains": "example.org",
            "dns.resolvers": f"127.0.0.1:{resolver.getsockname()[1]}",
            "smtp.mx_checks": "no",
            "outbound.enabled": "yes",
            "outbound.hold": "yes",
        }
        bare_server.start().add_user("alice@example.org")
        with bare_server.submission() as client:
            client.sendmail("alice@example.org", "x@example.net", "From: alice@example.org\r\n\r\nhello\r\n")
        assert bare_server.ctl_json("health")["findings"] == []
        assert not select.select([resolver], [], [], 1)[0]
        with bare_server.reloaded({"outbound.hold": "no"}):
            until(lambda: select.select([resolver], [], [], 0)[0])
