"""The cache of verified passwords, through every protocol."""

import contextlib
import select

import pytest

from support import control
from support.jmap import basic
from support.logins import WAYS, Client, fresh_user, jmap_status, log_in, login_server
from support.patience import until


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with login_server(tmp_path_factory.mktemp("cache"), {"lanes.auth": 1}) as server:
        yield server
        assert server.alarms() == []


@contextlib.contextmanager
def lifetime(node, value):
    node.settings["auth.login_cache"] = value
    node.reload()
    yield
    del node.settings["auth.login_cache"]
    node.reload()


def is_hit(node, user, **how):
    before = node.metric("login_cache_hits_total")
    assert log_in(node, user, **how) == "ok"
    return node.metric("login_cache_hits_total") > before


@pytest.mark.parametrize(("protocol", "way"), WAYS)
def test_a_login_is_remembered_until_a_wrong_password_comes(node, protocol, way):
    user = fresh_user(node)
    assert [is_hit(node, user, protocol=protocol, way=way) for _ in range(2)] == [False, True]
    assert log_in(node, user, "wrong", protocol, way) == "wrong"
    assert not is_hit(node, user, protocol=protocol, way=way)


def test_the_protocols_share_it(node):
    user = fresh_user(node)
    assert jmap_status(node, basic(user)) == 200
    assert is_hit(node, user, protocol="pop3")


@pytest.mark.parametrize(
    ("method", "path", "body"),
    [("PUT", "/password", {"password": "a new one"}), ("PUT", "/enabled", {"enabled": False}), ("DELETE", "", None)],
)
def test_a_change_of_the_user_applies_at_once(node, method, path, body):
    user = fresh_user(node)
    assert [is_hit(node, user) for _ in range(2)] == [False, True]
    control.succeed(node.data, method, f"/v1/users/{user}{path}", body)
    assert log_in(node, user) == "wrong"


def test_an_entry_expires_although_it_is_used_and_zero_turns_the_cache_off(node):
    user = fresh_user(node)
    assert not is_hit(node, user)
    with lifetime(node, "200 ms"):
        until(lambda: not is_hit(node, user), seconds=20)
    with lifetime(node, "0 s"):
        assert [is_hit(node, user) for _ in range(2)] == [False, False]


@pytest.mark.full
def test_a_hit_does_not_wait_behind_password_hashes(tmp_path):
    with login_server(tmp_path, {"lanes.auth": 1, "password.memory": "16 MiB", "password.rounds": 4}) as node:
        known, slow = fresh_user(node), fresh_user(node)
        assert not is_hit(node, known)
        with contextlib.ExitStack() as stack:
            waiting = [stack.enter_context(Client(node, "imap")) for _ in range(60)]
            sockets = [client.socket for client in waiting]
            for client in waiting:
                client.send(f"a LOGIN {slow} wrong\r\n")
            assert select.select(sockets, [], [], 60)[0]
            assert [log_in(node, known, protocol=protocol, way=way) for protocol, way in WAYS] == ["ok"] * len(WAYS)
            assert len(select.select(sockets, [], [], 0)[0]) < len(sockets)


def test_a_local_login_can_be_remembered_for_hours(tmp_path):
    with login_server(tmp_path, {"auth.login_cache": "12 h"}) as server:
        server.use_clock()
        user = fresh_user(server)
        assert not is_hit(server, user)
        server.skip_time(7200)
        assert is_hit(server, user)
