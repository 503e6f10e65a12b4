"""What clients remember of an account, read through IMAP and POP3."""

import re


def mail(subject, body="text\r\n"):
    return f"From: sender@example.net\r\nSubject: {subject}\r\n\r\n{body}".encode()


def ok(reply):
    assert reply[0] == "OK", reply
    return reply[1]


def ask(client, command, response):
    """The untagged responses of one kind to any command."""
    name, _, rest = command.partition(" ")
    client.untagged_responses.pop(response, None)
    ok(client.xatom(name, *filter(None, [rest])))
    return [line for line in client.response(response)[1] if line]


def numbers(client, box):
    [line] = ok(client.status(box, "(UIDVALIDITY UIDNEXT)"))
    return tuple(int(re.search(name + rb" (\d+)", line)[1]) for name in (b"UIDVALIDITY", b"UIDNEXT"))


def messages(client, box):
    """{UID: (content, flags)}"""
    found = {}
    if ok(client.select(box, readonly=True)) != [b"0"]:
        for item in ok(client.uid("FETCH", "1:*", "(UID FLAGS BODY.PEEK[])")):
            if isinstance(item, tuple):
                flags = set(re.search(rb"FLAGS \(([^)]*)\)", item[0])[1].decode().split()) - {r"\Recent"}
                found[int(re.search(rb"UID (\d+)", item[0])[1])] = (item[1], flags)
    ok(client.unselect())
    return found


def names(client, command="list", pattern="*"):
    """The quoted names of the folders that can be selected."""
    lines = [line.decode() for line in ok(getattr(client, command)('""', pattern)) if line]
    found = [re.fullmatch(r'\((.*?)\) "." "?(.*?)"?', line) for line in lines]
    return sorted(f'"{one[2]}"' for one in found if not re.search("(?i)Noselect|NonExistent", one[1]))


def account(client, boxes=None):
    return {box: (numbers(client, box), messages(client, box)) for box in boxes or names(client)}


def uidls(pop3):
    """{UIDL: subject}; it ends the session."""
    found = {}
    for line in pop3.uidl()[1]:
        number, uidl = line.decode().split()
        assert uidl not in found
        [found[uidl]] = [field[9:].decode() for field in pop3.top(number, 0)[1] if field.startswith(b"Subject: ")]
    pop3.quit()
    return found


def resync(client, box, uidvalidity, modseq):
    """SELECT with QRESYNC: (HIGHESTMODSEQ, {UID: flags}, vanished ranges). The client has enabled it."""
    client.untagged_responses.clear()
    # imaplib's select() would quote the parameters as a part of the name.
    ok(client.xatom("SELECT", f"{box} (QRESYNC ({uidvalidity} {modseq}))"))
    client.state = "SELECTED"
    changed = {
        int(re.search(rb"UID (\d+)", line)[1]): set(re.search(rb"FLAGS \(([^)]*)\)", line)[1].decode().split())
        - {r"\Recent"}
        for line in client.response("FETCH")[1]
        if line
    }
    spans = [
        span.split(b":") for line in client.response("VANISHED")[1] if line for span in line.split()[-1].split(b",")
    ]
    return int(client.response("HIGHESTMODSEQ")[1][-1]), changed, [range(int(s[0]), int(s[-1]) + 1) for s in spans]
