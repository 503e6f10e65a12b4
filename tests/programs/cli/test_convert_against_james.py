"""The same mails pass through a real James and through the draft of its configuration."""

import collections
import contextlib
import dataclasses
import email
import email.policy
import imaplib
import json
import re
import smtplib
import subprocess

import pytest
from james_draft import PIPELINE, Draft

from support import old_servers
from support.james_server import HANDLERS, RECIPIENT_CHECK, James
from support.patience import until
from support.server import HOLDFASTCTL, PASSWORD
from support.smtp_peer import Remote

pytestmark = pytest.mark.full

USERS = ["alice", "bob", "boss", "carol", "closed", "dave", "erin", "frank", "grace"]
ALIASES = {"robert": "bob@example.org", "open": "closed@example.org"}
FORWARDS = {"away": "far@example.net", "lost": "x@forbidden.example"}
ALICE, STRANGER = "alice@example.org", "ann@example.net"
LINE = "A line of text that is long enough to make a large mail.\r\n"
TRUSTED, UNTRUSTED, LISTED = "127.0.0.2", "127.0.0.3", "127.0.1.7"


@dataclasses.dataclass
class Case:
    """`places` are mailboxes, recipients at a gateway, and repositories. A "!" marks a notice or a bounce."""

    places: str
    to: str = "bob"
    sender: str = STRANGER
    subject: str = "Hello"
    fields: str = ""
    client: str = UNTRUSTED
    lines: int = 1


CASES = [
    Case("bob/INBOX", fields="Bcc: x@example.net\r\nX-Internal: 1\r\n"),
    Case("bob/INBOX alice/INBOX", to="robert alice"),
    Case("", subject="Drop me"),
    Case("bob/INBOX", subject="drop me"),
    Case("", sender="Pest@example.net"),
    Case("bob/INBOX", sender="pest+other@example.net"),
    Case("", to="closed"),
    Case("closed/INBOX", to="open"),
    Case("bob/Lists.News", sender="news-12@OTHER.net"),
    Case("bob/INBOX", sender="News-12@other.net"),
    Case("bob/INBOX", sender="news-12@other.net", fields="X-Personal: 1\r\n"),
    Case("alice/INBOX", to="alice", subject="Urgent? Yes"),
    Case("alice/INBOX", to="alice", subject="Urgent! Yes"),
    Case("alice/INBOX", to="alice", subject="Urgent? No", fields="Precedence: bulk\r\n"),
    Case("bob/INBOX", fields="X-One: 1\r\n"),
    Case("bob/INBOX", fields="X-One: 1\r\nX-Two: 2\r\n"),
    Case("bob/INBOX", sender=""),
    Case("bob/INBOX", sender="p@partner.example"),
    Case("bob/INBOX [audit]", sender="a@audited.example"),
    Case("[bulk]", to="alice bob boss erin"),
    Case("[listed]", client=LISTED),
    Case("[large] !gateway/ann@example.net", lines=500),
    Case("[dlp-example_org]", sender=ALICE, subject="Secret"),
    Case("!alice/INBOX", "boss@example.org", ALICE, subject="Refuse"),
    Case("bob/INBOX !gateway/ann@example.net", subject="Receipt"),
    Case("bob/INBOX !boss/INBOX", subject="Alarm"),
    Case("bob/INBOX", lines=3),
    Case("bob/INBOX", lines=4),
    Case("gateway/resent@example.net", to="frank"),
    Case("grace/INBOX gateway/resent@example.net", to="grace"),
    Case("erin/INBOX", to="carol"),
    Case("dave/INBOX gateway/copy@example.net", to="dave"),
    Case("gateway/far@example.net", to="away"),
    Case("gateway/far@example.net", to="away", sender=ALICE),
    Case("", to="lost"),
    Case("", to="x@forbidden.example", sender=ALICE),
    Case(
        "gateway/x@example.net partner/y@partner.example bob/INBOX",
        "x@example.net y@partner.example bob",
        ALICE,
    ),
    Case(
        "gateway/x@example.net alice/Sent",
        "x@example.net",
        ALICE,
        fields="X-Keep: 1\r\n",
    ),
    Case("gateway/x@example.net", "x@example.net", "printer@example.org", client=TRUSTED),
    Case("gateway/Signed@example.net", "Signed@example.net", ALICE),
    Case("!alice/INBOX", "nobody@example.net", ALICE),
]
Copy = collections.namedtuple("Copy", "subject fields text flags")


def connect(port, client):
    return smtplib.SMTP("127.0.0.1", port, "client.example.net", source_address=(client, 0))


def content_of(number, case):
    header = f"From: {case.sender or STRANGER}\r\nTo: case-{number}-@example.org\r\nSubject: {case.subject}\r\n"
    header += f"Message-ID: <case-{number}-@example.net>\r\n{case.fields}"
    return header + "\r\n" + LINE * case.lines


def send_all(port, submission_port):
    for number, case in enumerate(CASES):
        with connect(submission_port if case.sender == ALICE else port, case.client) as client:
            if case.sender == ALICE:
                client.login(ALICE, PASSWORD)
            recipients = [to if "@" in to else f"{to}@example.org" for to in case.to.split()]
            assert not client.sendmail(case.sender, recipients, content_of(number, case))
    with connect(port, UNTRUSTED) as client:
        for refused in ("x@example.net", "unknown@example.org"):
            with pytest.raises(smtplib.SMTPRecipientsRefused):
                client.sendmail(STRANGER, [refused], "Subject: Refused\r\n\r\n")


def in_mailboxes(port):
    for user in USERS:
        with contextlib.ExitStack() as stack:
            # No LOGOUT, because James sometimes closes the connection before its BYE.
            client = imaplib.IMAP4("127.0.0.1", port)
            stack.callback(client.shutdown)
            client.login(f"{user}@example.org", PASSWORD)
            for line in client.list()[1]:
                folder = line.decode().rpartition(' "." ')[2].strip('"')
                status, [count] = client.select(f'"{folder}"', readonly=True)
                for number in range(1, int(count) + 1 if status == "OK" else 0):
                    flags = imaplib.ParseFlags(client.fetch(str(number), "FLAGS")[1][0])
                    content = client.fetch(str(number), "BODY.PEEK[]")[1][0][1]
                    yield f"{user}/{folder}", content, set(flags) - {b"\\Recent"}


def case_of(content):
    """James's reports may return nothing of the mail, so the failed recipient tells."""
    if token := re.search(rb"case-(\d+)-", content):
        return int(token[1])
    failed = re.search(rb"Final-Recipient: rfc822; ?(\S+)", content)
    assert failed, content
    return [case.to for case in CASES].index(failed[1].decode())


def observe(port, remotes, stored):
    """{(case, place): copy}, where a notice and a stored mail have no details."""
    mails = list(in_mailboxes(port))
    for name, remote in remotes.items():
        assert all(
            mail.sender == "boss@example.org" for mail in remote.mails if "resent@example.net" in mail.recipients
        )
        mails += [(f"{name}/{to}", mail.content, set()) for mail in remote.mails for to in mail.recipients]
    found = []
    for place, content, flags in mails + [(f"[{name}]", content, None) for name, content in stored()]:
        number = case_of(content)
        message = email.message_from_bytes(content, policy=email.policy.default)
        if not message.get("To", "").startswith("case-"):
            found.append(((number, f"!{place}"), None))
        elif flags is None:
            found.append(((number, place), None))
        else:
            fields = sorted(f"{name}: {value}" for name, value in message.items() if re.match("X-|Bcc", name))
            text = message.get_body().get_content().split()
            found.append(((number, place), Copy(message["Subject"], fields, text, flags)))
    assert len(dict(found)) == len(found), "a mail has come twice"
    return dict(found)


def outcome(port, remotes, stored):
    expected = {(number, place) for number, case in enumerate(CASES) for place in case.places.split()}
    try:
        until(lambda: observe(port, remotes, stored).keys() >= expected, seconds=20)
    finally:
        found = observe(port, remotes, stored)
        assert found.keys() == expected
    [signed] = [mail.content for mail in remotes["gateway"].mails if "Signed@example.net" in mail.recipients]
    signature = email.message_from_bytes(signed)["DKIM-Signature"]
    assert {"d=example.org", "s=james"} <= {"".join(tag.split()) for tag in signature.split(";")}
    for remote in remotes.values():
        remote.mails.clear()
    return found


def stored_in_james(james):
    for repository in json.loads(james.admin("GET", "/mailRepositories")):
        name = repository["repository"].removeprefix("var/mail/").strip("/").replace("/", "-").replace(".", "_")
        path = f"/mailRepositories/{repository['path']}/mails"
        for key in json.loads(james.admin("GET", path)):
            yield name, james.admin("GET", f"{path}/{key}", accept="message/rfc822")


def stored_here(server):
    for repository in server.ctl_json("repository", "list")["repositories"]:
        for mail in server.ctl_json("repository", "list", repository["name"])["mails"]:
            yield (
                repository["name"],
                server.ctl("repository", "download", repository["name"], mail["id"]).stdout.encode(),
            )


def james_files(james):
    more = (
        f"<auth><announce>always</announce></auth><authorizedAddresses>{TRUSTED}/32</authorizedAddresses>"
        "<verifyIdentity>true</verifyIdentity>" + HANDLERS.format(RECIPIENT_CHECK, "smtpserver")
    )
    return james.listeners("smtpserver", ["smtp"], more) | {"mailetcontainer.xml": PIPELINE.read_text()}


def test_the_pipeline_has_all_that_is_translated():
    names = subprocess.run([HOLDFASTCTL, "convert", "mailets"], capture_output=True, text=True, check=True).stdout
    used = re.findall(r'(?:class|match)="(?:[\w.]+\.)?(\w+)', PIPELINE.read_text())
    # The James that runs here lacks these extensions, so test_convert_james_3_9.py tests them.
    extensions = {"GlobalRateLimit", "PerRecipientRateLimit", "PerSenderRateLimit", "RspamdScanner"}
    assert set(names.split()) - set(used) == extensions


def test_the_draft_does_what_james_does(tmp_path, monkeypatch):
    key = subprocess.run(["openssl", "genrsa", "2048"], capture_output=True, text=True, check=True).stdout
    with Remote() as gateway, Remote() as partner:
        remotes = {"gateway": gateway, "partner": partner}
        gateway.replies["nobody@example.net"] = "550 5.1.1 Unknown"
        for name, value in {
            "GATEWAY": gateway.address,
            "PARTNER": partner.address,
            "DKIM_KEY": key,
        }.items():
            monkeypatch.setenv(name, value)
        with old_servers.running(James, more_files=james_files) as james:
            for user in USERS:
                james.add_user(f"{user}@example.org")
            for name, target in (ALIASES | FORWARDS).items():
                james.admin("POST", f"/mappings/address/{name}@example.org/targets/{target}")
            send_all(james.port("smtp"), james.port("smtp"))
            there = outcome(james.port("imap"), remotes, lambda: stored_in_james(james))
            draft = Draft(james.folder / "conf", tmp_path / "draft", environment={})
            assert not [finding for finding in draft.findings("left") if "defers" in finding or "left out" in finding]
            with draft.server(tmp_path / "server") as server:
                server.start().ctl("user", "import-james", james.url)
                server.ctl("dkim", "import-all", draft.folder / "dkim")
                server.ctl("dkim", "activate", "example.org", "james", "--force")
                for user in USERS:
                    server.ctl("user", "password", f"{user}@example.org", text=PASSWORD)
                send_all(server.port("smtp"), server.port("submission"))
                here = outcome(server.port("imap"), remotes, lambda: stored_here(server))
    differences = {
        (place, part): (getattr(copy, part), getattr(here[number, place], part))
        for (number, place), copy in there.items()
        for part in (Copy._fields if copy else [])
        if getattr(copy, part) != getattr(here[number, place], part)
    }
    added = ['X-Alice: say "yes"', "X-Ours: yes"]
    # The guide lists these as intended.
    assert differences == {
        ("alice/Sent", "fields"): (
            ['X-Alice: say "yes"', "X-Keep: 1", "X-Ours: yes"],
            ["X-Keep: 1"],
        ),
        ("alice/Sent", "flags"): (set(), {b"\\Seen"}),
        ("gateway/far@example.net", "fields"): (sorted(added * 2), added),
        ("erin/INBOX", "text"): ([], LINE.split()),
        ("gateway/copy@example.net", "text"): ([], LINE.split()),
    }
