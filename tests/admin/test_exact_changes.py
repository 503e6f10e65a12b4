"""The API changes only what its caller has seen, and reports states as they are."""

import base64
import http.client
import json
from urllib.parse import quote

import pytest

from support import totp
from support.console import basic, call
from support.office import office, queue_mail, relay, subjects  # noqa: F401
from support.page import TOKEN
from support.patience import until
from support.sending import incoming, queued
from support.server import PASSWORD
from support.vault import expunge


@pytest.fixture
def server(office):  # noqa: F811
    return office


def request(server, method, path, body=None, headers=None):
    """The response, with its JSON in `body`."""
    connection = http.client.HTTPConnection("127.0.0.1", server.port("admin"), timeout=30)
    common = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"}
    connection.request(method, path, body and json.dumps(body), common | (headers or {}))
    response = connection.getresponse()
    response.body = json.loads(response.read() or "null")
    connection.close()
    return response


def found(server, subject):
    return server.api("GET", f"/v1/mail-log?subject={quote(subject)}")["events"]


def test_an_outdated_save_does_not_bring_a_member_back(server):
    stays, removed, added = server.users(3)
    url = "/v1/aliases/board@example.org"
    assert request(server, "PUT", url, {"targets": [stays, removed]}, {"If-None-Match": "*"}).status == 204
    assert request(server, "PUT", url, {"targets": [added]}, {"If-None-Match": "*"}).status == 412
    old = request(server, "GET", url).headers["ETag"]
    server.api("DELETE", f"{url}/targets/{removed}")
    for tag in (old, "", f"W/{request(server, 'GET', url).headers['ETag']}"):
        assert request(server, "PUT", url, {"targets": [stays, removed, added]}, {"If-Match": tag}).status == 412
    assert request(server, "DELETE", url, headers={"If-Match": old}).status == 412

    new = request(server, "GET", url).headers["ETag"]
    assert request(server, "PUT", url, {"targets": [stays, added]}, {"If-Match": f"{old}, {new}"}).status == 204
    assert server.send("board@example.org").startswith("250")
    assert server.counts(stays, removed, added) == [1, 0, 1]

    server.api("DELETE", url)
    assert request(server, "PUT", url, {"targets": [removed]}, {"If-Match": "*"}).status == 412


def test_a_condition_is_not_ignored_by_a_route_that_has_no_tag(server):
    [user] = server.users(1)
    response = request(server, "DELETE", f"/v1/users/{user}", headers={"If-Match": '"any"'})
    assert response.status == 422 and "If-Match" in response.body["detail"]
    server.imap(user).logout()


def test_the_queue_deletes_what_a_dry_run_has_counted(server):
    for name in ("ann", "joann"):
        server.add_user(f"{name}@example.org")
    queue_mail(server, "ann@example.org")
    others = {queue_mail(server, "joann@example.org")}

    def count(sender):
        return server.api("POST", "/v1/queue/delete", {"sender": sender, "dry_run": True})

    patterns = ("*ANN@*", "*joa*", "ann", "ample.org", "**", "ann@example.org")
    assert [count(pattern)["recipients"] for pattern in patterns] == [2, 1, 0, 0, 0, 1]
    counted = count("ann@example.org")
    others.add(queue_mail(server, "ann@example.org"))
    done = server.api("POST", "/v1/queue/delete", {"sender": "ann@example.org", "until_us": counted["until_us"]})
    assert done["recipients"] == 1 and {row["id"] for row in queued(server, "&sender=*ann*")} == others


@pytest.mark.parametrize(
    "verb, outcome, body",
    [("delete", "discarded", "x\r\n"), ("bounce", "bounced", "a line of text\r\n" * 30000)],
    ids=["small", "large"],
)
def test_stopped_mail_is_found_by_its_subject(server, verb, outcome, body):
    [user] = server.users(1)
    name = queue_mail(server, user, f"Minutes to {verb}", body=body)
    assert server.ctl_json("queue", "subject", name) == {"subject": f"Minutes to {verb}"}
    server.ctl("queue", verb, name)
    until(lambda: outcome in [event["outcome"] for event in found(server, f"Minutes to {verb}")])


def test_mail_that_is_deleted_from_a_repository_is_found_as_discarded(server):
    [user] = server.users(1)
    server.send(user, incoming("Dubious offer", fields="X-Hold: 1\r\n"))
    [stored] = until(lambda: found(server, "Dubious offer"))
    assert stored["repository"] == "review"
    assert not server.api("GET", "/v1/repositories/review/mails?sender=ann")["mails"]
    [mail] = server.api("GET", f"/v1/repositories/review/mails?sender=*ann*&recipient={user}")["mails"]
    server.api("DELETE", f"/v1/repositories/review/mails/{mail['id']}")
    until(lambda: len(found(server, "Dubious offer")) == 2)
    last = found(server, "Dubious offer")[0]
    assert (last["outcome"], last["mail"], last["recipient"]) == ("discarded", stored["mail"], user)


def test_find_takes_a_pasted_address_and_a_long_subject(server):
    [user] = server.users(1)
    subject = " ".join(["Überlang"] * 70)
    server.send(user, incoming(subject))
    until(lambda: found(server, subject))
    assert server.api("GET", f"/v1/mail-log?recipient={quote(f'Someone <{user}>')}")["events"]


def test_the_vault_includes_subfolders_only_on_request(server):
    [user] = server.users(1)
    with server.imap(user) as client:
        for folder in ("INBOX", "Work", "Work/2026", "Workshop"):
            client.create(folder)
            client.append(folder, None, None, incoming(folder))
            expunge(client, folder=folder)

    def listed(folder):
        return sorted(
            one["subject"] for one in server.api("GET", f"/v1/users/{user}/vault?mailbox={folder}")["messages"]
        )

    assert [listed(name) for name in ("inbox", "Work", "Work/")] == [["INBOX"], ["Work"], ["Work", "Work/2026"]]
    server.api("POST", f"/v1/users/{user}/restore-vault?mailbox=Work/", {"mailbox": "Inbox"})
    until(lambda: subjects(server, user) == ["Work", "Work/2026"])


def test_searches_for_domains_names_and_members(server):
    server.add_domain("bücher.test")
    server.add_user("leser@bücher.test")
    url = "/v1/users/leser@xn--bcher-kva.test/identities"
    server.api("PUT", f"{url}/{server.api('GET', url)['identities'][0]['id']}", {"name": "Jörg Leser"})
    server.api("PUT", "/v1/aliases/readers@example.org", {"targets": ["leser@bücher.test"]})
    server.api("PUT", "/v1/aliases/others@example.org", {"targets": server.users(2)})

    def names(kind, search):
        return [one.get("address", one.get("name")) for one in server.api("GET", f"/v1/{kind}?limit=1&{search}")[kind]]

    assert names("domains", f"contains={quote('Büch')}") == ["xn--bcher-kva.test"]
    for search in (f"contains={quote('r@bücher')}", f"name={quote('jörg')}"):
        assert names("users", search) == ["leser@xn--bcher-kva.test"]
    assert names("aliases", f"member={quote('bücher')}") == ["readers@example.org"]
    assert "readers@" in server.ctl("alias", "list", "--member", "leser").stdout
    assert "user" not in server.ctl("user", "list", "--name", "leser").stdout


def test_a_leaver_and_a_suspended_forward_are_shown(server):
    leaver, disabled = server.users(2)
    server.api("PUT", "/v1/aliases/crew@example.org", {"targets": [leaver, disabled]})
    server.api("PUT", f"/v1/users/{disabled}/forward", {"targets": ["far@example.net"]})
    assert "suspended" not in server.api("GET", f"/v1/users/{disabled}/forward")
    server.ctl("user", "disable", disabled)
    server.ctl("user", "leave", leaver)
    assert server.api("GET", f"/v1/users/{disabled}/forward")["suspended"]
    assert [server.api("GET", f"/v1/users/{user}").get("has_left") for user in (leaver, disabled)] == [True, None]
    assert server.api("GET", "/v1/aliases/crew@example.org")["leavers"] == [leaver]


def test_a_lockdown_is_shown_until_the_user_is_enabled(server):
    def is_shown():
        return server.api("GET", f"/v1/users/{user}").get("locked_down", False)

    [user] = server.users(1)
    server.ctl("user", "lockdown", user, "--dry-run")
    assert not is_shown()
    server.ctl("user", "lockdown", user)
    assert is_shown()
    server.ctl("user", "enable", user)
    server.ctl("user", "disable", user)
    assert not is_shown()


def test_a_bad_domain_among_several_is_named(server):
    refused = server.ctl("tenant", "add", "acme", "good.example", "bad..example", check=False)
    assert refused.returncode == 1 and '"bad..example"' in refused.stderr


def test_a_refusal_at_rcpt_counts_as_a_full_mailbox(server):
    [user] = server.users(1)
    server.api("PUT", f"/v1/users/{user}/quota", {"bytes": 0, "count": 1})
    server.send(user)
    assert server.send(user).startswith("552 5.2.2")
    assert until(lambda: server.api("GET", "/v1/overview")["last_day"]["full"]) == 1


def test_odd_input_is_named(server):
    response = request(server, "PUT", "/v1/aliases/odd@example.org", {"targets": ["a@example.org", "carol"]})
    assert response.status == 422 and response.body["detail"].startswith("carol: ")
    assert "every detail" in request(server, "PUT", "/v1/drop-list/plus+tag@example.net").headers["Holdfast-Warning"]


def test_the_preview_of_an_import_counts_against_the_tenant_s_limit(server):
    server.ctl("tenant", "add", "shop", "shop.example")
    server.api("PUT", "/v1/tenants/shop/limits", {"max_users": 3})
    server.add_user("old@shop.example")
    rows = "".join(f"{name}@shop.example,{PASSWORD},5 MiB\n" for name in ("old", "one", "two", "three"))
    sheet = {"file": base64.b64encode(f"Email,Password,Quota\n{rows}".encode()).decode()}

    def send(**more):
        return server.api("POST", "/v1/user-sheet", sheet | more)["rows"]

    preview = send(dry_run=True)
    assert "quota differs" in preview[0]["detail"] and "limit of 3 users" in preview[3]["detail"]
    assert [row["result"] for row in send(dry_run=True, after="2")] == ["added", "failed"]
    assert [row["result"] for row in preview] == [row["result"] for row in send()]


@pytest.mark.alarms
def test_only_a_failed_task_is_dismissed(server):
    failed, done = (server.api("POST", "/v1/tasks", {"kind": kind})["id"] for kind in ("accept-loss", "directory"))
    until(lambda: [server.api("GET", f"/v1/tasks/{task}")["state"] for task in (failed, done)] == ["failed", "done"])
    assert request(server, "DELETE", f"/v1/tasks/{done}").status == 422
    server.ctl("task", "dismiss", failed)
    assert not server.api("GET", "/v1/overview")["tasks_failed"]


def test_a_recovery_code_is_used_by_a_user(server):
    [user] = server.users(1)
    url = f"/v1/users/{user}"
    offer = server.api("POST", f"{url}/totp")
    server.api("PUT", f"{url}/totp", {"key": offer["key"], "code": totp.code(offer["secret"])})
    code = server.api("POST", f"{url}/totp/recovery-codes")["codes"][0]
    status, caller = call(server.port("self_service"), basic(user), "GET", "/v1/caller", code=code)
    assert status == 200 and not [route for route in caller["routes"] if route.endswith("/phones")]
    last = server.api("GET", f"{url}/journal")["events"][0]
    assert (last["text"], last["actor"]["kind"], last["actor"]["protocol"]) == (
        "used a recovery code",
        "user",
        "self-service",
    )


def test_what_an_older_node_would_misread_waits_for_its_level(bare_server):
    bare_server.settings |= {"domains": "example.org", "tests.feature_level": "8"}
    bare_server.start().add_user("ann@example.org")
    for command in (
        ("queue", "delete", "--sender", "*ann*"),
        ("vault", "restore", "ann@example.org", "--all", "--from", "Work/"),
    ):
        assert "feature level 9" in bare_server.ctl(*command, check=False).stderr
