"""Conditions that ask the DNS, with a real name server."""

import smtplib

import pytest

from support.dkim_counterparts import Dkimpy, Key
from support.name_server import NameServer, txt
from support.ruled import Ruled
from support.sending import incoming, message

RECORDS = [
    "1.0.0.127.bl.test. A 127.0.0.4",
    "1.0.0.127.refusing.test. A 127.255.255.254",
    f"{'1' + '.0' * 23}.8.b.d.0.1.0.0.2.bl.test. A 127.0.0.2",
    "spam.test.dbl.test. A 127.0.1.2",
    "shop.co.test.dbl.test. A 127.0.1.2",
    "4.2.0.192.dbl.test. A 127.0.1.2",
    "7.2.0.93.in-addr.arpa. PTR host.test.",
    "8.2.0.93.in-addr.arpa. PTR host.test.",
    "host.test. A 93.0.2.7",
    "mx.test. MX 10 host.test.",
    "null.test. MX 0 .",
    f"near.test. TXT {txt('v=spf1 ip4:127.0.0.1 -all')}",
    f"far.test. TXT {txt('v=spf1 ip4:192.0.2.1 ~all')}",
    f"_dmarc.far.test. TXT {txt('v=DMARC1; p=none')}",
]


@pytest.fixture(scope="module")
def key():
    return Key()


@pytest.fixture(scope="module")
def mx(tmp_path_factory, key):
    with (
        NameServer([*RECORDS, f"s._domainkey.far.test. TXT {txt(key.record)}"], bogus=["broken.test"]) as names,
        Ruled(tmp_path_factory.mktemp("mx"), names.settings()) as server,
    ):
        [server.user] = server.begin().users(1)
        yield server


def tried(server, client, **more):
    trial = server.api("POST", "/v1/rules/test", {"recipients": [server.user], "client": client, **more})
    return trial["outcomes"][0]["result"]


def test_a_block_list_at_connect(mx):
    mx.use_one("connect", "dnsbl: [other.test, bl.test]", "reject: 'Listed in ${match}'")
    with pytest.raises(smtplib.SMTPConnectError, match=r"Listed in bl\.test"):
        mx.smtp()
    unlisted = smtplib.SMTP("127.0.0.1", mx.port("smtp"), source_address=("127.0.0.3", 0))
    assert mx.send(mx.user, client=unlisted).startswith("250 ")
    assert [tried(mx, client) for client in ("2001:db8::1", "2001:db8::2")] == ["reject", "deliver"]


@pytest.mark.parametrize("stage", ["helo", "mail", "rcpt", "data"])
@pytest.mark.parametrize(
    ("lists", "code"),
    [
        ("bl.test=127.0.0.4/30", "550"),
        ("bl.test=127.0.0.2", "250"),
        ("broken.test", "451"),
        ("refusing.test", "451"),
        ("[broken.test, bl.test]", "550"),
    ],
)
def test_answers_of_block_lists(mx, stage, lists, code):
    mx.use_one(stage, f"dnsbl: {lists}")
    assert mx.send(mx.user)[:3] == code


def test_pipelined_commands_keep_their_order(mx):
    mx.use_one("rcpt", "sender_dnsbl: dbl.test")
    with mx.smtp() as client:
        client.ehlo()
        for sender, code in [("a@spam.test", 550), ("a@mx.test", 250)]:
            client.send(f"RSET\r\nMAIL FROM:<{sender}>\r\n" + f"RCPT TO:<{mx.user}>\r\nVRFY a\r\n" * 3)
            assert [client.getreply()[0] for _ in range(8)] == [250, 250, *[code, 252] * 3]


@pytest.mark.parametrize(
    ("kind", "body", "code"),
    [
        ("plain", "See HTTPS://mx.test@a.b.SPAM.test:8443/x.", "550"),
        ("plain", "(www.shop.co.test)", "550"),
        ("plain", "http://192.0.2.4/", "550"),
        ("html", '<a href="http://sp&#97;m.test/">mx.test</a>', "550"),
        ("plain", "http://spam.test@mx.test/spam.test", "250"),
    ],
)
def test_links(mx, kind, body, code):
    mx.use_one("data", "uribl: dbl.test")
    assert mx.send(mx.user, incoming(body=f"{body}\r\n", fields=f"Content-Type: text/{kind}\r\n"))[:3] == code


def test_names_that_must_resolve(mx):
    mx.use_one("mail", "sender_resolves: no")
    senders = {"a@mx.test": "250", "a@host.test": "250", "": "250", "a@null.test": "550", "a@absent.test": "550"}
    senders["a@x.broken.test"] = "451"
    assert {sender: mx.send(mx.user, sender=sender)[:3] for sender in senders} == senders
    mx.use_one("helo", "helo_resolves: no")
    assert [mx.send(mx.user, helo=name)[:3] for name in ("host.test", "mx.test")] == ["250", "550"]
    mx.use_one("connect", "reverse_dns: no")
    assert [tried(mx, f"93.0.2.{last}") for last in (7, 8, 9)] == ["deliver", "reject", "reject"]
    mx.use_one("helo", "helo_is_reverse: no")
    clients = [("93.0.2.7", "HOST.test"), ("93.0.2.7", "mx.test"), ("93.0.2.8", "host.test")]
    assert [tried(mx, client, helo=helo) for client, helo in clients] == ["deliver", "reject", "reject"]


@pytest.mark.parametrize("mx_checks", ["no", "yes"])
def test_sender_authentication(mx, key, mx_checks):
    mx.settings["smtp.mx_checks"] = mx_checks
    mx.restart()
    mx.use_one("mail", "spf: [fail, softfail]", "reject: 'SPF ${match}'")
    assert mx.send(mx.user, sender="a@far.test").startswith("550 5.7.1 SPF softfail")
    assert mx.send(mx.user, sender="a@near.test").startswith("250 ")
    mx.use("""
        - {name: broken, stage: data, if: {dkim: fail}, then: {reject: DKIM}}
        - {name: forged, stage: data, if: {dmarc: fail, spf: softfail}, then: {reject: DMARC}}
        """)
    unsigned = message(author="a@far.test")
    with Dkimpy() as dkimpy:
        signed = dkimpy.sign(unsigned, key, "far.test")
    replies = [mx.send(mx.user, content, "a@far.test")[:14] for content in (signed, signed + b"More\r\n", unsigned)]
    assert replies == ["250 2.0.0 deli", "550 5.7.1 DKIM", "550 5.7.1 DMAR"]


def test_a_verified_signature_of_a_given_domain(mx, key):
    unsigned = message(author="a@near.test")
    with Dkimpy() as dkimpy:
        signed, unknown = (dkimpy.sign(unsigned, key, domain) for domain in ("far.test", "broken.test"))
        # Its valid signature is another domain's.
        mixed = dkimpy.sign(signed, key, "near.test")

    for domains, content, code in [
        ("FAR.test", signed, "250"),
        ("far.test", mixed, "250"),
        ("near.test", mixed, "550"),
        ("[ar.test, '*.far.test']", signed, "550"),
        ("far.test", signed + b"More\r\n", "550"),
        ("far.test", unsigned, "550"),
        ("far.test", unknown, "550"),
        ("broken.test", unknown, "451"),
    ]:
        mx.use_one("data", f"not: {{dkim_domain: {domains}}}")
        assert mx.send(mx.user, content, "a@near.test")[:3] == code, domains
