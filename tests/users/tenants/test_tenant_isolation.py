"""A tenant cannot read, change or speak for another, by any route of the API or any name in a mail protocol."""

import base64
import imaplib
import re
import smtplib
import urllib.parse
import uuid

import pytest

from support import control
from support.jmap import Jmap
from support.jmap_sending import draft, envelope, try_send
from support.provider import Customer, count, outsider, received, send, send_as_stranger, until_received
from support.sending import inbox, message, send_with
from support.server import PASSWORD

# The routes that need no name of a user, domain or tenant, and yet answer a tenant.
WITHOUT_A_NAME = {"GET /health", "GET /ready", "GET /openapi.json", "GET /v1/tasks/{task}", "POST /v1/user-sheet"} | {
    f"GET /v1/{name}"
    for name in (
        "caller",
        "domains",
        "users",
        "aliases",
        "forwards",
        "moves",
        "quota",
        "quota-use",
        "usage",
        "mail-log",
        "mail-searches",
        "tenants",
        "queue/mails",
    )
}
WITHOUT_A_NAME.add("GET /v1/sign-in")
WITHOUT_A_NAME |= {f"POST /v1/queue/{verb}" for verb in ("release", "bounce", "delete")}


def sample(name, schema, names):
    """A valid value, which names the other tenant wherever it can."""
    kind = schema["type"]
    if "enum" in schema:
        return schema["enum"][0]
    if kind == "object":
        return {field: sample(field, schema["properties"][field], names) for field in schema.get("required", [])}
    if kind == "array":
        return [sample(name, schema["items"], names)]
    if kind != "string":
        return True if kind == "boolean" else schema.get("minimum", 1)
    if "contentEncoding" in schema:
        return base64.b64encode(b"address,password\n").decode()
    if schema.get("maxLength") == 36:
        return str(uuid.uuid4())
    return names.get(name, names["address"])[: schema.get("maxLength")].ljust(schema.get("minLength", 0), "x")


def requests(server, names):
    """For each row of the route table: its name, and a valid request."""
    for template, methods in control.get(server.data, "/openapi.json")["paths"].items():
        for method, route in methods.items():
            values = {"path": {}, "query": {}}
            for one in route["parameters"]:
                if one["required"]:
                    values[one["in"]][one["name"]] = sample(one["name"], one["schema"], names)
            path = f"{template.format(**values['path'])}?{urllib.parse.urlencode(values['query'])}".rstrip("?")
            body = route.get("requestBody")
            body = body and sample("", body["content"]["application/json"]["schema"], names)
            yield f"{method.upper()} {template}", method.upper(), path, body


def test_every_route_refuses_or_hides_another_tenant(provider, shop, firm):
    firm.alias("desk", firm.boss)
    firm.do("PUT", f"/v1/users/{firm.clerk}/forward", {"targets": [firm.boss]})
    assert not send(provider, firm.boss, firm.clerk)
    assert not send(provider, firm.boss, outsider(), options=["HOLDFOR=3600"])
    provider.settle()
    account = firm.do("GET", f"/v1/users/{firm.boss}")["account"]
    names = {"address": firm.boss, "domain": firm.domain, "tenant": firm.name}

    answered = set()
    for more in {}, {"account": account, "scope": account}, {"scope": "all", "address": firm.at("DESK+x")}:
        for route, *request in requests(provider, names | more):
            status, answer = shop.ask(*request)
            assert firm.name not in str(answer), route
            if status != 403:
                answered.add(route)
    assert answered == WITHOUT_A_NAME

    for name in "users", "aliases", "forwards", "quota-use", "usage", "mail-log":
        assert firm.name in str(firm.do("GET", f"/v1/{name}"))
        assert shop.ask("GET", f"/v1/{name}?domain={firm.domain}")[0] == 403
    assert len(firm.queued()) == 1 and not shop.queued()
    task = firm.do("POST", f"/v1/users/{firm.boss}/purge-vault")
    assert shop.ask("GET", f"/v1/tasks/{task['id']}")[0] == 403
    for path in "/users", "/domains", "/mappings", "/address/aliases", f"/users/{firm.boss}/mailboxes":
        assert firm.name not in str(shop.ask("GET", path))


def test_a_request_about_an_own_user_cannot_name_another_tenant(provider, shop, firm):
    own = f"/v1/users/{shop.boss}"
    for request in (
        ("POST", f"{own}/rename", {"to": firm.at("new")}),
        ("PUT", f"{own}/delegates/{firm.boss}"),
        ("PUT", f"{own}/shares/{firm.boss}", {"access": "read"}),
        ("POST", f"{own}/leave", {"new_mail": "keep", "colleague": firm.boss}),
        ("POST", f"{own}/identities", {"email": firm.boss}),
        ("PUT", f"/v1/domains/{shop.domain}/alias", {"target": firm.domain}),
    ):
        assert shop.ask(*request)[0] in (403, 422), request
    sheet = f"address,password\n{firm.at('new')},{PASSWORD}\n{shop.at('new')},{PASSWORD}\n"
    shop.do("POST", "/v1/user-sheet", {"file": base64.b64encode(sheet.encode()).decode()})
    assert (shop.shown()["users"], firm.shown()["users"]) == (3, 2)

    link = shop.alias("link", firm.alias("staff", firm.boss, firm.clerk))
    assert shop.do("GET", f"/v1/aliases/{link}")["accounts"] is None
    assert not send(provider, shop.boss, firm.alias("out", firm.clerk, outsider()), options=["HOLDFOR=3600"])
    assert [row["recipient"] for row in shop.queued()] == [firm.at("out")]


def log_in_as(server, user, actor):
    with server.imap(None) as client:
        client.authenticate("PLAIN", lambda _: f"{user}\0{actor}\0{PASSWORD}")


@pytest.fixture(scope="module")
def parted(shared_provider):
    """Two tenants. Before they were, the firm's boss gave the shop's boss every right there is."""
    server = shared_provider
    shop, firm = Customer(server, "shop"), Customer(server, "firm")
    own = f"/v1/users/{firm.boss}"
    control.succeed(server.data, "PUT", f"{own}/delegates/{shop.boss}")
    control.succeed(server.data, "PUT", f"{own}/shares/{shop.boss}", {"access": "full", "send_as": True})
    with server.imap(firm.boss) as client:
        for grantee in "anyone", "$" + firm.alias("team", shop.boss, firm.clerk):
            assert client.setacl("INBOX", grantee, "lrswipk")[0] == "OK"

    log_in_as(server, firm.boss, shop.boss)
    for sender in firm.boss, firm.at("team"):
        assert not send(server, shop.boss, firm.boss, sender=sender)
    with server.imap(shop.boss) as client:
        assert client.select(f'"Other Users/{firm.boss}/INBOX"') == ("OK", [b"2"])
    return server, shop.join(), firm.join()


def test_imap_reaches_no_mailbox_of_another_tenant(parted):
    server, shop, firm = parted
    theirs = f"Other Users/{firm.boss}/INBOX"
    with server.imap(shop.boss) as client:
        assert firm.name not in str([client.list(), client.lsub()])
        client.append("INBOX", None, None, message())
        client.select()
        assert client.append(f'"{theirs}"', None, None, message())[0] == "NO"
        for command in (
            'STATUS "{}" (MESSAGES)',
            'COPY 1 "{}"',
            'MOVE 1 "{}"',
            'CREATE "{}/x"',
            'DELETE "{}"',
            'RENAME "{0}" "{0}2"',
            'GETACL "{}"',
            'MYRIGHTS "{}"',
            'SETACL "{}" anyone l',
            'GETQUOTAROOT "{}"',
            'GETMETADATA "{}" /shared/comment',
            'SETMETADATA "{}" (/shared/comment "x")',
            f'GETQUOTA "{firm.boss}"',
            f'APPEND INBOX CATENATE (URL "/{urllib.parse.quote(theirs)}/;UID=1")',
            'EXAMINE "{}"',
            'SELECT "{}"',
        ):
            assert client.xatom(*command.format(theirs).split(" ", 1))[0] == "NO", command

        # The reply is the same as for a name that does not exist.
        for command in "SETACL INBOX {} lr", "DELETEACL INBOX {}", "LISTRIGHTS INBOX {}":
            for names in (firm.boss, firm.at("nobody")), ("$" + firm.at("team"), "$" + firm.at("nobody")):
                known, unknown = (client.xatom(*command.format(name).split(" ", 1)) for name in names)
                assert known == unknown and known[0] == "NO", command
        assert client.setacl("Sent", shop.clerk, "lr")[0] == "OK"
    with pytest.raises(imaplib.IMAP4.error):
        log_in_as(server, firm.boss, shop.boss)
    with pytest.raises(imaplib.IMAP4.error):
        server.imap(f"{firm.boss}*{shop.boss}")
    assert control.request(server.data, "PUT", f"/v1/users/{firm.clerk}/delegates/{shop.clerk}")[0] == 404


def test_jmap_reaches_no_account_of_another_tenant(parted):
    server, shop, firm = parted
    user, other = Jmap(server, shop.boss), Jmap(server, firm.boss)
    user.extensions = [uri for uri in user.session["capabilities"] if uri.startswith("urn:apache")]
    assert list(user.session["accounts"]) == [user.account]
    for kind in "Mailbox", "Email", "Thread", "Identity", "EmailSubmission", "VacationResponse", "Quota", "SieveScript":
        assert user.error(f"{kind}/get", accountId=other.account, ids=[])["type"] == "accountNotFound"
    blob = other.call("Email/get", ids=other.call("Email/query")["ids"])["list"][0]["blobId"]
    assert user.try_download(blob).status == user.try_download(blob, other.account).status == 404
    assert user.error("Blob/copy", fromAccountId=other.account, blobIds=[blob])["type"] == "fromAccountNotFound"
    assert user.error("Email/copy", fromAccountId=other.account, create={})["type"] == "fromAccountNotFound"

    assert user.call("Delegate/set", create={"d": {"username": firm.boss}})["notCreated"]
    assert user.call("Mailbox/set", update={user.mailbox("Sent"): {f"sharedWith/{firm.boss}": ["l"]}})["notUpdated"]
    assert firm.name not in str(user.call("Identity/get"))
    to = outsider()
    for address in firm.boss, firm.at("team"):
        assert user.call("Identity/set", create={"i": {"email": address}})["notCreated"]
        assert (
            try_send(user, draft(user, author=address), envelope=envelope(shop.boss, [to]))["type"] == "forbiddenFrom"
        )
        assert try_send(user, draft(user), envelope=envelope(address, [to]))["type"] == "forbiddenMailFrom"


def test_submission_takes_no_address_of_another_tenant(parted):
    server, shop, firm = parted
    for address in firm.boss, firm.at("team"):
        assert send(server, shop.boss, firm.clerk, sender=address).startswith("55")
        for author, field in (
            (address, ""),
            (shop.boss, f"Sender: {address}\r\n"),
            (address, f"Resent-From: {shop.boss}\r\n"),
        ):
            with (
                server.submission(shop.boss) as client,
                pytest.raises(smtplib.SMTPResponseException, match="own address"),
            ):
                send_with(client, firm.clerk, message(author=author, fields=field), shop.boss)


def test_sieve_files_into_no_mailbox_of_another_tenant(parted):
    server, shop, firm = parted
    own, theirs = count(server, shop.boss), count(server, firm.boss)
    shop.script(f'require "fileinto"; fileinto "Other Users/{firm.boss}/INBOX";')
    send_as_stranger(server, shop.boss)
    assert (count(server, shop.boss), count(server, firm.boss)) == (own + 1, theirs)


def test_a_redirect_with_a_forged_author_is_refused_and_keeps_the_mail(provider, shop, firm):
    far = outsider()
    redirects = "".join(f'redirect "{to}";' for to in (firm.clerk, shop.clerk, shop.alias("out", far)))
    edits = [f'deleteheader "From"; addheader "From" "{author}";' for author in (firm.boss, shop.clerk, outsider())]
    edits += [f'addheader "{field}" "{firm.boss}";' for field in ("From", "Sender", "Resent-From")]
    for edit in edits:
        shop.script(f'require "editheader"; {edit} {redirects}')
        assert not send(provider, firm.clerk, shop.boss)
    provider.settle()
    assert [count(provider, user) for user in (shop.boss, shop.clerk, firm.clerk)] == [len(edits), 0, 0]
    assert far not in received(provider)

    for edit in f'deleteheader "From"; addheader "From" "{shop.boss}";', 'addheader "X-Seen" "yes";':
        shop.script(f'require "editheader"; {edit} {redirects}')
        assert not send(provider, firm.boss, shop.boss)
    assert {mail["From"] for mail in inbox(provider, shop.clerk, 2)} == {shop.boss, firm.boss}
    # The firm takes no edited copy in its own name, and tells the author.
    assert inbox(provider, firm.boss, 1)
    assert [mail["From"] for mail in inbox(provider, firm.clerk, 1)] == [shop.boss]
    until_received(provider, far)
    # With the firm's envelope sender, SPF would vouch for the firm.
    assert not re.search(f"MAIL FROM:<[^>]*@{firm.domain}>", str(provider.receiver.commands))


def test_notifications_and_vacation_replies_come_from_their_owner(provider, shop, firm):
    shop.script(
        f'require ["enotify", "vacation"]; notify :from "{firm.boss}" "mailto:{firm.clerk}?body=Away";'
        f'vacation :from "{firm.boss}" "Away";'
    )
    with provider.submission(firm.clerk) as client:
        send_with(client, shop.boss, message(author=firm.clerk, fields=f"To: {shop.boss}\r\n"), firm.clerk)
    for mail in inbox(provider, firm.clerk, 2):
        assert mail.get_all("From") == [shop.boss] and mail.get_content().strip() == "Away"


def test_a_group_for_users_is_closed_to_other_tenants(provider, shop, firm):
    staff = firm.alias("staff", firm.boss)
    firm.do("PUT", f"/v1/aliases/{staff}/policy", {"writers": "users"})
    assert send(provider, shop.boss, staff).startswith("550 5.7.2")
    assert not send(provider, firm.clerk, staff)
