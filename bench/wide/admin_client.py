"""A client of the admin API that keeps its connection, and raises an exception for every refusal."""

import http.client
import json
import pathlib
import socket
import time
from typing import Any

PATIENCE_SECONDS = 1800
IDLE_SECONDS = 30  # the server closes a connection after a minute of silence


class Refused(Exception):
    pass


class AdminClient(http.client.HTTPConnection):
    def __init__(self, where: pathlib.Path | int, authorization: str = "") -> None:
        """`where` is the control socket, or a port on loopback."""
        super().__init__("127.0.0.1", where if isinstance(where, int) else None, timeout=PATIENCE_SECONDS)
        self.where, self.used = where, time.monotonic()
        self.fields = {"Authorization": authorization} if authorization else {}

    def connect(self) -> None:
        if isinstance(self.where, int):
            super().connect()
            return
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(PATIENCE_SECONDS)
        self.sock.connect(str(self.where))

    def ask(self, method: str, path: str, body: object = None) -> Any:
        """A path without a leading slash is below /v1/."""
        if time.monotonic() - self.used > IDLE_SECONDS:
            self.close()
        fields = self.fields | ({} if body is None else {"Content-Type": "application/json"})
        content = None if body is None else json.dumps(body).encode()
        self.request(method, path if path.startswith("/") else f"/v1/{path}", content, fields)
        response = self.getresponse()
        text, self.used = response.read(), time.monotonic()

        if response.status >= 300:
            raise Refused(f"{method} {path}: {response.status} {text.decode(errors='replace')}")
        return json.loads(text) if text and "json" in response.headers.get("Content-Type", "") else text
