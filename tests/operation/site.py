"""A server with the configuration of `init`, and its clients."""

import contextlib
import imaplib
import os
import smtplib

from support import control
from support.new_server import NewServer
from support.server import PASSWORD

ALICE = "alice@example.org"
CUSTOMER = "customer@example.net"
QUICK = {"password.memory": "64 KiB", "password.rounds": "1", "password.scram_iterations": "4096"}


@contextlib.contextmanager
def running(folder, names, settings=None, prefix=()):
    with NewServer(folder, names, QUICK | (settings or {})) as server:
        server.init()
        server.start(prefix=prefix).add_user(ALICE)
        yield server


def health(server):
    return control.get(server.data, "/v1/health")


def mail(sender, size=100):
    text = os.urandom(size // 2).hex()
    body = "".join(text[at : at + 70] + "\r\n" for at in range(0, len(text), 70))
    return f"From: <{sender}>\r\nSubject: {text[:20]}\r\n\r\n{body}"


def receives(server, size=100, sender=CUSTOMER, to=ALICE):
    try:
        with server.smtp() as client:
            client.ehlo("mx.example.net")
            client.sendmail(sender, [to], mail(sender, size))
    except (smtplib.SMTPResponseException, smtplib.SMTPRecipientsRefused):
        return False
    return True


def submits(server, to=CUSTOMER):
    try:
        with server.submission(None) as client:
            client.ehlo()
            client.auth("PLAIN", lambda: f"\0{ALICE}\0{PASSWORD}")
            client.sendmail(ALICE, [to], mail(ALICE))
    except (smtplib.SMTPResponseException, smtplib.SMTPRecipientsRefused):
        return False
    return True


def logs_in(server, password=PASSWORD):
    with server.imap(None, tls=True) as client:
        try:
            client.login(ALICE, password)
        except imaplib.IMAP4.error:
            return False
    return True
