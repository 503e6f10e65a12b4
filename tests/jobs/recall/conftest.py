"""One provider for a file of tests, and two new tenants for each test."""

import pytest

from support.provider import Customer, running_provider

RULES = "- {name: hold, stage: data, if: {header: X-Hold}, then: {store: quarantine}}\n"


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    folder = tmp_path_factory.mktemp("provider")
    (folder / "rules.yaml").write_text(RULES)
    with running_provider(
        folder, {"rules.file": folder / "rules.yaml", "admin.users": "root@ranks.away.test"}
    ) as server:
        server.settings["lmtp.listen"] = f"127.0.0.1:{server.port('lmtp')}"
        server.settings["admin.self_service_listen"] = f"127.0.0.1:{server.port('self_service')}"
        yield server.restart()


@pytest.fixture
def shop(provider):
    return Customer(provider, "shop").join()


@pytest.fixture
def firm(provider):
    return Customer(provider, "firm").join()
