"""Without TLS, no protocol takes a password from another machine. A proxy says where the client is."""

import contextlib
import http.client

import pytest

from support.jmap import basic
from support.logins import WAYS, Client, login_server
from support.server import PASSWORD

ALICE = "alice@example.org"
NEAR, FAR = "127.0.0.1", "203.0.113.7"
WEB_SERVER = "127.0.0.2"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    settings = {"net.proxies": NEAR, "net.web_servers": WEB_SERVER, "admin.users": ALICE}
    with login_server(tmp_path_factory.mktemp("clear"), settings) as server:
        server.add_user(ALICE)
        server.settings["admin.self_service_listen"] = f"127.0.0.1:{server.port('self_service')}"
        yield server.restart()


@pytest.mark.parametrize(("protocol", "way"), WAYS)
def test_mail_protocols(node, protocol, way):
    with Client(node, protocol, proxy_for=NEAR) as client:
        assert client.log_in(way, ALICE) == "ok"
    with Client(node, protocol, proxy_for=FAR) as client:
        assert client.log_in(way, ALICE) != "ok" and not client.challenges


def test_smtp_says_that_tls_is_missing(node):
    with Client(node, "submission", proxy_for=FAR) as client:
        assert client.say("AUTH login").startswith("504 5.5.4 This mechanism requires TLS")
        assert client.say("AUTH NTLM").startswith("504 5.5.4 unsupported")


@pytest.mark.parametrize(
    ("listener", "path"), [("jmap", "/jmap/session"), ("self_service", "/v1/caller"), ("admin", "/v1/caller")]
)
def test_http(node, listener, path):
    def is_refused(peer):
        connection = http.client.HTTPConnection(NEAR, node.port(listener), source_address=(WEB_SERVER, 0))
        with contextlib.closing(connection):
            connection.request("GET", path, headers={"Authorization": basic(ALICE, PASSWORD), "X-Forwarded-For": peer})
            response = connection.getresponse()
            return b"requires HTTPS" in response.read() and response.status == 403

    assert is_refused(FAR) and not is_refused(NEAR)
