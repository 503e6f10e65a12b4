"""The guard against collecting too many orphans, and the health of the file content store."""

import hashlib
import json
import smtplib

import pytest

from support import control
from support.findings import QUICK_PROBES, findings, old_blob_id, run_task, wait_for_finding, wait_until_healthy
from support.server import Server


@pytest.fixture
def filed(tmp_path):
    with Server(tmp_path, {"content.store": "file", "search.index": "none", **QUICK_PROBES}) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        server.deliver("Subject: kept\r\n\r\nkept\r\n")
        yield server


def given_orphans(server, count):
    for _ in range(count):
        blob = old_blob_id()
        folder = server.data / "content" / blob.hex[30:] / blob.hex[28:30]
        folder.mkdir(parents=True, exist_ok=True)
        (folder / str(blob)).write_bytes(b"holdblob" + hashlib.sha256(b"").digest())


def test_up_to_a_hundred_orphans_are_collected(filed):
    given_orphans(filed, 100)
    counts = run_task(filed, "tidy")["counts"]
    assert (counts["blobs"], counts["orphaned"], counts["left"]) == (101, 100, 100)
    assert findings(filed) == []


def test_more_orphans_are_kept_until_the_operator_forces_collection(filed):
    given_orphans(filed, 101)
    assert filed.ctl("blobs", "tidy", check=False).returncode == filed.ctl("gc", check=False).returncode == 1
    report = filed.ctl_json("blobs", "tidy", check=False)
    assert (report["orphaned"], report["left"]) == (101, 0) and "10%" in report["refused"]
    task = run_task(filed, "tidy")
    assert task["counts"]["left"] == 0 and "no orphans were collected" in task["findings"][-1]
    filed.restart()
    wait_for_finding(filed, "101 of 102 objects")
    assert run_task(filed, "tidy-force")["counts"]["left"] == 101
    wait_until_healthy(filed)


def cursor(phase, age_s=0):
    """The cursor that the server would have made for this phase."""
    return "?after=" + control.audit_cursor(f"00000000-0000-7000-8000-000000000000.102.1.0.101.0.0.{phase}.", age_s)


def test_only_a_fresh_cursor_of_a_collection_leads_past_the_guard(filed):
    given_orphans(filed, 101)
    assert control.get(filed.data, f"/v1/blobs{cursor(1)}")["next"] is None
    for after in cursor(1), cursor(1).replace(".0.0.1.", ".0.0.2."), cursor(2)[:-37], cursor(2, age_s=1800):
        status, text = control.request(filed.data, "POST", f"/v1/blobs/tidy{after}")
        assert status == 422 and "previous response" in text
    assert filed.ctl_json("blobs", "audit")["waiting"] == 0

    # The second pass of a collection continues from its own cursor, which an audit refuses.
    assert control.request(filed.data, "GET", f"/v1/blobs{cursor(2)}")[0] == 422
    assert json.loads(control.succeed(filed.data, "POST", f"/v1/blobs/tidy{cursor(2)}"))["left"] == 101


@pytest.mark.full
def test_many_orphans_are_collected_if_they_are_a_small_share(filed):
    with filed.imap() as client:
        for number in range(910):
            client.append("INBOX", None, None, b"Subject: %d\r\n\r\n" % number)
    given_orphans(filed, 101)
    report = filed.ctl_json("blobs", "tidy")
    assert (report["blobs"], report["left"]) == (1012, 101)


def test_a_content_folder_that_is_gone_is_a_finding(filed):
    folder, aside = filed.data / "content", filed.data / "aside"
    folder.rename(aside)
    wait_for_finding(filed, "folder of content files")
    with pytest.raises(smtplib.SMTPDataError):
        filed.deliver("Subject: refused\r\n\r\n")
    filed.ctl("ready")
    aside.rename(folder)
    wait_until_healthy(filed)
