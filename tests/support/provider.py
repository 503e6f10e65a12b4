"""A provider's server from `init`, its customers, and the server that receives their outside mail."""

import contextlib
import itertools
import smtplib

from support import control
from support.console import call
from support.name_server import NameServer
from support.new_server import NewServer
from support.patience import until
from support.sending import message, send_with
from support.server import PASSWORD
from support.smtp_peer import Peer

# The MX of every domain in away.test is the receiver, and that of those in home.test is the provider.
RECORDS = [
    "mail.example.org. A 127.0.0.1",
    "mx.example.net. A 127.0.0.1",
    "*.away.test. MX 10 mx.example.net.",
    "*.home.test. MX 10 mail.example.org.",
    "*.home.test. A 127.0.0.1",
]
RISKY_SOURCE = "127.0.0.21"
ROUTES = f"""\
- {{name: risky, senders: [.risky.test], relay: mx, source_address: {RISKY_SOURCE}}}
- {{name: slow, senders: [.slow.test], relay: mx, rate: 1}}
- {{name: narrow, recipients: [.narrow.away.test], relay: mx, concurrency: 1}}
"""
SETTINGS = {
    "outbound.hold": "no",
    "dkim.key_for_new_domains": "no",
    "password.memory": "64 KiB",
    "password.rounds": "1",
    "password.scram_iterations": "4096",
    "auth.failure_delay": "0",
    "usage.delay": "0",
    # The widest sharing that an operator can allow.
    "imap.acl_within_domain": "no",
    "imap.acl_anyone": "yes",
    "jmap.users_delegate": "yes",
}
NUMBERS = itertools.count()


@contextlib.contextmanager
def running_provider(folder, settings=None, ttl=600):
    (folder / "routes.yaml").write_text(ROUTES)
    with NameServer(RECORDS, ttl=ttl) as names, Peer() as receiver:
        own = {"outbound.mx_port": receiver.port, "outbound.routes_file": folder / "routes.yaml"}
        with NewServer(folder, names, SETTINGS | own | (settings or {})) as server:
            server.settings["jmap.listen"] = f"127.0.0.1:{server.port('jmap')}"
            server.receiver, server.names = receiver, names
            server.init()
            yield server.start()


def outsider(zone="away.test"):
    """An address in a destination of its own."""
    return f"reader@far{next(NUMBERS)}.{zone}"


def received(server):
    return [address for recipients, _ in server.receiver.mails for address in recipients]


def until_received(server, *addresses):
    until(lambda: set(addresses) <= set(received(server)), 20, shows=lambda: server.log_text()[-3000:])


def send(server, user, *recipients, sender=None, options=()):
    """One mail for each recipient, or list of them. Returns the refusal, if there is one."""
    with server.submission(user) as client:
        try:
            for to in recipients:
                send_with(client, to, message(author=sender or user), sender or user, options)
        except smtplib.SMTPResponseException as refusal:
            return f"{refusal.smtp_code} {refusal.smtp_error.decode()}"
    return None


def send_as_stranger(server, to, sender=None):
    sender = sender or outsider()
    with server.smtp() as client:
        client.ehlo("mx.example.net")
        send_with(client, to, message(author=sender, fields=f"To: {to}\r\n"), sender)


def log_in_for(server, delegate, owner):
    """An IMAP session in the owner's account."""
    client = server.imap(None, tls=True)
    client.authenticate("PLAIN", lambda _: f"{owner}\0{delegate}\0{PASSWORD}".encode())
    return client


def count(server, user):
    return server.folders(user)["INBOX"]["messages"]


class Customer:
    """A domain with two users. It is a tenant after join()."""

    def __init__(self, server, kind, zone="away.test"):
        self.server, self.name = server, f"{kind}{next(NUMBERS)}x"
        self.domain = f"{self.name}.{zone}"
        self.boss, self.clerk = self.at("boss"), self.at("clerk")
        server.add_domain(self.domain)
        server.add_user(self.boss)
        server.add_user(self.clerk)

    def join(self):
        self.server.ctl("tenant", "add", self.name, self.domain, "--take-over")
        self.token = self.server.ctl_json("token", "create", self.name, "admin", "--tenant", self.name)["token"]
        return self

    def at(self, name):
        return f"{name}@{self.domain}"

    def ask(self, method, path, body=None):
        return call(self.server.port("admin"), f"Bearer {self.token}", method, path, body)

    def do(self, method, path, body=None):
        status, answer = self.ask(method, path, body)
        assert status < 300, answer
        return answer

    def alias(self, name, *targets):
        control.succeed(self.server.data, "PUT", f"/v1/aliases/{self.at(name)}", {"targets": targets})
        return self.at(name)

    def script(self, source):
        self.do("PUT", f"/v1/users/{self.boss}/sieve/main", {"source": source, "activate": True})

    def shown(self):
        return self.do("GET", f"/v1/tenants/{self.name}")

    def queued(self):
        rows, query = [], ""
        while query is not None:
            page = self.do("GET", f"/v1/queue/mails{query}")
            rows += page["recipients"]
            query = page["next"] and f"?after={page['next']}"
        return rows
