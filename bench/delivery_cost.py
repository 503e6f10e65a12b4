"""Compares a delivery over Cassandra and S3 with a bare client's put, insert and conditional batch."""

import argparse
import time
import types

import over_cassandra
import set_ups
from clients import summary
from support.server import Server

CONNECTIONS = 64
PARTITIONS = 1024


def await_projections(server: Server) -> None:
    """Polls once a second, because serving the metrics adds to the measured CPU time."""
    for _ in range(180):
        time.sleep(1)
        if not server.metric("projection_accounts_owed"):
            return
    raise TimeoutError("the projections were not written")


def deliver(set_up: set_ups.SetUp, seconds: float) -> tuple[float, float]:
    """Deliveries per second, and Holdfast's CPU time for one in µs."""
    server, script = set_up.servers[0], over_cassandra.lmtp("user%v")
    count, cpu = server.metric("deliveries_total"), server.cpu_seconds()
    result = over_cassandra.load(server, "lmtp", CONNECTIONS, script, seconds, over_cassandra.ACCOUNTS)
    assert not result["errors"]
    await_projections(server)
    server.settle()
    return result["per_second"], (server.cpu_seconds() - cpu) * 1e6 / (server.metric("deliveries_total") - count)


def write_bare(set_up: set_ups.SetUp, seconds: float) -> tuple[float, float]:
    gateway = types.SimpleNamespace(secret_file=set_up.folder / "s3.secret")
    size = over_cassandra.MAIL
    result = over_cassandra.bare("put+insert+cas", CONNECTIONS, PARTITIONS, size, seconds, set_up.cluster, gateway)
    return result["per_second"], result["client_cpu_us"]


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--warm-up", type=float, default=60)
    options = parser.parse_args()
    with set_ups.over_cassandra(over_cassandra.ROOMY) as set_up:
        over_cassandra.add_users(set_up.servers[0])
        deliver(set_up, options.warm_up)
        runs = [[write(set_up, options.seconds) for write in (deliver, write_bare)] for _ in range(3)]
    print("| | Per second | Own CPU time, µs |\n|---|---|---|")
    for at, name in enumerate(("Holdfast", "Bare client")):
        print(f"| {name} | {summary([run[at][0] for run in runs])} | {summary([run[at][1] for run in runs])} |")


if __name__ == "__main__":
    main()
