"""DKIM and ARC against dkimpy and OpenDKIM, in both directions."""

import re
import time

import pytest

from support.dkim_counterparts import Key, opendkim_sign, opendkim_verifies
from support.mailauth_driver import TIMEOUT

NAME = "s._domainkey.example.net"
HEADER = b"From: Ann <ann@example.net>\r\nTo: bob@example.org\r\nSubject: Hello\r\n"
PLAIN = HEADER + b"\r\nA line.\r\n"
MESSAGES = {
    "plain": PLAIN,
    "folded": b"FROM:\tAnn\r\n \t<ann@example.net>  \r\nsubject:   a \t b\r\n\tc \r\nTo:\r\n b@b.test\r\n\r\nx\r\n",
    "repeated and empty fields": HEADER + b"Cc: a@example.org\r\nCc: b@example.org\r\nReply-To:\r\n\r\nx\r\n",
    "white space": HEADER + b"\r\n\r\n  a \t b\t\r\n \r\n\tc  \r\n\r\n\r\n",
    "blank lines at the end": HEADER + b"\r\na\r\n \r\n\t\r\n",
    "empty body": HEADER + b"\r\n",
    "only empty lines": HEADER + b"\r\n\r\n\r\n",
    "no final line end": HEADER + b"\r\nunfinished",
    "8-bit": b"From: J\xc3\xbcrgen <j@example.net>\r\nSubject: \xe4\xf6\r\n\r\n\xff\xfe \xc3\xa9\r\n",
    "large": HEADER + b"\r\n" + b"word  and\tword \r\n.dot\r\n" * 2000,
}
CANONS = ["simple/simple", "simple/relaxed", "relaxed/simple", "relaxed/relaxed"]
each_message = pytest.mark.parametrize("message", MESSAGES.values(), ids=MESSAGES)
each_algorithm = pytest.mark.parametrize("algorithm", ["rsa", "ed25519"])


def sign(driver, message, key):
    response = driver.ask("sign", content=message, domain="example.net", selector="s", pem=key.pem.decode())
    assert response["record"] == key.record
    assert all(len(line) <= 78 for line in response["fields"].split("\r\n"))
    return response["fields"].encode() + message


def as_on_the_wire(message):
    return message if message.endswith(b"\r\n") else message + b"\r\n"


@each_message
@each_algorithm
def test_they_verify_ours(driver, dkimpy, keys, tmp_path, message, algorithm):
    signed, published = sign(driver, message, keys[algorithm]), {NAME: keys[algorithm].record}
    assert dkimpy.verifies(signed, published)
    assert opendkim_verifies(tmp_path, as_on_the_wire(signed), published)
    changed = as_on_the_wire(signed) + b"more\r\n"
    assert not dkimpy.verifies(changed, published)
    assert not opendkim_verifies(tmp_path, changed, published)


@each_message
@each_algorithm
def test_we_verify_theirs(check, dkimpy, keys, tmp_path, message, algorithm):
    key = keys[algorithm]
    # OpenDKIM's test mode changes the white space after a field's colon, and its Ed25519 signatures with simple header
    # canonicalization fail its own verification. dkimpy rejects both kinds too.
    can_sign_simple = algorithm == "rsa" and not re.search(rb"(?m)^\S+:(?! \S)", message)
    for canon in CANONS:
        samples = [dkimpy.sign(message, key, "example.net", canon=canon)]
        if can_sign_simple or canon.startswith("relaxed"):
            samples.append(opendkim_sign(tmp_path, as_on_the_wire(message), key, "example.net", canon))
        for signed in samples:
            assert check(signed, {NAME: key.record}).dkim == "pass", signed[:600]
            assert check(signed + b"more\r\n", {NAME: key.record}).dkim == "fail"
            assert check(signed.replace(b"@example.net", b"x@example.net"), {NAME: key.record}).dkim == "fail"


def test_bare_line_feeds_are_signed_as_they_are_sent(driver, dkimpy, keys):
    signed = sign(driver, MESSAGES["folded"].replace(b"\r\n", b"\n"), keys["rsa"])
    assert dkimpy.verifies(re.sub(rb"\r?\n", b"\r\n", signed), {NAME: keys["rsa"].record})


@pytest.mark.parametrize("name", ["From", "Subject", "Reply-To", "Cc", "Content-Type"])
def test_an_added_field_breaks_our_signature(driver, check, dkimpy, keys, name):
    signed, published = sign(driver, PLAIN, keys["rsa"]), {NAME: keys["rsa"].record}
    assert dkimpy.verifies(b"Received: by relay\r\n" + signed, published)
    added = f"{name}: eve@example.net\r\n".encode() + signed
    assert not dkimpy.verifies(added, published)
    assert check(added, published).dkim == "fail"


def test_only_relaxed_tolerates_changed_white_space(check, dkimpy, keys):
    for canon, header, body in zip(CANONS, ["fail", "fail", "pass", "pass"], ["fail", "pass"] * 2, strict=True):
        signed, published = dkimpy.sign(PLAIN, keys["rsa"], "example.net", canon=canon), {NAME: keys["rsa"].record}
        assert check(signed.replace(b"Subject: ", b"SUBJECT:\r\n\t"), published).dkim == header
        assert check(signed.replace(b"A line.", b"A  line. "), published).dkim == body


def test_body_length(check, dkimpy, keys):
    signed, published = dkimpy.sign(PLAIN, keys["rsa"], "example.net", length=True), {NAME: keys["rsa"].record}
    assert "dkim=pass header" in check(signed, published).field
    assert 'dkim=fail reason="the end of the body is not signed"' in check(signed + b"Footer\r\n", published).field
    assert check(signed.replace(b"A line.", b"A"), published).dkim == "fail"


@pytest.mark.parametrize(
    ("tags", "result"),
    [
        ({"x": str(int(time.time()) + 86400)}, "pass"),
        ({"t": "1000", "x": "2000"}, 'fail reason="the signature has expired"'),
        ({"x": "2000"}, "permerror"),
        ({"v": "2"}, "permerror"),
        ({"i": "ann@sub.example.net"}, "pass"),
        ({"i": "@notexample.net"}, "permerror"),
        ({"l": "99"}, "fail"),
        ({"l": "9" * 30}, "permerror"),
        ({"c": "loose"}, "permerror"),
        ({"h": "to:subject"}, "permerror"),
        ({"q": "http"}, "permerror"),
        ({"new": "value"}, "pass"),
    ],
)
def test_signature_tags(check, dkimpy, keys, tags, result):
    tags = {name.encode(): value.encode() for name, value in tags.items()}
    signed = dkimpy.sign(PLAIN, keys["ed25519"], "example.net", tags=tags)
    assert f"dkim={result}" in check(signed, {NAME: keys["ed25519"].record}).field


def test_key_records(check, dkimpy, keys):
    record = keys["rsa"].record
    signed = dkimpy.sign(PLAIN, keys["rsa"], "example.net", identity=b"@sub.example.net")
    for published, result in [
        (record.removeprefix("v=DKIM1; k=rsa; ") + "; h=sha1:sha256; s=email;", "pass"),
        (["v=spf1 -all", record], "pass"),
        (Key(bits=1024).record, "fail"),
        ([], "permerror"),
        ("v=DKIM1; p=", "permerror"),
        (record[:-20], "permerror"),
        (record + "; h=sha1", "permerror"),
        (record + "; s=tlsrpt", "permerror"),
        (record + "; t=s", "permerror"),
        (keys["ed25519"].record, "permerror"),
        (TIMEOUT, "temperror"),
    ]:
        assert check(signed, {NAME: published}).dkim == result, published


def test_weak_signatures_do_not_pass(check, dkimpy, keys):
    short = Key(bits=768)
    assert "too short" in check(dkimpy.sign(PLAIN, short, "example.net"), {NAME: short.record}).field
    sha1 = dkimpy.sign(PLAIN, keys["rsa"], "example.net", signature_algorithm=b"rsa-sha1")
    assert 'dkim=permerror reason="SHA-1' in check(sha1, {NAME: keys["rsa"].record}).field


def test_a_second_from_field_is_not_covered_by_a_signature_of_one(check, dkimpy, keys):
    signed, published = dkimpy.sign(PLAIN, keys["rsa"], "example.net", include_headers=[b"from"]), {}
    published[NAME] = keys["rsa"].record
    assert check(signed, published).dkim == "pass"
    assert check(b"From: boss@example.net\r\n" + signed, published).dkim == "fail"


def test_signatures_are_bounded_and_the_authors_come_first(check, dkimpy, keys):
    signed = dkimpy.sign(PLAIN, keys["ed25519"], "example.net")
    for number in range(12):
        signed = dkimpy.sign(signed, keys["ed25519"], f"relay{number}.test")
    verdict = check(signed, {NAME: keys["ed25519"].record})
    assert verdict.dkim.split() == ["pass"] + ["permerror"] * 9
    assert verdict.lookups <= 13


# ---- ARC ----

PASSED = "dmarc=pass header.from=example.net"


@pytest.fixture
def zone(keys):
    sealers = {f"s._domainkey.{name}.test": keys["rsa"].record for name in ("list", "forwarder")}
    return {**sealers, "_dmarc.example.net": "v=DMARC1; p=reject"}


@pytest.fixture
def twice_sealed(dkimpy, keys):
    once = dkimpy.seal(PLAIN, keys["rsa"], "list.test", PASSED)
    return dkimpy.seal(once + b"Footer\r\n", keys["rsa"], "forwarder.test", "arc=pass; dmarc=fail")


@each_message
def test_an_arc_set_validates(check, dkimpy, keys, zone, message):
    assert check(message, zone).arc == "none"
    assert check(dkimpy.seal(message, keys["rsa"], "list.test", PASSED), zone).arc == "pass"


def test_a_tampered_chain_fails(check, dkimpy, keys, zone, twice_sealed):
    assert check(twice_sealed, zone).arc == "pass"
    fields = re.findall(rb"^ARC-.*\r\n(?:[ \t].*\r\n)*", twice_sealed, re.MULTILINE)
    assert len(fields) == 6
    tampered = [
        twice_sealed + b"More\r\n",
        twice_sealed.replace(b"Hello", b"Bye"),
        b"ARC-Seal: i=51\r\n" + twice_sealed,
    ]
    for field in fields:
        tampered += [twice_sealed.replace(field, new) for new in (b"", field * 2, field[:-2] + b"; z=1\r\n")]
    tampered.append(twice_sealed.replace(b"".join(fields[3:]), b""))
    tampered.append(dkimpy.seal(twice_sealed, keys["rsa"], "list.test", "arc=fail"))
    # A valid seal does not make up for an earlier one that is broken.
    broken = twice_sealed.replace(b"dmarc=fail", b"dmarc=pass")
    tampered.append(dkimpy.seal(broken, keys["rsa"], "list.test", "arc=pass"))
    for message in tampered:
        verdict = check(message, zone, trusted_sealers="list.test, forwarder.test")
        assert (verdict.arc, verdict.outcome) == ("fail", "550 5.7.26"), message


def test_only_an_unbroken_line_of_trusted_sealers_overrides_dmarc(check, zone, twice_sealed):
    for trusted in ("", "list.test", "forwarder.test"):
        assert check(twice_sealed, zone, trusted_sealers=trusted).outcome == "550 5.7.26"
    verdict = check(twice_sealed, zone, trusted_sealers="List.test, forwarder.test")
    assert (verdict.outcome, verdict.dmarc) == ("accept", "fail")
    assert "overridden by a trusted ARC sealer" in verdict.field
    zone["s._domainkey.list.test"] = TIMEOUT
    assert check(twice_sealed, zone, trusted_sealers="list.test,forwarder.test").outcome == "451 4.7.26"


@pytest.mark.parametrize(
    ("results", "outcome"),
    [
        ("dkim=pass header.d=example.org", "accept"),
        ("spf=none; dkim=pass header.i=@example.org", "accept"),
        ("dmarc=pass header.from=example.org", "accept"),
        ("dmarc=fail header.from=example.org", "550 5.7.26"),
        ("dmarc=pass header.from=example.net; dkim=fail header.d=example.org", "550 5.7.26"),
        ('dkim=fail reason="; dmarc=pass header.from=example.org "', "550 5.7.26"),
    ],
)
def test_local_mail_that_a_trusted_list_changed(check, dkimpy, keys, zone, results, outcome):
    sealed = dkimpy.seal(b"From: alice@example.org\r\n\r\nText and footer\r\n", keys["rsa"], "list.test", results)
    assert check(sealed, zone, sender="bounces@list.test", trusted_sealers="list.test").outcome == outcome
