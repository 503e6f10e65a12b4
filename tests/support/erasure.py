"""Plants strings in an account, and lets the time until their erasure pass."""

import imaplib
import socket

from support.patience import until
from support.server import PASSWORD
from support.sieve import put_script
from support.tasks import end_of

PLANTED, CLIENT = "zebrafinch", "127.77.88.99"


class FromHome(imaplib.IMAP4):
    def _create_socket(self, timeout):
        return socket.create_connection((self.host, self.port), timeout, (CLIENT, 0))


def plant(server, user):
    """Returns what to search for."""
    with FromHome("127.0.0.1", server.port("imap")) as client:
        client.login(user, PASSWORD)
        client.create(f"{PLANTED}-folder")
        client.subscribe(f"{PLANTED}-folder")
        mail = f"Message-ID: <1@{PLANTED}>\r\nSubject: {PLANTED}\r\n\r\n{PLANTED}-body\r\n"
        assert client.append(f"{PLANTED}-folder", f"({PLANTED})", None, mail.encode())[0] == "OK"
    put_script(server, f"keep; # {PLANTED}-script\r\n", user)
    server.ctl("app-password", "create", user, f"{PLANTED}-phone")
    server.ctl("forward", "set", user, f"error:550 5.1.6 {PLANTED}")
    [line] = [line for line in server.ctl("user", "export").stdout.splitlines() if line.startswith(user)]
    return [text.encode() for text in (PLANTED, CLIENT, line.split(":")[1].rpartition("$")[2])]


def erase_after(server, days, erased):
    """Runs the task until it reports so many users as erased. The work that it waits for is in the background."""
    until(lambda: not any(one["waiting"] for one in server.ctl_json("consumer", "list")["consumers"]))
    server.settings["tests.clock_ahead"] = f"{days} d"
    server.restart().ctl("clock", "accept")

    def has_erased():
        task = end_of(server, server.ctl_json("task", "submit", "erase")["id"])
        assert task["state"] == "done" and not task["counts"]["failed"], task
        return task["counts"]["erased_users"] == erased

    until(has_erased, every=0.5)
