"""A Cassandra node's certificate must match the name or address by which it is reached. No Cassandra is needed, because
the handshake decides whether the client sends anything."""

import concurrent.futures
import socket
import ssl

import pytest

from support import certificates
from support.patience import TIME_FACTOR

pytestmark = pytest.mark.embedded("it names an engine of its own")


def first_request(listener, context):
    connection, _ = listener.accept()
    try:
        with context.wrap_socket(connection, server_side=True) as protected:
            return protected.recv(1)
    except OSError:
        return b""
    finally:
        listener.close()


@pytest.fixture(scope="module")
def issued(tmp_path_factory):
    """For 127.0.0.1 and cassandra.example.org."""
    return certificates.make(tmp_path_factory.mktemp("issued"), "cassandra.example.org")


@pytest.mark.parametrize(
    ("host", "verifies", "is_trusted"),
    [("127.0.0.2", "yes", False), ("127.0.0.2", "no", True)],
)
def test_a_certificate_of_a_trusted_authority_must_name_the_node(bare_server, issued, host, verifies, is_trusted):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(issued / "certificate.pem", issued / "key.pem")
    listener = socket.create_server((host.replace("localhost", "127.0.0.1"), 0))
    listener.settimeout(20 * TIME_FACTOR)
    bare_server.settings = {
        "engine.kind": "cassandra",
        "cassandra.contact_points": f"{host}:{listener.getsockname()[1]}",
        "consistency.data_centre": "dc1",
        "cassandra.tls": "yes",
        "cassandra.tls_ca": issued / "ca.pem",
        "cassandra.tls_verify_host": verifies,
    }
    bare_server.write_configuration()

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        received = pool.submit(first_request, listener, context)
        said = bare_server.ctl("--config", bare_server.config, "schema", "create", check=False).stderr
    assert bool(received.result()) == is_trusted, said
