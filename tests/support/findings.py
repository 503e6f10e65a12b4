"""Waits for health findings, and makes ids of content that is old enough to be collected."""

import time
import uuid

from support import control
from support.patience import until

QUICK_PROBES = {"health.probe_interval": "200 ms"}


def findings(server):
    return control.get(server.data, "/v1/health")["findings"]


def wait_for_finding(server, words):
    until(lambda: any(words in finding for finding in findings(server)), 60)


def wait_until_healthy(server):
    until(lambda: not findings(server), 60, shows=lambda: findings(server))


def old_blob_id():
    """A version 7 UUID from a month ago."""
    milliseconds = int((time.time() - 30 * 86400) * 1000)
    return uuid.UUID(bytes=milliseconds.to_bytes(6, "big") + b"\x70" + uuid.uuid4().bytes[7:])


def run_task(server, *arguments):
    """The task, which may report a loss or a refusal, but no failure."""
    task = server.ctl_json("task", "await", server.ctl_json("task", "submit", *arguments)["id"], check=False)
    assert task["state"] == "done" and not task["counts"].get("failed"), task
    return task
