"""The requests of Twake Mail, as its source made them in August 2026, and the extensions of Apache James."""

import email
import email.policy
import json
import socket
import urllib.parse

import pytest
import websocket

from support import control
from support.jmap import CORE, MAIL, Jmap, fetch
from support.jmap_mail import message, ok
from support.jmap_sending import identity_of
from support.patience import until
from support.server import Server

JAMES = "urn:apache:james:params:jmap:"
SHARES, QUOTA, SORT_ORDER = (f"{JAMES}mail:{name}" for name in ("shares", "quota", "identity:sortorder"))
DELEGATION = f"{JAMES}delegation"
FOLDER = "id name parentId role sortOrder isSubscribed totalEmails totalThreads unreadEmails unreadThreads myRights"
FOLDER_PROPERTIES = [*FOLDER.split(), "namespace", "rights"]
ROW = (
    "id blobId subject from to cc bcc keywords size receivedAt sentAt preview hasAttachment replyTo mailboxIds threadId"
)
ROW_PROPERTIES = ROW.split() + [
    f"header:{name}:asText" for name in ("X-Priority", "Importance", "Priority", "List-Unsubscribe", "X-MEETING-UID")
]


@pytest.fixture(scope="module")
def jmap_server(tmp_path_factory):
    with Server(tmp_path_factory.mktemp("twake"), {"jmap.users_delegate": "yes"}) as running:
        running.start()
        running.add_domain("example.org")
        yield running
        assert running.alarms() == []


@pytest.fixture
def twake(both):
    both.extensions = [SHARES, SORT_ORDER, DELEGATION]
    return both


def chain(user, *calls):
    """The arguments of each response. A value (N, PATH) refers to call N."""
    invocations = []
    for number, (name, given) in enumerate(calls):
        arguments = {"accountId": user.account}
        for key, value in given.items():
            if isinstance(value, tuple):
                arguments[f"#{key}"] = {"resultOf": f"c{value[0]}", "name": calls[value[0]][0], "path": value[1]}
            else:
                arguments[key] = value
        invocations.append([name, arguments, f"c{number}"])
    responses = user.request(invocations)["methodResponses"]
    for name, arguments, _ in responses:
        assert name != "error" and not any(arguments.get(f"not{what}") for what in ("Created", "Updated", "Sent")), (
            arguments
        )
    return [arguments for _, arguments, _ in responses]


def composed(user, to, folder, attachments=()):
    languages = {"header:Accept-Language:asText": "fr-FR, en-US", "header:Content-Language:asText": "fr-FR"}
    receipt = {f"header:{name}:asText": user.address for name in ("Disposition-Notification-To", "Return-Path")}
    return {
        "mailboxIds": {folder: True},
        "keywords": {"$draft": True, "$seen": True},
        "from": [{"name": "", "email": user.address}],
        "to": [{"name": None, "email": to}],
        "cc": [],
        "bcc": [],
        "subject": "Récolte",
        "htmlBody": [{"partId": "7f3a", "type": "text/html"}],
        "bodyValues": {
            "7f3a": {"value": "<p>Salut</p>", "isEncodingProblem": False, "isTruncated": False, **languages}
        },
        "attachments": list(attachments),
        "header:User-Agent:asText": "Twake-Mail/0.30",
        "header:X-JMAP-Identity:asText": identity_of(user),
        "header:X-Priority:asText": "1",
        **receipt,
    }


def test_start_up(twake):
    capabilities = twake.session["accounts"][twake.account]["accountCapabilities"]
    assert capabilities[CORE] == twake.session["capabilities"][CORE]
    assert {SHARES, QUOTA, SORT_ORDER, DELEGATION} <= set(capabilities)
    folders, identities, _, _ = chain(
        twake, ("Mailbox/get", {}), ("Identity/get", {}), ("Quota/get", {}), ("VacationResponse/get", {})
    )
    assert {(one["namespace"], len(one["rights"])) for one in folders["list"]} == {("Personal", 0)}
    assert [one["sortOrder"] for one in identities["list"]] == [100]
    missing = {role: {"name": role.title(), "isSubscribed": True} for role in ("outbox", "templates")}
    [made] = chain(twake, ("Mailbox/set", {"create": missing}))
    chain(twake, ("Mailbox/set", {"update": {one["id"]: {"role": role} for role, one in made["created"].items()}}))
    query = {"filter": {"role": "outbox"}, "limit": 1}
    assert (
        chain(twake, ("Mailbox/query", query), ("Mailbox/get", {"ids": (0, "/ids/*")}))[1]["list"][0]["name"]
        == "Outbox"
    )


def test_lists_search_and_refresh(twake):
    state = twake.state()
    news = twake.append(message("News", "plums", List_Unsubscribe="<mailto:leave@example.org>"))
    inbox = {"inMailbox": twake.mailbox("INBOX"), "before": "2100-01-01T00:00:00.000Z"}
    page = {"filter": inbox, "sort": [{"isAscending": False, "property": "receivedAt"}], "limit": 20}
    _, rows = chain(twake, ("Email/query", page), ("Email/get", {"ids": (0, "/ids/*"), "properties": ROW_PROPERTIES}))
    assert rows["list"][0]["header:List-Unsubscribe:asText"] == "<mailto:leave@example.org>"
    conditions = [
        {"text": "plums", "inMailboxOtherThan": [twake.mailbox("Trash")], "notKeyword": "$seen"},
        {"operator": "NOT", "conditions": [{"text": "pears"}]},
    ]
    search = {"filter": {"operator": "AND", "conditions": conditions}}
    _, snippets = chain(twake, ("Email/query", search), ("SearchSnippet/get", {**search, "emailIds": (0, "/ids/*")}))
    assert "<mark>plums</mark>" in snippets["list"][0]["preview"]
    _, created = chain(
        twake,
        ("Email/changes", {"sinceState": state, "maxChanges": 128}),
        ("Email/get", {"ids": (0, "/created/*"), "properties": ROW_PROPERTIES}),
    )
    assert [one["id"] for one in created["list"]] == [news]


def test_a_draft_is_edited_sent_and_acknowledged(twake, new_user):
    friend, drafts = new_user(), twake.mailbox("Drafts")
    picture = {"blobId": twake.upload(b"picture")["blobId"], "size": 7, "name": "a.png", "type": "image/png"}
    picture |= {"cid": "4c1e", "charset": "base64", "disposition": "inline"}
    [saved] = chain(twake, ("Email/set", {"create": {"d": composed(twake, friend.address, drafts, [picture])}}))
    draft = saved["created"]["d"]["id"]
    [kept] = twake.call("Email/get", ids=[draft], properties=["attachments"])["list"][0]["attachments"]
    kept = {name: kept[name] for name in ("partId", "blobId", "size", "name", "type", "cid", "disposition")}
    edited = composed(twake, friend.address, drafts, [kept])
    chain(twake, ("Email/set", {"create": {"d": edited}, "destroy": [draft]}))
    envelope = {"mailFrom": {"email": twake.address}, "rcptTo": [{"email": friend.address}]}
    filing = {f"mailboxIds/{twake.mailbox('Sent')}": True, "mailboxIds/#box": None, "keywords/$draft": None}
    submission = {"identityId": identity_of(twake), "emailId": "#mail", "envelope": envelope}
    chain(
        twake,
        ("Mailbox/set", {"create": {"box": {"name": "Outbox", "isSubscribed": True}}}),
        ("Email/set", {"create": {"mail": composed(twake, friend.address, "#box", [kept])}}),
        ("EmailSubmission/set", {"create": {"s": submission}, "onSuccessUpdateEmail": {"#s": filing}}),
    )
    assert len(twake.query(filter={"inMailbox": twake.mailbox("Sent")})) == 1
    until(lambda: friend.call("Email/query")["ids"])
    [received] = friend.call("Email/get", properties=["blobId"])["list"]
    parsed = email.message_from_bytes(friend.download(received["blobId"]), policy=email.policy.default)
    html, image = parsed.iter_parts()
    assert (html["Content-Language"], image.get_content()) == ("fr-FR", b"picture")
    disposition = {"actionMode": "manual-action", "sendingMode": "mdn-sent-manually", "type": "displayed"}
    receipt = {"forEmailId": received["id"], "subject": "Read", "textBody": "Read", "disposition": disposition}
    marking = {"#r": {"keywords/$mdnsent": True}}
    chain(
        friend,
        ("MDN/send", {"identityId": identity_of(friend), "send": {"r": receipt}, "onSuccessUpdateEmail": marking}),
    )
    until(lambda: twake.query(filter={"inMailbox": twake.mailbox("INBOX")}))


def test_folders_are_shared_through_their_rights(twake, new_user):
    friend, other = new_user(), new_user()
    friend.extensions = [SHARES]
    folder = twake.create_mailbox("Team", rights={other.address: ["l"]})
    state = twake.state("Mailbox")

    def change(patch, user=twake):
        result = user.call("Mailbox/set", accountId=twake.account, update={folder: patch})
        return result["notUpdated"] and result["notUpdated"][folder]["type"]

    assert change({f"sharedWith/{friend.address}": ["l", "r"]}) is None
    changes, refreshed = chain(
        twake,
        ("Mailbox/changes", {"sinceState": state, "maxChanges": 128}),
        ("Mailbox/get", {"ids": (0, "/updated/*"), "properties": FOLDER_PROPERTIES}),
    )
    assert changes["updatedProperties"] is None
    assert refreshed["list"][0]["rights"] == {other.address: ["l"], friend.address: ["l", "r"]}
    assert f"{friend.address} lr".encode() in ok(twake.imap.getacl("Team"))[0].replace(b'"', b"")
    [seen] = friend.call("Mailbox/get", accountId=twake.account)["list"]
    assert (seen["namespace"], seen["rights"]) == (f"Delegated[{twake.address}]", {})
    assert change({f"sharedWith/{friend.address}": ["l", "r", "a"]}, friend) == "forbidden"
    assert change({"sharedWith/anyone": ["p"]}) == "forbidden"
    for rights in ({"nobody@example.org": ["l"]}, {friend.address: ["lr"]}, {friend.address: "l"}, []):
        assert change({"name": "Renamed", "sharedWith": rights}) == "invalidProperties"
    assert change({"sharedWith": {f"-{other.address}": ["l"]}}) is None
    [now] = twake.call("Mailbox/get", ids=[folder])["list"]
    assert (now["name"], now["rights"]) == ("Team", {f"-{other.address}": ["l"]})


def test_the_extensions_appear_only_on_request(user):
    assert not {"namespace", "rights", "quotas"} & set(user.call("Mailbox/get")["list"][0])
    assert "sortOrder" not in user.call("Identity/get")["list"][0]
    user.server.ctl("user", "quota", user.address, "5000", "0")
    user.extensions = [QUOTA]
    assert user.call("Mailbox/get")["list"][0]["quotas"] == {
        f"#private&{user.address}": {"Storage": {"used": 0, "max": 5000}, "Message": {"used": 0, "max": None}}
    }


def test_an_identity_becomes_the_default_by_its_sort_order(twake):
    usual = identity_of(twake)
    new = {"name": "Work", "email": twake.address, "replyTo": [], "bcc": [], "htmlSignature": "", "sortOrder": 0}
    [result] = chain(twake, ("Identity/set", {"create": {"i": new}, "update": {usual: {"sortOrder": 100}}}))
    made = result["created"]["i"]["id"]
    Jmap(twake.server, twake.address).call("Identity/set", update={made: {"name": "Office"}})
    assert {one["id"]: one["sortOrder"] for one in twake.call("Identity/get")["list"]} == {usual: 100, made: 0}


def test_a_delegate_works_in_the_owners_account_until_revoked(twake, new_user):
    delegate, stranger, server, owned = new_user(), new_user(), twake.server, {"accountId": twake.account}
    delegate.extensions = [DELEGATION]
    kept = twake.append()
    [granted] = chain(twake, ("Delegate/set", {"create": {"d": {"username": delegate.address}}}))
    assert twake.call("Delegate/get")["list"] == [{"id": granted["created"]["d"]["id"], "username": delegate.address}]
    assert delegate.call("DelegatedAccount/get")["list"] == [{"id": twake.account, "username": twake.address}]
    account = delegate.read_session()["accounts"][twake.account]
    assert not account["isPersonal"] and MAIL in account["accountCapabilities"]
    assert DELEGATION not in account["accountCapabilities"]
    [found] = delegate.call("Email/get", **owned, properties=["blobId"])["list"]
    assert found["id"] == kept and delegate.download(found["blobId"], twake.account)
    attachment = {"blobId": delegate.upload(b"x", account=twake.account)["blobId"]}
    mail = composed(twake, stranger.address, twake.mailbox("Drafts"), [attachment])
    submission = {"identityId": identity_of(twake), "emailId": "#m"}
    chain(
        delegate,
        ("Email/set", {**owned, "create": {"m": mail}}),
        ("EmailSubmission/set", {**owned, "create": {"s": submission}}),
    )
    until(lambda: stranger.call("Email/query")["ids"])
    assert delegate.error("Delegate/set", **owned, create={"d": {"username": stranger.address}})
    assert stranger.error("Email/get", **owned)["type"] == "accountNotFound"
    server.ctl("user", "disable", twake.address)
    assert delegate.error("Email/get", **owned)["type"] == "accountNotFound"
    server.ctl("user", "enable", twake.address)
    imap = server.imap(f"{twake.address}*{delegate.address}")
    chain(twake, ("Delegate/set", {"destroy": [delegate.account]}))
    assert delegate.error("Email/get", **owned)["type"] == "accountNotFound"
    assert twake.account not in delegate.read_session()["accounts"]
    assert imap.readline()[:5] in (b"* BYE", b"")


def test_a_repeated_revocation_ends_the_callers_sessions_and_not_a_strangers(twake, new_user):
    stranger = new_user()
    own, foreign = twake.server.imap(twake.address), twake.server.imap(stranger.address)
    refused = twake.call("Delegate/set", destroy=[stranger.account])["notDestroyed"]
    assert refused[stranger.account]["type"] == "notFound"
    assert own.readline()[:5] in (b"* BYE", b"") and foreign.noop()[0] == "OK"


def test_a_delegation_ends_with_its_owner_or_at_the_delegates_wish(twake, new_user):
    owners, server = [new_user(), new_user()], twake.server
    for owner in owners:
        server.ctl("delegate", "grant", owner.address, twake.address)
    assert len(twake.read_session()["accounts"]) == 3
    server.ctl("user", "remove", owners[0].address)
    assert twake.call("DelegatedAccount/set", destroy=[owners[1].account])["destroyed"] == [owners[1].account]
    assert list(twake.read_session()["accounts"]) == [twake.account]
    with server.reloaded({"jmap.users_delegate": "no"}):
        refused = twake.call("Delegate/set", create={"d": {"username": owners[1].address}})["notCreated"]
    assert refused["d"]["type"] == "forbidden"


def ticket_url(user):
    """Twake Mail takes both capabilities from the account."""
    offered = user.session["accounts"][user.account]["accountCapabilities"]
    sockets, tickets = offered["urn:ietf:params:jmap:websocket"], offered["com:linagora:params:jmap:ws:ticket"]
    assert sockets["supportsPush"]
    reply = user.http("POST", tickets["generationEndpoint"].split(str(user.server.port("jmap")))[1])
    return f"{sockets['url']}?ticket={reply.json()['value']}"


def status_of(url, source="127.0.0.1"):
    target = urllib.parse.urlsplit(url)
    stream = socket.create_connection((target.hostname, target.port), 30, (source, 0))
    try:
        websocket.create_connection(url, subprotocols=["jmap"], socket=stream)
    except websocket.WebSocketBadStatusException as refusal:
        return refusal.status_code
    finally:
        stream.close()
    return 101


def test_live_updates_come_over_a_websocket_with_a_ticket(twake):
    channel = websocket.create_connection(ticket_url(twake), subprotocols=["jmap"], timeout=30)
    channel.send(json.dumps({"@type": "WebSocketPushEnable", "dataTypes": ["Mailbox", "Email"]}))
    channel.send(json.dumps({"@type": "Request", "id": "R1", "using": [CORE], "methodCalls": [["Core/echo", {}, "c"]]}))
    assert json.loads(channel.recv())["@type"] == "Response"
    twake.server.deliver(b"Subject: news\r\n\r\ntext\r\n", twake.address)
    until(lambda: "Email" in json.loads(channel.recv())["changed"][twake.account])
    channel.shutdown()


def test_a_ticket_opens_nothing_else_and_ends_with_its_password(new_user):
    user = new_user()
    server, url = user.server, ticket_url(user)
    base, ticket = url.split("=")
    assert status_of(url) == 101
    assert fetch(server, "POST", f"/jmap/ws/ticket?ticket={ticket}").status == 401
    assert fetch(server, "GET", f"/jmap/session?ticket={ticket}").status == 401
    assert status_of(url, source="127.0.0.2") == 401
    assert status_of(f"{base}={ticket[:90]}{'B' if ticket[90] == 'A' else 'A'}{ticket[91:]}") == 401
    assert status_of(f"{base}={ticket[:20]}") == 401
    control.succeed(server.data, "PUT", f"/v1/users/{user.address}/password", {"password": "another one"})
    assert status_of(url) == 401


@pytest.mark.full
def test_a_ticket_survives_a_restart(new_user):
    user = new_user()
    url = ticket_url(user)
    user.server.restart()
    assert status_of(url) == 101


ODD_FIELDS = [
    b"Content-ID: <>",
    b"Content-ID: <my picture.png>",
    b"Content-ID: <a<b>>",
    b"Content-ID: <" + b"x" * 950 + b">",
    b"Content-ID: \x01\xff",
    b"Content-Location: <https://example.org/a>",
    b"Content-Language: de.DE, \xe4",
    b"Content-Disposition: \xe4nhang",
    b'Content-Disposition: attachment; filename="' + "\u00e4".encode() * 450 + b'"',
    b'Content-Type: application/pdf; charset="a b"',
    b"Content-Type: application/\xe4",
    b"Content-Type: multipart/mixed",
]


def test_attachments_are_forwarded_as_email_get_described_them(twake):
    parts = [
        field + (b"" if b"-Type" in field else b"\r\nContent-Type: application/pdf") + b"\r\n\r\n%PDF"
        for field in ODD_FIELDS
    ]
    body = b"".join(b"--b\r\n" + part + b"\r\n" for part in [b"\r\ntext", *parts])
    twake.server.deliver(b"Content-Type: multipart/mixed; boundary=b\r\n\r\n" + body + b"--b--\r\n", twake.address)
    [received] = twake.call("Email/get", properties=["attachments", "mailboxIds"])["list"]
    assert len(received["attachments"]) >= len(ODD_FIELDS) - 1
    result = twake.call("Email/set", create={"f": {name: received[name] for name in ("attachments", "mailboxIds")}})
    assert not result["notCreated"]
    [copy] = twake.call("Email/get", ids=[result["created"]["f"]["id"]], properties=["attachments"])["list"]
    contents = [[twake.download(part["blobId"]) for part in one["attachments"]] for one in (received, copy)]
    assert contents[0] == contents[1]
    assert copy["attachments"][1]["cid"] == received["attachments"][1]["cid"].strip("<>")
