"""The recipes of the guide "Beside other software", and a server between clients on several loopback addresses."""

import contextlib
import email
import email.policy
import re
import smtplib

import yaml

from support.name_server import NameServer, txt
from support.on_demand import ROOT
from support.patience import TIME_FACTOR, until
from support.ruled import Ruled
from support.sending import QUICK_RETRIES, message, queued, sending_to
from support.smtp_peer import Remote

STRANGER, FORGER, INNER, GATEWAY, NETWORK = "127.0.0.9", "127.0.0.8", "127.0.0.10", "127.0.0.11", "127.0.0.12"
CAROL = "carol@example.net"
RECORDS = {
    "example.net": f"v=spf1 ip4:{STRANGER} -all",
    "mx.example.net": f"v=spf1 ip4:{STRANGER} -all",
    "_dmarc.example.net": "v=DMARC1; p=reject",
}
JUNK_RULE = "- {name: junk, stage: data, if: {header: X-Junk}, then: junk}"


def recipe(title, replacements):
    """The blocks of one section. `replacements` puts the test's addresses and ports in place of the examples."""
    guide = (ROOT / "docs/guides/neighbours.md").read_text()
    section = guide.split(f"\n## {title}\n")[1].split("\n## ")[0]
    for example, actual in replacements.items():
        assert example in section, example
        section = section.replace(example, str(actual))
    return re.findall(r"^```\w+\n(.*?)^```", section, re.M | re.S)


def settings_of(block):
    sections = yaml.load(block, yaml.BaseLoader)
    return {f"{section}.{key}": value for section, values in sections.items() for key, value in values.items()}


def received_from(address, helo="mx.example.net"):
    return f"Received: from {helo} (unknown [{address}])\r\n\tby gw.example.org with ESMTP; 4 Jan 2027 10:00 +0000\r\n"


def connect(port, source):
    return smtplib.SMTP("127.0.0.1", port, "mx.example.net", 60 * TIME_FACTOR, (source, 0))


def parsed(mail):
    return email.message_from_bytes(mail.content, policy=email.policy.default)


class Site(Ruled):
    """`outside` gets the mail that leaves."""

    outside: Remote

    def arrive(self, source, to, content=None, sender=CAROL, port=None):
        """The first refusal, or the last reply, for a client at `source`. `port` is that of another server."""
        client = connect(port or self.port("smtp"), source)
        return self.send(to, content or message(author=sender or CAROL), sender, "mx.example.net", client)

    def drain(self):
        until(lambda: not queued(self))
        self.settle()

    def kept(self, repository="quarantine"):
        return self.api("GET", f"/v1/repositories/{repository}/mails?limit=1000")["mails"]


@contextlib.contextmanager
def new_site(folder):
    """A server that is not yet started."""
    with NameServer([f"{name}. TXT {txt(text)}" for name, text in RECORDS.items()]) as names, Remote() as outside:
        with Site(folder, sending_to(outside, **QUICK_RETRIES, **names.settings()), JUNK_RULE) as site:
            site.outside = outside
            yield site
