"""Health reports a service that refuses new connections, and a new password or CA ends that without a restart."""

import base64
import http.server
import shutil
import socket
import ssl
import threading
import time

import pytest

from support import certificates
from support.findings import findings, wait_for_finding, wait_until_healthy
from support.milter import Milter
from support.nodes import nodes_over
from support.patience import until
from support.postgresql import PostgreSQL, connection_to
from support.ruled import Redis
from support.slapd import READER, Slapd, login, serving

QUICK = {"health.probe_interval": "100 ms"}


def rotate(server, file, reason):
    """The service has got the password "second" already."""
    wait_for_finding(server, reason)
    server.ctl("ready")
    file.write_text("second\n")
    server.reload()
    wait_until_healthy(server)


def test_postgresql(tmp_path):
    with (
        PostgreSQL() as database,
        database.keyspace() as name,
        nodes_over(tmp_path, database, name, 1, **QUICK) as nodes,
    ):
        [server] = nodes.servers
        database.sql("ALTER ROLE holdfast PASSWORD 'second'")
        rotate(server, database.password_file, "authentication failed")

        # The outage has the reason too.
        database.sql("ALTER ROLE holdfast PASSWORD 'third'")
        database.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'holdfast'")
        until(lambda: server.ctl("ready", check=False).returncode)
        wait_for_finding(server, "authentication failed")
        database.sql("ALTER ROLE holdfast PASSWORD 'second'")
        wait_until_healthy(server)

        # PostgreSQL gives this reason only after it has accepted the password.
        database.password_file.write_text("")
        database.sql("ALTER ROLE holdfast NOLOGIN")
        wait_for_finding(server, "not permitted to log in")


@pytest.mark.full
def test_postgresql_at_the_connection_limit_of_the_role(tmp_path):
    def refusals():
        return (database.folder / "log").read_text().count("too many connections for role")

    with (
        PostgreSQL() as database,
        database.keyspace() as name,
        nodes_over(tmp_path, database, name, 1, **QUICK) as nodes,
    ):
        [server] = nodes.servers
        database.sql("ALTER ROLE holdfast CONNECTION LIMIT 1")
        until(lambda: refusals() > 5)
        assert not findings(server)

        database.sql("ALTER ROLE holdfast PASSWORD 'second'")
        wait_for_finding(server, "authentication failed")


def test_postgresql_keeps_its_last_valid_ca(tmp_path, authorities):
    old, new = authorities
    trusted = shutil.copy(old / "ca.pem", tmp_path / "ca.pem")
    with PostgreSQL() as database, database.keyspace() as name:
        database.present(old)
        connection = f"{connection_to(name, database)}?sslmode=verify-ca&sslrootcert={trusted}"
        with nodes_over(tmp_path, database, name, 1, postgresql__connection=connection, **QUICK) as nodes:
            [server] = nodes.servers
            trusted.write_text(trusted.read_text()[:500])
            assert "file-not-reloaded" in server.reload()
            wait_for_finding(server, "ca.pem must be a readable file")

            # PostgreSQL gives this reason only after the handshake.
            database.sql("ALTER ROLE holdfast NOLOGIN")
            wait_for_finding(server, "not permitted to log in")
            database.sql("ALTER ROLE holdfast LOGIN")

            database.present(new)
            wait_for_finding(server, "certificate verify failed")
            shutil.copy(new / "ca.pem", trusted)
            server.reload()
            wait_until_healthy(server)


def test_each_milter_is_probed_without_a_message(bare_server):
    with Milter() as first, Milter() as second:
        bare_server.settings = QUICK | {"milter.servers": f"{first.address}, {second.address}"}
        second.version = 1
        wait_for_finding(bare_server.start(), f"milter {second.address}: unsupported protocol version 1")
        bare_server.ctl("ready")

        second.version = 6
        wait_until_healthy(bare_server)
        assert not first.commands() and not second.commands()


def test_rabbitmq_gets_the_last_valid_client_certificate(bare_server, tmp_path, authorities):
    old, new = authorities
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(old / "certificate.pem", old / "key.pem")
    tls.load_verify_locations(cadata=(old / "ca.pem").read_text() + (new / "ca.pem").read_text())
    tls.verify_mode = ssl.CERT_REQUIRED
    certificate, key = (shutil.copy(old / name, tmp_path / f"bus-{name}") for name in ("certificate.pem", "key.pem"))

    def presents(authority):
        """Earlier connections may have read the files before their change."""
        for _ in range(4):
            with listener.accept()[0] as link:
                presented = link.getpeercert(binary_form=True)
        return ssl.DER_cert_to_PEM_cert(presented) == (authority / "certificate.pem").read_text()

    with tls.wrap_socket(socket.create_server(("127.0.0.1", 0)), server_side=True) as listener:
        listener.settimeout(30)
        bare_server.settings = QUICK | {"bus.hosts": f"127.0.0.1:{listener.getsockname()[1]}", "bus.timeout": "60 s"}
        bare_server.settings |= {"bus.tls": "yes", "bus.tls_ca": old / "ca.pem"}
        bare_server.settings |= {"bus.tls_certificate": certificate, "bus.tls_key": key}
        bare_server.start()
        assert presents(old)

        for text in "", (new / "certificate.pem").read_text():
            certificate.write_text(text)
            assert presents(old)
        wait_for_finding(bare_server, "old client certificate")

        shutil.copy(new / "key.pem", key)
        assert presents(new) and "old client certificate" not in str(findings(bare_server))


def test_redis(bare_server, tmp_path):
    file = tmp_path / "password"
    file.write_text("first\n")
    with Redis(tmp_path, "first") as redis, socket.create_connection(("127.0.0.1", redis.port)) as link:
        bare_server.settings = QUICK | {"redis.address": f"127.0.0.1:{redis.port}", "redis.password_file": file}
        bare_server.start()
        link.sendall(b"AUTH first\r\nCONFIG SET requirepass second\r\n")
        rotate(bare_server, file, "WRONGPASS")


def test_ldap_gets_a_refused_password_only_once(tmp_path):
    with Slapd(tmp_path / "slapd") as slapd, serving(tmp_path, slapd, QUICK) as server:
        user, _ = slapd.user()
        assert login(server, user) == "OK"
        slapd.replace(READER, userPassword="second")
        wait_for_finding(server, "Invalid credentials")
        assert login(server, user) == "OK"

        # Another attempt would now succeed.
        slapd.replace(READER, userPassword="reader secret")
        time.sleep(1)  # ten probes
        assert "Invalid credentials" in str(findings(server))
        server.reload()
        wait_until_healthy(server)

        slapd.replace(READER, userPassword="second")
        rotate(server, slapd.folder / "password", "Invalid credentials")


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def serve(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        basic = base64.b64decode(self.headers.get("Authorization", "")[6:]).decode().partition(":")[2]
        is_right = self.headers.get("Password", basic) == self.server.password
        self.server.accepted += is_right
        body = b'{"active": false}'
        self.send_response(401 if not is_right else 200 if self.path in ("/auth", "/introspect") else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = serve  # noqa: N815

    def log_message(self, *_):
        pass


@pytest.fixture(scope="module")
def authorities(tmp_path_factory):
    return [certificates.make(tmp_path_factory.mktemp("ca"), "service.example") for _ in range(2)]


@pytest.fixture
def service(authorities):
    """An HTTPS service that keeps its connections open."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as made:
        made.password, made.accepted, made.tls = "first", 0, ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        made.tls.load_cert_chain(authorities[0] / "certificate.pem", authorities[0] / "key.pem")
        made.socket = made.tls.wrap_socket(made.socket, server_side=True)
        threading.Thread(target=made.serve_forever, args=(0.02,), daemon=True).start()
        yield made
        made.shutdown()


@pytest.mark.parametrize("name", ["opensearch", "oidc", "rspamd"])
def test_an_https_service(bare_server, tmp_path, service, authorities, name):
    old, new = authorities
    url, file, trusted = f"https://127.0.0.1:{service.server_port}", tmp_path / "password", tmp_path / "ca.pem"
    file.write_text("first\n")
    shutil.copy(old / "ca.pem", trusted)
    client = {"validation": "introspection", "client_id": "mail", "client_secret_file": file, "audience": "mail"}
    settings = {
        "opensearch": {"hosts": url, "user": "mail", "password_file": file},
        "oidc": {"issuer": url, "introspection_url": f"{url}/introspect", **client},
        "rspamd": {"learn_url": url, "password_file": file},
    }[name] | {"ca_file": trusted}
    bare_server.settings = QUICK | {f"{name}.{key}": value for key, value in settings.items()}
    if name == "opensearch":
        bare_server.settings["search.index"] = name
    bare_server.start()
    until(lambda: service.accepted)

    service.password = "second"
    rotate(bare_server, file, "status 401")

    service.tls.load_cert_chain(new / "certificate.pem", new / "key.pem")
    wait_for_finding(bare_server, "certificate problem")
    shutil.copy(new / "ca.pem", trusted)
    wait_until_healthy(bare_server)

    file.write_text("")
    trusted.write_text(trusted.read_text()[:500])
    bare_server.reload()
    before = service.accepted
    until(lambda: service.accepted > before + 1)
