"""OAuth access tokens of a real OpenID provider, verified with its keys and by introspection."""

import base64
import contextlib
import hmac
import http.client
import json
import subprocess
import time

import pytest
from oidc import CLIENT_ID, CLIENT_SECRET, running_provider

from support import control
from support.logins import PROTOCOLS, Client, fresh_user, jmap_status, log_in, logged, login_server, session_users
from support.patience import until
from support.server import HOLDFASTD, Server
from support.slapd import Slapd

MECHANISMS = ["OAUTHBEARER", "XOAUTH2"]


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with running_provider(tmp_path_factory.mktemp("provider") / "log") as running:
        yield running


def settings_for(provider):
    return {
        "oidc.issuer": provider.issuer,
        "oidc.audience": "other, holdfast",
        "oidc.scope": "mail",
        "oidc.role_claim": "access.roles",
        "oidc.admin_audience": "console",
        "oidc.retry_interval": "10 ms",
        "oidc.timeout": "25 s",
    }


@pytest.fixture(scope="module")
def node(tmp_path_factory, provider):
    with login_server(tmp_path_factory.mktemp("jwks"), settings_for(provider)) as server:
        yield server


def asking_server(folder, provider, timeout):
    (folder / "secret").write_text(CLIENT_SECRET + "\n")
    settings = {
        "oidc.validation": "introspection",
        "oidc.client_id": CLIENT_ID,
        "oidc.client_secret_file": folder / "secret",
        "oidc.timeout": timeout,
    }
    return login_server(folder, settings_for(provider) | settings)


@pytest.fixture(scope="module")
def asking_node(tmp_path_factory, provider):
    with asking_server(tmp_path_factory.mktemp("introspection"), provider, "25 s") as server:
        yield server


def messages(mechanism, user, token):
    """The first message, and the answer to an error."""
    if mechanism == "XOAUTH2":
        return f"user={user}\1auth=Bearer {token}\1\1", ""
    return f"n,{'a=' + user if user else ''},\1host=mail.example.org\1port=143\1auth=Bearer {token}\1\1", "\1"


def attempt(node, token, user="", protocol="imap", mechanism="OAUTHBEARER", initial=True):
    with Client(node, protocol) as client:
        return client.authenticate(mechanism, *messages(mechanism, user, token), initial=initial)


def admin_status(node, token, method="GET", path="/v1/domains"):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.port("admin"), timeout=30)) as connection:
        connection.request(method, path, headers={"Authorization": f"Bearer {token}"})
        return connection.getresponse().status


def encode(data):
    return base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).decode().rstrip("=")


@pytest.mark.parametrize("mechanism", MECHANISMS)
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_a_long_token_logs_in_and_a_wrong_one_gets_the_error_exchange(node, provider, protocol, mechanism):
    user = fresh_user(node)
    token = provider.token(user, {"padding": "x" * 11600})
    assert 16000 < len(token) <= 16384
    assert attempt(node, token, user, protocol, mechanism, initial=False) == "ok"
    with Client(node, protocol) as client:
        assert client.authenticate(mechanism, *messages(mechanism, user, "wrong")) == "wrong"
        assert json.loads(client.challenges[-1]) == {
            "status": "401" if mechanism == "XOAUTH2" else "invalid_token",
            "scope": "mail",
            "openid-configuration": f"{provider.issuer}/.well-known/openid-configuration",
        }
        assert client.authenticate(mechanism, *messages(mechanism, user, token)) == "ok"
    assert jmap_status(node, f"Bearer {token}") == 200
    assert token[-40:] not in node.log_text()


def test_curl_logs_in_with_a_token(node, provider):
    user = fresh_user(node)
    command = ["curl", "-sS", "--noproxy", "*", "--user", user, "--oauth2-bearer", provider.token(user, alg="ES256")]
    listed = subprocess.run(
        [*command, f"imap://127.0.0.1:{node.port('imap')}/"], capture_output=True, check=True, timeout=60
    )
    assert b"INBOX" in listed.stdout
    assert f"user={user}" in logged(node, "signed-in")[-1]
    assert "mechanism=OAUTHBEARER" in logged(node, "signed-in")[-1]


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ({"overrides": {"iss": "https://other.example"}}, "issuer"),
        ({"overrides": {"iss": None}}, "issuer"),
        ({"audience": "calendar"}, "audience"),
        ({"overrides": {"aud": ["a", "b"]}}, "audience"),
        ({"overrides": {"exp": 1000}}, "expired"),
        ({"overrides": {"exp": None}}, "no expiry"),
        ({"overrides": {"nbf": 2**36}}, "not valid yet"),
        ({"overrides": {"cnf": {"jkt": "x"}}}, "bound to a key"),
        ({"overrides": {"email": None}}, "user_claim"),
        ({"overrides": {"email": "missing@example.org"}}, "unknown or disabled"),
        ({"claims": {"email_verified": False}}, "not verified"),
        ({"claims": {"padding": "x" * 12000}}, "longer than"),
        ({"scope": "mailbox"}, "scope"),
        ({"alg": "PS256"}, "algorithm"),
        ({"format": "opaque"}, "not a signed JWT"),
    ],
)
def test_a_token_with_a_fault_is_refused_and_the_log_says_why(node, provider, options, reason):
    token = provider.token(fresh_user(node), **options)
    assert attempt(node, token) == "wrong"
    assert reason in logged(node, "oidc-token-refused")[-1]
    assert jmap_status(node, f"Bearer {token}") == 401


def test_an_id_token_is_refused_where_no_scope_is_required(tmp_path, provider):
    with login_server(tmp_path, {"oidc.issuer": provider.issuer, "oidc.audience": "holdfast"}) as server:
        user = fresh_user(server)

        def result(claims, kind="JWT"):
            return attempt(server, provider.token(user, overrides={"scope": None} | claims, header={"typ": kind}))

        for claims in ({"nonce": "n"}, {"at_hash": "h"}, {"auth_time": 1}, {"typ": "ID"}, {"token_use": "id"}):
            assert result(claims) == "wrong" and "ID token" in logged(server, "oidc-token-refused")[-1], claims
        for claims in ({"scope": "mail"}, {"scp": "mail"}, {"typ": "Bearer"}, {"uid": "u"}):
            assert result(claims | {"nonce": "n", "auth_time": 1}) == "ok", claims
        assert result({}) == result({"auth_time": 1}, "at+jwt") == "ok"


def test_only_the_providers_signature_counts(node, provider):
    user, other = fresh_user(node), fresh_user(node)
    header, claims, signature = provider.token(user).split(".")
    symmetric = f"{encode({'alg': 'HS256'})}.{claims}"
    for token in (
        f"{header}.{provider.token(other).split('.')[1]}.{signature}",
        f"{header}.{claims}.",
        f"{header}.{claims}.AAAAA===",
        f"{header}.{claims}.A=AA",
        f"{header}.{claims}.{signature[:-8]}",
        f"{encode({'alg': 'ES256'})}.{claims}.{signature}",
        f"{encode({'alg': 'none'})}.{claims}.",
        f"{encode({'alg': 'none'})}.{claims}.AAAA",
        f"{symmetric}.{encode(hmac.digest(b'', symmetric.encode(), 'sha256'))}",
    ):
        assert attempt(node, token) == "wrong", token


def test_a_subaddress_in_a_token_is_not_the_user(node, provider):
    assert attempt(node, provider.token(fresh_user(node).replace("@", "+other@"))) == "wrong"


def test_usual_variations_of_a_token_are_accepted(node, provider):
    user = fresh_user(node)
    overrides = {"aud": ["account", "holdfast"], "scope": None, "scp": ["openid", "mail"], "nbf": int(time.time()) + 5}
    assert attempt(node, provider.token(user.upper(), {"email_verified": True}, overrides=overrides), user) == "ok"


def test_discovery_a_missing_scope_and_malformed_messages(node, provider):
    user = fresh_user(node)
    with Client(node, "imap") as client:
        assert "AUTH=OAUTHBEARER AUTH=XOAUTH2" in client.greeting
        assert client.authenticate("OAUTHBEARER", "n,,\1auth=\1\1", "\1") == "wrong"
        assert client.authenticate("OAUTHBEARER", *messages("", "", provider.token(user, scope="other"))) == "wrong"
        assert [json.loads(one)["status"] for one in client.challenges] == ["invalid_token", "insufficient_scope"]
    good = f"\1auth=Bearer {provider.token(user)}\1\1"
    for message in ("\1", "n,,", "n,,\1\1", f"p=tls-exporter,,{good}", f"n,a=x=y,{good}", f"n,,\1auth=\1{good[1:]}"):
        with Client(node, "imap") as client:
            assert client.authenticate("OAUTHBEARER", message).startswith("a BAD"), message


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_a_token_opens_another_users_account_only_for_a_delegate(node, provider, mechanism):
    owner, delegate = fresh_user(node), fresh_user(node)
    token = provider.token(delegate)
    assert attempt(node, token, owner, mechanism=mechanism) == "wrong"
    control.succeed(node.data, "PUT", f"/v1/users/{owner}/delegates/{delegate}")
    with Client(node, "imap") as client:
        assert client.authenticate(mechanism, *messages(mechanism, owner, token)) == "ok"
        assert session_users(node) & {owner, delegate} == {owner}
    control.succeed(node.data, "PUT", f"/v1/users/{delegate}/enabled", {"enabled": False})
    assert [attempt(node, token, name, mechanism=mechanism) for name in (owner, delegate)] == ["wrong", "wrong"]


def test_ldap_users_log_in_with_tokens_and_as_each_other(tmp_path, provider):
    with Slapd(tmp_path / "slapd") as slapd, login_server(tmp_path, settings_for(provider) | slapd.settings()) as node:
        (owner, _), (delegate, entry), (newcomer, _) = (slapd.user() for _ in range(3))
        assert attempt(node, provider.token(newcomer)) == "ok"
        control.succeed(node.data, "PUT", f"/v1/users/{owner}/delegates/{delegate}")
        token = provider.token(delegate)

        def both_ways():
            return {attempt(node, token, owner), log_in(node, f"{owner}*{delegate}")}

        assert both_ways() == {"ok"}
        with slapd.stopped():
            assert both_ways() == {"temporary"}
        until(lambda: both_ways() == {"ok"})
        slapd.delete(entry)
        assert both_ways() == {"wrong"}


def test_the_role_claim_decides_in_the_admin_api(node, provider):
    user = fresh_user(node)

    def token(*roles):
        return provider.token("operator@corp.example", {"access": {"roles": roles}}, audience="console")

    assert admin_status(node, "wrong") == 401
    assert (
        admin_status(node, provider.token(user, {"access": {"roles": ["holdfast-admin"]}}, audience="calendar")) == 401
    )
    assert admin_status(node, provider.token(user, audience="console")) == 403
    assert admin_status(node, token("holdfast-admins")) == 403
    assert admin_status(node, token("holdfast-read")) == 200
    assert admin_status(node, token("holdfast-read"), "DELETE", "/v1/sessions/999999") == 403
    assert admin_status(node, token("holdfast-operate"), "DELETE", "/v1/sessions/999999") == 404
    assert admin_status(node, token("holdfast-operate"), "DELETE", f"/v1/users/{user}") == 403
    assert admin_status(node, token("holdfast-read", "holdfast-admin"), "DELETE", f"/v1/users/{user}") == 200
    assert "by=oidc:operator@corp.example" in logged(node, "admin-change")[-1]


@pytest.mark.parametrize(
    ("settings", "options"),
    [
        ({"oidc.admin_audience": "console"}, {"audience": "console"}),
        ({"oidc.admin_audience": "", "oidc.admin_scope": "admin"}, {"scope": "admin"}),
    ],
)
def test_a_webmail_token_does_not_open_the_admin_api(tmp_path, provider, settings, options):
    with login_server(tmp_path, settings_for(provider) | settings) as node:
        user, roles = fresh_user(node), {"access": {"roles": ["holdfast-admin"]}}
        webmail, console = provider.token(user, roles), provider.token(user, roles, **options)
        assert (attempt(node, webmail), admin_status(node, webmail)) == ("ok", 401)
        assert (attempt(node, console), admin_status(node, console)) == ("wrong", 200)


def test_health_names_the_reason_while_every_token_is_refused(node, provider):
    user = fresh_user(node)
    assert attempt(node, provider.token(user)) == "ok"
    for options, is_reported in (({"overrides": {"exp": 1000}}, False), ({"claims": {"email_verified": False}}, True)):
        assert {attempt(node, provider.token(user, **options)) for _ in range(5)} == {"wrong"}
        assert ("all refused" in str(node.ctl_json("health"))) == is_reported
    assert "email_verified" in str(node.ctl_json("health"))
    assert attempt(node, provider.token(user)) == "ok"
    assert "all refused" not in str(node.ctl_json("health"))


def test_oauthbearer_needs_no_comma_after_the_name(node, provider):
    user = fresh_user(node)
    with Client(node, "submission") as client:
        assert client.authenticate("OAUTHBEARER", f"n,a={user}\1auth=Bearer {provider.token(user)}\1\1") == "ok"


def test_keys_are_fetched_again_for_a_new_key_and_when_they_are_old(node, provider):
    user = fresh_user(node)
    first = provider.token(user, alg="ES256")
    assert attempt(node, first) == "ok"
    provider.do("rotate")
    second = provider.token(user, alg="ES256")
    until(lambda: attempt(node, second) == "ok")
    assert attempt(node, first) == "wrong"
    provider.do("rotate")
    with node.reloaded({"oidc.key_refresh": "100 ms"}):
        until(lambda: attempt(node, second) == "wrong")


@pytest.mark.parametrize("mode", ["down", "garbage"])
def test_known_keys_outlive_an_outage_and_an_unknown_key_is_a_temporary_failure(node, provider, mode):
    user = fresh_user(node)
    known = provider.token(user)
    assert attempt(node, known) == "ok"
    provider.do("rotate")
    new = provider.token(user, alg="ES256")
    console = provider.token(user, {"access": {"roles": "holdfast-read"}}, alg="ES256", audience="console")
    with provider.failing(mode), node.reloaded({"oidc.key_refresh": "100 ms"}):
        until(lambda: attempt(node, new) == "temporary")
        assert [attempt(node, new, protocol=protocol) for protocol in PROTOCOLS] == ["temporary"] * 4
        assert (jmap_status(node, f"Bearer {new}"), admin_status(node, console)) == (503, 503)
        assert (attempt(node, known), log_in(node, user)) == ("ok", "ok")
        assert "OpenID provider" in str(node.ctl_json("health"))
    # Some logins succeeded during the outage too, so it takes a longer run of them to end the finding.
    until(lambda: attempt(node, new) == "ok" and "OpenID provider" not in str(node.ctl_json("health")))


def test_unknown_keys_do_not_cause_a_request_each(tmp_path, provider):
    settings = settings_for(provider) | {"oidc.retry_interval": "1 h", "oidc.jwks_url": f"{provider.issuer}/jwks"}
    with login_server(tmp_path, settings | {"oidc.algorithms": "PS256", "oidc.role_claim": ""}) as node:
        user = fresh_user(node)
        token = provider.token(user, alg="PS256")
        console = provider.token(user, {"access": {"roles": "holdfast-admin"}}, alg="PS256", audience="console")
        assert (attempt(node, token), admin_status(node, console)) == ("ok", 401)
        for number in range(10):
            assert attempt(node, encode({"alg": "PS256", "kid": str(number)}) + token[token.index(".") :]) == "wrong"
        assert node.metric("oidc_requests_total") == 1


def test_introspection_accepts_an_opaque_token_until_it_is_revoked(asking_node, provider):
    user = fresh_user(asking_node)
    token = provider.token(user, format="opaque")
    console = provider.token(user, {"access": {"roles": ["holdfast-read"]}}, format="opaque", audience="console")
    assert [attempt(asking_node, token, user, protocol) for protocol in PROTOCOLS] == ["ok"] * 4
    assert (jmap_status(asking_node, f"Bearer {token}"), admin_status(asking_node, console)) == (200, 200)
    for wrong in (provider.token(user, format="opaque", audience="calendar"), provider.token(user), f"x&token={token}"):
        assert attempt(asking_node, wrong) == "wrong"
    provider.do("revoke", value=token)
    provider.do("revoke", value=console)
    assert attempt(asking_node, token) == "wrong"
    assert (jmap_status(asking_node, f"Bearer {token}"), admin_status(asking_node, console)) == (401, 401)


@pytest.mark.parametrize("mode", ["down", "garbage"])
def test_an_introspection_outage_is_a_temporary_failure(asking_node, provider, mode):
    user = fresh_user(asking_node)
    token = provider.token(user, format="opaque")
    with provider.failing(mode):
        assert attempt(asking_node, token) == "temporary"
        assert jmap_status(asking_node, f"Bearer {token}") == 503
    until(lambda: attempt(asking_node, token) == "ok")


@pytest.mark.full
def test_a_silent_introspection_endpoint_is_a_temporary_failure(tmp_path, provider):
    with asking_server(tmp_path, provider, "2 s") as node:
        test_an_introspection_outage_is_a_temporary_failure(node, provider, "silent")


def test_the_servers_own_secrets_never_reach_the_provider(asking_node):
    user = fresh_user(asking_node)
    own = asking_node.ctl_json("user-token", "create", user, "phone")["token"]
    operator = asking_node.ctl_json("token", "create", "monitor", "read")["token"]
    password = asking_node.ctl_json("app-password", "create", user, "phone")["password"]
    before = asking_node.metric("oidc_requests_total")
    assert [jmap_status(asking_node, f"Bearer {token}") for token in (own, operator, password)] == [200, 401, 401]
    assert [admin_status(asking_node, token) for token in (own, operator, password)] == [401, 200, 401]
    assert [attempt(asking_node, token) for token in (own, operator, password)] == ["wrong"] * 3
    assert asking_node.metric("oidc_requests_total") == before


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"oidc.issuer": "http://id.example.org"}, "oidc.issuer: must be an https URL"),
        ({"oidc.jwks_url": "http://localhost.example.org/keys"}, "oidc.jwks_url: must be an https URL"),
        ({"oidc.audience": ""}, "requires oidc.audience"),
        ({"oidc.algorithms": "RS256, HS256"}, '"HS256" is not a supported algorithm'),
        ({"oidc.validation": "introspection"}, "requires oidc.client_id"),
        ({"oidc.role_claim": "roles"}, "requires an oidc.admin_audience"),
        ({"oidc.role_claim": "roles", "oidc.admin_audience": "a, holdfast"}, "that differs"),
        ({"auth.administrators": "root"}, '"root" is not an address'),
    ],
)
def test_an_unsafe_or_incomplete_configuration_is_refused(tmp_path, settings, message):
    server = Server(tmp_path, {"oidc.issuer": "https://127.0.0.1:9/realm", "oidc.audience": "holdfast"} | settings)
    server.write_configuration()
    command = [HOLDFASTD, "--config", server.config, "--data", server.data, "--check"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode != 0
    assert message in done.stderr


def test_a_token_opens_neither_a_renamed_account_nor_a_successors(tmp_path, provider):
    with login_server(tmp_path, settings_for(provider) | {"accounts.former_address_logs_in": "yes"}) as node:
        user = fresh_user(node)
        token, issued = provider.token(user), int(time.time())
        node.ctl("user", "rename", user, f"new.{user}")
        assert (attempt(node, token), log_in(node, user)) == ("wrong", "ok")
        node.ctl("alias", "remove", user)
        until(lambda: time.time() >= issued + 1)
        node.add_user(user)
        assert (attempt(node, token), attempt(node, provider.token(user))) == ("wrong", "ok")


def test_a_first_login_creates_the_user_but_takes_nobodys_address(tmp_path, provider, node):
    assert attempt(node, provider.token("first@example.org")) == "wrong"
    settings = settings_for(provider) | {"oidc.create_users": "yes", "auth.administrators": "master@example.org"}
    with login_server(tmp_path, settings) as server:
        former, renamed, disabled = (fresh_user(server) for _ in range(3))
        server.ctl("user", "remove", former)
        server.ctl("user", "rename", renamed, "kept@example.org")
        server.ctl("user", "disable", disabled)
        for alias in ("desk", "gone", "*"):
            server.ctl("alias", "set", f"{alias}@example.org", "kept@example.org")
        server.ctl("alias", "remove", "gone@example.org")
        pattern = {"pattern": "sales-.*", "target": "kept@example.org"}
        control.succeed(server.data, "PUT", "/v1/domains/example.org/patterns", pattern)
        before = server.ctl_json("user", "list")

        names = ["desk", "gone", "*", "sales-1", "master", "postmaster", "new+x"]
        for address in (former, renamed, disabled, "new@example.net", *(f"{name}@example.org" for name in names)):
            assert attempt(server, provider.token(address)) == "wrong", address
        assert attempt(server, provider.token("first@example.org", {"email_verified": False})) == "wrong"
        assert server.ctl_json("user", "list") == before
        assert [attempt(server, provider.token("first@example.org")) for _ in range(2)] == ["ok", "ok"]
        assert len(server.ctl_json("user", "list")["users"]) == len(before["users"]) + 1
