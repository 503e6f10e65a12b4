"""TLS, failover, the cache, the preset for Active Directory, and wrong settings."""

import socket
import subprocess

import pytest

from support import certificates, control
from support.findings import findings
from support.name_server import free_port
from support.patience import until
from support.server import HOLDFASTD, PASSWORD, Server
from support.slapd import ORG, Slapd, count, login, rcpt, serving

MAIL = b"Subject: Hello\r\n\r\nHello\r\n"


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return certificates.make(tmp_path_factory.mktemp("authority"), "ldap.example.org")


@pytest.fixture(scope="module")
def slapd(tmp_path_factory, authority):
    with Slapd(tmp_path_factory.mktemp("slapd"), authority) as running:
        yield running


def failed_servers(server):
    return [line for line in server.log_text().splitlines() if "ldap-unavailable" in line]


def test_it_fails_over_until_a_server_has_a_valid_certificate(tmp_path, slapd, authority):
    user, _ = slapd.user()
    with socket.create_server(("127.0.0.1", 0)) as silent, Slapd(tmp_path / "plain") as without_tls:
        bad = [
            f"ldap://127.0.0.1:{free_port()}",
            f"ldaps://127.0.0.1:{silent.getsockname()[1]}",
            f"ldap://127.0.0.1:{silent.getsockname()[1]}",
            without_tls.url,
            f"ldaps://127.0.0.2:{slapd.tls_port}",  # the certificate does not name this address
        ]
        settings = {"ldap.urls": " ".join([*bad, slapd.url]), "ldap.start_tls": "yes", "ldap.timeout": "500 ms"}
        with serving(tmp_path, slapd, {**settings, "ldap.ca_file": authority / "ca.pem"}) as server:
            until(lambda: login(server, user) == "OK")
            assert all(url in line for url, line in zip(bad, failed_servers(server), strict=False))
            assert server.metric("ldap_servers_down") == len(bad)
            assert findings(server) == []


def test_ldaps_reconnects_after_a_restart_and_caches_searches_only(tmp_path, slapd, authority):
    user, dn = slapd.user()
    settings = {"ldap.urls": slapd.tls_url, "ldap.ca_file": authority / "ca.pem", "ldap.cache_time": "1 h"}
    with serving(tmp_path, slapd, {**settings, "auth.login_cache": "0"}) as server:
        assert login(server, user) == "OK"
        with slapd.stopped():
            server.deliver(MAIL, to=user)
        slapd.replace(dn, userPassword="new")
        assert [login(server, user, "new"), login(server, user)] == ["OK", "AUTHENTICATIONFAILED"]
        assert failed_servers(server) == []


def test_a_wrong_service_password_or_base_is_no_unknown_user(tmp_path, slapd):
    user, _ = slapd.user()
    (tmp_path / "password").write_text("wrong\n")
    settings = {"ldap.password_file": tmp_path / "password", "ldap.domains": "example.org, example.net:ou=no,dc=test"}
    with serving(tmp_path, slapd, settings) as server:
        assert rcpt(server, user) // 100 == 4
        assert "ldap.bind_dn" in findings(server)[0]
        (tmp_path / "password").write_text((slapd.folder / "password").read_text())
        until(lambda: rcpt(server, user) == 250)
        assert rcpt(server, "someone@example.net") // 100 == 4
        assert "ou=no,dc=test" in findings(server)[0]


def test_the_preset_for_active_directory(tmp_path, slapd):
    user = "ann.smith@example.org"
    ann = slapd.add(
        f"cn=Smith\\, Ann (IT),{ORG}",
        objectClass=["user", "extensibleObject"],
        objectCategory="person",
        mail="Ann.Smith@example.org",
        proxyAddresses=[f"SMTP:{user}", "smtp:ann@example.net", "sip:phone@example.org"],
        sAMAccountName="asmith",
        userPrincipalName="1234@example.org",
        userAccountControl="66048",
        mDBOverHardQuotaLimit="2048",
        userPassword=PASSWORD,
    )
    slapd.group([ann], objectClass=["group", "extensibleObject"], proxyAddresses="smtp:it@example.org")
    quota = {"ldap.quota_attribute": "mDBOverHardQuotaLimit", "ldap.quota_unit": "1 KiB"}
    settings = {"ldap.preset": "active-directory", "auth.default_domain": "example.org", **quota}
    with serving(tmp_path, slapd, settings) as server:
        server.deliver(MAIL, to="ann@example.net")
        server.deliver(MAIL, to="it@example.org")
        assert count(server, user) == 2
        assert rcpt(server, "phone@example.org") == 550
        assert [login(server, name) for name in (user, "asmith", "1234@example.org")] == ["OK"] * 3
        assert '"bytes":2097152' in control.succeed(server.data, "GET", f"/v1/users/{user}").replace(" ", "")
        slapd.replace(ann, userAccountControl="66050")
        assert [login(server, "asmith"), rcpt(server, user)] == ["AUTHENTICATIONFAILED", 250]


@pytest.mark.parametrize(
    ("setting", "value", "words"),
    [
        ("ldap.urls", "127.0.0.1", "ldap://HOST"),
        ("ldap.base", "", "search base"),
        ("ldap.base", "example.org", "not a DN"),
        ("ldap.domains", "example.org:", "DOMAIN:BASE"),
        ("ldap.user_filter", "(a=b))(c=d", "not an LDAP filter"),
        ("ldap.user_filter", "objectClass=person", "not an LDAP filter"),
        ("ldap.address_attribute", "mail)", "attribute name"),
        ("ldap.bind_dn", "cn=reader", "ldap.password_file"),
    ],
)
def test_a_wrong_setting_is_named(tmp_path, setting, value, words):
    server = Server(tmp_path, {"ldap.urls": "ldap://127.0.0.1:9", "ldap.base": ORG, setting: value})
    server.write_configuration()
    command = [HOLDFASTD, "--config", server.config, "--data", server.data, "--check"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode != 0
    assert setting in done.stderr
    assert words in done.stderr
