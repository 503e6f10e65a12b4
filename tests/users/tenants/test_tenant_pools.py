"""Tenants that hang on to all they can get leave room in each pool. bench/tenants.py measures the waits."""

import concurrent.futures
import contextlib
import imaplib
import socket
import threading

import pytest

from support import control, tasks
from support.backups import back_up, backing_up
from support.console import call
from support.patience import until
from support.provider import Customer, count, outsider, running_provider, send, send_as_stranger, until_received
from support.sending import message, send_with
from support.server import PASSWORD

ATTEMPTS, CONNECTIONS = 16, 40


@pytest.fixture(scope="module")
def shared_provider(tmp_path_factory):
    folder = tmp_path_factory.mktemp("provider")
    small = {"outbound.concurrency": ATTEMPTS, "net.max_connections": CONNECTIONS, "smtp.memory_budget": "16 MiB"}
    small["outbound.host_concurrency"] = 1000  # all receivers have one MX host
    with running_provider(folder, backing_up(folder) | small) as server:
        yield server


@contextlib.contextmanager
def hanging(provider, *customers):
    """The receiver does not answer these customers' MAIL commands. Yields the commands."""
    gate, seen = threading.Event(), []

    def hang(line):
        if any(one.domain in line for one in customers):
            seen.append(line)
            gate.wait(120)

    provider.receiver.script["MAIL"] = hang
    try:
        yield seen
    finally:
        gate.set()


def test_three_tenants_with_hanging_mail_leave_attempts_for_a_fourth(provider, firm):
    shops = [Customer(provider, "shop").join() for _ in range(3)]
    stale = [[outsider() for _ in range(ATTEMPTS)] for _ in shops]
    with hanging(provider, *shops) as seen:
        for shop, recipients, total in zip(shops, stale, (8, 12, 14), strict=True):
            assert not send(provider, shop.boss, recipients)
            until(lambda total=total: len(seen) >= total)
        assert not send(provider, firm.boss, far := outsider())
        until_received(provider, far)
        assert len(seen) == 14
    until_received(provider, *(to for recipients in stale for to in recipients))


@pytest.mark.parametrize("has_one_domain", [False, True])
def test_hanging_mail_leaves_a_connection_to_the_same_receiver(tmp_path, has_one_domain):
    with running_provider(tmp_path, {"outbound.host_concurrency": 4, "outbound.destination_concurrency": 4}) as server:
        shop, firm, far = Customer(server, "shop").join(), Customer(server, "firm").join(), outsider()
        stale = [f"stale{number}{far}" if has_one_domain else outsider() for number in range(6)]
        with hanging(server, shop) as seen:
            assert not send(server, shop.boss, *stale)
            until(lambda: seen)
            assert not send(server, firm.boss, far)
            until_received(server, far)
        until_received(server, *stale)


def test_large_mail_that_hangs_leaves_memory_for_another_tenant(provider, shop, firm):
    """Each message takes three eighths of the memory for outgoing mail."""

    def send_large(user, to):
        with provider.submission(user) as client:
            send_with(client, to, message(author=user) + (b"x" * 998 + b"\r\n") * 1000, user)

    stale = [outsider() for _ in range(3)]
    with hanging(provider, shop) as seen:
        send_large(shop.boss, stale)
        until(lambda: seen)
        send_large(firm.boss, far := outsider())
        until_received(provider, far)
    until_received(provider, *stale)


def test_one_tenant_gets_half_of_the_connections(provider, shop, firm):
    with contextlib.ExitStack() as sessions:
        for number in range(CONNECTIONS // 2):
            sessions.enter_context(provider.imap((shop.boss, shop.clerk)[number % 2]))
        with pytest.raises(imaplib.IMAP4.error):
            provider.imap(shop.boss)
        sessions.enter_context(provider.imap(firm.boss))


@contextlib.contextmanager
def old_host(hangs):
    """The port of an IMAP server that never greets, or else closes each connection."""
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def refuse():
            with contextlib.suppress(OSError):
                while True:
                    listener.accept()[0].close()

        if not hangs:
            threading.Thread(target=refuse, daemon=True).start()
        yield listener.getsockname()[1]


def start_import(server, user, port):
    body = {"host": "127.0.0.1", "port": port, "security": "clear", "user": "old", "password": PASSWORD}
    return control.request(server.data, "POST", f"/v1/users/{user}/imports", body)


def assert_restores(server, customer):
    send_as_stranger(server, customer.boss)
    customer.do("DELETE", f"/v1/users/{customer.boss}/messages?mailbox=INBOX")
    task = customer.do("POST", f"/v1/users/{customer.boss}/restore-vault", {"to": customer.boss})["id"]
    assert tasks.end_of(server, task, 20)["state"] == "done" and count(server, customer.boss) == 1


def unfinished(server):
    return [
        one
        for one in control.get(server.data, "/v1/tasks?limit=1000")["tasks"]
        if one["state"] in ("queued", "running")
    ]


def cancel_all(server):
    for task in reversed(unfinished(server)):
        control.request(server.data, "POST", f"/v1/tasks/{task['id']}/cancel")


def test_an_arriving_customer_leaves_a_worker_and_places_in_the_task_list(provider, shop, firm):
    with old_host(hangs=True) as port:
        answers = [start_import(provider, (shop.boss, shop.clerk)[number % 2], port) for number in range(130)]
        assert answers[100][0] == 201 and answers[-1][0] == 507 and "share" in answers[-1][1]
        assert_restores(provider, firm)
        back_up(provider)
        cancel_all(provider)
    until(lambda: not unfinished(provider), 30)


def test_tasks_that_have_all_workers_yield_to_another_tenant(provider, firm):
    with old_host(hangs=False) as port:
        for _ in range(3):
            assert start_import(provider, Customer(provider, "shop").join().boss, port)[0] == 201
        until(lambda: [one["state"] for one in unfinished(provider)].count("running") == 2)
        assert_restores(provider, firm)
        assert len(unfinished(provider)) == 3
        cancel_all(provider)
    until(lambda: not unfinished(provider), 30)


@pytest.mark.full
def test_dns_checks_hold_no_admin_thread(bare_server):
    server = bare_server
    with socket.socket(type=socket.SOCK_DGRAM) as silent, concurrent.futures.ThreadPoolExecutor(40) as pool:
        silent.bind(("127.0.0.1", 0))
        silent.settimeout(60)
        server.settings = {
            "dns.resolvers": f"127.0.0.1:{silent.getsockname()[1]}",
            "admin.listen": f"127.0.0.1:{server.port('admin')}",
            "admin.threads": 2,
        }
        server.start()
        *shops, firm = (Customer(server, "shop").join() for _ in range(4))

        def begin_checks(customer, number):
            path = f"/v1/domains/{customer.domain}/dns/check"
            begun = [pool.submit(customer.ask, "GET", path) for _ in range(number)]
            until(lambda: customer.name.encode() in silent.recv(512).lower(), every=0)
            return begun

        checks = begin_checks(shops[0], 17) + begin_checks(shops[1], 3) + begin_checks(shops[2], 1)
        assert firm.shown()["users"] == 2 and shops[0].shown()["users"] == 2
        checks += begin_checks(firm, 1)
        assert call(server.port("admin"), None, "GET", "/ready")[0] == 200
        assert "holdfast_" in control.succeed(server.data, "GET", "/metrics")
        assert not any(check.done() for check in checks)
        server.kill()
