"""`start(settings)` starts a server with alice and bob that serves ManageSieve and relays to `remote`."""

import pytest

from support.sending import sending_to
from support.sieve import listening
from support.smtp_peer import Remote


@pytest.fixture
def remote():
    with Remote() as running:
        yield running


@pytest.fixture
def start(bare_server, remote):
    def start_with(settings=None):
        bare_server.settings = sending_to(remote, **listening(bare_server)) | (settings or {})
        bare_server.start()
        bare_server.add_domain("example.org")
        bare_server.add_user("alice@example.org")
        bare_server.add_user("bob@example.org")
        return bare_server

    yield start_with
    assert not bare_server.log.exists() or bare_server.alarms() == []
