"""Filters that are down or slow, and settings that are wrong."""

import contextlib
import http.server
import socket
import subprocess
import threading

import pytest

from support.scanned import Scanned
from support.server import HOLDFASTD


@pytest.mark.parametrize(
    ("policy", "listens", "reply", "delivered", "quarantined"),
    [(None, True, "451 4.7.1", 0, 0), ("accept", False, "250", 1, 0), ("reject", False, "550 5.7.1", 0, 0)]
    + [("quarantine", True, "250", 0, 1)],
)
def test_rspamd_is_down_or_silent(tmp_path, policy, listens, reply, delivered, quarantined):
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        if listens:
            silent.listen()
        settings = {"rspamd.url": f"http://127.0.0.1:{silent.getsockname()[1]}", "rspamd.timeout": "200 ms"}
        with Scanned(tmp_path, settings | ({"rspamd.on_failure": policy} if policy else {})) as server:
            user = server.begin().user()
            assert server.send(user).startswith(reply)
            assert server.counts(user) == (delivered, 0)
            assert ["not scanned by rspamd" in one["reason"] for one in server.stored(user)] == [True] * quarantined
            assert server.metric("scan_failures_total") == 1 and "scan-failed" in server.alarms()[0]
            assert "a spam or virus filter is failing" in server.findings()


@pytest.mark.parametrize(
    ("name", "value", "error"),
    [
        ("rspamd.url", "127.0.0.1:11333", "must be http://"),
        ("rspamd.learn_url", "http://127.0.0.1:11334/learnspam", "without a path"),
        ("rspamd.password_file", "/no/such/file", "/no/such/file"),
        ("milter.servers", "inet:8891@localhost", "must be HOST:PORT"),
        ("milter.servers", "unix:relative", "absolute path"),
        ("milter.servers", "localhost:1 on_failure=ignore", "on_failure"),
        ("milter.servers", "localhost:1 speed=high", "unknown option"),
        ("milter.servers", ",".join(["localhost:1"] * 9), "at most 8"),
    ],
)
def test_check_names_the_wrong_setting(bare_server, name, value, error):
    bare_server.settings = {name: value}
    bare_server.write_configuration()
    command = [HOLDFASTD, "--config", bare_server.config, "--data", bare_server.data, "--check"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60)
    assert done.returncode == 78 and name in done.stderr and error in done.stderr


@contextlib.contextmanager
def replying(status, body):
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(status)
            self.end_headers()
            self.wfile.write(body)

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as stand_in:
        threading.Thread(target=stand_in.serve_forever).start()
        try:
            yield {"rspamd.url": f"http://127.0.0.1:{stand_in.server_port}"}
        finally:
            stand_in.shutdown()


@pytest.mark.parametrize("link", [b"\\u0000", b"\xff\xed\xa0\x80", b"x" * 2_000_000], ids=["nul", "bytes", "large"])
def test_the_verdict_stands_whatever_the_links_contain(tmp_path, link):
    body = b'{"action": "reject", "score": 30, "urls": ["http://example.net/' + link + b'"]}'
    with replying(200, body) as settings, Scanned(tmp_path, settings) as server:
        assert server.send(server.begin().user()).startswith("554 5.7.1")
        assert server.metric("scan_failures_total") == 0


@pytest.mark.parametrize("limit", [{}, {"rspamd.max_message": "10"}], ids=["by rspamd", "by the setting"])
@pytest.mark.parametrize(
    ("policy", "reply", "delivered", "quarantined"),
    [("defer", "552 5.3.4", 0, 0), ("accept", "250", 1, 0), ("quarantine", "250", 0, 1)],
)
def test_mail_that_is_too_large_for_rspamd_is_no_outage(tmp_path, limit, policy, reply, delivered, quarantined):
    with (
        replying(500 if limit else 413, b"") as settings,
        Scanned(tmp_path, settings | limit | {"rspamd.on_failure": policy}) as server,
    ):
        user = server.begin().user()
        assert server.send(user).startswith(reply)
        assert (server.counts(user), len(server.stored(user))) == ((delivered, 0), quarantined)
        assert server.metric("scan_failures_total") == 0
