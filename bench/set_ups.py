"""Holdfast for a benchmark: embedded, or several nodes over PostgreSQL or over Cassandra, S3 and RabbitMQ."""

import contextlib
import dataclasses
import os
import pathlib
import tempfile
from collections.abc import Iterator, Mapping

from support import claims
from support.engines import S3, Cassandra, RabbitMQ
from support.nodes import Nodes
from support.postgresql import PostgreSQL
from support.server import Server

JVM = {"HOLDFAST_CASSANDRA_JIT": "full", "HOLDFAST_CASSANDRA_HEAP": "2g", "HOLDFAST_CASSANDRA_MEMTABLES": "512MiB"}
KEYSPACE = "bench"


@dataclasses.dataclass
class SetUp:
    folder: pathlib.Path
    servers: list[Server]
    cluster: Cassandra | None = None
    database: PostgreSQL | None = None


@contextlib.contextmanager
def embedded(settings: Mapping[str, object]) -> Iterator[SetUp]:
    with tempfile.TemporaryDirectory(dir="/var/tmp") as name, Server(name, dict(settings)).start() as server:
        yield SetUp(pathlib.Path(name), [server])


@contextlib.contextmanager
def over_cassandra(
    settings: Mapping[str, object], count: int = 1, started: int | None = None, hosts: int = 1
) -> Iterator[SetUp]:
    """Several Holdfast nodes get a bus. With `started`, only so many are started. `hosts` are Cassandra's."""
    claims.take_engines()
    for name, value in JVM.items():
        os.environ.setdefault(name, value)
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")))
        cluster = Cassandra()
        stack.callback(cluster.down)
        cluster.up(hosts)
        for store in [S3(), *([RabbitMQ(folder)] if count > 1 else [])]:
            stack.callback(store.down)
            store.up()
        common = S3.settings(folder, "bench/") | dict(settings) | ({"bus.hosts": RabbitMQ.HOST} if count > 1 else {})
        nodes = stack.enter_context(Nodes(folder, cluster, KEYSPACE))
        servers = [nodes.new(**common, server__name=f"n{n}.example.org") for n in range(count)]
        for server in servers[:started]:
            server.start()
        yield SetUp(folder, servers, cluster)


@contextlib.contextmanager
def over_postgresql(settings: Mapping[str, object], count: int = 1) -> Iterator[SetUp]:
    with tempfile.TemporaryDirectory(dir="/var/tmp") as name, PostgreSQL() as database:
        database.sql(f"CREATE DATABASE {KEYSPACE} OWNER holdfast")
        with Nodes(pathlib.Path(name), database, KEYSPACE) as nodes:
            servers = [nodes.start(**settings, server__name=f"n{n}.example.org") for n in range(count)]
            yield SetUp(nodes.folder, servers, database=database)
