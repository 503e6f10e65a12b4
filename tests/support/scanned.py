"""A server with filters that the tests of a module share: each test takes new users."""

import itertools
import json
import smtplib

from support import control
from support.sending import fetch_whole, inbox, transact
from support.server import Server

SENDER = "sender@example.net"


def mail(fields="", body="How are you?\r\n", subject="Hello"):
    return f"From: {SENDER}\r\nSubject: {subject}\r\n{fields}\r\n{body}".encode()


class Scanned(Server):
    numbers = itertools.count()

    def begin(self):
        self.start()
        self.add_domain("example.org")
        return self

    def user(self):
        address = f"user{next(self.numbers)}@example.org"
        self.add_user(address)
        return address

    def send(self, recipients, content=None, sender=SENDER, login=None):
        """The last reply, with its code."""
        with self.submission(login) if login else self.smtp() as client:
            client.ehlo("client.example.net")
            try:
                return "250 " + transact(client, recipients, content or mail(), login or sender).decode()
            except smtplib.SMTPResponseException as refusal:
                return f"{refusal.smtp_code} {refusal.smtp_error.decode()}"

    def only(self, user, folder="INBOX"):
        [message] = inbox(self, user, 1, folder)
        return message

    def raw(self, user):
        with self.imap(user) as client:
            client.select("INBOX")
            return fetch_whole(client, "*")

    def counts(self, user):
        """Of INBOX and Junk."""
        folders = json.loads(control.succeed(self.data, "GET", f"/v1/users/{user}/folders"))["folders"]
        counts = {folder["path"]: folder["messages"] for folder in folders}
        return counts["INBOX"], counts["Junk"]

    def stored(self, recipient, repository="quarantine"):
        path = f"/v1/repositories/{repository}/mails?recipient={recipient}"
        return json.loads(control.succeed(self.data, "GET", path))["mails"]

    def findings(self):
        return " ".join(json.loads(control.request(self.data, "GET", "/v1/health")[1])["findings"])

    def use_script(self, user, script):
        control.succeed(self.data, "PUT", f"/v1/users/{user}/sieve/main", {"source": script, "activate": True})


def holding_server(folder, settings):
    """Its rules store each mail in the repository that its X-Hold field names."""
    names = ("quarantine", "errors", "review", "old")
    rule = "- {{name: {0}, stage: data, if: {{header: {{name: X-Hold, is: {0}}}}}, then: [store: {0}]}}\n"
    (folder / "rules.yaml").write_text("".join(map(rule.format, names)))
    return Scanned(folder, {"rules.file": folder / "rules.yaml", **settings})


def held(repository="quarantine", **arguments):
    return mail(f"X-Hold: {repository}\r\n", **arguments)
