"""A client that connects while the server starts waits for its answer."""

import contextlib
import http.client

import pytest

from support.patience import until

# The order of the server's threads differs between starts.
STARTS = 5


def try_request(port, path):
    """The connection that has sent the request, or None while nothing listens."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=120)
    try:
        connection.connect()
    except ConnectionRefusedError:
        return None
    connection.request("GET", path)
    return connection


@pytest.mark.full
@pytest.mark.parametrize(
    ("listener", "setting", "path", "status"),
    [
        ("admin", "admin.listen", "/ready", 200),
        ("self_service", "admin.self_service_listen", "/", 200),
        ("jmap", "jmap.listen", "/.well-known/jmap", 401),
    ],
)
def test_an_http_request_during_the_start_is_answered(bare_server, listener, setting, path, status):
    port = bare_server.port(listener)
    bare_server.settings = {setting: f"127.0.0.1:{port}"}
    for _ in range(STARTS):
        bare_server.start(wait=False)
        with contextlib.closing(until(lambda: try_request(port, path), every=0.001)) as connection:
            assert connection.getresponse().status == status
        bare_server.stop()
