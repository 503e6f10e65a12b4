"""What each operation, and each idle account, costs over Cassandra and S3: see bench/run sizing."""

import argparse
import concurrent.futures
import dataclasses
import functools
import itertools
import pathlib
import re
import time
from collections.abc import Callable

import set_ups
from client_loads import Load, in_folder, loads, run_load
from clients import SETTINGS, add_users, fill
from mail_text import Text
from over_cassandra import cpu_seconds
from processes import await_quiet
from rounds import flush
from support.engines import Cassandra
from support.engines import run as run_script
from support.patience import until
from support.server import Server

USERS = 8
IDLE_SECONDS = 60
SCRUB_SECONDS = 15
IMPORT_BATCH = 500
TITLES = "| CQL requests | S3 requests | Holdfast CPU, µs | Cassandra CPU, µs |"


@dataclasses.dataclass
class Meter:
    server: Server
    cluster: Cassandra | None

    def read(self) -> list[float]:
        """In the order of TITLES."""
        if not self.cluster:
            return [0, 0, self.server.cpu_seconds() * 1e6, 0]
        with self.cluster.session() as session:
            clients = session.execute("SELECT driver_name, request_count FROM system_views.clients")
            requests = sum(row.request_count for row in clients if row.driver_name == "Holdfast")
        cpu = [self.server.cpu_seconds() * 1e6, cpu_seconds("CassandraDaemon") * 1e6]
        return [requests, self.server.metric("s3_requests_total"), *cpu]

    def report(self, name: str, work: Callable[[], float]) -> None:
        """`work` returns what to divide by. The commits that it leaves to the background are counted."""
        before = self.read()
        count = work()
        until(lambda: not self.server.metric("projection_accounts_owed"), 180)
        flush(self.server)
        cql, s3, ours, theirs = ((after - first) / count for after, first in zip(self.read(), before, strict=True))
        print(f"| {name} | {cql:,.1f} | {s3:,.1f} | {ours:,.0f} | {theirs:,.0f} |", flush=True)

    def stored_bytes(self) -> int:
        """In the row store's data files, compressed."""
        if not self.cluster:
            return sum(path.stat().st_size for path in self.server.data.rglob("*.sst"))
        for command in ("flush", "compact", "tablestats"):
            stats = run_script("cassandra/cluster", "nodetool", 1, command, set_ups.KEYSPACE)
        return sum(map(int, re.findall(r"Space used \(live\): (\d+)", stats)))


def operations(text: Text) -> list[Load]:
    flags = in_folder("STORE one flag", [rf"STORE 1 {sign}FLAGS.SILENT (\\Flagged)" for sign in "+-"])
    poll = in_folder("NOOP", ["NOOP"])
    usual = [load for load in loads(text) if not re.match("SEARCH BODY|POP3|Mixed|APPEND", load.name)]
    return [dataclasses.replace(load, users=USERS, connections=USERS) for load in [*usual, flags, poll]]


def import_batch(server: Server, lines: str) -> None:
    """A pause of the JVM can time a request out. Users that exist are then skipped."""
    until(lambda: server.ctl("user", "import", "-", text=lines, check=False, seconds=600).returncode == 0, 600)


def import_users(server: Server, first: int, end: int) -> int:
    """Includes the record of each account's usage, which follows after `usage.delay`."""
    password_hash = re.search(r"\$argon2id\$[^:\"\s]+", server.ctl("user", "export").stdout)
    assert password_hash
    lines = [f"idle{number}@example.org:{{ARGON2ID}}{password_hash[0]}\n" for number in range(first, end)]
    batches = ["".join(lines[start : start + IMPORT_BATCH]) for start in range(0, len(lines), IMPORT_BATCH)]
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(functools.partial(import_batch, server), batches))
    until(lambda: server.metric("consumer_events_total") >= end, 1200)
    return end - first


def idle() -> float:
    time.sleep(IDLE_SECONDS)
    return IDLE_SECONDS


def scrub(server: Server) -> float:
    """Runs it for a while at its usual rate; the number of accounts that it verified."""
    before = server.metric("watched_accounts_total")
    task = server.ctl("task", "submit", "scrub").stdout.split()[-1]
    time.sleep(SCRUB_SECONDS)
    server.ctl("task", "cancel", task)
    return float(server.metric("watched_accounts_total") - before)


def measure_operations(meter: Meter, corpus: pathlib.Path, seconds: float) -> None:
    server, text = meter.server, Text()
    corpus.write_bytes(text.corpus.encode())
    add_users(server, USERS)
    fill(server, USERS)
    print("| Operation " + TITLES + "\n" + "|---" * 5 + "|")
    for load in operations(text):

        def run(load: Load = load) -> float:
            return run_load(load, server.port(load.service), seconds, corpus)[0]

        run()  # warms the JVM and the caches
        meter.report(load.name, run)
    users = [f"{name}{number}@example.org" for name in ("user", "to") for number in range(USERS)]
    mails = sum(folder["messages"] for user in users for folder in server.folders(user).values())
    print(f"\nThe row store holds {meter.stored_bytes() / mails:,.0f} bytes for each of {mails:,} messages.\n")


def measure_background(meter: Meter, sizes: list[int]) -> None:
    server, stored = meter.server, meter.stored_bytes()
    server.add_user("first@example.org")
    print("| Work " + TITLES + "\n" + "|---" * 5 + "|")
    for first, end in itertools.pairwise([0, *sizes]):
        meter.report("Import one account", functools.partial(import_users, server, first, end))
        await_quiet(server.process.pid)
        meter.report(f"One idle second, {end:,} accounts ({server.memory_kib() // 1024} MiB)", idle)
        meter.report(f"Scrub one empty account of {end:,}", functools.partial(scrub, server))
    print(f"\nThe row store holds {(meter.stored_bytes() - stored) / sizes[-1]:,.0f} bytes for each empty account.")


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--accounts", help="measure the background load at these numbers, such as 10000,100000")
    parser.add_argument("--embedded", action="store_true", help="without Cassandra and S3")
    parser.add_argument("--seconds", type=float, default=10, help="of each operation")
    options = parser.parse_args()
    # The scrub that a new store begins with would count as the operations' cost.
    settings = SETTINGS | {"tasks.scrub_interval": "0"}
    with set_ups.embedded(settings) if options.embedded else set_ups.over_cassandra(settings) as set_up:
        meter = Meter(set_up.servers[0], set_up.cluster)
        if options.accounts:
            measure_background(meter, [int(size) for size in options.accounts.split(",")])
        else:
            measure_operations(meter, set_up.folder / "corpus", options.seconds)


if __name__ == "__main__":
    main()
