"""The rows of IMAP's commands."""

from typing import Any

from support.server import PASSWORD
from wide.data import RARE_WORD
from wide.row import FOLDERS, MESSAGES, SHARERS, Row, Step
from wide.site import ALICE, BOB, TEAM
from wide.steps import deliver, imap, python
from wide.trial import Trial

LOGIN = imap(f"LOGIN {{address}} {PASSWORD}")
IN_INBOX = [LOGIN, imap("SELECT INBOX")]
IN_BATCH = [LOGIN, imap("SELECT {batch}")]
LISTED = FOLDERS | SHARERS
LEAF = "Tree/group0/folder1"
SHARED = '"Other Users/sharer0@example.org/Projects"'
GRANT, REVOKE = imap(f"SETACL INBOX {BOB} lr"), imap(f"DELETEACL INBOX {BOB}")
MARK_ONE, MARK_ALL = (imap(rf"UID STORE {uids} +FLAGS.SILENT (\Deleted)") for uids in ("{new_uid}", "1:*"))
SEES_NEW = [LOGIN, python(lambda trial: trial["new_uid"]), imap("SELECT INBOX")]
FOUND = r"\* (SEARCH|SORT) \d|\* ESEARCH .*\d"


def command(line: str, variant: str = "", *, expect: str = "", **row: Any) -> Row:
    """Without `before`, the client has logged in."""
    row.setdefault("before", [LOGIN])
    return Row(f"IMAP {line.removeprefix('UID ').split()[0]}", imap(line, expect), variant, **row)


def selected(line: str, variant: str = "", **row: Any) -> Row:
    row.setdefault("before", IN_INBOX)
    return command(line, variant, **row)


def first_and_again(line: str, variant: str, expect: str) -> list[Row]:
    """The first time, the server has no sort keys."""
    return [
        selected(line, f"{variant}, the first time", expect=expect, all_of=MESSAGES, once=True),
        selected(line, variant, expect=expect, all_of=MESSAGES, before=[*IN_INBOX, imap(line)]),
    ]


def idle(trial: Trial) -> None:
    trial.imap.lmtp(b"a IDLE\r\n", expect=b"+")
    trial.imap.lmtp(b"DONE\r\n", expect=b"a OK")


def start_tls(trial: Trial) -> None:
    trial.imap.imap(b"STARTTLS")
    trial.enter_context(trial.site.server.tls_context().wrap_socket(trial.imap.socket.dup()))


def remember_modseq(trial: Trial) -> None:
    found = trial.run(imap("STATUS INBOX (UIDVALIDITY HIGHESTMODSEQ)", r"UIDVALIDITY (\d+) HIGHESTMODSEQ (\d+)"))
    trial.values |= {"uidvalidity": found[1], "modseq": found[2]}


ONE_CHANGE: list[Step] = [LOGIN, imap("ENABLE QRESYNC"), python(remember_modseq), deliver()]

SESSION = [
    command("CAPABILITY"),
    command('ID ("name" "bench")'),
    command("NAMESPACE"),
    command("GETJMAPACCESS"),
    command("ENABLE QRESYNC"),
    command("COMPRESS DEFLATE"),
    command("UNAUTHENTICATE"),
    selected("LOGOUT"),
    Row("IMAP LOGIN", LOGIN),
    command("AUTHENTICATE PLAIN {proof}", before=[]),
    Row("IMAP STARTTLS", python(start_tls), before=[imap("NOOP")]),
    Row("IMAP IDLE", python(idle), before=IN_INBOX),
    selected("NOOP"),
    selected("NOOP", "after a delivery", before=[*IN_INBOX, deliver()]),
    selected("CHECK"),
    command("NOTIFY SET (inboxes (MessageNew MessageExpunge))", "of INBOX"),
    command("NOTIFY SET STATUS (subtree Tree/group0 (MessageNew MessageExpunge))", "of ten folders"),
    command("NOTIFY SET (personal (MailboxName SubscriptionChange))", "of all folders", all_of=FOLDERS),
]
FOLDER = [
    command('LIST "" *', "all", all_of=LISTED, expect="Projects"),
    command('LIST "" * RETURN (STATUS (MESSAGES UNSEEN UIDNEXT))', "all with STATUS", all_of=LISTED),
    command('LIST "" %', "the top level", expect="Tree"),
    command(f'LIST "" {LEAF}', "one", expect=LEAF),
    command(f'LIST "" {SHARED}', "one of a sharer", expect="Projects"),
    command('LIST (SPECIAL-USE) "" *', "special use", expect="Trash", all_of=LISTED),
    command('LSUB "" *', "all", all_of=LISTED, expect=LEAF),
    command(f'LSUB "" {LEAF}', "one", expect=LEAF),
    command("STATUS INBOX (MESSAGES UNSEEN UIDNEXT SIZE HIGHESTMODSEQ)"),
    command(f"STATUS {SHARED} (MESSAGES UNSEEN)", "of a sharer's folder"),
    command("SELECT INBOX"),
    command(f"SELECT {SHARED}", "of a sharer's folder"),
    command("SELECT INBOX (QRESYNC ({uidvalidity} {modseq}))", "QRESYNC of one change", before=ONE_CHANGE),
    command("EXAMINE INBOX"),
    selected("UNSELECT"),
    selected("CLOSE", before=[*SEES_NEW, MARK_ONE]),
    command("CREATE New{n}", after=[imap("DELETE New{n}")]),
    command("DELETE {folder}"),
    command("RENAME {folder} New{n}", after=[imap("DELETE New{n}")]),
    command("RENAME Tree Moved", "a tree", all_of=FOLDERS, after=[imap("RENAME Moved Tree")]),
    command("SUBSCRIBE {folder}", before=[LOGIN, imap("UNSUBSCRIBE {folder}")], after=[imap("UNSUBSCRIBE {folder}")]),
    command("UNSUBSCRIBE {folder}", before=[LOGIN, imap("SUBSCRIBE {folder}")]),
    Row("IMAP SETACL", GRANT, before=[LOGIN], after=[REVOKE]),
    command(f"SETACL {{folder}} ${TEAM} lr", "for a group"),
    Row("IMAP DELETEACL", REVOKE, before=[LOGIN, GRANT]),
    command("GETACL INBOX"),
    command(f"LISTRIGHTS INBOX {BOB}"),
    command(f"MYRIGHTS {SHARED}"),
    command('SETMETADATA INBOX (/shared/comment "text {n}")'),
    command("GETMETADATA INBOX /shared/comment"),
    command("GETQUOTAROOT INBOX"),
    command(f"SETQUOTA {ALICE} (STORAGE 9000000{{n}})", at={"address": BOB}),
    command(f"GETQUOTA {ALICE}"),
]
READING = [
    selected("UID FETCH {uid} (FLAGS ENVELOPE BODYSTRUCTURE BODY.PEEK[])", "one", expect=RARE_WORD),
    selected("UID FETCH 1:* FLAGS", "all flags", all_of=MESSAGES),
    selected("UID FETCH 1:* (ENVELOPE BODYSTRUCTURE)", "all envelopes", all_of=MESSAGES),
    selected("UID FETCH 1:* BODY.PEEK[]", "all content", all_of=MESSAGES),
    command(
        "UID FETCH 1:* FLAGS (CHANGEDSINCE {modseq} VANISHED)",
        "CHANGEDSINCE of one change",
        before=[*ONE_CHANGE, imap("SELECT INBOX")],
        expect="FETCH",
    ),
    selected("UID SEARCH UNSEEN", "all unseen", all_of=MESSAGES, expect=FOUND),
    selected("UID SEARCH UID {uid}", "one UID", expect=FOUND),
    selected("UID SEARCH HEADER Message-ID <{message_id}>", "one Message-ID", expect=FOUND),
    selected(f"UID SEARCH BODY {RARE_WORD}", "a rare word", expect=FOUND),
    selected(f"UID SEARCH SUBJECT {RARE_WORD}", "a rare subject", expect=FOUND),
    selected("UID SEARCH FROM example.net", "a common sender", all_of=MESSAGES, expect=FOUND),
    selected('CANCELUPDATE "a"', before=[*IN_INBOX, imap("UID SEARCH RETURN (UPDATE COUNT) UNSEEN")]),
    *first_and_again("UID SORT (SUBJECT) UTF-8 ALL", "by subject", FOUND),
    *first_and_again("UID THREAD REFERENCES UTF-8 ALL", "all", r"THREAD \("),
]
WRITING = [
    command("APPEND INBOX {literal}"),
    selected("UID REPLACE {new_uid} INBOX {literal}", before=SEES_NEW),
    selected(r"UID STORE {new_uid} +FLAGS (\Flagged)", "one", before=SEES_NEW, expect="Flagged"),
    selected("UID COPY {uid} {folder}", "one", expect="COPYUID"),
    selected(f"UID COPY {{uid}} {SHARED}", "one to a sharer", expect="COPYUID"),
    selected("UID MOVE {new_uid} {folder}", "one", before=SEES_NEW, expect="COPYUID"),
    selected("EXPUNGE", "one", before=[*SEES_NEW, MARK_ONE], expect=r"\d EXPUNGE"),
]
ROWS = [*SESSION, *FOLDER, *READING, *WRITING]

WHOLE: dict[str, Any] = {"variant": "a whole folder", "all_of": MESSAGES, "once": True}
BULK = [
    command("COPY 1:* {folder}", before=IN_BATCH, **WHOLE),
    command("MOVE 1:* {folder}", before=IN_BATCH, **WHOLE),
    command(r"STORE 1:* +FLAGS.SILENT (\Seen)", before=IN_BATCH, **WHOLE),
    command("EXPUNGE", before=[*IN_BATCH, MARK_ALL], **WHOLE),
    command("DELETE {batch}", **WHOLE),
]
