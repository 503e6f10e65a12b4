"""A Cassandra ring with authentication and TLS, whose hosts can join, leave and be replaced."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import smtplib
import socket
import struct
import subprocess
import uuid

from engines.test_init_stores import write
from support import certificates, engines
from support.backups import backing_up
from support.findings import findings
from support.name_server import NameServer, free_port
from support.new_server import NewServer
from support.nodes import PATIENT_CASSANDRA
from support.patience import code_of, until
from support.postgresql import new_address
from support.server import Server
from upkeep.guide import GUIDE, NODE_SETTINGS

SCRIPT = engines.SCRIPTS / "cassandra/cluster"
STATE = pathlib.Path(os.environ.get("HOLDFAST_ENGINES", GUIDE.parents[2] / "build-engines")).absolute()
MAIL = "Subject: news\r\n\r\n"
LOGBACK = """<configuration><appender name="A" class="ch.qos.logback.core.ConsoleAppender">
<encoder><pattern>%level %date %msg%n</pattern></encoder></appender>
<root level="INFO"><appender-ref ref="A"/></root></configuration>"""
# The sizes and timeouts are for a small, busy machine.
YAML = {
    "num_tokens": 1,
    "partitioner": "org.apache.cassandra.dht.Murmur3Partitioner",
    "endpoint_snitch": "GossipingPropertyFileSnitch",
    "authenticator": "PasswordAuthenticator",
    "authorizer": "CassandraAuthorizer",
    "commitlog_sync": "batch",
    "paxos_variant": "v2",
    "commitlog_total_space": "256MiB",
    "memtable_heap_space": "128MiB",
    "file_cache_size": "32MiB",
    "networking_cache_size": "32MiB",
    "repair_session_space": "1MiB",
    "phi_convict_threshold": 12,
    "request_timeout": "30s",
    **{f"{kind}_timeout": "12s" for kind in ("read_request", "range_request", "write_request")},
    "cas_contention_timeout": "2s",  # each repair of a keyspace waits for this long
}
PROPERTIES = {
    "skip_wait_for_gossip_to_settle": 0,
    "ring_delay_ms": 8000,
    "broadcast_interval_ms": 5000,
    "superuser_setup_delay_ms": 3000,
    "auth_bcrypt_gensalt_log2_rounds": 4,
    "schema_delay_ms": 180000,
    "test.flush_local_schema_changes": "false",
}


def java():
    program = next(pathlib.Path("/usr/lib/jvm").glob("*17*/bin/java"))
    quick = ["-XX:TieredStopAtLevel=1", "-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote"]
    return [program, *quick, "-XX:+UseSerialGC", "-XX:+PerfDisableSharedMem", "-Djava.net.preferIPv4Stack=true"]


def key_store(authority):
    if not (authority / "keys.p12").exists():
        command = "openssl pkcs12 -export -in certificate.pem -inkey key.pem -out keys.p12 -passout pass:secret"
        subprocess.run(command.split(), cwd=authority, check=True)
    return authority / "keys.p12"


def token_at(place, of):
    """Returns the token that lies `place` of `of` equal steps along the ring."""
    return str((2**64 // of * place + 2**62) % 2**64 - 2**63)


def inbox(server, user):
    """Its UIDVALIDITY and its UIDs."""
    with server.imap(user) as client:
        assert client.select("INBOX", readonly=True)[0] == "OK"
        return int(client.response("UIDVALIDITY")[1][0]), list(map(int, client.uid("SEARCH", "ALL")[1][0].split()))


def is_deferred(server, user):
    try:
        server.deliver(MAIL, user)
    except (smtplib.SMTPRecipientsRefused, smtplib.SMTPDataError) as error:
        assert code_of(error) == 451
        return True
    return False


class CqlError(Exception):
    pass


class Host:
    unit = "cassandra"

    def __init__(self, ring, datacentre="dc1", **yaml):
        self.ring, self.yaml, self.address, self.jmx = ring, yaml, new_address(), free_port()
        self.process, self.options = None, []
        self.folder = ring.folder / self.address
        self.folder.mkdir()
        (self.folder / "cassandra-rackdc.properties").write_text(f"dc={datacentre}\nrack=rack1\n")
        (self.folder / "logback.xml").write_text(LOGBACK)
        ring.stack.callback(self.kill)
        ring.hosts.append(self)

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def log(self):
        return (self.folder / "log").read_text()

    def java(self, *arguments):
        opens = re.findall(r"--add-\S+=ALL-UNNAMED", SCRIPT.read_text())
        own = [f"-Duser.home={self.folder}", f"-Dcassandra.config=file://{self.folder}/cassandra.yaml"]
        return [*java(), *opens, *own, "-cp", f"{self.folder}:{self.ring.jars}/*", *arguments]

    def launch(self, seeds):
        provider = {
            "class_name": "org.apache.cassandra.locator.SimpleSeedProvider",
            "parameters": [{"seeds": ",".join(host.address for host in seeds)}],
        }
        own = {"listen_address": self.address, "rpc_address": self.address, "seed_provider": [provider]}
        keys = {"keystore": str(key_store(self.ring.authority)), "keystore_password": "secret", "store_type": "PKCS12"}
        own["client_encryption_options"] = {"enabled": True, "optional": True, **keys}
        (self.folder / "cassandra.yaml").write_text(json.dumps(YAML | own | self.yaml, indent=1))

        own = {"storagedir": self.folder / "disk", "logdir": self.folder, "jmx.local.port": self.jmx}
        command = self.java(
            *("-Xms384m", "-Xmx768m", "-Xss256k", "-Djava.security.manager=allow", "-Dcassandra-foreground=yes"),
            f"-javaagent:{next(self.ring.jars.glob('jamm-*.jar'))}",
            f"-Djava.io.tmpdir={self.folder}",
            *(f"-Dcassandra.{name}={value}" for name, value in (PROPERTIES | own).items()),
            *self.options,
            "org.apache.cassandra.service.CassandraDaemon",
        )
        environment = os.environ | {"LD_PRELOAD": "libeatmydata.so"}
        with (self.folder / "log").open("w") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, cwd=self.folder, env=environment)

    def sees(self, other):
        return re.findall(rf"/{other.address}:7000 is now (UP|DOWN)", self.log())[-1:] == ["UP"]

    def wait(self):
        until(lambda: "Startup complete" in self.log() or not self.is_running(), 600, every=1)
        assert self.is_running(), self.log()[-2000:]
        others = [host for host in self.ring.running if host is not self]
        until(lambda: all(self.sees(host) and host.sees(self) for host in others), every=1)

    def start(self):
        self.launch(self.ring.running or [self])
        self.wait()
        self.options.clear()  # they are for the first start only

    def stop(self):
        self.process.terminate()
        self.process.wait()

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def restore(self, tag):
        """Puts the snapshot's files in each table's place. The host is stopped."""
        for name in ("commitlog", "hints", "saved_caches"):
            shutil.rmtree(self.folder / "disk" / name)
        for snapshot in self.folder.glob(f"disk/data/*/*/snapshots/{tag}"):
            for path in snapshot.parents[1].glob("*-big-*"):
                path.unlink()
            for path in snapshot.glob("*-big-*"):
                shutil.copy(path, snapshot.parents[1])

    def id(self):
        return uuid.UUID(bytes=self.query("SELECT host_id FROM system.local")[-16:])

    def type(self, command):
        if command.startswith("-D"):
            return self.options.append(command)
        if not command.startswith("nodetool "):
            return self.cql(command)
        quiet = f"-Dlogback.configurationFile={SCRIPT.parent}/logback-tools.xml"
        tool = self.java(
            "-Xmx96m", quiet, "org.apache.cassandra.tools.NodeTool", "-h", "127.0.0.1", "-p", str(self.jmx)
        )
        done = subprocess.run([*tool, *command.split()[1:]], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout[-2000:] + done.stderr[:2000]
        return done.stdout

    def cql(self, text):
        """Runs a statement as the superuser, and waits until the hosts agree on the schema."""
        result = self.query(text)
        version = "SELECT schema_version FROM system.local"
        peers = "SELECT schema_version FROM system.peers"
        until(lambda: self.query(peers).count(self.query(version)[-16:]) >= len(self.ring.running) - 1, every=1)
        return result

    def query(self, text):
        with socket.create_connection((self.address, 9042), timeout=120) as link, link.makefile("rb") as replies:

            def ask(opcode, body):
                link.sendall(struct.pack(">BBhBi", 4, 0, 0, opcode, len(body)) + body)
                *_, kind, size = struct.unpack(">BBhBi", replies.read(9))
                if kind == 0:
                    raise CqlError(replies.read(size))
                return replies.read(size)

            ask(1, b"\0\1\0\x0bCQL_VERSION\0\x053.0.0")
            login = f"\0{self.ring.superuser}\0cassandra".encode()
            ask(15, struct.pack(">i", len(login)) + login)
            return ask(7, struct.pack(">i", len(text)) + text.encode() + b"\0\1\0")

    def has_superuser(self):
        with contextlib.suppress(CqlError):
            return self.query("LIST ROLES")
        return None


class Together:
    """Hosts that start at the same time."""

    unit = "cassandra"

    def __init__(self, hosts):
        self.hosts = hosts

    def start(self):
        for host in self.hosts:
            host.launch(self.hosts)
        for host in self.hosts:
            host.wait()


class Ring:
    """`size` hosts with the role of the cluster guide. `stack` ends them, and the nodes."""

    superuser = "cassandra"

    def __init__(self, stack, folder, size):
        engines.run("cassandra/cluster", "install")
        self.stack, self.folder, self.size, self.hosts, self.servers = stack, folder, size, [], []
        self.jars = max((STATE / "cassandra").glob("lib-5*[0-9]"))
        self.authority = certificates.make(folder / "authority", "db.example")
        self.trusted = shutil.copy(self.authority / "ca.pem", folder / "ca.pem")
        for place in range(size):
            Host(self, auto_bootstrap=False, initial_token=token_at(place, of=size))
        Together(self.hosts).start()

        self.password_file = folder / "password"
        self.password_file.write_text("first\n")
        until(self.hosts[0].has_superuser, every=1)
        for statement in re.findall(r"^ +((?:CREATE ROLE|GRANT) .*)", GUIDE.with_name("cluster.md").read_text(), re.M):
            self.hosts[0].cql(statement.replace("…", "first"))

    @property
    def running(self):
        return [host for host in self.hosts if host.is_running()]

    def stores(self):
        return {
            **PATIENT_CASSANDRA,
            **backing_up(self.folder),
            "engine.kind": "cassandra",
            "content.store": "cassandra",
            "consistency.data_centre": "dc1",
            "cassandra.contact_points": ", ".join(host.address for host in self.running),
            "cassandra.replication": f"dc1={self.size}",
            "cassandra.user": "holdfast",
            "cassandra.password_file": self.password_file,
            "cassandra.tls": "yes",
            "cassandra.tls_ca": self.trusted,
            "cassandra.tls_verify_host": "no",
        }

    def set_up(self):
        """Runs `init`, starts two nodes, and returns what `init` has printed."""
        with NameServer() as names:
            stores = write(self.folder / "stores.yaml", self.stores())
            printed = NewServer(self.folder, names).init("--no-acme", "--stores", stores)
        self.servers += [self.node(name).start() for name in ("first", "second")]
        return printed

    def node(self, name):
        (self.folder / name).mkdir()
        server = Server(self.folder / name, NODE_SETTINGS | self.stores())
        self.stack.callback(server.check_log)
        self.stack.callback(lambda: server.is_running() and server.stop())
        return server

    def update_contact_points(self):
        for server in self.servers:
            server.settings["cassandra.contact_points"] = self.stores()["cassandra.contact_points"]

    def wait_for_finding(self, words, is_there=True):
        def reports():
            return [str(findings(server)) for server in self.servers]

        until(lambda: all((words in report) == is_there for report in reports()), every=2, shows=reports)

    def wait_until_gone(self, words):
        self.wait_for_finding(words, is_there=False)
