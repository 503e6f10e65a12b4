"""The same requests go to a real James and to Holdfast."""

import imaplib

import pytest
from james_archive import entries_of

from support import old_servers
from support.james_server import James
from support.server import PASSWORD
from support.webadmin import WebAdmin

pytestmark = pytest.mark.full

ALICE = "alice@example.org"
QUOTA_STEPS = [("GET", None), ("PUT", 2000), ("GET", None), ("PUT", -1), ("PUT", b"1 KB"), ("PUT", 0), ("GET", None)]
REQUESTS = [
    *(
        (method, f"/sieve/quota/{owner}", body)
        for owner in ("default", f"users/{ALICE}")
        for method, body in [*QUOTA_STEPS, ("PUT", 2**40), ("GET", None), *[("DELETE", None)] * 2, ("GET", None)]
    ),
    *((method, "/sieve/quota/users/nobody@example.org", body) for method, body in QUOTA_STEPS[:2]),
    ("POST", "/users/nobody@example.org/mailboxes?task=export", None),
    *(("POST", f"/events/deadLetter?action=reDeliver&limit={limit}", None) for limit in (-1, "x")),
]


def observe(admin, separator, folder):
    admin.content_type = "application/json"
    admin.do("PUT", f"/users/{ALICE}", {"password": PASSWORD})
    replies = [admin.call(*request) for request in REQUESTS]
    replies = [(status, reply["type"] if status >= 400 else reply) for status, reply in replies]

    with imaplib.IMAP4("127.0.0.1", admin.server.port("imap")) as client:
        client.login(ALICE, PASSWORD)
        client.create(f"Work{separator}B&APw-ro")
        for name, flags in (f"Work{separator}B&APw-ro", r"(\Seen \Draft $Own)"), ("INBOX", None), ("INBOX", "(a)"):
            assert client.append(name, flags, '"02-Jan-2020 03:04:05 +0100"', b"Subject: a\r\n\r\nb\r\n")[0] == "OK"
    tasks = f"/users/{ALICE}/mailboxes?task=export", *(f"/events/deadLetter?action=reDeliver&limit={n}" for n in (0, 3))
    reports = [admin.task("POST", path)["additionalInformation"] for path in tasks]

    # Each server has standard folders of its own.
    [path] = folder.glob(f"mailbox-backup-{ALICE}-*.zip")
    entries = [entry for entry in entries_of(path) if entry.get("name", "Work").startswith(("INBOX", "Work"))]
    return replies, sorted(entries, key=lambda one: (one.get("name") or one["folder"], one.get("uid", 0))), reports


def test_replies_reports_and_archives_agree(bare_server, tmp_path):
    with old_servers.running(James) as james:
        *theirs, their_reports = observe(WebAdmin(james), ".", james.folder / "var/blobExporting")

    listen = f"127.0.0.1:{bare_server.port('admin')}"
    bare_server.settings |= {"admin.listen": listen, "export.directory": tmp_path, "domains": "example.org"}
    *ours, our_reports = observe(WebAdmin.of(bare_server.start()), "/", tmp_path)
    assert ours[0] == theirs[0] and ours[1] == theirs[1] and len(ours[1]) == 6
    for our, their in zip(our_reports, their_reports, strict=True):
        assert our.pop("timestamp") and their.pop("timestamp")
        assert {name: our.get(name) for name in their} == their
