"""`remote` is the server that mail is relayed to. `start(settings)` starts a Holdfast that sends to it."""

import pytest

from support.sending import sending_to
from support.smtp_peer import Remote


@pytest.fixture
def remote():
    with Remote() as running:
        yield running


@pytest.fixture
def start(bare_server, remote):
    def start_with(settings=None):
        bare_server.settings = sending_to(remote, **(settings or {}))
        bare_server.start()
        bare_server.add_domain("example.org")
        bare_server.add_user("alice@example.org")
        bare_server.add_user("bob@example.org")
        return bare_server

    return start_with
