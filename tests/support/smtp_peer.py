"""A scripted SMTP server on loopback, which records what it receives."""

import collections
import contextlib
import re
import socket
import socketserver
import ssl
import threading

CUT, STALL, ENDLESS = "cut", "stall", "endless"
EXTENSIONS = ("PIPELINING", "SIZE", "8BITMIME", "SMTPUTF8", "DSN")
USUAL = {"GREETING": "220 peer", "DATA": "354 go", "STARTTLS": "220 go", "AUTH": "235 ok", "QUIT": "221 bye"}
PATH = re.compile(r'<((?:"(?:\\.|[^"\\])*"|[^>])*)>(.*)')

Mail = collections.namedtuple("Mail", "sender parameters recipients content")


def parse_path(line):
    """The address and the parameters of MAIL or RCPT."""
    address, parameters = PATH.search(line).groups()
    return address, parameters.strip()


class Session(socketserver.StreamRequestHandler):
    def setup(self):
        self.disable_nagle_algorithm = self.server.disable_nagle_algorithm
        self.sender, self.recipients, self.content = (None, ""), [], None
        super().setup()

    def reply(self, step, line="", usual=None):
        """Returns whether the reply was positive."""
        text = self.server.choose_reply(self, step, line) or usual or USUAL.get(step, "250 2.0.0 ok")
        if text == STALL:
            self.server.stalled.set()
            self.server.closing.wait()
        while text == ENDLESS:
            self.connection.sendall(b"250-more\r\n" * 100)
        if text in (CUT, STALL):
            raise ConnectionAbortedError
        self.connection.sendall(text.encode() + b"\r\n")
        return text[0] in "23"

    def start_tls(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.server.certificates / "certificate.pem", self.server.certificates / "key.pem")
        self.connection = context.wrap_socket(self.connection, server_side=True)
        self.rfile = self.connection.makefile("rb")

    def read_data(self, line):
        if line.startswith("BDAT"):
            size = int(line.split()[1])
            if len(data := self.rfile.read(size)) == size:
                return data
            raise ConnectionAbortedError
        lines = []
        while (text := self.rfile.readline()) != b".\r\n":
            if not text:
                raise ConnectionAbortedError
            lines.append(text.removeprefix(b"."))
        return b"".join(lines)

    def handle(self):
        self.server.clients.append(self.client_address[0])
        with contextlib.suppress(OSError):
            self.converse()
        self.rfile.close()
        self.connection.close()

    def converse(self):
        peer = self.server
        if peer.implicit:
            self.start_tls()
        self.reply("GREETING")
        while line := self.rfile.readline().decode(errors="replace").removesuffix("\r\n"):
            peer.commands.append(line)
            verb = line.split()[0]
            if verb == "EHLO":
                offers_tls = peer.certificates and not isinstance(self.connection, ssl.SSLSocket)
                offer = [peer.name, *peer.extensions, *(["STARTTLS"] if offers_tls else [])]
                self.reply(verb, line, "".join(f"250-{word}\r\n" for word in offer) + "250 HELP")
            elif verb == "BDAT" or (is_accepted := self.reply(verb, line)) and verb == "DATA":
                self.content = self.read_data(line)
                peer.plain_mails += not isinstance(self.connection, ssl.SSLSocket)
                self.reply("END")
            elif verb == "MAIL":
                self.sender, self.recipients = parse_path(line), []
            elif verb == "RCPT" and is_accepted:
                self.recipients.append(parse_path(line))
            elif verb == "STARTTLS" and is_accepted:
                self.start_tls()
            elif verb == "QUIT" and peer.closes_at_quit:
                return


class Peer(socketserver.ThreadingTCPServer):
    """`script` maps GREETING, a verb or END to a reply, to CUT, STALL or ENDLESS, or to a function of the command
    that returns one of these or None. `certificates` is a folder from support.certificates. `mails` has the
    recipients and the content of each mail."""

    name = "peer"
    closes_at_quit = False
    allow_reuse_address = daemon_threads = disable_nagle_algorithm = True
    request_queue_size = 200  # with the default, a burst leaves clients waiting for a greeting

    def __init__(self, host="127.0.0.1", port=0, extensions=EXTENSIONS, certificates=None, implicit=False, **script):
        self.address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
        super().__init__((host, port), Session)
        self.port = self.server_address[1]
        self.extensions, self.certificates, self.implicit, self.script = extensions, certificates, implicit, script
        self.clients, self.commands, self.mails, self.plain_mails = [], [], [], 0
        self.stalled, self.closing = threading.Event(), threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def __exit__(self, *_):
        self.closing.set()
        self.shutdown()
        self.server_close()

    def choose_reply(self, session, step, line):
        """Returns None for the usual reply."""
        if step == "END":
            self.mails.append(([address for address, _ in session.recipients], session.content))
        text = self.script.get(step)
        return text(line) if callable(text) else text


class Remote(Peer):
    """A peer that is scripted by recipient and by mail, and whose `mails` has a Mail for each one that it accepted.

    Tests replace the on_* methods, or put replies for single recipients into `replies`."""

    name = "remote"
    closes_at_quit = True
    disable_nagle_algorithm = False

    def __init__(self):
        self.replies, self.asked = {}, collections.Counter()
        super().__init__(extensions=["PIPELINING", "8BITMIME", "SMTPUTF8", "ENHANCEDSTATUSCODES"])
        self.address = f"127.0.0.1:{self.port}"

    def choose_reply(self, session, step, line):
        if step == "GREETING":
            return self.on_connect()
        if step == "RCPT":
            return self.on_recipient(parse_path(line)[0])
        if step == "DATA":
            return None if session.recipients else "554 5.5.1 No valid recipients"
        if step == "END":
            return self.on_mail(Mail(*session.sender, dict(session.recipients), session.content))
        if step in ("STARTTLS", "AUTH"):
            return "502 5.5.1 Not offered"
        return None

    def on_connect(self):
        return "220 remote ESMTP"

    def on_recipient(self, address):
        self.asked[address] += 1
        return self.replies.get(address, self.replies.get("*", "250 2.1.5 OK"))

    def accept(self, mail):
        self.mails.append(mail)
        return f"250 2.0.0 Queued as R{len(self.mails)}"

    on_mail = accept

    def recipients(self):
        return sorted(address for mail in self.mails for address in mail.recipients)
