"""A server with a rules file, and a real Redis."""

import itertools
import json
import socket
import subprocess
import textwrap

from support import control
from support.name_server import counterpart, free_port
from support.patience import until
from support.sending import fetch_whole, inbox, message
from support.server import Server

NUMBERS = itertools.count()


class Ruled(Server):
    def __init__(self, folder, settings=None, rules=""):
        super().__init__(folder, settings)
        self.rules_file = self.folder / "rules.yaml"
        self.rules_file.write_text(textwrap.dedent(rules))
        self.settings["rules.file"] = self.rules_file

    def begin(self):
        self.start()
        self.add_domain("example.org")
        return self

    def use(self, rules):
        self.rules_file.write_text(textwrap.dedent(rules))
        said = self.reload()
        assert " reloaded" in said, said

    def use_one(self, stage, condition, action="reject"):
        """One rule, with a name that no counter has seen. Both texts are YAML flow style."""
        condition = f"if: {{{condition}}}, " if condition else ""
        self.use(f"- {{name: rule{next(NUMBERS)}, stage: {stage}, {condition}then: [{action}]}}")

    def users(self, count):
        """New users, so that tests can share the server."""
        addresses = [f"user{next(NUMBERS)}@example.org" for _ in range(count)]
        for address in addresses:
            self.add_user(address)
        return addresses

    def api(self, method, path, body=None):
        return json.loads(control.succeed(self.data, method, path, body) or "null")

    def send(self, recipients, content=None, sender="ann@example.net", helo="client.example.net", client=None):
        """The first refusal, or the last reply, as text. `client` replaces the SMTP connection."""
        with client or self.smtp() as session:
            steps = [lambda: session.ehlo(helo), lambda: session.mail(sender)]
            for recipient in [recipients] if isinstance(recipients, str) else recipients:
                steps.append(lambda recipient=recipient: session.rcpt(recipient))
            steps.append(lambda: session.data(content or message(author=sender)))
            for step in steps:
                code, text = step()
                if code != 250:
                    break
        return f"{code} {text.decode()}"

    def send_forged(self, recipients, sender):
        """In a local sender's name without a login, which the server accepts for this mail only."""
        with self.reloaded({"mailauth.local_sender": "accept"}):
            return self.send(recipients, sender=sender)

    def send_lmtp(self, recipients, content=None):
        """One reply for each recipient."""
        with self.lmtp() as session:
            session.ehlo()
            assert session.mail("ann@example.net")[0] == 250
            assert all(session.rcpt(recipient)[0] == 250 for recipient in recipients)
            replies = [session.data(content or message()), *(session.getreply() for _ in recipients[1:])]
        return [f"{code} {text.decode()}" for code, text in replies]

    def counts(self, *users, folder="INBOX"):
        return [self.folders(user).get(folder, {"messages": 0})["messages"] for user in users]

    def last(self, user):
        return inbox(self, user, 1)[-1]

    def last_bytes(self, user):
        with self.imap(user) as client:
            until(lambda: int(client.select()[1][0]))
            return fetch_whole(client, "*")

    def traced(self, reply):
        """What `trace` says of the rules, for the id that ends a reply."""
        steps = self.api("GET", f"/v1/trace/{reply.split()[-1].strip('()')}")["steps"]
        return [step["detail"] for step in steps if step["step"] == "rule"]


class Redis:
    def __init__(self, folder, password):
        self.folder = folder
        self.password = password
        self.port = free_port()
        self.process = None

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.stop()

    def start(self):
        root, environment = counterpart("redis")
        options = ["--bind", "127.0.0.1", "--port", str(self.port), "--save", "", "--requirepass", self.password]
        command = [root / "usr/bin/redis-server", *options, "--logfile", "redis.log"]
        self.process = subprocess.Popen(command, cwd=self.folder, env=environment)
        until(self.listens)
        return self

    def listens(self):
        assert self.process.poll() is None, "redis-server has ended"
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def stop(self):
        self.process.kill()
        self.process.wait()
