"""James's WebAdmin routes beyond the recorded ones, and what tokens may do with them."""

import itertools
import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import control
from support.patience import until
from support.receiver import Receiver
from support.ruled import Ruled
from support.server import PASSWORD
from support.vault import expunge, fetch_all
from support.webadmin import WebAdmin

KEY = b"a key that both know"
HOLD = "- {name: hold, stage: data, then: [{store: quarantine}]}"
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def receiver():
    made = Receiver(KEY)
    yield made
    made.close()


@pytest.fixture(scope="module")
def site(tmp_path_factory, receiver):
    folder = tmp_path_factory.mktemp("james")
    (folder / "key").write_bytes(KEY + b"\n")
    (folder / "hooks").write_text(f"one {receiver.url}/one {folder}/key flagged\n")
    with Ruled(folder, rules="[]") as server:
        server.settings |= {
            "admin.listen": f"127.0.0.1:{server.port('admin')}",
            "admin.threads": 2,
            "admin.failure_delay": "0",
            "outbound.enabled": "yes",
            "outbound.hold": "yes",
            "usage.delay": "0",
            "webhook.hooks": folder / "hooks",
            "webhook.connect_timeout": "1 min",
            "webhook.timeout": "1 min",
        }
        yield server.begin()


@pytest.fixture(scope="module")
def james(site):
    return WebAdmin.of(site)


@pytest.fixture
def domain(james):
    name = f"d{next(NUMBERS)}.example"
    james.do("PUT", f"/domains/{name}")
    return name


@pytest.fixture
def user(james, domain):
    james.do("PUT", f"/users/ann@{domain}", {"password": PASSWORD})
    return f"ann@{domain}"


def mail(subject):
    head = 'From: "Roe, Sam" <sam@example.net>\r\nTo: a@example.org, B <b@example.org>\r\n'
    return f"{head}Subject: {subject}\r\n\r\ntext\r\n".encode()


def test_only_the_overall_health_needs_no_token(site, james, user):
    for client in (WebAdmin(site), WebAdmin(site, "wrong")):
        assert list(client.get("/healthcheck")) == ["status"]
        for path in (
            "/users",
            "/domains",
            "/mailQueues",
            "/healthcheck/checks",
            "/healthcheck/checks/Readiness",
            "/users/a/b/c",
        ):
            assert client.status("GET", path) == 401, path
        assert client.status("DELETE", f"/users/{user}") == 401
    assert [check["componentName"] for check in james.get("/healthcheck")["checks"]] == ["Readiness", "Findings"]
    assert james.get("/healthcheck/checks") == james.get("/healthcheck")["checks"]
    assert james.get("/healthcheck/checks/Readiness")["status"] == "healthy"
    assert james.status("GET", "/healthcheck/checks/Other") == 404


def test_roles_apply(site, user):
    reader, operator = WebAdmin.of(site, "read"), WebAdmin.of(site, "operate")
    assert {"username": user} in reader.get("/users")
    assert reader.status("POST", "/mailboxes?task=reIndex") == 403
    assert reader.status("GET", "/mailRepositories/quarantine/mails") == 403
    operator.task("POST", f"/users/{user}/mailboxes?task=reIndex")
    for client in (reader, operator):
        for method, path, body in (
            ("PUT", f"/users/{user}?force", {"password": "a new one"}),
            ("POST", f"/users/{user}/verify", {"password": PASSWORD}),
            ("DELETE", f"/users/{user}/mailboxes", None),
            ("PUT", f"/quota/users/{user}/size", 5),
            ("DELETE", "/mailQueues/outgoing/mails", None),
            ("POST", f"/deletedMessages/users/{user}/messages", {"criteria": []}),
        ):
            assert client.status(method, path, body) == 403, path


def test_a_domain_token_is_confined_and_capped(site, james, domain, user):
    [other] = site.users(1)
    james.do("PUT", f"/address/forwards/{other}/targets/x@remote.example")
    james.do("PUT", f"/address/forwards/{user}/targets/y@remote.example")
    site.api("PUT", f"/v1/domains/{domain}/quota-cap", {"bytes": 1000, "count": 0})
    own = WebAdmin.of(site, domain=domain)
    assert (own.get("/domains"), own.get("/users")) == ([domain], [{"username": user}])
    assert list(own.get("/mappings")) == own.get("/address/forwards") == [user]
    assert list(own.get("/healthcheck")) == ["status"]
    assert [own.status("PUT", f"/quota/users/{user}/size", size) for size in (1000, 1001, -1)] == [204, 403, 403]
    assert own.get(f"/quota/users/{user}")["computed"]["size"] == 1000
    own.task("DELETE", f"/users/{user}/mailboxes/INBOX/messages")
    foreign = james.task("DELETE", f"/users/{other}/mailboxes/INBOX/messages")["taskId"]
    for path in (
        f"/quota/users/{other}",
        f"/tasks/{foreign}",
        "/tasks",
        "/mailQueues/spool",
        "/users?domain=example.org",
        "/droplist/global",
    ):
        assert own.status("GET", path) == 403, path
    for path in (
        f"/users/{other}",
        f"/users/{other}/mailboxes",
        "/quota/size",
        f"/address/forwards/{other}/targets/x@remote.example",
    ):
        assert own.status("DELETE", path) == 403, path
    assert own.status("POST", f"/users/{other}/verify", {"password": PASSWORD}) == 403
    assert own.status("PUT", f"/address/aliases/{user}/sources/info@example.org") == 403


def test_a_password_change_ends_sessions_and_is_logged(site, james, user):
    session = site.imap(user)
    james.do("PUT", f"/users/{user}?force", {"password": "another one"})
    with pytest.raises(session.abort):
        session.select("INBOX")
    until(
        lambda: [
            line
            for line in site.log_text().splitlines()
            if "admin-change" in line and f"/v1/users/{user}/password" in line and "james-admin" in line
        ]
    )
    site.ctl("user", "verify", user, text="another one\n")
    assert "password is wrong" in site.ctl("user", "verify", user, text=f"{PASSWORD}\n", check=False).stderr
    assert james.status("POST", "/users/nobody@example.org/verify", {"password": "x"}) == 401


def test_bad_input_is_refused(james, user):
    for method, path, body, status in (
        ("PUT", f"/users/{user}?force", b"{", 400),
        ("PUT", f"/users/{user}?force", {"password": 5}, 400),
        ("PUT", f"/users/{user}/mailboxes/%FF", None, 400),
        ("PUT", f"/users/{user}/mailboxes/a%00b", None, 404),
        ("PUT", f"/quota/users/{user}/size", 0, 400),
        ("PUT", f"/quota/users/{user}/count", b"many", 400),
        ("PUT", f"/quota/users/{user}/count", b"", 400),
        ("PUT", f"/quota/users/{user}", {"bytes": 5}, 400),
        ("POST", f"/vacation/{user}", {"toDate": "soon"}, 400),
        ("DELETE", "/mailQueues/outgoing/mails?sendr=a@example.org", None, 400),
        ("DELETE", "/mailQueues/outgoing/mails?sender=", None, 400),
        ("DELETE", "/messages?byExpiresHeader", None, 400),
        ("DELETE", "/messages?olderThan=0d", None, 400),
        ("GET", "/tasks/none", None, 400),
        ("GET", "/tasks?limit=1&limit=2", None, 400),
        ("GET", "/tasks?status=odd", None, 400),
        ("GET", "/mailQueues/other", None, 404),
        ("GET", "/users//mailboxes", None, 404),
        ("POST", "/domains", None, 405),
        ("PUT", "/quota", b" " * (2**20 + 1), 413),
    ):
        assert james.status(method, path, body) == status, path


def test_mailboxes(site, james, user):
    base = f"/users/{user}/mailboxes"
    for name in ("inbox.a", "A.b.c", "A.b.c", "A b", "Ab", "v1%2F2"):
        james.do("PUT", f"{base}/{name.replace(' ', '%20')}")
    assert {"INBOX/a", "A/b/c", "v1.2"} <= set(site.folders(user))
    assert "v1/2" in [mailbox["mailboxName"] for mailbox in james.get(f"{base}/")]
    james.do("DELETE", f"{base}/A")
    assert [path for path in site.folders(user) if path.startswith("A")] == ["A b", "Ab", "Archive"]
    site.deliver(mail("one"), to=user)
    assert (james.get(f"{base}/inbox/messageCount"), james.get(f"{base}/INBOX/unseenMessageCount")) == (1, 1)
    assert james.task("DELETE", f"{base}/INBOX/messages")["additionalInformation"]["deleted"] == 1
    site.deliver(mail("two"), to=user)
    james.task("DELETE", f"/messages?olderThan=30&user={user}")
    assert james.get(f"{base}/INBOX/messageCount") == 1
    until(lambda: james.task("DELETE", f"/messages?olderThan=1s&user={user}")["additionalInformation"]["messages"])
    site.deliver(mail("three"), to=user)
    james.do("DELETE", base)
    assert {path: folder["messages"] for path, folder in site.folders(user).items()} == {"INBOX": 0}


def test_mappings(site, james, domain, user):
    targets = [f"t{number}@remote.example" for number in range(8)]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda target: james.do("PUT", f"/address/forwards/{user}/targets/{target}"), targets))
    assert sorted(entry["mapping"] for entry in james.get(f"/mappings/user/{user}")) == targets
    assert user in site.ctl("forward", "list", domain).stdout
    site.ctl("alias", "add-target", f"one@{domain}", user)
    site.ctl("alias", "set", f"crew@{domain}", user, targets[0])
    james.do("POST", f"/mappings/address/two@{domain}/targets/{user}")
    assert james.get(f"/mappings/sources/{user}?type=alias") == [f"one@{domain}", f"two@{domain}"]
    assert james.get(f"/mappings/sources/{user}?type=group") == [f"crew@{domain}"]
    james.do("DELETE", f"/mappings/address/two@{domain}/targets/{user}")
    new = f"anne@{domain}"
    assert james.task("POST", f"/users/{user}/rename/{new}?action=rename")["type"] == "UsernameChangeTask"
    assert james.get(f"/address/aliases/{new}") == [{"source": user}, {"source": f"one@{domain}"}]
    assert james.get(f"/domains/{domain}/users") == [new]
    james.do("PUT", f"/domains/old.{domain}")
    james.do("PUT", f"/domainMappings/old.{domain}", domain.encode())
    assert james.status("PUT", f"/domains/example.org/aliases/old.{domain}") == 409
    james.do("DELETE", f"/domains/example.org/aliases/old.{domain}")
    assert james.get("/domainMappings")[f"old.{domain}"] == james.get(f"/domainMappings/old.{domain}") == [domain]
    assert james.get("/mappings")[f"old.{domain}"] == [{"type": "Domain", "mapping": domain}]
    james.do("DELETE", f"/domainMappings/old.{domain}", domain.encode())
    assert james.get(f"/domains/{domain}/aliases") == []


@pytest.mark.full
def test_lists_span_pages(site, domain):
    aliases = [f"a{number:04}@{domain}" for number in range(1001)]
    for alias in aliases:
        site.api("PUT", f"/v1/aliases/{alias}", {"targets": ["x@remote.example"]})
    assert list(WebAdmin.of(site, "read", domain=domain).get("/mappings")) == aliases


def test_an_unlimited_quota_is_no_limit_for_clients(site, james, domain, user):
    james.do("PUT", f"/quota/domains/{domain}", {"count": 7, "size": "2K"})
    james.do("PUT", f"/quota/users/{user}/size", -1)
    assert james.get(f"/quota/users/{user}")["computed"] == {"count": 7, "size": -1}
    assert site.api("GET", f"/v1/users/{user}")["limit"] == {"count": 7, "bytes": 0}
    with site.imap(user) as client:
        assert client.getquotaroot("INBOX")[1][1][0].endswith(b"(MESSAGE 0 7)")
    james.do("PUT", f"/quota/domains/{domain}/count", -1)
    assert james.get(f"/quota/users/{user}")["computed"] == {"count": -1, "size": -1}


def test_quotas(site, james, domain, user):
    james.do("PUT", f"/quota/domains/{domain}", {"count": 1, "size": "2K"})
    assert james.get(f"/quota/domains/{domain}")["computed"] == {"count": 1, "size": 2048}
    james.do("PUT", f"/quota/users/{user}", {"count": 4, "size": -1})
    for subject in ("one", "two"):
        site.deliver(mail(subject) + b"a line\r\n" * 300, to=user)
    search = f"/quota/users?domain={domain}&minOccupationRatio="
    until(lambda: james.get(f"{search}0.5"))
    [found] = james.get(f"{search}0.5")
    assert found == {"username": user, "detail": james.get(f"/quota/users/{user}")}
    assert found["detail"]["occupation"]["ratio"] == {"size": 0, "count": 0.5, "max": 0.5}
    assert (
        james.get(f"{search}0.6")
        == james.get(f"{search}0&maxOccupationRatio=0.4")
        == james.get(f"{search}0&offset=1")
        == []
    )


def test_vacation_identities_and_delegates(site, james, user):
    james.do(
        "POST", f"/vacation/{user}", {"enabled": True, "textBody": "Away", "fromDate": "2030-01-02T03:00:00+01:00"}
    )
    james.do("POST", f"/vacation/{user}", {"subject": "Later"})
    away = james.get(f"/vacation/{user}")
    assert (away["enabled"], away["textBody"], away["subject"], away["fromDate"]) == (
        True,
        "Away",
        "Later",
        "2030-01-02T02:00:00Z",
    )
    base = f"/users/{user}/identities"
    assert james.status("POST", base, {"email": user, "name": "Ann", "sortOrder": 1, "bcc": []}) == 201
    assert james.status("POST", base, {"email": user, "bcc": [{"email": user}]}) == 400
    [made] = [identity for identity in james.get(base) if identity["mayDelete"]]
    james.do("PUT", f"{base}/{made['id']}", {"textSignature": "Bye"})
    assert made | {"textSignature": "Bye"} in james.get(base)
    james.do("DELETE", f"{base}/{made['id']}")
    assert james.get(base) == james.get(f"{base}?default=true")
    base, delegates = f"/users/{user}/authorizedUsers", sorted(site.users(2))
    assert [james.status("PUT", f"{base}/{name}") for name in (*delegates, "nobody@example.org")] == [200, 200, 400]
    james.do("DELETE", f"{base}/{delegates[0]}")
    assert james.get(base) == delegates[1:]
    james.do("DELETE", base)
    assert james.get(base) == []


def test_drop_lists_and_dlp(james, domain, user):
    for base in ("/droplist/global", f"/droplist/domain/{domain}", f"/droplist/user/{user}"):
        for sender in ("bad.example", "x@worse.example"):
            james.do("PUT", f"{base}/{sender}")
        assert james.get(f"{base}?deniedEntityType=domain") == ["bad.example"]
        james.do("DELETE", f"{base}/bad.example")
        assert james.get(base) == ["x@worse.example"]
        assert [james.status("HEAD", f"{base}/{sender}") for sender in ("bad.example", "x@worse.example")] == [404, 200]
    base = f"/dlp/rules/{domain}"
    rule = {
        "id": "2",
        "expression": "secret",
        "explanation": "Why",
        "targetsSender": True,
        "targetsRecipients": False,
        "targetsContent": False,
    }
    james.do("PUT", base, {"rules": [{"id": "1", "expression": "old", "targetsContent": True}]})
    james.do("PUT", base, {"rules": [rule]})
    assert (james.get(base), james.get(f"{base}/rules/2")) == ({"rules": [rule]}, rule)
    status, reply = james.call("PUT", base, {"rules": [rule, rule | {"id": "3", "expression": "("}]})
    assert (status, "earlier steps" in reply["message"]) == (400, True)
    james.do("DELETE", base)
    assert james.get(base) == {"rules": []}


@pytest.mark.parametrize(
    ("request_line", "kind"),
    [
        ("POST /mailboxes?task=SolveInconsistencies", "solve"),
        ("POST /messages?task=SolveInconsistencies&messagesPerSecond=100000", "solve-rows"),
        ("POST /mailboxes?task=RecomputeMailboxCounters", "recount"),
        ("POST /quota/users?task=RecomputeCurrentQuotas&usersPerSecond=20", "usage"),
        ("POST /mailboxes?task=reIndex", "reindex"),
        ("POST /mailboxes?task=reIndex&mode=fixOutdated", "reindex-stale"),
        ("POST /mailboxes?task=recomputeFastViewProjectionItems", "summaries"),
        ("POST /cassandra/mappings?action=SolveInconsistencies", "directory"),
        ("DELETE /blobs?scope=unreferenced", "gc"),
    ],
)
def test_maintenance_starts_our_tasks(site, james, request_line, kind):
    report = james.task(*request_line.split())
    assert site.api("GET", f"/v1/tasks/{report['taskId']}")["kind"] == kind
    assert james.get(f"/tasks?status=completed&type={report['type']}&limit=1") == [report]


def start_slow_task(site, james, user):
    site.deliver(mail("first"), to=user)
    with site.imap(user) as client:
        client.select("INBOX")
        for _ in range(8):
            client.copy("1:*", "INBOX")
            client.noop()
    return "/tasks/" + james.do("POST", f"/users/{user}/mailboxes?task=reIndex&messagesPerSecond=1")["taskId"]


def test_await_ends_with_its_token_and_with_the_server(bare_server):
    bare_server.settings = {"admin.listen": f"127.0.0.1:{bare_server.port('admin')}", "domains": "example.org"}
    bare_server.settings["session.shutdown_grace"] = "50 s"
    bare_server.start().add_user("ann@example.org")
    james, reader = WebAdmin.of(bare_server), WebAdmin.of(bare_server, "read")
    path = start_slow_task(bare_server, james, "ann@example.org") + "/await"
    revoked, stopped = reader.send("GET", path), [WebAdmin.of(bare_server).send("GET", path) for _ in range(30)]
    # A request has begun when its token has been used.
    until(lambda: all(token["used_us"] for token in bare_server.ctl_json("token", "list")["tokens"]))
    assert reader.status("GET", f"{path}?timeout=100ms") == 408
    [token] = [token for token in bare_server.ctl_json("token", "list")["tokens"] if token["role"] == "read"]
    bare_server.ctl("token", "revoke", token["id"])
    assert revoked.getresponse().status == 401
    bare_server.process.terminate()
    assert {connection.getresponse().status for connection in stopped} == {503}
    for connection in (revoked, *stopped):
        connection.close()
    assert bare_server.process.wait(60) == 0


@pytest.mark.parametrize(
    ("method", "path", "status"),
    [
        ("DELETE", "/users/{user}/mailboxes/", 404),
        ("DELETE", "/users/{user}/mailboxes//messages", 404),
        ("DELETE", "/users/{user}/authorizedUsers/", 404),
        ("DELETE", "/mailRepositories/var%2Fmail%2Fquarantine%2F/mails/", 404),
        ("PATCH", "/mailRepositories/var%2Fmail%2Fquarantine%2F/mails/?action=reprocess", 404),
        ("DELETE", "/events/deadLetter/groups/webhooks/", 404),
        ("DELETE", "/mailQueues/outgoing/mails?sender=", 400),
        ("DELETE", "/mailQueues/outgoing/mails?recipient=", 400),
        ("DELETE", "/mailQueues/outgoing/mails?name=", 400),
        ("DELETE", "/mailQueues/outgoing/mails?sender=example.org", 400),
        ("DELETE", "/mailQueues/outgoing/mails?recipient=@example.org", 400),
        ("DELETE", "/messages?olderThan=1s&user=", 404),
        ("DELETE", "/messages?olderThan=1s&user={user}&mailbox=", 400),
        ("DELETE", "/v1/users/{user}/messages?mailbox=", 400),
        ("DELETE", "/v1/users/{user}/folders?path=", 400),
    ],
)
def test_an_empty_name_does_not_select_everything(site, james, user, method, path, status):
    site.deliver(mail("kept"), to=user)
    before = site.folders(user)
    connection = james.send(method, path.format(user=user))
    assert connection.getresponse().status == status
    connection.close()
    assert site.folders(user) == before


def test_a_users_own_token_opens_nothing(site, user):
    own = WebAdmin(site, site.api("POST", f"/v1/users/{user}/tokens", {"name": "phone"})["token"])
    assert [own.status("GET", path) for path in ("/users", f"/vacation/{user}")] == [401, 401]


def test_await_holds_no_worker(site, james, user):
    path = start_slow_task(site, james, user)
    waiting = [james.send("GET", f"{path}/await") for _ in range(6)]
    assert james.status("GET", f"{path}/await?timeout=100ms") == 408
    james.do("DELETE", path)
    for connection in waiting:
        assert json.load(connection.getresponse())["status"] == "canceled"
        connection.close()


def test_queue(site, james, user):
    with site.submission(user) as client:
        for recipients in (["a@one.example", "b@two.example"], ["c@three.example"], ["d@four.example"]):
            client.sendmail(user, recipients, f"From: {user}\r\nSubject: out\r\n\r\ntext\r\n")
    base = "/mailQueues/outgoing"
    assert [james.get(f"/mailQueues/{name}")["size"] for name in james.get("/mailQueues")] == [3, 0]
    [double] = [queued for queued in james.get(f"{base}/mails") if len(queued["recipients"]) == 2]
    assert (double["sender"], len(james.get(f"{base}/mails?limit=2"))) == (user, 2)
    james.do("PATCH", f"{base}/mails?delayed=true", {"delayed": False})
    james.task("DELETE", "/mailQueues/spool/mails")
    [single] = [queued for queued in james.get(f"{base}/mails") if queued["recipients"] == ["c@three.example"]]
    for query, left in (("?recipient=a@one.example", 2), (f"?name={single['name']}", 1), (f"?sender={user}", 0)):
        james.task("DELETE", f"{base}/mails{query}")
        until(lambda left=left: james.get(base)["size"] == left)


def test_repositories(site, james, user):
    base = "/mailRepositories/var%2Fmail%2Fquarantine%2F"
    assert {"repository": "var/mail/error/", "path": "var%2Fmail%2Ferror%2F"} in james.get("/mailRepositories")
    site.use(HOLD)
    for number in range(5):
        assert site.send(user, mail(number)).startswith("250")
    site.use("[]")
    keys = james.get(f"{base}/mails")
    assert (james.get(base)["size"], james.get(f"{base}/mails?offset=1&limit=2")) == (5, keys[1:3])
    assert james.get(f"{base}/mails/{keys[0]}")["recipients"] == [user]
    assert james.call("GET", f"{base}/mails/{keys[0]}", Accept="message/rfc822")[1].endswith(mail(4))
    until(lambda: [line for line in site.log_text().splitlines() if "admin-read" in line and keys[0] in line])
    james.do("DELETE", f"{base}/mails/{keys[0]}")
    assert james.status("PATCH", f"{base}/mails?action=reprocess&consume=false") == 400
    james.task("PATCH", f"{base}/mails/{keys[1]}?action=reprocess")
    james.task("PATCH", f"{base}/mails?action=reprocess&limit=2")
    until(lambda: site.folders(user)["INBOX"]["messages"] == 3)
    assert james.task("DELETE", f"{base}/mails")["additionalInformation"]["mails"] == 1
    assert james.get(base)["size"] == 0


def test_vault(site, james, user):
    for subject in ("Apples", "Pears"):
        site.deliver(mail(subject), to=user)
    base = f"/deletedMessages/users/{user}"
    pears = {"fieldName": "subject", "operator": "containsIgnoreCase", "value": "pear"}
    with site.imap(user) as client:
        expunge(client)
        until(lambda: len(james.do("POST", f"{base}/messages", {"combinator": "and", "criteria": []})) == 2)
        [found] = james.do("POST", f"{base}/messages", pears)
        assert (found["sender"], found["recipients"]) == ("sam@example.net", ["a@example.org", "b@example.org"])
        early = {"fieldName": "deletionDate", "operator": "beforeOrEquals", "value": "2001-01-01T00:00:00Z"}
        assert james.do("POST", f"{base}/messages", {"criteria": [pears, early]}) == []
        assert james.status("POST", f"{base}?action=restore", pears | {"fieldName": "hasAttachment"}) == 400
        james.task("POST", f"{base}?action=restore", {"criteria": [pears]})
        assert [content.endswith(mail("Pears")) for content in fetch_all(client, "Restored-Messages").values()] == [
            True
        ]
    [apples] = james.do("POST", f"{base}/messages", pears | {"value": "apples"})
    james.task("DELETE", f"{base}/messages/{apples['messageId']}")
    assert james.do("POST", f"{base}/messages", pears | {"value": "apples"}) == []


def test_dead_letters(site, james, receiver, user):
    base = "/events/deadLetter/groups/webhook-one"
    site.deliver(mail("one"), to=user)
    receiver.behave["/one"] = [410] * 5
    with site.imap(user) as client:
        client.select("INBOX")
        for count in range(1, 5):
            client.store("1", "+FLAGS", f"k{count}")
            until(lambda count=count: len(james.get(base)) == count)
    assert james.get("/events/deadLetter/groups") == ["webhook-one"]
    assert WebAdmin(site).call("GET", "/healthcheck?strict") == (503, {"status": "degraded"})
    letters = james.get(base)
    assert james.get(f"{base}/{letters[0]}")["address"] == user
    assert james.status("GET", f"/events/deadLetter/groups/other/{letters[0]}") == 404
    james.do("DELETE", f"{base}/{letters[0]}")
    james.task("POST", f"{base}/{letters[1]}?action=reDeliver", ends="failed")
    receiver.behave["/one"] = [410]
    counts = james.task("POST", f"{base}?action=reDeliver", ends="failed")["additionalInformation"]
    assert (counts["redelivered"], counts["failed"]) == (2, 1)
    james.do("DELETE", base)
    assert james.get(base) == []


def test_a_limit_on_redelivered_letters(site, james, receiver, user):
    base = "/events/deadLetter/groups/webhook-one"
    site.deliver(mail("one"), to=user)
    receiver.behave["/one"] = [410] * 5
    with site.imap(user) as client:
        client.select("INBOX")
        for count in range(1, 5):
            client.store("1", "+FLAGS", f"k{count}")
            until(lambda count=count: len(james.get(base)) == count)
    facts = james.task("POST", f"{base}?action=reDeliver&limit=2", ends="failed")["additionalInformation"]
    assert (facts["successfulRedeliveriesCount"], facts["failedRedeliveriesCount"], len(james.get(base))) == (1, 1, 3)
    james.task("POST", "/events/deadLetter?action=reDeliver&limit=9")
    assert james.get(base) == []


def test_the_sieve_quota(site, james):
    def fits(user, size):
        status, text = control.request(site.data, "PUT", f"/v1/users/{user}/sieve/one", {"source": "keep;".ljust(size)})
        assert status < 300 or "octets in all" in text
        return status < 300

    one, other = site.users(2)
    james.do("PUT", "/sieve/quota/default", 100)
    james.do("PUT", f"/sieve/quota/users/{one}", 200)
    assert [fits(one, 200), fits(one, 201), fits(other, 100), fits(other, 101)] == [True, False, True, False]
    james.do("PUT", f"/sieve/quota/users/{other}", 10)
    assert [fits(other, 100), fits(other, 50), fits(other, 51)] == [True, True, False]
    james.task("POST", f"/users/{one}?action=deleteData")
    assert james.get(f"/sieve/quota/users/{one}") == 200

    james.do("DELETE", f"/users/{one}")
    site.add_user(one)
    assert james.call("GET", f"/sieve/quota/users/{one}") == (204, None) and not fits(one, 101)
    james.do("DELETE", "/sieve/quota/default")
    assert fits(one, 101)


def is_connected(client):
    try:
        return client.noop()[0] == "OK"
    except (client.abort, OSError):
        return False


def test_closing_channels(site, james):
    users = site.users(3)
    clients = [site.imap(user) for user in users]
    assert [james.status("DELETE", "/servers/channels", body) for body in ([], {}, [1], b"[")] == [204, 400, 400, 400]
    assert james.status("DELETE", "/servers/channels/") == 404
    james.do("DELETE", f"/servers/channels/{users[0]}")
    assert list(map(is_connected, clients)) == [False, True, True]
    mistyped = site.imap(users[0])
    assert james.status("DELETE", "/servers/channels", ["nobody", users[0]]) == 400 and not is_connected(mistyped)
    james.do("DELETE", "/servers/channels", ["nobody@example.org", users[1]])
    assert list(map(is_connected, clients[1:])) == [False, True]
    james.do("DELETE", "/servers/channels")
    assert not is_connected(clients[2]) and is_connected(site.imap(users[0]))


def test_deleting_all_sources_of_a_mapping(site, james):
    target, other, forwarder = site.users(3)
    for name in "ab":
        james.do("PUT", f"/address/aliases/{target}/sources/{name}-{target}")
    for member in (target, other):
        james.do("PUT", f"/address/groups/group-{target}/{member}")
        james.do("PUT", f"/address/forwards/{forwarder}/targets/{member}")

    def sources(address):
        return [len(james.get(f"/mappings/sources/{address}?type={kind}")) for kind in ("alias", "group", "forward")]

    assert james.status("DELETE", f"/mappings/sources/{target}") == 400
    for kind, left in ("Alias", [0, 1, 1]), ("group", [0, 0, 1]), ("forward", [0, 0, 0]):
        assert james.call("DELETE", f"/mappings/sources/{target}?type={kind}") == (204, None)
        assert (sources(target), sources(other)) == (left, [0, 1, 1])


def test_quotas_channels_exports_and_sources_keep_to_the_callers_domain(site, james, user):
    site.add_domain("small.test")
    site.add_user("own@small.test")
    limited, client = WebAdmin.of(site, name="small", domain="small.test"), site.imap(user)
    james.do("PUT", f"/address/forwards/{user}/targets/far@far.test")
    for request in [
        ("PUT", "/sieve/quota/default", 1),
        ("PUT", f"/sieve/quota/users/{user}", 1),
        ("PUT", "/sieve/quota/users/own@small.test", 2**20 + 1),
        ("DELETE", "/servers/channels"),
        ("DELETE", "/servers/channels", [user]),
        ("POST", f"/users/{user}/mailboxes?action=export"),
    ]:
        assert limited.status(*request) == 403, request

    limited.do("PUT", "/sieve/quota/users/own@small.test", 2**20)
    limited.do("PUT", "/address/forwards/own@small.test/targets/far@far.test")
    limited.do("DELETE", "/mappings/sources/far@far.test?type=forward")
    assert james.get("/mappings/sources/far@far.test?type=forward") == [user] and is_connected(client)
