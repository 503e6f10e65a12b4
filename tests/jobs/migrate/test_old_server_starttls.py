"""Plain text behind another server's reply to STARTTLS never passes for a protected reply."""

import contextlib
import imaplib
import poplib
import socketserver
import threading

import pytest

from support import certificates, hosted, importing
from support.server import PASSWORD, Server
from support.sieve import ManageSieve, listening

USER = "moving@example.org"
# The greeting, and the replies that would accept a login after the handshake.
PROTOCOLS = {
    "imap": (b"* OK Ready\r\n", b"h OK Done\r\n" * 3),
    "pop3": (b"+OK Ready\r\n", b"+OK Done\r\n" * 2),
    "sieve": (b'"STARTTLS"\r\nOK\r\n', b"OK\r\n" * 2),
}


class Old(socketserver.BaseRequestHandler):
    """It accepts every command."""

    def reply(self, line):
        tag = line.partition(b" ")[0]
        if self.server.protocol != "imap":
            return b"+OK Done\r\n" if self.server.protocol == "pop3" else b"OK\r\n"
        return (b"* CAPABILITY IMAP4rev1 STARTTLS\r\n" if b"CAPABILITY" in line else b"") + tag + b" OK Done\r\n"

    def handle(self):
        greeting, accepting = PROTOCOLS[self.server.protocol]
        with contextlib.suppress(OSError):
            self.request.sendall(greeting)
            while (line := self.request.recv(1000)) and b"TLS" not in line:
                self.request.sendall(self.reply(line))
            self.request.sendall(self.reply(line) + (accepting if self.server.adds_text else b""))
            with self.server.tls.wrap_socket(self.request, server_side=True) as secure:
                if self.server.protocol == "sieve":
                    secure.sendall(b"OK\r\n")
                for line in secure.makefile("rb"):
                    self.server.protected.append(line)
                    secure.sendall(self.reply(line))


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = certificates.make(tmp_path_factory.mktemp("starttls"), "old.example.org")
    with contextlib.ExitStack() as stack:
        old = {}
        for protocol in PROTOCOLS:
            one = old[protocol] = stack.enter_context(socketserver.ThreadingTCPServer(("127.0.0.1", 0), Old))
            one.protocol, one.tls, one.daemon_threads = (protocol, hosted.tls_context(folder), True)
            threading.Thread(target=one.serve_forever, args=(0.02,), daemon=True).start()
            stack.callback(one.shutdown)
        urls = {name: f"{name}://127.0.0.1:{one.server_address[1]}" for name, one in old.items()}
        settings = {"move.imap": urls["imap"], "move.pop3": urls["pop3"], "move.managesieve": urls["sieve"]}
        settings |= {"move.mail_host": urls["imap"].removeprefix("imap://"), "move.ca_file": folder / "ca.pem"}
        settings |= {"outbound.enabled": "yes", "auth.failure_delay": "0", "import.give_up": "0"}
        new = stack.enter_context(Server(tmp_path_factory.mktemp("new"), settings))
        new.settings |= listening(new)
        new.start()
        new.add_domain("example.org")
        new.add_user(USER)
        new.add_user("here@example.org")
        new.ctl("move", "mark", USER)
        yield new, old, folder / "ca.pem"


def logs_in(new, protocol):
    if protocol == "sieve":
        with ManageSieve(new, None) as client:
            return client.login(USER).startswith("OK")
    with contextlib.suppress(imaplib.IMAP4.error, poplib.error_proto):
        client = new.imap(USER, PASSWORD) if protocol == "imap" else new.pop3(USER, PASSWORD)
        client.sock.close()
        return True
    return False


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_a_login_is_not_accepted_by_plain_text(site, protocol):
    new, old, _ = site
    for adds_text in (False, True):
        old[protocol].adds_text, old[protocol].protected = adds_text, []
        assert logs_in(new, protocol) != adds_text
    assert old[protocol].protected == []


def test_an_import_sends_no_password_after_plain_text(site):
    new, old, authority = site
    for adds_text in (False, True):
        old["imap"].adds_text, old["imap"].protected = adds_text, []
        importing.run(new, "here@example.org", old["imap"].server_address[1], "--starttls", "--ca", authority)
        assert any(b"LOGIN" in line for line in old["imap"].protected) != adds_text
