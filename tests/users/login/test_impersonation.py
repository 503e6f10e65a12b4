"""Logging in as another user: administrators and delegates."""

import http.client
import json

import pytest

from support import control
from support.jmap import basic
from support.logins import PROTOCOLS, WAYS, Client, fresh_user, jmap_status, log_in, logged, login_server, session_users
from support.scram import Scram

ADMIN = "root@example.org"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    settings = {"auth.administrators": "nobody@example.net, Root@Example.ORG", "auth.default_domain": "example.org"}
    with login_server(tmp_path_factory.mktemp("acting"), settings) as server:
        server.add_user(ADMIN, "the master")
        yield server
        assert server.alarms() == []


def grant(node, owner, delegate):
    control.succeed(node.data, "PUT", f"/v1/users/{owner}/delegates/{delegate}")


def delegates(node, owner):
    return [one["address"] for one in node.ctl_json("delegate", "list", owner)["delegates"]]


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_an_administrator_names_the_user_as_authorization_identity(node, protocol):
    user = fresh_user(node)
    with Client(node, protocol) as client:
        assert client.authenticate("PLAIN", f"{user}\0{ADMIN}\0holdfast") == "wrong"
        assert client.authenticate("PLAIN", f"{user}\0{ADMIN}\0the master") == "ok"
        assert user in session_users(node)
    [line] = [line for line in logged(node, "impersonation") if user in line]
    assert all(field in line for field in (f"actor={ADMIN}", f"user={user}", "right=administrator", protocol))


@pytest.mark.parametrize(("protocol", "way"), WAYS)
def test_the_master_user_form_works_only_for_who_has_the_right(node, protocol, way):
    user, other = fresh_user(node), fresh_user(node)
    assert log_in(node, f"{user}*{ADMIN}", "the master", protocol, way) == "ok"
    assert log_in(node, f"{user}*{other}", "holdfast", protocol, way) == "wrong"
    assert f"actor={other} user={user}" in logged(node, "impersonation-refused")[-1]


def test_the_session_reads_the_users_mail_and_sends_as_the_user(node):
    user = fresh_user(node)
    node.deliver("Subject: for the user\r\n\r\n", to=user)
    with node.imap(f'"{user.partition("@")[0]}*root"', "the master") as imap:
        assert imap.select() == ("OK", [b"1"])
    with node.submission(f"{user}*{ADMIN}", "the master") as smtp:
        assert smtp.mail(ADMIN)[0] >= 500
        assert smtp.mail(user)[0] == 250


def test_an_address_with_a_star_is_still_its_own_user(node):
    node.add_user("a*root@example.org")
    node.add_user("a@example.org")
    assert log_in(node, "a*root@example.org") == "ok"
    assert log_in(node, "a*root@example.org", "the master") == "wrong"
    assert log_in(node, f"a*root@example.org*{ADMIN}", "the master") == "ok"


def test_nobody_becomes_an_unknown_or_disabled_user_or_another_user_in_jmap(node):
    user = fresh_user(node)
    assert jmap_status(node, basic(f"{user}*{ADMIN}", "the master")) == 401
    control.succeed(node.data, "PUT", f"/v1/users/{user}/enabled", {"enabled": False})
    for name in (f"{user}*{ADMIN}", f"missing@example.org*{ADMIN}", f"*{ADMIN}", f"{ADMIN}*", "*"):
        assert log_in(node, name, "the master") == "wrong", name


def test_scram_takes_an_authorization_identity(node):
    owner, delegate = fresh_user(node), fresh_user(node)

    def attempt(client):
        scram = Scram(delegate, "holdfast", header=f"n,a={owner},")
        return client.authenticate("SCRAM-SHA-256", scram.step(), scram.step, scram.step)

    with node.reloaded({"password.offer_scram": "yes"}), Client(node, "imap") as client:
        assert attempt(client) == "wrong"
        grant(node, owner, delegate)
        assert attempt(client) == "ok"
        assert session_users(node) & {owner, delegate} == {owner}


def test_a_delegation_is_granted_listed_and_revoked(node):
    owner, delegate, third = (fresh_user(node) for _ in range(3))
    node.ctl("delegate", "grant", owner, delegate)
    grant(node, owner, delegate)
    grant(node, delegate, third)
    assert delegates(node, owner) == [delegate]
    assert [log_in(node, name) for name in (f"{delegate}*{owner}", f"{owner}*{third}")] == ["wrong", "wrong"]
    with Client(node, "imap") as acting, node.imap(owner) as own:
        assert acting.log_in("command", f"{owner}*{delegate}") == "ok"
        assert f"actor={delegate} user={owner} right=delegate" in logged(node, "impersonation")[-1]
        node.ctl("delegate", "revoke", owner, delegate)
        assert acting.line().startswith("* BYE")
        assert own.noop()[0] == "OK"
    assert log_in(node, f"{owner}*{delegate}") == "wrong"
    assert control.request(node.data, "DELETE", f"/v1/users/{owner}/delegates/{delegate}")[0] == 404
    assert control.request(node.data, "PUT", f"/v1/users/{owner}/delegates/{owner}")[0] == 422
    assert control.request(node.data, "PUT", f"/v1/users/{owner}/delegates/missing@example.org")[0] == 404


@pytest.mark.parametrize("removed", [0, 1])
def test_removing_either_user_ends_the_session_and_the_delegation(node, removed):
    owner, delegate = users = fresh_user(node), fresh_user(node)
    grant(node, owner, delegate)
    with Client(node, "imap") as client:
        assert client.log_in("PLAIN", f"{owner}*{delegate}") == "ok"
        control.succeed(node.data, "DELETE", f"/v1/users/{users[removed]}")
        assert client.line().startswith("* BYE")
    node.add_user(users[removed])
    assert log_in(node, f"{owner}*{delegate}") == "wrong"
    assert delegates(node, owner) == []


def test_a_token_for_one_domain_cannot_delegate_across_domains(node):
    inside = fresh_user(node)
    node.add_domain("other.example")
    node.add_user("x@other.example")
    body = {"name": "desk", "role": "admin", "domain": "example.org"}
    token = json.loads(control.succeed(node.data, "POST", "/v1/tokens", body))["token"]
    for owner, delegate, status in (
        (inside, "x@other.example", 403),
        ("x@other.example", inside, 403),
        (inside, ADMIN, 204),
    ):
        connection = http.client.HTTPConnection("127.0.0.1", node.port("admin"), timeout=30)
        connection.request(
            "PUT", f"/v1/users/{owner}/delegates/{delegate}", headers={"Authorization": f"Bearer {token}"}
        )
        assert connection.getresponse().status == status
        connection.close()
