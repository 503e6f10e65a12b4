"""The measured server with its settings, and the loopback servers that it talks to."""

import contextlib
import itertools
import pathlib
import tempfile
import threading
import time
from collections.abc import Iterator, Mapping
from typing import Any

from line_client import LineClient
from mail_text import Text
from support import old_servers
from support.other_engines import create_schema
from support.postgresql import PostgreSQL
from support.receiver import Receiver
from support.server import PASSWORD, Server
from support.smtp_peer import Remote
from wide.admin_client import PATIENCE_SECONDS, AdminClient
from wide.row import CONNECTIONS, MESSAGES, USERS, Dimension

DOMAIN = "example.org"
ALICE, BOB, CAROL, TEAM = (f"{name}@{DOMAIN}" for name in ("alice", "bob", "carol", "team"))
SUSPECT = "suspect@example.net"
BATCH_SHARE = 5  # operations that change many messages work on this fraction of their number
TAKING_PORTS = threading.Lock()

# The benchmark times the work, and not the limits on its rate.
UNPACED: dict[str, object] = {
    "session.commands_per_second": 1000000,
    "net.max_connections_per_address": 1000000,
    "session.connections_per_account": 100000,
    "search.rate": 0,
    "search.watch_rate": 1000000,
    "content.watch_rate": 10000000,
    "tasks.rate": 0,
    "outbound.daily_recipients": 0,
    "outbound.brake": "no",
}
# Periodic work would be charged to whichever row runs at the time.
UNSCHEDULED: dict[str, object] = {
    **{f"tasks.{kind}_interval": 0 for kind in ("scrub", "tidy", "erase", "erase_purged", "retention")},
    "backup.interval": 0,
    "move.follow_interval": 0,
    "health.dns_interval": 0,
    "queue.retry_min": "4 h",
    "queue.retry_max": "4 h",
}
FEATURES: dict[str, object] = {
    "outbound.enabled": "yes",
    "outbound.hold": "yes",
    "accounts.quota_admin": "postmaster",
    "autoconfig.enabled": "yes",
    "jmap.push_allow_private": "yes",
    "dkim.key_for_new_domains": "no",  # the time for finding an RSA key is random
}
LISTENERS = {
    "managesieve.listen": "managesieve",
    "admin.listen": "admin",
    "admin.self_service_listen": "self_service",
    "admin.self_service_listen_tls": "self_service_tls",
}
FILES = {
    "rules.file": f"- name: suspicious\n  stage: data\n  if: {{sender: {SUSPECT}}}\n  then: {{store: quarantine}}\n",
    "extensions.scripts": 'local function one() return 1 end\nholdfast.get("show", one)\nholdfast.post("do", one)\n',
}


def log_in(port: int, user: str) -> LineClient:
    client = LineClient(port)
    client.socket.settimeout(PATIENCE_SECONDS)
    client.imap(f"LOGIN {user} {PASSWORD}".encode())
    return client


class Site:
    def __init__(self, stack: contextlib.ExitStack, sizes: Mapping[Dimension, int], text: Text) -> None:
        self.sizes, self.text = sizes, text
        self.batch = max(sizes[MESSAGES] // BATCH_SHARE, 1)
        self.numbers = itertools.count(1)
        self.values: dict[str, Any] = {}  # of placeholders
        self.idlers: list[LineClient] = []

        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")))
        self.relay = stack.enter_context(Remote())
        self.receiver = stack.enter_context(contextlib.closing(Receiver(b"key")))
        self.old = stack.enter_context(old_servers.running(old_servers.Holdfast))
        self.old.server.settings |= UNPACED | {"search.index": "none"}
        self.old.server.restart()

        self.server = stack.enter_context(Server(self.folder))
        self.server.settings = self.settings()
        self.admin = AdminClient(self.server.data / "control")
        stack.callback(self.disconnect)

    def settings(self) -> dict[str, object]:
        settings: dict[str, object] = self.old.settings() | UNPACED | UNSCHEDULED | FEATURES
        settings |= {name: f"127.0.0.1:{self.server.port(port)}" for name, port in LISTENERS.items()}
        settings |= {name: self.write_file(name, content) for name, content in FILES.items()}
        return settings | {
            "outbound.relay": self.relay.address,
            "jmap.url": f"http://127.0.0.1:{self.server.port('jmap')}",
            "export.directory": self.folder,
            "backup.directory": self.folder / "backup",
        }

    def write_file(self, name: str, content: str) -> pathlib.Path:
        (self.folder / name).write_text(content)
        return self.folder / name

    def imap(self, user: str) -> LineClient:
        return log_in(self.server.port("imap"), user)

    def connect_idlers(self) -> None:
        self.disconnect()
        for number in range(self.sizes[CONNECTIONS]):
            client = self.imap(f"user{number % self.sizes[USERS]}@{DOMAIN}")
            self.idlers.append(client)
            client.imap(b"SELECT INBOX")
            client.lmtp(b"a IDLE\r\n", expect=b"+")

    def disconnect(self) -> None:
        self.admin.close()
        while self.idlers:
            self.idlers.pop().close()

    def restart_with(self, settings: Mapping[str, object]) -> None:
        """The settings stay for all later rows."""
        if settings.items() <= self.server.settings.items():
            return
        self.disconnect()
        self.server.settings |= settings
        self.server.restart()
        self.connect_idlers()

    def settle(self) -> None:
        self.admin.ask("GET", "tests/idle?seconds=600")

    def end_of(self, task: str) -> Any:
        while True:
            self.settle()
            if (shown := self.admin.ask("GET", f"tasks/{task}"))["state"] not in ("queued", "running"):
                return shown
            time.sleep(0.1)


@contextlib.contextmanager
def running(sizes: Mapping[Dimension, int], text: Text, database: PostgreSQL | None) -> Iterator[Site]:
    with contextlib.ExitStack() as stack:
        engine = database.settings(stack.enter_context(database.keyspace())) if database else {}
        if engine:
            create_schema(engine)
        with TAKING_PORTS:
            site = Site(stack, sizes, text)
        site.server.settings |= engine
        site.server.start()
        yield site
