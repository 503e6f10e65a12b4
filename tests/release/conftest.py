"""Fresh Debian systems."""

import shutil

import pytest

from support.debian import Debian, loopback_only
from support.on_demand import unpacked
from support.packages import packages_of


@pytest.fixture(scope="session", params=["bookworm", "trixie"])
def fresh(request, tmp_path_factory):
    # The tests start it where it cannot be downloaded.
    unpacked("nsd")
    with loopback_only() as network:
        made = Debian(tmp_path_factory.mktemp("debian") / request.param, network)
        made.bootstrap(request.param)
        yield made
    shutil.rmtree(made.root)


@pytest.fixture
def system(fresh, tmp_path):
    """It has the packages of the last commit in /root, also as holdfast.deb and holdfast-sendmail.deb."""
    copy = fresh.copy(tmp_path / "system")
    for name, package in packages_of(fresh, "HEAD").items():
        shutil.copy(package, copy.path("/root"))
        shutil.copy(package, copy.path(f"/root/{name}.deb"))
    yield copy
    shutil.rmtree(copy.root)
