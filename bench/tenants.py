"""Measures how long a tenant waits beside a busy neighbour, on two nodes over PostgreSQL: see bench/run tenants."""

import argparse
import concurrent.futures
import contextlib
import pathlib
import tempfile
import threading
import time
from collections.abc import Callable

import set_ups
from support import certificates, control
from support.name_server import NameServer
from support.patience import until
from support.provider import RECORDS, RISKY_SOURCE, ROUTES, SETTINGS, Customer, outsider, send
from support.sending import message
from support.server import Server
from support.smtp_peer import Peer

FULL_SIZE = 2000
USERS_EACH = 10
TARGET_S = 2
PATIENCE_S = 3600
BODY = ("lorem ipsum dolor sit amet " * 2 + "\r\n") * 4000
SLOW_SCRIPT = 'require ["body", "regex"];' + "".join(
    f'if body :text :regex "(o.*m.*){{3}}x{number}$" {{ stop; }}' for number in range(20)
)


def seconds_of(work: Callable[[], object]) -> float:
    begun = time.monotonic()
    work()
    return time.monotonic() - begun


def in_parallel(work: Callable[[int], object], count: int, threads: int = 8) -> None:
    with concurrent.futures.ThreadPoolExecutor(threads) as pool:
        list(pool.map(work, range(count)))


def longest_wait(probe: Callable[[], object], load: Callable[[], object]) -> float:
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(load)
        waits = [seconds_of(probe)]
        while not running.done():
            time.sleep(0.1)
            waits.append(seconds_of(probe))
        running.result()
    return max(waits)


def report(row: str, seconds: float) -> None:
    print(f"{row:<64}{seconds:8.2f} s  {'ok' if seconds < TARGET_S else 'MISSED'}", flush=True)


def submit(server: Server, user: str, *recipients: str) -> None:
    refusal = send(server, user, *recipients)
    assert not refusal, refusal


class Run:
    """The neighbour and the waiting tenant use the same node, which is the worse case."""

    def __init__(self, servers: list[Server], receiver: Peer, tenants: int) -> None:
        self.servers, self.node, self.receiver, self.tenants = (servers, servers[0], receiver, tenants)
        in_parallel(self.add_tenant, tenants)
        self.loud, self.quiet = (Customer(self.node, name).join() for name in ("loud", "quiet"))
        self.node.deliver(message(), self.quiet.boss)

    def scaled(self, full: int) -> int:
        return max(full * self.tenants // FULL_SIZE, 1)

    def add_tenant(self, number: int) -> None:
        server, domain = self.servers[number % 2], f"t{number}.home.test"
        control.succeed(server.data, "POST", "/v1/tenants", {"name": f"t{number}", "domains": [domain]})
        for user in (f"user{n}@{domain}" for n in range(USERS_EACH)):
            server.add_user(user)
            control.succeed(server.data, "PUT", f"/v1/aliases/to-{user}", {"targets": [user]})

    def one_mail(self, far: str) -> float:
        """From its submission until the receiver is asked to take it."""
        arrived = threading.Event()
        self.receiver.script["RCPT"] = lambda line: arrived.set() if f"quiet{far}" in line else None
        begun = time.monotonic()
        submit(self.node, self.quiet.boss, f"quiet{far}")
        assert arrived.wait(PATIENCE_S)
        return time.monotonic() - begun

    def newsletter(self) -> None:
        far, each = outsider(), self.scaled(50000 // 8)
        # The receiver is slower than the sender, so that most of the newsletter is still waiting.
        self.receiver.script["END"] = lambda _: time.sleep(0.5)
        in_parallel(lambda _: submit(self.node, self.loud.boss, *[far] * each), 8)
        waiting = 8 * each - len(self.receiver.mails)
        report(f"A newsletter to {8 * each}, {waiting} waiting: mail to that receiver", self.one_mail(far))

        self.receiver.script.clear()
        until(lambda: not self.node.metric("queue_due"), PATIENCE_S, 1)
        self.one_mail(f"later{far}")
        until(lambda: self.quiet.do("GET", "/v1/mail-log?recipient=later")["events"])
        print("  The mail log still records other senders.")

    def refusals(self) -> None:
        risky, far, receiver = (Customer(self.node, "shop", "risky.test").join(), outsider(), self.receiver)
        receiver.script["GREETING"] = lambda _: receiver.clients[-1] == RISKY_SOURCE and "554 5.7.1 Listed"
        submit(self.node, risky.boss, *[far] * 40)
        until(lambda: all(row["attempts"] for row in risky.queued()), PATIENCE_S, 1)
        report("A blocked source address: mail by another route", self.one_mail(far))

        far = outsider()
        receiver.script["MAIL"] = lambda line: self.loud.domain in line and "421 4.7.28 Too much from this sender"
        submit(self.node, self.loud.boss, *[far] * 40)
        report("A 421 for one sender: mail to that receiver", self.one_mail(far))
        receiver.script.clear()

    def hanging_receivers(self) -> None:
        gate, neighbours = (threading.Event(), [Customer(self.node, "stale").join() for _ in range(3)])
        self.receiver.script["MAIL"] = lambda line: gate.wait(PATIENCE_S) and None if "@stale" in line else None
        for neighbour in neighbours:
            submit(self.node, neighbour.boss, *(outsider() for _ in range(120)))
        report("Three neighbours with 120 mails that hang: another mail", self.one_mail(outsider()))
        gate.set()
        self.receiver.script.clear()

    def searches(self) -> None:
        in_parallel(lambda _: self.node.deliver(message(body=BODY), self.loud.clerk), self.scaled(200))
        with contextlib.ExitStack() as stack:
            reader, *clients = (
                stack.enter_context(self.node.imap(user)) for user in [self.quiet.boss] + [self.loud.clerk] * 90
            )
            for client in reader, *clients:
                client.select()
            wait = longest_wait(
                lambda: reader.fetch("1", "BODY.PEEK[]"),
                lambda: in_parallel(lambda n: clients[n].search(None, "BODY", '"amet ipsum"'), 90, 90),
            )
        report("Searches on 90 connections: FETCH", wait)

    def slow_script(self) -> None:
        self.loud.script(SLOW_SCRIPT)
        content = message(body=BODY[: self.scaled(len(BODY))] + "\r\n")
        wait = longest_wait(
            lambda: self.node.deliver(message(), self.quiet.boss),
            lambda: in_parallel(lambda _: self.node.deliver(content, self.loud.boss), 80, 80),
        )
        report("80 mails for a slow script: delivery", wait)

    def console(self) -> None:
        def page(_: int = 0) -> None:
            self.loud.do("GET", f"/v1/users/{self.loud.clerk}/summary")

        wait = longest_wait(
            lambda: [control.succeed(self.node.data, "GET", path) for path in ("/ready", "/metrics")],
            lambda: in_parallel(page, 25, 5),
        )
        report("Five user pages at a time: /ready and /metrics", wait)
        self.cost("A user's page", page)
        self.cost("Removing a user", lambda: self.quiet.do("DELETE", f"/v1/users/{self.quiet.clerk}"))
        self.cost("The use of all tenants", lambda: control.get(self.node.data, "/v1/tenants?limit=10000"))

    def cost(self, name: str, work: Callable[[], object]) -> None:
        before = self.node.metric("postgresql_requests_total")
        seconds = seconds_of(work)
        statements = self.node.metric("postgresql_requests_total") - before
        print(f"  {name}: {seconds:.2f} s, {statements:.0f} statements with background work", flush=True)

    def certificates(self) -> None:
        source = certificates.make(self.node.folder / "authority", "autoconfig.t0.home.test")
        for number in range(self.tenants):
            folder = self.node.folder / f"domains/t{number}.home.test"
            folder.mkdir(parents=True)
            (folder / "privkey.pem").symlink_to(source / "key.pem")
            (folder / "fullchain.pem").symlink_to(source / "certificate.pem")
        self.node.stop()
        print(f"  A start with {self.tenants} certificates: {seconds_of(self.node.start):.2f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tenants", type=int, default=FULL_SIZE, help="the newsletter and the mailboxes grow with it")
    tenants = parser.parse_args().tenants
    with tempfile.TemporaryDirectory() as folder, NameServer(RECORDS, ttl=3600) as names, Peer() as receiver:
        receiver.socket.listen(128)
        routes = pathlib.Path(folder, "routes.yaml")
        routes.write_text(ROUTES)
        settings = {
            "outbound.mx_port": receiver.port,
            "outbound.routes_file": routes,
            "outbound.daily_recipients": 0,
        }
        with set_ups.over_postgresql(SETTINGS | names.settings() | settings, 2) as set_up:
            node = set_up.servers[0]
            node.settings["admin.listen"] = f"127.0.0.1:{node.port('admin')}"
            node.restart()
            run = Run(set_up.servers, receiver, tenants)
            print(f"{tenants} tenants with {USERS_EACH} users and aliases each. The target is {TARGET_S} s.")
            for step in (run.console, run.searches, run.slow_script, run.newsletter, run.refusals):
                step()
            run.hanging_receivers()
            run.certificates()


if __name__ == "__main__":
    main()
