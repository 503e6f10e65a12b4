"""Measures `store copy` into PostgreSQL and a distant S3, and then `store switch` from there to Cassandra."""

import argparse
import contextlib
import os
import pathlib
import random
import resource
import tempfile
import time

from support import claims
from support.backups import with_users
from support.engines import S3, Cassandra
from support.far_stores import DistantRelay
from support.growing import start_store, successor
from support.nodes import PATIENT_DATABASE, cassandra_settings
from support.postgresql import PostgreSQL
from support.server import Server

QUIET = {"search.index": "none", "content.watch_rate": 0, "log.level": "warning"}
ROUND_TRIP_S = 0.02
# The sizes of 100 messages, which average 100 kB.
SIZES = [10_000] * 80 + [100_000] * 17 + [2_500_000] * 3
PER_USER = 2000


def fill(server: Server, count: int) -> int:
    """Returns the bytes of all messages."""
    chance, total = random.Random(1), 0
    with server.lmtp() as client:
        for number in range(count):
            user = f"user{number // PER_USER}@example.org"
            if number % PER_USER == 0:
                server.add_user(user)
            body = chance.randbytes(SIZES[number * 37 % 100] // 2).hex("\n", 38).replace("\n", "\r\n")
            total += len(body)
            client.sendmail("sender@example.net", [user], f"Subject: {number}\r\n\r\n{body}\r\n".encode())
    return total


def timed(server: Server, verb: str, new: Server) -> float:
    """Prints when each stage begins, and returns the seconds of the whole command."""
    server.write_configuration()
    began, used = time.monotonic(), sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    with start_store(server, verb, new.config) as command:
        for line in command.stdout:
            print(f"  {time.monotonic() - began:6.1f} s  {line}", end="", flush=True)
    assert command.returncode == 0
    used = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - used
    print(f"  {used:.1f} s of its own CPU time; load average {os.getloadavg()[0]:.1f}")
    return time.monotonic() - began


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--messages", type=int, default=5000)
    count = parser.parse_args().messages
    claims.take_engines()
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        s3, cassandra, database = S3(), Cassandra(), stack.enter_context(PostgreSQL())
        stack.callback(s3.down)
        s3.up()
        relay = DistantRelay("127.0.0.1", int(S3.ENDPOINT.rpartition(":")[2]))
        relay.delay_s, endpoint = ROUND_TRIP_S, f"http://127.0.0.1:{relay.port}"
        stores = database.settings(stack.enter_context(database.keyspace())) | PATIENT_DATABASE
        stores |= S3.settings(folder, "bench/") | {"s3.endpoint": endpoint}

        old = stack.enter_context(with_users(folder / "site", QUIET))
        size = fill(old, count)
        new = successor(old, stores)
        seconds = timed(old, "copy", new)
        print(f"to PostgreSQL and S3: {size / seconds / 1e6:.1f} MB and {count / seconds:.0f} messages a second")
        print(f"the switch after it: {count / timed(old, 'switch', new):.0f} messages a second")

        stack.callback(cassandra.down)
        cassandra.up()
        last = successor(new, cassandra_settings(cassandra, "bench_copy"), "last")
        print(f"from PostgreSQL to Cassandra: {count / timed(new, 'switch', last):.0f} messages a second")


if __name__ == "__main__":
    main()
