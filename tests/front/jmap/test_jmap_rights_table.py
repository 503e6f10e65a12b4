"""Each JMAP method that names a folder, a message or a blob, with all rights but one.

A row judges by what the guest has learnt or the owner has lost. The guest has all rights in a second folder, so the
account itself is always open and writable."""

import json
import re

import pytest

from support.jmap_mail import Both, message, ok
from support.sources import names_in

RIGHTS = "lrswipkxtea"
SHARES = "urn:apache:james:params:jmap:mail:shares"
OWN_ACCOUNT = {"accountId": "HOME", "fromAccountId": "ACCOUNT"}
FROM_OWN_ACCOUNT = {"fromAccountId": "HOME"}


def update(kind, id, patch):
    return f"{kind}/set", {"update": {id: patch}}


def into(folder, **more):
    return {"new": {"mailboxIds": {folder: True}} | more}


def count(number, folder="BOX"):
    return f'"totalEmails": {number}', "Mailbox/get", {"ids": [folder]}


def folders(sign):
    return sign, "Mailbox/get", {"ids": ["BOX", "CHILD"]}


def keyword(name, number=1):
    query = {"filter": {"inMailbox": "BOX", "hasKeyword": name}, "calculateTotal": True}
    return f'"total": {number}', "Email/query", query


def additions(**more):
    yield "Email/set", {"create": into("BOX", subject="new", **more)}
    yield "Email/import", {"emails": into("BOX", blobId="UPLOAD", **more)}
    yield "Email/copy", FROM_OWN_ACCOUNT | {"create": into("BOX", id="OWN", **more)}


KEYWORDS = [("s", "$seen"), ("w", "$flagged"), ("w", "custom")]
MOVE_OUT = OWN_ACCOUNT | {"create": into("INBOX", id="MAIL"), "onSuccessDestroyOriginal": True}
# The rights that it needs, the guest's call, and the sign that it has worked: in the guest's reply, or in that to a
# call of the owner. BOX has MAIL, with its THREAD, BLOB and PART. OPEN has FREE and the folder CHILD. The guest's own
# account is HOME, and has the message OWN.
ROWS = [
    ("l", "Mailbox/get", {"ids": ["BOX"]}, '"name"'),
    ("lr", "Mailbox/get", {"ids": ["BOX"]}, '"totalEmails": 1'),
    ("la", "Mailbox/get", {"ids": ["BOX"], "properties": ["rights"]}, "GUEST"),
    ("l", "Mailbox/query", {}, "BOX"),
    ("lr", "Mailbox/changes", {"sinceState": "STATE"}, "BOX"),
    ("lr", "Email/get", {"ids": ["MAIL"]}, "hemlock"),
    ("lr", "Email/get", {"properties": ["id"]}, "MAIL"),
    ("lr", "Email/query", {}, "MAIL"),
    ("lr", "Email/query", {"filter": {"inMailbox": "BOX"}}, "MAIL"),
    ("lr", "Email/query", {"filter": {"inMailboxOtherThan": ["OPEN"]}}, "MAIL"),
    ("lr", "Email/query", {"filter": {"text": "hemlock"}}, "MAIL"),
    ("lr", "Email/changes", {"sinceState": "STATE"}, "MAIL"),
    ("lr", "Email/queryChanges", {"sinceQueryState": "STATE"}, "MAIL"),
    ("lr", "Thread/get", {"ids": ["THREAD"]}, "MAIL"),
    ("lr", "Thread/changes", {"sinceState": "STATE"}, "THREAD"),
    ("lr", "SearchSnippet/get", {"emailIds": ["MAIL"], "filter": {"text": "hemlock"}}, "<mark>"),
    ("lr", "Email/parse", {"blobIds": ["BLOB"]}, "hemlock"),
    *(("lr", "download", blob, "hemlock") for blob in ("BLOB", "PART")),
    ("lr", "Blob/copy", OWN_ACCOUNT | {"blobIds": ["PART"]}, '"copied": {"'),
    ("lr", "Email/copy", OWN_ACCOUNT | {"create": into("INBOX", id="MAIL")}, '"created": {"'),
    ("lr", "Email/import", {"emails": into("OPEN", blobId="BLOB")}, *count(2, "OPEN")),
    ("lr", "Email/set", {"create": into("OPEN", attachments=[{"blobId": "PART"}])}, *count(2, "OPEN")),
    ("lr", *update("Email", "MAIL", {"mailboxIds/OPEN": True}), *count(2, "OPEN")),
    ("lrte", *update("Email", "MAIL", {"mailboxIds": {"OPEN": True}}), *count(0)),
    ("lrte", "Email/set", {"destroy": ["MAIL"]}, *count(0)),
    ("lrte", "Email/copy", MOVE_OUT, *count(0)),
    ("li", *update("Email", "FREE", {"mailboxIds": {"BOX": True}}), *count(2)),
    *(("li", *call, *count(2)) for call in additions()),
    *(("li" + right, *call, *keyword(name)) for right, name in KEYWORDS for call in additions(keywords={name: True})),
    *(("lr" + right, *update("Email", "MAIL", {f"keywords/{name}": True}), *keyword(name)) for right, name in KEYWORDS),
    # Unlike in IMAP, a move keeps the keywords without a right to set them, because they are the Email's.
    ("li", *update("Email", "FREE", {"mailboxIds": {"BOX": True}, "keywords/$seen": True}), *keyword("$seen")),
    ("lrw", *update("Email", "MAIL", {"keywords": {}}), *keyword("$answered", 0)),
    ("lk", "Mailbox/set", {"create": {"new": {"name": "new", "parentId": "BOX"}}}, '"created": {"'),
    ("lk", *update("Mailbox", "CHILD", {"parentId": "BOX"}), *folders('"parentId": "BOX"')),
    ("lx", *update("Mailbox", "BOX", {"parentId": "CHILD"}), *folders('"parentId": "CHILD"')),
    ("lx", "Mailbox/set", {"destroy": ["BOX"], "onDestroyRemoveEmails": True}, *folders('"notFound": ["BOX"]')),
    ("la", *update("Mailbox", "BOX", {"sharedWith/GUEST": ["l"]}), *folders('"GUEST": ["l"]')),
    # Only the owner may do these.
    (RIGHTS, *update("Mailbox", "BOX", {"role": "important"}), *folders('"important"')),
    (
        RIGHTS,
        "Mailbox/set",
        {"create": {"new": {"name": "a", "parentId": "BOX", "role": "important"}}},
        '"created": {"',
    ),
    (
        RIGHTS,
        "Mailbox/set",
        {"create": {"new": {"name": "a", "parentId": "BOX", "rights": {"GUEST": ["a"]}}}},
        '"created": {"',
    ),
]
# No right opens these in another's account.
PERSONAL = "Delegate DelegatedAccount EmailSubmission Identity MDN Quota SieveScript VacationResponse".split()
WITHOUT_ROW = {
    "names no account": "Core/echo PushSubscription/get PushSubscription/set",
    "a change of rights ends its state, and mail does not change its result": "Mailbox/queryChanges",
}


def methods():
    return names_in("src/front/jmap", r'\{"(\w+/\w+)",\s+\w+')


def fill(value, ids):
    return json.loads(re.sub(r"\b[A-Z]{3,}\b", lambda name: ids[name[0]], json.dumps(value)))


def reply_to(user, method, arguments, ids):
    if method == "download":
        return user.try_download(ids[arguments], ids["ACCOUNT"]).body.decode()
    return json.dumps(user.first_response(method, fill({"accountId": "ACCOUNT"} | arguments, ids)))


def furnish(owner, guest, right, row):
    """The ids of what this row names."""
    ids, method = {}, row[1]
    ids["BOX"] = owner.create_mailbox(right, rights={guest.address: list(RIGHTS.replace(right, ""))})
    if re.search("OPEN|FREE|CHILD", str(row)):
        ids["OPEN"] = owner.create_mailbox(f"{right}-open", rights={guest.address: list(RIGHTS)})
        ids["CHILD"] = owner.create_mailbox("child", ids["OPEN"])
        ids["FREE"] = owner.append(folder=f"{right}-open")
    if method.endswith("/changes"):
        ids["STATE"] = guest.state(method.split("/")[0], accountId=owner.account)
    elif method.endswith("Changes"):
        ids["STATE"] = guest.call(method.removesuffix("Changes"), accountId=owner.account)["queryState"]

    ids["MAIL"] = owner.append(message("hemlock", "hemlock"), right, r"\Answered")
    ok(owner.imap.unselect())
    [mail] = owner.call("Email/get", ids=[ids["MAIL"]])["list"]
    return ids | {"THREAD": mail["threadId"], "BLOB": mail["blobId"], "PART": mail["textBody"][0]["blobId"]}


@pytest.fixture
def guest(both, new_user):
    made = Both(both.server, new_user().address)
    made.extensions = both.extensions = [SHARES]
    ok(both.imap.setacl("INBOX", made.address, RIGHTS))
    with made.imap, both.imap:
        yield made


def test_every_method_has_a_row():
    shared = {name for name in methods() if name.split("/")[0] not in PERSONAL}
    assert shared | {"download"} == {row[1] for row in ROWS} | set(" ".join(WITHOUT_ROW.values()).split())


def test_no_right_opens_a_personal_method(both, guest):
    guest.extensions = list(guest.session["capabilities"])
    for name in methods():
        if name.split("/")[0] in PERSONAL:
            assert guest.error(name, accountId=both.account)["type"] == "accountNotSupportedByMethod", name


@pytest.mark.parametrize("row", ROWS, ids=lambda row: " ".join(re.findall(r"\w+", str(row[1:3]))))
def test_it_needs_exactly_its_rights(both, guest, row):
    needed, method, arguments, sign, *question = row
    ids = {"ACCOUNT": both.account, "HOME": guest.account, "GUEST": guest.address, "INBOX": guest.mailbox("INBOX")}
    ids |= {"OWN": guest.append(), "UPLOAD": guest.upload(message(), account=both.account)["blobId"]}

    missed = ""
    for right in RIGHTS:
        ids |= furnish(both, guest, right, row)
        reply = reply_to(guest, method, arguments, ids)
        if question:
            reply = reply_to(both, *question, ids)
        if fill(sign, ids) not in reply:
            missed += right
    assert sorted(missed) == sorted(needed)
