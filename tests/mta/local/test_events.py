"""The webhook events for mailboxes, ACLs, quota, sent mail and calendars, and quota warnings."""

import base64
import json

import pytest

from support import control
from support.patience import until
from support.receiver import Receiver
from support.sending import inbox, message, submit
from support.sieve import ALICE

KEY = b"a key that both know"
INVITATION = (
    "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nMETHOD:REQUEST\r\nBEGIN:VEVENT\r\nUID:one\r\n two@example.net\r\n"
    "SEQUENCE:3\r\nDTSTAMP:20261120T100000Z\r\nSUMMARY:Frühstück\r\nEND:VEVENT\r\nEND:VCALENDAR\r\n"
)


@pytest.fixture
def hooked(start, tmp_path):
    """Starts a server with one hook for these events: (the server, a function that waits for so many changes)."""
    receiver = Receiver(KEY)

    def changes(count):
        def all_of_them():
            return [one for _, body, _, _ in receiver.events if body["account"] == ALICE for one in body["changes"]]

        until(lambda: len(all_of_them()) >= count)
        return all_of_them()

    def start_with(events):
        (tmp_path / "key").write_bytes(KEY)
        (tmp_path / "hooks").write_text(f"one {receiver.url}/one {tmp_path}/key {events}\n")
        patient = {"webhook.connect_timeout": "1 min", "webhook.timeout": "1 min"}  # a retry repeats the event
        return start({"webhook.hooks": tmp_path / "hooks", **patient}), changes

    yield start_with
    receiver.close()
    assert receiver.faults == []


def test_mailbox_and_acl_events_have_the_names_of_their_time(hooked):
    server, changes = hooked("mailbox,acl")
    with server.imap() as client:
        client.create("Work/2026")
        client.rename("Work", "Job")
        client.setacl("Job", "bob@example.org", "lr")
        client.delete("Job/2026")
    created, child, renamed, acl, deleted = changes(11)[6:]
    assert (created["event"], created["mailbox"], child["mailbox"]) == ("mailbox-created", "Work", "Work/2026")
    assert renamed == {
        "event": "mailbox-renamed",
        "mailbox": "Job",
        "from": "Work",
        "mailbox_id": created["mailbox_id"],
    }
    assert (acl["mailbox"], acl["acl"]) == ("Job", [{"name": "bob@example.org", "negative": False, "rights": "lr"}])
    assert deleted == {"event": "mailbox-deleted", "mailbox": "Job/2026", "mailbox_id": child["mailbox_id"]}


def test_sent_and_quota_events(hooked):
    server, changes = hooked("sent,quota")
    server.ctl("user", "quota", ALICE, "1M", "10")
    submit(
        server,
        ["ZOE@example.net", "hidden@example.net"],
        message(fields="To: =?utf-8?q?Zo=C3=AB?= <zoe@example.net>\r\n"),
    )
    server.deliver(message())
    sent, quota = changes(2)
    assert sent["recipients"] == [
        {"address": "ZOE@example.net", "name": "Zoë"},
        {"address": "hidden@example.net", "name": None},
    ]
    assert (quota["messages"], quota["messages_limit"], quota["bytes_limit"]) == (1, 10, 1 << 20) and quota["bytes"]


def test_each_delivered_calendar_is_one_event(hooked):
    server, changes = hooked("calendar")
    encoded = base64.encodebytes(INVITATION.encode()).decode().replace("\n", "\r\n")
    parts = [
        f"Content-Type: text/calendar; charset=utf-8\r\n\r\n{INVITATION}",
        f"Content-Type: application/octet-stream; name=a.ICS\r\nContent-Transfer-Encoding: base64\r\n\r\n{encoded}",
        "Content-Type: text/calendar\r\n\r\n" + "BEGIN:VEVENT\r\n" * 70000,
    ]
    body = "".join(f"--b\r\n{part}\r\n" for part in parts) + "--b--\r\n"
    content = message(fields="Content-Type: multipart/mixed; boundary=b\r\n", body=body)
    with server.imap() as client:
        client.append("Sent", None, None, content)
    server.deliver(content, sender="ann@example.net")
    server.deliver(message(fields="Content-Type: text/calendar\r\n", body=INVITATION.replace("REQUEST", "CANCEL")))
    first, second = changes(2)
    assert first.items() >= {"method": "REQUEST", "ical_uid": "onetwo@example.net", "sequence": 3}.items()
    assert (first["sender"], first["dtstamp"], first["ical"]) == ("ann@example.net", "20261120T100000Z", INVITATION)
    assert second["method"] == "CANCEL"


def test_each_quota_threshold_warns_once_until_the_use_has_fallen(start):
    server = start({"quota_warning.thresholds": "50%, 100", "quota_warning.delay": "0 s"})
    server.ctl("user", "quota", ALICE, "0", "10")

    def warnings_after(deliveries):
        for _ in range(deliveries):
            server.deliver(message())
            until(lambda: not any(one["waiting"] for one in consumers() if one["name"] == "quota-warning"))
        return [one["Subject"] for one in inbox(server) if one["Auto-Submitted"]]

    def consumers():
        return json.loads(control.succeed(server.data, "GET", "/v1/consumers"))["consumers"]

    assert warnings_after(4) == []
    assert warnings_after(3) == ["Your mailbox is 50% full"]
    assert warnings_after(2)[1:] == ["Your mailbox is 100% full"]
    with server.imap() as client:
        client.select()
        client.store("1:*", "+FLAGS", "\\Deleted")
        client.expunge()
    assert warnings_after(5) == ["Your mailbox is 50% full"]


def test_a_changed_quota_is_compared_with_the_use_at_once(start):
    server = start({"quota_warning.thresholds": "80", "quota_warning.delay": "0 s"})
    for _ in range(8):
        server.deliver(message())

    def warnings_with(limit):
        server.settle().ctl("user", "quota", ALICE, "0", limit)
        return [one["Subject"] for one in inbox(server.settle()) if one["Auto-Submitted"]]

    assert warnings_with("10") == ["Your mailbox is 80% full"]
    assert len(warnings_with("100")) == 1
    assert warnings_with("10") == ["Your mailbox is 80% full", "Your mailbox is 90% full"]


def test_a_quota_warning_that_a_crash_prevents_arrives_once_after_the_restart(start):
    server = start({"quota_warning.thresholds": "50", "quota_warning.delay": "1 h"})
    server.ctl("user", "quota", ALICE, "0", "4")
    for _ in range(2):
        server.deliver(message())
    server.settings["quota_warning.delay"] = "0 s"
    for _ in range(2):
        server.kill()
        server.start()
        until(lambda: len(inbox(server)) > 2)
        server.settle()
        assert [one["Subject"] for one in inbox(server)[2:]] == ["Your mailbox is 50% full"]
