"""Connections past their limits, slow, silent or cut; certificates; the end of a server."""

import contextlib
import socket
import ssl
import subprocess
import sys
import time

import pytest

from support import control
from support.patience import until
from support.raw import Raw
from support.server import Server

BUSY = {"smtp": "421", "lmtp": "421", "pop3": "-ERR"}


def sessions_of_alice(server):
    return len(control.get(server.data, "/v1/sessions?address=alice@example.org")["sessions"])


@pytest.mark.parametrize("kind", BUSY)
@pytest.mark.settings({"net.max_connections_per_address": "3"})
def test_connections_past_the_limit_are_told_so(server, kind):
    with contextlib.ExitStack() as stack:
        for _ in range(3):
            stack.enter_context(Raw(server.port(kind)))
        assert Raw(server.port(kind)).greeting.startswith(BUSY[kind])
    until(lambda: Raw(server.port(kind)).greeting.startswith(("220", "+OK")))


@pytest.mark.settings({"session.connections_per_account": "2"})
def test_an_account_has_so_many_connections(server):
    kept = [server.pop3(), server.pop3()]
    with Raw(server.port("pop3")) as client:
        client.say("USER alice@example.org")
        assert client.say("PASS holdfast").startswith("-ERR [IN-USE]")
        assert client.is_closed()
    server.pop3("bob@example.org").quit()
    kept.pop().quit()
    until(lambda: sessions_of_alice(server) == 1)
    server.pop3().quit()


@pytest.mark.parametrize("kind, said", [("smtp", "421 4.4.2"), ("pop3", "-ERR")])
@pytest.mark.settings({"smtp.idle_timeout": "300 ms", "pop3.idle_timeout": "300 ms"})
def test_a_silent_client_is_told_and_closed(server, kind, said):
    with Raw(server.port(kind)) as client:
        assert client.line().startswith(said)
        assert client.is_closed()


@pytest.mark.settings({"net.slow_reader_timeout": "1 h", "session.output_high": "64 KiB", "search.index": "none"})
def test_a_client_that_does_not_read_is_closed_and_holds_nobody_up(server):
    server.deliver("Subject: big\r\n\r\n" + "x" * 70 + ("\r\n" + "y" * 70) * 200000)
    client = socket.socket()
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    client.connect(("127.0.0.1", server.port("pop3")))
    before = server.peak_kib(begins=True)
    client.sendall(b"USER alice@example.org\r\nPASS holdfast\r\n" + b"RETR 1\r\n" * 60)
    until(lambda: b"Subject: big" in client.recv(4096, socket.MSG_PEEK))
    server.pop3("bob@example.org").quit()
    assert sessions_of_alice(server) == 1
    server.settings["net.slow_reader_timeout"] = "1 s"
    server.reload()
    until(lambda: sessions_of_alice(server) == 0)
    assert server.peak_kib() - before < 256 * 1024
    client.settimeout(60)
    with contextlib.suppress(ConnectionResetError):
        while client.recv(1 << 16):
            pass
    client.close()


def test_garbage_for_a_handshake_hurts_nobody(shared_server):
    for garbage in (b"EHLO x\r\n", b"\x16\x03\x01\xff\xff" + b"\0" * 100, b""):
        with Raw(shared_server.port("submission_tls"), greet=False) as client:
            with contextlib.suppress(OSError):
                client.send(garbage)
                client.socket.shutdown(socket.SHUT_WR)
                client.stream.read()
    with shared_server.smtp() as client:
        assert client.noop()[0] == 250


@pytest.mark.settings({"session.commands_per_second": "50"})
def test_more_commands_in_a_second_than_allowed_wait_for_the_next(server):
    with Raw(server.port("smtp")) as client:
        began = time.monotonic()
        client.send("RSET\r\n" * 120)
        assert [client.reply()[:3] for _ in range(120)] == ["250"] * 120
        assert time.monotonic() - began > 0.9


def make_certificate(folder, name):
    paths = folder / f"{name}.pem", folder / f"{name}.key"
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    command += ["-days", "2", "-subj", f"/CN={name}", "-addext", f"subjectAltName=DNS:{name}"]
    subprocess.run([*command, "-keyout", paths[1], "-out", paths[0]], check=True, capture_output=True)
    return paths


def certificate_name(server, ask_for):
    """The name in the certificate that answers."""
    context = ssl.create_default_context(cafile=server.folder / "all.pem")
    context.check_hostname = False
    with socket.create_connection(("127.0.0.1", server.port("submission_tls")), 60) as plain:
        with context.wrap_socket(plain, server_hostname=ask_for) as client:
            return client.getpeercert()["subject"][0][0][1]


def test_the_certificate_is_chosen_by_name_and_read_again(tmp_path):
    one, two, three = (make_certificate(tmp_path, f"{name}.example.org") for name in ("one", "two", "three"))
    (tmp_path / "all.pem").write_text("".join(pair[0].read_text() for pair in (one, two, three)))
    settings = {
        "tls.certificate": one[0],
        "tls.key": one[1],
        "tls.more_certificates": f"{two[0]}:{two[1]}",
    }
    with Server(tmp_path, settings) as server:
        server.start()
        assert certificate_name(server, "two.example.org") == "two.example.org"
        assert certificate_name(server, "one.example.org") == "one.example.org"
        assert certificate_name(server, "other.example.org") == "one.example.org"
        with Raw(server.port("smtp")) as kept:
            settings.update({"tls.certificate": three[0], "tls.key": three[1]})
            server.reload()
            assert certificate_name(server, "other.example.org") == "three.example.org"
            settings.update({"tls.key": one[1]})
            server.reload()
            assert certificate_name(server, "other.example.org") == "three.example.org"
            assert kept.say("NOOP")[:3] == "250"


def test_a_stopping_server_says_goodbye(server):
    with Raw(server.port("smtp")) as smtp, Raw(server.port("pop3")) as pop3:
        assert smtp.say("EHLO x")[:3] == "250"
        server.process.terminate()
        assert smtp.line().startswith("421 4.3.2")
        assert pop3.line().startswith("-ERR [SYS/TEMP]")
    assert server.process.wait(60) == 0


# A network of its own, where an address is no loopback address.
APART = ["unshare", "-rn", "sh", "-c", 'ip link set lo up && ip addr add 192.0.2.1/32 dev lo && exec "$@"', "sh"]
FROM_AFAR = """
import imaplib, ssl, sys
client = imaplib.IMAP4("192.0.2.1", int(sys.argv[1]))
print(client.capabilities)
for sign_in in (lambda: client.login("alice@example.org", "holdfast"), lambda: client.authenticate("PLAIN", lambda _: b"\\0a\\0b")):
    try:
        print(sign_in())
    except client.error as error:
        print(error)
context = ssl.create_default_context()
context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
client.starttls(context)
print(client.capabilities)
print(client.login("alice@example.org", "holdfast")[0])
"""


@pytest.mark.embedded("its network namespace has no way to a database")
def test_from_afar_no_password_is_taken_without_tls(tmp_path):
    """LOGINDISABLED (RFC 9051 6.2.3, 7.2.2)."""
    with Server(tmp_path, {"user": "root"}) as server:
        server.settings["imap.listen"] = f"192.0.2.1:{server.port('imap')}"
        server.start(prefix=APART)
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        inside = ["nsenter", f"--target={server.process.pid}", "--user", "--net", "--preserve-credentials"]
        done = subprocess.run(
            [*inside, sys.executable, "-c", FROM_AFAR, str(server.port("imap"))], capture_output=True, text=True, timeout=60
        )
        assert done.returncode == 0, done.stderr
        before, login, plain, after, signed_in = done.stdout.splitlines()
        assert "'LOGINDISABLED'" in before and "'STARTTLS'" in before and "AUTH=PLAIN" not in before
        assert "PRIVACYREQUIRED" in login and "unsupported authentication mechanism" in plain
        assert "LOGINDISABLED" not in after and "AUTH=PLAIN" in after and signed_in == "OK"
