"""Replays requests whose replies were recorded from Apache James 3.8.1."""

import json
import pathlib

from support.webadmin import WebAdmin

CORPUS = pathlib.Path(__file__).parents[2] / "corpora/james/webadmin.jsonl"
# Holdfast creates these with the user. James creates its own at the first login.
STANDARD = [{"mailboxName": name} for name in ("INBOX", "Archive", "Drafts", "Junk", "Sent", "Trash")]


def test_the_recorded_replies_of_james(bare_server):
    bare_server.settings = {
        "admin.listen": f"127.0.0.1:{bare_server.port('admin')}",
        "outbound.enabled": "yes",
        "outbound.hold": "yes",
    }
    james = WebAdmin.of(bare_server.start())
    cases = [json.loads(line) for line in CORPUS.read_text().splitlines()]
    assert len(cases) == 70
    task = ""
    for case in cases:
        status, reply = james.call(case["method"], case["path"].replace("{taskId}", task), case.get("body"))
        assert status == case["status"], (case, reply)
        task = reply["taskId"] if status == 201 else task
        if case["path"].endswith("/mailboxes"):
            assert all(mailbox.pop("mailboxId") for mailbox in reply)
            reply = [mailbox for mailbox in reply if mailbox not in STANDARD]
        if isinstance(case.get("json"), dict):
            reply = {name: reply[name] for name in case["json"]}
        assert "json" not in case or reply == case["json"], case
