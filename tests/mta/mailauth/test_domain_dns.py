"""holdfastctl domain dns, against a real name server."""

import ipaddress
import json

import pytest

from support.dkim_counterparts import Key
from support.name_server import NameServer, txt
from support.server import Server

ADDRESSES = ["mail.example.org. A 192.0.2.25", "mail.example.org. AAAA 2001:db8::25"]
ADDRESSES += [f"{ipaddress.ip_address(one.split()[-1]).reverse_pointer}. PTR mail.example.org." for one in ADDRESSES]
OTHERS = ["alias.test. A 192.0.2.25", "other.test. A 192.0.2.99", 'spf.test. TXT "v=spf1 ip6:2001:db8::/32 -all"']
DKIM = "s._domainkey.example.org"


@pytest.fixture(scope="module")
def names():
    with NameServer(bogus=["broken.test"]) as running:
        yield running


@pytest.fixture(scope="module")
def node(tmp_path_factory, names, keys):
    settings = names.settings() | {"dkim.key_for_new_domains": "no"}  # the tests choose the keys
    with Server(tmp_path_factory.mktemp("dns"), settings) as server:
        server.start()
        server.add_domain("example.org")
        server.ctl("dkim", "import", "example.org", "s", "-", text=keys["rsa"].pem.decode())
        yield server


def printed(node, domain="example.org"):
    lines = node.ctl("domain", "dns", domain).stdout.splitlines()
    return [line.replace(" IN ", " ", 1) for line in lines if not line.startswith(";")]


def findings(node, domain="example.org"):
    done = node.ctl("domain", "dns", domain, "--check", as_json=True, check=False)
    answer = json.loads(done.stdout)
    assert answer["matches"] == all(record["status"] == "ok" for record in answer["records"])
    assert done.returncode == (0 if answer["matches"] else 1)
    return {record["purpose"]: f"{record['status']}: {record['explanation']}" for record in answer["records"]}


def test_the_printed_records_pass_the_check(node, names, keys):
    names.set(ADDRESSES)
    done = node.ctl("domain", "dns", "--check", "example.org", check=False)
    assert (done.returncode, done.stdout.count("missing"), done.stdout.count("Expected: ")) == (1, 4, 4)
    assert f"{DKIM}. TXT {txt(keys['rsa'].record)}" in printed(node)
    assert keys["rsa"].record in [
        record["value"] for record in node.ctl_json("domain", "dns", "example.org")["records"]
    ]
    names.add(*printed(node))
    assert [finding[:3] for finding in findings(node).values()] == ["ok:"] * 4


@pytest.mark.parametrize(
    ("purpose", "values", "status", "words"),
    [
        ("mx", ["5 alias.test.", "20 other.test."], "ok", ""),
        ("mx", ["5 other.test.", "20 mail.example.org."], "different", "other.test (preference 5)"),
        ("mx", ["0 ."], "different", "null MX"),
        ("spf", ["V=SPF1 ip4:192.0.2.0/24 include:spf.test -all", "unrelated"], "ok", ""),
        ("spf", ["v=spf1 ip4:192.0.2.25 -all"], "different", "2001:db8::25 is fail"),
        ("spf", ["v=spf1 mx -all", "v=spf1 a -all"], "different", "more than one SPF record"),
        ("spf", ["v=spf1 mx include:nothing.test -all"], "different", "without a record"),
        ("spf", ["v=spf1 +all"], "different", "any host"),
        ("spf", ["v=spf1 include:broken.test -all"], "lookup_failed", ""),
        ("dkim", ["h=sha256 ; p = KEY ;"], "ok", ""),
        ("dkim", ["p=OTHER"], "different", "a different key"),
        ("dkim", ["v=DKIM1; p="], "different", "revoked"),
        ("dkim", ["t=y; p=KEY"], "different", "t=y"),
        ("dkim", ["v=DKIM1; k=rsa;", "p=KEY"], "different", "2 TXT records"),
        ("dmarc", ["v=DMARC1;p=reject;rua=mailto:r@example.org"], "ok", "reject"),
        ("dmarc", ["v=DMARC1; p=none", "v=DMARC1; p=reject"], "different", "2 DMARC records"),
        ("dmarc", ["v=DMARC1; p=block"], "different", "needs a p tag"),
        ("dmarc", ["p=reject"], "different", "v=DMARC1"),
    ],
)
def test_records_are_evaluated(node, names, keys, purpose, values, status, words):
    name = {"dkim": DKIM, "dmarc": "_dmarc.example.org"}.get(purpose, "example.org")
    other = Key(bits=1024).record.split("p=")[1] if "p=OTHER" in values else ""
    values = [value.replace("OTHER", other).replace("KEY", keys["rsa"].record.split("p=")[1]) for value in values]
    names.records = [*ADDRESSES, *OTHERS, *printed(node)]
    names.replace(name, *(["MX", *values] if purpose == "mx" else ["TXT", *map(txt, values)]))
    finding = findings(node)[purpose]
    assert finding.startswith(status + ":") and words in finding


def test_a_server_name_without_an_address(node, names):
    names.set(printed(node))
    assert "has no A or AAAA record" in findings(node)["mx"]


def test_a_domain_through_a_rotation(node, names):
    domain = "sub.example.org"
    node.add_domain(domain)
    assert "no active DKIM key" in node.ctl("domain", "dns", domain).stdout
    node.ctl("dkim", "generate", domain, "--algorithm", "ed25519", "--selector", "a")
    names.set([*ADDRESSES, *printed(node), *(line for line in printed(node, domain) if "_dmarc" not in line)])
    assert findings(node, domain)["dmarc"].endswith("published at _dmarc.example.org.")
    node.ctl("dkim", "generate", domain, "--algorithm", "ed25519", "--selector", "b")
    assert "before you activate it" in findings(node, domain)["dkim"]
    node.ctl("dkim", "activate", domain, "b", "--force")
    names.set([*ADDRESSES, *(line for line in printed(node, domain) if not line.startswith("a._domainkey"))])
    node.ctl("domain", "dns", domain, "--check")


def test_an_unknown_domain(node):
    assert "no domain" in node.ctl("domain", "dns", "unknown.test", check=False).stderr
