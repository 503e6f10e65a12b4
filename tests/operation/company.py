"""The people of a small company: what they do in a day, and what their accounts must hold. It sees the server only
through SMTP, IMAP and holdfastctl."""

import collections
import contextlib
import copy
import dataclasses
import hashlib
import imaplib
import re
import smtplib

from operation.machine import DEAD_DOMAINS
from support import control

STAFF = 5
INBOX_SIZE = 8
LARGE = 600_000  # even compressed, such mail is stored in a file of its own


@dataclasses.dataclass
class Person:
    number: int
    address: str
    mails: dict = dataclasses.field(default_factory=dict)  # subject: digest of the body; the oldest first
    reader: int | None = None  # the colleague who may read the project folder

    @property
    def password(self):
        return f"password of {self.number}"

    @property
    def project(self):
        return f"Project-{self.number}-x"


def digest(body):
    return hashlib.sha256(body).hexdigest()


def log_in(node, address, password):
    """None if the server refuses."""
    client = node.imap(None, tls=True)
    try:
        client.login(address, password)
    except imaplib.IMAP4.error:
        client.shutdown()
        return None
    return client


def inbox_of(client):
    """{subject: (UID, digest)} of the mail that can be read. None if the server hangs up, as it must when it finds
    damage in a large message that it has begun to send."""
    found = {}
    if client.select("INBOX", readonly=True)[0] != "OK":
        return found
    for uid in client.uid("SEARCH", "ALL")[1][0].split():
        try:
            status, data = client.uid("FETCH", uid, "BODY.PEEK[]")
        except imaplib.IMAP4.abort:
            client.state = "LOGOUT"
            client.shutdown()
            return None
        if status == "OK" and isinstance(data[0], tuple):
            header, _, body = data[0][1].partition(b"\r\n\r\n")
            found[re.search(rb"^Subject: (.*)\r?$", header, re.M)[1].decode().strip()] = uid, digest(body)
    return found


def holds(found, mails):
    return found is not None and all(found.get(subject, (0, ""))[1] == body for subject, body in mails.items())


class Company:
    def __init__(self, machine, random):
        self.machine, self.node, self.random = machine, machine.node, random
        self.people = {}
        self.ended = []  # (address, password) that must not log in
        self.deleted = set()
        self.outgoing = {}  # subject: when it was acknowledged
        self.times_sent = collections.Counter()  # by subject
        self.history = []  # (since, people)
        self.count = 0
        self.node.ctl("retention", "expire", "example.org", r"\Trash", "7d")
        # Each jump of the clock may put the queue behind, and the operator is told of that.
        self.node.ctl("retention", "expire", "postmaster@example.org", "INBOX", "7d")
        for _ in range(STAFF):
            self.join()
        self.remember()

    def next_number(self):
        self.count += 1
        return self.count

    def anyone(self, but=None):
        return self.random.choice([person for person in self.people.values() if person is not but])

    def remember(self):
        self.history = [*self.history[-60:], (self.machine.clock.now(), copy.deepcopy(self.people))]

    # ---- People ----

    def join(self, address=None):
        number = self.next_number()
        person = self.people[number] = Person(number, address or f"user{number}@example.org")
        self.node.add_user(person.address, person.password)
        with log_in(self.node, person.address, person.password) as client:
            assert client.create(person.project)[0] == "OK"

    def replace(self):
        """The successor sometimes gets the same address, and must inherit nothing with it."""
        person = self.people.pop(self.anyone().number)
        self.node.ctl("user", "remove", person.address)
        self.ended.append((person.address, person.password))
        self.join(self.random.choice([None, person.address]))

    def rename(self):
        person, address = self.anyone(), f"user{self.next_number()}@example.org"
        self.node.ctl("user", "rename", person.address, address)
        person.address = address

    def share(self):
        owner = self.anyone()
        if owner.reader in self.people:
            self.node.ctl("acl", "remove", owner.address, owner.project, self.people[owner.reader].address)
        owner.reader = self.anyone(but=owner).number
        self.node.ctl("acl", "set", owner.address, owner.project, self.people[owner.reader].address, "lr")

    def change_staff(self):
        for change, days in ((self.replace, 15), (self.rename, 20), (self.share, 5)):
            if self.random.random() < 1 / days:
                change()

    # ---- Mail ----

    def new_mail(self, sender, recipient, size):
        subject, text = f"mail {self.next_number()}", self.random.randbytes(size // 2).hex()
        body = "".join(text[at : at + 70] + "\r\n" for at in range(0, len(text), 70)).encode()
        header = f"From: <{sender}>\r\nTo: <{recipient}>\r\nMessage-ID: <{self.count}@example.net>\r\n"
        return subject, body, f"{header}Subject: {subject}\r\n\r\n".encode() + body

    def receive(self, person, size):
        subject, body, content = self.new_mail("customer@example.net", person.address, size)
        try:
            with self.node.smtp() as client:
                client.ehlo("mx.example.net")
                client.sendmail("customer@example.net", [person.address], content)
        except (smtplib.SMTPResponseException, smtplib.SMTPRecipientsRefused):
            return False
        person.mails[subject] = digest(body)
        return True

    def send(self, person):
        subject, _, content = self.new_mail(person.address, "customer@example.net", 1000)
        try:
            with self.node.submission(person.address, person.password) as client:
                client.sendmail(person.address, ["customer@example.net"], content)
        except (smtplib.SMTPResponseException, smtplib.SMTPRecipientsRefused):
            return False
        self.outgoing[subject] = self.machine.clock.now()
        return True

    def meet_strangers(self):
        """Typos, dead domains, greylisters, spam and a wrong password. None of it is this server's fault."""
        person, number = self.anyone(), self.next_number()
        recipients = [f"typo{number}@d{number}.example", f"grey{number}@d{number}.example"]
        recipients.append(f"buyer@{self.random.choice(DEAD_DOMAINS)}")
        refusals = contextlib.suppress(smtplib.SMTPException)
        with refusals, self.node.submission(person.address, person.password) as client:
            for to in recipients:
                client.sendmail(person.address, [to], self.new_mail(person.address, to, 100)[2])
        sender = "offers@example.net"
        for to in f"nobody{number}@example.org", "buyer@example.com":
            with refusals, self.node.smtp() as client:
                client.ehlo("spam.example")
                client.sendmail(sender, [to], self.new_mail(sender, to, 100)[2])
        assert not log_in(self.node, f"admin{number}@example.org", "guess")

    def unsent(self):
        while self.machine.relay.mails:
            subject = re.search(rb"^Subject: (.*)\r$", self.machine.relay.mails.pop()[1], re.M)[1].decode()
            self.outgoing.pop(subject, None)
            self.times_sent[subject] += 1
        return self.outgoing

    def read_bounces(self, client):
        """Mail that waited while the clock jumped seems to have expired. It is not lost if its sender is told."""
        for subject in list(self.outgoing):
            named = f'"<{subject.split()[1]}@example.net>"'
            if client.uid("SEARCH", "TEXT", named, "TEXT", '"Action: failed"')[1][0]:
                del self.outgoing[subject]

    def tidy(self, client, person, found):
        """Half of the old mail goes to Trash, which the retention rule empties."""
        client.select("INBOX")
        for subject in [subject for subject in list(person.mails)[:-INBOX_SIZE] if subject in found]:
            self.deleted.add(subject)
            del person.mails[subject]
        for subject, (uid, _) in found.items():
            if subject in person.mails:
                continue
            if self.random.random() < 0.5:
                client.uid("MOVE", uid, "Trash")
            else:
                client.uid("STORE", uid, "+FLAGS", r"\Deleted")
                client.expunge()

    # ---- A day ----

    def check_access(self, client, person):
        listed = b" ".join(client.list()[1]).decode()
        seen = {int(number) for number in re.findall(r"Project-(\d+)-x", listed)}
        allowed = {person.number} | {owner.number for owner in self.people.values() if owner.reader == person.number}
        assert seen == allowed, f"{person.address} sees the projects {seen}, and should see {allowed}"

    def work(self):
        """Returns the promises that were broken."""
        broken = set()
        for person in self.people.values():
            if not self.receive(person, LARGE if self.count % 7 == 0 else 4000):
                broken.add("mail comes in")
            if not (client := log_in(self.node, person.address, person.password)):
                broken.add("users log in")
                continue
            with client:
                self.check_access(client, person)
                found = inbox_of(client)
                if not holds(found, person.mails):
                    broken.add("mail can be read")
                if found:
                    self.read_bounces(client)
                    self.tidy(client, person, found)
        if not self.send(self.anyone()):
            broken.add("mail goes out")
        for address, password in self.ended[-1:]:
            assert not log_in(self.node, address, password), f"{address} has left, and can log in"
        return broken

    # ---- Restores ----

    def is_held_by(self, node, people):
        for person in people.values():
            if not (client := log_in(node, person.address, person.password)):
                return False
            with client:
                found = inbox_of(client)
            wanted = {subject: body for subject, body in person.mails.items() if subject not in self.deleted}
            if not holds(found, wanted):
                return False
        return True

    def find_restored(self, node, oldest):
        """The latest state that the node holds in full, of those that were current at `oldest` or later."""
        users = control.get(node.data, "/v1/users")["users"]
        addresses = {user["address"] for user in users} - {"postmaster@example.org"}
        for since, people in reversed(self.history):
            if addresses == {person.address for person in people.values()} and self.is_held_by(node, people):
                return people
            if since <= oldest:
                break
        return None

    def go_back_to(self, people):
        """After a full restore, the operator repeats the later removals and revocations, as the guide says."""
        now, self.people = self.people, copy.deepcopy(people)
        for person in self.people.values():
            person.mails = {subject: body for subject, body in person.mails.items() if subject not in self.deleted}
            if person.reader in self.people:
                self.node.ctl("acl", "remove", person.address, person.project, self.people[person.reader].address)
            person.reader = None
        for number in [number for number in self.people if number not in now]:
            self.node.ctl("user", "remove", self.people.pop(number).address)
            self.join()
        self.outgoing.clear()
        self.history.clear()
        self.remember()
