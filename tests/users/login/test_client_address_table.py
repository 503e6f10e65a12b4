"""Each way to name another client's address, on each listener, from each kind of peer.

A rule lets only that address log in, so a login succeeds exactly if the server has believed the claim."""

import base64
import contextlib
import re
import socket

import pytest

from support.jmap import basic
from support.ruled import Ruled
from support.server import OFFSETS, PASSWORD
from support.sources import callers_of

ALICE, TOKEN = "alice@example.org", "a-token-that-is-long-enough-for-the-file"
CLAIMED, OTHER = "127.0.7.7", "127.0.7.8"
PEERS = {"balancer": "127.0.0.2", "web server": "127.0.0.3", "client": "127.0.0.23"}
RULES = "".join(
    f"- {{name: {at}, stage: {at}, if: {{not: {{client: {CLAIMED}}}}}, then: reject}}\n" for at in ("login", "mail")
)
PLAIN = base64.b64encode(f"\0{ALICE}\0{PASSWORD}".encode()).decode()


def request(path, authorization):
    return [f"GET {path} HTTP/1.0\r\nHost: localhost\r\nCLAIMAuthorization: {authorization}\r\n"], r"HTTP/1.. 200"


# What the client sends, and the reply that admits it.
LISTENERS = {
    "imap": ([f"CLAIMa LOGIN {ALICE} {PASSWORD}", "b LOGOUT"], "a OK"),
    "pop3": ([f"CLAIMAUTH PLAIN {PLAIN}", "STAT", "QUIT"], r"\+OK 0 0"),
    "managesieve": ([f'CLAIMAUTHENTICATE "PLAIN" "{PLAIN}"', 'GETSCRIPT "a"', "LOGOUT"], r"NO \(NONEXISTENT"),
    "submission": (["EHLO a.test", f"CLAIMAUTH PLAIN {PLAIN}", "QUIT"], "235 "),
    "smtp": (["EHLO a.test", "CLAIMMAIL FROM:<>", "QUIT"], "250 2.1.0"),
    "lmtp": (["LHLO a.test", "CLAIMMAIL FROM:<>", "QUIT"], "250 2.1.0"),
    "jmap": request("/jmap/session", basic(ALICE)),
    "self_service": request("/v1/caller", basic(ALICE)),
    "admin": request("/v1/caller", f"Bearer {TOKEN}"),
}
HTTP, PROXIED = {"jmap", "self_service", "admin"}, LISTENERS.keys() - {"admin"}


def proxy(address):
    return f"PROXY TCP4 {address} 127.0.0.1 4711 25\r\n".encode()


def forwarded(*values, name="X-Forwarded-For"):
    return "".join(f"{name}: {value}\r\n" for value in values)


def identity(*addresses):
    return "".join(f'i ID ("x-originating-ip" "{address}")\r\n' for address in addresses)


PROXY_2 = b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c" + socket.inet_aton(CLAIMED) + bytes([127, 0, 0, 1, 9, 9, 0, 25])
# The connection's first bytes, the claim within the protocol, the peer that may make it, and where.
CLAIMS = {
    "PROXY 1": (proxy(CLAIMED), "", "balancer", PROXIED),
    "PROXY 2": (PROXY_2, "", "balancer", PROXIED),
    "the client's PROXY after the balancer's": (proxy(OTHER) + proxy(CLAIMED), "", None, []),
    "X-Forwarded-For": (b"", forwarded(CLAIMED), "web server", HTTP),
    "the web server's item after the client's": (b"", forwarded(f"{OTHER}, {CLAIMED}"), "web server", HTTP),
    "the client's item": (b"", forwarded(f"{CLAIMED}, {OTHER}"), None, []),
    "the client's item before one without an address": (b"", forwarded(f"{CLAIMED}, unknown"), None, []),
    "the client's field": (b"", forwarded(CLAIMED, OTHER), None, []),
    "the client's field through the balancer": (proxy(OTHER), forwarded(CLAIMED), None, []),
    "X-Real-IP": (b"", forwarded(CLAIMED, name="X-Real-IP"), None, []),
    "Forwarded": (b"", forwarded(f"for={CLAIMED}", name="Forwarded"), None, []),
    "ID": (b"", identity(CLAIMED), "web server", ["imap"]),
    "the client's ID after the web server's": (b"", identity(OTHER, CLAIMED), None, []),
    "ID after PROXY": (proxy(OTHER), identity(CLAIMED), "web server", ["imap"]),
    "XCLIENT": (b"", f"XCLIENT ADDR={CLAIMED}\r\n", None, []),
}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    settings = {f"auth.failures_per_{what}": 0 for what in ("name", "address", "user")}
    settings |= {"auth.failure_delay": "0 ms", "admin.failure_delay": "0 ms"}
    settings |= {"net.proxies": PEERS["balancer"], "net.web_servers": PEERS["web server"]}
    with Ruled(tmp_path_factory.mktemp("addresses"), settings, RULES) as server:
        (server.folder / "token").write_text(TOKEN)
        server.settings |= {
            "admin.token_file": server.folder / "token",
            "admin.listen": f"127.0.0.1:{server.port('admin')}",
            "admin.self_service_listen": f"127.0.0.1:{server.port('self_service')}",
            "managesieve.listen": f"127.0.0.1:{server.port('managesieve')}",
        }
        server.begin().add_user(ALICE)
        yield server


def is_admitted(node, peer, listener, first, claim):
    lines, sign = LISTENERS[listener]
    replies = b""
    with (
        socket.create_connection(("127.0.0.1", node.port(listener)), 60, (peer, 0)) as stream,
        contextlib.suppress(ConnectionError),
    ):
        stream.sendall(first + "".join(f"{line}\r\n" for line in lines).replace("CLAIM", claim).encode())
        while more := stream.recv(9999):
            replies += more
    return bool(re.search(f"(?m)^{sign}".encode(), replies))


def test_every_listener_and_claim_has_a_row(node):
    assert LISTENERS.keys() == {name.removesuffix("_tls") for name in OFFSETS} - {"webmail"}
    assert callers_of(r"\w+_follow_web_server") == {
        "front/http/server",
        "front/imap/cmd/imap_capability",
        "net/session/session",
    }
    assert [name for name in LISTENERS if not is_admitted(node, CLAIMED, name, b"", "")] == []


@pytest.mark.parametrize("name", CLAIMS)
def test_only_its_own_kind_of_peer_is_believed(node, name):
    first, claim, trusted, listeners = CLAIMS[name]
    believed = {(peer, at) for peer in PEERS for at in LISTENERS if is_admitted(node, PEERS[peer], at, first, claim)}
    assert believed == {(trusted, at) for at in listeners}
