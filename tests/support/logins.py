"""Logs in by hand over IMAP, POP3, submission and ManageSieve, and reports the result in the same words for all."""

import base64
import contextlib
import re
import uuid

from support import control, sieve
from support.jmap import fetch
from support.raw import Raw
from support.server import PASSWORD, Server

PROTOCOLS = ["imap", "pop3", "submission", "managesieve"]
# The command, the prefix of a challenge, and the replies for success, a wrong secret and a temporary failure.
DIALECTS = {
    "imap": ("a AUTHENTICATE {}", "+ ", "a OK", "a NO [AUTHENTICATIONFAILED]", "a NO [UNAVAILABLE]"),
    "pop3": ("AUTH {}", "+ ", "+OK", "-ERR [AUTH]", "-ERR [SYS/TEMP]"),
    "submission": ("AUTH {}", "334 ", "235 ", "535 ", "454 4.7.0"),
    "managesieve": ('AUTHENTICATE "{}"', '"', "OK", 'NO "Authentication failed', "NO (TRYLATER)"),
}


@contextlib.contextmanager
def login_server(folder, settings):
    with Server(folder) as server:
        usual = {"auth.failure_delay": "1 ms", "auth.failure_delay_max": "1 ms", "admin.failure_delay": "1 ms"}
        server.settings = (
            usual | {"admin.listen": f"127.0.0.1:{server.port('admin')}"} | sieve.listening(server) | settings
        )
        server.start()
        server.add_domain("example.org")
        yield server


def fresh_user(server):
    address = f"u{uuid.uuid4().hex[:12]}@example.org"
    server.add_user(address)
    return address


class Client(Raw):
    def __init__(self, server, protocol, proxy_for=None):
        super().__init__(server.port(protocol), greet=False)
        if proxy_for:
            self.send(f"PROXY TCP4 {proxy_for} 127.0.0.1 4711 {server.port(protocol)}\r\n")
        self.greeting = self.line()
        self.protocol = protocol
        self.challenges = []
        if protocol == "submission":
            self.say("EHLO client.example")
        while protocol == "managesieve" and not self.line().startswith("OK"):
            pass

    def result(self, reply):
        words = zip(DIALECTS[self.protocol][2:], ("ok", "wrong", "temporary"), strict=True)
        return next((word for start, word in words if reply.startswith(start)), reply)

    def encoded(self, message):
        text = base64.b64encode(message.encode() if isinstance(message, str) else message).decode()
        return f"{{{len(text)}+}}\r\n{text}" if self.protocol == "managesieve" else text

    def authenticate(self, mechanism, *messages, initial=True):
        """A message may be a function of the challenge."""
        command, prompt = DIALECTS[self.protocol][:2]
        waiting = list(messages)
        reply = self.say(command.format(mechanism) + (" " + self.encoded(waiting.pop(0)) if initial else ""))
        while reply.startswith(prompt):
            self.challenges.append(base64.b64decode(reply.removeprefix(prompt).rstrip('"')))
            message = waiting.pop(0)
            reply = self.say(self.encoded(message(self.challenges[-1]) if callable(message) else message))
        return self.result(reply)

    def log_in(self, way, user, password=PASSWORD):
        if way == "LOGIN":
            return self.authenticate("LOGIN", user, password, initial=False)
        if way != "command":
            return self.authenticate("PLAIN", f"\0{user}\0{password}", initial=way == "PLAIN")
        if self.protocol == "imap":
            return self.result(self.say(f'a LOGIN "{user}" "{password}"'))
        return self.result(self.say_all(f"USER {user}", f"PASS {password}")[-1])


# Every way to send a password.
WAYS = [(protocol, way) for protocol in PROTOCOLS for way in ("PLAIN", "PLAIN in two steps", "LOGIN")]
WAYS += [("imap", "command"), ("pop3", "command")]


def log_in(server, user, password=PASSWORD, protocol="imap", way="PLAIN"):
    with Client(server, protocol) as client:
        return client.log_in(way, user, password)


def session_users(server):
    """The addresses of the accounts that have a session."""
    return {session["address"] for session in control.get(server.data, "/v1/sessions")["sessions"]}


def jmap_status(server, authorization):
    return fetch(server, "GET", "/jmap/session", headers={"Authorization": authorization}).status


def logged(server, event):
    return [line for line in server.log_text().splitlines() if re.search(rf" {event}( |$)", line)]
