"""One provider for a file of tests, and two new tenants for each test."""

import pytest

from support.provider import Customer, running_provider


@pytest.fixture(scope="module")
def shared_provider(tmp_path_factory):
    with running_provider(tmp_path_factory.mktemp("provider")) as server:
        yield server


@pytest.fixture
def provider(shared_provider):
    shared_provider.receiver.script.clear()
    return shared_provider


@pytest.fixture
def shop(provider):
    return Customer(provider, "shop").join()


@pytest.fixture
def firm(provider):
    return Customer(provider, "firm").join()
