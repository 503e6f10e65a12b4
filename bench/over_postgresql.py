"""Measures deliveries, notifications and statements over PostgreSQL: see bench/run over-postgresql."""

import argparse
import re
import time
from collections.abc import Callable, Sequence

import idle_over_nodes
import over_cassandra
import processes
import set_ups
from clients import summary
from delivery_cost import deliver
from support import request_counts
from support.nodes import is_live
from support.patience import until
from support.postgresql import PORT, PostgreSQL, run
from support.server import Server

CONNECTIONS = 16  # postgresql.connections
COUNTED_ACCOUNTS = 150
TABLE = """CREATE TABLE bare (LIKE holdfast.records INCLUDING ALL);
INSERT INTO bare SELECT int4send(n), '', 0, false FROM generate_series(1, 2000) n"""
# One transaction: the head, the counters of a folder, the content, and the other new rows, of which one expires.
SCRIPT = """\\set account random(1, 1000)
WITH head AS (UPDATE bare SET value = repeat('h', 200)::bytea, version = version + 1
  WHERE key IN (int4send(:account::int), int4send(:account::int + 1000)))
INSERT INTO bare SELECT int4send(n) || int4send(:account::int) || uuid_send(gen_random_uuid()),
  CASE n WHEN 1 THEN textsend(:content) ELSE repeat('r', 150)::bytea END, 1, false, CASE n WHEN 2 THEN now() END
FROM generate_series(1, {rows}) n;
"""


def count_rows(database: PostgreSQL) -> int:
    return int(database.sql("SELECT count(*) FROM holdfast.records", set_ups.KEYSPACE))


def delivered_mail(server: Server) -> str:
    for number in range(over_cassandra.ACCOUNTS):
        with server.imap(f"user{number}@example.org") as client:
            if client.select("INBOX")[1] != [b"0"]:
                return str(client.fetch("1", "BODY.PEEK[]")[1][0][1].decode())
    raise RuntimeError("nothing was delivered")


def deliver_with_database_cost(set_up: set_ups.SetUp, seconds: int) -> tuple[float, float, float]:
    """Deliveries per second, and the CPU time of one in µs: Holdfast's, and the database's."""
    assert set_up.database
    server, pid = set_up.servers[0], set_up.database.process.pid
    count, cpu = server.metric("deliveries_total"), processes.cpu_seconds(pid)
    rate, own = deliver(set_up, seconds)
    return rate, own, (processes.cpu_seconds(pid) - cpu) * 1e6 / (server.metric("deliveries_total") - count)


def write_bare(database: PostgreSQL, rows: int, content: str, seconds: int) -> tuple[float, float]:
    script = database.folder / "delivery.sql"
    script.write_text(SCRIPT.format(rows=rows))
    load = ["-M", "prepared", "-c", str(CONNECTIONS), "-T", str(seconds), "-D", f"content={content}", "-f", script]
    where = ["-h", database.address, "-p", str(PORT), "-U", "postgres", set_ups.KEYSPACE]
    cpu = processes.cpu_seconds(database.process.pid)
    rate = float(re.findall(r"tps = ([\d.]+)", run("pgbench", "-n", *load, *where).stdout)[0])
    return rate, (processes.cpu_seconds(database.process.pid) - cpu) * 1e6 / (rate * seconds)


def measure_deliveries(seconds: int) -> None:
    with set_ups.over_postgresql(over_cassandra.ROOMY) as set_up:
        assert set_up.database
        database, server = set_up.database, set_up.servers[0]
        over_cassandra.add_users(server)
        database.sql(TABLE, set_ups.KEYSPACE)
        before = count_rows(database)
        deliver(set_up, seconds)
        rows = round((count_rows(database) - before) / server.metric("deliveries_total"))
        content = delivered_mail(server)
        runs = [
            (*deliver_with_database_cost(set_up, seconds), *write_bare(database, rows, content, seconds))
            for _ in range(3)
        ]
    rates, own, stored, bare, bare_stored = (summary(list(column)) for column in zip(*runs, strict=True))
    print(f"| Holdfast over PostgreSQL | {rates} | {own} | {stored} |")
    print(f"| pgbench, {rows} new rows and two updates | {bare} | | {bare_stored} |", flush=True)


def measure_cassandra(seconds: int, warm_up: float) -> None:
    with set_ups.over_cassandra(over_cassandra.ROOMY) as set_up:
        over_cassandra.add_users(set_up.servers[0])
        deliver(set_up, warm_up)
        runs = [deliver(set_up, seconds) for _ in range(3)]
    rates, costs = (summary(list(column)) for column in zip(*runs, strict=True))
    print(f"| Holdfast over one Cassandra node and S3 | {rates} | {costs} | |", flush=True)


def measure_notifications() -> None:
    with set_ups.over_postgresql({"bus.poll_interval": "20 s"}, 2) as set_up:
        one, other = set_up.servers
        one.add_domain("example.org")
        one.add_user(idle_over_nodes.USER)
        until(lambda: is_live(one) and is_live(other))
        print(f"\nNotifications: {idle_over_nodes.deliver_and_listen(one, other, 300, 0.03)}")


def count_statements() -> None:
    """Each account gets each operation once. The count includes the work that follows, and not the idle nodes' own."""
    with set_ups.over_postgresql(request_counts.SETTINGS, 3) as set_up:
        servers = set_up.servers
        servers[0].add_domain("example.org")
        users = [(servers[number % 3], f"user{number}@example.org") for number in range(COUNTED_ACCOUNTS)]
        for server, user in users:
            server.add_user(user)
            request_counts.deliver(server, user)
        until(lambda: all(map(is_live, servers)))
        clients = [(server.imap(user),) for server, user in users]
        for (client,) in clients:
            client.select()

        def total() -> float:
            for server in servers * 2:
                server.settle()
            return float(sum(server.metric("postgresql_requests_total") for server in servers))

        def measure(action: Callable[..., object], items: Sequence[tuple[object, ...]]) -> tuple[float, float]:
            before, began = total(), time.monotonic()
            for item in items:
                action(*item)
            return total() - before, time.monotonic() - began

        # The nodes sweep every 30 s for two minutes after one has started.
        time.sleep(150)
        idle, idle_seconds = measure(time.sleep, [(20,)])
        print("\n| On three nodes | Statements |\n|---|---|")
        operations: list[tuple[str, Callable[..., object], Sequence[tuple[object, ...]]]] = [
            ("Login", request_counts.log_in, users),
            ("Delivery", request_counts.deliver, users),
            ("STORE \\Seen", lambda client: client.store("1", "+FLAGS.SILENT", r"(\Seen)"), clients),
            ("STORE \\Deleted", lambda client: client.store("1", "+FLAGS.SILENT", r"(\Deleted)"), clients),
            ("EXPUNGE one message", lambda client: client.expunge(), clients),
        ]
        for name, action, items in operations:
            measure(lambda client: client.noop(), clients)
            spent, seconds = measure(action, items)
            print(f"| {name} | {(spent - idle * seconds / idle_seconds) / len(items):.1f} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--seconds", type=int, default=8)
    parser.add_argument("--warm-up", type=float, default=60, help="of Cassandra; 0 leaves it out")
    parser.add_argument("--statements", action="store_true", help="only count the statements of each operation")
    options = parser.parse_args()
    if options.statements:
        count_statements()
        return
    print("| | Per second | Own CPU time, µs | PostgreSQL's CPU time, µs |\n|---|---|---|---|")
    measure_deliveries(options.seconds)
    if options.warm_up:
        measure_cassandra(options.seconds, options.warm_up)
    measure_notifications()


if __name__ == "__main__":
    main()
