"""The recipe of docs/guides/oidc-providers.md, against a real Keycloak."""

import json
import os
import pathlib
import shutil
import signal
import subprocess
import time
import urllib.parse
import urllib.request

import pytest

from support.logins import Client, jmap_status, log_in, logged, login_server
from support.name_server import free_port
from support.slapd import Slapd

pytestmark = [pytest.mark.full, pytest.mark.timeout(1200)]
ROOT = pathlib.Path(__file__).parents[3]
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))
ANN, UNVERIFIED = "ann@example.org", "bob@example.org"


def resource(name):
    return {"clientId": name, "secret": "secret", "standardFlowEnabled": False}


def application(name, *audiences, **more):
    mappers = [
        {
            "name": audience,
            "protocol": "openid-connect",
            "protocolMapper": "oidc-audience-mapper",
            "config": {
                "included.client.audience": audience,
                "access.token.claim": "true",
                "introspection.token.claim": "true",
                "lightweight.claim": "true",
            },
        }
        for audience in audiences
    ]
    return {
        "clientId": name,
        "publicClient": True,
        "directAccessGrantsEnabled": True,
        "protocolMappers": mappers,
    } | more


def person(address):
    return {
        "username": address,
        "email": address,
        "emailVerified": address != UNVERIFIED,
        "firstName": "A",
        "lastName": "B",
        "enabled": True,
        "credentials": [{"type": "password", "value": "password"}],
        "realmRoles": ["holdfast-admin"],
    }


REALM = {
    "realm": "company",
    "enabled": True,
    "accessTokenLifespan": 1800,
    "roles": {"realm": [{"name": "holdfast-admin"}]},
    "users": [person(ANN), person(UNVERIFIED)],
    "clients": [
        resource("holdfast"),
        resource("holdfast-admin"),
        application("webmail", "holdfast"),
        application("console", "holdfast-admin", "holdfast"),
        application("calendar"),
        application("terse", "holdfast"),
    ],
}
# Its tokens lack the address, which only the userinfo endpoint has.
REALM["clients"][-1]["defaultClientScopes"] = ["basic"]
REALM["clients"][-1]["protocolMappers"].append(
    {
        "name": "email",
        "protocol": "openid-connect",
        "protocolMapper": "oidc-usermodel-attribute-mapper",
        "config": {
            "user.attribute": "email",
            "claim.name": "email",
            "userinfo.token.claim": "true",
            "access.token.claim": "false",
            "introspection.token.claim": "false",
        },
    }
)


def is_up(issuer):
    try:
        with OPENER.open(f"{issuer}/.well-known/openid-configuration", timeout=60):
            return True
    except OSError:
        return False


@pytest.fixture(scope="module")
def issuer(tmp_path_factory):
    subprocess.run([ROOT / "tools/install-keycloak"], check=True)
    home, port = tmp_path_factory.mktemp("keycloak") / "home", free_port()
    shutil.copytree(ROOT / "build-counterparts/keycloak", home)
    (home / "data/import").mkdir(parents=True)
    (home / "data/import/company-realm.json").write_text(json.dumps(REALM))
    options = f"--http-enabled=true --http-host=127.0.0.1 --http-port={port} --hostname-strict=false --cache=local"
    command = [home / "bin/kc.sh", "start", "--optimized", "--import-realm", *options.split()]
    environment = os.environ | {"JAVA_OPTS_APPEND": "-XX:TieredStopAtLevel=1"}
    url = f"http://127.0.0.1:{port}/realms/company"
    with (
        (home / "log").open("w") as log,
        subprocess.Popen(command, stdout=log, stderr=log, env=environment, start_new_session=True) as process,
    ):
        try:
            while not is_up(url):
                assert process.poll() is None, (home / "log").read_text()
                time.sleep(0.5)
            yield url
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)


def tokens(issuer, client, user=ANN):
    form = {"grant_type": "password", "client_id": client, "username": user, "password": "password", "scope": "openid"}
    with OPENER.open(f"{issuer}/protocol/openid-connect/token", urllib.parse.urlencode(form).encode(), 120) as reply:
        return json.load(reply)


def opens(node, token):
    """Whether the token opens IMAP, JMAP and the admin API."""
    with Client(node, "imap") as client:
        imap = client.authenticate("OAUTHBEARER", f"n,,\1auth=Bearer {token}\1\1", "\1")
    request = urllib.request.Request(
        f"http://127.0.0.1:{node.port('admin')}/v1/domains", headers={"Authorization": f"Bearer {token}"}
    )
    try:
        with OPENER.open(request, timeout=60) as reply:
            admin = reply.status
    except urllib.error.HTTPError as refusal:
        admin = refusal.code
    return imap, jmap_status(node, f"Bearer {token}"), admin


def serving(folder, issuer, validation, more=None):
    (folder / "secret").write_text("secret\n")
    settings = {
        "oidc.issuer": issuer,
        "oidc.audience": "holdfast",
        "oidc.admin_audience": "holdfast-admin",
        "oidc.role_claim": "realm_access.roles",
        "oidc.validation": validation,
        "oidc.client_id": "holdfast",
        "oidc.client_secret_file": folder / "secret",
        "oidc.timeout": "25 s",
    }
    return login_server(folder, settings | (more or {}))


MAIL_ONLY, NOTHING = ("ok", 200, 401), ("wrong", 401, 401)


@pytest.mark.parametrize("validation", ["jwks", "introspection"])
def test_each_token_opens_what_it_was_issued_for(tmp_path, issuer, validation):
    with serving(tmp_path, issuer, validation) as node:
        node.add_user(ANN)
        node.add_user(UNVERIFIED)
        webmail = tokens(issuer, "webmail")
        assert opens(node, webmail["access_token"]) == MAIL_ONLY, logged(node, "oidc-token-refused")
        assert opens(node, tokens(issuer, "console")["access_token"]) == ("ok", 200, 200)
        assert opens(node, webmail["id_token"]) == NOTHING
        for client, user in (("calendar", ANN), ("terse", ANN), ("webmail", UNVERIFIED)):
            assert opens(node, tokens(issuer, client, user)["access_token"]) == NOTHING


def test_userinfo_completes_a_token_but_not_one_for_another_audience(tmp_path, issuer):
    more = {"oidc.userinfo": "yes", "oidc.require_verified_email": "no"}
    with serving(tmp_path, issuer, "introspection", more) as node:
        node.add_user(ANN)
        node.add_user(UNVERIFIED)
        assert opens(node, tokens(issuer, "terse")["access_token"]) == MAIL_ONLY, logged(node, "oidc-token-refused")
        assert opens(node, tokens(issuer, "webmail", UNVERIFIED)["access_token"]) == MAIL_ONLY
        assert opens(node, tokens(issuer, "calendar")["access_token"]) == NOTHING


def test_with_passwords_off_an_ldap_user_logs_in_only_through_the_provider(tmp_path, issuer):
    rules = tmp_path / "rules.yaml"
    rules.write_text("- {name: no-oidc, stage: login, if: {credential: oidc, protocol: [jmap, console]}, then: reject}")
    with Slapd(tmp_path / "slapd") as slapd:
        slapd.user(mail=ANN)
        with serving(tmp_path, issuer, "jwks", slapd.settings() | {"rules.file": rules}) as node:
            assert log_in(node, ANN) == "ok"
            with node.reloaded({"auth.require_app_passwords": "yes"}):
                assert log_in(node, ANN) == "wrong"
                assert opens(node, tokens(issuer, "console")["access_token"]) == ("ok", 401, 401)
