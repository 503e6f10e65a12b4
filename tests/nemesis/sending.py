"""Outbound mail under faults (I11): every accepted recipient ends delivered, bounced or still queued."""

import email
import random
import smtplib
import threading
import time

from nemesis.aftermath import despite_stalls, request
from support.sending import message, send_with, sending_to, statuses
from support.smtp_peer import CUT

SENDER = "origin@sender.example"  # outside, so bounces reach the remote server too
BOUND_S = 120


def settings(remote):
    return sending_to(remote, **{"outbound.networks": "127.0.0.1", "queue.retry_min": "1 s", "queue.retry_max": "4 s"})


class Submitter(threading.Thread):
    """Sends through any node, and makes the remote server greylist, refuse and lose replies.

    The start of a recipient's address says what the remote server does with it."""

    def __init__(self, servers, remote, seed):
        super().__init__(daemon=True, name="submitter")
        self.servers, self.remote, self.seed = servers, remote, seed
        self.random = random.Random(f"{seed} submitter")
        self.stopping = threading.Event()
        self.accepted = set()
        self.fault = None
        remote.on_recipient = self.answer_recipient
        remote.on_mail = self.answer_mail

    @property
    def acknowledged(self):
        return len(self.accepted)

    def answer_recipient(self, address):
        self.remote.asked[address] += 1
        if address.startswith("never") or (address.startswith("late") and self.remote.asked[address] < 3):
            return "450 4.7.1 Greylisted"
        return "550 5.1.1 Unknown" if address.startswith("gone") else "250 OK"

    def answer_mail(self, mail):
        reply = self.remote.accept(mail)
        is_cut = any(name.startswith("cut") and self.remote.asked[name] == 1 for name in mail.recipients)
        return CUT if is_cut else reply

    def run(self):
        number = 0
        while not self.stopping.wait(0.3):
            number += 1
            fates = self.random.choices(["now", "late", "gone", "cut", "never"], [10, 4, 2, 2, 1], k=2)
            recipients = [f"{fate}-{self.seed}-{number}@{at}.example" for at, fate in zip("ab", fates, strict=True)]
            try:
                with smtplib.SMTP("127.0.0.1", self.random.choice(self.servers).port("smtp"), timeout=10) as client:
                    send_with(client, recipients, message(author=SENDER), sender=SENDER)
                    self.accepted.update(recipients)
            except smtplib.SMTPResponseException as refusal:
                if refusal.smtp_code >= 500:
                    self.fault = refusal
            except OSError:
                continue  # not acknowledged, so nothing is promised

    def waiting(self):
        found, after = set(), ""
        while True:
            page = request(self.servers[0], "GET", f"/v1/queue/mails?limit=1000{after}")
            found |= {row["recipient"] for row in page["recipients"]}
            if not page["next"]:
                return found
            after = f"&after={page['next']}"

    def unsettled(self):
        """Accepted recipients that are not where their address says they must end."""
        bounces = [email.message_from_bytes(mail.content) for mail in self.remote.mails if not mail.sender]
        bounces = [one for one in bounces if one.get_content_type() == "multipart/report"]
        bounced = {name for bounce in bounces for name in statuses(bounce)}
        ends = {"gone": bounced, "never": despite_stalls(self.waiting)}
        delivered = set(self.remote.recipients())
        return sorted(name for name in self.accepted if name not in ends.get(name.partition("-")[0], delivered))

    def check(self):
        """Call it after healing. No command hurries the queue."""
        end = time.monotonic() + BOUND_S
        while (unsettled := self.unsettled()) and time.monotonic() < end:
            time.sleep(1)
        assert not unsettled, f"I11: not delivered, bounced or queued as they must be: {unsettled}"
