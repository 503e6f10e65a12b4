"""SMTP commands at the wrong moment, or nearly well-formed. The exact reply shows which check has refused them."""

import base64

import pytest

from support.raw import Raw

HELLO, MAIL, RCPT = "EHLO client.test", "MAIL FROM:<alice@example.org>", "RCPT TO:<bob@example.org>"
ALICE, BOB = (
    "AUTH PLAIN " + base64.b64encode(f"\0{name}@example.org\0holdfast".encode()).decode() for name in ("alice", "bob")
)
HIDDEN_AUTHOR = "From: alice@example.org\r\nSubject: a\rFrom: bob@example.org\r\n\r\ntext"
# The reply to the last of these commands. The others succeed.
ROWS = [
    ("503 5.5.1 Send EHLO first", HELLO, "STARTTLS", ALICE),
    ("503 5.5.1 Already authenticated", HELLO, ALICE, BOB),
    ("503 5.5.1 STARTTLS is not allowed now", HELLO, ALICE, "STARTTLS"),
    ("501 5.5.4 STARTTLS takes no argument", HELLO, "STARTTLS now"),
    ("501 5.5.4 A domain is required", "HELO"),
    ("500 5.5.2 Bare CR", HELLO, "NOOP a\rb"),
    ("501 5.1.7", HELLO, ALICE, MAIL[:-1]),
    ("501 5.1.3", HELLO, ALICE, MAIL, RCPT[:-1]),
    ("553 5.6.7", HELLO, ALICE, MAIL, "RCPT TO:<böb@example.org>"),
    ("501 5.5.4 DATA takes no argument", HELLO, ALICE, MAIL, RCPT, "DATA now"),
    ("501 5.5.4 Syntax: BDAT", HELLO, ALICE, MAIL, RCPT, "BDAT 0 FIRST"),
    ("503 5.5.1", HELLO, ALICE, MAIL, RCPT, "BDAT 2\r\n", RCPT),
    ("5.5.1", HELLO, ALICE, MAIL, "BDAT 2 LAST\r\n"),
    (
        "must end with CRLF",
        HELLO,
        ALICE,
        f"{MAIL} BODY=BINARYMIME",
        RCPT,
        f"BDAT {len(HIDDEN_AUTHOR) + 2} LAST\r\n{HIDDEN_AUTHOR}",
    ),
]


@pytest.mark.parametrize("row", ROWS, ids=lambda row: row[0])
def test_it_is_refused(shared_server, row):
    expected, *before, last = row
    with Raw(shared_server.port("submission")) as client:
        for command in before:
            assert client.say(command).startswith("2"), command
            if command == "STARTTLS":
                client.start_tls(shared_server.tls_context())
        reply = client.say(last)
    assert reply.startswith("5") and expected in reply
