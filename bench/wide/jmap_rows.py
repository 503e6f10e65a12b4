"""The rows of JMAP's methods and resources."""

import socket
from collections.abc import Sequence
from typing import Any

from support.jmap import basic
from wide import data
from wide.row import FOLDERS, MESSAGES, SHARERS, Action, Row, Step
from wide.site import ALICE, BOB
from wide.steps import admin, deliver, jmap, make, pick, python, require
from wide.things import FAR, computed, uploaded
from wide.trial import Thing, Trial

Arguments = dict[str, Any]
INBOX: Arguments = {"filter": {"inMailbox": "{inbox}"}, "sort": [{"property": "receivedAt", "isAscending": False}]}
BY_DATE = INBOX | {"sort": [{"property": "sentAt"}]}
RARE: Arguments = {"filter": {"text": data.RARE_WORD}}
COMMON = INBOX | {"filter": {"from": "example.net"}}
SCREEN: Arguments = {"limit": 30}
SUBMIT: Arguments = {
    "create": {
        "s": {
            "identityId": "{own_identity}",
            "emailId": "{draft}",
            "envelope": {"mailFrom": {"email": ALICE}, "rcptTo": [{"email": FAR}]},
        }
    }
}
DELEGATE, UNDELEGATE = (admin(f"{verb} users/{ALICE}/delegates/{BOB}") for verb in ("PUT", "DELETE"))
RECEIPT = {"actionMode": "manual-action", "sendingMode": "mdn-sent-manually", "type": "displayed"}
REPORT = (
    "Content-Type: multipart/report; report-type=disposition-notification; boundary=b\r\n\r\n--b\r\n\r\nRead.\r\n"
    "--b\r\nContent-Type: message/disposition-notification\r\n\r\nFinal-Recipient: rfc822; far@example.net\r\n"
    "Original-Message-ID: <{message_id}>\r\nDisposition: manual-action/MDN-sent-manually; displayed\r\n\r\n--b--\r\n"
)
# The change that a client catches up with.
CHANGES: dict[str, Step] = {
    "Mailbox": make("folder"),
    "Email": deliver(),
    "Thread": deliver(),
    "Quota": deliver(),
    "Identity": make("identity"),
    "SieveScript": make("script"),
    "EmailSubmission": jmap("EmailSubmission/set", **SUBMIT),
}


def method(name: str, arguments: Arguments | None = None, variant: str = "", **row: Any) -> Row:
    return Row(f"JMAP {name}", jmap(name, **arguments or {}), variant, **row)


def changes(kind: str, change: Sequence[Step] = (), variant: str = "") -> Row:
    at = {"state": Thing(pick(jmap(f"{kind}/get", ids=[]), "state"))}
    return method(f"{kind}/changes", {"sinceState": "{state}"}, variant, at=at, before=[make("state"), *change])


def query_changes(kind: str, query: Arguments, variant: str = "", **row: Any) -> Row:
    at = {
        "shown": Thing(jmap(f"{kind}/query", **query | SCREEN)),
        "state": computed(lambda trial: trial["shown"]["queryState"]),
        "last": computed(lambda trial: (trial["shown"]["ids"] or [None])[-1]),
    }
    arguments = query | {"sinceQueryState": "{state}", "upToId": "{last}"}
    return method(f"{kind}/queryChanges", arguments, variant, at=at, before=[make("state"), CHANGES[kind]], **row)


def creation(kind: str, objects: Arguments, variant: str = "") -> Row:
    """The new objects are destroyed after the timing."""
    create = jmap(f"{kind}/set", create=objects)

    def prepare(trial: Trial) -> Action:
        action = create(trial)
        return lambda: trial.values.update(made=[one["id"] for one in action()["created"].values()])

    return Row(f"JMAP {kind}/set", prepare, variant, after=[jmap(f"{kind}/set", destroy="{made}")])


def open_push(trial: Trial, user: str) -> None:
    stream = trial.enter_context(socket.create_connection(("127.0.0.1", trial.site.server.port("jmap")), 600))
    head = f"GET /jmap/events?types=*&closeafter=no&ping=0 HTTP/1.1\r\nHost: localhost\r\nAuthorization: {basic(user)}"
    stream.sendall(f"{head}\r\n\r\n".encode())
    require(b" 200 " in (reply := stream.recv(4096)), reply)


def open_teams_push(trial: Trial) -> None:
    for user in data.sharers(trial.site):
        open_push(trial, user)


def shared_account(trial: Trial) -> Any:
    return next(key for key, one in trial.jmap.session["accounts"].items() if one["name"].startswith("sharer0@"))


OWN_PUSH = python(lambda trial: open_push(trial, ALICE))
PRIVATE_MAIL = deliver("sharer0@example.org")
TO_SHARER: Arguments = {"fromAccountId": "{jmap_account}", "accountId": "{shared}"}
SHARER = {
    "shared": computed(shared_account),
    "projects": Thing(pick(jmap("Mailbox/query", accountId="{shared}", filter={"name": "Projects"}), "ids", 0)),
}
SPARE = {"spare": Thing(pick(jmap("Mailbox/query", filter={"name": "{folder}"}), "ids", 0))}

CORE = [
    Row("JMAP session", python(lambda trial: trial.jmap.read_session()), before=[make("upload")], all_of=SHARERS),
    Row(
        "JMAP upload", python(lambda trial: trial.jmap.upload(trial["content"].encode())), before=[make("jmap_account")]
    ),
    Row("JMAP download", python(lambda trial: trial.jmap.download(trial["blob"])), before=[make("jmap_account")]),
    Row("JMAP push", OWN_PUSH, "opening it", all_of=SHARERS),
    Row("JMAP push", deliver(), "of a delivery", before=[OWN_PUSH]),
    # Waking each colleague's connection once is allowed.
    Row("JMAP push", PRIVATE_MAIL, "of a private mail in a team", before=[python(open_teams_push)], all_of=SHARERS),
    method("Core/echo"),
    method("Blob/copy", TO_SHARER | {"blobIds": ["{upload}"]}, at=SHARER),
    method("PushSubscription/get"),
    # The URL is the server's own, whose certificate it does not trust.
    creation("PushSubscription", {"p": {"deviceClientId": "phone{n}", "url": "{push_url}", "types": None}}),
]
MAILBOXES = [
    method("Mailbox/get", {"ids": ["{inbox}"]}, "one"),
    method("Mailbox/get", {"ids": ["{inbox}"]}, "one after a delivery", before=[deliver()]),
    method("Mailbox/get", {}, "all", all_of=FOLDERS),
    method("Mailbox/query", {"sort": [{"property": "name"}]}, "all", all_of=FOLDERS),
    method("Mailbox/query", {"filter": {"role": "inbox"}}, "by role"),
    changes("Mailbox", variant="none"),
    query_changes("Mailbox", {"sort": [{"property": "name"}]}, all_of=FOLDERS),
    creation("Mailbox", {"m": {"name": "New{n}"}}, "create one"),
    creation("Mailbox", {f"m{at}": {"name": f"New{{n}}-{at}"} for at in range(20)}, "create 20"),
    method("Mailbox/set", {"update": {"{spare}": {"sortOrder": 5}}}, "update one", at=SPARE),
    method("Mailbox/set", {"destroy": ["{spare}"]}, "destroy one", at=SPARE),
]
EMAILS = [
    method("Email/query", INBOX | SCREEN, "a screen"),
    method("Email/query", INBOX | SCREEN, "a screen after a delivery", before=[deliver()]),
    method("Email/query", INBOX | SCREEN | {"collapseThreads": True, "calculateTotal": True}, "a screen of threads"),
    method("Email/query", INBOX, "all", all_of=MESSAGES),
    method("Email/query", BY_DATE | SCREEN, "by sentAt, the first time", all_of=MESSAGES, once=True),
    method("Email/query", BY_DATE | SCREEN, "a screen by sentAt", before=[jmap("Email/query", **BY_DATE)]),
    method("Email/query", RARE, "a rare word"),
    method("Email/query", COMMON | SCREEN, "a screen of a common sender"),
    query_changes("Email", INBOX, "of a folder"),
    query_changes("Email", COMMON, "of a search"),
    method("Email/get", {"ids": ["{email}"], "fetchAllBodyValues": True}),
    method("Email/parse", {"blobIds": ["{upload}"]}),
    method("Thread/get", {"ids": ["{thread}"]}),
    method("SearchSnippet/get", RARE | {"emailIds": ["{email}"]}),
    method("Email/import", {"emails": {"e": {"blobId": "{upload}", "mailboxIds": {"{inbox}": True}}}}),
    method("Email/set", {"create": {"e": {"subject": "Draft", "mailboxIds": {"{inbox}": True}}}}, "create one"),
    method("Email/set", {"update": {"{new_email}": {"keywords/$seen": True}}}, "flag one"),
    method("Email/set", {"update": {"{new_email}": {"mailboxIds": {"{work}": True}}}}, "move one"),
    method("Email/set", {"destroy": ["{new_email}"]}, "destroy one"),
    method(
        "Email/copy",
        TO_SHARER | {"create": {"e": {"id": "{new_email}", "mailboxIds": {"{projects}": True}}}},
        at=SHARER,
    ),
]
SENDING = [
    method("Identity/get"),
    creation("Identity", {"i": {"email": ALICE, "name": "More"}}),
    method("EmailSubmission/set", SUBMIT),
    method("EmailSubmission/get"),
    method("EmailSubmission/query"),
    query_changes("EmailSubmission", {}),
    method(
        "MDN/send",
        {
            "identityId": "{own_identity}",
            "send": {"m": {"forEmailId": "{asks_for_receipt}", "disposition": RECEIPT}},
            "onSuccessUpdateEmail": {"#m": {"keywords/$mdnsent": True}},
        },
    ),
    method("MDN/parse", {"blobIds": ["{report}"]}, at={"report": uploaded(REPORT)}),
]
SETTINGS = [
    method("Quota/get"),
    method("Quota/query"),
    query_changes("Quota", {}),
    method("VacationResponse/get"),
    method("VacationResponse/set", {"update": {"singleton": {"textBody": "Back on day {n}"}}}),
    method("SieveScript/get", before=[make("script")]),
    method("SieveScript/query", before=[make("script")]),
    query_changes("SieveScript", {}),
    method("SieveScript/validate", {"blobId": "{script_upload}"}),
    creation("SieveScript", {"s": {"name": "more", "blobId": "{script_upload}"}}),
    method("Delegate/get", before=[DELEGATE], after=[UNDELEGATE]),
    creation("Delegate", {"d": {"username": BOB}}),
    method("DelegatedAccount/get", at={"address": BOB}, before=[DELEGATE], after=[UNDELEGATE]),
    method(
        "DelegatedAccount/set",
        {"destroy": ["{delegated}"]},
        at={"address": BOB, "delegated": Thing(pick(jmap("DelegatedAccount/get"), "list", 0, "id"))},
        before=[DELEGATE],
    ),
]
ROWS = [*CORE, *MAILBOXES, *EMAILS, *SENDING, *SETTINGS, *(changes(kind, [one]) for kind, one in CHANGES.items())]
