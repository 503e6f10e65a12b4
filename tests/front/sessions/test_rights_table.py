"""Each IMAP command that names a folder or a message, with all rights but one (RFC 4314, section 4).

A row judges by what the guest has learnt or the owner has lost, because some commands ignore what is not allowed."""

import itertools
import re

import pytest

from support.on_demand import ROOT
from support.raw import Raw

RIGHTS = "lrswipkxtea"
MAIL = "Subject: hemlock\r\n\r\ntext\r\n"
LITERAL = f"{{{len(MAIL)}+}}\r\n{MAIL}"
NUMBERS = itertools.count()
# The rights that it needs, the guest's commands, and the sign that they have worked: in the guest's replies, or in
# those to a command of the owner. BOX has two messages, of which the second is marked as deleted.
ROWS = [
    ("l", 'LIST "" "BOX"', r"\* LIST"),
    ("lr", 'LIST "" "BOX" RETURN (STATUS (MESSAGES))', "MESSAGES 2"),
    ("r", 'SELECT "BOX"', "2 EXISTS"),
    ("r", 'EXAMINE "BOX"; FETCH 1 BODY[]', "hemlock"),
    ("r", 'STATUS "BOX" (MESSAGES)', "MESSAGES 2"),
    ("lr", 'NOTIFY SET STATUS (mailboxes "BOX" (MessageNew MessageExpunge))', "MESSAGES 2"),
    ("r", 'SELECT "BOX"; SEARCH ALL; SORT (SIZE) UTF-8 ALL; THREAD REFERENCES UTF-8 ALL', r"\* (SEARCH|SORT|THREAD)"),
    ("r", 'APPEND Sent CATENATE (URL "/LINK/;UID=1")', "APPENDUID"),
    ("r", 'SELECT "BOX"; COPY 1 Sent', "COPYUID"),
    ("a", 'GETACL "BOX"', r"\* ACL"),
    ("a", 'LISTRIGHTS "BOX" anyone', r"\* LISTRIGHTS"),
    ("a", 'SETACL "BOX" bob@example.org p', "bob@", 'GETACL "BOX"'),
    ("a", 'DELETEACL "BOX" GUEST', r"(?m)^\* ACL (?!.*guest)", 'GETACL "BOX"'),
    ("l", 'GETMETADATA "BOX" /shared/comment', "hemlock"),
    ("lw", 'SETMETADATA "BOX" (/shared/comment "changed")', "changed", 'GETMETADATA "BOX" /shared/comment'),
    ("k", 'CREATE "BOX/new"', "MESSAGES", 'STATUS "BOX/new" (MESSAGES)'),
    ("k", 'RENAME "BOX-open/child" "BOX/new"', "MESSAGES", 'STATUS "BOX/new" (MESSAGES)'),
    ("x", 'RENAME "BOX" "BOX-open/new"', "MESSAGES", 'STATUS "BOX-open/new" (MESSAGES)'),
    # No right allows these two.
    (RIGHTS, 'RENAME "BOX" Taken', "a OK"),
    (RIGHTS, r'SETMETADATA "BOX" (/private/specialuse "\\Important")', "a OK"),
    ("x", 'DELETE "BOX"', "a NO", 'STATUS "BOX" (MESSAGES)'),
    ("i", f'APPEND "BOX" {LITERAL}', "3 EXISTS", 'EXAMINE "BOX"'),
    ("i", 'SELECT "BOX-open"; MOVE 1 "BOX"', "3 EXISTS", 'EXAMINE "BOX"'),
    ("i", f'SELECT "BOX-open"; REPLACE 1 "BOX" {LITERAL}', "3 EXISTS", 'EXAMINE "BOX"'),
    ("rte", 'SELECT "BOX"; MOVE 1 Sent', "1 EXISTS", 'EXAMINE "BOX"'),
    ("rte", 'SELECT "BOX"; MOVE 1 "BOX-open"', "1 EXISTS", 'EXAMINE "BOX"'),
    ("rte", f'SELECT "BOX"; REPLACE 1 "BOX-open" {LITERAL}', "1 EXISTS", 'EXAMINE "BOX"'),
    *(("re", f'SELECT "BOX"; {way}', "1 EXISTS", 'EXAMINE "BOX"') for way in ("EXPUNGE", "UID EXPUNGE 2", "CLOSE")),
    ("rs", 'SELECT "BOX"; FETCH 1 BODY[]', r"FETCH .*Seen", 'EXAMINE "BOX"; FETCH 1 FLAGS'),
    ("rt", 'SELECT "BOX"; STORE 2 FLAGS ()', r"2 FETCH (?!.*Deleted)", 'EXAMINE "BOX"; FETCH 2 FLAGS'),
    *(
        (first + right, commands, f"FETCH .*{flag[1:]}", f'EXAMINE "BOX"; FETCH {number} FLAGS')
        for right, flag in (("s", r"\Seen"), ("t", r"\Deleted"), ("w", r"\Flagged"), ("w", "$Own"))
        for first, commands, number in (
            ("r", f'SELECT "BOX"; STORE 1 +FLAGS ({flag})', 1),
            ("i", f'APPEND "BOX" ({flag}) {LITERAL}', 3),
            ("i", f'SELECT "BOX-open"; STORE 1 FLAGS ({flag}); COPY 1 "BOX"', 3),
            ("i", f'APPEND INBOX ({flag}) {LITERAL}; SELECT INBOX; COPY * "BOX"', 3),
        )
    ),
]
WITHOUT_ROW = {
    "names no folder": "AUTHENTICATE CANCELUPDATE CAPABILITY CHECK COMPRESS ENABLE GETJMAPACCESS ID IDLE LOGIN LOGOUT "
    "NAMESPACE NOOP STARTTLS UNAUTHENTICATE UNSELECT GETQUOTA SETQUOTA",
    "concerns only the guest's own list": "SUBSCRIBE UNSUBSCRIBE LSUB",
    "takes any of several rights": "MYRIGHTS GETQUOTAROOT",
}


def run(client, commands):
    lines = []
    for command in commands.split("; "):
        client.send(f"a {command}\r\n")
        while not (line := client.stream.readline().decode()).startswith("a "):
            assert line, "the connection has ended"
            lines.append(line)
        lines.append(line)
    return "".join(lines)


def log_in(server, user):
    client = Raw(server.port("imap"))
    assert "a OK" in run(client, f"LOGIN {user} holdfast")
    return client


def test_every_command_has_a_row():
    sources = "".join(path.read_text() for path in (ROOT / "src/front/imap").rglob("*.c"))
    commands = set(re.findall(r'\{SLICE_INIT\("([^"]+)"\),\s+imap_\w+,', sources))
    tried = {command.removeprefix("UID ").split()[0] for row in ROWS for command in row[1].split("; ")}
    assert commands == tried | set(" ".join(WITHOUT_ROW.values()).split())


@pytest.mark.parametrize("row", ROWS, ids=lambda row: row[1].replace(LITERAL, "MAIL"))
def test_it_needs_exactly_its_rights(shared_server, row):
    needed, commands, sign, *question = row
    number, missed = next(NUMBERS), set()
    owner, guest = f"owner{number}@example.org", f"guest{number}@example.org"
    shared_server.add_user(owner)
    shared_server.add_user(guest)

    with log_in(shared_server, owner) as client:
        prefix = re.search(r'\)\) \(\("([^"]+)"', run(client, "NAMESPACE"))[1]
        for right in RIGHTS:
            steps = [f"CREATE {right}", f"SETACL {right} {guest} {RIGHTS.replace(right, '')}"]
            steps += [f"APPEND {right} {LITERAL} (\\Deleted) {LITERAL}"]
            if "METADATA" in commands:
                steps += [f'SETMETADATA {right} (/shared/comment "hemlock")']
            if "-open" in commands:
                steps += [f"CREATE {right}-open", f"SETACL {right}-open {guest} {RIGHTS}"]
                steps += [f"CREATE {right}-open/child", f"APPEND {right}-open {LITERAL}"]
            assert run(client, "; ".join(steps)).count("a OK") == len(steps)

            box = f"{prefix}{owner}/{right}"
            typed = re.sub(r"\bBOX", box, commands).replace("LINK", box.replace(" ", "%20")).replace("GUEST", guest)
            with log_in(shared_server, guest) as visitor:
                replies = run(visitor, typed)
            if question:
                replies = run(client, question[0].replace("BOX", right))
            if not re.search(sign, replies):
                missed.add(right)
    assert missed == set(needed)
