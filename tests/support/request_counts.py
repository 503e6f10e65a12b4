"""Counts a whole operation's requests to the database: on all nodes, and with the background work that follows."""

import time
import uuid

from support.nodes import is_live
from support.patience import until
from support.server import PASSWORD

# The other settings are those of `init`. Each account gets one operation at a time, so no delay would join two.
SETTINGS = {"usage.delay": "0 s", "quota_warning.delay": "0 s", "jmap.push_delay": "0 s"}
SETTINGS |= {"search.index": "none", "content.watch_rate": "0"}
MAIL = "Received: by mx.example.net id {}; Fri, 2 Oct 2026 10:00:00 +0000\r\nSubject: one\r\n\r\ntext\r\n"
USERS, ROUNDS = 12, 3
# A consumer also looks at the commits of this time before the one that woke it (TOGETHER_US). So a flag change that
# follows a delivery sooner would be charged with the delivery's work again.
TOGETHER_SECONDS = 0.1


class Counter:
    """Counts the requests that name one of the users or their accounts. That leaves out the nodes' own, which depend on
    the time, and those that name only a message."""

    def __init__(self):
        self.names, self.requests = [], []

    def see(self, data):
        if any(name in data for name in self.names):
            self.requests.append(data)

    def each(self, servers, action, items):
        self.requests = []
        for item in items:
            action(*item)
        # The second pass finds what a notification has brought after the first.
        for server in servers * 2:
            server.settle()
        return len(self.requests) / len(items)

    def measure(self, servers):
        """{operation: its requests}. Each is the lowest of three rounds, because a sweep may fall into one."""
        servers[0].add_domain("example.org")
        users = [(servers[number % len(servers)], f"user{number}@example.org") for number in range(USERS)]
        for server, user in users:
            server.add_user(user)
            self.names += [user.encode(), uuid.UUID(server.ctl_json("user", "show", user)["account"]).bytes]
        until(lambda: all(is_live(server) for server in servers))
        self.each(servers, deliver, users)
        clients = [(server.imap(user),) for server, user in users]

        operations = [
            ("login", log_in, users),
            ("delivery", deliver, users),
            ("flag", lambda client: client.store("1", "+FLAGS.SILENT", r"(\Deleted)"), clients),
            ("expunge", lambda client: client.expunge(), clients),
        ]
        rounds = {name: [] for name, _, _ in operations}
        for _ in range(ROUNDS):
            for name, action, items in operations:
                self.each(servers, lambda client: client.select(), clients)
                time.sleep(TOGETHER_SECONDS)
                rounds[name].append(self.each(servers, action, items))
        assert all(server.folders(user)["INBOX"]["messages"] == 1 for server, user in users)
        for (client,) in clients:
            client.logout()
        return {name: round(min(counts), 1) for name, counts in rounds.items()}


def log_in(server, user):
    with server.imap(None) as client:
        client.login(user, PASSWORD)


def deliver(server, user):
    server.deliver(MAIL.format(time.monotonic_ns()), user)


def out_of_bounds(counts, **limits):
    return {name: count for name, count in counts.items() if not 1 <= count <= limits[name]}
