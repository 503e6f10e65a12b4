"""The guide's procedures for Cassandra, on one ring with three replicas."""

import contextlib

import pytest

from support.findings import findings, wait_for_finding
from support.patience import until
from upkeep.guide import procedure, under_load
from upkeep.ring import Host, Ring

pytestmark = [pytest.mark.soak, pytest.mark.timeout(3600)]


def wait_until_gone(ring, words):
    until(lambda: not any(words in str(findings(server)) for server in ring.servers), every=2)


@pytest.fixture(scope="module")
def ring(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        made = Ring(stack, tmp_path_factory.mktemp("ring"), 3)
        wait_for_finding(made.servers[0], "'NetworkTopologyStrategy', 'dc1': 3};")
        with procedure("Replicating the roles") as step:
            for _ in range(2):
                step(made.hosts[0])
                step(*made.hosts)
        wait_until_gone(made, "system_auth")
        yield made
        for server in made.servers:
            server.stop()
            server.check_log()


def lose(ring, dead):
    dead.kill()
    until(lambda: not any(host.sees(dead) for host in ring.running), every=1)


def repair_as_health_asks(ring, step):
    for server in ring.servers:
        wait_for_finding(server, "stop no host until then")
    step(*ring.running)
    wait_until_gone(ring, "repair")


def test_a_new_password_and_a_rolling_restart(ring, tmp_path):
    def work():
        with procedure("Changing a password") as step:
            ring.running[0].type("ALTER ROLE holdfast WITH PASSWORD = 'second'")
            wait_for_finding(ring.servers[0], "password are incorrect")
            ring.password_file.write_text("second\n")
            step(*ring.servers)
        for host in ring.running:
            with procedure("A rolling restart") as step:
                step(host)
                step(host)
            wait_until_gone(ring, f"{host.address}:")

    under_load(ring.servers, tmp_path, work)


def test_replacing_a_host(ring, tmp_path):
    def work():
        dead, new = ring.running[-1], Host(ring)
        lose(ring, dead)
        with procedure("Replacing a host", {"OLD-ADDRESS": dead.address}) as step:
            step(new)
            step(new)
            repair_as_health_asks(ring, step)

    under_load(ring.servers, tmp_path, work)
