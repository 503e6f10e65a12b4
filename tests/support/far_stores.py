"""Stores at a distance, and the work that reads or writes many mails. Tests and `bench/run distance` share both."""

import base64
import contextlib
import random
import re
import socket
import threading
import time
import types

from support import importing
from support.backups import back_up
from support.jmap import Jmap
from support.large_mail import large_mail
from support.relay import Link, Relay
from support.searching import wait_for_index
from support.vault import expunge

LETTERS, PAPERS = "letters@example.org", "papers@example.org"
PAGE = 50
PIECE = 64 * 1024


class DistantLink(Link):
    depth = due = 0

    def later(self, *call):
        self.due = max(time.monotonic() + self.relay.delay_s, self.due)
        self.call_at(self.due, *call)

    def pass_requests(self):
        while data := self.client.recv(1 << 20):
            with self.relay.lock:
                self.relay.requests += not self.depth
                self.depth = self.depth or self.relay.chain + 1
            self.later(self.server.sendall, data)

    def end_requests(self):
        self.later(self.cut)

    def pass_replies(self):
        while data := self.server.recv(1 << 20):
            with self.relay.lock:
                self.relay.chain, self.depth = max(self.relay.chain, self.depth), 0
            self.client.sendall(data)


class DistantRelay(Relay):
    """Delays what a client sends, without limiting the throughput.

    A request is what a client sends between two answers. `chain` is the longest series of requests in which each began
    after the one before it was answered."""

    def __init__(self, host, port, address=("127.0.0.1", 0)):
        self.lock = threading.Lock()
        self.requests = self.chain = 0
        super().__init__((host, port), address, DistantLink)


def letter(number):
    """About 12 KB, which is too much to be stored inline."""
    text = random.Random(number).randbytes(6000).hex("\n", 30).replace("\n", "\r\n")
    return f"Subject: letter {number}\r\n\r\nThe invoice {number} is due.\r\n{text}\r\n".encode()


def paper(number):
    """A short text with an attachment of 400 KB."""
    return (
        b"Subject: paper %d\nMIME-Version: 1.0\nContent-Type: multipart/mixed; boundary=b\n\n"
        b"--b\n\nThe invoice is attached: %d\n"
        b"--b\nContent-Type: application/pdf\nContent-Transfer-Encoding: base64\n\n%s--b--\n"
        % (number, number, base64.encodebytes(random.Random(number).randbytes(300_000)))
    ).replace(b"\n", b"\r\n")


def literals(answer):
    assert answer[0] == "OK", answer
    return [part[1] for part in answer[1] if isinstance(part, tuple)]


class Loads:
    """Each public method does one piece of work after a restart, verifies its result, and leaves its cost in `cost`.

    `distances` maps each relay to its delay; the first is the bucket's, and the last the database's."""

    def __init__(self, server, distances, letter_count, paper_count):
        self.server, self.distances = server, distances
        self.letters = [letter(number) for number in range(letter_count)]
        self.papers = [paper(number) for number in range(paper_count)]
        server.add_domain("example.org")
        self.fill(LETTERS, self.letters)
        self.fill(PAPERS, self.papers)

    def fill(self, user, mails):
        self.server.add_user(user)
        with self.server.imap(user) as client:
            client.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for mail in mails:
                assert client.append("INBOX", None, None, mail)[0] == "OK"
        self.server.ctl("reindex", user)
        return user

    @contextlib.contextmanager
    def cold(self):
        self.server.settle().restart()
        self.server.settle()
        bucket, database = next(iter(self.distances)), next(reversed(self.distances))
        for relay, delay_s in self.distances.items():
            relay.delay_s = delay_s
        began, requests, chain, database_chain = time.monotonic(), bucket.requests, bucket.chain, database.chain
        try:
            yield
        finally:
            self.cost = types.SimpleNamespace(
                seconds=time.monotonic() - began,
                requests=bucket.requests - requests,
                chain=bucket.chain - chain,
                database_chain=database.chain - database_chain,
            )
            for relay in self.distances:
                relay.delay_s = 0

    @contextlib.contextmanager
    def selected(self, user, folder="INBOX"):
        with self.server.imap(user) as client:
            assert client.select(folder)[0] == "OK"
            yield client

    def contents(self, user, folder="INBOX"):
        with self.selected(user, folder) as client:
            return literals(client.fetch("1:*", "(BODY.PEEK[])"))

    def command(self, *words):
        with self.cold():
            return self.server.ctl(*words, seconds=600)

    # ---- Clients ----

    def first_lines(self):
        with self.cold(), self.selected(PAPERS) as client:
            found = literals(client.fetch(f"1:{PAGE}", "(BODY.PEEK[HEADER] BODY.PEEK[1]<0.2048>)"))
        assert found[1::2] == [b"The invoice is attached: %d" % number for number in range(PAGE)]
        assert all(map(bytes.startswith, self.papers, found[::2]))

    def search(self):
        with self.cold(), self.selected(PAPERS) as client:
            assert len(client.search(None, "BODY", '"invoice is attached"')[1][0].split()) == len(self.papers)

    def jmap_page(self, method, name, **arguments):
        client = Jmap(self.server, LETTERS)
        arguments[name] = client.call("Email/query", limit=PAGE)["ids"]
        with self.cold():
            found = client.call(method, **arguments)["list"]
        assert len({re.search(r"(\d+) is due", str(item))[1] for item in found}) == PAGE

    def bodies(self):
        self.jmap_page("Email/get", "ids", properties=["bodyValues"], fetchTextBodyValues=True)

    def snippets(self):
        self.jmap_page("SearchSnippet/get", "emailIds", filter={"text": "invoice"})

    def fetch(self):
        with self.cold():
            assert self.contents(LETTERS) == self.letters

    def single_fetches(self):
        with self.cold(), self.selected(LETTERS) as client:
            for number, mail in enumerate(self.letters, 1):
                assert literals(client.fetch(str(number), "(BODY.PEEK[])")) == [mail]

    def pieces(self):
        mail = large_mail(3_000_000)
        user = self.fill("pieces@example.org", [mail])
        with self.cold(), self.selected(user) as client:
            for at in range(0, len(mail), PIECE):
                assert literals(client.fetch("1", f"(BODY.PEEK[]<{at}.{PIECE}>)")) == [mail[at : at + PIECE]]

    def pop3(self):
        with self.cold(), contextlib.closing(self.server.pop3(LETTERS)) as client:
            for number, mail in enumerate(self.letters, 1):
                assert client.retr(number)[1] == mail.splitlines()

    # ---- Jobs ----

    def indexing(self):
        self.command("reindex", LETTERS)
        wait_for_index(types.SimpleNamespace(server=self.server, address=LETTERS))

    def check(self):
        self.command("check", LETTERS)

    def export(self):
        folder = self.server.folder / "exported"
        self.command("export", "maildir", LETTERS, folder)
        written = [path.read_bytes().replace(b"\n", b"\r\n") for path in folder.glob("cur/*")]
        assert sorted(written) == sorted(self.letters)

    def file_import(self):
        folder, user = self.server.folder / "imported", self.fill("file@example.org", [])
        (folder / "cur").mkdir(parents=True)
        for number, mail in enumerate(self.letters):
            (folder / f"cur/{1700000000 + number}.mail:2,S").write_bytes(mail)
        self.command("import", "maildir", folder, user, "--manifest", folder.with_suffix(".json"))
        assert self.contents(user) == self.letters

    def imap_import(self):
        """The server is its own source, so the cost includes reading."""
        user = self.fill("imap@example.org", [])
        with self.cold():
            task = importing.run(self.server, user, self.server.port("imap"), "--clear", name=LETTERS)
        assert importing.counts(task, "failed") == (0,) and self.contents(user) == self.letters

    def restore_account(self):
        user = self.fill("backup@example.org", self.letters)
        back_up(self.server)
        with self.server.imap(user) as client:
            expunge(client)
        self.command("restore-account", user)
        assert self.contents(user) == self.letters

    def vault_restore(self):
        user = self.fill("vault@example.org", self.letters)
        with self.server.imap(user) as client:
            expunge(client)
        self.command("vault", "restore", user, "--all")
        assert sorted(self.contents(user)) == sorted(self.letters)

    def vault_search(self):
        user = self.fill("searched@example.org", self.letters[:200])
        with self.server.imap(user) as client:
            expunge(client)
        with self.cold():
            assert len(self.server.ctl_json("vault", "search", user, "text:invoice 7 is due")["messages"]) == 1

    def full_backup(self):
        """It copies the accounts of all earlier loads too."""
        with self.cold():
            back_up(self.server, full=True)
