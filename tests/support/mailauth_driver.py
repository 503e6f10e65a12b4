"""Runs src/mta/mailauth/driver_test.c, which signs and verifies mail with DNS records in memory."""

import base64
import ipaddress
import json
import subprocess

TYPES = {"A": 1, "PTR": 12, "MX": 15, "TXT": 16, "AAAA": 28}
TIMEOUT = object()


def encode_record(name, kind, value):
    """`value` is text or bytes, (preference, host) for MX, or TIMEOUT."""
    record = {"name": name.rstrip("."), "type": TYPES[kind]}
    if value is TIMEOUT:
        return record
    if kind == "MX":
        record["preference"], value = value
    if kind in ("A", "AAAA"):
        value = ipaddress.ip_address(value).packed
    elif kind != "TXT":
        value = value.rstrip(".")
    return {**record, "data": base64.b64encode(value if isinstance(value, bytes) else value.encode()).decode()}


class Driver:
    def __init__(self, build):
        program = build / "src/test_mailauth_driver"
        self.process = subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.communicate(timeout=60)
        assert self.process.returncode == 0

    def ask(self, command, records=(), content=b"", **fields):
        """`records` are (name, type, value)."""
        fields["records"] = [encode_record(*record) for record in records]
        fields["content"] = base64.b64encode(content).decode()
        print(json.dumps({"command": command, **fields}), file=self.process.stdin, flush=True)
        response = json.loads(self.process.stdout.readline())
        assert "error" not in response, response
        return response
