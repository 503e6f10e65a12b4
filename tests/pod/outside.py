"""What the pods find outside the cluster: the stores of postgresql-values.yaml, DNS, and the servers of example.net."""

import contextlib
import http.server
import json
import os
import pathlib
import shutil
import ssl
import threading
import types

from pod.node import BALANCER, OUTSIDE, PODS, running
from support import certificates
from support.debian import checked
from support.name_server import NameServer, txt
from support.on_demand import ROOT
from support.postgresql import SECRET, PostgreSQL, give_to_database
from support.smtp_peer import Peer

GATEWAY = pathlib.Path(os.environ.get("HOLDFAST_ENGINES", ROOT / "build-engines")) / "s3-versitygw/bin/versitygw"
S3_PORT, S3_SECRET = 9000, "backup-secret"
RECORDS = [
    f"postgresql-rw.stores.svc.cluster.local. A {OUTSIDE}",
    f"mail.example.org. A {BALANCER}",
    *(f"{name}.example.net. A {OUTSIDE}" for name in ("s3", "mx", "mta-sts", "hooks")),
    "example.com. MX 10 mx.example.net.",
    "example.net. MX 10 mx.example.net.",
    "example.net. TXT " + txt(f"v=spf1 ip4:{OUTSIDE} -all"),
    "_mta-sts.example.net. TXT " + txt("v=STSv1; id=1"),
]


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


def start_stores(stack, folder, tls):
    primary, standby = stack.enter_context(Database(tls)), stack.push(PostgreSQL())
    primary.sql("CREATE DATABASE holdfast OWNER holdfast")
    primary.set("synchronous_standby_names", "standby")
    standby.follow(primary)
    (folder / "postgresql.password").write_text(SECRET + "\n")

    (folder / "s3/example-backup").mkdir(parents=True)
    options = ["--port", f"{OUTSIDE}:{S3_PORT}", "--access", "backup", "--secret", S3_SECRET, "--keep-alive"]
    options += ["--cert", tls / "certificate.pem", "--key", tls / "key.pem"]
    stack.enter_context(running([GATEWAY, *options, "posix", folder / "s3"], folder / "s3.log"))
    (folder / "backup.secret").write_text(S3_SECRET + "\n")
    return primary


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
def servers(folder):
    """Also writes the files of the Secret holdfast-stores into the folder. Call it within network()."""
    tls = certificates.make(folder / "example.net", "*.example.net")
    with contextlib.ExitStack() as stack:
        yield types.SimpleNamespace(
            tls=tls,
            database=start_stores(stack, folder, tls),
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
