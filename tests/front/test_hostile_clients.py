"""Clients that lie about sizes, hang, stop half-way, or speak what is no protocol: they get an answer or an
end, and nobody else notices."""

import contextlib
import resource
import socket
import struct
import subprocess
import threading
import time

import pytest

from support.mailbox import Mailbox
from support.raw import Raw
from support.server import PASSWORD, Server

ALICE = "alice@example.org"
LOGIN = f"a LOGIN {ALICE} {PASSWORD}\r\n"
PLAIN = ["smtp", "submission", "lmtp", "imap", "pop3"]
HELLO = {"smtp": "EHLO x\r\n", "submission": "EHLO x\r\n", "lmtp": "LHLO x\r\n", "imap": "a NOOP\r\n", "pop3": "CAPA\r\n"}
MAIL_BEGUN = f"LHLO x\r\nMAIL FROM:<>\r\nRCPT TO:<{ALICE}>\r\n"
POP3_LOGIN = f"USER {ALICE}\r\nPASS {PASSWORD}\r\n"


def imap(server, login=True):
    client = Raw(server.port("imap"))
    if login:
        client.send(LOGIN)
        assert answer(client, "a").startswith("a OK")
    return client


def answer(client, tag):
    """The answer to this command, past all else; "" at the end of the connection."""
    while line := client.line():
        if line.startswith(f"{tag} "):
            return line
    return ""


def is_greeted(server):
    for kind in PLAIN:
        with Raw(server.port(kind)) as client:
            assert client.greeting[:3] in ("220", "+OK", "* O")


def is_served(server):
    server.pop3().quit()
    with imap(server) as client:
        client.send("b NOOP\r\n")
        assert answer(client, "b").startswith("b OK")
    with Raw(server.port("lmtp")) as client:
        assert client.say("LHLO x")[:3] == "250"
    return True


# ---- answers that nobody reads ----


def large_mails(server, folder, count):
    client = server.imap(ALICE)
    client.create(folder)
    for number in range(count):
        client.append(folder, None, None, f"Subject: {number}\r\n\r\n".encode() + b"x" * 3_000_000)
    return client


def test_one_large_text_is_not_told_a_hundred_times_in_a_line(server):
    large_mails(server, "INBOX", 1).logout()
    with imap(server) as client:
        client.send("b SELECT INBOX\r\n")
        assert answer(client, "b").startswith("b OK")
        client.send("c FETCH 1 (" + " ".join(["BODY.PEEK[]"] * 100) + ")\r\n")
        assert client.line().startswith("c NO [LIMIT]")
        client.send("d FETCH 1 (BODY.PEEK[TEXT]<0.10> RFC822.SIZE)\r\n")
        assert answer(client, "d").startswith("d OK")


@pytest.mark.full
@pytest.mark.settings({"search.index": "none"})  # indexing takes memory too
def test_who_is_told_of_new_mail_and_does_not_read_holds_little(server):
    writer = large_mails(server, "Archive", 60)
    with imap(server) as client:
        client.send("b SELECT INBOX\r\n")
        assert answer(client, "b").startswith("b OK")
        client.send("c NOTIFY SET (SELECTED (MessageNew (BODY.PEEK[]) MessageExpunge))\r\n")
        assert answer(client, "c").startswith("c OK")
        before = server.memory_kib()
        writer.select("Archive")
        assert writer.copy("1:60", "INBOX")[0] == "OK"
        assert client.stream.peek(1)
        time.sleep(2)  # for memory that must not grow
        assert server.memory_kib() - before < 80 * 1024
    writer.logout()


# ---- bytes that no command has ----


@pytest.mark.parametrize("kind", PLAIN)
@pytest.mark.parametrize("odd", [b"NO\0OP", b"\0", b"N\xff\xfe", b"XX \x80\x81", b"\x16\x03\x01\x02\x00\x01"])
def test_bytes_that_no_command_has_are_refused_and_the_next_is_answered(shared_server, kind, odd):
    with Raw(shared_server.port(kind)) as client:
        client.send(b"b " * (kind == "imap") + odd + b"\r\n")
        first = client.line()
        assert first[:1] in "45" or first.startswith(("b BAD", "* BAD", "-ERR"))
        client.send("c NOOP\r\n" if kind == "imap" else "QUIT\r\n")
        assert client.line().startswith(("c OK", "221", "+OK"))


def test_a_line_without_end_is_refused_and_not_kept(bare_server):
    # A sanitizer that keeps what was freed would hide what is kept.
    bare_server.start(prefix=("env", "ASAN_OPTIONS=quarantine_size_mb=1"))
    is_greeted(bare_server)
    before = bare_server.memory_kib()
    for kind in PLAIN:
        with Raw(bare_server.port(kind)) as client, contextlib.suppress(OSError):
            for _ in range(32):
                client.send(b"x" * (1 << 20))
            client.send("\r\n")
            assert client.line()[:1] in "45*-x"
    assert bare_server.memory_kib() - before < 24 * 1024
    is_greeted(bare_server)


# ---- literals ----

BOMBS = ["{4294967295}", "{-1}", "{99999999999999999999}", "{4294967295+}", "{18446744073709551615+}", "{}", "{+}", "{1", "{0x10}", "{1++}"]


@pytest.mark.parametrize("bomb", BOMBS)
@pytest.mark.parametrize("command", ["LOGIN", "APPEND INBOX", "SELECT", "SEARCH TEXT"])
def test_a_literal_that_lies_is_refused_or_the_end(shared_server, command, bomb):
    before = shared_server.memory_kib()
    with imap(shared_server, login=command != "LOGIN") as client:
        client.send(f"b {command} {bomb}\r\n")
        # What is said to be on its way may be waited for: the client says no more.
        client.socket.shutdown(socket.SHUT_WR)
        said = client.stream.read()
        assert b"+ " not in said and b"b OK" not in said
    assert shared_server.memory_kib() - before < 24 * 1024


def test_many_literals_are_refused(shared_server):
    with imap(shared_server) as client:
        client.send("b SEARCH" + " TEXT {1+}\r\nx" * 20000 + "\r\n")
        assert answer(client, "b").startswith("b BAD")
        client.send("c APPEND INBOX" + " {1+}\r\nx" * 201 + "\r\n")
        assert answer(client, "c").startswith(("c BAD", "c NO"))
        client.send("d NOOP\r\n")
        assert answer(client, "d").startswith("d OK")


# ---- too large, in each protocol ----


def test_a_message_past_the_limit_is_refused_by_each_protocol(tmp_path):
    settings = {"smtp.max_message": "64 KiB", "imap.max_message": "64 KiB", "imap.max_append": "64 KiB"}
    with Server(tmp_path, settings) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user(ALICE)
        large = b"Subject: large\r\n\r\n" + b"x" * 70 * 1024 + b"\r\n"
        with Raw(server.port("lmtp")) as client:
            client.send(MAIL_BEGUN + "DATA\r\n")
            for code in ("250", "250", "250", "354"):
                assert client.reply()[:3] == code
            client.send(large + b".\r\n")
            assert client.reply().startswith("552 5.3.4")
        with server.submission() as client:
            client.mail(ALICE)
            client.rcpt(ALICE)
            assert client.data(large)[0] == 552
        with imap(server) as client:
            client.send(f"b APPEND INBOX {{{len(large)}}}\r\n")
            assert answer(client, "b").startswith("b NO [TOOBIG]")
            client.send(f"c APPEND INBOX {{{len(large)}+}}\r\n".encode() + large + b"\r\nd NOOP\r\n")
            assert answer(client, "c").startswith("c NO [TOOBIG]")
            assert answer(client, "d").startswith("d OK")
        assert server.folders(ALICE)["INBOX"]["messages"] == 0


# ---- half-closed ----

HALF_WAY = {
    "smtp": ["", "EHLO", "EHLO x\r\n", "EHLO x\r\nMAIL FROM:<>\r\n"],
    "lmtp": ["LHLO x\r\n", MAIL_BEGUN, MAIL_BEGUN + "DATA\r\nSubject: half\r\n\r\nbo", MAIL_BEGUN + "BDAT 100 LAST\r\nhalf"],
    "imap": [
        "",
        "a LOGIN alice",
        LOGIN,
        LOGIN + "b SELECT INBOX\r\n",
        LOGIN + "b SELECT INBOX\r\nc IDLE\r\n",
        LOGIN + "b APPEND INBOX {100+}\r\nhalf",
        LOGIN + "b APPEND INBOX {100}\r\n",
        "b AUTHENTICATE PLAIN\r\n",
    ],
    "pop3": ["", "USER x", POP3_LOGIN, POP3_LOGIN + "DELE 1\r\n"],
    "imap_tls": ["\x16\x03\x01"],
}


@pytest.mark.parametrize("kind, said", [(kind, said) for kind, all_said in HALF_WAY.items() for said in all_said])
def test_who_says_no_more_is_let_go_and_nothing_is_half_done(shared_server, kind, said):
    before = shared_server.folders(ALICE)["INBOX"]["messages"]
    with Raw(shared_server.port(kind), greet=False) as client:
        client.send(said)
        client.socket.shutdown(socket.SHUT_WR)
        with contextlib.suppress(ConnectionResetError):
            client.stream.read()
    assert shared_server.folders(ALICE)["INBOX"]["messages"] == before


# ---- byte by byte ----


def test_imap_and_pop3_and_lmtp_are_spoken_byte_by_byte(shared_server):
    mailbox = Mailbox(shared_server, "bytewise@example.org")
    login = f"LOGIN {mailbox.address} {PASSWORD}"
    with Raw(shared_server.port("lmtp")) as client:
        client.send_bytewise(
            f"LHLO x\r\nMAIL FROM:<>\r\nRCPT TO:<{mailbox.address}>\r\nBDAT 17 LAST\r\nSubject: a\r\n\r\n.\r\nQUIT\r\n"
        )
        assert [client.reply()[:3] for _ in range(5)] == ["250", "250", "250", "250", "221"]
    with Raw(shared_server.port("imap")) as client:
        client.send_bytewise(f"a {login}\r\nb APPEND INBOX {{4+}}\r\nA: b\r\nc SELECT {{5+}}\r\nINBOX\r\nd FETCH 1:* RFC822.SIZE\r\n")
        assert answer(client, "b").startswith("b OK") and answer(client, "d").startswith("d OK")
    with Raw(shared_server.port("pop3")) as client:
        client.send_bytewise(f"USER {mailbox.address}\r\nPASS {PASSWORD}\r\nSTAT\r\nQUIT\r\n")
        assert [client.line()[:5] for _ in range(4)][2] == "+OK 2"


# ---- TLS ----


@pytest.mark.parametrize("kind", ["imap_tls", "pop3_tls", "submission_tls"])
@pytest.mark.parametrize("garbage", [b"GET / HTTP/1.1\r\n\r\n", b"\x16\x03\x01\xff\xff" + b"\0" * 100, b"\0" * 20000])
def test_garbage_for_a_handshake_is_the_end(shared_server, kind, garbage):
    with Raw(shared_server.port(kind), greet=False) as client:
        with contextlib.suppress(OSError):
            client.send(garbage)
            client.socket.shutdown(socket.SHUT_WR)
            assert b"OK" not in client.stream.read()
    assert is_served(shared_server)


@pytest.mark.parametrize("kind, starttls", [("imap", "b STARTTLS"), ("pop3", "STLS"), ("lmtp", "STARTTLS")])
def test_garbage_behind_starttls_is_the_end(shared_server, kind, starttls):
    with Raw(shared_server.port(kind)) as client:
        client.send(HELLO["lmtp"] * (kind == "lmtp") + starttls + "\r\n")
        if kind == "lmtp":
            client.reply()
        assert client.line().startswith(("b OK", "+OK", "220"))
        with contextlib.suppress(OSError):
            client.send("a NOOP\r\n" * 100)
            client.socket.shutdown(socket.SHUT_WR)
            assert b"OK" not in client.stream.read()


def test_what_is_sent_behind_starttls_in_the_open_is_dropped_by_imap(shared_server):
    with Raw(shared_server.port("imap")) as client:
        client.send("b STARTTLS\r\nc CREATE injected\r\n" + LOGIN + "d CREATE injected\r\n")
        assert client.line().startswith("b OK")
        client.start_tls(shared_server.tls_context())
        client.send("e NOOP\r\n")
        assert client.line().startswith("e OK")
        client.send("f SELECT INBOX\r\n")
        assert client.line().startswith("f BAD")
    assert "injected" not in shared_server.folders(ALICE)


@pytest.mark.parametrize("kind", ["imap_tls", "pop3_tls", "submission_tls"])
def test_a_client_does_not_renegotiate(shared_server, kind):
    command = ["openssl", "s_client", "-tls1_2", "-connect", f"127.0.0.1:{shared_server.port(kind)}"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as client:
        # "R" at the start of a line has s_client ask for it, but not before the greeting, which it would take for the answer.
        # With its input at an end it would not wait for one.
        while not client.stdout.readline().startswith((b"* OK", b"+OK", b"220")):
            assert client.poll() is None
        client.stdin.write(b"R\n")
        client.stdin.flush()
        late = threading.Timer(60, client.kill)
        late.start()
        said = client.stdout.read()
        late.cancel()
    assert b"RENEGOTIATING" in said
    assert b"no renegotiation" in said


# ---- a thousand that hang ----

HANGING = [
    ("imap", b""),
    ("imap", b"a LOGIN alice"),
    ("imap", b"a APPEND INBOX {1000000+}\r\nhalf"),
    ("pop3", b"USER x"),
    ("lmtp", MAIL_BEGUN.encode() + b"DATA\r\nSubject: half"),
    ("smtp", b"EHLO x\r\nMAIL"),
    ("imap_tls", b"\x16\x03\x01"),
    ("imap_tls", b""),
]


def test_a_thousand_clients_that_hang_hold_up_nobody(tmp_path):
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, 4096)), hard))
    settings = {"net.max_connections": "1100", "net.max_connections_per_address": "2000"}
    settings["net.handshake_timeout"] = "10 min"
    with Server(tmp_path, settings) as server, contextlib.ExitStack() as stack:
        server.start()
        server.add_domain("example.org")
        server.add_user(ALICE)
        is_served(server)
        before = server.memory_kib()
        for number in range(1000):
            kind, said = HANGING[number % len(HANGING)]
            hanging = stack.enter_context(socket.create_connection(("127.0.0.1", server.port(kind)), 60))
            hanging.sendall(said)
        assert is_served(server)
        server.deliver("Subject: through\r\n\r\nthe crowd\r\n")
        # Some 75 KiB each: a sanitizer's memory is about three times that of a server without.
        assert server.memory_kib() - before < 75 * 1024
        more = [stack.enter_context(socket.create_connection(("127.0.0.1", server.port("pop3")), 60)) for _ in range(150)]
        assert more[-1].recv(100).startswith(b"-ERR")
    assert "sanitizer" not in server.log_text().lower()


def cut_off_at_work(server, folder):
    """How many commands were done of those whose answer the client has not read when it resets the connection."""
    with server.imap() as client:
        client.create(folder)
    raw = socket.create_connection(("127.0.0.1", server.port("imap_tls")))
    client = server.tls_context().wrap_socket(raw, server_hostname="localhost")
    client.sendall(LOGIN.encode())
    mail = "Subject: x\r\n\r\nbody\r\n"
    append = f"b APPEND {folder} {{{len(mail)}+}}\r\n{mail}\r\n"
    client.sendall(append.encode() * 300)
    said = b""
    while said.count(b"b OK") < 20:
        said += client.recv(4096)
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # as a kill has it: a reset
    client.close()
    counts = []
    while len(counts) < 4 or counts[-1] != counts[-4]:
        counts.append(server.folders(ALICE)[folder]["messages"])
        time.sleep(0.1)
    return counts[-1] - said.count(b"b OK")


def test_who_is_cut_off_from_tls_leaves_no_commands_behind(shared_server):
    """A client that was killed is back soon, and looks for which of its mails have arrived: none comes later."""
    # Some had begun, twice as many were waiting. A client that is held up between reading and the reset sees more.
    assert any(cut_off_at_work(shared_server, f"cut-off-{number}") < 32 for number in range(5))