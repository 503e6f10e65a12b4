"""DKIM keys through holdfastctl and REST: generation, import, rotation, roles and secrecy."""

import base64
import http.client
import json

import pytest

from support import init_settings
from support.dkim_counterparts import openssl
from support.server import Server

without_a_first_key = pytest.mark.settings({"dkim.key_for_new_domains": "no"})


def states(server, domain="example.org"):
    return {key["selector"]: key["state"] for key in server.ctl_json("dkim", "list", domain)["keys"]}


def refusal(server, *arguments, text=None):
    done = server.ctl("dkim", *arguments, check=False, text=text)
    assert done.returncode != 0, done.stdout
    return done.stderr


def test_a_new_domains_key_has_2048_bits(bare_server):
    bare_server.base_settings = init_settings.written_by()
    bare_server.start().add_domain("example.org")
    [key] = bare_server.ctl_json("dkim", "list", "example.org")["keys"]
    assert (key["algorithm"], key["bits"], key["state"]) == ("rsa", 2048, "active")


@without_a_first_key
def test_the_first_key_is_active_and_survives_a_restart(server):
    key = server.ctl_json("dkim", "generate", "Example.ORG")
    assert (key["algorithm"], key["bits"], key["state"]) == ("rsa", 2048, "active")
    assert key["record_name"] == key["selector"] + "._domainkey.example.org"
    assert key["record_value"].startswith("v=DKIM1; k=rsa; p=MII")
    server.restart()
    assert server.ctl_json("dkim", "show", "example.org", key["selector"]) == key
    assert key["selector"] in server.ctl("dkim", "list", "example.org").stdout


@without_a_first_key
def test_rotation(server):
    server.ctl("dkim", "generate", "example.org", "--selector", "old")
    assert "dkim activate example.org new" in server.ctl("dkim", "generate", "example.org", "--selector=new").stdout
    server.ctl("dkim", "generate", "--algorithm", "ed25519", "--selector", "ed", "example.org")
    assert states(server) == {"old": "active", "new": "pending", "ed": "pending"}
    server.ctl("dkim", "activate", "example.org", "ed", "--force")
    assert states(server) == {"old": "active", "new": "pending", "ed": "active"}
    assert "is active" in refusal(server, "remove", "example.org", "old")
    server.ctl("dkim", "activate", "example.org", "new", "--force")
    assert states(server) == {"old": "retired", "new": "active", "ed": "active"}
    server.ctl("dkim", "remove", "example.org", "old")
    server.ctl("dkim", "retire", "example.org", "ed")
    assert states(server) == {"new": "active", "ed": "retired"}


def test_an_imported_key_is_never_shown(server):
    pem = openssl("genrsa", "-traditional", "1024")
    key = json.loads(server.ctl("dkim", "import", "example.org", "s1", "-", text=pem.decode(), as_json=True).stdout)
    public = base64.b64encode(openssl("pkey", "-pubout", "-outform", "DER", text=pem)).decode()
    assert key["record_value"] == "v=DKIM1; k=rsa; p=" + public
    shown = json.dumps([key, server.ctl_json("dkim", "list", "example.org")]) + server.log_text()
    assert "PRIVATE" not in shown
    assert all(form.decode().splitlines()[-3] not in shown for form in (pem, openssl("pkey", text=pem)))


@without_a_first_key
def test_bad_input_changes_nothing(server):
    server.ctl("dkim", "generate", "example.org", "--selector", "s0", "--algorithm", "ed25519")
    ed25519 = openssl("genpkey", "-algorithm", "ed25519")
    for pem, complaint in [
        (b"no key", "unencrypted private key"),
        (openssl("pkey", "-pubout", text=ed25519), "unencrypted private key"),
        (openssl("pkey", "-aes128", "-passout", "pass:secret", text=ed25519), "unencrypted private key"),
        (openssl("genrsa", "512"), "1024 to 4096 bits"),
        (openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"), "RSA or Ed25519"),
    ]:
        assert complaint in refusal(server, "import", "example.org", "s1", "-", text=pem.decode())
    assert "cannot read" in refusal(server, "import", "example.org", "s1", server.folder / "missing")
    assert "already in use" in refusal(server, "generate", "example.org", "--selector", "S0")
    assert "DNS name" in refusal(server, "generate", "example.org", "--selector", "a; d=b")
    assert "only RSA" in refusal(server, "generate", "example.org", "--algorithm", "ed25519", "--bits", "2048")
    assert "no domain" in refusal(server, "generate", "example.net", "--algorithm", "ed25519")
    assert "no DKIM key" in refusal(server, "activate", "example.org", "s9")
    assert states(server) == {"s0": "active"}
    for _ in range(7):
        server.ctl("dkim", "generate", "example.org", "--algorithm", "ed25519")
    assert "at most 8" in refusal(server, "generate", "example.org", "--algorithm", "ed25519")


@without_a_first_key
def test_a_later_domain_of_the_same_name_has_no_keys(server):
    server.add_domain("sold.example")
    server.ctl("dkim", "generate", "sold.example", "--algorithm", "ed25519")
    server.ctl("domain", "remove", "sold.example")
    server.add_domain("sold.example")
    assert states(server, "sold.example") == {}


@pytest.fixture
def rest_server(tmp_path):
    with Server(tmp_path) as server:
        server.settings["admin.listen"] = f"127.0.0.1:{server.port('admin')}"
        yield server.start()


def test_roles(rest_server):
    def status(token, method, path, body=None):
        client = http.client.HTTPConnection("127.0.0.1", rest_server.port("admin"), timeout=30)
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        client.request(method, "/v1/domains/" + path, None if body is None else json.dumps(body), headers)
        return client.getresponse().status

    rest_server.add_domain("ours.example")
    rest_server.add_domain("theirs.example")
    own = rest_server.ctl_json("token", "create", "own", "admin", "0", "ours.example")["token"]
    operator = rest_server.ctl_json("token", "create", "operator", "operate")["token"]
    assert status(own, "GET", "theirs.example/dns/check") == 403
    for method, path, body, success in [
        ("GET", "dns", None, 200),
        ("POST", "dkim", {"algorithm": "ed25519", "selector": "s"}, 201),
        ("GET", "dkim", None, 200),
        ("GET", "dkim/s", None, 200),
        ("POST", "dkim/s/activate?force=true", None, 204),
        ("POST", "dkim/s/retire", None, 204),
        ("DELETE", "dkim/s", None, 204),
    ]:
        assert status(own, method, "theirs.example/" + path, body) == 403
        assert status(operator, method, "ours.example/" + path, body) == (200 if method == "GET" else 403)
        assert status(own, method, "ours.example/" + path, body) == success
