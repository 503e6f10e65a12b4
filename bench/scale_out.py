"""Runs the same mixed load over a growing number of nodes, and counts: see bench/run scale-out."""

import argparse
import collections
import concurrent.futures
import contextlib
import random
import re
import time
from collections.abc import Callable

import set_ups
from support.engines import Cassandra
from support.engines import run as run_script
from support.jmap import Jmap
from support.patience import until
from support.sending import message, send_with, sending_to
from support.server import Server
from support.smtp_peer import Remote

USERS = [f"user{number}@example.org" for number in range(32)]
CLIENTS = 4
OPERATIONS = 7  # in a round
SETTINGS = {"tasks.scrub_interval": "0", "log.level": "warning", "session.commands_per_second": 1000000}
# The machine is shared by all nodes, and requests that are repeated after a timeout would be counted.
SETTINGS |= {"cassandra.request_timeout": "30 s", "cassandra.connect_timeout": "30 s", "cassandra.heartbeat": "30 s"}


def use(servers: list[Server], number: int) -> None:
    """One round. Each protocol reaches the account through any node."""
    user, pick = USERS[number % len(USERS)], random.Random(number).choice
    with pick(servers).smtp() as client:
        client.sendmail("ann@example.net", [user], message(author="ann@example.net", body="text\r\n" * 500))
    with pick(servers).imap(user) as client:
        last = client.select("INBOX")[1][0].decode()
        assert client.fetch(last, "(BODY.PEEK[])")[0] == client.store(last, "+FLAGS", r"\Seen")[0] == "OK"
    jmap = Jmap(pick(servers), user)
    jmap.call("Email/get", ids=jmap.call("Email/query", limit=10)["ids"], properties=["subject", "keywords"])
    with pick(servers).submission(user) as client:
        send_with(client, f"to{number}@example.net", message(author=user), sender=user)


def requests(cluster: Cassandra) -> int:
    with cluster.session() as session:
        rows = session.execute("SELECT driver_name, request_count FROM system_views.clients")
        return sum(row.request_count for row in rows if row.driver_name == "Holdfast")


def accesses(cluster: Cassandra) -> int:
    """Reads and writes of partitions."""
    with cluster.session() as session:
        query = "SELECT count FROM system_views.local_{}_latency WHERE keyspace_name = %s"
        tables = (session.execute(query.format(kind), [set_ups.KEYSPACE]) for kind in ("read", "write"))
        return sum(row.count for rows in tables for row in rows)


def sample(seconds: int) -> collections.Counter[tuple[str, str]]:
    """Reads and writes by table and partition, of the busiest ones."""
    samplers = ["-a", "READS,WRITES", "-s", "1000", "-k", "30", "--"]
    said = run_script("cassandra/cluster", "nodetool", 1, "profileload", *samplers, seconds * 1000)
    counts: collections.Counter[tuple[str, str]] = collections.Counter()
    for table, partition, count in re.findall(rf"{set_ups.KEYSPACE}\.(\w+)\s+(\w+)\s+(\d+)\s+\d+", said):
        counts[table, partition] += int(count)
    return counts


def busiest(counts: collections.Counter[tuple[str, str]], describe: Callable[[int], str]) -> str:
    by_table: dict[str, int] = {}
    for (table, _), count in counts.most_common():
        by_table.setdefault(table, count)
    return ", ".join(f"`{table}` {describe(count)}" for table, count in list(by_table.items())[:3])


def measure(cluster: Cassandra, servers: list[Server], remote: Remote, options: argparse.Namespace) -> dict[str, str]:
    def run(rounds: int) -> None:
        sent = len(remote.mails)
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            list(pool.map(lambda number: use(servers, number), range(rounds)))
        until(lambda: len(remote.mails) >= sent + rounds, 600)
        until(lambda: not any(server.metric("projection_accounts_owed") for server in servers), 600)

    def total(name: str) -> float:
        return float(sum(server.metric(name) for server in servers))

    run(len(USERS) * 4)  # warms the caches
    time.sleep(10)
    before, begun = requests(cluster), time.monotonic()
    quiet = sample(options.idle_seconds)
    idle = (requests(cluster) - before) / (time.monotonic() - begun)
    before, begun, conflicts = requests(cluster), time.monotonic(), total("commit_conflicts_total")
    run(options.rounds)
    busy = requests(cluster) - before - idle * (time.monotonic() - begun)
    conflicts = total("commit_conflicts_total") - conflicts
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        before, begun, sampled = accesses(cluster), time.monotonic(), pool.submit(sample, 15)
        while not sampled.done():
            run(len(USERS))
    in_sample = (accesses(cluster) - before) * 15 / (time.monotonic() - begun)
    return {
        "Requests per operation, beyond the idle ones": f"{busy / options.rounds / OPERATIONS:.1f}",
        "Idle requests per second and node": f"{idle / len(servers):.1f}",
        "Commit conflicts per 100 operations": f"{conflicts * 100 / options.rounds / OPERATIONS:.1f}",
        "Busiest partitions when idle, accesses per second": busiest(
            quiet, lambda n: f"{n / options.idle_seconds:.1f}"
        ),
        "Busiest partitions under load, share of accesses": busiest(sampled.result(), lambda n: f"{n / in_sample:.1%}"),
    }


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--nodes", default="1,4,16")
    parser.add_argument("--rounds", type=int, default=400)
    parser.add_argument("--idle-seconds", type=int, default=30)
    options = parser.parse_args()
    set_ups.JVM["HOLDFAST_CASSANDRA_JIT"] = "quick"  # nothing is timed
    sizes, columns = [int(size) for size in options.nodes.split(",")], []
    with contextlib.ExitStack() as stack:
        remote = stack.enter_context(Remote())
        set_up = stack.enter_context(set_ups.over_cassandra(sending_to(remote, **SETTINGS), max(sizes), started=1))
        assert set_up.cluster
        set_up.servers[0].add_domain("example.org")
        for user in USERS:
            set_up.servers[0].add_user(user)
        for size in sizes:
            for server in set_up.servers[:size]:
                if not server.is_running():
                    server.start()
            columns.append(measure(set_up.cluster, set_up.servers[:size], remote, options))
            print(size, columns[-1], flush=True)
    print(f"\n| Nodes | {' | '.join(map(str, sizes))} |\n|---|{'---|' * len(sizes)}")
    for name in columns[0]:
        print(f"| {name} | {' | '.join(column[name] for column in columns)} |")


if __name__ == "__main__":
    main()
