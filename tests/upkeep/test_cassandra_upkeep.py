"""The guide's procedures for Cassandra, on one ring with three replicas. Each test leaves three hosts running."""

import contextlib
import imaplib
import json
import re
import shutil
import time

import pytest

from support import certificates, control
from support.backups import back_up, refusal_of_run
from support.findings import wait_for_finding
from support.patience import until
from upkeep.guide import changing_the_ca, procedure, under_load
from upkeep.ring import MAIL, Host, Ring, Together, inbox, is_deferred, token_at

pytestmark = [pytest.mark.soak, pytest.mark.timeout(3600)]
ASKS_FOR_REPAIR = "stop no host until then"


def replicate_roles(ring, printed_by_init):
    statement = "ALTER KEYSPACE system_auth WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 3};"
    assert statement in printed_by_init
    wait_for_finding(ring.servers[0], statement)
    with procedure("Replicating the roles") as step:
        for _ in range(2):
            step(ring.hosts[0])
            step(*ring.hosts)
    ring.wait_until_gone("system_auth")


@pytest.fixture(scope="module")
def ring(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        made = Ring(stack, tmp_path_factory.mktemp("ring"), 3)
        replicate_roles(made, made.set_up())
        yield made


def add_users(ring, count):
    users = [f"user-{time.time_ns()}-{number}@example.org" for number in range(count)]
    for user in users:
        ring.servers[0].add_user(user)
    return users


def deliver_to_each(server, users):
    for user in users:
        server.deliver(MAIL, user)


def lose(ring, dead):
    dead.kill()
    until(lambda: not any(host.sees(dead) for host in ring.running), every=1)


def repair_as_health_asks(ring, step):
    ring.wait_for_finding(ASKS_FOR_REPAIR)
    step(*ring.running)
    ring.wait_until_gone("nodetool repair")
    ring.update_contact_points()


def add_host(ring, token):
    """The tests choose tokens that leave each range at least a quarter of the ring; a random one can leave far less."""
    others, new = ring.running, Host(ring, initial_token=token)
    with procedure("Adding a host") as step:
        step(new)
        step(*others)


def replace(ring, dead):
    new = Host(ring)
    with procedure("Replacing a host", {"OLD-ADDRESS": dead.address}) as step:
        step(new)
        step(new)
        repair_as_health_asks(ring, step)


def test_a_new_password_and_ca_with_a_rolling_restart(ring, tmp_path):
    def work():
        with procedure("Changing a password") as step:
            ring.running[0].type("ALTER ROLE holdfast WITH PASSWORD = 'second'")
            ring.wait_for_finding("password are incorrect")
            ring.password_file.write_text("second\n")
            step(*ring.servers)

        ring.authority = certificates.make(tmp_path / "new", "db.example")
        with changing_the_ca(ring.servers, ring.trusted, ring.authority):
            for host in ring.running:
                with procedure("A rolling restart") as step:
                    step(host)
                    ring.wait_for_finding(f"{host.address}:")
                    ring.servers[0].deliver(MAIL, user)
                    step(host)
                ring.wait_until_gone(f"{host.address}:")

    [user] = add_users(ring, 1)
    under_load("Cassandra: a new password and CA, with a rolling restart", ring.servers, tmp_path, work)
    ring.wait_until_gone("new connections")


def test_adding_a_host_and_decommissioning_the_contact_point(ring, tmp_path):
    leaving, server = ring.running[0], ring.servers[1]
    server.settings["cassandra.contact_points"] = leaving.address
    server.restart()

    def work():
        add_host(ring, token_at(1, of=6))
        with procedure("Decommissioning a host") as step:
            step(leaving)
            step(leaving)
            repair_as_health_asks(ring, step)
        wait_for_finding(server, "this node could not restart")
        server.restart()

    under_load("Cassandra: adding a host, and decommissioning another", ring.servers, tmp_path, work)


def test_removing_a_dead_host(ring, tmp_path):
    def work():
        add_host(ring, token_at(11, of=12))
        dead = ring.running[0]
        with procedure("Removing a dead host", {"HOST-ID": dead.id()}) as step:
            lose(ring, dead)
            step(ring.running[0])
            repair_as_health_asks(ring, step)

    under_load("Cassandra: adding a host, and removing a dead one", ring.servers, tmp_path, work)


def backdate_absence(ring, host_id, days):
    """The nodes' clocks must stay with Cassandra's, so this changes their records instead."""
    absent, since = re.compile(rf"{host_id} [1-9]\d*"), int(time.time()) - days * 86400
    for server in ring.servers:
        path = server.data / "CASSANDRA_ABSENCES"
        until(lambda path=path: absent.search(path.read_text()))
        path.write_text(absent.sub(f"{host_id} {since}", path.read_text()))


def test_replacing_a_host_with_an_old_and_then_an_empty_disk(ring, tmp_path):
    [user], old, first = add_users(ring, 1), ring.running[0], ring.servers[0]
    url, host_id = f"/v1/users/{user}/app-passwords", old.id()
    revoked = json.loads(control.succeed(first.data, "POST", url, {"name": "phone"}))
    first.imap(user, revoked["password"]).logout()

    def work():
        old.stop()
        control.succeed(first.data, "DELETE", f"{url}/{revoked['id']}")
        backdate_absence(ring, host_id, days=5)
        ring.wait_for_finding("after which it must be replaced")
        backdate_absence(ring, host_id, days=11)
        ring.wait_for_finding("do not start it")

        old.start()
        ring.wait_for_finding("stop it now, run no repair")
        ring.wait_until_gone("nodetool repair")
        with procedure("A host with an empty or old disk") as step:
            step(old)
            shutil.rmtree(old.folder / "disk")
            with pytest.raises(AssertionError, match="already exists"):
                old.start()
            replace(ring, old)
        ring.wait_until_gone("gc_grace_seconds")

    under_load("Cassandra: replacing a host with an old or empty disk", ring.servers, tmp_path, work)
    with pytest.raises(imaplib.IMAP4.error, match="AUTHENTICATIONFAILED"):
        first.imap(user, revoked["password"])


def test_replacing_a_dead_host(ring, tmp_path):
    def work():
        dead = ring.running[0]
        lose(ring, dead)
        replace(ring, dead)

    under_load("Cassandra: replacing a dead host", ring.servers, tmp_path, work)


def test_no_uid_is_reused_when_the_operator_skips_the_repairs(ring, tmp_path):
    """A replacement copies from a host that has missed writes, and these two then form the quorum."""
    # The replacement may copy only one range from that host, so each range must hold some of the accounts.
    (dead, away, whole), server, users = ring.running, ring.servers[0], add_users(ring, 36)
    deliver_to_each(server, users)
    for host in dead, whole:
        host.type("nodetool disablehandoff")
    away.stop()
    for _ in range(3):
        deliver_to_each(server, users)
    shown = {user: inbox(server, user) for user in users}
    ring.wait_for_finding("it has missed writes, so stop no other host")
    until(lambda: not server.metric("projection_accounts_owed"), every=1)

    away.start()
    ring.wait_for_finding(ASKS_FOR_REPAIR)
    lose(ring, dead)
    new = Host(ring)
    new.type(f"-Dcassandra.replace_address_first_boot={dead.address}")
    new.start()
    ring.update_contact_points()
    whole.stop()

    deferred = [user for user in users if is_deferred(server, user)]
    assert deferred
    wait_for_finding(server, "lack changes that they had confirmed")
    whole.start()
    with procedure("Accounts that have gone back") as step:
        repair_as_health_asks(ring, step)
        step()  # no account remains

    deliver_to_each(server, deferred)
    for user, (validity, uids) in shown.items():
        assert inbox(ring.servers[1], user) == (validity, [*uids, uids[-1] + 1])


def test_restoring_snapshots_of_different_moments(ring, tmp_path):
    hosts, first, users = ring.running, ring.servers[0], add_users(ring, 6)
    before = {user: inbox(first, user)[0] for user in users}
    back_up(first)

    def work():
        for host in hosts:
            for _ in range(3):
                deliver_to_each(first, users)
            host.type(f"nodetool snapshot -t {tmp_path.name}")
        deliver_to_each(first, users)
        back_up(first)

        with procedure("Restoring snapshots") as step:
            step(*ring.servers)
            step(*hosts)
            for host in hosts:
                host.restore(tmp_path.name)
            step(Together(hosts))
            step(*hosts)
            step(first)
            step(*ring.servers)
            step(first)
            assert "store take-over" in refusal_of_run(first)
            step(first)
        back_up(first)

        # The checker must count only the damage that `holdfastctl repair` has left.
        for server in ring.servers:
            server.restart()

    under_load("Cassandra: restoring snapshots", ring.servers, tmp_path, work, loses_mail=True)
    ring.wait_until_gone("take-over")

    # The other hosts must have what only the last snapshot had.
    hosts[-1].stop()
    first.restart()
    for user in users:
        validity, uids = inbox(first, user)
        assert validity > before[user] and len(uids) == 9
    hosts[-1].start()
