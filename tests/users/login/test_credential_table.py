"""Each kind of credential at each door: valid, altered, another's, revoked, expired, and after its user has gone.

Each trial first uses the valid credential, so that a cache has the chance to keep it."""

import contextlib
import json
import socket
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from http.client import HTTPConnection

import pytest
import websocket
from oidc import running_provider

from support import control, totp
from support.console import call
from support.jmap import basic, fetch
from support.logins import PROTOCOLS, Client, log_in, login_server
from support.scram import Scram
from support.sources import names_in

DAY = 86400


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("credentials")
    settings = {f"auth.failures_per_{what}": 0 for what in ("name", "address", "user")}
    settings |= {"password.offer_scram": "yes", "admin.failure_delay": "0 ms", "oidc.audience": "holdfast"}
    settings |= {"dkim.key_for_new_domains": "no"}
    with (
        running_provider(folder / "provider") as provider,
        login_server(folder, settings | {"oidc.issuer": provider.issuer}) as server,
    ):
        server.provider, server.accounts = provider, {}
        server.settings["admin.self_service_listen"] = f"127.0.0.1:{server.port('self_service')}"
        server.use_clock()
        yield server


def do(node, method, path, body=None):
    return json.loads(control.succeed(node.data, method, f"/v1/{path}", body) or "null")


# ---- Doors. Each says whether this secret opens this user's account. ----


def sasl(protocol, mechanism):
    def opens(node, user, secret):
        scram = Scram(user, secret)
        messages = {
            "PLAIN": [f"\0{user}\0{secret}"],
            "LOGIN": [user, secret],
            "SCRAM-SHA-256": [scram.step(), scram.step, scram.step],
            "OAUTHBEARER": [f"n,a={user},\1auth=Bearer {secret}\1\1", "\1"],
            "XOAUTH2": [f"user={user}\1auth=Bearer {secret}\1\1", ""],
        }
        with Client(node, protocol) as client:
            return client.authenticate(mechanism, *messages[mechanism], initial=False) == "ok"

    return opens


def command(protocol):
    return lambda node, user, secret: log_in(node, user, secret, protocol, "command") == "ok"


def http(listener, scheme):
    def opens(node, user, secret):
        authorization = basic(user, secret) if scheme == "Basic" else f"Bearer {secret}"
        path = "/jmap/session" if listener == "jmap" else f"/v1/users/{user}"
        status, body = call(node.port(listener), authorization, "GET", path)
        return status == 200 and user in str(body)

    return opens


def websocket_ticket(node, user, secret):
    with socket.create_connection(("127.0.0.1", node.port("jmap"))) as stream:
        try:
            url = f"ws://127.0.0.1:{node.port('jmap')}/jmap/ws?ticket={secret}"
            channel = websocket.create_connection(url, subprotocols=["jmap"], socket=stream)
        except websocket.WebSocketBadStatusException:
            return False
        calls = [["Identity/get", {"accountId": node.accounts[user]}, "c"]]
        using = [f"urn:ietf:params:jmap:{name}" for name in ("core", "mail", "submission")]
        channel.send(json.dumps({"@type": "Request", "using": using, "methodCalls": calls}))
        return "accountNotFound" not in channel.recv()


def second_step(node, user, secret):
    def status(code):
        return call(node.port("self_service"), basic(user), "GET", "/v1/caller", code=code)[0]

    return status(None) == 401 and status(secret) == 200


MECHANISMS = ["PLAIN", "LOGIN", "SCRAM-SHA-256", "OAUTHBEARER", "XOAUTH2"]
DOORS = {
    **{(protocol, mechanism): sasl(protocol, mechanism) for protocol in PROTOCOLS for mechanism in MECHANISMS},
    **{(protocol, "command"): command(protocol) for protocol in ("imap", "pop3")},
    **{(port, way): http(port, way) for port in ("jmap", "admin", "self_service") for way in ("Basic", "Bearer")},
    ("jmap", "Ticket"): websocket_ticket,
    ("self_service", "code"): second_step,
}


def doors(*ways):
    return {door for door in DOORS if door[1] in ways}


TYPED = doors("PLAIN", "LOGIN", "command") | {("jmap", "Basic")}

# ---- Credentials ----


@dataclass
class Credential:
    secret: str
    doors: set
    revoke: Callable | None = None
    seconds: int | None = None  # its lifetime


def password(node, user):
    def change(text):
        do(node, "PUT", f"users/{user}/password", {"password": text})

    change(secret := f"secret-of-{user[:9]}")
    return Credential(secret, TYPED | doors("SCRAM-SHA-256") | {("self_service", "Basic")}, lambda: change("a new one"))


def stored(node, path, field, opened, **more):
    made = do(node, "POST", path, {"name": f"at-{node.clock.now()}", "days": 1} | more)
    return Credential(made[field], opened, lambda: do(node, "DELETE", f"{path}/{made['id']}"), DAY)


def app_password(node, user):
    return stored(node, f"users/{user}/app-passwords", "password", TYPED)


def token(node, user):
    return stored(node, f"users/{user}/tokens", "token", {("jmap", "Bearer")})


def api_token(node, user):
    return stored(node, "tokens", "token", {("admin", "Bearer")}, role="admin", domain=user.partition("@")[2])


def oidc(node, user):
    secret = node.provider.token(user, overrides={"iat": int(node.clock.now()), "exp": int(node.clock.now()) + DAY})
    return Credential(secret, doors("OAUTHBEARER", "XOAUTH2") | {("jmap", "Bearer")}, seconds=DAY)


def ticket_by(kind):
    def ticket(node, user):
        login = kind(node, user)
        authorization = basic(user, login.secret) if login.doors >= TYPED else f"Bearer {login.secret}"
        secret = fetch(node, "POST", "/jmap/ws/ticket", headers={"Authorization": authorization}).json()["value"]
        return Credential(secret, doors("Ticket"), login.revoke, 60)

    ticket.__name__ = f"ticket_by_{kind.__name__}"
    return ticket


def two_step_pass(node, user):
    path = f"users/{user}/totp"
    offer = do(node, "POST", path)
    body = {"key": offer["key"], "code": totp.code(offer["secret"], now=node.clock.now())}
    with contextlib.closing(HTTPConnection("127.0.0.1", node.port("self_service"))) as client:
        client.request(
            "PUT", f"/v1/{path}", json.dumps(body), {"Authorization": basic(user), "Content-Type": "application/json"}
        )
        secret = client.getresponse().headers["Holdfast-Code"]

    def change_key():
        do(node, "DELETE", path)
        two_step_pass(node, user)

    return Credential(secret, doors("code"), change_key, 8 * 3600)


LOGINS = [password, app_password, token, oidc]
KINDS = [*LOGINS, *map(ticket_by, LOGINS), api_token, two_step_pass]


def test_every_credential_and_door_has_a_row():
    assert names_in("src/users/auth", r"\n\tCREDENTIAL_(\w+),?(?=\n)") == {kind.__name__.upper() for kind in LOGINS}
    [offered] = names_in("src/users/auth/auth.c", r"with_oauth\[\] = \{([^}]*)")
    assert {name.removesuffix("-PLUS") for name in offered.split('"')[1::2]} == set(MECHANISMS)
    schemes = names_in("src/front/jmap/http", r"\bCREDENTIALS_([A-Z]+)\b") - {"NONE", "MAX"}
    assert schemes == {way.upper() for listener, way in DOORS if listener == "jmap"}


def new_user(node):
    domain = f"{uuid.uuid4().hex}.test"
    node.add_domain(domain)
    node.add_user(user := f"{domain[:9]}@{domain}")
    node.accounts[user] = "A" + do(node, "GET", f"users/{user}")["account"]
    return user


def opened(node, user, secret, tried):
    return {door for door in tried if DOORS[door](node, user, secret)}


def in_use(node, kind):
    user = new_user(node)
    made = kind(node, user)
    assert opened(node, user, made.secret, made.doors) == made.doors
    return user, made


@pytest.mark.parametrize("kind", KINDS)
def test_it_opens_only_its_own_doors_for_its_own_user(node, kind):
    (other, _), (user, made) = in_use(node, kind), in_use(node, kind)
    assert not opened(node, other, made.secret, made.doors)
    assert not opened(node, user, made.secret, DOORS.keys() - made.doors)


@pytest.mark.parametrize("kind", KINDS)
def test_it_cannot_be_altered(node, kind):
    user, made = in_use(node, kind)
    text = made.secret
    changed = [text[:at] + "23"[text[at] == "2"] + text[at + 1 :] for at in (0, len(text) // 2, len(text) - 3)]
    for secret in (*changed, text[:-2], text + "22"):
        assert not opened(node, user, secret, made.doors), secret


# The provider's signed token is valid until it expires.
@pytest.mark.parametrize("kind", [kind for kind in KINDS if "oidc" not in kind.__name__])
def test_it_can_be_revoked(node, kind):
    user, made = in_use(node, kind)
    made.revoke()
    assert not opened(node, user, made.secret, made.doors)


@pytest.mark.parametrize("kind", [kind for kind in KINDS if kind is not password])
def test_it_expires(node, kind):
    user, made = in_use(node, kind)
    margin = min(made.seconds, 600)
    node.skip_time(made.seconds - margin)
    assert opened(node, user, made.secret, made.doors) == made.doors
    node.skip_time(margin + margin // 4)
    assert not opened(node, user, made.secret, made.doors)


@pytest.mark.parametrize("kind", [app_password, oidc])
def test_its_sessions_end_when_it_expires(node, kind):
    user = new_user(node)
    own, made = password(node, user), kind(node, user)
    login = ("PLAIN", f"\0{user}\0{made.secret}")
    if kind is oidc:
        login = ("XOAUTH2", f"user={user}\1auth=Bearer {made.secret}\1\1")
    node.skip_time(made.seconds - 30)
    with contextlib.ExitStack() as stack:
        ending = [stack.enter_context(Client(node, protocol)) for protocol in PROTOCOLS]
        assert [client.authenticate(*login, initial=False) for client in ending] == ["ok"] * len(ending)
        staying = stack.enter_context(Client(node, "imap"))
        assert staying.log_in("command", user, own.secret) == "ok"
        uploading = stack.enter_context(Client(node, "imap"))
        assert uploading.authenticate(*login, initial=False) == "ok"
        assert uploading.say("b APPEND INBOX {14}").startswith("+")
        uploading.send("Subject: ")
        node.skip_time(100)
        for client in ending:
            assert "The login has expired" in client.line(), client.protocol
        assert staying.say("b NOOP").startswith("b OK")
        assert uploading.say("a\r\n\r\n").startswith("b OK") and "expired" in uploading.line()


@pytest.mark.parametrize("end", ["disable", "lockdown", "leave", "successor"])
@pytest.mark.parametrize("kind", [kind for kind in KINDS if kind is not api_token])
def test_it_ends_with_its_user(node, kind, end):
    user, made = in_use(node, kind)
    node.skip_time(2)  # the provider's tokens have their time in seconds
    if end == "successor":
        do(node, "DELETE", f"users/{user}")
        node.add_user(user)
    else:
        do(node, "POST", f"users/{user}/{end}", {"leave": {"new_mail": "refuse"}, "lockdown": {}}.get(end))
    assert not opened(node, user, made.secret, made.doors)
