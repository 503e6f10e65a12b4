"""Commands on large folders: they finish, and lose nothing when mail arrives and nodes are killed."""

import collections
import contextlib
import imaplib
import itertools
import re
import smtplib
import threading
import time

import pytest

from support.engines import S3
from support.nodes import nodes_over
from support.patience import until
from support.postgresql import PostgreSQL
from support.relay import Relay
from support.server import Server

pytestmark = [pytest.mark.full, pytest.mark.timeout(3600)]

TOTAL = 30000
ALICE, BOB = "alice@example.org", "bob@example.org"


def mail(number):
    return f"Message-ID: <{number}@example.net>\r\nSubject: {number}\r\n\r\nText {number}\r\n".encode()


def is_done(server, folder, command):
    """False if the client has to try again."""
    with contextlib.suppress(imaplib.IMAP4.abort), server.imap() as client:
        return client.select(folder)[0] == "OK" and command(client)[0] == "OK"
    return False


def fill(server, folder, count):
    with server.imap() as client:
        client.create(folder)
        while (first := server.folders(ALICE)[folder]["messages"]) < count:
            literals = b"".join(b" {%d+}\r\n%s" % (len(one), one) for one in map(mail, range(first, first + 100)))
            client.send(b"fill APPEND " + folder.encode() + literals + b"\r\n")
            while (line := client.readline()).startswith(b"* "):
                assert not line.startswith(b"* BYE"), line
            assert line.startswith((b"fill OK", b"fill NO [UNAVAILABLE]")), line


def subjects(server, folder):
    with server.imap() as client:
        count = int(client.select(folder, readonly=True)[1][0])
        answer, items = client.fetch("1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])") if count else ("OK", [])
        assert answer == "OK"
        return collections.Counter(
            re.search(rb"Subject: (\S+)", item[1])[1].decode() for item in items if isinstance(item, tuple)
        )


def status(client, folder, item):
    return int(until(lambda: re.search(rf"{item} (\d+)".encode(), client.status(folder, f"({item})")[1][0]))[1])


def kill_amid(victim, witness, folder, command, watched, item):
    """Kills the node once the other one shows a change in the STATUS item, and returns that item's value afterwards."""
    with witness.imap() as watcher:
        before = status(watcher, watched, item)
        client = victim.imap()
        assert client.select(folder)[0] == "OK"
        client.send(f"a {command}\r\n".encode())
        until(lambda: status(watcher, watched, item) != before, every=0.01)
        victim.kill()
        client.shutdown()
        victim.start()
        return status(watcher, watched, item)


@contextlib.contextmanager
def arriving_mail(servers):
    """Yields the subjects that have been acknowledged."""
    acknowledged, stops = set(), threading.Event()

    def deliver():
        for number, server in enumerate(itertools.cycle(servers)):
            if stops.wait(0.2):
                return
            with contextlib.suppress(OSError, smtplib.SMTPException):
                server.deliver(mail(f"new{number}"))
                acknowledged.add(f"new{number}")

    thread = threading.Thread(target=deliver)
    thread.start()
    try:
        yield acknowledged
    finally:
        stops.set()
        thread.join()


def change_with_kills(one, two):
    """Each command is interrupted on one node, and completed on the other."""
    copied = kill_amid(one, two, "Old", "COPY 1:* Archive", "Archive", "MESSAGES")
    assert 0 < copied < TOTAL
    until(
        lambda: is_done(
            two, "Old", lambda client: client.copy(f"{status(client, 'Archive', 'MESSAGES') + 1}:*", "Archive")
        )
    )

    assert 0 < kill_amid(two, one, "Old", r"STORE 1:* +FLAGS.SILENT (\Deleted \Seen)", "Old", "UNSEEN") < TOTAL
    until(lambda: is_done(one, "Old", lambda client: client.store("1:*", "+FLAGS.SILENT", r"(\Deleted \Seen)")))

    assert 0 < kill_amid(one, two, "Old", "EXPUNGE", "Old", "MESSAGES") < TOTAL
    until(lambda: is_done(two, "Old", lambda client: client.expunge()))

    # The copies of the interrupted COPY stay where it put them, so a late undo would find them.
    move = f"{copied + 1}:*"
    assert 0 < kill_amid(two, one, "Archive", f"UID MOVE {move} Trash", "Trash", "MESSAGES") < TOTAL - copied
    until(lambda: is_done(one, "Archive", lambda client: client.uid("MOVE", move, "Trash")))
    return copied


def check_mail(server, copied, acknowledged):
    assert subjects(server, "Old") == {}
    assert subjects(server, "Archive") == collections.Counter(map(str, range(copied)))
    assert subjects(server, "Trash") == collections.Counter(map(str, range(copied, TOTAL)))
    assert set(subjects(server, "INBOX")) >= acknowledged


@pytest.mark.parametrize("database", ["postgresql", pytest.param("cassandra_3", marks=pytest.mark.soak)], indirect=True)
def test_large_changes_lose_nothing_when_nodes_are_killed(database, request, tmp_path):
    settings = {}
    if not isinstance(database, PostgreSQL):
        request.getfixturevalue("s3")
        settings = S3.settings(tmp_path, f"{tmp_path.name}/") | {"content.inline_max": "0"}
    with database.keyspace() as keyspace, nodes_over(tmp_path, database, keyspace, **settings) as nodes:
        one, two = nodes.servers
        fill(one, "Old", TOTAL)
        if settings:
            database.set_patient(False)
        with arriving_mail(nodes.servers) as acknowledged:
            copied = change_with_kills(one, two)
        assert acknowledged
        until(
            lambda: not any(server.metric("projection_accounts_owed") for server in nodes.servers), seconds=300, every=1
        )
        check_mail(one, copied, acknowledged)

        for server in nodes.servers:
            server.stop()
        for server in nodes.servers:
            server.settings["tests.clock_ahead"] = "1 d"
            server.start().ctl("clock", "accept")
        # Nothing announces that an undo has not happened, so this waits for a second sweep.
        time.sleep(35)
        check_mail(two, copied, acknowledged)


def test_a_copy_that_makes_progress_outlasts_the_deadline(s3, tmp_path):
    count, deadline_s, delay_s = 1700, 8, 0.1
    settings = S3.settings(tmp_path, f"{tmp_path.name}/") | {"content.inline_max": "0", "search.index": "none"}
    with (
        Relay(("127.0.0.1", 9000)) as far,
        Server(tmp_path, settings | {"s3.endpoint": f"http://127.0.0.1:{far.port}"}).start() as server,
    ):
        server.add_domain("example.org")
        for user in (ALICE, BOB):
            server.add_user(user)
        server.ctl("share", "grant", BOB, ALICE)
        fill(server, "Project", count)
        server.settings["session.command_deadline"] = f"{deadline_s} s"
        server.restart()
        far.delay_s = delay_s
        with server.imap() as client:
            client.select("Project")
            # A piece of a hundred meets the deadline only in parallel, and all of them only if it is renewed.
            assert client.copy("1:*", f'"Other Users/{BOB}/Archive"')[0] == "OK"
        assert server.folders(BOB)["Archive"]["messages"] == count
