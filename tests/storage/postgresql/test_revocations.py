"""Revocations over several nodes: they reach each one, and "already done" is as durable as "done"."""

import concurrent.futures
import contextlib
import uuid

import pytest

from support import control, totp
from support.logins import log_in
from support.nodes import nodes_over
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL, Pair
from support.server import PASSWORD

ALICE = "alice@example.org"
WAITING = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = PATIENT_POSTGRESQL | {"auth__failures_per_name": 1, "auth__failure_delay": "0"}
    with (
        Pair(True) as pair,
        pair.keyspace() as database,
        nodes_over(tmp_path_factory.mktemp("revocations"), pair, database, **settings) as nodes,
    ):
        yield pair, *nodes.servers


@pytest.mark.full
def test_an_unlock_and_a_lockdown_reach_the_other_node(cluster):
    _, one, other = cluster
    one.add_user(user := "carol@example.org")
    assert [log_in(other, user, "a guess"), log_in(other, user)] == ["wrong", "temporary"]
    until(lambda: not one.ctl("user", "unlock", user).stderr)
    until(lambda: log_in(other, user) == "ok")
    session = other.imap(user)
    one.ctl("user", "lockdown", user)
    assert session.readline().startswith(b"* BYE")


@contextlib.contextmanager
def two_nodes(folder, pair, **settings):
    settings |= PATIENT_POSTGRESQL | {"node__poll_interval": "100 ms"}
    with pair.keyspace() as database, nodes_over(folder, pair, database, **settings) as nodes:
        yield nodes.servers


def test_a_revocation_arrives_whatever_the_clock_of_its_node_says(cluster, tmp_path):
    with two_nodes(tmp_path, cluster[0]) as (one, other):
        clock = one.use_clock()
        until(lambda: one.metric("feature_level_enabled") >= 9)
        for error in (7200, -7200, -20):
            session = other.imap()
            clock.set_error(error)
            one.ctl("user", "password", ALICE, text=f"{PASSWORD}\n")
            assert session.readline().startswith(b"* BYE"), error


def test_revocations_pass_to_and_from_a_node_of_the_last_release(cluster, tmp_path):
    with two_nodes(tmp_path, cluster[0], tests__feature_level=8) as (old, new):
        del new.settings["tests.feature_level"]
        assert new.restart().metric("feature_level_enabled") == 8
        for one, other, user in (old, new, ALICE), (new, old, "bob@example.org"):
            session = other.imap(user)
            one.ctl("user", "disable", user)
            assert session.readline().startswith(b"* BYE")


def test_a_repeated_revocation_ends_the_sessions_that_the_first_has_missed(cluster):
    """A credential that is gone already is what a failure between the two steps leaves."""
    _, one, other = cluster
    one.add_user(user := "dora@example.org")
    for path in f"{user}/app-passwords/{uuid.uuid4()}", f"{user}/tokens/{uuid.uuid4()}", f"{ALICE}/delegates/{user}":
        session = other.imap(user)
        assert control.request(one.data, "DELETE", f"/v1/users/{path}")[0] == 404
        assert session.readline().startswith(b"* BYE"), path


def test_a_repeated_revocation_is_not_confirmed_while_the_standby_lacks_it(cluster):
    pair, one, _ = cluster
    offer = one.ctl_json("totp", "offer", ALICE)
    one.ctl("totp", "enable", ALICE, "--", offer["key"], totp.code(offer["secret"]))
    paths = [
        f"/v1/users/{ALICE}/app-passwords/" + one.ctl_json("app-password", "create", ALICE, "phone")["id"],
        "/v1/tokens/" + one.ctl_json("token", "create", "monitor", "read")["id"],
        f"/v1/users/{ALICE}/totp",
    ]

    def revoke(path):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            job = pool.submit(control.request, one.data, "DELETE", path)
            until(lambda: pair.primary.sql(f"SELECT pg_cancel_backend(pid) {WAITING}") is None or job.done())
        return job.result()[0]

    pair.standby.stop()
    for path in paths:
        assert all(revoke(path) >= 500 for _ in range(3)), path
    pair.standby.start()
    for path, status in zip(paths, (404, 404, 204), strict=True):
        until(lambda path=path, status=status: control.request(one.data, "DELETE", path)[0] == status)
