"""A receiver with DNS, an MTA-STS policy and TLS, so that mail to it needs each kind of child."""

import http.server
import ssl
import subprocess
import threading

import pytest

from support import certificates
from support.name_server import NameServer, txt
from support.sending import QUICK_RETRIES
from support.server import Server
from support.smtp_peer import Peer
from support.transport import Client

MX = "mx.example.net"
RECORDS = [f"example.net. MX 10 {MX}.", f"{MX}. A 127.0.0.1"]
STS = ["mta-sts.example.net. A 127.0.0.1", "_mta-sts.example.net. TXT " + txt("v=STSv1; id=1")]


class Policy(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.before_reply()
        policy = f"version: STSv1\r\nmode: enforce\r\nmx: {MX}\r\nmax_age: 86400\r\n"
        self.wfile.write(f"HTTP/1.0 {self.server.head}\r\n\r\n{policy}".encode())


@pytest.fixture(scope="module")
def good(tmp_path_factory):
    folder = certificates.make(tmp_path_factory.mktemp("good"), MX)
    (folder / "names").write_text(f"subjectAltName = DNS:{MX}, DNS:mta-sts.example.net\n")
    command = "openssl x509 -req -in request.pem -CA ca.pem -CAkey ca.key -out certificate.pem -days 2 -extfile names"
    subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)
    return folder


@pytest.fixture
def names():
    with NameServer(RECORDS) as server:
        yield server


@pytest.fixture
def peer(good):
    with Peer(certificates=good) as made:
        yield made


@pytest.fixture
def web(good, names):
    names.add(*STS)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Policy) as server:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(good / "certificate.pem", good / "key.pem")
        server.socket = context.wrap_socket(server.socket, server_side=True)
        server.before_reply = lambda: None
        server.head = "200 OK\r\nContent-Type: text/plain"
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def client(tmp_path, names, peer, good):
    with Client(tmp_path, names, mx_port=peer.port, ca_file=good / "ca.pem", command_timeout="3 s") as made:
        yield made


@pytest.fixture
def site(tmp_path, names, peer, good, web):
    """A server that is not started, whose mail to example.net needs DNS, HTTPS and verified TLS."""
    outbound = {"enabled": "yes", "mx_port": peer.port, "ca_file": good / "ca.pem"}
    outbound |= {"mta_sts_port": web.server_port, "mta_sts_allow_private": "yes"}
    settings = names.settings() | QUICK_RETRIES | {f"outbound.{name}": value for name, value in outbound.items()}
    with Server(tmp_path, settings) as server:
        yield server
