"""An example of each command of IMAP, ManageSieve and JMAP that stores something."""

from admin.interrupted.company import ALICE, BOB, CAROL, mail
from admin.interrupted.operations import imap, jmap, managesieve
from support.jmap_sending import identity_of

# FETCH sets \Seen if it can: reading must work while the store takes no writes.
READING = {
    "IMAP": "AUTHENTICATE CANCELUPDATE CAPABILITY CHECK COMPRESS ENABLE EXAMINE FETCH GETACL GETJMAPACCESS "
    "GETMETADATA GETQUOTA GETQUOTAROOT ID IDLE LIST LISTRIGHTS LOGIN LOGOUT LSUB MYRIGHTS NAMESPACE NOOP NOTIFY "
    "SEARCH SELECT SORT STARTTLS STATUS THREAD UNAUTHENTICATE UNSELECT X",
    "ManageSieve": "AUTHENTICATE CAPABILITY CHECKSCRIPT GETSCRIPT HAVESPACE LISTSCRIPTS LOGOUT NOOP STARTTLS "
    "UNAUTHENTICATE",
}
BOBS_ARCHIVE = f'"Other Users/{BOB}/Archive"'


def mark_as_deleted(server, ids):
    with server.imap() as client:
        client.select("Work")
        assert client.store("1", "+FLAGS", r"\Deleted")[0] == "OK"


def copy_the_moved_mail(server):
    """A move between accounts appends before it expunges, so a repetition in between appends again."""
    with server.imap(BOB) as client:
        client.select("Archive")
        assert client.copy("2:3", "Archive")[0] == "OK"


IMAP = [
    imap("APPEND Work", literal=mail("appended"), creates=True),
    imap("REPLACE 1 Archive", selected="Work", literal=mail("replacing"), creates=True),
    imap("COPY 1:2 Archive", selected="Work", creates=True),
    imap("COPY 1:2 " + BOBS_ARCHIVE, selected="Work", creates=True, variant="to another"),
    imap("MOVE 1:2 Archive", selected="Work"),
    imap(
        "MOVE 1:2 " + BOBS_ARCHIVE, selected="Work", creates=True, duplicate=copy_the_moved_mail, variant="to another"
    ),
    imap(r"STORE 1:2 +FLAGS (\Flagged)", selected="Work"),
    imap("EXPUNGE", selected="Work", prepare=mark_as_deleted),
    imap("CLOSE", selected="Work", prepare=mark_as_deleted),
    imap("CREATE More/Below"),
    imap("DELETE Archive", user=BOB),
    imap("RENAME Work Moved/Work"),
    imap("RENAME INBOX Moved", variant="INBOX"),
    imap("SUBSCRIBE More", user=BOB),
    imap("UNSUBSCRIBE Work"),
    imap(f"SETACL Work {CAROL} lr"),
    imap(f"DELETEACL Archive {ALICE}", user=BOB),
    imap('SETMETADATA Archive (/shared/comment "text")', user=BOB),
    imap(f"SETQUOTA {ALICE} (STORAGE 5000)", user=BOB),
]

MANAGESIEVE = [
    managesieve('PUTSCRIPT "file" "stop;"'),
    managesieve('SETACTIVE "file"'),
    managesieve('RENAMESCRIPT "main" "more"'),
    managesieve('DELETESCRIPT "file"'),
]


def first_in(client, folder):
    query = {"filter": {"inMailbox": client.mailbox(folder)}, "sort": [{"property": "size"}]}
    return (client.call("Email/query", **query)["ids"] or ["none"])[0]


def bobs_account(client):
    return next(id for id, account in client.session["accounts"].items() if account["name"] == BOB)


def to_work(client, **more):
    return {"e": {"mailboxIds": {client.mailbox("Work"): True}, "receivedAt": "2020-01-01T00:00:00Z"} | more}


def copy_to_bob(client):
    theirs = {"mailboxIds": {client.mailbox("Archive", bobs_account(client)): True}}
    return {
        "fromAccountId": client.account,
        "accountId": bobs_account(client),
        "create": {"e": {"id": first_in(client, "Work")} | theirs},
    }


def submit(client):
    envelope = {"mailFrom": {"email": ALICE}, "rcptTo": [{"email": "far@example.net"}]}
    submission = {"identityId": identity_of(client, ALICE), "emailId": first_in(client, "Drafts"), "envelope": envelope}
    return {"create": {"s": submission}}


def write_draft(server, ids):
    with server.imap() as client:
        assert client.append("Drafts", None, None, mail("draft", "far@example.net", ALICE).encode())[0] == "OK"


def ask_for_receipt(server, ids):
    with server.imap() as client:
        content = mail("receipt", fields="Disposition-Notification-To: sender@example.net\r\n")
        assert client.append("Junk", None, None, content.encode())[0] == "OK"


def send_receipt(client):
    disposition = {"actionMode": "manual-action", "sendingMode": "mdn-sent-manually", "type": "displayed"}
    return {
        "identityId": identity_of(client, ALICE),
        "send": {"m": {"forEmailId": first_in(client, "Junk"), "disposition": disposition}},
        "onSuccessUpdateEmail": {"#m": {"keywords/$mdnsent": True}},
    }


def give_up_alices_account(client):
    return {"destroy": ["A" + client.server.do("GET", f"users/{ALICE}")["account"]]}


def folders_named(client, name):
    return [one["id"] for one in client.call("Mailbox/get")["list"] if one["name"] == name]


def make_folder(client):
    """After serverPartialFail, a client reads the state again and asks for what is missing (RFC 8620 3.6.2)."""
    wanted = {"name": "More", "isSubscribed": True, "sortOrder": 5}
    made = folders_named(client, "More")
    return {"update": {made[0]: wanted}} if made else {"create": {"m": wanted}}


def make_active_script(client):
    """As make_folder."""
    client.extensions = list(client.session["capabilities"])
    if made := [one["id"] for one in client.call("SieveScript/get")["list"] if one["name"] == "more"]:
        return {"onSuccessActivateScript": made[0]}
    script = {"name": "more", "blobId": client.upload(b"stop;")["blobId"]}
    return {"create": {"s": script}, "onSuccessActivateScript": "#s"}


PUSH = {"deviceClientId": "phone", "url": "https://push.example.net/", "types": None}
JMAP = [
    jmap("Mailbox/set", make_folder),
    jmap(
        "Mailbox/set", lambda c: {"destroy": folders_named(c, "Old"), "onDestroyRemoveEmails": True}, variant="destroy"
    ),
    jmap(
        "Email/set",
        lambda c: {"create": to_work(c, subject="new", messageId=["a@b"], sentAt="2020-01-01T00:00:00Z")},
        creates=True,
    ),
    jmap(
        "Email/set",
        lambda c: {
            "update": {first_in(c, "Work"): {"keywords/$seen": True, f"mailboxIds/{c.mailbox('Archive')}": True}}
        },
        variant="update",
    ),
    jmap(
        "Email/import", lambda c: {"emails": to_work(c, blobId=c.upload(mail("up").encode())["blobId"])}, creates=True
    ),
    jmap("Email/copy", copy_to_bob, creates=True),
    jmap(
        "Blob/copy",
        lambda c: {"fromAccountId": c.account, "accountId": bobs_account(c), "blobIds": [c.upload(b"text")["blobId"]]},
    ),
    jmap("EmailSubmission/set", submit, prepare=write_draft, creates=True),
    jmap("MDN/send", send_receipt, prepare=ask_for_receipt, creates=True),
    jmap("Identity/set", lambda c: {"create": {"i": {"email": ALICE, "name": "More"}}}, creates=True),
    jmap("VacationResponse/set", lambda c: {"update": {"singleton": {"textBody": "Back soon"}}}),
    jmap("SieveScript/set", make_active_script),
    jmap("PushSubscription/set", lambda c: {"create": {"p": PUSH}}, creates=True),
    jmap("Delegate/set", lambda c: {"create": {"d": {"username": CAROL}}}),
    jmap("DelegatedAccount/set", give_up_alices_account, user=BOB),
]

EXAMPLES = [*IMAP, *MANAGESIEVE, *JMAP]
