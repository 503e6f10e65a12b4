"""Runs `import domain` against a stand-in, and reads its report."""

import itertools
import json

from support import control, hosted
from support.hosted import Folder, letters
from support.server import PASSWORD

serial = itertools.count()
MASTER = {"master": hosted.MASTER, "password": PASSWORD}


def add_company(server, count):
    domain = f"d{next(serial)}.example"
    users = [f"user{number}@{domain}" for number in range(count)]
    server.add_domain(domain)
    server.ctl("user", "import", "-", text="".join(f"{user}:{{PLAIN}}{PASSWORD}\n" for user in users))
    return domain, users


def inboxes(users, count):
    return {user: {"INBOX": Folder(letters(user, count))} for user in users}


def run(server, domain, source, *options, secret=PASSWORD):
    """The exit status, and the task."""
    words = ("import", "domain", domain, "127.0.0.1", "--clear", "--port", str(source.port), *options)
    done = server.ctl(*words, text=secret + "\n", as_json=True, check=False, seconds=120)
    return done.returncode, json.loads(done.stdout) if "counts" in done.stdout else done.stdout + done.stderr


def start(server, domain, source, **fields):
    body = {"host": "127.0.0.1", "port": source.port, "security": "clear"} | fields
    return json.loads(control.succeed(server.data, "POST", f"/v1/domains/{domain}/imports", body))["id"]


def report(server, domain):
    done = server.ctl("import", "report", domain, as_json=True, check=False)
    return done.returncode, {user["address"]: user for user in json.loads(done.stdout)["users"]}


def states(server, domain):
    status, users = report(server, domain)
    return status, [user["state"] for user in users.values()]


def counts(shown, *names):
    return tuple(shown["counts"][name] for name in names)
