"""The DNS check covers every address that mail leaves from, and every key that a sender may be shown."""

import hashlib
import json
import re
import subprocess

import pytest

from support import certificates
from support.name_server import NameServer
from support.patience import until
from support.pebble import self_signed
from support.server import Server

HOST = "mail.example.org"
TLSA = f"_25._tcp.{HOST}"
BASE = [f"{HOST}. A 192.0.2.25", f"25.2.0.192.in-addr.arpa. PTR {HOST}."]
ROUTES = """
- {name: bulk, senders: [example.org], recipients: [big.test], relay: mx,
   source_address: 192.0.2.7, helo: out.example.org}
- {name: inside, senders: [nat.test], relay: mx, source_address: 10.0.0.7, helo: out.nat.test}
- {name: relayed, senders: [relayed.test], relay: "127.0.0.1:9", source_address: 192.0.2.9}
"""


@pytest.fixture(scope="module")
def names():
    with NameServer() as running:
        yield running


@pytest.fixture(scope="module")
def node(tmp_path_factory, names):
    """It has an ECDSA and an RSA certificate for its name."""
    folder = tmp_path_factory.mktemp("dns")
    ecdsa, rsa = (self_signed(folder / "ecdsa", HOST), certificates.make(folder / "rsa", HOST))
    (rsa / "fullchain.pem").write_text((rsa / "certificate.pem").read_text() + (rsa / "ca.pem").read_text())
    (folder / "routes.yaml").write_text(ROUTES)
    settings = {"tls.certificate": ecdsa / "fullchain.pem", "tls.key": ecdsa / "privkey.pem", "tls.self_sign": "no"}
    settings |= {"tls.more_certificates": f"{rsa}/fullchain.pem:{rsa}/key.pem", "health.dns_interval": "1 s"}
    settings |= {"outbound.enabled": "yes", "outbound.routes_file": folder / "routes.yaml"}
    with Server(folder, names.settings() | settings) as server:
        server.start()
        for domain in ("example.org", "nat.test", "relayed.test"):
            server.add_domain(domain)
        yield server


def printed(node, domain):
    return node.ctl("domain", "dns", domain).stdout


def records(node, domain):
    return [line.replace(" IN ", " ", 1) for line in printed(node, domain).splitlines() if not line.startswith(";")]


def check(node, domain="example.org"):
    """The exit status, and the explanation of each result that is not ok."""
    done = node.ctl("domain", "dns", domain, "--check", as_json=True, check=False)
    answer = json.loads(done.stdout)
    results = {one["purpose"]: one for one in answer["records"]} | {
        key: answer[key] for key in ("reverse", "tlsa") if key in answer
    }
    return done.returncode, {name: one["explanation"] for name, one in results.items() if one["status"] != "ok"}


def correct(node):
    return [
        *BASE,
        *records(node, "example.org"),
        "out.example.org. A 192.0.2.7",
        "7.2.0.192.in-addr.arpa. PTR out.example.org.",
    ]


def test_a_source_address_needs_spf_and_ptr(node, names):
    text = printed(node, "example.org")
    assert (
        'example.org. IN TXT "v=spf1 mx ip4:192.0.2.7 ~all"' in text
        and "7.2.0.192.in-addr.arpa. IN PTR out.example.org." in text
    )
    assert all(f'\n{name}. IN TXT "v=spf1 a ~all"' in text for name in (HOST, "out.example.org"))
    names.set([*BASE, *(line.replace(" ip4:192.0.2.7", "") for line in records(node, "example.org"))])
    status, faults = check(node)
    assert (status, sorted(faults)) == (1, ["reverse", "spf"]) and all("192.0.2.7" in why for why in faults.values())
    names.set(correct(node))
    assert check(node) == (0, {})


def test_a_private_source_is_known_by_its_helo_name_and_a_relayed_one_does_not_count(node, names):
    assert '"v=spf1 mx a:out.nat.test ~all"' in printed(node, "nat.test") and '"v=spf1 mx ~all"' in printed(
        node, "relayed.test"
    )
    names.set([BASE[0], *records(node, "nat.test"), *records(node, "relayed.test"), "out.nat.test. A 192.0.2.8"])
    assert check(node, "relayed.test") == (0, {})
    assert re.fullmatch("192.0.2.8 has no PTR record.*", check(node, "nat.test")[1]["reverse"])


def handshake(node, *options):
    command = ["openssl", "s_client", "-starttls", "smtp", "-connect", f"127.0.0.1:{node.port('smtp')}", *options]
    return subprocess.run(command, input="", capture_output=True, text=True).stdout


@pytest.mark.parametrize("name", [("-servername", HOST), ("-noservername",), ("-servername", "unknown.test")])
def test_each_sender_gets_the_type_of_key_that_it_knows(node, name):
    for options in (("-tls1_2", "-cipher", "aRSA"), ("-tls1_3", "-sigalgs", "rsa_pss_rsae_sha256")):
        said = handshake(node, *name, *options)
        assert "Peer signature type: RSA" in said and " 1 s:CN" in said, said
    assert "Peer signature type: ECDSA" in handshake(node, *name, "-tls1_2", "-cipher", "aECDSA")


def digest(path, of_key):
    script = "-pubkey -noout | openssl pkey -pubin -outform der" if of_key else "-outform der"
    return hashlib.sha256(subprocess.check_output(f"openssl x509 -in {path} {script}", shell=True)).hexdigest()


def warns(node):
    return "TLSA record" in node.ctl("health", check=False).stdout


def test_tlsa_records_must_match_every_key_and_outlast_a_renewal(node, names):
    ecdsa, rsa, issuer = (node.folder / name for name in ("ecdsa/fullchain.pem", "rsa/certificate.pem", "rsa/ca.pem"))
    names.set([*correct(node), f"{TLSA}. TLSA 3 1 1 {digest(ecdsa, True)}"])
    status, faults = check(node)
    assert status == 1 and faults["tlsa"].startswith(f"Add the TLSA record 3 1 1 {digest(rsa, True)}. None matches")
    until(lambda: warns(node))

    names.replace(TLSA, "TLSA", f"3 0 1 {digest(ecdsa, False)}", f"2 0 1 {digest(issuer, False)}")
    assert "its renewal will stop senders" in check(node)[1]["tlsa"]

    names.replace(TLSA, "TLSA", f"3 1 1 {digest(ecdsa, True)}", f"2 0 1 {digest(issuer, False)}")
    assert check(node) == (0, {})
    until(lambda: not warns(node))
    dane = ("-dane_tlsa_domain", HOST, "-dane_tlsa_rrdata", f"3 1 1 {digest(ecdsa, True)}")
    assert "matched EE certificate" in handshake(node, *dane, "-tls1_2", "-cipher", "aECDSA")


def test_the_tlsa_record_of_a_former_mx_name_counts_once_it_leads_here(node, names):
    former = ["example.org. MX 20 old.example.org.", f"_25._tcp.old.example.org. TLSA 3 1 1 {'00' * 32}"]
    names.set([*correct(node), *former, "old.example.org. A 192.0.2.99"])
    assert check(node) == (0, {})
    names.replace("old.example.org", "A", "192.0.2.25")
    assert list(check(node)[1]) == ["tlsa"]
