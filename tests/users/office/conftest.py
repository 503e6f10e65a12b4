"""One server with small limits. Its relay never answers, so mail stays queued."""

import pytest

from support.ruled import Ruled


@pytest.fixture(scope="package")
def office(tmp_path_factory):
    settings = {
        "auth.failure_delay": "0",
        "auth.failure_window": "1 d",
        "auth.failures_per_name": 3,
        "auth.failures_per_address": 5,
        "auth.failures_per_user": 7,
        "dkim.key_for_new_domains": "no",
        "outbound.enabled": "yes",
        "outbound.relay": "127.0.0.1:9",
        "outbound.forward_factor": 2,
        "smtp.mx_checks": "no",
    }
    with Ruled(tmp_path_factory.mktemp("office"), settings) as server:
        server.settings["admin.listen"] = f"127.0.0.1:{server.port('admin')}"
        yield server.begin()
