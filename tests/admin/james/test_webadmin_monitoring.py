"""Connections, health checks by James's names, date filters, and reindexing by id."""

import re

import pytest

from support.ruled import Ruled
from support.webadmin import WebAdmin


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with Ruled(tmp_path_factory.mktemp("monitoring")) as server:
        server.settings["admin.listen"] = f"127.0.0.1:{server.port('admin')}"
        server.use_clock()
        server.james = WebAdmin.of(server.begin())
        yield server


def test_connections(site):
    user, other = site.users(2)
    with site.imap(user, tls=True):
        [channel] = site.james.get(f"/servers/channels/{user}")
        assert (channel["protocol"], channel["username"], channel["isEncrypted"]) == ("IMAP", user, True)
        assert channel in site.james.get("/servers/channels") and site.james.get(f"/servers/channels/{other}") == []
        assert site.james.get("/servers/connectedUsers") == [user]


def test_reindexing_by_id(site):
    [user] = site.users(1)
    site.send(user)
    with site.imap(user) as client:
        client.select()
        message = re.search(r"EMAILID \((.*?)\)", client.fetch("1", "EMAILID")[1][0].decode())[1]
    mailbox = site.james.get(f"/users/{user}/mailboxes")[0]["mailboxId"]
    site.add_domain("b.test")
    stranger = WebAdmin.of(site, "operate", domain="b.test")
    for path, subject in {f"/mailboxes/{mailbox}": f"{user}/INBOX", f"/messages/{message}": user}.items():
        task = site.james.task("POST", f"{path}?task=reIndex")["taskId"]
        assert site.api("GET", f"/v1/tasks/{task}")["subject"] == subject
        assert stranger.status("POST", f"{path}?task=reIndex") == 403
        assert site.james.status("POST", f"{path}!?task=reIndex") == 400


def test_date_filters(site):
    [user] = site.users(1)
    site.use_one("data", "", "{store: kept}")
    site.send(user)
    [old] = site.james.get(mails := "/mailRepositories/var%2Fmail%2Fkept/mails")
    site.skip_time(7200)
    site.send(user, sender="other@example.net")
    [new] = set(site.james.get(mails)) - {old}
    assert [site.james.get(f"{mails}?updated{side}=1h") for side in ("Before", "After")] == [[old], [new]]


def test_a_check_has_only_its_own_findings(site):
    site.use_one("data", "", "{store: errors}")
    site.send(site.users(1))
    check = site.james.get("/healthcheck/checks/Guice%20application%20lifecycle")
    assert (check["status"], check["escapedComponentName"]) == ("healthy", "Guice%20application%20lifecycle")
    assert site.james.get("/healthcheck/checks/EmptyErrorMailRepository")["status"] == "degraded"
    assert site.james.get("/healthcheck?check=OpenSearch%20Backend")["status"] == "healthy"
