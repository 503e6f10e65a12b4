"""Passwords, tokens, throttling and revocation over JMAP."""

import time

import pytest
import websocket

from support.jmap import Jmap, basic, fetch
from support.jmap_push import Events, Socket, to_base64url
from support.server import Server


@pytest.fixture(scope="module")
def jmap_server(tmp_path_factory):
    settings = {"auth.failure_delay": "10 ms", "auth.failure_delay_max": "80 ms", "session.connections_per_account": 2}
    with Server(tmp_path_factory.mktemp("login"), settings | {"auth.default_domain": "example.org"}) as running:
        running.start()
        running.add_domain("example.org")
        yield running
        assert running.alarms() == []


def status_of(server, authorization):
    return fetch(server, "GET", "/jmap/session", headers={"Authorization": authorization}).status


def new_token(user, *days):
    return user.server.ctl_json("user-token", "create", user.address, "phone", *days)


def test_a_request_without_credentials_is_challenged(user):
    for authorization in (None, "Basic", "Basic !!!", "Basic YQ==", "Digest x"):
        reply = fetch(user.server, "POST", "/jmap/api", b"{}", {"Authorization": authorization})
        assert reply.status == 401
        assert [value.split()[0] for value in reply.headers.get_all("WWW-Authenticate")] == ["Basic", "Bearer"]
    assert status_of(user.server, basic(user.address.partition("@")[0].upper())) == 200


def test_failures_are_counted_and_delayed(user):
    before = user.server.metric("auth_failures_total")
    for wrong in (basic(user.address, "wrong"), basic("nobody@example.org"), basic(user.address, ""), "Bearer hfu_x"):
        begun = time.monotonic()
        assert status_of(user.server, wrong) == 401
    assert time.monotonic() - begun >= 0.08
    assert user.server.metric("auth_failures_total") == before + 4


def test_a_verified_password_is_not_hashed_again_until_a_wrong_one_is_tried(user):
    before = user.server.metric("login_cache_hits_total")
    assert [status_of(user.server, user.authorization) for _ in range(3)] == [200] * 3
    assert status_of(user.server, basic(user.address, "wrong")) == 401
    assert status_of(user.server, user.authorization) == 200
    assert user.server.metric("login_cache_hits_total") == before + 3


def test_a_token_is_shown_once_and_names_its_user(user):
    made = new_token(user, "30")
    assert Jmap(user.server, None, token=made["token"]).account == user.account
    [listed] = user.server.ctl_json("user-token", "list", user.address)["tokens"]
    assert listed.keys() == {"id", "name", "created_us", "expires_us"}
    assert (listed["id"], listed["name"]) == (made["id"], "phone")
    assert round((listed["expires_us"] - listed["created_us"]) / 86400e6) == 30
    assert made["token"] not in user.server.log_text()
    assert status_of(user.server, f"Bearer {made['token'][:-8]}AAAAAAAA") == 401


def test_revoking_a_token_closes_its_connections_and_spares_other_tokens(new_user):
    user = new_user()
    revoked, kept = new_token(user), new_token(user)
    assert user.server.ctl("user-token", "revoke", new_user().address, revoked["id"], check=False).returncode != 0
    with Events(Jmap(user.server, None, token=revoked["token"])) as events:
        user.server.ctl("user-token", "revoke", user.address, revoked["id"])
        assert events.is_revoked()
    assert [status_of(user.server, f"Bearer {made['token']}") for made in (revoked, kept)] == [401, 200]


@pytest.mark.parametrize(("change", "token_status"), [("password", 200), ("disable", 401), ("remove", 401)])
def test_a_change_of_the_user_ends_logins_and_connections(user, change, token_status):
    token = new_token(user)["token"]
    with Events(user) as events, Socket(user) as socket:
        user.server.ctl("user", change, user.address, text="a new one\n")
        assert events.is_revoked()
        assert socket.is_revoked()
    assert status_of(user.server, user.authorization) == 401
    assert status_of(user.server, f"Bearer {token}") == token_status


def test_a_new_user_with_an_old_address_inherits_no_token(user):
    token = new_token(user)["token"]
    user.server.ctl("user", "remove", user.address)
    user.server.add_user(user.address)
    assert status_of(user.server, f"Bearer {token}") == 401
    assert user.server.ctl_json("user-token", "list", user.address)["tokens"] == []


def test_a_browser_logs_in_with_a_subprotocol(user):
    for login in ("bearer." + new_token(user)["token"], "basic." + to_base64url(f"{user.address}:holdfast".encode())):
        with Socket(user, login) as socket:
            assert socket.raw.subprotocol == "jmap"
            socket.echo()
    with pytest.raises(websocket.WebSocketBadStatusException, match="401"):
        Socket(user, "bearer.wrong")


def test_push_connections_are_sessions_of_the_account(user):
    with Events(user), Socket(user) as socket:
        socket.echo()
        sessions = user.server.ctl_json("session", "list", user.address)["sessions"]
        assert [session["protocol"] for session in sessions] == ["jmap-events", "jmap-websocket"]
        assert user.http("GET", "/jmap/events").status == 429
