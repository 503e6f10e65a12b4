"""Mail out to other IMAP servers: Dovecot and another Holdfast. Whole and once, also when the connection is cut just as the
other server has taken a message; and with both sides compared afterwards."""

import functools
import json
import re
import time

import pytest

from support.damage import RocksRows
from support.importing import counts, end_of, fill, mails, quoted, sign_in, submit
from support.importing import run as run_task
from support.patience import until
from support.relay import Link, Relay
from support.server import Server
from storage.recovery.test_disk_full import small_disk
from jobs.migrate.test_import_imap import TIMEOUTS, Hostile, other

HERS = "her@example.net"
BOXES = ("INBOX", "Entw&APw-rfe", "Entw&APw-rfe/&AMQ-rger &- Co", "a'b(c)d{e}", 'quote"back\\slash', "1/2/3/4", "v1.5")
THERE = ("INBOX", "Entw&APw-rfe", "Entw&APw-rfe.&AMQ-rger &- Co", "a'b(c)d{e}", 'quote"back\\slash', "1.2.3.4", "v1&,w4-5")
MAILS = 500

run = functools.partial(run_task, goes_out=True)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    settings = {"import.give_up": "2 min"}
    with Server(tmp_path_factory.mktemp("here"), settings) as made:
        made.start()
        made.add_domain("example.org")
        yield made


@pytest.fixture
def user(server, request):
    address = f"{re.sub('[^a-z]', '-', request.node.name)[-40:].strip('-')}@example.org"
    server.add_user(address)
    return address


def of(made, box):
    return [(content, flags, seconds) for where, content, flags, seconds in made if where == box]


def test_a_dovecot_gets_all_and_once(server, other, user, tmp_path):
    port = other.port("imap")
    mine = server.imap(user)
    made = fill(mine, BOXES, MAILS)
    mine.subscribe(quoted("Entw&APw-rfe"))
    shown = run(server, user, port, "--clear")
    assert counts(shown, "messages", "added", "there_already", "failed") == (MAILS, MAILS, 0, 0), shown
    assert shown["source"] == f"imap://{HERS}@127.0.0.1:{port}"
    theirs = sign_in(port, HERS)
    for box, there in zip(BOXES, THERE):
        assert mails(theirs, there) == of(made, box), there
    subscribed = b" ".join(theirs.lsub()[1])
    assert b"Entw&APw-rfe" in subscribed and b"rger" not in subscribed
    shown = run(server, user, port, "--clear", "--compare")
    assert counts(shown, "messages", "differences", "failed") == (MAILS, 0, 0) and not shown["findings"]

    # Again: nothing. With new mail here: that. What was removed there stays removed, and what came from there does not come back.
    assert counts(run(server, user, port, "--clear"), "messages", "added", "there_already") == (MAILS, 0, MAILS)
    assert mine.append("INBOX", None, None, b"Subject: new\r\n\r\nnew\r\n")[0] == "OK"
    theirs.select("INBOX")
    theirs.store("1", "+FLAGS", r"(\Deleted)")
    gone = len(theirs.expunge()[1])
    assert counts(run(server, user, port, "--clear"), "added", "there_already") == (1, MAILS)
    shown = run(server, user, port, "--clear", "--compare")
    assert counts(shown, "messages", "failed") == (MAILS + 1, gone) and gone >= 1, shown
    assert counts(run(server, user, port, "--clear", goes_out=False), "added", "failed") == (0, 0)

    # A mailbox that is renamed here keeps its name there.
    mine.rename("v1.5", "v2")
    assert counts(run(server, user, port, "--clear"), "added") == (0,)
    # Whoever has the manifest can hold it against what is here.
    manifest = tmp_path / "manifest"
    manifest.write_text(server.ctl("import", "manifest", user).stdout)
    lines = [json.loads(line) for line in manifest.read_text().splitlines()]
    assert len(lines) == MAILS + 1 and f"imap://{HERS}@127.0.0.1/1.2.3.4;UIDVALIDITY=" in "".join(line["source"] for line in lines)
    assert json.loads(server.ctl("import", "verify", manifest, user, as_json=True).stdout) == {"messages": MAILS + 1, "differences": 0}

    # With nothing known any more it is found there by its bytes: all but what was removed there.
    server.ctl("import", "forget", user)
    mine.rename("v2", "v1.5")
    assert counts(run(server, user, port, "--clear"), "added", "there_already") == (gone, MAILS + 1 - gone)
    # Under another mailbox it is another export, of those alone that are chosen.
    into = ("--clear", "--into", "Old/Mail", "--mailbox", "*", "--mailbox", "!Entw*")
    assert counts(run(server, user, port, *into), "failed") == (0,)
    assert len(mails(theirs, "Old.Mail.1.2.3.4")) == len(of(made, "1/2/3/4"))
    assert theirs.select(quoted("Old.Mail.Entw&APw-rfe"))[0] == "NO"
    assert counts(run(server, user, port, *into), "added") == (0,)
    mine.logout()
    theirs.logout()


def test_what_came_from_two_mailboxes_into_one_does_not_go_back(server, other, user):
    name, port = "two@example.net", other.port("imap")
    theirs = sign_in(port, name)
    fill(theirs, ("Sent", "Sent Messages"), 20)
    assert counts(run(server, user, port, "--clear", name=name, goes_out=False), "added") == (20,)
    assert server.folders(user)["Sent"]["messages"] == 20
    assert counts(run(server, user, port, "--clear", name=name), "added", "there_already", "failed") == (0, 20, 0)
    assert counts(run(server, user, port, "--clear", "--compare", name=name), "differences", "failed") == (0, 0)
    theirs.logout()


def test_a_mailbox_there_with_many_keywords_takes_another(server, other, user):
    name, port = "words@example.net", other.port("imap")
    theirs, mine = sign_in(port, name), server.imap(user)
    theirs.append("INBOX", f"({' '.join(f'word{number}' for number in range(150))})", None, b"Subject: hers\r\n\r\n")
    mine.append("INBOX", "(Work)", None, b"Subject: mine\r\n\r\n")
    shown = run(server, user, port, "--clear", "--mailbox", "INBOX", name=name)
    assert counts(shown, "added") == (1,) and not shown["findings"]
    assert mails(theirs, "INBOX")[1][1] == {"Work"}
    for client in (mine, theirs):
        client.logout()


class CuttingLink(Link):
    def pass_requests(self):
        relay = self.relay
        with self.client.makefile("rb") as stream:
            while line := stream.readline():
                relay.appends += b" APPEND " in line
                relay.note(line)
                self.server.sendall(line)
                if b" APPEND " in line and relay.cuts.get(relay.appends) == "in the middle":
                    self.server.sendall(stream.read(5))
                    del relay.cuts[relay.appends]
                    break

    def end_requests(self):
        self.cut()

    def pass_replies(self):
        relay = self.relay
        with self.server.makefile("rb") as lines:
            for line in lines:
                if b"APPENDUID" in line and relay.cuts.pop(relay.appends, None):
                    break
                self.client.sendall(re.sub(rb" (UIDPLUS|LITERAL\+|NAMESPACE|LIST-EXTENDED)|\[APPENDUID [^]]*\]", b"", line) if relay.is_old else line)


class Cutting(Relay):
    """Stands before an IMAP server, and cuts the connection at some of its APPENDs: in the middle of the message, or when it
    was taken and nobody has been told. `is_old`: what the server has learned since 1996 is kept from its client."""

    def __init__(self, port, cuts, is_old=False):
        self.cuts, self.is_old, self.appends = dict(cuts), is_old, 0
        super().__init__(("127.0.0.1", port), link=CuttingLink)

    def note(self, line):
        """A line of the client, before it goes on."""


@pytest.mark.full
def test_what_was_taken_as_the_connection_was_cut_is_there_once(server, other, user):
    name = "cut@example.net"
    mine = server.imap(user)
    made = fill(mine, ("INBOX", "Work"), 150)
    mine.logout()
    cutting = Cutting(other.port("imap"), {1: "taken", 7: "in the middle", 60: "taken", 61: "taken", 130: "in the middle"})
    shown = run(server, user, cutting.port, "--clear", name=name)
    assert counts(shown, "messages", "failed") == (150, 0) and not cutting.cuts
    assert shown["counts"]["added"] + shown["counts"]["there_already"] == 150
    theirs = sign_in(other.port("imap"), name)
    for box in ("INBOX", "Work"):
        assert mails(theirs, box) == of(made, box)
    theirs.logout()
    shown = run(server, user, cutting.port, "--clear", "--compare", name=name)
    assert counts(shown, "messages", "differences", "failed") == (150, 0, 0) and not shown["findings"]
    cutting.close()


def test_a_message_whose_row_is_lost_is_told(other, tmp_path):
    name = "lost@example.net"
    with Server(tmp_path) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        for number in range(3):
            server.deliver(f"Subject: {number}\r\n\r\n")
        with server.imap() as client:
            client.select("INBOX")
            for number in range(400):  # until the head has no more of the first ones
                client.store("3", "+-"[number % 2] + "FLAGS", r"(\Seen)")
        server.stop()
        rows = RocksRows(server)
        second = sorted(rows.dump("mailbox_message"), key=lambda row: row.key)[1]
        for table, lost in (("mailbox_message", [second]), ("account_log", rows.dump("account_log"))):  # which could tell it
            assert lost
            rows.put(table, [row._replace(value=row.value[:-1], version=row.version + 1) for row in lost])
        server.start()
        shown = run(server, "alice@example.org", other.port("imap"), "--clear", "--mailbox", "INBOX", name=name)
        assert counts(shown, "messages", "added", "failed") == (3, 2, 1), shown
        assert shown["findings"] == ["INBOX UID 2: its row is lost"]


class Filling(Cutting):
    """No connection is cut: at the tenth APPEND the client's own disk is full, up to the end of the 50 that it sends at once."""

    def __init__(self, port, disk):
        self.ballast = disk / "ballast"
        super().__init__(port, {})

    def note(self, line):
        if self.appends == 10 and not self.ballast.exists():
            self.ballast.write_bytes(bytes(100 << 20))
        elif self.ballast.exists() and (self.appends > 50 or b" SELECT " in line):
            self.ballast.write_bytes(b"")
        else:
            return
        time.sleep(0.3)  # the server looks ten times a second


@pytest.mark.full
@pytest.mark.embedded("it fills the store's disk")
def test_what_could_not_be_noted_is_found_there(other, tmp_path):
    name = "noted@example.net"
    settings = {"rocksdb.write_buffer": "4 MiB", "rocksdb.min_free": "32 MiB", "tasks.poll_interval": "100 ms"}
    with small_disk(tmp_path / "disk", 128) as disk, Server(disk, settings) as server:
        server.log = tmp_path / "log"
        server.start()
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        mine = server.imap()
        for number in range(51):
            mine.append("INBOX", None, None, b"Subject: %d\r\n\r\n" % number)
        filling = Filling(other.port("imap"), disk)
        shown = run(server, "alice@example.org", filling.port, "--clear", "--mailbox", "INBOX", name=name)
        assert counts(shown, "messages", "failed") == (51, 0) and filling.ballast.exists()
        shown = run(server, "alice@example.org", filling.port, "--clear", "--mailbox", "INBOX", "--compare", name=name)
        assert counts(shown, "messages", "differences") == (51, 0) and not shown["findings"], shown
        theirs = sign_in(other.port("imap"), name)
        assert mails(theirs, "INBOX") == mails(mine, "INBOX")
        for client in (mine, theirs):
            client.logout()
        filling.close()


@pytest.mark.full
def test_a_server_that_does_not_say_where_a_message_went_has_it_once(server, other, user):
    name = "old@example.net"
    mine = server.imap(user)
    made = fill(mine, ("INBOX", "Work/New"), 60)
    old = Cutting(other.port("imap"), {21: "taken"}, is_old=True)
    assert counts(run(server, user, old.port, "--clear", name=name), "messages", "failed") == (60, 0)
    theirs = sign_in(other.port("imap"), name)
    for _ in range(2):
        assert [mails(theirs, box) for box in ("INBOX", "Work.New")] == [of(made, box) for box in ("INBOX", "Work/New")]
        assert counts(run(server, user, old.port, "--clear", name=name), "added", "there_already") == (0, 60)
    assert counts(run(server, user, old.port, "--clear", "--compare", name=name), "messages", "differences") == (60, 0)
    # What has become something else there is told, as what it is here; and what is there alone.
    theirs.append("Work.New", None, None, b"Subject: hers\r\n\r\n")
    theirs.select("INBOX")
    theirs.store("3", "FLAGS", r"(\Deleted Strange)")
    shown = run(server, user, old.port, "--clear", "--compare", name=name)
    assert counts(shown, "differences") == (1,)
    assert shown["findings"] == ["INBOX UID 3: the flags differ", "Work/New: remote messages that do not exist locally: 1"]
    for client in (mine, theirs):
        client.logout()
    old.close()


@pytest.mark.parametrize("answer, why", [
    (b"TAG OK done\r\n", "unexpected response"),
    (b"+ go\r\n* BYE enough\r\n", "closed the session"),
    (b"", "timed out"),
    (b"TAG NO [OVERQUOTA] full\r\n", "reported a temporary failure: full"),
    (b"TAG NO [LIMIT] not this one\r\n", None),
])
@pytest.mark.full
def test_a_server_that_does_not_take_it(server, user, answer, why):
    hostile = Hostile(b"APPEND", answer)
    mine = server.imap(user)
    mine.append("INBOX", None, None, b"Subject: x\r\n\r\n")
    mine.logout()
    with server.reloaded({"import.give_up": "200 ms", **TIMEOUTS.get(why, {})}):
        shown = run(server, user, hostile.port, "--clear", "--mailbox", "INBOX")
    if why:
        assert shown["state"] == "failed" and why in shown["error"], shown
    else:
        assert counts(shown, "added", "failed") == (0, 1) and shown["findings"] == ["INBOX UID 1: 127.0.0.1 rejected the command: not this one"]
    hostile.listener.close()


def test_another_holdfast_gets_it_though_this_one_is_killed(server, user, tmp_path):
    with Server(tmp_path, {"imap.max_message": "64 KiB"}) as there:
        there.start()
        there.add_domain("example.net")
        there.add_user(HERS)
        mine = server.imap(user)
        made = fill(mine, ("INBOX", "Entw&APw-rfe/x.y"), 150)
        mine.append("Sent", r"(\Seen)", None, b"Subject: sent\r\n\r\n")
        mine.append("INBOX", None, None, b"Subject: big\r\n\r\n" + b"x" * 70_000)
        mine.logout()
        # At this rate the task pauses for most of a minute after its first batch.
        with server.reloaded({"tasks.rate": "1"}):
            task = submit(server, user, there.port("imap"), "--clear", goes_out=True)
            until(lambda: there.folders(HERS)["INBOX"]["messages"] >= 20)
            server.kill()
            server.settings["tasks.rate"] = "60"
            server.start()
            # And the other server goes away for a moment.
            there.restart()
            shown = end_of(server, task)
        assert counts(shown, "messages", "failed") == (152, 1) and shown["runs"] == 2, json.dumps(shown)
        assert re.search(r"INBOX UID \d+: 127.0.0.1 rejected the command", "\n".join(shown["findings"]))
        theirs = there.imap(HERS)
        for box in ("INBOX", "Entw&APw-rfe/x.y"):
            assert mails(theirs, box) == of(made, box)
        assert len(mails(theirs, "Sent")) == 1
        theirs.logout()
        compared = run(server, user, there.port("imap"), "--clear", "--compare")
        assert counts(compared, "differences", "failed") == (1, 0) and "it has not been exported" in compared["findings"][0]
        assert counts(run(server, user, there.port("imap"), "--clear"), "added", "there_already", "failed") == (0, 151, 1)
