"""Fills a server with a little of everything that it stores, and reads all of that back through IMAP, POP3 and the
admin API. The released server and the current one are read by the same code."""

import hashlib
import imaplib
import random
import re

ALICE, BOB, CAROL = "alice@example.org", "bob@example.org", "carol@example.org"
FETCHED = "(UID FLAGS INTERNALDATE RFC822.SIZE MODSEQ EMAILID SAVEDATE ENVELOPE BODYSTRUCTURE BODY.PEEK[])"
STATUS = "(MESSAGES UNSEEN UIDNEXT UIDVALIDITY HIGHESTMODSEQ SIZE MAILBOXID)"
SEARCHES = ("SEEN", "KEYWORD $Work", "TEXT pears", "SUBJECT large", "LARGER 10000")

imaplib.Commands["GETMETADATA"] = ("AUTH", "SELECTED")


def ok(reply):
    assert reply[0] == "OK", reply
    return reply[1]


def mail(subject, lines=3):
    words = random.Random(subject).choices(["apples", "pears", "plums", "figs"], k=8)
    body = "".join(f"{number % 10} {' '.join(words)}\r\n" for number in range(lines))
    return f"From: dora@example.net\r\nSubject: {subject}\r\nMessage-ID: <{subject}@example.net>\r\n\r\n{body}".encode()


def expunge(client, uids):
    ok(client.uid("STORE", uids, "+FLAGS.SILENT", r"(\Deleted)"))
    ok(client.uid("EXPUNGE", uids))


def fill(server):
    server.add_domain("example.org")
    for user in (ALICE, BOB, CAROL):
        server.add_user(user)
    server.ctl("user", "quota", ALICE, "100000000", "5000")
    server.ctl("user", "disable", CAROL)
    server.ctl("alias", "set", "team@example.org", ALICE, BOB)
    for number in range(8):
        server.deliver(mail(f"plain-{number}", 3 + 20 * number))
    server.deliver(mail("large", 7000))  # over 256 KiB: a file of its own
    with server.smtp() as client:  # over 64 KiB: stored once for both
        client.sendmail("dora@example.net", [ALICE, BOB], mail("shared", 2000))
    server.deliver(mail("aliased"), to="team@example.org")
    with server.imap(ALICE) as client:
        for folder in ("Projects/2026", "Entw&APw-rfe", "Old", "Doomed"):
            ok(client.create(folder))
        ok(client.subscribe("Projects/2026"))
        ok(client.unsubscribe("Junk"))
        for folder in ("Projects/2026", "Entw&APw-rfe", "Old", "Doomed"):
            date = '" 2-Jan-2020 10:00:00 +0000"'
            ok(client.append(folder, r"(\Draft $Later)", date, mail(f"in-{folder[:3]}")))
        ok(client.rename("Old", "Renamed"))
        ok(client.delete("Doomed"))
        ok(client.setacl("Projects/2026", BOB, "lrs"))
        ok(client.xatom("SETMETADATA", 'INBOX (/private/comment "mine" /shared/comment "ours")'))
        ok(client.xatom("SETMETADATA", '"" (/private/comment "of the account")'))
        ok(client.select("INBOX"))
        ok(client.uid("STORE", "1:3", "+FLAGS", r"(\Seen $Work)"))
        ok(client.uid("STORE", "2,9", "+FLAGS", r"(\Flagged \Answered Private)"))
        ok(client.uid("COPY", "2,9", "Projects/2026"))
        ok(client.uid("COPY", "1", "INBOX"))
        ok(client.uid("MOVE", "3:4", "Archive"))
        expunge(client, "5:6")
        ok(client.uid("STORE", "7", "+FLAGS", r"(\Deleted)"))
        ok(client.select("Archive"))
        ok(client.uid("MOVE", "1", "INBOX"))
        ok(client.select("Drafts"))
    with server.imap(BOB) as client:
        # Enough commits for the account's log to be trimmed and its map to be written.
        ok(client.select("INBOX"))
        for number in range(421):
            ok(client.uid("STORE", "1", "-FLAGS" if number % 2 else "+FLAGS", r"(\Flagged)"))


def fill_more(server):
    """Changes that are left in the write-ahead log."""
    server.deliver(mail("late", 40))
    server.ctl("alias", "set", "late@example.org", BOB)
    with server.imap(ALICE) as client:
        ok(client.select("INBOX"))
        ok(client.uid("STORE", "1", "+FLAGS", "(Late)"))
        expunge(client, "8")


def text_of(items):
    """Literals become their SHA-256."""
    return [
        f"{item[0].decode()} {hashlib.sha256(item[1]).hexdigest()}" if isinstance(item, tuple) else item.decode()
        for item in items
        if item not in (None, b")")
    ]


def metadata(client, folder):
    ok(client.xatom("GETMETADATA", f"(DEPTH infinity) {folder} (/private /shared)"))
    return text_of(client.response("METADATA")[1])


def read_folder(client, folder, is_own):
    (status,) = text_of(ok(client.status(folder, STATUS)))
    found = dict(re.findall(r"([A-Z]+) (\d+|\([^)]*\))", status[status.index("(MESSAGES") :]))
    found["rights"] = text_of(ok(client.getacl(folder) if is_own else client.myrights(folder)))
    found["metadata"] = metadata(client, folder)
    ok(client.select(folder, readonly=True))
    found["flags"] = text_of(client.response("FLAGS")[1])
    # \Recent belongs to the session, not to the stored message.
    messages = text_of(ok(client.uid("FETCH", "1:*", FETCHED)))
    found["messages"] = [re.sub(r" \\Recent|\\Recent ?", "", line) for line in messages]
    found["searches"] = {search: text_of(ok(client.uid("SEARCH", search))) for search in SEARCHES}
    return found


def read_imap(server, user):
    with server.imap(user) as client:
        listed = text_of(ok(client.list()))
        found = {"list": listed, "subscribed": text_of(ok(client.lsub())), "metadata": metadata(client, '""')}
        found["folders"] = {}
        for line in listed:
            if "\\noselect" not in line.lower():
                folder = line.split(' "/" ', 1)[1]
                found["folders"][folder.strip('"')] = read_folder(client, folder, ALICE not in folder)
    return found


def read_pop3(server, user):
    client = server.pop3(user)
    found = []
    for line in client.uidl()[1]:
        number, uidl = line.decode().split()
        found.append([uidl, hashlib.sha256(b"\r\n".join(client.retr(number)[1])).hexdigest()])
    client.quit()
    return found


def read_admin(server):
    vault = server.ctl_json("vault", "list", ALICE)["messages"]
    mbox = server.folder / "vault.mbox"
    server.ctl("vault", "export", ALICE, mbox)
    exported = hashlib.sha256(mbox.read_bytes()).hexdigest()
    mbox.unlink()
    return {
        "domains": server.ctl_json("domain", "list")["domains"],
        "users": server.ctl_json("user", "list")["users"],
        "aliases": server.ctl_json("alias", "list")["aliases"],
        "folders": {user: server.folders(user) for user in (ALICE, BOB, CAROL)},
        "vault": vault,
        "vault_export": exported,
    }


def read(server):
    return {
        "imap": {user: read_imap(server, user) for user in (ALICE, BOB)},
        "pop3": {user: read_pop3(server, user) for user in (ALICE, BOB)},
        "admin": read_admin(server),
    }


def assert_same(found, expected, ignored=(), path=""):
    """A newer server may add fields to the objects of the admin API and of JMAP. Everything else must be equal."""
    if isinstance(expected, dict):
        is_open = path.startswith(("/admin", "/jmap"))
        assert set(found) >= set(expected) if is_open else set(found) == set(expected), path
        for key in expected.keys() - set(ignored):
            assert_same(found[key], expected[key], ignored, f"{path}/{key}")
    elif isinstance(expected, list):
        assert len(found) == len(expected), (path, found, expected)
        for index, (one, other) in enumerate(zip(found, expected, strict=True)):
            assert_same(one, other, ignored, f"{path}/{index}")
    else:
        assert found == expected, (path, found, expected)


RENEWED = ("UIDVALIDITY", "HIGHESTMODSEQ", "UIDNEXT", "uidvalidity", "highest_modseq", "uidnext")


def assert_renewed(found, expected):
    """Only UIDVALIDITY, UIDNEXT and HIGHESTMODSEQ differ, and the first two have grown everywhere."""
    assert_same(found, expected, RENEWED)
    for user, account in expected["imap"].items():
        for name, folder in account["folders"].items():
            assert int(found["imap"][user]["folders"][name]["UIDVALIDITY"]) > int(folder["UIDVALIDITY"]), name
            assert int(found["imap"][user]["folders"][name]["UIDNEXT"]) >= int(folder["UIDNEXT"]) + 10**6, name


def assert_healthy_and_writable(server, expected):
    for kind in ("recount", "content"):
        assert server.ctl_json("task", "await", server.ctl_json("task", "submit", kind)["id"])["findings"] == []
    entry = expected["admin"]["vault"][0]
    server.ctl("vault", "restore", ALICE, entry["id"])
    assert server.folders(ALICE)["Restored-Messages"]["bytes"] == entry["bytes"]
    uidnext = {user: server.folders(user)["INBOX"]["uidnext"] for user in (ALICE, BOB)}
    server.deliver(mail("upgraded"), to="team@example.org")
    for user in (ALICE, BOB):
        *old, new = read_pop3(server, user)
        assert old == expected["pop3"][user] and new[0] not in [uidl for uidl, _ in old]
        assert server.folders(user)["INBOX"]["uidnext"] == uidnext[user] + 1
