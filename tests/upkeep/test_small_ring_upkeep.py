"""The guide's procedures for Cassandra that need only one host in each data centre."""

import contextlib

import pytest

from support.backups import ALICE, back_up, refusal_of_run
from support.centres import home_of, status, wait_for_status
from support.patience import until
from upkeep.guide import procedure, under_load
from upkeep.ring import MAIL, Host, Ring, inbox, is_deferred

pytestmark = [pytest.mark.soak, pytest.mark.timeout(3600)]
REPLICATE_ROLES = "ALTER KEYSPACE system_auth WITH replication = {'class': 'NetworkTopologyStrategy', %s}"
BOTH = {"cassandra.replication": "dc1=1, dc2=1", "consistency.preset": "multi-dc"}


@pytest.fixture
def ring(tmp_path):
    with contextlib.ExitStack() as stack:
        made = Ring(stack, tmp_path, 1)
        made.hosts[0].type(REPLICATE_ROLES % "'dc1': 1")
        yield made


def batches(server):
    """A single site saves an account's progress with its next change, and needs no commit for that."""

    def commits_at_rest():
        until(lambda: not server.settle().metric("projection_accounts_owed"), every=1)
        return server.metric("commit_changes_total")

    before = commits_at_rest()
    server.deliver(MAIL)
    return commits_at_rest() == before + 1


def assert_not_admitted(server):
    wait_for_status(server, "dc2", state="returned")
    assert server.ctl("dc", "drain", "dc1", "--to", "dc2", check=False).returncode
    assert not status(server)["dc1"]["draining"]


def add_data_centre(ring, step, old, new):
    """Returns its nodes."""
    new.start()
    step(old)
    step(new)
    for server in ring.servers:
        server.settings |= BOTH
    step(ring.servers[0])
    step(*ring.servers)
    assert_not_admitted(ring.servers[0])

    nodes = [ring.node(name) for name in ("third", "fourth")]
    for node in nodes:
        node.settings |= BOTH | {"consistency.data_centre": "dc2", "cassandra.contact_points": new.address}
    # A node that starts too early must not take the empty replica for the truth.
    assert inbox(nodes[0].start(), ALICE) == inbox(ring.servers[0], ALICE)
    nodes[0].stop()

    step(new)
    step(new)
    step(ring.servers[0])
    step(*nodes)
    return nodes


def retire_data_centre(ring, step, old, new, nodes):
    step(ring.servers[0])
    wait_for_status(nodes[0], "dc1", draining=True)
    wait_for_status(nodes[0], "dc2", reconciled=True)
    assert home_of(nodes[0], ALICE) == "dc2"

    retired, ring.servers[:] = list(ring.servers), nodes
    until(lambda: not any(server.ctl_json("uncertain", "list")["uncertain"] for server in retired), every=1)
    step(*retired)
    step(new)
    step(new)
    for node in nodes:
        node.settings |= {"cassandra.replication": "dc2=1", "consistency.preset": "single-dc"}
    step(*nodes)
    assert "--take-over" in refusal_of_run(nodes[0])
    step(nodes[0])

    new.type("CREATE ROLE operator WITH SUPERUSER = true AND LOGIN = true AND PASSWORD = 'cassandra'")
    ring.superuser = "operator"
    step(old)
    step(old)
    step(new)


def test_moving_to_a_new_data_centre(ring, tmp_path):
    ring.set_up()
    ring.servers[0].add_user(ALICE)
    ring.servers[0].deliver(MAIL)
    back_up(ring.servers[0])
    before = inbox(ring.servers[0], ALICE)

    def work():
        old, new = ring.hosts[0], Host(ring, "dc2", auto_bootstrap=False)
        with procedure("Moving to a new data centre", {"': 3": "': 1"}) as step:
            nodes = add_data_centre(ring, step, old, new)
            retire_data_centre(ring, step, old, new, nodes)

    under_load("Cassandra: moving to a new data centre", ring.servers, tmp_path, work)
    assert inbox(ring.servers[0].restart(), ALICE) == before
    until(lambda: batches(ring.servers[0]))


def test_an_outage_by_a_refused_password_says_so(ring):
    ring.set_up()
    [host] = ring.hosts
    host.type("ALTER ROLE holdfast WITH PASSWORD = 'second'")
    host.stop()
    host.start()
    ring.wait_for_finding(f"mail and logins fail; {host.address}:9042 refuses this node")

    ring.password_file.write_text("second\n")
    for server in ring.servers:
        server.reload()
    ring.wait_until_gone("mail and logins fail")


def test_accepting_the_loss_of_an_account_that_has_gone_back(ring):
    ring.set_up()
    [host], (first, second) = ring.hosts, ring.servers
    first.add_user(ALICE)
    first.deliver(MAIL)
    host.type("nodetool snapshot -t early")
    for server in ring.servers:
        server.deliver(MAIL)
    before, shown = inbox(first, ALICE)

    host.stop()
    host.restore("early")
    host.start()
    ring.wait_until_gone(f"{host.address}:")
    for server in ring.servers:
        assert is_deferred(server, ALICE)
    ring.wait_for_finding(f"such as {ALICE}")
    for command in "check", "repair":
        done = first.ctl(command, check=False)
        assert done.returncode == 1 and "lacks changes" in done.stdout

    with procedure("Accounts that have gone back", {"ADDRESS": ALICE}) as step:
        step(host)
        step(first)
    ring.wait_until_gone("lack changes")
    second.deliver(MAIL)
    validity, uids = inbox(first, ALICE)
    # The lost messages may stay listed.
    assert validity > before and uids[0] == shown[0] and set(uids[:-1]) <= set(shown) and uids[-1] > shown[-1]
