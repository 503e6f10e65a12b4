"""What the pods find outside the cluster: the stores of an example of values, DNS, and the servers of example.net."""

import contextlib
import http.server
import json
import os
import pathlib
import re
import shutil
import ssl
import threading
import types

from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster

from pod.node import BALANCER, OUTSIDE, PODS, running
from support import certificates, engines
from support.debian import checked
from support.name_server import NameServer, txt
from support.on_demand import ROOT
from support.postgresql import SECRET, PostgreSQL, give_to_database
from support.smtp_peer import Peer

GATEWAY = pathlib.Path(os.environ.get("HOLDFAST_ENGINES", ROOT / "build-engines")) / "s3-versitygw/bin/versitygw"
S3_PORT, S3_SECRET = 9000, "backup-secret"
SERVICES = ("postgresql-rw", "cassandra", "opensearch", "rabbitmq")
RECORDS = [
    *(f"{name}.stores.svc.cluster.local. A {OUTSIDE}" for name in SERVICES),
    f"mail.example.org. A {BALANCER}",
    *(f"{name}.example.net. A {OUTSIDE}" for name in ("s3", "mx", "mta-sts", "hooks")),
    "example.com. MX 10 mx.example.net.",
    "example.net. MX 10 mx.example.net.",
    "example.net. TXT " + txt(f"v=spf1 ip4:{OUTSIDE} -all"),
    "_mta-sts.example.net. TXT " + txt("v=STSv1; id=1"),
]
CLUSTER_GUIDE = ROOT / "docs/guides/cluster.md"
# OpenSearch and RabbitMQ listen on loopback only.
FORWARDED_PORTS = f"""table ip stores {{
    chain forwarded {{
        type nat hook prerouting priority dstnat;
        ip daddr {OUTSIDE} tcp dport 9200 dnat to 127.0.0.1:9200
        ip daddr {OUTSIDE} tcp dport 5672 dnat to 127.0.0.1:5781
    }}
}}
"""


class Database(PostgreSQL):
    """Pods reach it too, but only with TLS."""

    def __init__(self, tls):
        super().__init__()
        self.address, self.tls = OUTSIDE, tls

    def create(self):
        super().create()
        rules = f"hostssl holdfast holdfast {PODS} scram-sha-256\nhost all,replication postgres samehost trust\n"
        (self.data / "pg_hba.conf").write_text(rules + "host all postgres 127.0.0.0/8 trust\n")
        give_to_database(shutil.copy(self.tls / "certificate.pem", self.data / "server.crt"))
        give_to_database(shutil.copy(self.tls / "key.pem", self.data / "server.key"))
        with (self.data / "postgresql.conf").open("a") as file:
            file.write("ssl = on\n")
        return self


class Web(http.server.BaseHTTPRequestHandler):
    """Serves the MTA-STS policy, and receives webhooks."""

    def do_GET(self):
        self.server.before_policy()
        policy = b"version: STSv1\r\nmode: enforce\r\nmx: mx.example.net\r\nmax_age: 86400\r\n"
        # Python closes TLS without an alert, so a body without a length would count as truncated.
        header = b"HTTP/1.0 200 OK\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n\r\n" % len(policy)
        self.wfile.write(header + policy)

    def do_POST(self):
        self.server.changes += json.loads(self.rfile.read(int(self.headers["Content-Length"])))["changes"]
        self.wfile.write(b"HTTP/1.0 204 No Content\r\n\r\n")


def start_postgresql(stack, folder, tls):
    primary, standby = stack.enter_context(Database(tls)), stack.push(PostgreSQL())
    primary.sql("CREATE DATABASE holdfast OWNER holdfast")
    primary.set("synchronous_standby_names", "standby")
    standby.follow(primary)
    (folder / "postgresql.password").write_text(SECRET + "\n")
    return primary


def start_cassandra(stack, folder, _tls):
    """Also starts OpenSearch and RabbitMQ. The stores' users are those of docs/guides/cluster.md."""
    settings = {"authenticator": "PasswordAuthenticator", "authorizer": "CassandraAuthorizer"}
    settings |= {"rpc_address": "0.0.0.0", "broadcast_rpc_address": OUTSIDE}
    options = [f"-Dcassandra.settings.{name}={value}" for name, value in settings.items()]
    options += ["-Dcassandra.config.allow_system_properties=true", "-Dcassandra.superuser_setup_delay_ms=0"]
    for script in ("cassandra/cluster", "opensearch/server", "rabbitmq/server"):
        stack.callback(engines.run, script, "down", "--wipe")
        engines.run(script, "up", "--fresh", environment={"HOLDFAST_CASSANDRA_JVM": " ".join(options)})
    engines.run("cassandra/cluster", "timeouts", "long")

    with Cluster([OUTSIDE], auth_provider=PlainTextAuthProvider("cassandra", "cassandra")) as cluster:
        session = cluster.connect()
        for statement in re.findall(r"^ +((?:CREATE ROLE|GRANT) .*;)$", CLUSTER_GUIDE.read_text(), re.MULTILINE):
            session.execute(statement.replace("…", SECRET))
    engines.run("rabbitmq/server", "ctl", 1, "add_user", "holdfast", SECRET)
    engines.run("rabbitmq/server", "ctl", 1, "set_permissions", "holdfast", ".*", ".*", ".*")
    for name in ("cassandra", "rabbitmq"):
        (folder / f"{name}.password").write_text(SECRET + "\n")

    checked(["sysctl", "net.ipv4.conf.guest.route_localnet=1"])
    checked(["nft", "--file", "-"], input=FORWARDED_PORTS)


def start_s3(stack, folder, tls):
    for bucket in ("example-backup", "example-mail"):
        (folder / "s3" / bucket).mkdir(parents=True)
    options = ["--port", f"{OUTSIDE}:{S3_PORT}", "--access", "backup", "--secret", S3_SECRET, "--keep-alive"]
    options += ["--cert", tls / "certificate.pem", "--key", tls / "key.pem"]
    stack.enter_context(running([GATEWAY, *options, "posix", folder / "s3"], folder / "s3.log"))
    for name in ("backup", "s3"):
        (folder / f"{name}.secret").write_text(S3_SECRET + "\n")


def start_web(stack, tls):
    web = stack.enter_context(http.server.ThreadingHTTPServer((OUTSIDE, 443), Web))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tls / "certificate.pem", tls / "key.pem")
    web.socket = context.wrap_socket(web.socket, server_side=True)
    web.changes, web.before_policy = [], lambda: None
    threading.Thread(target=web.serve_forever, daemon=True).start()
    stack.callback(web.shutdown)
    return web


@contextlib.contextmanager
def servers(folder, start_database):
    """Also writes the files of the Secret holdfast-stores into the folder. Call it within network()."""
    tls = certificates.make(folder / "example.net", "*.example.net")
    with contextlib.ExitStack() as stack:
        start_s3(stack, folder, tls)
        yield types.SimpleNamespace(
            tls=tls,
            database=start_database(stack, folder, tls),
            names=stack.enter_context(NameServer(RECORDS, at=(OUTSIDE, 53))),
            mx=stack.enter_context(Peer(OUTSIDE, 25, certificates=tls)),
            web=start_web(stack, tls),
        )


def issue(authority, folder, name):
    """Writes fullchain.pem and privkey.pem for a name such as DNS:mail.example.org."""
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 90"
    request += f" -subj /CN={name.partition(':')[2]} -addext subjectAltName={name} -addext basicConstraints=CA:FALSE"
    signer = ["-CA", authority / "ca.pem", "-CAkey", authority / "ca.key"]
    checked([*request.split(), *signer, "-keyout", "privkey.pem", "-out", "fullchain.pem"], cwd=folder)
