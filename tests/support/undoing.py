"""An account that a phone and a desktop client change, and its undo."""

import itertools
import json
import re
import time
import urllib.parse

from support import control
from support.everything import names, ok
from support.patience import until
from support.sending import message
from support.tasks import end_of, run_task

numbers = itertools.count()


class Account:
    """A new user. `desk` logs in with the password, and `phone` with an app password of that name."""

    def __init__(self, server, other_node=None):
        self.server, self.address = server, f"user{next(numbers)}@example.org"
        self.path = f"/v1/users/{self.address}"
        server.add_user(self.address)
        self.app_password = self.post("app-passwords", name="phone")["password"]
        self.desk = server.imap(self.address)
        self.phone = (other_node or server).imap(self.address, self.app_password)
        self.since = 0

    def post(self, route, **body):
        return json.loads(control.succeed(self.server.data, "POST", f"{self.path}/{route}", body))

    def get(self, route, **query):
        return control.get(self.server.data, f"{self.path}/{route}?{urllib.parse.urlencode(query)}")

    def add(self, folder, *subjects, flags=None):
        self.desk.create(folder)
        for subject in subjects:
            ok(self.desk.append(folder, flags, None, message(subject)))

    def mark(self):
        """What happens from now on is to be undone. Returns the state."""
        self.since = time.time_ns() // 1000
        return self.state()

    def preview(self, **selection):
        return self.get("undo", since_us=self.since, **selection)

    def lines(self, kind, **selection):
        return [line["text"] for line in self.preview(**selection)["lines"] if line["kind"] == kind]

    def start_undo(self, **selection):
        return self.post("undo", since_us=self.since, **selection)["id"]

    def undo(self, **selection):
        """The counts that are not 0."""
        task = end_of(self.server, self.start_undo(**selection))
        assert task["state"] == "done", task
        return {name: count for name, count in task["counts"].items() if count}

    def undo_with_grants(self, **selection):
        code = self.preview(**selection)["grant_code"]
        return self.undo(**selection, **({"grant_code": code} if code else {}))

    def state(self):
        """{folder: [(subject, flags)]}, sorted."""
        return {folder: sorted(entry[1:] for entry in listing(self.desk, folder)) for folder in names(self.desk)}

    def shared(self, folder):
        """The name of another user's folder, once it is listed."""
        until(lambda: any(name.endswith(f"/{folder}") for name in names(self.desk)))
        return next(name for name in names(self.desk) if name.endswith(f"/{folder}"))

    def subjects(self, folder):
        return sorted(subject for _, subject, _ in listing(self.desk, folder))

    def rights(self, folder, user):
        words = ok(self.desk.getacl(f'"{folder}"'))[0].decode().replace('"', "").split()
        return words[words.index(user) + 1] if user in words else ""


def listing(client, folder):
    """[(UID, subject, flags)]. It leaves INBOX selected, so that any other folder can be deleted."""
    found = []
    if ok(client.select(f'"{folder}"')) != [b"0"]:
        for line in ok(client.uid("FETCH", "1:*", "(FLAGS ENVELOPE)")):
            if subject := re.search(rb'ENVELOPE \((?:NIL|"[^"]*") "([^"]*)"', line):
                flags = set(re.search(rb"FLAGS \(([^)]*)", line)[1].decode().split()) - {"\\Recent"}
                found.append((int(re.search(rb"UID (\d+)", line)[1]), subject[1].decode(), " ".join(sorted(flags))))
    ok(client.select())
    return found


def act(client, folder, subject, command, *arguments):
    """UID `command` on the first message with this subject; DELETE marks and expunges it."""
    ok(client.select(f'"{folder}"'))
    uid = ok(client.uid("SEARCH", "SUBJECT", f'"{subject}"'))[0].split()[0].decode()
    if command == "DELETE":
        ok(client.uid("STORE", uid, "+FLAGS.SILENT", r"(\Deleted)"))
        command = "EXPUNGE"
    ok(client.uid(command, uid, *arguments))
    ok(client.select())


def collect_later(server, days):
    """Restarts the server with its clock so far ahead, and collects garbage."""
    server.settings["tests.clock_ahead"] = f"{days} d"
    server.restart()
    for kind in ("gc", "tidy"):
        run_task(server, kind)
