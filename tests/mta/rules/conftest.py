"""Servers that the tests of a module share: `plain`, `receiving`, which cannot send, and `sending`, with a relay."""

import pytest

from support.ruled import Ruled
from support.sending import QUICK_RETRIES, sending_to
from support.smtp_peer import Remote


@pytest.fixture(scope="module")
def plain(tmp_path_factory):
    with Ruled(tmp_path_factory.mktemp("plain")) as server:
        yield server.begin()


@pytest.fixture(scope="module")
def receiving(tmp_path_factory):
    with Ruled(tmp_path_factory.mktemp("receiving"), {"outbound.enabled": "no"}) as server:
        yield server.begin()


@pytest.fixture(scope="module")
def sending(tmp_path_factory):
    folder = tmp_path_factory.mktemp("sending")
    with Remote() as remote, Remote() as gateway:
        (folder / "routes.yaml").write_text(f"- {{name: gateway, relay: '{gateway.address}', rules_only: yes}}\n")
        settings = sending_to(remote, **QUICK_RETRIES, **{"outbound.routes_file": folder / "routes.yaml"})
        with Ruled(folder, settings) as server:
            server.remote, server.gateway = remote, gateway
            yield server.begin()
