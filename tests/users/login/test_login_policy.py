"""One policy for every protocol: passwords turned off, login rules, and app passwords with limits."""

import http.client
import pathlib
import re

import pytest

from support import sieve, totp
from support.jmap import basic
from support.logins import PROTOCOLS, fresh_user, jmap_status, log_in
from support.ruled import Ruled
from support.server import PASSWORD
from support.slapd import Slapd

MASTER = "root@example.org"
EVERYWHERE = {*PROTOCOLS, "jmap"}
LUA = """
holdfast.condition("interns-by-password", function(login)
  return login.groups[1] == "interns" and login.credential == "password" and login.protocol == "imap"
end)
holdfast.condition("broken", function(login) error("no") end)
"""


@pytest.fixture(scope="module")
def slapd(tmp_path_factory):
    with Slapd(tmp_path_factory.mktemp("ldap") / "slapd") as running:
        yield running


@pytest.fixture(scope="module")
def running(tmp_path_factory, slapd):
    folder = tmp_path_factory.mktemp("policy")
    (folder / "checks.lua").write_text(LUA)
    settings = {
        "auth.failure_delay": "0",
        "admin.failure_delay": "1 ms",
        "auth.administrators": MASTER,
        "extensions.scripts": folder / "checks.lua",
    }
    with Ruled(folder, slapd.settings() | settings) as server:
        server.settings |= sieve.listening(server)
        server.settings["admin.listen"] = f"127.0.0.1:{server.port('admin')}"
        server.settings["admin.self_service_listen"] = f"127.0.0.1:{server.port('self_service')}"
        server.begin().add_user(MASTER)
        yield server


@pytest.fixture
def server(running):
    yield running
    running.use("")


def local_users(server, count):
    """Those of `server.users` would have the names of LDAP's."""
    return [fresh_user(server) for _ in range(count)]


def opens(server, user, password=PASSWORD):
    opened = {protocol for protocol in PROTOCOLS if log_in(server, user, password, protocol) == "ok"}
    return opened | ({"jmap"} if jmap_status(server, basic(user, password)) == 200 else set())


def caller_status(server, listener, headers):
    client = http.client.HTTPConnection("127.0.0.1", server.port(listener))
    client.request("GET", "/v1/caller", headers=headers)
    return client.getresponse().status


def app_password(server, user, *options):
    return server.ctl_json("app-password", "create", user, "device", *options)["password"]


def test_with_passwords_off_only_app_passwords_and_codes_work(server, slapd):
    user, [local] = slapd.user()[0], local_users(server, 1)
    login = {"Authorization": basic(user)}
    assert opens(server, user) == EVERYWHERE and log_in(server, f"{user}*{MASTER}") == "ok"
    with server.reloaded({"auth.require_app_passwords": "yes"}):
        assert not opens(server, user) and log_in(server, local) == log_in(server, f"{user}*{MASTER}") == "wrong"
        assert opens(server, user, app_password(server, user)) == EVERYWHERE
        assert log_in(server, f"{user}*{MASTER}", app_password(server, MASTER)) == "ok"
        assert caller_status(server, "self_service", login) == 403
        offer = server.ctl_json("totp", "offer", user)
        server.ctl("totp", "enable", user, "--", offer["key"], totp.code(offer["secret"]))
        assert caller_status(server, "self_service", login | {"Holdfast-Code": totp.code(offer["secret"], 1)}) == 200


def test_a_limited_app_password_opens_only_its_protocols(server):
    [user] = local_users(server, 1)
    assert opens(server, user, app_password(server, user, "--only", "smtp")) == {"submission"}
    assert opens(server, user, app_password(server, user, "--only", "imap", "--only", "jmap")) == {"imap", "jmap"}
    assert log_in(server, f"{user}*{MASTER}", app_password(server, MASTER, "--only", "smtp")) == "wrong"
    listed = server.ctl_json("app-password", "list", user)["app_passwords"]
    assert sorted(one["protocols"] for one in listed) == [["imap", "jmap"], ["smtp"]]
    assert server.ctl("app-password", "create", user, "x", "--only", "console", check=False).returncode


def test_a_login_rule_applies_to_every_protocol_and_an_auth_rule_to_smtp(server):
    user, other = local_users(server, 2)
    phone = app_password(server, user)
    server.use_one("auth", f"login: {user}")
    assert opens(server, user) == EVERYWHERE - {"submission"}
    server.use_one("login", f"login: {user}, credential: password")
    assert not opens(server, user) and opens(server, user, phone) == EVERYWHERE
    assert log_in(server, other) == "ok" and log_in(server, f"{user}*{MASTER}") == "wrong"
    assert caller_status(server, "self_service", {"Authorization": basic(user)}) == 401


def test_a_login_rule_follows_a_rename(server):
    user, other = local_users(server, 2)
    server.use_one("login", f"login: {user.upper()}")
    server.ctl("user", "rename", user, f"new-{user}")
    assert not opens(server, f"new-{user}") and log_in(server, other) == "ok"


def test_the_rules_of_the_guide(server, slapd):
    guide = (pathlib.Path(__file__).parents[3] / "docs/guides/rules.md").read_text().partition("## Login rules")[2]
    (member, dn), [local, other] = slapd.user(), local_users(server, 2)
    server.ctl("alias", "set", "sales@example.org", local, slapd.group([dn])[0])
    token = server.api("POST", "/v1/tokens", {"name": "monitor", "role": "read"})["token"]
    rules = re.search("```yml(.*?)```", guide, re.S)[1]
    for office, is_inside in (("192.0.2.0/24", False), ("127.0.0.0/8", True)):
        server.use(rules.replace("192.0.2.0/24", office))
        assert (log_in(server, f"{other}*{MASTER}") == "ok") == is_inside
        assert caller_status(server, "admin", {"Authorization": f"Bearer {token}"}) == (200 if is_inside else 401)
    assert [log_in(server, one, protocol="pop3") for one in (member, local, other)] == ["wrong", "wrong", "ok"]
    assert log_in(server, member) == "ok"


def test_lua_sees_the_login_and_a_failure_is_temporary(server, slapd):
    (intern, dn), (other, _) = slapd.user(), slapd.user()
    slapd.group([dn], "interns")
    server.use_one("login", "any: [{lua: interns-by-password}, {group: interns, protocol: pop3}]")
    assert opens(server, intern) == EVERYWHERE - {"imap", "pop3"} and log_in(server, other) == "ok"
    server.use_one("login", "lua: broken")
    assert {log_in(server, other, protocol=protocol) for protocol in PROTOCOLS} == {"temporary"}
    assert jmap_status(server, basic(other)) == 503
