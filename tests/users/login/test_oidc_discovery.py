"""A discovery document that is nearly right leads to no login, and the token goes nowhere."""

import http.server
import json
import threading
import time

import pytest

from support.logins import fresh_user, jmap_status, login_server

# 127.1 reaches the provider too, but the server does not take that spelling for loopback.
FLAWS = {
    "none": {},
    "another issuer": {"issuer": "http://127.0.0.1:PORT/other"},
    "no endpoint": {"introspection_endpoint": None},
    "no TLS": {"introspection_endpoint": "http://127.1:PORT/ask"},
    "loopback as the user name": {"introspection_endpoint": "http://localhost:1@127.1:PORT/ask"},
}


class Provider(http.server.BaseHTTPRequestHandler):
    def reply(self, value):
        text = json.dumps(value).replace("PORT", str(self.server.server_port))
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n" + text.encode())

    def do_GET(self):
        self.reply(
            {"issuer": "http://127.0.0.1:PORT", "introspection_endpoint": "http://127.0.0.1:PORT/ask"}
            | self.server.flaw
        )

    def do_POST(self):
        self.server.asked += self.rfile.read(int(self.headers["Content-Length"]))
        self.reply({"active": True, "aud": "holdfast", "email": self.server.user, "exp": int(time.time()) + 999})


@pytest.mark.parametrize("flaw", FLAWS)
def test_only_the_issuers_own_safe_endpoint_is_asked(tmp_path, flaw):
    (tmp_path / "secret").write_text("secret\n")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Provider) as provider:
        provider.flaw, provider.asked, provider.user = FLAWS[flaw], b"", None
        threading.Thread(target=provider.serve_forever, args=(0.01,), daemon=True).start()
        settings = {"issuer": f"http://127.0.0.1:{provider.server_port}", "audience": "holdfast"}
        settings |= {"validation": "introspection", "client_id": "id", "client_secret_file": tmp_path / "secret"}
        with login_server(tmp_path, {f"oidc.{name}": value for name, value in settings.items()}) as server:
            provider.user = fresh_user(server)
            status = jmap_status(server, "Bearer hemlock")
        provider.shutdown()
    assert (status, b"hemlock" in provider.asked) == ((200, True) if flaw == "none" else (503, False))
