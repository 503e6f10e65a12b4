"""Runs holdfastctl against a stand-in for the control socket, and records what it sends and prints.

`python3 command_recorder.py PROGRAM` rewrites released_commands.tsv from its first column. The other columns are the
requests, and the exit status and a digest of standard output for each of MODES.
"""

import contextlib
import hashlib
import http.server
import json
import os
import pathlib
import re
import shlex
import socketserver
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse

FIXTURE = pathlib.Path(__file__).with_name("released_commands.tsv")
MODES = ("plain", "json", "refused")
MAIL = "From: ann@example.net\nSubject: Hello\n\nText\n"
FILES = {
    "mail": MAIL,
    "Maildir/cur/1.a:2,S": MAIL,
    "mbox": f"From ann@example.net Sat Jan  3 01:05:34 1996\n{MAIL}",
    "scripts/main.sieve": "keep;\n",
    "pem": "PEM\n",
    "users": "ann:{PLAIN}secret\n",
    "conf": "data: data\n",
}
# The last segment of a path, and the lists that its response has.
LISTS = {
    "vault": "messages",
    "dkim": "keys",
    "sieve": "scripts",
    "drop-list": "senders",
    "dlp": "patterns",
    "test": "fired outcomes",
}


def response_to(method, path, is_first_page):
    last = path.rpartition("/")[2]
    response = {
        "id": "T",
        "state": "done",
        "ended_us": 9,
        "configured": True,
        "until_us": 9,
        "grant_code": "G",
        "next": None,
    }
    if re.fullmatch("/v1/users/.*/uidvalidity/renew", path):
        return {"outcome": "renewed"}
    if method != "GET" and last != "test":
        if re.search("^/v1/queue|repositories.*expire|dead-letters$", path):
            return {"recipients": 2, "mails": 2, "redelivered": 2, "deleted": 2, "next": "P" if is_first_page else None}
        return None if re.search("/(drop-list|dlp)/", path) else response | {"mailbox": "F"}
    if "/tasks/" in path:
        del response["next"]
    if "/sieve/" in path:
        return {"source": "keep;\n"}
    for name in ("recipients" if "/queue/" in path else LISTS.get(last, last.replace("-", "_"))).split():
        response[name] = [{"id": "I", "name": "N", "path": "F", "address": "A"}]
    if last in ("mails", "users", "dead-letters", "imports") and is_first_page:
        response["next"] = "P"
    return response


def without_clock(text):
    """Turns times of the last 100 days into hours before now."""

    def relative(found):
        hours = round((time.time() - int(found[0]) / 1e6) / 3600)
        return f"now-{hours}h" if 0 <= hours < 2400 else found[0]

    return re.sub(r"\b\d{16}\b", relative, text)


class Handler(http.server.BaseHTTPRequestHandler):
    def respond(self):
        path, _, query = self.path.partition("?")
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fields = json.dumps(json.loads(body), sort_keys=True, separators=(",", ":")) if body else ""
        target = urllib.parse.urlunsplit(("", "", path, "&".join(sorted(filter(None, query.split("&")))), ""))
        request = without_clock(f"{self.command} {target} {fields}".strip())
        # How often a task is polled is not part of the interface.
        if self.command != "GET" or self.server.requests[-1:] != [request]:
            self.server.requests.append(request)
        response = self.server.respond(self.command, path, "after" not in request)
        self.send_response(204 if response is None else 409 if "detail" in response else 200)
        self.end_headers()
        if response is not None:
            self.wfile.write(json.dumps(response).encode())

    do_GET = do_PUT = do_POST = do_DELETE = respond

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def stand_in(respond=response_to):
    with tempfile.TemporaryDirectory() as folder, socketserver.UnixStreamServer(f"{folder}/control", Handler) as server:
        server.folder, server.respond, server.requests = folder, respond, []
        threading.Thread(target=server.serve_forever, args=(0.005,)).start()
        try:
            yield server
        finally:
            server.shutdown()


def record(program, line, mode="plain"):
    """Returns the requests and the finished process."""
    with stand_in((lambda *_: {"detail": "no"}) if mode == "refused" else response_to) as server:
        for name, text in FILES.items():
            file = pathlib.Path(server.folder, name)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
            os.utime(file, (1e9, 1e9))
        command = [
            program,
            "--socket=control",
            "--config=conf",
            *(["--json"] if mode != "plain" else []),
            *shlex.split(line),
        ]
        environment = os.environ | {"TZ": "UTC"}
        done = subprocess.run(
            command, input="secret\n", capture_output=True, text=True, cwd=server.folder, env=environment, timeout=60
        )
        return " | ".join(server.requests).replace(server.folder, "."), done


def outcome(done):
    return f"{done.returncode}:{hashlib.sha256(done.stdout.encode()).hexdigest()[:6]}"


def rows():
    return [row.split("\t") for row in FIXTURE.read_text().splitlines()]


def recorded_row(program, line):
    runs = [record(program, line, mode) for mode in MODES]
    return "\t".join([line, runs[0][0], *(outcome(done) for _, done in runs)]) + "\n"


if __name__ == "__main__":
    FIXTURE.write_text("".join(recorded_row(pathlib.Path(sys.argv[1]).resolve(), row[0]) for row in rows()))
