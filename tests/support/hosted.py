"""Stand-ins for hosted IMAP services, on loopback. They follow the services' documents and their users' bug reports,
and refuse any command that an import has no reason to send."""

import base64
import collections
import contextlib
import dataclasses
import itertools
import re
import socket
import socketserver
import ssl
import threading
import time

from support.server import PASSWORD

MASTER = "master"
_ids = itertools.count(1_600_000_000_000_000_000)


@dataclasses.dataclass(eq=False)
class Mail:
    subject: str
    flags: str = ""
    seconds: int = 0
    size: int = 0
    header: str = "From: sender@example.net"
    id: int = dataclasses.field(default_factory=lambda: next(_ids))

    @property
    def content(self):
        return f"{self.header}\r\nSubject: {self.subject}\r\n\r\n".encode() + b"Some words.\r\n" * (self.size // 13)

    @property
    def date(self):
        return time.strftime("%d-%b-%Y %H:%M:%S +0000", time.gmtime(self.seconds or 1_700_000_000 + self.id % 10**7))


def letters(name, count, **more):
    return [Mail(f"{name} {number}", **more) for number in range(count)]


def placeholder(uid):
    subject = f"Retrieval using the IMAP4 protocol failed for the following message:\r\n {uid}"
    return Mail(subject, header="From: Microsoft Exchange Server", seconds=1_600_000_000)


class Folder:
    def __init__(self, mails=(), attributes=""):
        self.attributes, self.mails, self.next_uid = attributes, {}, 1
        self.unlisted = set()  # EXISTS counts these UIDs, but no command returns them
        self.add(*mails)

    def add(self, *mails):
        for mail in mails:
            self.mails[self.next_uid] = mail
            self.next_uid += 1

    def remove(self, mail):
        self.mails = {uid: one for uid, one in self.mails.items() if one is not mail}


def tls_context(folder):
    """For a server, from the files of certificates.make()."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "certificate.pem", folder / "key.pem")
    return context


class Reply(Exception):
    """Ends a command with this status. One that begins with "* BYE" also ends the connection."""


class Session(socketserver.StreamRequestHandler):
    user = token = name = None
    is_uid_only = False

    def setup(self):
        self.service = self.server.service
        self.request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self.service.tls:
            self.request = self.service.tls.wrap_socket(self.request, server_side=True)
        super().setup()

    def handle(self):
        service = self.service
        with contextlib.suppress(OSError):
            time.sleep(2 * service.latency)
            self.wfile.write(f"* OK {service.greeting}\r\n".encode())
            for line in self.rfile:
                tag, _, command = line.decode().strip().partition(" ")
                self.out = []
                try:
                    status = self.answer(command) or "OK Done"
                except Reply as reply:
                    status = str(reply)
                ends = status.startswith("* BYE")
                time.sleep(service.latency)
                self.wfile.write(b"".join(self.out) + (status if ends else f"{tag} {status}").encode() + b"\r\n")
                if ends:
                    return

    def say(self, text):
        self.out.append(f"* {text}\r\n".encode())

    def answer(self, command):
        verb, rest = re.match(r"((?:UID )?\S*) ?(.*)", command).groups()
        if verb == "CAPABILITY":
            return self.say(f"CAPABILITY IMAP4rev1 SASL-IR AUTH=PLAIN AUTH=XOAUTH2 {self.service.capabilities}".strip())
        if verb == "LOGOUT":
            return self.say("BYE Logging out")
        if verb == "AUTHENTICATE":
            return self.log_in(*rest.split())
        method = getattr(self, "do_" + verb.lower().replace(" ", "_"), None)
        if not self.user or not method:
            return "BAD Command unknown or not allowed now"
        self.service.check(self, command)
        self.service.before(self, command)
        return method(rest)

    def log_in(self, mechanism, response):
        text = base64.b64decode(response).decode()
        if mechanism == "PLAIN":
            act_as, name, password = text.split("\0")
            user, is_right = (act_as or name, password == PASSWORD and (not act_as or name == MASTER))
        else:
            user, self.token = re.fullmatch("user=(.*)\1auth=Bearer (.*)\1\1", text).groups()
            is_right = self.service.tokens.is_valid(self.token, user)
        self.service.logins[user] += 1
        if not is_right or user not in self.service.users:
            return "NO [AUTHENTICATIONFAILED] Invalid credentials (Failure)"
        self.service.check_login(user)
        self.user = user
        return None

    @property
    def folders(self):
        return self.service.users[self.user]

    def visible(self, name):
        uids = list(self.folders[name].mails)
        return uids[-self.service.window :] if self.service.window and not self.is_uid_only else uids

    def do_enable(self, rest):
        self.is_uid_only = rest == "UIDONLY" and "UIDONLY" in self.service.capabilities and not self.name
        self.say("ENABLED UIDONLY" if self.is_uid_only else "ENABLED")

    def do_list(self, _, word="LIST"):
        for name, folder in self.folders.items():
            self.say(f'{word} ({folder.attributes}) "/" "{name}"')

    def do_lsub(self, rest):
        self.do_list(rest, "LSUB")

    def named(self, rest):
        name = rest.split('"')[1]
        if name not in self.folders or "Noselect" in self.folders[name].attributes:
            raise Reply("NO [NONEXISTENT] Unknown Mailbox")
        return name

    def do_status(self, rest):
        self.say(f'STATUS "{self.named(rest)}" (MESSAGES {len(self.visible(self.named(rest)))})')

    def do_examine(self, rest):
        self.name = self.named(rest)
        self.say(f"{len(self.visible(self.name))} EXISTS")
        self.say("OK [UIDVALIDITY 7] Valid")
        self.say(f"OK [UIDNEXT {self.folders[self.name].next_uid}] Next")

    def chosen(self, text):
        """The UIDs that the command processes, and its status (RFC 9738)."""
        wanted = set()
        for part in text.split(","):
            ends = [self.folders[self.name].next_uid if end == "*" else int(end) for end in part.split(":")]
            wanted.update(range(min(ends), max(ends) + 1))
        wanted -= self.folders[self.name].unlisted
        uids, limit = ([uid for uid in self.visible(self.name) if uid in wanted], self.service.limit)
        if not limit or len(uids) <= limit:
            return uids, None
        return uids[-limit:], f"OK [MESSAGELIMIT {limit} {uids[-limit]}] Partly done"

    def do_uid_search(self, rest):
        uids, status = self.chosen("1:*" if rest == "ALL" else rest.removeprefix("UID "))
        self.say("SEARCH" + "".join(f" {uid}" for uid in uids))
        return status

    def do_uid_fetch(self, rest):
        text, _, items = rest.partition(" ")
        if "X-GM-" in items and "X-GM-EXT-1" not in self.service.capabilities:
            return "BAD Unknown item"
        uids, status = self.chosen(text)
        numbers = {uid: number for number, uid in enumerate(self.visible(self.name), 1)}
        for uid in uids:
            data = b" ".join(self.item(item, self.folders[self.name].mails[uid]) for item in items[1:-1].split()[1:])
            start = b"%d UIDFETCH (" % uid if self.is_uid_only else b"%d FETCH (UID %d " % (numbers[uid], uid)
            self.out.append(b"* " + start + data + b")\r\n")
        return status

    def item(self, name, mail):
        if name.startswith("BODY.PEEK[]"):
            self.service.check_download(self, mail)
            if name.endswith("<0.1>"):
                return b"BODY[]<0> {1}\r\n" + mail.content[:1]
            self.service.downloads[mail] += 1
            return b"BODY[] {%d}\r\n%s" % (len(mail.content), mail.content)
        if name == "X-GM-LABELS":
            return f"{name} ({' '.join(self.service.labels(self, mail))})".encode()
        values = {"FLAGS": f"({mail.flags})", "INTERNALDATE": f'"{mail.date}"', "X-GM-MSGID": mail.id}
        return f"{name} {len(mail.content) if name == 'RFC822.SIZE' else values[name]}".encode()


class Service:
    """`users` maps each name to its folders. Each user's password, and the master's, is PASSWORD."""

    greeting, capabilities = "Ready", ""
    limit = window = 0

    def __init__(self, users, tokens=None, latency=0.0, certificates=None):
        self.tls = certificates and tls_context(certificates)
        self.users, self.tokens, self.latency = users, tokens, latency
        self.downloads, self.logins = collections.Counter(), collections.Counter()
        self.unavailable = set()  # of mails
        self.before = lambda session, command: None  # may change the folders, or raise Reply
        self.listener = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Session, bind_and_activate=False)
        self.listener.request_queue_size = 128
        self.listener.server_bind()
        self.listener.server_activate()
        self.listener.daemon_threads, self.listener.service = True, self
        self.port = self.listener.server_address[1]

    def __enter__(self):
        threading.Thread(target=self.listener.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.listener.shutdown()
        self.listener.server_close()

    def check_login(self, user):
        pass

    def check(self, session, command):
        pass

    def check_download(self, session, mail):
        if mail in self.unavailable:
            raise Reply("NO [UNAVAILABLE] UID FETCH Server error - Please try again later")


class Yahoo(Service):
    """Without UIDONLY, even EXISTS and STATUS count only the newest messages. The real numbers are 1,000 and 10,000."""

    limit, window = 60, 100
    capabilities = f"ENABLE UIDONLY MESSAGELIMIT={limit}"


class Exchange(Service):
    greeting = "The Microsoft Exchange IMAP4 service is ready."
    not_connected = 0  # for this many further sessions

    def check(self, session, command):
        if session.token and not self.tokens.is_valid(session.token, session.user):
            raise Reply("* BYE Session invalidated - AccessTokenExpired")
        if not hasattr(session, "is_connected"):
            session.is_connected = self.not_connected == 0
            self.not_connected -= not session.is_connected
        if not session.is_connected:
            raise Reply("BAD User is authenticated but not connected.")


class Gmail(Service):
    greeting, capabilities = "Gimap ready for requests", "X-GM-EXT-1"
    OVER = "Account exceeded command or bandwidth limits."

    def __init__(self, *arguments, **more):
        super().__init__(*arguments, **more)
        self.allowance = {}  # by user: how many more messages can be downloaded today

    def labels(self, session, mail):
        names = {"[Gmail]/Important": r'"\\Important"', "[Gmail]/Starred": r"\Starred", "INBOX": r'"\\Inbox"'}
        for name, folder in session.folders.items():
            if name != session.name and "\\All" not in folder.attributes and mail in folder.mails.values():
                yield names.get(name, f'"{name}"')

    def check_login(self, user):
        if self.allowance.get(user) == 0:
            raise Reply(f"NO [ALERT] {self.OVER} (Failure)")

    def check_download(self, session, mail):
        super().check_download(session, mail)
        if self.allowance.get(session.user) == 0:
            raise Reply(f"* BYE [OVERQUOTA] {self.OVER}")
        if session.user in self.allowance:
            self.allowance[session.user] -= 1


def gmail_folders(inbox=(), sent=(), archived=(), important=(), starred=(), trash=(), **labels):
    """All Mail has everything but the trash."""
    everything = dict.fromkeys(itertools.chain(inbox, sent, archived, *labels.values()))
    return {
        "INBOX": Folder(inbox),
        "[Gmail]": Folder(attributes=r"\Noselect"),
        "[Gmail]/All Mail": Folder(everything, r"\All"),
        "[Gmail]/Important": Folder(important, r"\Important"),
        "[Gmail]/Sent Mail": Folder(sent, r"\Sent"),
        "[Gmail]/Starred": Folder(starred, r"\Flagged"),
        "[Gmail]/Trash": Folder(trash, r"\Trash"),
    } | {name: Folder(mails) for name, mails in labels.items()}


def stored(server, user):
    """The subjects in each folder that has mail, with their flags."""
    found = {}
    with server.imap(user) as client:
        for path, folder in server.folders(user).items():
            if folder["messages"]:
                client.select(f'"{path}"', readonly=True)
                parts = client.fetch("1:*", "(FLAGS BODY.PEEK[HEADER.FIELDS (SUBJECT)])")[1]
                pairs = [part for part in parts if isinstance(part, tuple)]
                found[path] = sorted((text.decode().partition(":")[2].strip(), _flags(line)) for line, text in pairs)
    return found


def _flags(line):
    return " ".join(sorted(set(re.search(rb"FLAGS \((.*?)\)", line)[1].decode().split()) - {r"\Recent"}))


def subjects(server, user):
    return {path: [subject for subject, _ in mails] for path, mails in stored(server, user).items()}


def named(*mails):
    return sorted(mail.subject for mail in mails)
