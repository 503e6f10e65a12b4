"""One office whose relay never answers, so that outgoing mail stays queued."""

import itertools

import pytest

from support.ruled import Ruled

RULES = "- {name: held, stage: data, if: {header: X-Hold}, then: {store: quarantine}}\n"
numbers = itertools.count()


@pytest.fixture(scope="package")
def office(tmp_path_factory):
    settings = {
        "admin.users": "boss@example.org",
        "auth.administrators": "master@example.org",
        "auth.failure_delay": "0",
        "admin.failure_delay": "1 ms",
        "dkim.key_for_new_domains": "no",
        "outbound.enabled": "yes",
        "outbound.relay": "127.0.0.1:9",
        "smtp.mx_checks": "no",
    }
    with Ruled(tmp_path_factory.mktemp("office"), settings, RULES) as server:
        server.settings["admin.listen"] = f"127.0.0.1:{server.port('admin')}"
        server.settings["admin.self_service_listen"] = f"127.0.0.1:{server.port('self_service')}"
        yield server.begin()


@pytest.fixture
def alias(office):
    def make(*targets):
        address = f"alias{next(numbers)}@example.org"
        office.ctl("alias", "set", address, *targets)
        return address

    return make
