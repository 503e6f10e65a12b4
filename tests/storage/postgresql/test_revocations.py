"""Revocations over several nodes: they reach each one, and "already done" is as durable as "done"."""

import concurrent.futures

import pytest

from support import control, totp
from support.logins import log_in
from support.nodes import nodes_over
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL, Pair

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
