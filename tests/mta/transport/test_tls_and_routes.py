"""Opportunistic TLS, DANE, MTA-STS, REQUIRETLS, relays and routes."""

import base64
import contextlib
import hashlib
import http.server
import json
import ssl
import subprocess
import threading
import urllib.parse

import pytest

from support import certificates
from support.name_server import NameServer, txt
from support.patience import until
from support.postfix import Postfix
from support.sending import submit, until_attempted
from support.smtp_peer import CUT, Peer
from support.transport import DRIVER, Client

MX = "mx.example.net"
RECORDS = [f"example.net. MX 10 {MX}.", f"plain.test. MX 10 {MX}.", f"{MX}. A 127.0.0.1"]
STS = ["mta-sts.example.net. A 127.0.0.1", "_mta-sts.example.net. TXT " + txt("v=STSv1; id=1")]


@pytest.fixture(scope="module")
def good(tmp_path_factory):
    """Valid for the MX host and the policy host."""
    folder = certificates.make(tmp_path_factory.mktemp("good"), MX)
    (folder / "names").write_text(f"subjectAltName = IP:127.0.0.1, DNS:{MX}, DNS:mta-sts.example.net\n")
    command = "openssl x509 -req -in request.pem -CA ca.pem -CAkey ca.key -out certificate.pem -days 2 -extfile names"
    subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)
    return folder


@pytest.fixture(scope="module")
def untrusted(tmp_path_factory):
    return certificates.make(tmp_path_factory.mktemp("untrusted"), MX)


@pytest.fixture
def names():
    with NameServer(RECORDS, unsigned=["plain.test"]) as server:
        yield server


@pytest.fixture
def peer(good):
    with Peer(certificates=good) as made:
        yield made


@pytest.fixture
def connect(tmp_path, names, peer, good):
    with contextlib.ExitStack() as stack:
        usual = {"mx_port": peer.port, "ca_file": good / "ca.pem", "idle_timeout": "0 s"}
        yield lambda **more: stack.enter_context(Client(tmp_path, names, **usual | more))


class PolicyHandler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.requests.append(self.path)
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Type: text/plain\r\n\r\n" + self.server.policy.encode())

    def do_POST(self):
        self.server.requests.append(urllib.parse.parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        token = {"access_token": f"token{len(self.server.requests)}", "expires_in": 3599}
        self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(token).encode())


@pytest.fixture
def web(good, names):
    names.add(*STS)
    with http.server.HTTPServer(("127.0.0.1", 0), PolicyHandler) as server:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(good / "certificate.pem", good / "key.pem")
        server.socket = context.wrap_socket(server.socket, server_side=True)
        server.requests, server.policy = [], policy("enforce")
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


def policy(mode, host=MX):
    return f"version: STSv1\r\nmode: {mode}\r\nmx: {host}\r\nmax_age: 86400\r\n"


def digest(folder):
    return hashlib.sha256(ssl.PEM_cert_to_DER_cert((folder / "certificate.pem").read_text())).hexdigest()


def result(client, **more):
    """The kind of TLS after a delivery, or else the status."""
    answer = client.send(**more)
    return answer["tls"] if answer["outcome"] == "delivered" else answer["status"]


def test_opportunistic_tls_falls_back(connect, peer, untrusted):
    client, peer.certificates = connect(), untrusted
    assert result(client) == "opportunistic"
    for reply in ("454 no", CUT, "220 go\r\n250 injected"):
        peer.script["STARTTLS"] = reply
        assert result(client) == "none"


@pytest.mark.parametrize("step", ["DATA", "END"])
def test_a_retry_goes_without_tls_if_that_breaks_at_the_data(connect, peer, step):
    def cut_tls(_):
        return CUT if "STARTTLS" in peer.commands[-5:] else None

    client, peer.script[step] = connect(), cut_tls
    assert result(client) == "4.4.2"
    assert result(client, is_retry=True) == "none"
    assert result(connect(relay=f"{MX}:{peer.port}", relay_tls="starttls"), is_retry=True) == "4.4.2"


def test_dane(connect, names, peer, good, untrusted):
    client, name = connect(idle_timeout="1 min"), f"_{peer.port}._tcp.{MX}"
    assert result(client) == "opportunistic"
    names.replace(name, "TLSA", f"3 0 1 {digest(untrusted)}")
    assert result(client) == "4.7.5"
    assert result(client, content=b"TLS-Required: No\r\n\r\n") == "opportunistic"
    peer.certificates = None
    assert result(client) == "4.7.5"
    peer.certificates = untrusted
    assert result(client) == "dane"
    names.replace(name, "TLSA", f"1 0 1 {digest(good)}")
    peer.certificates = None
    assert result(client) == "4.7.5"


def test_a_bogus_tlsa_answer_defers_the_mail(tmp_path, peer):
    with NameServer(RECORDS, bogus=[f"_tcp.{MX}"]) as names, Client(tmp_path, names, mx_port=peer.port) as client:
        assert result(client) == "4.7.5" and not peer.mails
        assert result(client, content=b"TLS-Required: No\r\n\r\n") == "opportunistic"


def test_an_unsigned_tlsa_record_vouches_for_no_certificate(tmp_path, peer, good, untrusted):
    peer.certificates, peer.extensions = untrusted, ["REQUIRETLS"]
    records = [*RECORDS, f"_{peer.port}._tcp.{MX}. TLSA 3 0 1 {digest(untrusted)}"]
    with (
        NameServer(records, unsigned=[f"_tcp.{MX}"]) as names,
        Client(tmp_path, names, mx_port=peer.port, ca_file=good / "ca.pem") as client,
    ):
        assert result(client, requires_tls=True) == "5.7.10" and not peer.mails
        assert result(client) == "opportunistic"


def test_dane_with_postfix(connect, names, peer, untrusted):
    tls = {"smtpd_tls_cert_file": untrusted / "certificate.pem", "smtpd_tls_key_file": untrusted / "key.pem"}
    with Postfix({"example.net": peer.port}, smtpd_tls_security_level="may", **tls) as postfix:
        names.add(f"_{postfix.port}._tcp.{MX}. TLSA 3 0 1 {digest(untrusted)}")
        assert result(connect(mx_port=postfix.port)) == "dane"
        until(lambda: peer.mails)
    assert peer.mails[0][1].endswith(b"\r\n.dot\r\nbody\r\n")


def test_mta_sts(connect, names, peer, web, untrusted):
    assert (result(connect(mta_sts_port=web.server_port)), web.requests) == ("opportunistic", [])
    client = connect(mta_sts_port=web.server_port, mta_sts_allow_private="yes")
    assert result(client) == "mta-sts"
    peer.certificates = untrusted
    names.replace("_mta-sts.example.net", "TXT")
    assert (result(client), web.requests) == ("4.7.5", ["/.well-known/mta-sts.txt"])
    changes = [("garbage", "4.7.5"), (policy("testing"), "opportunistic"), (policy("enforce", "other.test"), "4.7.5")]
    for number, (text, expected) in enumerate([*changes, (policy("none"), "opportunistic")], 2):
        web.policy = text
        names.replace("_mta-sts.example.net", "TXT", txt(f"v=STSv1; id={number}"))
        assert result(client) == expected


@pytest.mark.parametrize(("mode", "requires_tls", "status"), [("enforce", False, "4.7.5"), ("testing", True, "5.7.10")])
def test_the_policy_must_list_the_host_of_an_unsigned_mx_record(tmp_path, peer, web, good, mode, requires_tls, status):
    """A forged MX record can name a host that has a valid TLSA record of its own."""
    host, peer.extensions = "mx.signed.test", ["REQUIRETLS"]
    records = [*STS, f"example.net. MX 10 {host}.", f"{host}. A 127.0.0.1"]
    records += [f"_{peer.port}._tcp.{host}. TLSA 3 0 1 {digest(good)}"]
    settings = {"ca_file": good / "ca.pem", "mta_sts_port": web.server_port, "mta_sts_allow_private": "yes"}
    with NameServer(records, unsigned=["example.net"]) as names:
        for listed, expected in ((MX, (status, 0)), (host, ("dane", 1))):
            web.policy = policy(mode, listed)
            with Client(tmp_path, names, mx_port=peer.port, **settings) as client:
                assert (result(client, requires_tls=requires_tls), len(peer.mails)) == expected


def test_an_mta_sts_policy_outlasts_a_restart(bare_server, names, peer, web, good):
    server, peer.certificates = bare_server, None
    outbound = {"enabled": "yes", "mx_port": peer.port, "ca_file": good / "ca.pem", "mta_sts_port": web.server_port}
    server.settings = names.settings() | {f"outbound.{name}": value for name, value in outbound.items()}
    server.settings["outbound.mta_sts_allow_private"] = "yes"
    server.start().add_domain("example.org")
    server.add_user("alice@example.org")
    submit(server, "bob@example.net")
    until_attempted(server)
    names.replace("_mta-sts.example.net", "TXT")
    server.restart().ctl("queue", "flush", "--all")
    [waiting] = until_attempted(server, attempts=2)
    assert "MTA-STS requires" in waiting["last_reply"] and not peer.mails


def test_requiretls(connect, peer, untrusted):
    client = connect()
    assert result(client, requires_tls=True) == "5.7.30"
    assert result(client, requires_tls=True, sender="") == "opportunistic"
    peer.extensions = ["REQUIRETLS"]
    assert result(client, requires_tls=True) == "verified"
    assert "MAIL FROM:<alice@example.org> REQUIRETLS" in peer.commands
    assert result(client, requires_tls=True, to="bob@plain.test") == "5.7.10"
    peer.certificates = untrusted
    assert result(client, requires_tls=True) == "5.7.10"


def test_a_relay_gets_the_password_only_over_verified_tls(connect, peer, tmp_path, good, untrusted):
    (tmp_path / "password").write_text("secret\n")
    relay = {"relay": f"127.0.0.2:{peer.port}, {MX}:{peer.port}", "relay_user": "me"}
    relay["relay_password_file"] = tmp_path / "password"
    client, peer.extensions = connect(**relay), ["AUTH LOGIN PLAIN"]
    for folder in (None, untrusted):
        peer.certificates = folder
        assert result(client) == "4.7.5"
    assert not any(line.startswith("AUTH") for line in peer.commands)
    peer.certificates = good
    assert result(client) == "verified"
    assert "AUTH PLAIN " + base64.b64encode(b"\0me\0secret").decode() in peer.commands
    peer.script["AUTH"] = "535 5.7.8 wrong"
    assert result(client) == "4.7.8"
    peer.implicit, peer.extensions = True, ["AUTH LOGIN"]
    peer.script = {"AUTH": "334 user", "bWU=": "334 password", "c2VjcmV0": "235 ok"}
    assert result(connect(**relay, relay_tls="implicit")) == "verified"


def test_a_relay_login_with_oauth(connect, peer, web, tmp_path):
    def logins():
        return [base64.b64decode(line.split()[2]) for line in peer.commands if line.startswith("AUTH XOAUTH2 ")]

    (tmp_path / "secret").write_text("a&b=c~\n")
    oauth = {"url": f"https://127.0.0.1:{web.server_port}/token", "client_id": "app", "scope": "https://a.test/.default"}
    relay = {"relay": f"{MX}:{peer.port}", "relay_user": "me", "relay_password_file": tmp_path / "secret"}
    client = connect(**relay, **{f"relay_oauth_{name}": value for name, value in oauth.items()})
    peer.extensions = ["AUTH LOGIN XOAUTH2"]
    assert [result(client), result(client)] == ["verified"] * 2
    form = {"grant_type": "client_credentials", "client_id": "app", "client_secret": "a&b=c~", "scope": oauth["scope"]}
    assert web.requests == [{name: [value] for name, value in form.items()}]
    peer.script["AUTH"] = "535 5.7.3 revoked"
    assert result(client) == "4.7.3"
    del peer.script["AUTH"]
    assert result(client) == "verified"
    assert logins() == [b"user=me\1auth=Bearer token%d\1\1" % number for number in (1, 1, 1, 2)]


def test_a_relay_may_have_a_private_name(tmp_path, peer):
    with NameServer(["relay.svc.cluster.local. A 127.0.0.1"], bogus=["local"]) as names:
        with Client(tmp_path, names, relay=f"relay.svc.cluster.local:{peer.port}") as client:
            assert result(client) == "opportunistic"
        # Without dns.resolvers, the C library finds this name in /etc/hosts.
        names.settings = dict
        with Client(tmp_path, names, relay=f"localhost:{peer.port}") as client:
            assert result(client) == "opportunistic"


def test_routes(connect, peer, tmp_path):
    (tmp_path / "routes").write_text(
        f"- {{name: a, senders: [.example.org], relay: '127.0.0.1:{peer.port}', source_address: 127.0.0.7,\n"
        "   sign: no, rate: 5, concurrency: 2, tls: none}\n"
        "- {name: b, recipients: plain.test, address_family: ipv6}\n"
    )
    client = connect(routes_file=tmp_path / "routes", idle_timeout="1 min")
    assert client.send()["destination"] == "example.net"
    routed = client.send(sender="a@sub.example.org")
    assert [routed[key] for key in ("destination", "signs", "rate", "concurrency")] == ["relay:a", False, 5, 2]
    assert (routed["tls"], peer.clients) == ("none", ["127.0.0.1", "127.0.0.7"])
    assert result(client, to="bob@plain.test") == "4.4.4"


@pytest.mark.parametrize("line", ["  rely: x", "  relay: host", "  tls: maybe", "- name: a", "- sign: no", "  a: b: c"])
def test_a_bad_route_is_reported_with_its_line(tmp_path, line):
    (tmp_path / "routes").write_text(f"- name: a\n{line}\n")
    command = [DRIVER, "dns.resolvers=127.0.0.1:9", f"outbound.routes_file={tmp_path}/routes"]
    done = subprocess.run(command, input="", capture_output=True, text=True)
    assert done.returncode == 1 and "routes: line 2: " in done.stderr
