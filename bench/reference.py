"""The IMAP and JMAP loads of Apache James's published benchmark: see bench/run reference.

IMAP: each user keeps a connection with INBOX selected, and pauses between commands; the shares are in
reference_load/imap.go. With James's pauses of 2 to 18 s, 10,000 users make 1,010 commands a second if no command takes
time. James reached 704.
JMAP: the shares are in reference_load/jmap.go, and few users make the rate with short pauses.

The accounts are smaller than those that James's manual asks for, and have a cheap password hash. CPU time is of whole
processes, with their background work but without the JVMs' compiler threads. The rows of single actions have the idle
cost subtracted. The cluster is one node over one Cassandra node, S3, OpenSearch and RabbitMQ. Accounts start with
evenly spread partial batches of unindexed mail, so that indexing has its steady cost from the first second.

"external" sends the IMAP load, without TLS, to a server that you have started, and prints rates and latencies. Create
its users first, numbered from 0. The load adds mail to their accounts and expunges, so use no real ones. The server
needs the extensions ACL, ENABLE, IDLE, LITERAL+, NAMESPACE, QUOTA and UNSELECT.
"""

import argparse
import collections
import contextlib
import functools
import json
import os
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

import set_ups
from processes import clocks_ms
from rounds import flush
from single_mails import INDEX_BATCH
from support import claims
from support.engines import PATIENT_OPENSEARCH, OpenSearch, RabbitMQ
from support.patience import until

TOP = pathlib.Path(__file__).parents[1]
PASSWORD = "testpass"
ACTIONS = {
    "imap": "status idle quota headers body noop unseen undeleted select list check expunge store append".split(),
    "jmap": "read changes folder home keyword text flag move send".split(),
}
STORES = {
    "cassandra": "cassandra/node1/pid",
    "s3": "s3-*/pid",
    "opensearch": "opensearch/pid",
    "rabbitmq": "rabbitmq/node1/pid",
}
COUNTS = {"S3": "s3_requests_total", "OS": "opensearch_requests_total", "commits": "commits_total"}
# The engines' scripts choose the serial collector, whose pauses would set the p99.
G1 = "-XX:-UseSerialGC -XX:+UseG1GC -XX:+AlwaysPreTouch"
JVM = {
    "HOLDFAST_CASSANDRA_HEAP": "4g",
    "HOLDFAST_CASSANDRA_MEMTABLES": "1024MiB",
    "HOLDFAST_CASSANDRA_JVM": f"{G1} -XX:MaxGCPauseMillis=300 -XX:G1HeapRegionSize=16m -XX:MaxTenuringThreshold=1",
    "HOLDFAST_OPENSEARCH_HEAP": "2g",
    "HOLDFAST_OPENSEARCH_JVM": f"{G1} -XX:TieredStopAtLevel=4 -XX:CICompilerCount=12",
}
IMPORT_BATCH = 500
# With init's settings, batches gather for up to 8 s, and writing them takes about 3 more.
STEADY_BACKLOG_SECONDS = 11

Reading = dict[str, float]
Result = dict[str, Any]


def parse_options(arguments: list[str] | None = None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kind", choices=["embedded", "cluster", "external"])
    parser.add_argument("--imap", metavar="HOST:PORT", help="the external server")
    parser.add_argument("--user", default="user%d@example.org", help="the names of its users [%(default)s]")
    parser.add_argument("--password", default=PASSWORD, help="of all its users [%(default)s]")
    for name, default, text in [
        ("users", 10000, "IMAP users"),
        ("folders", 0, "folders of each; 0: those of a new account"),
        ("mails", 1, "mails in each INBOX"),
        ("jmap-users", 0, "JMAP users: the first ones, who get 15 folders and 30 more mails"),
        ("jmap-rate", 1000, "JMAP requests a second"),
        ("seconds", 30, "of each mix"),
        ("runs", 1, "of each mix, without a rest between them"),
        ("warm-up", 150, "seconds in which the JVMs of a cluster or an external server compile what the mix needs"),
        ("nodes", 1, "of Holdfast in a cluster; the mixes use the first"),
        ("hosts", 1, "of Cassandra, with up to three replicas; only the first one's CPU time is counted"),
        ("bytes", 22000, "of a new mail"),
        ("each", 200, "times that each single action is measured; 0: not"),
    ]:
        parser.add_argument(f"--{name}", type=int, default=default, help=f"{text} [{default}]")
    text = "mean seconds between a user's IMAP commands, for each mix: James's rate, and what it was offered [14.2 10]"
    parser.add_argument("--pause", type=float, nargs="+", default=[14.2, 10], help=text)
    parser.add_argument("--set", action="append", default=[], metavar="SECTION.NAME=VALUE", help="a server setting")
    options = parser.parse_args(arguments)
    if (options.kind == "external") != bool(options.imap):
        parser.error("external requires --imap, and the other kinds do not take it")
    return options


def build_driver() -> pathlib.Path:
    program = TOP / "build-go/reference_load"
    subprocess.run([TOP / "tools/install-go"], check=True)
    command = [str(TOP / "build-go/toolchain/bin/go"), "build", "-buildvcs=false", "-o", str(program), "."]
    environment = os.environ | {"GOTOOLCHAIN": "local", "CGO_ENABLED": "0"}
    subprocess.run(command, cwd=TOP / "bench/reference_load", env=environment, check=True)
    return program


@contextlib.contextmanager
def servers(options: argparse.Namespace) -> Iterator[set_ups.SetUp]:
    settings: dict[str, object] = {
        "log.level": "warning",
        "outbound.hold": "yes",
        "net.max_connections": options.users + 5000,
        "net.max_connections_per_address": options.users + 5000,
        "tasks.scrub_interval": "0",
        "password.memory": "8 KiB",
        "password.scram": "no",
    }
    chosen = dict(one.split("=", 1) for one in options.set)
    with contextlib.ExitStack() as stack:
        if options.kind == "embedded":
            yield stack.enter_context(set_ups.embedded(settings | chosen))
            return
        claims.take_engines()
        for name, value in JVM.items():
            os.environ.setdefault(name, value)
        broker = RabbitMQ(stack.enter_context(tempfile.TemporaryDirectory()))
        for store in [OpenSearch(), *([broker] if options.nodes == 1 else [])]:
            stack.callback(store.down)
            store.up()
        settings |= PATIENT_OPENSEARCH | {
            "bus.hosts": RabbitMQ.HOST,
            "search.index": "opensearch",
            "opensearch.hosts": OpenSearch.URL,
            "opensearch.replicas": 0,
        }
        yield stack.enter_context(set_ups.over_cassandra(settings | chosen, options.nodes, hosts=options.hosts))


def store_pids() -> dict[str, int]:
    engines = pathlib.Path(os.environ.get("HOLDFAST_ENGINES", TOP / "build-engines"))
    return {name: int(next(engines.glob(pattern)).read_text().split()[0]) for name, pattern in STORES.items()}


class Clients:
    """The clients in reference_load."""

    def __init__(self, options: argparse.Namespace, driver: subprocess.Popen[str]) -> None:
        self.options, self.driver, self.errors = options, driver, 0

    def order(self, line: str) -> Result:
        assert self.driver.stdin and self.driver.stdout
        print(line, file=self.driver.stdin, flush=True)
        result: Result = json.loads(self.driver.stdout.readline())
        self.errors += result["errors"]
        if result["errors"]:
            print(f"{line}: {result['errors']} errors, the first: {result['first_error']!r}", file=sys.stderr)
        return result

    def add_partial_batches(self) -> None:
        """Gives an equal share of the accounts each size of a partial batch. The unindexed mail has the mix's size."""
        for extra in range(1, INDEX_BATCH):
            first, end = (self.options.users * part // INDEX_BATCH for part in (extra, extra + 1))
            self.order(f"fill {first} {end - first} 0 {extra} {self.options.bytes}")


def describe(result: Result) -> str:
    times = result["all"]
    slowest = sorted(result["each"].items(), key=lambda item: -item[1]["p99"])[:4]
    worst = ", ".join(f"{name} {one['p99']:.0f} ms" for name, one in slowest)
    return (
        f"{times['count'] / result['seconds']:,.0f} a second, {result['errors']} errors in {times['count']:,}; "
        f"p50 {times['p50']:.1f} ms, p99 {times['p99']:.0f} ms, max {times['max']:.0f} ms. Highest p99: {worst}."
    )


class Run(Clients):
    """The server, the clients in reference_load, and the meters of both."""

    def __init__(self, options: argparse.Namespace, set_up: set_ups.SetUp, driver: subprocess.Popen[str]) -> None:
        super().__init__(options, driver)
        self.cluster = set_up.cluster
        self.server, self.servers = set_up.servers[0], set_up.servers
        self.users = {"imap": options.users, "jmap": options.jmap_users}
        self.pids = {"holdfast": self.server.process.pid, **(store_pids() if self.cluster else {})}
        self.counts = ["CQL", *COUNTS] if self.cluster else ["commits"]
        self.compilers: dict[int, dict[str, float]] = collections.defaultdict(dict)

    def cpu_seconds(self, pid: int) -> float:
        """A compiler thread may end, so the last reading of each is kept."""
        for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(OSError):
                if "Compiler" in (task / "comm").read_text():
                    self.compilers[pid][task.name] = int((task / "schedstat").read_text().split()[0]) / 1e9
        return float(clocks_ms([pid])[pid]) / 1000 - sum(self.compilers[pid].values())

    def read(self) -> Reading:
        reading = {name: self.cpu_seconds(pid) for name, pid in self.pids.items()}
        reading |= {name: self.server.metric(metric) for name, metric in COUNTS.items()}
        if self.cluster:
            with self.cluster.session() as session:
                clients = session.execute("SELECT driver_name, request_count FROM system_views.clients")
                reading["CQL"] = sum(row.request_count for row in clients if row.driver_name == "Holdfast")
        return reading | {"time": time.monotonic()}

    def measure(self, work: Callable[[], Result]) -> tuple[Result, Reading]:
        before = self.read()
        result = work()
        return result, {name: value - before[name] for name, value in self.read().items()}

    def print_titles(self) -> None:
        titles = [f"{name} CPU, µs" for name in self.pids] + self.counts
        print(f"| Operation | {' | '.join(titles)} |\n|---|{'---|' * len(titles)}")

    def print_row(self, name: str, spent: Reading, count: float) -> None:
        each = {key: max(value, 0) / max(count, 1) for key, value in spent.items()}
        cells = [f"{each[one] * 1e6:,.0f}" for one in self.pids] + [f"{each[one]:.2f}" for one in self.counts]
        print(f"| {name} | {' | '.join(cells)} |", flush=True)

    def settle(self) -> None:
        until(lambda: not self.server.metric("index_accounts_waiting") and not self.server.metric("queue_due"), 1800)

    def provision(self) -> None:
        self.server.add_domain("example.org")
        self.server.add_user("first@example.org", PASSWORD)
        [hashed] = re.findall(r"\$argon2id\$[^:\"\s]+", self.server.ctl("user", "export").stdout)
        lines = [f"user{number}@example.org:{{ARGON2ID}}{hashed}\n" for number in range(max(self.users.values()))]
        for first in range(0, len(lines), IMPORT_BATCH):
            self.server.ctl("user", "import", "-", text="".join(lines[first : first + IMPORT_BATCH]), seconds=600)
        self.order(f"fill 0 {self.users['imap']} {self.options.folders} {self.options.mails} 2000")
        self.order(f"fill 0 {self.users['jmap']} 15 30 2000")
        self.settle()
        if self.cluster:
            until(lambda: not self.server.metric("projection_accounts_owed"), 1800)

    def spread_batches(self) -> None:
        self.add_partial_batches()
        self.settle()
        until(lambda: not self.server.metric("projection_accounts_owed"), 1800)

    def settled(self, line: str) -> Result:
        result = self.order(line)
        self.settle()
        return result

    def single_actions(self, protocol: str) -> None:
        before = self.read()
        time.sleep(3)
        idle = {name: value - before[name] for name, value in self.read().items()}
        self.print_row("An idle second", idle, idle["time"])
        count = min(self.options.each, self.users[protocol])
        for action in ACTIONS[protocol]:
            _, spent = self.measure(functools.partial(self.settled, f"only {protocol} {action} {count}"))
            own = {name: value - idle[name] / idle["time"] * spent["time"] for name, value in spent.items()}
            self.print_row(f"{protocol.upper()} {action}", own, count)

    def mix(self, protocol: str, pause: float) -> tuple[float, float]:
        """Prints one run, and returns its rate and p99."""
        waiting, indexed = (self.server.metric(name) for name in ("index_accounts_waiting", "index_documents_total"))
        result, spent = self.measure(lambda: self.order(f"mix {protocol} {self.options.seconds} {pause}"))
        times = result["all"]
        self.print_row(f"{protocol.upper()} mix, each", spent, times["count"])
        print(
            f"{protocol.upper()}: {describe(result)} "
            f"{sum(spent[one] for one in self.pids) / spent['time']:.2f} cores, "
            f"{self.server.memory_kib() / 1024:,.0f} MiB in Holdfast. "
            f"{self.server.metric('index_documents_total') - indexed:,.0f} mails indexed, "
            f"{result['each'].get('append', {}).get('count', 0):,} appended; accounts that wait for the index: "
            f"{waiting:,.0f} before, {self.server.metric('index_accounts_waiting'):,.0f} after.",
            flush=True,
        )
        return times["count"] / result["seconds"], times["p99"]

    def mixes(self, protocol: str, pause: float) -> None:
        """They start with an empty queue. If it does not grow, it holds only the commits of the last few seconds."""
        self.settle()
        flush(self.server)
        before = self.read()
        commits = self.server.metric("commits_total")
        rates, tails = zip(*[self.mix(protocol, pause) for _ in range(self.options.runs)], strict=True)
        per_second = (self.server.metric("commits_total") - commits) / self.options.runs / self.options.seconds
        backlog = self.server.metric("index_accounts_waiting") / max(per_second, 1)
        print(
            f"Median of {len(rates)}: {statistics.median(rates):,.0f} a second, p99 {statistics.median(tails):.0f} ms. "
            f"The index backlog {'GROWS' if backlog > STEADY_BACKLOG_SECONDS else 'does not grow'}: "
            f"it ends at {backlog:.1f} s of commits.",
            flush=True,
        )

        self.settle()
        flush(self.server)
        spent = {name: value - before[name] for name, value in self.read().items()}
        self.print_row(f"{protocol.upper()} mix, each, until settled", spent, sum(rates) * self.options.seconds)

    def run(self) -> None:
        self.provision()
        self.spread_batches()
        self.print_titles()
        pauses = {"imap": self.options.pause, "jmap": [self.users["jmap"] / self.options.jmap_rate]}
        for protocol, count in self.users.items():
            if not count:
                continue
            _, spent = self.measure(functools.partial(self.order, f"open {protocol} {count}"))
            self.print_row(f"{protocol.upper()} start of a client", spent, count)
            if self.options.each:
                self.single_actions(protocol)
            warm_up = self.options.warm_up if self.cluster and protocol == "imap" else 10
            self.order(f"mix {protocol} {warm_up} {pauses[protocol][0]}")
            for pause in pauses[protocol]:
                self.mixes(protocol, pause)
            self.order(f"close {protocol}")
        print(f"The server logged {len(self.server.alarms())} warnings and errors.")


@contextlib.contextmanager
def started(options: argparse.Namespace) -> Iterator[Run]:
    program = build_driver()
    with servers(options) as set_up:
        command = [str(program), "-pass", PASSWORD, "-bytes", str(options.bytes)]
        for protocol in ACTIONS:
            command += [f"-{protocol}", f"127.0.0.1:{set_up.servers[0].port(protocol)}"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as driver:
            try:
                yield Run(options, set_up, driver)
            finally:
                for line in set_up.servers[0].alarms()[-10:]:
                    print(line, file=sys.stderr)


def load_external(options: argparse.Namespace) -> int:
    """The accounts get the same mail as Holdfast's. Returns the number of errors."""
    command = [str(build_driver()), "-imap", options.imap, "-user", options.user, "-pass", options.password]
    command += ["-bytes", str(options.bytes)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as driver:
        clients = Clients(options, driver)
        clients.order(f"fill 0 {options.users} {options.folders} {options.mails} 2000")
        if not clients.errors:
            clients.add_partial_batches()
            clients.order(f"open imap {options.users}")
        if clients.errors:
            return clients.errors

        clients.order(f"mix imap {options.warm_up} {options.pause[0]}")
        for pause in options.pause:
            for _ in range(options.runs):
                print("IMAP:", describe(clients.order(f"mix imap {options.seconds} {pause}")), flush=True)
        clients.order("close imap")
    return clients.errors


def main() -> int:
    options = parse_options()
    if options.kind == "external":
        return 1 if load_external(options) else 0
    with started(options) as run:
        run.run()
    return 1 if run.errors else 0


if __name__ == "__main__":
    sys.exit(main())
