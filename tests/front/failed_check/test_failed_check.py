"""A failed bounds check in a framer ends its own connection, and nothing else. plant.c has the bug."""

import contextlib
import re
import socket
import time

import pytest

import support.server
from support.jmap import Jmap
from support.jmap_push import Events, Socket
from support.on_demand import built

ALICE = "alice@example.org"
ENVELOPE = [b"MAIL FROM:<sender@example.net>\r\n", b"RCPT TO:<alice@example.org>\r\n"]
LOGIN = b"a LOGIN alice@example.org holdfast\r\n"
START = b"Subject: unfinished\r\n\r\n" + b"a line of text\r\n" * 10_000
# The port, the commands that succeed, and the input that meets the bug.
DIALOGUES = [
    ("imap", [], b"a hemlock\r\n"),
    ("imap", [LOGIN], b"b APPEND INBOX {%d+}\r\n%shemlock hemlock\r\n" % (len(START) + 15, START)),
    ("imap", [LOGIN], b"b hemlock\r\nc APPEND INBOX {3+}\r\na:b\r\n"),
    ("pop3", [], b"USER hemlock\r\n"),
    ("managesieve", [], b'NOOP "hemlock"\r\n'),
    ("submission", [], b"EHLO hemlock\r\n"),
    ("smtp", [b"EHLO client\r\n", *ENVELOPE, b"DATA\r\n"], START + b"hemlock hemlock\r\n.\r\n"),
    ("lmtp", [b"LHLO client\r\n", *ENVELOPE], b"BDAT %d LAST\r\n%shemlock hemlock" % (len(START) + 15, START)),
]


@pytest.fixture
def faulty(bare_server, monkeypatch):
    monkeypatch.setattr(support.server, "HOLDFASTD", built("tests/front/failed_check/holdfastd-failed-check"))
    bare_server.settings["managesieve.listen"] = f"127.0.0.1:{bare_server.port('managesieve')}"
    bare_server.start().add_domain("example.org")
    bare_server.add_user(ALICE)
    yield bare_server

    # Any other test fails for this line of the log.
    bare_server.stop()
    with pytest.raises(AssertionError):
        bare_server.check_log()
    bare_server.log.write_text(bare_server.log_text().replace("check-failed", ""))


def assert_is_closed_by(link, last):
    with contextlib.suppress(ConnectionError):
        link.sendall(last)
        assert link.recv(4096) == b""


def test_other_sessions_go_on(faulty):
    bystander, begun = faulty.imap(), time.monotonic()
    for port, commands, last in DIALOGUES:
        with socket.create_connection(("127.0.0.1", faulty.port(port)), timeout=60) as link:
            link.recv(4096)
            for command in commands:
                link.sendall(command)
                assert re.search(rb"(?m)^(a OK|250|354) ", link.recv(4096))
            assert_is_closed_by(link, last)
        assert bystander.select() == ("OK", [b"0"])

    with Socket(Jmap(faulty, ALICE)) as push:
        assert_is_closed_by(push.raw.sock, b"hemlock")
    with Events(Jmap(faulty, ALICE)) as events, socket.fromfd(events.response.fileno(), -1, -1) as link:
        link.settimeout(60)
        link.sendall(b"hemlock")
        while link.recv(4096):
            pass

    faulty.deliver("Subject: sound\r\n\r\ntext\r\n")
    assert bystander.select() == ("OK", [b"1"])
    assert re.search(r"only that connection was closed.*plant\.c:\d+", faulty.ctl("health", check=False).stdout, re.S)
    lines = re.findall(r"check-failed .*plant\.c:\d+", faulty.log_text())
    assert 1 <= len(lines) <= 1 + (time.monotonic() - begun) // 10
