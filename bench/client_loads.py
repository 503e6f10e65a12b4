"""What mail clients do, as scripts for bench/load."""

import json
import pathlib
import subprocess
from dataclasses import dataclass

from mail_text import MAIL_BYTES, Text
from support.server import BUILD

USERS = 50
CONNECTIONS = 16
FOLDER_MAILS = 250
POP3_MAILS = 20
READER = "user%u@example.org"
ANY_READER = "user%v@example.org"
# Deliveries go to other users, so that the readers' folders stay as they are.
RECIPIENT = "to%v@example.org"


@dataclass
class Load:
    name: str
    service: str
    script: list[str]
    operations: int = 1  # in one loop
    reconnects: bool = False
    connections: int = CONNECTIONS
    users: int = USERS


def run_load(load: Load, port: int, seconds: float, corpus: pathlib.Path) -> tuple[int, float]:
    """The number of operations, and that per second."""
    command = [BUILD / "bench/load", "--port", port, "--connections", load.connections, "--users", load.users]
    command += ["--seconds", seconds, "--warm-up", 0, "--text", corpus, "--drain"]
    command += ["--reconnect"] if load.reconnects else []
    script = "\n".join(load.script) + "\n"
    done = subprocess.run(list(map(str, command)), input=script, stdout=subprocess.PIPE, text=True, check=True)
    result = json.loads(done.stdout)
    if result["errors"]:
        raise RuntimeError(f"{load.name}, port {port}: {result['errors']} errors")
    return result["count"] * load.operations, result["per_second"] * load.operations


def step(expected: str, text: str = "", kind: str = "loop") -> str:
    return f"{kind}\t{expected}\t{text}" + (r"\r\n" if text else "")


def imap(command: str, kind: str = "loop") -> str:
    return step("a OK", f"a {command}", kind)


def in_folder(name: str, commands: list[str], folder: str = "read") -> Load:
    setup = [step("* OK", kind="setup"), imap(f"LOGIN {READER} holdfast", "setup"), imap(f"SELECT {folder}", "setup")]
    return Load(name, "imap", setup + [imap(command) for command in commands], len(commands))


def mixed(text: Text) -> Load:
    """The folder keeps its size: each loop appends one message and expunges one."""
    appended = text.mail("user@example.org").decode()
    escaped = appended.replace("\r\n", r"\r\n")
    any_mail = f"%r{FOLDER_MAILS};"
    commands = [
        "NOOP",
        "STATUS INBOX (MESSAGES UNSEEN UIDNEXT)",
        "FETCH 1:* (UID FLAGS)",
        f"FETCH {any_mail} (ENVELOPE BODYSTRUCTURE)",
        f"FETCH {any_mail} (BODY.PEEK[])",
        rf"STORE {any_mail} +FLAGS (\\Seen)",
        rf"APPEND mixed {{{len(appended)}+}}\r\n{escaped}",
        r"STORE 1 +FLAGS.SILENT (\\Deleted)",
        "EXPUNGE",
        "UID SEARCH UNSEEN",
    ]
    return in_folder("Mixed IMAP", commands, "mixed")


def append(text: Text) -> Load:
    mail = text.mail("user@example.org").decode()
    escaped = mail.replace("\r\n", r"\r\n")
    setup = [step("* OK", kind="setup"), imap("LOGIN to%u@example.org holdfast", "setup")]
    return Load("APPEND", "imap", [*setup, imap(rf"APPEND INBOX {{{len(mail)}+}}\r\n{escaped}")])


def delivery(service: str = "lmtp") -> Load:
    header = (
        r"Received: from a.example.net by mx.example.org with ESMTP id %n; 1 Mar 2024 12:00:00 +0000\r\n"
        r"From: Ann <ann@example.net>\r\nTo: <to@example.org>\r\nSubject: Report %n\r\n"
        r"Date: Fri, 1 Mar 2024 12:00:00 +0000\r\nMessage-ID: <%n@example.net>\r\n\r\n"
    )
    script = [
        step("220", kind="setup"),
        step("250", "LHLO bench" if service == "lmtp" else "EHLO a.example.net", "setup"),
        step("250", "MAIL FROM:<ann@example.net>"),
        step("250", f"RCPT TO:<{RECIPIENT}>"),
        step("354", "DATA"),
        step("250", f"{header}%w{MAIL_BYTES};."),
    ]
    return Load(service.upper(), service, script)


def loads(text: Text) -> list[Load]:
    fields = "BODY.PEEK[HEADER.FIELDS (From To Subject Date Message-ID)]"
    login = [step("* OK"), imap(f"LOGIN {ANY_READER} holdfast"), imap("SELECT read"), imap("LOGOUT")]
    pop3 = [step("+OK"), step("+OK", f"USER {ANY_READER}"), step("+OK", "PASS holdfast"), step(".", "UIDL")]
    pop3 += [*(step(".", f"RETR {number}") for number in range(1, POP3_MAILS + 1)), step("+OK", "QUIT")]
    return [
        in_folder("FETCH five header fields of a folder", [f"FETCH 1:* ({fields})"]),
        Load("Login, SELECT, logout", "imap", login, reconnects=True),
        Load(f"POP3 session of {POP3_MAILS} mails", "pop3", pop3, reconnects=True),
        in_folder("SEARCH BODY, frequent words", [f"SEARCH BODY {word}" for word in text.words[20:420:40]]),
        in_folder("SEARCH SUBJECT", [f"SEARCH SUBJECT {word}" for word in text.words[5:55:5]]),
        in_folder("FETCH one body", [f"FETCH %r{FOLDER_MAILS}; (BODY.PEEK[])"]),
        mixed(text),
        append(text),
        delivery(),
    ]
