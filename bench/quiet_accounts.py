"""What each operation costs in old accounts that rarely change: see bench/run quiet-accounts.

One node runs over one Cassandra node, S3, OpenSearch and RabbitMQ. Each operation is made once in each account, so no
two share a commit, and a row includes the usage count that follows. The idle cost is subtracted. The
sweep and most batches of the index come later: bench/run peak-hour includes them. A row that the sweep
fell into says so.
"""

import argparse
import concurrent.futures
import contextlib
import functools
import imaplib
import socket
import sys
import time
from collections.abc import Callable

import reference
from mail_text import Text
from reference import PASSWORD, Reading, Run
from support.patience import until

HEADER_FIELDS = "(BODY.PEEK[HEADER.FIELDS (From To Cc Subject Date)])"
IDLE_SECONDS = 20
# Log entries leave the head at this age.
AGED_SECONDS = 61


class Accounts:
    def __init__(self, run: Run) -> None:
        self.run, self.server = run, run.server
        self.users = [f"user{number}@example.org" for number in range(run.options.users)]
        self.sessions: dict[str, imaplib.IMAP4] = {}
        self.idle: Reading = {}
        self.text = Text()

    def for_each(self, action: Callable[[str], object]) -> None:
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(action, self.users))

    def settle(self) -> None:
        waiting = ("projection_accounts_owed", "consumer_accounts_waiting", "index_accounts_waiting")
        time.sleep(1)  # for the notifications on the bus
        until(lambda: not any(self.server.metric(name) for name in waiting), 600, every=1)

    def cost_of(self, work: Callable[[], object]) -> Reading:
        before = self.run.read() | {"swept": self.server.metric("swept_accounts_total")}
        work()
        self.settle()
        after = self.run.read() | {"swept": self.server.metric("swept_accounts_total")}
        return {key: value - before[key] for key, value in after.items()}

    def report(self, name: str, work: Callable[[], object], count: int) -> None:
        spent = self.cost_of(work)
        share = spent["time"] / self.idle["time"]
        own = {key: value - self.idle[key] * share for key, value in spent.items()}
        self.run.print_row(f"{name}, and a sweep" if spent["swept"] else name, own, count)

    def report_each(self, name: str, action: Callable[[str], object]) -> None:
        self.report(name, functools.partial(self.for_each, action), len(self.users))

    def log_in(self, user: str) -> None:
        session = self.sessions[user] = imaplib.IMAP4("127.0.0.1", self.server.port("imap"))
        session.login(user, PASSWORD)
        assert session.select("INBOX")[0] == "OK"

    def command(self, *words: str) -> Callable[[str], None]:
        def send(user: str) -> None:
            status, _ = self.sessions[user].xatom(*words)
            assert status == "OK", (words, status)

        return send

    def deliver(self, user: str) -> None:
        self.server.deliver(self.text.mail(user), to=user)

    def age(self, changes: int) -> None:
        """Leaves each head with a log that has been trimmed, and the JVMs warm."""
        self.for_each(self.log_in)
        for number in range(changes):
            self.for_each(self.command("STORE", "1", f"{'+-'[number % 2]}FLAGS.SILENT", r"(\Flagged)"))
        time.sleep(AGED_SECONDS)
        for _ in range(3):
            self.for_each(self.deliver)
        self.for_each(lambda user: self.sessions[user].logout())
        self.settle()

    def wait_in_idle(self) -> None:
        with contextlib.ExitStack() as stack:
            for user in self.users:
                client = stack.enter_context(socket.create_connection(("127.0.0.1", self.server.port("imap"))))
                client.sendall(f"a LOGIN {user} {PASSWORD}\r\nb SELECT INBOX\r\nc IDLE\r\n".encode())
                with client.makefile("rb") as lines:
                    assert any(line.startswith(b"+") for line in lines)
            # The sweep runs every five minutes. If it counted as idle cost, every later row would be too low.
            while not self.idle or self.idle["swept"]:
                self.idle = self.cost_of(functools.partial(time.sleep, IDLE_SECONDS))
            self.run.print_row("One second with all in IDLE", self.idle, self.idle["time"])

    def collect(self, count: int) -> None:
        with self.server.reloaded({"content.reclaim_interval": "1 s"}):
            until(lambda: self.server.metric("reclaimed_blobs_total") >= count, 600, every=1)

    def measure(self) -> None:
        self.run.print_titles()
        self.wait_in_idle()
        self.report_each("Login from the login cache, and SELECT", self.log_in)
        self.report_each("Delivery", self.deliver)
        for name, *words in [
            ("NOOP that reports it", "NOOP"),
            ("NOOP", "NOOP"),
            ("FETCH five header fields of the folder", "FETCH", "1:*", HEADER_FIELDS),
            ("FETCH a cached body", "FETCH", "*", "(BODY.PEEK[])"),
            ("SEARCH TEXT", "SEARCH", "TEXT", self.text.words[300]),
            ("STORE one flag", "STORE", "*", "+FLAGS.SILENT", r"(\Deleted)"),
            ("EXPUNGE one message", "EXPUNGE"),
        ]:
            self.report_each(name, self.command(*words))
        self.for_each(lambda user: self.server.ctl("vault", "purge", user, "--all"))
        self.settle()
        self.report("Collect one message", functools.partial(self.collect, len(self.users)), len(self.users))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--users", type=int, default=500)
    parser.add_argument("--changes", type=int, default=40, help="that age each account")
    options = parser.parse_args()
    settings = ["content.purge_after=0", "usage.delay=5 s", "log.level=info"]
    arguments = ["cluster", f"--users={options.users}", "--folders=15", "--mails=25"]
    with reference.started(reference.parse_options(arguments + [f"--set={one}" for one in settings])) as run:
        run.provision()
        accounts = Accounts(run)
        accounts.age(options.changes)
        accounts.measure()
    return 1 if run.errors else 0


if __name__ == "__main__":
    sys.exit(main())
