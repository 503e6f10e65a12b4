"""Puts a random marker into each field of some mail and into each secret, and looks for them in all that is stored."""

import base64
import hashlib
import io
import os
import re
import subprocess

from jobs.backup import reader
from support import control, totp
from support.backups import ALICE, BOB, noise
from support.jmap import Jmap
from support.on_demand import ROOT, built
from support.sending import queued, submit
from support.sieve import put_script

RULES = "- {name: hold, stage: data, if: {body: doubtful}, then: {store: quarantine}}"
PLAIN_ENVELOPE = b"\x89HFSEAL\x01\x00"
FIELDS = ("author", "recipient", "subject", "id", "reference", "list", "file", "body")


def settings(folder):
    """Without compression, unencrypted content would show its markers. Port 1 keeps mail in the queue."""
    (folder / "rules.yaml").write_text(RULES)
    return {
        "rules.file": folder / "rules.yaml",
        "content.compression": "none",
        "outbound.enabled": "yes",
        "outbound.relay": "127.0.0.1:1",
        "outbound.hold": "yes",
    }


class Marked:
    """`markers` has the bytes that must not be stored, by what they are."""

    def __init__(self, server):
        self.markers = {}
        self.delivered = [self.mail("small"), self.mail("large", noise("", 600_000).partition(b"\r\n\r\n")[2])]
        for content in self.delivered:
            server.deliver(content)
        with server.imap() as client:
            assert client.append("INBOX", r"(\Deleted)", None, self.mail("deleted"))[0] == "OK"
            client.select()
            assert client.expunge()[0] == "OK" and client.sort("(SUBJECT)", "UTF-8", "ALL")[0] == "OK"
        with server.smtp() as client:
            client.sendmail(self.word("envelope sender") + "@example.net", BOB, self.mail("held", b"doubtful\r\n"))
        self.queue_id = submit(server, self.word("queued to") + "@example.net", self.mail("queued", author=ALICE))
        self.script = f"keep; # {self.word('script')}\r\n"
        put_script(server, self.script)
        self.upload = Jmap(server, ALICE).upload(self.word("upload").encode())["blobId"]
        self.add_secrets(server)
        self.assert_readable(server)
        for name, content in zip(("small", "large"), self.delivered, strict=True):
            self.markers[f"digest of {name}"] = hashlib.sha256(self.fetched[content]).digest()

    def word(self, what):
        word = "m" + os.urandom(12).hex()
        self.markers[what] = word.encode()
        return word

    def mail(self, name, more=b"", author=None):
        words = {field: self.word(f"{field} of {name}") for field in FIELDS}
        header = (
            f"From: {author or words['author'] + '@example.net'}\r\nTo: {words['recipient']}@example.net\r\n"
            f"Subject: {words['subject']}\r\nMessage-ID: <{words['id']}@example.net>\r\n"
            f"References: <{words['reference']}@example.net>\r\nList-Id: <{words['list']}.example.net>\r\n"
            f"Content-Type: text/plain; name={words['file']}\r\n\r\n{words['body']}\r\n"
        )
        return header.encode() + more

    def add_secrets(self, server):
        offer = server.ctl_json("totp", "offer", BOB)
        server.ctl("totp", "enable", BOB, "--", offer["key"], totp.code(offer["secret"]))
        self.markers["second factor"] = base64.b32decode(offer["secret"] + "=" * (-len(offer["secret"]) % 8))
        server.ctl("dkim", "generate", "example.org", "--algorithm", "ed25519", "--selector", "marked")
        self.dkim = server.ctl("dkim", "export", "example.org", "marked").stdout
        self.markers["DKIM key"] = self.dkim.splitlines()[1].encode()
        source = {"host": "127.0.0.1", "port": 1, "security": "clear", "user": "old"}
        control.succeed(
            server.data, "POST", f"/v1/users/{BOB}/imports", source | {"password": self.word("import password")}
        )

    def assert_readable(self, server):
        with server.imap() as client:
            client.select()
            stored = [item[1] for item in client.fetch("1:2", "(BODY.PEEK[])")[1] if isinstance(item, tuple)]
            self.fetched = dict(zip(self.delivered, stored, strict=True))
            assert all(whole.endswith(content) for content, whole in self.fetched.items())
            assert client.fetch("2", "(BODY.PEEK[]<400000.100>)")[1][0][1] == stored[1][400_000:400_100]
            assert self.markers["subject of small"] in client.fetch("1", "ENVELOPE")[1][0]
            assert client.search(None, "BODY", self.markers["body of large"].decode())[1] == [b"2"]
        assert self.markers["subject of deleted"].decode() in server.ctl("vault", "list", ALICE).stdout
        assert self.markers["subject of held"].decode() in server.ctl("repository", "list", "quarantine").stdout
        assert self.markers["queued to"].decode() in str(queued(server))
        assert server.ctl("dkim", "export", "example.org", "marked").stdout == self.dkim

    def visible_in(self, stored):
        """The names of the markers that these bytes have, as they are, in hexadecimal or in an envelope."""
        for found in re.finditer(re.escape(PLAIN_ENVELOPE), stored):
            stored += opened(stored[found.start() :])
        return {name for name, marker in self.markers.items() if marker in stored or marker.hex().encode() in stored}


def opened(envelope):
    """A store may have cut the envelope, or compressed it again."""
    try:
        return reader.Backup(".").unseal(io.BytesIO(envelope))
    except (AssertionError, ValueError):
        return b""


def files(*folders):
    paths = [os.path.join(parent, name) for top in folders for parent, _, names in os.walk(top) for name in names]
    return b"".join(open(path, "rb").read() for path in paths if os.path.isfile(path))


def embedded_rows(server):
    """The rows of a stopped server in hexadecimal, as RocksDB has them after decompression."""
    sources = "".join(path.read_text() for path in (ROOT / "src/storage/schema").glob("*.c"))
    tables = re.findall(r'const struct table \w+ = \{\s+\.name = "(\w+)"', sources)
    return b"".join(embedded_table(server, table) for table in tables)


def embedded_table(server, table):
    return subprocess.check_output([built("tests/storage/damage/rocksdb_rows"), server.data / "rows", table, "dump"])
