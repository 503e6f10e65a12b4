"""Mail out of other IMAP servers: Dovecot, another Holdfast, and such as mean harm. Whole, once, and with both sides
compared afterwards."""

import contextlib
import json
import re
import socket
import threading
import time

import pytest

from support import certificates, dovecot
from support.importing import counts, end_of, fill, mails, quoted, run, sign_in, submit
from support.patience import until
from support.server import PASSWORD, Server
from support.tasks import show
from admin.test_admin import TOKEN, ask

SECRET = "p'wd \"\\ {3}"
BOXES = ("INBOX", "Sent Items", "Entw&APw-rfe", "Entw&APw-rfe.&AMQ-rger &- Co", "a'b(c)d{e}", 'quote"back\\slash', "1.2.3.4.5.6.7.8")
HERE = ("INBOX", "Sent Items", "Entwürfe", "Entwürfe/Ärger & Co", "a'b(c)d{e}", 'quote"back\\slash', "1/2/3/4/5/6/7/8")


@pytest.fixture(scope="module")
def target(tmp_path_factory):
    folder = tmp_path_factory.mktemp("target")
    (folder / "token").write_text(TOKEN + "\n")
    settings = {
        "import.max_message": "64 KiB",
        "import.give_up": "200 ms",
        "admin.token_file": folder / "token",
    }
    with Server(folder, settings) as made:
        made.settings["admin.listen"] = f"127.0.0.1:{made.port('admin')}"
        made.start()
        made.add_domain("example.org")
        yield made


@pytest.fixture
def user(target, request):
    address = f"{re.sub('[^a-z]', '-', request.node.name)[:40]}@example.org"
    target.add_user(address)
    return address


@pytest.fixture(scope="module")
def other():
    with dovecot.running() as made:
        yield made


@pytest.fixture(scope="module")
def other_holdfast(tmp_path_factory):
    folder = tmp_path_factory.mktemp("other")
    made_by = certificates.make(folder / "ca", "mail.example.net")
    settings = {"tls.certificate": made_by / "certificate.pem", "tls.key": made_by / "key.pem", "tls.self_sign": "no"}
    with Server(folder, settings) as made:
        made.start()
        made.add_domain("example.net")
        made.add_user("her@example.net", SECRET)
        made.ca = made_by / "ca.pem"
        yield made


def test_a_dovecot_comes_whole_and_once(target, other, user, tmp_path):
    port = other.port("imap")
    name = "her@example.net"
    client = sign_in(port, name)
    made = fill(client, BOXES, 500)
    client.subscribe(quoted("Entw&APw-rfe"))
    shown = run(target, user, port, "--clear", "--rate", "9000")
    assert counts(shown, "messages", "added", "there_already", "failed") == (500, 500, 0, 0), shown
    assert shown["rate"] == 9000
    assert counts(run(target, user, port, "--clear", "--compare"), "messages", "differences", "failed") == (500, 0, 0)
    folders = target.folders(user)
    assert folders["Entwürfe"]["subscribed"] and not folders["Entwürfe/Ärger & Co"]["subscribed"]
    mine = target.imap(user)
    for box, path in zip(BOXES, HERE):
        wanted = [(content, flags, seconds) for where, content, flags, seconds in made if where == box]
        assert mails(mine, box.replace(".", "/")) == wanted, path
        assert folders[path]["messages"] == len(wanted)

    # Again: nothing. With new mail there: that. What was removed here stays removed.
    mine.select("INBOX")
    mine.store("1:3", "+FLAGS", r"(\Deleted)")
    gone = len(mine.expunge()[1])
    mine.logout()
    assert counts(run(target, user, port, "--clear"), "messages", "added", "there_already") == (500, 0, 500)
    client.append("INBOX", None, None, b"Subject: new\r\n\r\nnew\r\n")
    assert counts(run(target, user, port, "--clear"), "added", "there_already", "failed") == (1, 500, 0)
    shown = run(target, user, port, "--clear", "--compare")
    assert counts(shown, "messages", "differences") == (501, gone) and gone >= 3
    assert any("it was imported but no longer exists locally" in line for line in shown["findings"])

    manifest = tmp_path / "manifest"
    manifest.write_text(target.ctl("import", "manifest", user).stdout)
    lines = [json.loads(line) for line in manifest.read_text().splitlines()]
    assert len(lines) == 501 and {line["folder"] for line in lines} == set(HERE)
    assert f"imap://{name}@127.0.0.1/" in lines[0]["source"] and len(lines[0]["sha256"]) == 64
    verified = json.loads(target.ctl("import", "verify", manifest, user, as_json=True, check=False).stdout)
    assert verified == {"messages": 501, "differences": gone}

    # The source's UIDVALIDITY is another: known by their bytes, they do not come twice.
    client.create("again")
    for number in (1, 2, 2):
        client.append("again", None, None, f"Subject: {number}\r\n\r\n".encode())
    assert counts(run(target, user, port, "--clear", "--mailbox", "again"), "added") == (3,)
    client.delete("again")
    client.create("again")
    for number in (3, 2, 2, 2, 1):
        client.append("again", None, None, f"Subject: {number}\r\n\r\n".encode())
    for _ in range(2):
        shown = run(target, user, port, "--clear", "--mailbox", "again")
        assert target.folders(user)["again"]["messages"] == 5
    assert counts(shown, "added", "there_already") == (0, 5)
    # Somewhere else it is another import, of those alone that are chosen; forgotten, it comes again.
    into = ("--clear", "--into", "Old", "--mailbox", "*", "--mailbox", "!Entw*")
    assert counts(run(target, user, port, *into), "failed") == (0,)
    folders = target.folders(user)
    assert folders["Old"]["messages"] == folders["INBOX"]["messages"] + gone and "Old/Entwürfe" not in folders
    target.ctl("import", "forget", user)
    assert target.ctl("import", "manifest", user).stdout == ""
    client.logout()


def test_an_administrator_there_acts_for_the_user(target, other, user):
    """SASL's authorization identity (RFC 4616): his password, her mail."""
    client = sign_in(other.port("imap"), "hers@example.net")
    fill(client, ["INBOX"], 5)
    client.logout()
    admin = {"name": "admin", "password": dovecot.MASTER_PASSWORD}
    shown = run(target, user, other.port("imap"), "--clear", "--act-as", "hers@example.net", **admin)
    assert counts(shown, "added", "failed") == (5, 0)
    assert shown["source"].startswith("imap://admin@127.0.0.1:") and shown["source"].endswith(" as hers@example.net")
    assert counts(run(target, user, other.port("imap"), "--clear", "--act-as", "nobody-else@example.net", **admin), "added") == (0,)
    admin["password"] = PASSWORD
    shown = run(target, user, other.port("imap"), "--clear", "--act-as", "hers@example.net", **admin)
    assert shown["state"] == "failed" and "rejected the login" in shown["error"]


def test_killed_cut_and_gone_on_with(target, other_holdfast, user):
    source = other_holdfast
    client = source.imap("her@example.net", SECRET)
    boxes = ("INBOX", "Sent", "Entw&APw-rfe/x.y")
    fill(client, boxes[:1], 150)
    client.create(quoted(boxes[2]))
    client.append(quoted(boxes[2]), None, None, b"Subject: big\r\n\r\n" + b"x" * 70_000)
    client.append("Sent", r"(\Seen)", None, b"Subject: sent\r\n\r\n")
    client.logout()
    tls = ("--ca", source.ca)
    # At this rate the task pauses for most of a minute after its first batch.
    with target.reloaded({"import.give_up": "2 min", "tasks.rate": "1"}):
        task = submit(target, user, source.port("imap_tls"), *tls, password=SECRET)
        until(lambda: target.folders(user)["INBOX"]["messages"] >= 20)
        target.kill()
        target.settings["tasks.rate"] = "100"
        target.start()
        # And the source goes away for a moment.
        source.restart()
        shown = end_of(target, task)
    assert counts(shown, "messages", "failed") == (152, 1) and shown["runs"] == 2
    assert shown["counts"]["added"] + shown["counts"]["there_already"] == 151
    assert any("UID 1: it is larger than import.max_message" in line for line in shown["findings"])
    folders = target.folders(user)
    assert (folders["INBOX"]["messages"], folders["Sent"]["messages"]) == (150, 1)
    again = run(target, user, source.port("imap"), "--starttls", *tls, "--compare", password=SECRET)
    assert counts(again, "differences", "failed") == (0, 1)
    # Nobody is told the password, and it does not stay.
    told = target.ctl("task", "list", as_json=True).stdout + target.log_text()
    assert SECRET not in told and json.dumps(SECRET)[1:-1] not in told
    assert shown["source"] == f"imaps://her@example.net@127.0.0.1:{source.port('imap_tls')}"


def test_what_is_refused(target, other, other_holdfast, user):
    tls, clear = other_holdfast.port("imap_tls"), other_holdfast.port("imap")
    ca = ("--ca", other_holdfast.ca)
    for port, options, password, why in (
        (tls, ca, "wrong", "rejected the login"),
        (tls, (), SECRET, "is not trusted"),
        (clear, ("--starttls",), SECRET, "is not trusted"),
        (other.port("imap"), ("--starttls",), PASSWORD, "does not offer STARTTLS"),
    ):
        shown = run(target, user, port, *options, password=password)
        assert shown["state"] == "failed" and why in shown["error"] and "added" in shown["counts"], shown
    refused = target.ctl("import", "imap", "a/b", "x", user, text="x\n", check=False)
    assert refused.returncode and "the host is not a valid name" in refused.stderr
    assert target.ctl("task", "submit", "import", user, check=False).returncode
    # Only who administers all domains may have this server connect to others.
    token = target.ctl_json("token", "create", "hers", "admin", "7", "example.org")["token"]
    body = {"host": "127.0.0.1", "user": "x", "password": "x"}
    for way in ("imports", "exports"):
        assert ask(target, "POST", f"/v1/users/{user}/{way}", body, token=token)[0] == 403
    assert ask(target, "GET", f"/v1/users/{user}/imports", token=token)[0] == 200


GREETING = b"* OK [CAPABILITY IMAP4rev1 AUTH=PLAIN SASL-IR] hello\r\n"
LISTED = b'* LIST () "/" INBOX\r\n'
FACTS = b'* 1 FETCH (UID 1 FLAGS () INTERNALDATE " 1-Jan-2020 00:00:00 +0000" RFC822.SIZE 5)\r\n'
SOUND = {b"LIST": LISTED, b"EXAMINE": b"* OK [UIDVALIDITY 7] x\r\n", b"SELECT": b"* OK [UIDVALIDITY 7] x\r\n", b"UID SEARCH": b"* SEARCH 1\r\n", b"UID FETCH": FACTS, b"BODY.PEEK": b"* 1 FETCH (UID 1 BODY[] {5}\r\nX: y\n)\r\n"}
# What it answers instead: bytes without the end of the command, or all of them again and again.
HOSTILE = {
    "rubbish": (b"UID FETCH", b"\x00\xff rubbish\r\n", "invalid IMAP response"),
    "another command": (b"LIST", b"h99 OK done\r\n", "unexpected response"),
    "an endless line": (b"LIST", b"* LIST () " + b"x" * 20_000_000, "a line that is too long"),
    "a huge literal": (b"LIST", b'* LIST () "/" {4000000000}\r\n', "exceeds the size limit"),
    "an end": (b"EXAMINE", b"* BYE go away p'wd\r\n", "closed the session"),
    "silence": (b"UID SEARCH", b"", "timed out"),
    "flags without end": (b"UID FETCH", b"* 1 FETCH (" + b"FLAGS()" * 2_000_000 + b")\r\n", "a malformed FETCH"),
    "a malformed FETCH": (b"UID FETCH", b"* 1 FETCH (UID 1 FLAGS ((((((\r\n", "a malformed FETCH"),
    "no greeting": (None, b"", "cannot reach"),
    "another service": (None, b"SSH-2.0-x\r\n", "cannot reach"),
    "a server that ends": (None, b"* BYE going down\r\n", "temporarily rejecting logins"),
    "a server without its users": (b"LOGIN", b"TAG NO [UNAVAILABLE] later\r\n", "temporarily rejecting logins"),
}

# By the expected error. Any other case would get this error in a stall if its timeout were short too.
TIMEOUTS = {"timed out": {"import.timeout": "200 ms"}, "cannot reach": {"import.connect_timeout": "200 ms"}}


class Hostile:
    def __init__(self, command, answer):
        self.command, self.answer = command, answer
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, peer):
        with contextlib.suppress(OSError), peer:
            peer.sendall(GREETING if self.command else self.answer)
            for line in peer.makefile("rb"):
                tag, _, command = line.strip().partition(b" ")
                if not self.command:
                    continue
                if command.startswith(self.command):
                    peer.sendall(self.answer.replace(b"TAG", tag))
                    continue
                names = [name for name in SOUND if command.startswith(name) or (name == b"BODY.PEEK" and name in command)]
                peer.sendall(b"".join(SOUND[name] for name in names[-1:]) + tag + b" OK done\r\n")


@pytest.mark.parametrize("name", HOSTILE)
def test_a_source_that_means_harm(target, user, name):
    command, answer, why = HOSTILE[name]
    hostile = Hostile(command, answer)
    with target.reloaded(TIMEOUTS.get(why, {})):
        shown = run(target, user, hostile.port, "--clear")
    assert shown["state"] == "failed" and why in shown["error"], shown
    assert "\\x00" not in json.dumps(shown) and target.is_running() and target.memory_kib() < 2_000_000
    hostile.listener.close()


def test_a_sound_script_is_taken_and_a_silent_one_cancelled(target, user):
    sound = Hostile(b"nothing", b"")
    assert counts(run(target, user, sound.port, "--clear"), "added", "failed") == (1, 0)
    sound.listener.close()
    silent = Hostile(b"UID SEARCH", b"")
    task = submit(target, user, silent.port, "--clear")
    until(lambda: show(target, task)["state"] == "running")
    target.ctl("task", "cancel", task)
    assert end_of(target, task)["state"] == "cancelled"
    silent.listener.close()


def test_what_was_deleted_comes_again_when_the_import_is_forgotten(target, user):
    sound = Hostile(b"nothing", b"")
    assert counts(run(target, user, sound.port, "--clear"), "added") == (1,)
    client = target.imap(user)
    client.select("INBOX")
    client.store("1", "+FLAGS", r"(\Deleted)")
    client.expunge()
    assert counts(run(target, user, sound.port, "--clear"), "added", "there_already") == (0, 1)
    target.ctl("import", "forget", user)
    assert counts(run(target, user, sound.port, "--clear"), "added", "there_already") == (1, 0)
    assert len(mails(client, "INBOX")) == 1
    client.logout()
    sound.listener.close()


class Renumbered(Hostile):
    """60 messages. The connection is cut behind the first of them, and then they have other numbers."""

    COUNT = 60
    listed = LISTED

    def __init__(self):
        self.is_renumbered = False
        super().__init__(b"nothing", b"")

    def content(self, uid):
        return f"Subject: {self.COUNT + 1 - uid if self.is_renumbered else uid}\r\n\r\n".encode()

    def uids(self, command):
        for part in command.split(b" ")[2].split(b","):
            first, _, last = part.partition(b":")
            yield from range(int(first), int(last or first) + 1)

    def fetched(self, command):
        for uid in self.uids(command):
            content = self.content(uid)
            text = b"BODY[] {%d}\r\n%s" % (len(content), content)
            facts = b'FLAGS () INTERNALDATE " 1-Jan-2020 00:00:00 +0000" RFC822.SIZE %d' % len(content)
            yield b"* %d FETCH (UID %d %s)\r\n" % (uid, uid, text if b"BODY.PEEK" in command else facts)

    def refusal(self, command):
        return b""

    def serve(self, peer):
        fetches = 0
        with contextlib.suppress(OSError), peer:
            peer.sendall(GREETING)
            for line in peer.makefile("rb"):
                tag, _, command = line.strip().partition(b" ")
                said = b""
                if refusal := self.refusal(command):
                    peer.sendall(tag + b" " + refusal + b"\r\n")
                    continue
                if command.startswith(b"UID FETCH"):
                    fetches += 1
                    if fetches == 3 and not self.is_renumbered:
                        self.is_renumbered = True
                        return
                    said = b"".join(self.fetched(command))
                elif command.startswith(b"LIST"):
                    said = self.listed
                elif command.startswith(b"EXAMINE"):
                    said = b"* OK [UIDVALIDITY %d] x\r\n" % (7 + self.is_renumbered)
                elif command.startswith(b"UID SEARCH"):
                    said = b"* SEARCH " + b" ".join(b"%d" % uid for uid in range(1, self.COUNT + 1)) + b"\r\n"
                peer.sendall(said + tag + b" OK done\r\n")


def test_what_is_numbered_anew_meanwhile_comes_whole_and_once(target, user):
    source = Renumbered()
    with target.reloaded({"import.give_up": "2 min"}):
        shown = run(target, user, source.port, "--clear")
    assert source.is_renumbered and shown["counts"]["failed"] == 0
    assert target.folders(user)["INBOX"]["messages"] == source.COUNT
    assert counts(run(target, user, source.port, "--clear"), "added", "there_already") == (0, source.COUNT)
    source.listener.close()


class Refusing(Renumbered):
    """It refuses whoever asks for certain messages, among others or alone; and has had enough of its client at first."""

    def __init__(self):
        super().__init__()
        self.is_renumbered, self.is_broken, self.later = True, True, [b"THROTTLED", b"LIMIT"]

    def refusal(self, command):
        if not command.startswith(b"UID FETCH"):
            return b""
        if self.later:
            return b"NO [%s] slower" % self.later.pop()
        asked = set(self.uids(command)) if self.is_broken else set()
        if b"BODY.PEEK" in command:
            return b"NO [SERVERBUG] its file is lost" if asked & {1, 7, 60} else b""
        return b"BAD no such thing" if asked & {30, 31} else b""


def test_a_message_that_the_source_refuses_is_told_and_the_others_come(target, user):
    source = Refusing()
    with target.reloaded({"import.give_up": "2 min"}):
        shown = run(target, user, source.port, "--clear")
    assert counts(shown, "messages", "added", "failed") == (60, 55, 5) and not source.later
    told = "\n".join(shown["findings"])
    assert re.findall(r"UID (\d+): 127.0.0.1 rejected the command: its file is lost", told) == ["1", "7", "60"]
    assert re.findall(r"UID (\d+): 127.0.0.1 rejected the command: no such thing", told) == ["30", "31"]
    assert counts(run(target, user, source.port, "--clear", "--compare"), "differences", "failed") == (0, 5)
    source.is_broken = False
    assert counts(run(target, user, source.port, "--clear"), "added", "there_already", "failed") == (5, 55, 0)
    source.listener.close()


class Throttling(Renumbered):
    """As Exchange Online, it refuses until its client has waited."""

    def __init__(self):
        super().__init__()
        self.is_renumbered, self.fetches, self.until, self.early = True, 0, 0, 0

    def refusal(self, command):
        if not command.startswith(b"UID FETCH"):
            return b""
        self.fetches += 1
        self.early += time.monotonic() < self.until
        if self.fetches % 3 == 0:
            return b""
        self.until = time.monotonic() + 0.2
        status = b"NO" if self.fetches % 3 == 1 else b"BAD"
        return status + b" Request is throttled. Suggested Backoff Time: 200 milliseconds"


def test_a_source_that_throttles_is_waited_for(target, user):
    source = Throttling()
    assert counts(run(target, user, source.port, "--clear"), "added", "failed") == (60, 0)
    assert source.fetches > 3 and not source.early
    source.listener.close()


class Busy(Renumbered):
    """One of its mailboxes is in use for ever."""

    listed = b'* LIST () "/" Always\r\n' + LISTED

    def __init__(self):
        super().__init__()
        self.is_renumbered = True

    def refusal(self, command):
        return b"NO [INUSE] later" if command.startswith(b'EXAMINE "Always"') else b""


def test_a_mailbox_that_is_always_in_use_is_told_and_the_others_come(target, user):
    source = Busy()
    shown = run(target, user, source.port, "--clear")
    assert counts(shown, "mailboxes", "added", "failed") == (1, 60, 1), shown
    assert "reported a temporary failure: later" in "\n".join(shown["findings"])
    source.listener.close()


def test_mail_does_not_go_to_who_has_the_address_by_now(target, user):
    sound = Hostile(b"nothing", b"")
    target.settings["tasks.at_once"] = "0"
    target.restart()
    task = submit(target, user, sound.port, "--clear")
    target.ctl("user", "remove", user)
    target.add_user(user)
    del target.settings["tasks.at_once"]
    target.restart()
    shown = end_of(target, task)
    assert shown["state"] == "failed" and "the user has been removed" in shown["error"], shown
    assert target.folders(user)["INBOX"]["messages"] == 0
    sound.listener.close()
