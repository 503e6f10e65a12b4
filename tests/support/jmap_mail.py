"""Mail for JMAP tests, and a client that keeps a copy of an account by /changes and /queryChanges."""

import itertools
import re

from support.jmap import Jmap

numbers = itertools.count(1)
STATE_PROPERTIES = {"Email": ["threadId", "mailboxIds", "keywords"], "Thread": None, "Mailbox": None}


def message(subject="Hello", body="Text", **headers):
    headers = {
        "From": "ann@example.net",
        "Subject": subject,
        "Message_ID": f"<{next(numbers)}@test.example>",
        **headers,
    }
    return (
        "".join(f"{name.replace('_', '-')}: {value}\r\n" for name, value in headers.items()) + f"\r\n{body}\r\n"
    ).encode()


def ok(response):
    assert response[0] == "OK", response
    return response[1]


class Both(Jmap):
    """A user with a JMAP client and an IMAP session."""

    def __init__(self, server, user):
        super().__init__(server, user)
        self.imap = server.imap(user)

    def append(self, content=None, folder="INBOX", flags="", day=None):
        """Appends by IMAP, on this day of January 2020, and returns the EMAILID."""
        date = f'"{day:02}-Jan-2020 12:00:00 +0000"' if day else None
        reply = ok(self.imap.append(f'"{folder}"', f"({flags})", date, content or message()))
        ok(self.imap.select(f'"{folder}"'))
        uid = re.search(rb"APPENDUID \d+ (\d+)", reply[0])[1].decode()
        return re.search(rb"EMAILID \((.*?)\)", ok(self.imap.uid("FETCH", uid, "(EMAILID)"))[0])[1].decode()

    def append_many(self, count):
        for first in range(0, count, 50):
            mails = [message() for _ in range(min(50, count - first))]
            self.imap.send(b"z APPEND INBOX" + b"".join(b" {%d+}\r\n" % len(one) + one for one in mails) + b"\r\n")
            while (line := self.imap.readline()).startswith(b"* "):
                pass
            assert line.startswith(b"z OK"), line

    def copies(self, folder):
        """The flags of each EMAILID, as IMAP shows them."""
        if ok(self.imap.select(f'"{folder}"')) == [b"0"]:
            return {}
        lines = [line.decode() for line in ok(self.imap.fetch("1:*", "(FLAGS EMAILID)"))]
        return {
            re.search(r"EMAILID \((.*?)\)", line)[1]: set(re.search(r"FLAGS \((.*?)\)", line)[1].split()) - {"\\Recent"}
            for line in lines
            if "EMAILID" in line
        }

    def on(self, folder, email, command, *arguments):
        """Runs a UID command on the copies of an Email in a folder."""
        ok(self.imap.select(f'"{folder}"'))
        uids = ok(self.imap.uid("SEARCH", "EMAILID", email))[0].decode().replace(" ", ",")
        ok(self.imap.uid(command, uids, *arguments))

    def state(self, kind="Email", **arguments):
        return self.call(f"{kind}/get", ids=[], **arguments)["state"]

    def email(self, email, **arguments):
        found = self.call("Email/get", ids=[email], properties=STATE_PROPERTIES["Email"], **arguments)["list"]
        return found[0] if found else None

    def query(self, **arguments):
        return self.call("Email/query", **arguments)["ids"]

    def create_mailbox(self, name, parent=None, **properties):
        return self.call("Mailbox/set", create={"m": {"name": name, "parentId": parent, **properties}})["created"]["m"][
            "id"
        ]


class Mirror:
    """`call(name, **arguments)` returns a response's arguments, or raises. A sync that fails can be repeated."""

    def __init__(self, call, queries):
        self.call, self.queries = call, queries
        self.objects, self.states, self.results = {}, {}, {}

    def get(self, kind, ids=None):
        response = self.call(f"{kind}/get", ids=ids, properties=STATE_PROPERTIES[kind])
        return {one["id"]: one for one in response["list"]}, response["state"]

    def read(self, kind):
        self.objects[kind], self.states[kind] = self.get(kind)

    def follow(self, kind, max_changes):
        while True:
            changes = self.call(f"{kind}/changes", sinceState=self.states[kind], maxChanges=max_changes)
            created, updated, destroyed = changes["created"], changes["updated"], changes["destroyed"]
            assert len({*created, *updated, *destroyed}) == len(created + updated + destroyed) <= (max_changes or 10000)
            found, _ = self.get(kind, created + updated)
            yield changes
            for one in updated + destroyed:
                self.objects[kind].pop(one, None)
            self.objects[kind].update(found)
            self.states[kind] = changes["newState"]
            if not changes["hasMoreChanges"]:
                return

    def query(self, number):
        kind, arguments = self.queries[number]
        response = self.call(f"{kind}/query", **arguments)
        return response["ids"], response["queryState"]

    def follow_query(self, number):
        kind, arguments = self.queries[number]
        ids, state = self.results[number]
        changes = self.call(f"{kind}/queryChanges", sinceQueryState=state, calculateTotal=True, **arguments)
        ids = [one for one in ids if one not in changes["removed"]]
        for added in changes["added"]:
            ids.insert(added["index"], added["id"])
        assert len(ids) == changes["total"], (arguments, changes)
        self.results[number] = ids, changes["newQueryState"]

    def sync(self, max_changes=None, is_quiet=False):
        """If nobody else changes the account meanwhile, each id must also be in the right list."""
        for kind in STATE_PROPERTIES:
            if kind not in self.states:
                self.read(kind)
            for changes in self.follow(kind, max_changes):
                known = set(self.objects[kind])
                assert not is_quiet or (
                    not known & set(changes["created"]) and known >= {*changes["updated"], *changes["destroyed"]}
                )
        for number in range(len(self.queries)):
            if number in self.results:
                self.follow_query(number)
            else:
                self.results[number] = self.query(number)

    def check(self):
        for kind in STATE_PROPERTIES:
            assert self.objects[kind] == self.get(kind)[0], kind
        for number, query in enumerate(self.queries):
            assert self.results[number][0] == self.query(number)[0], query
