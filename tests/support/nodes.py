"""Several holdfastd over one cluster."""

import contextlib
import subprocess
import uuid

from support.on_demand import built
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL, Pair, PostgreSQL
from support.server import Server

# For tests that put no fault into Cassandra. With the defaults, a machine that stalls for a second gives temporary failures.
PATIENT_CASSANDRA = {
    "cassandra.connect_timeout": "30 s",
    "cassandra.request_timeout": "30 s",
    "cassandra.heartbeat": "30 s",
    "commit.resolve_budget": "30 s",
}
PATIENT_DATABASE = PATIENT_CASSANDRA | PATIENT_POSTGRESQL


def restart_without(server, settings):
    """Restarts it with the defaults of these settings."""
    server.settings = {name: value for name, value in server.settings.items() if name not in settings}
    server.restart()


def cassandra_settings(cluster, keyspace, datacentre=1):
    """Of a node in a data centre (1, 2) of the cluster."""
    first = (datacentre - 1) * cluster.nodes + 1
    contacts = [cluster.address(node) for node in range(first, first + cluster.nodes)]
    copies = min(cluster.nodes, 3)
    settings = {
        "engine.kind": "cassandra",
        "consistency.data_centre": f"dc{datacentre}",
        "cassandra.contact_points": ", ".join(contacts),
        "cassandra.keyspace": keyspace,
        "cassandra.replication": ", ".join(f"dc{n + 1}={copies}" for n in range(cluster.datacentres)),
    }
    if cluster.datacentres > 1:
        settings["consistency.preset"] = "multi-dc"
    return settings


def engine_settings(cluster, keyspace, datacentre=1):
    is_postgresql = isinstance(cluster, PostgreSQL | Pair)
    return cluster.settings(keyspace) if is_postgresql else cassandra_settings(cluster, keyspace, datacentre)


class Nodes:
    """Servers over one keyspace, whose tables the first one's settings make. `with` makes them, and ends what runs."""

    def __init__(self, folder, cluster, keyspace):
        self.folder, self.cluster, self.keyspace = folder, cluster, keyspace
        self.servers = []

    def make_schema(self):
        maker = self.new()
        maker.write_configuration()
        maker.ctl("--config", maker.config, "schema", "create", seconds=300)
        self.servers.remove(maker)

    def new(self, datacentre=1, **settings):
        """One more server, not started; settings as `section__key`."""
        folder = self.folder / f"node{len(self.servers) + 1}"
        folder.mkdir(exist_ok=True)
        more = {name.replace("__", "."): value for name, value in settings.items()}
        server = Server(folder, {**engine_settings(self.cluster, self.keyspace, datacentre), **more})
        if self.cluster.datacentres > 1:
            server.group = self.cluster.CLIENT_GROUP + datacentre
        self.servers.append(server)
        return server

    def start(self, datacentre=1, **settings):
        return self.new(datacentre, **settings).start()

    def close(self):
        for server in self.servers:
            if server.is_running():
                server.stop()
            server.check_log()

    def __enter__(self):
        self.make_schema()
        return self

    def __exit__(self, kind, *_):
        if kind is None:
            return self.close()
        for server in self.servers:
            if server.is_running():
                server.kill()


@contextlib.contextmanager
def nodes_over(folder, cluster, keyspace, count=2, **settings):
    """`count` running nodes with example.org, alice and bob; settings as `section__key`."""
    with Nodes(folder, cluster, keyspace) as nodes:
        for _ in range(count):
            nodes.start(**settings)
        first = nodes.servers[0]
        first.add_domain("example.org")
        first.add_user("alice@example.org")
        first.add_user("bob@example.org")
        yield nodes


class Neighbours:
    """Two servers, and processes that are no servers on the same bus."""

    def __init__(self, nodes, rabbitmq, prefix):
        self.nodes, self.rabbitmq, self.prefix = nodes, rabbitmq, prefix
        self.one, self.other = nodes.servers
        self.strangers = []

    def stranger(self, *arguments):
        command = [built("tests/engines/bus_node"), f"hosts={self.rabbitmq.HOST}", f"prefix={self.prefix}", *arguments]
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.strangers.append(process)
        process.stdin.write("status\n")
        process.stdin.flush()
        return process

    def close(self):
        while self.strangers:
            self.strangers.pop().communicate(timeout=60)


def is_live(server):
    status = server.ctl_json("bus", "status")
    return status["connected"] and status["live"]


@contextlib.contextmanager
def neighbours_over(folder, cluster, rabbitmq, **settings):
    """Two running nodes with example.org, told of each other's changes by RabbitMQ, with one index in OpenSearch."""
    with cluster.keyspace() as keyspace, Nodes(folder, cluster, keyspace) as nodes:
        prefix = f"test-{uuid.uuid4().hex}"
        common = {
            "search.index": "opensearch",
            "search.batch": 1,  # the tests follow single messages into the index
            "search.sweep_interval": "3 s",
            "opensearch.hosts": "http://127.0.0.1:9200",
            "opensearch.name": prefix,
            "opensearch.refresh_interval": "50 ms",
            "opensearch.replicas": "0",
            "bus.hosts": rabbitmq.HOST,
            "bus.prefix": prefix,
            "bus.reconnect_max": "1 s",
        }
        for number in (1, 2):
            nodes.start(**common, **settings, server__name=f"node{number}.example.org")
        nodes.servers[0].add_domain("example.org")
        for server in nodes.servers:
            until(lambda server=server: is_live(server))
        made = Neighbours(nodes, rabbitmq, prefix)
        yield made
        made.close()
