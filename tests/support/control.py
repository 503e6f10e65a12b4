"""Requests over a server's control socket. Fixtures and polling loops use this, because starting holdfastctl under a
sanitizer costs far more than the request."""

import hashlib
import http.client
import json
import socket
import time
import uuid


def request(data, method, path, body=None, seconds=60):
    """The status and the text of the response."""
    connection = http.client.HTTPConnection("localhost")
    try:
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.settimeout(seconds)
        connection.sock.connect(f"{data}/control")
        headers = {} if body is None else {"Content-Type": "application/json"}
        connection.request(method, path, None if body is None else json.dumps(body), headers)
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()


def succeed(data, method, path, body=None):
    status, text = request(data, method, path, body)
    assert status < 300, text
    return text


def get(data, path):
    return json.loads(succeed(data, "GET", path))


def is_ready(data):
    try:
        return request(data, "GET", "/ready")[0] == 200
    except (FileNotFoundError, ConnectionError):
        return False


def audit_cursor(fields, age_s=0):
    """Adds the checksum that the server would have given to a cursor of the audit."""
    period = int((time.time() - age_s) // 600).to_bytes(8, "big")
    return f"{fields}{uuid.UUID(bytes=hashlib.sha256(period + fields.encode()).digest()[:16])}"
