"""How long the scrub takes: see bench/heal."""

import argparse
import contextlib
import os
import pathlib
import re
import tempfile
import time

from search import ADDRESS, Mails, fill
from support.damage import PLACE, SUMMARY, CassandraRows, RocksRows, damage
from support.engines import Cassandra
from support.nodes import Nodes
from support.patience import until
from support.server import Server

SHARE = 0.01
TABLES = [("mailbox_message", None), ("message", PLACE), ("message", SUMMARY), ("message_name", None)]


@contextlib.contextmanager
def embedded(folder):
    with Server(folder, {"search.index": "none"}) as server:
        yield server, RocksRows(server)


@contextlib.contextmanager
def over_cassandra(folder):
    cluster = Cassandra()
    cluster.up(1)
    try:
        with Nodes(folder, cluster, "heal") as nodes, cluster.session(timeout=60) as session:
            yield nodes.new(), CassandraRows(session, "heal")
    finally:
        cluster.down()


def fixed_by(server, kind):
    task = server.ctl_json("task", "submit", kind)["id"]
    until(lambda: server.ctl_json("task", "show", task)["state"] == "done", 3600)
    return server.ctl_json("task", "show", task)["counts"]["fixed"]


def peak_mib(server):
    status = pathlib.Path(f"/proc/{server.process.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) >> 10


def measure(server, rows, mails):
    server.settings["content.watch_rate"] = "0"
    server.start()
    server.add_domain("example.org")
    server.add_user(ADDRESS)
    fill(server, Mails(mails, 10, 1))
    until(lambda: not server.metric("projection_accounts_owed"))
    server.stop()
    damaged = sum(sum(damage(rows, table, SHARE, seed, kind).values()) for seed, (table, kind) in enumerate(TABLES))
    del server.settings["content.watch_rate"]
    server.start()
    begun = time.monotonic()
    fixed_by(server, "scrub")
    print(f"{mails:,} messages, {damaged:,} rows damaged; load {os.getloadavg()[0]:.1f}")
    print(f"the scrub took {time.monotonic() - begun:.0f} s; at most {peak_mib(server)} MiB", flush=True)
    server.settings["content.watch_rate"] = "0"
    server.settings["tasks.rate"] = "0"
    server.restart()
    print(f"rows that it left to the tasks: {fixed_by(server, 'solve') + fixed_by(server, 'summaries')}")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--mails", type=int, default=100000, help="in the mailbox")
    parser.add_argument("--cassandra", action="store_true")
    asked = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="holdfast-bench-", dir="/var/tmp") as folder:
        with (over_cassandra if asked.cassandra else embedded)(pathlib.Path(folder)) as (server, rows):
            measure(server, rows, asked.mails)


main()
