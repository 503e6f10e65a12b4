"""The stores of a real deployment, started and mistreated by the scripts of tests/engines: a Cassandra
cluster on 127.0.0.1, 127.0.0.2, ..., an S3 gateway and RabbitMQ. What cannot start is an error, never a skipped
test."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import time
import urllib.request
import uuid
from urllib.parse import quote

from cassandra import ConsistencyLevel
from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile
from cassandra.policies import AddressTranslator, FallthroughRetryPolicy, WhiteListRoundRobinPolicy

from support import certificates
from support.patience import deadline, until

SCRIPTS = pathlib.Path(__file__).parents[1] / "engines"
PAXOS = os.environ.get("HOLDFAST_CASSANDRA_PAXOS", "v2")
# Set to 1, a run adopts the cluster that is up, which must have the size that its tests need, and leaves it running.
KEEP = os.environ.get("HOLDFAST_CASSANDRA_KEEP") == "1"
# For tests in which the engine is well, so that a machine that stalls for some seconds is not taken for a fault of it.
PATIENT_OPENSEARCH = {"opensearch.connect_timeout": "30 s", "opensearch.search_timeout": "30 s"}
PATIENT_BUS = {"bus.timeout": "60 s", "bus.heartbeat": "60 s"}


class EngineError(Exception):
    """A script failed; its words."""


def run(script, *arguments, seconds=900, environment=None):
    done = subprocess.run(
        [SCRIPTS / script, *map(str, arguments)],
        env={**os.environ, **(environment or {})},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=seconds,
    )
    if done.returncode != 0:
        raise EngineError(f"{script} {arguments}: {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout


class Translator(AddressTranslator):
    """The addresses that nodes tell of each other, as a client behind a proxy must call them."""

    def __init__(self, addresses):
        self.addresses = addresses

    def translate(self, addr):
        return self.addresses.get(addr, addr)


class Cassandra:
    """One cluster at a time: the size is fixed when it is made."""

    PORT = 9042
    CLIENT_GROUP = 47000  # plus its number: the group id of a data centre's clients, for cut()

    def __init__(self):
        self.nodes = self.datacentres = 0
        self.paxos, self.version, self.hints = PAXOS, None, True
        self.is_partitioned = self.is_patient = False
        self.absent = set()
        self.paused = set()
        self.kept_schema = {}
        self.spent = {}  # keyspace: when its test ended

    # ---- life ----

    def up(self, nodes=1, datacentres=1, paxos=PAXOS, version=None, hints=True):
        """A new, empty cluster, unless such a one is up: that one is made whole again. No version: the script's."""
        wanted = nodes, datacentres, paxos, version, hints
        if wanted == (self.nodes, self.datacentres, self.paxos, self.version, self.hints):
            self.make_whole()
            return
        self.nodes, self.version, self.is_patient = 0, version, False
        options = ([] if KEEP else ["--fresh"]) + ([] if hints else ["--no-hints"])
        self.heal()
        self._cluster("up", *options, "--nodes", nodes, "--dcs", datacentres, HOLDFAST_CASSANDRA_PAXOS=paxos)
        self.nodes, self.datacentres, self.paxos, self.hints = nodes, datacentres, paxos, hints
        self.is_partitioned, self.absent, self.paused, self.kept_schema = False, set(), set(), {}
        self.spent = {}
        self._wait_for_ring()
        with self.session(timeout=60) as session:
            everywhere = self.replication(copies=self.nodes)
            session.execute(f"CREATE KEYSPACE IF NOT EXISTS whole WITH replication = {everywhere}")
            session.execute("CREATE TABLE IF NOT EXISTS whole.t (k int PRIMARY KEY)")
        self.wait_until_whole()

    def down(self):
        if KEEP:
            self.make_whole()
            self._drop_spent()
            self.set_patient(False)
        else:
            self._cluster("down", "--wipe")
        self.nodes = self.datacentres = 0

    def make_whole(self):
        """Every node runs, every link is open, and all see each other."""
        if not (self.is_partitioned or self.absent or self.paused):
            return
        self.heal()
        for node in sorted(self.paused):
            self.resume(node)
        for node in sorted(self.absent):
            self.start(node)
        self.wait_until_whole()

    def set_patient(self, is_patient):
        """Long timeouts for a whole cluster, so that a machine that stalls fails no request. Every fault ends them."""
        if is_patient != self.is_patient:
            self._cluster("timeouts", "long" if is_patient else "default")
            self.is_patient = is_patient

    def kill(self, node):
        """kill -9."""
        self.set_patient(False)
        if node not in self.paused:
            self._keep_schema(node)
        self._cluster("kill", node)
        self.absent.add(node)
        self.paused.discard(node)

    def stop(self, node):
        self.set_patient(False)
        self._cluster("stop", node)
        self.absent.add(node)
        self.paused.discard(node)

    def start(self, node):
        """Returns when the node answers."""
        self._cluster("start", node)
        self.absent.discard(node)

    def pause(self, node):
        """SIGSTOP: connections stay, nothing answers."""
        self.set_patient(False)
        self._keep_schema(node)
        self._cluster("pause", node)
        self.paused.add(node)

    def resume(self, node):
        self._cluster("resume", node)
        self.paused.discard(node)

    def partition(self, one, other):
        """Cuts the links between nodes (1), lists of them ("2,3") or data centres ("dc1")."""
        self.set_patient(False)
        self._cluster("partition", one, other)
        self.is_partitioned = True

    def cut(self):
        """Separates dc1 from dc2: their nodes, and the clients of each (see CLIENT_GROUP) from the other's nodes."""
        self.set_patient(False)
        self._cluster("cut", "dc1", "dc2")
        self.is_partitioned = True

    def repair(self, keyspace, node=1):
        """A full repair. If every node has all rows, one node's ranges are all ranges."""
        self._cluster("nodetool", node, "repair", "--full", keyspace)

    def heal(self):
        self._cluster("heal")
        self.is_partitioned = False

    def wait_until_whole(self, seconds=120):
        """Until each node takes a write and a read that need all of them."""
        end = deadline(seconds)
        for node in range(1, self.total + 1):
            while True:
                try:
                    with self.session(node, level=ConsistencyLevel.ALL) as session:
                        session.execute(f"INSERT INTO whole.t (k) VALUES ({node})")
                        session.execute(f"SELECT k FROM whole.t WHERE k = {node}")
                    break
                except Exception as error:
                    if time.monotonic() > end:
                        raise EngineError(f"node {node} does not reach all the others") from error
                    time.sleep(0.5)

    def sees(self, node):
        """The other nodes that a node holds to be up."""
        # The status is no good one while a node is down.
        done = subprocess.run([SCRIPTS / "cassandra/cluster", "status"], capture_output=True, text=True, timeout=60)
        line = next(line for line in done.stdout.splitlines() if line.startswith(f"{node} "))
        return {int(name) for name in line.partition("sees:")[2].split()}

    def _wait_for_ring(self):
        """A node sees another as up before it has that one's tokens, and until then it may not know its data centre."""
        for node in range(1, self.total + 1):
            with self.session(node, timeout=60) as session:
                until(lambda: self._count_ring(session) == self.total, every=0.5)

    @staticmethod
    def _count_ring(session):
        peers = session.execute("SELECT data_center, tokens FROM system.peers")
        return 1 + sum(1 for peer in peers if peer.data_center and peer.tokens)

    def _keep_schema(self, node):
        """Changes of the schema are not flushed by themselves here (see the script), and a node that is killed reads
        its tables before its commit log."""
        with self.session(node, timeout=60) as session:
            version = session.execute("SELECT schema_version FROM system.local").one().schema_version
        if self.kept_schema.get(node) != version:
            self._cluster("nodetool", node, "flush", "system_schema")
            if self.total == 1:
                self._cluster("nodetool", node, "flush", "system", "local")
            self.kept_schema[node] = version

    def _cluster(self, *arguments, **environment):
        if self.version:
            environment["HOLDFAST_CASSANDRA_VERSION"] = self.version
        return run("cassandra/cluster", *arguments, environment=environment)

    # ---- use ----

    @property
    def total(self):
        return self.nodes * self.datacentres

    def address(self, node):
        return f"127.0.0.{node}"

    def addresses(self):
        return [self.address(node) for node in range(1, self.total + 1)]

    def replication(self, copies=3):
        """The clause for so many copies in each data centre, or as many as it has nodes."""
        centres = ", ".join(f"'dc{n + 1}': {min(self.nodes, copies)}" for n in range(self.datacentres))
        return f"{{'class': 'NetworkTopologyStrategy', {centres}}}"

    @contextlib.contextmanager
    def session(self, node=1, level=ConsistencyLevel.LOCAL_ONE, keyspace=None, addresses=None, timeout=15, version=5):
        """A client of one node, which never retries by itself. `addresses` leads through a proxy; without a
        version the two agree on one."""
        address = (addresses or {}).get(self.address(node), self.address(node))
        profile = ExecutionProfile(
            load_balancing_policy=WhiteListRoundRobinPolicy([address]),
            retry_policy=FallthroughRetryPolicy(),
            consistency_level=level,
            request_timeout=timeout,
        )
        cluster = Cluster(
            [address],
            port=self.PORT,
            execution_profiles={EXEC_PROFILE_DEFAULT: profile},
            connect_timeout=timeout,
            control_connection_timeout=timeout,
            **({"protocol_version": version} if version else {}),
            address_translator=Translator(addresses or {}),
            schema_metadata_enabled=False,
        )
        try:
            yield cluster.connect(keyspace)
        finally:
            cluster.shutdown()

    @contextlib.contextmanager
    def keyspace(self, create=True):
        """The name of a new keyspace."""
        self._drop_spent()
        name = f"test_{uuid.uuid4().hex[:12]}"
        if create:
            with self.session(timeout=60) as session:
                session.execute(f"CREATE KEYSPACE {name} WITH replication = {self.replication()}")
        try:
            yield name
        finally:
            self.make_whole()
            self.spent[name] = time.monotonic()

    def _drop_spent(self):
        """Each CREATE TABLE reads the whole schema, so every keyspace that stays slows all later tests. But if a hint
        for it is still on its way, Cassandra 5.0.5 drops it half-way ("Unknown CF") and never agrees on a schema again.
        A hint is listed only after its write has timed out and its buffer was flushed."""
        due = [name for name, since in self.spent.items() if self.total == 1 or time.monotonic() > since + 15]
        if not due or self.is_partitioned or self.absent or self.paused:
            return
        for node in range(1, self.total + 1):
            with self.session(node, timeout=60) as session:
                if session.execute("SELECT host_id FROM system_views.pending_hints").one():
                    return

        with self.session(timeout=120) as session:
            for name in due:
                session.execute(f"DROP KEYSPACE IF EXISTS {name}")
                del self.spent[name]


class Engine:
    """One process, and what its script does to it."""

    SCRIPT = ""

    def __init__(self):
        self.is_paused = self.is_absent = False

    def do(self, *arguments):
        run(f"{self.SCRIPT}/server", *arguments)

    def down(self):
        self.do("down", "--wipe")

    def make_whole(self):
        if self.is_paused:
            self.resume()
        if self.is_absent:
            self.start()

    def kill(self):
        """kill -9."""
        self.do("kill")
        self.is_absent, self.is_paused = True, False

    def start(self):
        self.do("start")
        self.is_absent = False

    def pause(self):
        self.do("pause")
        self.is_paused = True

    def resume(self):
        self.do("resume")
        self.is_paused = False


class S3(Engine):
    """The gateway, and what a test does to its objects behind the server's back."""

    ENDPOINT = "http://127.0.0.1:9000"
    REGION = "us-east-1"
    BUCKET = "holdfast"
    ACCESS_KEY = "holdfast"
    SECRET_KEY = "holdfast-secret"

    SCRIPT = "s3"

    def up(self, fresh=True):
        self.do("up", *(["--fresh"] if fresh else []))
        self.is_paused = self.is_absent = False

    @classmethod
    def settings(cls, folder, prefix):
        """Of a server whose content is there."""
        secret = folder / "s3.secret"
        secret.write_text(cls.SECRET_KEY + "\n")
        return {
            "content.store": "s3",
            "s3.endpoint": cls.ENDPOINT,
            "s3.region": cls.REGION,
            "s3.bucket": cls.BUCKET,
            "s3.prefix": prefix,
            "s3.access_key": cls.ACCESS_KEY,
            "s3.secret_file": secret,
        }

    def request(self, method, path, content=None, headers=()):
        """Signed by curl; the body of the answer, which must be a good one."""
        command = ["curl", "-sS", "--fail-with-body", "--max-time", "30", "-X", method]
        command += ["--user", f"{self.ACCESS_KEY}:{self.SECRET_KEY}"]
        command += ["--aws-sigv4", f"aws:amz:{self.REGION}:s3", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        command += [word for header in headers for word in ("-H", header)]
        if content is not None:
            command += ["--data-binary", "@-"]
        done = subprocess.run(
            [*command, f"{self.ENDPOINT}/{self.BUCKET}{path}"], input=content or b"", capture_output=True, timeout=60
        )
        if done.returncode != 0:
            raise EngineError(f"{method} {path}: {done.stdout!r} {done.stderr!r}")
        return done.stdout

    def keys(self, prefix=""):
        """Every key below a prefix (the first thousand: a test has fewer)."""
        text = self.request("GET", f"?list-type=2&prefix={quote(prefix, safe='')}").decode()
        return [part.partition("</Key>")[0] for part in text.split("<Key>")[1:]]

    def remove(self, key):
        self.request("DELETE", f"/{key}")

    def put(self, key, content):
        self.request("PUT", f"/{key}", content)

    def get(self, key):
        return self.request("GET", f"/{key}")


class OpenSearch(Engine):
    URL = "http://127.0.0.1:9200"

    SCRIPT = "opensearch"

    def up(self):
        self.do("up", "--fresh")

    def clear(self):
        """Deletes every index. One that a failed test has left killed or paused is replaced."""
        status = subprocess.run([SCRIPTS / "opensearch/server", "status"], capture_output=True, text=True, timeout=60)
        if " up " not in status.stdout:
            self.up()
        for name in self._request("GET", "/_alias"):
            self._request("DELETE", f"/{name}")

    def _request(self, method, path):
        with urllib.request.urlopen(urllib.request.Request(self.URL + path, method=method), timeout=60) as answer:
            return json.load(answer)


class RabbitMQ(Engine):
    """One broker, or a cluster of them, one at a time. They speak TLS too, with a certificate for 127.0.0.1 and for
    broker.example by `ca`."""

    HOST = "127.0.0.1:5781"
    TLS_HOST = "127.0.0.1:5791"

    SCRIPT = "rabbitmq"

    def __init__(self, folder):
        super().__init__()
        self.folder = pathlib.Path(folder)
        self.ca = self.folder / "ca.pem"
        self.nodes = 0
        self.absent = set()

    def up(self, nodes=1):
        """New, unless there are as many: these are made whole."""
        if nodes == self.nodes:
            self.make_whole()
            return
        certificates.make(self.folder, "broker.example")
        self.do("up", "--fresh", "--nodes", nodes, "--tls", self.folder)
        self.nodes, self.absent, self.is_paused, self.is_absent = nodes, set(), False, False

    def make_whole(self):
        super().make_whole()
        for node in sorted(self.absent):
            self.start_node(node)

    def hosts(self):
        return [f"127.0.0.1:{5780 + node}" for node in range(1, self.nodes + 1)]

    def kill_node(self, node):
        """kill -9, of one in a cluster."""
        self.do("kill", node)
        self.absent.add(node)

    def start_node(self, node):
        self.do("start", node)
        self.absent.discard(node)

    def leader(self, queue):
        """The node that leads a quorum queue."""
        names = run("rabbitmq/server", "ctl", 1, "list_queues", "-q", "name", "leader")
        return int(re.search(rf"^{re.escape(queue)}\s+holdfast(\d+)@", names, re.MULTILINE).group(1))

    def wipe(self):
        """Of a broker that is down: it has never known anything."""
        self.do("wipe")

    def evaluate(self, expression):
        """In the broker's own language."""
        self.do("ctl", "1", "eval", expression)
