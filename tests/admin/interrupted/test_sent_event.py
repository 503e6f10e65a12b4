"""Wherever a submission stops, mail that is stored has its webhook event `sent`."""

import contextlib
import smtplib

import pytest

from admin.interrupted.faults import CLIENTS, Access, Fault, FaultyServer, Kind, Request
from support.patience import until
from support.receiver import Receiver

pytestmark = pytest.mark.embedded("the faults are put into the embedded engine")

ALICE, BOB = "alice@example.org", "bob@example.org"


def test_no_mail_is_stored_without_its_event(tmp_path):
    with contextlib.closing(Receiver(b"key")) as receiver, FaultyServer(tmp_path, {}) as server:
        (tmp_path / "key").write_text("key\n")
        (tmp_path / "hooks").write_text(f"one {receiver.url}/one {tmp_path}/key sent\n")
        server.settings |= {"webhook.hooks": tmp_path / "hooks", "outbound.enabled": "yes"}
        server.start().add_domain("example.org")
        server.add_user(ALICE)
        server.add_user(BOB)

        def submit(name, fault):
            """Whether the mail is stored."""
            before = server.folders(BOB)["INBOX"]["messages"]
            with server.submission(ALICE) as client, server.failing(fault, CLIENTS):
                with contextlib.suppress(smtplib.SMTPDataError):
                    client.sendmail(ALICE, f"bob+{name}@example.org", f"From: {ALICE}\r\nSubject: {name}\r\n\r\n")
                requests = server.requests()
            server.settle()
            return server.folders(BOB)["INBOX"]["messages"] > before, requests

        submit("warm", Fault())
        writes = [caller for access, caller in submit("count", Fault())[1] if access == Access.ROW_WRITE]
        assert len(writes) >= 2
        for number, caller in enumerate(writes):
            # The outage begins just after this write, as a crash would.
            request = Request(caller, writes[: number + 1].count(caller))
            if submit(number, Fault(Kind.UNCERTAIN_APPLIED, request, stays_down=True))[0]:
                until(lambda number=number: f"bob+{number}@" in str(receiver.events))
            assert server.has_failed
