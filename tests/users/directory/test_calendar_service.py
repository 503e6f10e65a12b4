"""What Holdfast does for the calendar service. tests/release/test_calendars.py runs the service itself."""

import base64
import contextlib
import http.client
import json
import os
import pathlib
import plistlib
import random
import uuid

import pytest

from support import certificates, control
from support.backups import back_up, backing_up, health, restored, with_users
from support.erasure import erase_after
from support.jmap import fetch
from support.name_server import NameServer
from support.server import PASSWORD, Server

ALICE, BOB = "alice@example.org", "bob@example.org"
KEPT = 14


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("calendars")
    (folder / "status").write_text("")
    with Server(folder, {"calendars.status_path": folder / "status"}) as server:
        server.settings["jmap.listen"] = f"127.0.0.1:{server.port('jmap')}"
        server.start()
        server.add_domain("example.org")
        yield server


def basic(name, password):
    return "Basic " + base64.b64encode(f"{name}:{password}".encode()).decode()


def log_in(server, name, password=PASSWORD):
    return fetch(server, "GET", "/calendar/auth", headers={"Authorization": basic(name, password)})


def account_of(server, user):
    return server.ctl_json("user", "show", user)["account"]


def save(server, account, content):
    body = {"content": base64.b64encode(content).decode()}
    return control.request(server.data, "POST", f"/v1/calendar-copies/{account}", body)[0]


def copies(server, account):
    path = f"/v1/calendar-copies/{account}"
    times = [copy["saved_us"] for copy in control.get(server.data, path)["copies"]]
    return [base64.b64decode(control.get(server.data, f"{path}?saved_us={time}")["content"]) for time in times]


def is_erased(server, account):
    return control.get(server.data, f"/v1/calendar-copies/{account}")["erased"]


def test_a_login_names_the_account_until_the_lockdown(site):
    user = "o'brien@example.org"
    site.add_user(user)
    account = account_of(site, user)
    reply = log_in(site, user)
    assert (reply.status, reply.headers["Holdfast-Account"]) == (200, account)
    assert reply.headers["Holdfast-Authorization"] == basic(account, PASSWORD)
    assert log_in(site, user, "wrong").status == 401

    phone = site.ctl_json("app-password", "create", user, "phone")["password"]
    limited = site.ctl_json("app-password", "create", user, "script", "--only", "jmap")["password"]
    assert (log_in(site, user, phone).status, log_in(site, user, limited).status) == (200, 401)

    site.ctl("user", "lockdown", user)
    assert log_in(site, user).status == log_in(site, user, phone).status == 401


def test_each_lockdown_that_revokes_shares_stays_listed(site: Server) -> None:
    def revoked_us(address: str) -> int:
        [entry] = (one for one in control.get(site.data, "/v1/users")["users"] if one["address"] == address)
        return int(entry.get("shares_revoked_us", 0))

    user, renamed = "victim@example.org", "renamed@example.org"
    site.add_user(user)
    assert "calendars" in site.ctl("user", "lockdown", user, "--dry-run").stdout
    assert "calendars" not in site.ctl("user", "lockdown", user, "--keep-shares").stdout
    assert not revoked_us(user)
    site.ctl("user", "lockdown", user)
    first = revoked_us(user)
    site.ctl("user", "enable", user)
    site.ctl("user", "rename", user, renamed)
    assert revoked_us(renamed) == first > 0
    site.ctl("user", "lockdown", renamed)
    assert revoked_us(renamed) > first


def test_a_tenants_user_is_refused(site):
    site.ctl("tenant", "add", "shop", "shop.example")
    site.add_user("ann@shop.example")
    assert log_in(site, "ann@shop.example").status == 403


def test_health_repeats_the_services_report_and_notices_its_silence(site):
    status = site.folder / "status"
    assert "calendar" not in str(health(site))
    status.write_text("the calendar service is down\n")
    assert "the calendar service is down" in str(health(site))
    os.utime(status, (0, 0))
    assert "calendar backups and user updates have stopped" in str(health(site))
    status.unlink()
    assert "calendar backups and user updates have stopped" in str(health(site))
    status.write_text("")


def with_tls(folder: pathlib.Path, *, is_set_up: bool = True) -> Server:
    certificates.make(folder, "mail.example.org")
    settings = {"server.name": "mail.example.org", "domains": "example.org"}
    settings |= {"tls.certificate": folder / "certificate.pem", "tls.key": folder / "key.pem"}
    return Server(folder, settings | ({"calendars.status_path": folder / "status"} if is_set_up else {}))


def dav_findings(server: Server, domain: str = "example.org") -> list[str]:
    lines = server.ctl("domain", "dns", domain, "--check", check=False).stdout.splitlines()
    return [lines[at + 1] for at, line in enumerate(lines) if "davs._tcp." in line and " IN SRV " in line]


def test_the_srv_records_are_checked(tmp_path: pathlib.Path) -> None:
    hosts = ["mail.example.org. A 192.0.2.25", "alias.test. A 192.0.2.25", "other.test. A 192.0.2.99"]
    with NameServer(hosts, bogus=["_tcp.broken.test"]) as names, with_tls(tmp_path) as server:
        server.settings |= names.settings()
        server.start()
        assert [finding.startswith("; Problem: There is no such") for finding in dav_findings(server)] == [True] * 2
        printed = server.ctl("domain", "dns", "example.org").stdout.splitlines()
        caldav, carddav = (line.replace(" IN ", " ") for line in printed if "davs._tcp." in line)
        for data, expected in (
            (caldav.partition(" SRV ")[2], "; OK"),
            ("5 0 443 alias.test.", "; OK"),
            ("0 1 443 other.test.", '; Problem: The published record leads to port 443 of "other.test."'),
            ("0 1 8443 mail.example.org.", "; Problem: The published record leads to port 8443"),
            ("0 0 443 .", '; Problem: The published record leads to port 443 of "."'),
        ):
            names.set([*hosts, f"_caldavs._tcp.example.org. SRV {data}", carddav])
            calendars, contacts = dav_findings(server)
            assert calendars.startswith(expected) and contacts.startswith("; OK")

        server.add_domain("broken.test")
        assert dav_findings(server, "broken.test")[0].startswith("; Problem: A DNS lookup failed")
        server.ctl("tenant", "add", "shop", "shop.example")
        assert "davs" not in server.ctl("domain", "dns", "shop.example").stdout


def self_service(server: Server, path: str, headers: dict[str, str]) -> bytes:
    connection = http.client.HTTPSConnection("127.0.0.1", server.port("self_service_tls"), context=server.tls_context())
    with contextlib.closing(connection):
        connection.request("GET", path, headers=headers)
        response = connection.getresponse()
        assert response.status == 200
        return response.read()


@pytest.mark.parametrize("is_set_up", [True, False])
def test_only_users_who_can_log_in_are_told_of_calendars(tmp_path: pathlib.Path, is_set_up: bool) -> None:
    with NameServer() as dns, with_tls(tmp_path, is_set_up=is_set_up) as server:
        server.settings |= dns.settings()
        server.settings["jmap.listen"] = f"127.0.0.1:{server.port('jmap')}"
        server.settings["admin.self_service_listen_tls"] = f"127.0.0.1:{server.port('self_service_tls')}"
        server.start()
        server.ctl("tenant", "add", "shop", "shop.example")
        assert fetch(server, "GET", "/calendar/auth").status == (401 if is_set_up else 404)
        assert len(dav_findings(server)) == 2 * is_set_up
        # These documents are the same for all users.
        assert b"dav" not in fetch(server, "GET", "/mail/config-v1.1.xml").body
        assert b"dav" not in fetch(server, "GET", "/mail/apple.mobileconfig").body

        for user, has_calendars in ((ALICE, is_set_up), ("ann@shop.example", False)):
            server.add_user(user)
            caller = json.loads(self_service(server, "/v1/caller", {"Authorization": basic(user, PASSWORD)}))
            assert caller.get("calendars", False) == has_calendars
            made = control.request(server.data, "POST", f"/v1/users/{user}/phones", {"name": "phone"})[1]
            url = json.loads(made)["url"]
            cookie = {"Cookie": f"holdfast-phone={url.partition('#')[2]}"}
            mail, *others = plistlib.loads(self_service(server, "/mail.mobileconfig", cookie))["PayloadContent"]
            names = [one.get("CalDAVUsername") or one["CardDAVUsername"] for one in others]
            assert (mail["EmailAddress"], names) == (user, [user] * 2 * has_calendars)


def test_copies_are_backed_up_held_and_erased_with_the_mail(tmp_path):
    settings = backing_up(tmp_path) | {"content.reclaim_interval": "100 ms", "usage.delay": "0"}
    contents = [random.Random(0).randbytes(200_000), *(b"%d" % n for n in range(KEPT))]
    with with_users(tmp_path / "site", settings) as server:
        alice, held = account_of(server, ALICE), account_of(server, BOB)
        server.ctl("retention", "hold", BOB)
        for content in contents:
            assert save(server, alice, content) == save(server, held, content) == 204
        assert copies(server, alice) == contents[:0:-1]
        back_up(server)

        for user in (ALICE, BOB):
            server.ctl("user", "remove", user)
        assert not is_erased(server, alice) and not is_erased(server, uuid.uuid4())
        erase_after(server, 100, 1)
        assert is_erased(server, alice) and save(server, alice, b"late") == 404 and not copies(server, alice)
        assert not is_erased(server, held) and copies(server, held) == contents[::-1]
    with restored(tmp_path / "new", settings) as server:
        assert copies(server, held) == contents[::-1]
