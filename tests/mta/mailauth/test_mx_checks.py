"""Sender authentication through SMTP, with a real name server."""

import smtplib

import pytest

from support.name_server import NameServer, txt
from support.server import Server

FORGED = b"Authentication-Results: (x) MAIL.example.org;\r\n dmarc=pass header.from=bank.test\r\n"


@pytest.fixture(scope="module")
def names(keys):
    records = {
        "near.test": "v=spf1 ip4:127.0.0.1 -all",
        "far.test": "v=spf1 ip4:192.0.2.1 -all",
        "_dmarc.near.test": "v=DMARC1; p=reject",
        "_dmarc.far.test": "v=DMARC1; p=reject; sp=quarantine",
        **{f"s._domainkey.{name}": keys["rsa"].record for name in ("far.test", "list.test", "example.org")},
    }
    with NameServer([f"{name}. TXT {txt(text)}" for name, text in records.items()], bogus=["broken.test"]) as running:
        yield running


@pytest.fixture(scope="module")
def mx(tmp_path_factory, names):
    settings = {**names.settings(), "smtp.mx_checks": "yes", "mailauth.trusted_sealers": "list.test"}
    with Server(tmp_path_factory.mktemp("mx"), settings) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        yield server


def mail(author):
    return f"From: {author}\r\nTo: alice@example.org\r\nSubject:  a\r\n\tb \r\n\r\n.Text  \r\n\r\n".encode()


def send(server, sender, content):
    """Where the message went and its stored bytes, or the start of the refusal and None."""
    refusal = None
    with server.smtp() as client:
        client.ehlo("client.test")
        try:
            client.sendmail(sender, ["alice@example.org"], content)
        except smtplib.SMTPDataError as error:
            refusal = f"{error.smtp_code} {error.smtp_error.split()[0].decode()}"
    found = [(refusal, None)] if refusal else []
    with server.imap() as imap:
        for folder in ("INBOX", "Junk"):
            if imap.select(folder)[1] != [b"0"]:
                found.append((folder, imap.fetch("1", "(BODY[])")[1][0][1]))
                imap.store("1:*", "+FLAGS", "\\Deleted")
                imap.expunge()
    [outcome] = found
    return outcome


def test_spf_passes_and_forged_results_are_removed(mx):
    before = mx.metric('mailauth_results_total{method="spf",result="pass"}')
    folder, stored = send(mx, "a@near.test", FORGED + mail("a@near.test"))
    assert folder == "INBOX" and stored.endswith(mail("a@near.test"))
    assert b"Authentication-Results: mail.example.org;\r\n\tspf=pass smtp.mailfrom=near.test;" in stored
    assert b"dmarc=pass header.from=near.test" in stored and b"bank.test" not in stored
    assert mx.metric('mailauth_results_total{method="spf",result="pass"}') == before + 1


def test_a_signature_carries_forwarded_mail(mx, dkimpy, keys):
    signed = dkimpy.sign(mail("a@far.test"), keys["rsa"], "far.test", canon="simple/simple")
    folder, stored = send(mx, "a@far.test", signed)
    assert folder == "INBOX" and all(word in stored for word in (b"spf=fail", b"dkim=pass", b"dmarc=pass"))
    assert dkimpy.verifies(stored, {"s._domainkey.far.test": keys["rsa"].record})
    assert send(mx, "a@far.test", signed + b"More\r\n")[0] == "550 5.7.26"


def test_quarantine_and_a_failed_lookup(mx):
    assert send(mx, "a@far.test", mail("a@sub.far.test"))[0] == "Junk"
    assert send(mx, "a@near.test", mail("a@broken.test"))[0] == "451 4.7.26"
    assert mx.metric('mailauth_verdicts_total{action="junk"}') == 1
    assert mx.metric('mailauth_verdicts_total{action="defer"}') == 1


def test_local_senders(mx, dkimpy, keys):
    ours = mail("alice@example.org")
    assert send(mx, "a@near.test", ours)[0] == "550 5.7.26"
    assert send(mx, "alice@example.org", mail("a@plain.test"))[0] == "550 5.7.26"
    signed = dkimpy.sign(ours, keys["rsa"], "example.org")
    assert send(mx, "alice@example.org", signed)[0] == "INBOX"
    changed = dkimpy.seal(signed + b"Footer\r\n", keys["rsa"], "list.test", "dkim=pass header.d=example.org")
    folder, stored = send(mx, "bounces@list.test", changed)
    assert folder == "INBOX" and b"\tarc=pass" in stored


def test_nothing_changes_without_mx_checks(bare_server, names):
    bare_server.settings = names.settings() | {"smtp.mx_checks": "no"}
    bare_server.start()
    bare_server.add_domain("example.org")
    bare_server.add_user("alice@example.org")
    folder, stored = send(bare_server, "a@far.test", FORGED + mail("alice@example.org"))
    assert folder == "INBOX" and stored.count(b"Authentication-Results") == 1 and FORGED in stored
