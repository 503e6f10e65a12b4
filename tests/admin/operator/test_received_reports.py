"""DMARC and TLS reports, and the preview of quarantined mail."""

import gzip
import io
import itertools
import re
import zipfile

import pytest

from support.console import basic, call
from support.patience import until
from support.reports import attached, report

NUMBERS = itertools.count()


@pytest.fixture
def domain(site):
    name = f"reported{next(NUMBERS)}.test"
    site.add_domain(name)
    site.add_user(f"postmaster@{name}")
    return name


def zipped(text, method=zipfile.ZIP_DEFLATED):
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w", method) as archive:
        archive.writestr("report.xml", text)
    return out.getvalue()


def summary(site, domain, count):
    until(lambda: site.api("GET", f"/v1/domains/{domain}/reports")["reports"] >= count)
    answer = site.api("GET", f"/v1/domains/{domain}/reports")
    assert answer["reports"] == count
    return [tuple(one.values())[:-1] for one in answer["sources"]]


def test_reports_are_summed_up_once_each(site, domain):
    xml = report("dmarc", domain)
    mails = [attached(gzip.compress(xml.encode()), "gzip")] * 2 + [attached(zipped(xml.replace(">17<", ">18<")), "zip")]
    for mail in [*mails, attached(gzip.compress(report("tls", domain).encode()), "tlsrpt+gzip")]:
        assert site.send(f"Postmaster@{domain}", mail).startswith("250")
    assert summary(site, domain, 3) == [
        ("dmarc", "198.51.100.7", 0, 16, "DKIM passes only for shop.test, SPF fails"),
        ("tls", "Big Mail", 0, 2, "certificate-expired"),
        ("tls", "Big Mail", 0, 1, "no reason given"),
        ("dmarc", "192.0.2.25", 240, 0, "DKIM passes, SPF passes"),
        ("tls", "Big Mail", 50, 0, ""),
    ]
    reporters = [one["reporters"] for one in site.ctl_json("domain", "reports", domain)["sources"]]
    assert reporters == [["big.test"], ["Big Mail"], ["Big Mail"], ["big.test"], ["Big Mail"]]
    assert "certificate-expired" in site.ctl("domain", "reports", domain, "7").stdout
    site.api("DELETE", f"/v1/users/postmaster@{domain}")
    site.api("DELETE", f"/v1/domains/{domain}")
    site.add_domain(domain)
    assert summary(site, domain, 0) == []


def test_untidy_reports_are_read(site, domain):
    xml = report("dmarc", domain)
    forms = [
        "\ufeff\r\n" + xml.replace("\n", "\r\n"),
        xml.replace("<feedback>", '<feedback xmlns="urn:ietf:params:xml:ns:dmarc-2.0"><extension><x/></extension>'),
        re.sub(r"<(/?)(\w)", r"<\1d:\2", xml).replace("<d:feedback>", '<d:feedback xmlns:d="urn:x">'),
        xml.replace(">pass<", ">\n Pass <").replace(domain, domain.upper()),
        xml.replace("UTF-8", "ISO-8859-1").replace("big.test", "gro\xdf.test"),
    ]
    for number, text in enumerate(forms):
        content = text.replace(">17<", f">{number}<").encode("latin-1" if "8859" in text else "utf-8")
        site.send(f"postmaster+reports@{domain}", attached(content, "octet-stream"))
    assert summary(site, domain, 5)[-1][2] == 600


def test_bad_reports_are_delivered_and_ignored(site, domain):
    xml = report("dmarc", domain)
    bad = {
        "unpacks to more": gzip.compress(xml.encode() + b" " * 50_000_000),
        "to more than 4 MiB": zipped(xml + " " * 50_000_000),
        "archive is damaged": gzip.compress(xml.encode())[:-40],
        "unusual kind": zipped(xml, zipfile.ZIP_LZMA),
        "XML is invalid": gzip.compress(gzip.compress(xml.encode())),
        "more than 256 KiB": gzip.compress(b'{"a": [' + b"{}," * 1_000_000 + b"0]}"),
        "document type": xml.replace("<feedback>", '<!DOCTYPE f [<!ENTITY a "aaaa">]><feedback>&a;'),
        "nested too deeply": "<a>" * 100_000,
        "another domain": report("dmarc", "not" + domain),
        "in the future": re.sub(r"<begin>\d+", "<begin>99999999999", xml),
        "JSON is invalid": "{" + "[" * 100_000,
    }
    for reason, content in bad.items():
        assert site.send(f"postmaster@{domain}", attached(content)).startswith("250")
        assert re.search(f"report-ignored.*{reason}", site.log_text().splitlines()[-1]), reason
    site.send(f"postmaster@{domain}", attached(xml, **{"X-Junk": "1"}))
    record = re.search(r"<record>.*?</record>", xml, re.S)[0]
    many = "".join(record.replace("192.0.2.25", f"2001:db8::{number}") for number in range(299))
    many += record.replace("192.0.2.25", "2001:db8::ffff") * 2
    site.send(f"postmaster@{domain}", attached(xml.replace(">17<", ">18<").replace(record, many)))
    sources = summary(site, domain, 1)
    assert (len(sources), sum(one[2] for one in sources)) == (200, 301 * 120)
    assert "2001:db8::ffff" in str(sources)
    assert site.counts(f"postmaster@{domain}") == [len(bad) + 1]


def test_a_preview_is_text_and_a_user_sees_only_their_own_quarantine(site):
    user, other = site.users(2)
    content = (
        'From: =?utf-8?q?B=C3=A4nk?= <ann@example.net>\r\nSubject: Pay\r\nX-Hold: 1\r\n'
        'Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\nContent-Type: text/html\r\n\r\n'
        '<script>alert(1)</script><a href="https://bad.test/">Pay now</a>\x1b[2J\r\n--b\r\n'
        'Content-Type: application/x-msdownload; name="bill.exe"\r\n\r\nMZ\r\n--b--\r\n'
    )  # fmt: skip
    site.ctl("alias", "set", "bills@example.org", user)
    site.send("bills@example.org", content.encode())
    port = site.port("self_service")
    [mail] = call(port, basic(user), "GET", f"/v1/users/{user}/quarantine")[1]["mails"]
    assert call(port, basic(other), "GET", f"/v1/users/{other}/quarantine")[1]["mails"] == []
    shown = site.ctl_json("repository", "preview", "quarantine", mail["id"])
    assert (shown["author"], shown["attachments"]) == (
        "Bänk <ann@example.net>",
        ["bill.exe (application/x-msdownload)"],
    )
    assert "Pay now" in shown["text"] and not re.search("alert|<a|\x1b", shown["text"])
