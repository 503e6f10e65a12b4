"""Measures deliveries and notifications over PostgreSQL: see bench/postgresql."""

import argparse
import re

import idle_over_nodes
import over_cassandra
import set_ups
from clients import summary
from delivery_cost import deliver
from support.nodes import is_live
from support.patience import until
from support.postgresql import PORT, PostgreSQL, run

CONNECTIONS = 16  # postgresql.connections
TABLE = """CREATE TABLE bare (LIKE holdfast.records INCLUDING ALL);
INSERT INTO bare SELECT int4send(n), '', 0, false FROM generate_series(1, 1000) n"""
# One transaction: the account's head, the content and the other new rows.
SCRIPT = """\\set account random(1, 1000)
WITH head AS (UPDATE bare SET value = repeat('h', 200)::bytea, version = version + 1
  WHERE key = int4send(:account::int))
INSERT INTO bare SELECT int4send(n) || int4send(:account::int) || uuid_send(gen_random_uuid()),
  CASE n WHEN 1 THEN repeat('lorem ipsum ', {size} / 12) ELSE repeat('r', 150) END::bytea, 1, false
FROM generate_series(1, {rows}) n;
"""


def count_rows(database: PostgreSQL) -> int:
    return int(database.sql("SELECT count(*) FROM holdfast.records", set_ups.KEYSPACE))


def write_bare(database: PostgreSQL, rows: int, seconds: int) -> float:
    script = database.folder / "delivery.sql"
    script.write_text(SCRIPT.format(size=over_cassandra.MAIL, rows=rows))
    where = ["-h", database.address, "-p", str(PORT), "-U", "postgres", set_ups.KEYSPACE]
    said = run(
        "pgbench", "-n", "-M", "prepared", "-c", str(CONNECTIONS), "-T", str(seconds), "-f", script, *where
    ).stdout
    return float(re.findall(r"tps = ([\d.]+)", said)[0])


def measure_deliveries(seconds: int) -> None:
    with set_ups.over_postgresql(over_cassandra.ROOMY) as set_up:
        assert set_up.database
        database, server = set_up.database, set_up.servers[0]
        over_cassandra.add_users(server)
        database.sql(TABLE, set_ups.KEYSPACE)
        before = count_rows(database)
        deliver(set_up, seconds)
        rows = round((count_rows(database) - before) / server.metric("deliveries_total"))
        runs = [(*deliver(set_up, seconds), write_bare(database, rows, seconds)) for _ in range(3)]
    rates, costs, bare = (summary(list(column)) for column in zip(*runs, strict=True))
    print(
        f"| Holdfast over PostgreSQL | {rates} | {costs} |\n| pgbench, {rows} new rows and one update | {bare} | |",
        flush=True,
    )


def measure_cassandra(seconds: int, warm_up: float) -> None:
    with set_ups.over_cassandra(over_cassandra.ROOMY) as set_up:
        over_cassandra.add_users(set_up.servers[0])
        deliver(set_up, warm_up)
        runs = [deliver(set_up, seconds) for _ in range(3)]
    rates, costs = (summary(list(column)) for column in zip(*runs, strict=True))
    print(f"| Holdfast over one Cassandra node and S3 | {rates} | {costs} |", flush=True)


def measure_notifications() -> None:
    with set_ups.over_postgresql({"bus.poll_interval": "20 s"}, 2) as set_up:
        one, other = set_up.servers
        one.add_domain("example.org")
        one.add_user(idle_over_nodes.USER)
        until(lambda: is_live(one) and is_live(other))
        print(f"\nNotifications: {idle_over_nodes.deliver_and_listen(one, other, 300, 0.03)}")


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--seconds", type=int, default=8)
    parser.add_argument("--warm-up", type=float, default=60, help="of Cassandra; 0 leaves it out")
    options = parser.parse_args()
    print("| | Per second | Own CPU time, µs |\n|---|---|---|")
    measure_deliveries(options.seconds)
    if options.warm_up:
        measure_cassandra(options.seconds, options.warm_up)
    measure_notifications()


if __name__ == "__main__":
    main()
