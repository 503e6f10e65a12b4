"""App passwords, through every protocol."""

import json

import pytest

from support import control
from support.jmap import basic
from support.logins import Client, fresh_user, jmap_status, log_in, login_server
from support.scram import Scram


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with login_server(tmp_path_factory.mktemp("app"), {}) as server:
        yield server
        assert server.alarms() == []


def create(node, user, kind="app-passwords"):
    return json.loads(control.succeed(node.data, "POST", f"/v1/users/{user}/{kind}", {"name": "phone"}))


def test_it_is_shown_once_and_tolerates_how_phones_type(node):
    user = fresh_user(node)
    made = node.ctl_json("app-password", "create", user, "Büro", "30")
    [listed] = node.ctl_json("app-password", "list", user)["app_passwords"]
    assert listed.keys() == {"id", "name", "created_us", "expires_us"}
    assert (listed["id"], listed["name"]) == (made["id"], "Büro")
    assert round((listed["expires_us"] - listed["created_us"]) / 86400e6) == 30
    assert "Büro" in node.ctl("app-password", "list", user).stdout
    assert log_in(node, user, made["password"].capitalize() + " ") == "ok"
    assert jmap_status(node, basic(user, made["password"])) == 200
    assert made["password"] not in node.log_text()


def test_tokens_and_app_passwords_do_not_stand_in_for_each_other(node):
    user = fresh_user(node)
    made, token = create(node, user), create(node, user, "tokens")
    assert log_in(node, user, token["token"]) == "wrong"
    assert jmap_status(node, f"Bearer {made['password']}") == 401
    assert [one["id"] for one in node.ctl_json("user-token", "list", user)["tokens"]] == [token["id"]]
    assert control.request(node.data, "DELETE", f"/v1/users/{user}/tokens/{made['id']}")[0] == 404


def test_revocation_ends_its_session_and_spares_the_others(node):
    user = fresh_user(node)
    revoked, kept = create(node, user), create(node, user)
    with Client(node, "imap") as client:
        assert client.log_in("command", user, revoked["password"]) == "ok"
        node.ctl("app-password", "revoke", user, revoked["id"])
        assert client.line().startswith("* BYE")
    assert [log_in(node, user, made["password"]) for made in (revoked, kept)] == ["wrong", "ok"]
    assert jmap_status(node, basic(user, revoked["password"])) == 401


def test_it_outlives_a_new_password_but_not_its_user(node):
    user = fresh_user(node)
    password = create(node, user)["password"]
    control.succeed(node.data, "PUT", f"/v1/users/{user}/password", {"password": "a new one"})
    assert log_in(node, user, password) == "ok"
    control.succeed(node.data, "PUT", f"/v1/users/{user}/enabled", {"enabled": False})
    assert log_in(node, user, password) == "wrong"
    control.succeed(node.data, "DELETE", f"/v1/users/{user}")
    assert control.request(node.data, "POST", f"/v1/users/{user}/app-passwords", {"name": "x"})[0] == 404
    node.add_user(user)
    assert log_in(node, user, password) == "wrong"


def test_scram_does_not_take_it_and_the_client_can_fall_back(node):
    user = fresh_user(node)
    password = create(node, user)["password"]
    scram = Scram(user, password)
    with node.reloaded({"password.offer_scram": "yes"}), Client(node, "imap") as client:
        assert client.authenticate("SCRAM-SHA-256", scram.step(), scram.step) == "wrong"
        assert client.log_in("PLAIN", user, password) == "ok"
