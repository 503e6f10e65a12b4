"""Runs all protocols at once over mailboxes of a steady size, and reports what grows: see bench/run soak."""

import argparse
import concurrent.futures
import dataclasses
import os
import time

import set_ups
from client_loads import Load, delivery, loads, run_load
from clients import SETTINGS, add_users, fill
from line_client import LineClient
from mail_text import Text
from support.jmap import Jmap
from support.server import PASSWORD, Server

USERS = 8
BURST_SECONDS = 2
REPORTS = 10
# Purged mail is collected at once, so that the rows and objects that it leaves behind are part of the load.
SOAK_SETTINGS = SETTINGS | {"content.purge_after": "0 s", "content.reclaim_interval": "30 s"}
# Tombstones and the log stay for weeks. Over PostgreSQL they stay for two minutes, so that a run outlasts them.
SHORT_LIVES = """CREATE FUNCTION shorten() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  NEW.expires := least(NEW.expires, now() + interval '2 min');
  RETURN NEW;
END $$;
CREATE TRIGGER shorten BEFORE INSERT ON holdfast.records
  FOR EACH ROW WHEN (NEW.expires IS NOT NULL) EXECUTE FUNCTION shorten()"""
LARGEST_TABLES = """SELECT string_agg(count || ' in table ' || id, ', ')
FROM (SELECT get_byte(key, 0) id, count(*) FROM holdfast.records GROUP BY 1 ORDER BY 2 DESC LIMIT 8) largest"""


def use_jmap(server: Server, user: str) -> int:
    client, end, count = Jmap(server, user), time.monotonic() + BURST_SECONDS, 0
    while time.monotonic() < end:
        found = client.call("Email/query", collapseThreads=True, limit=30, sort=[{"property": "receivedAt"}])
        client.call("Email/get", ids=found["ids"], properties=["subject", "from", "preview", "keywords"])
        client.call("Email/set", update={found["ids"][0]: {"keywords/$flagged": count % 2 == 0 or None}})
        count += 3
        time.sleep(0.02)
    return count


def submit(server: Server, text: Text) -> int:
    with server.submission("user0@example.org") as client:
        for _ in range(10):
            mail = b"From: user0@example.org\r\nSubject: sent\r\n\r\n" + text.body(4000).encode()
            client.sendmail("user0@example.org", ["to0@example.org"], mail)
    return 10


def empty_inboxes(server: Server) -> None:
    for number in range(USERS):
        client = LineClient(server.port("imap"))
        for command in (
            f"LOGIN to{number}@example.org {PASSWORD}",
            "SELECT INBOX",
            r"UID STORE 1:* +FLAGS.SILENT (\Deleted)",
            "CLOSE",
        ):
            client.imap(command.encode())
        client.close()
        for name in ("to", "user"):
            server.ctl("vault", "purge", f"{name}{number}@example.org", "--all", seconds=600)


def run_round(set_up: set_ups.SetUp, number: int, scripts: list[Load], text: Text) -> int:
    """Each load moves to the next node with each round."""

    def node(offset: int) -> Server:
        return set_up.servers[(number + offset) % len(set_up.servers)]

    corpus = set_up.folder / "corpus"
    with concurrent.futures.ThreadPoolExecutor(len(scripts) + 2) as pool:
        scripted = [
            pool.submit(run_load, load, node(at).port(load.service), BURST_SECONDS, corpus)
            for at, load in enumerate(scripts)
        ]
        others = [
            pool.submit(use_jmap, node(0), f"user{USERS - 1 - number % 4}@example.org"),
            pool.submit(submit, node(1), text),
        ]
    empty_inboxes(node(0))
    return sum(one.result()[0] for one in scripted) + sum(one.result() for one in others)


def describe_store(set_up: set_ups.SetUp) -> str:
    """PostgreSQL's size, or the p99 of tombstones per read in the Cassandra tables that have the most."""
    if set_up.database:
        size = "pg_size_pretty(pg_total_relation_size('holdfast.records'))"
        text = f"SELECT {size} || ', ' || count(*) || ' rows: ' || ({LARGEST_TABLES}) FROM holdfast.records"
        return str(set_up.database.sql(text, set_ups.KEYSPACE))
    if not set_up.cluster:
        return ""
    with set_up.cluster.session() as session:
        rows = session.execute(
            "SELECT * FROM system_views.tombstones_per_read WHERE keyspace_name = %s", [set_ups.KEYSPACE]
        )
        worst = sorted(((row.p99th, row.table_name) for row in rows), reverse=True)[:3]
    return ", ".join(f"{table} {count:,.0f}" for count, table in worst)


def soak(set_up: set_ups.SetUp, minutes: float, rest: float) -> None:
    servers, text = set_up.servers, Text()
    (set_up.folder / "corpus").write_bytes(text.corpus.encode())
    if set_up.database:
        set_up.database.sql(SHORT_LIVES, set_ups.KEYSPACE)
    add_users(servers[0], USERS)
    fill(servers[0], USERS)
    scripts = [dataclasses.replace(load, users=USERS, connections=2) for load in [*loads(text), delivery("smtp")]]
    print(
        "| Minute | Operations | CPU µs each | Memory, MiB | Descriptors | Size, or tombstones per read |\n"
        + "|---" * 6
        + "|"
    )
    begun, rounds = time.monotonic(), 0
    for report in range(1, REPORTS + 1):
        count, cpu = 0, -sum(server.cpu_seconds() for server in servers)
        while not count or time.monotonic() < begun + minutes * 60 * report / REPORTS:
            count += run_round(set_up, rounds, scripts, text)
            rounds += 1
            time.sleep(rest)
        cpu += sum(server.settle().cpu_seconds() for server in servers)
        memory = " / ".join(f"{server.memory_kib() // 1024}" for server in servers)
        descriptors = " / ".join(str(len(os.listdir(f"/proc/{server.process.pid}/fd"))) for server in servers)
        minute = (time.monotonic() - begun) / 60
        cells = [
            f"{minute:.0f}",
            f"{count:,}",
            f"{cpu * 1e6 / count:,.0f}",
            memory,
            descriptors,
            describe_store(set_up),
        ]
        print(f"| {' | '.join(cells)} |", flush=True)
    removed = sum(server.metric("reclaimed_blobs_total") for server in servers)
    print(f"\nGarbage collection removed {removed:,.0f} objects.")
    for server in servers:
        print(*server.alarms()[:20], sep="\n")


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--minutes", type=float, default=20)
    parser.add_argument("--rest", type=float, default=6, help=f"seconds between bursts of {BURST_SECONDS} s")
    parser.add_argument("--cassandra", action="store_true", help="two nodes over Cassandra, S3 and RabbitMQ")
    parser.add_argument("--postgres", action="store_true", help="two nodes over PostgreSQL")
    options = parser.parse_args()
    shared = set_ups.over_cassandra if options.cassandra else set_ups.over_postgresql if options.postgres else None
    with shared(SOAK_SETTINGS, 2) if shared else set_ups.embedded(SOAK_SETTINGS) as set_up:
        soak(set_up, options.minutes, options.rest)


if __name__ == "__main__":
    main()
