"""Who may send, as whom, and what the server adds to their mail."""

import base64
import email
import email.policy
import smtplib

import pytest

from support.patience import until
from support.sending import inbox, incoming, message, send_with, submit


def refusal(action, *arguments, **more):
    with pytest.raises(smtplib.SMTPResponseException) as raised:
        action(*arguments, **more)
    return f"{raised.value.smtp_code} {raised.value.smtp_error.decode()}"


@pytest.mark.settings({"outbound.enabled": "no"})
def test_without_sending_nothing_is_relayed_and_the_header_is_still_checked(server):
    assert "Relay access denied" in refusal(submit, server, "x@example.net")
    assert refusal(submit, server, "bob@example.org", options=["HOLDFOR=5"]).startswith("555")
    assert "From header" in refusal(submit, server, "bob@example.org", message(author="bob@example.org"))
    submit(server, "bob@example.org")
    [copy] = inbox(server, "bob@example.org")
    assert copy["Date"] and copy["Message-ID"]
    with server.submission() as client:
        assert not client.has_extn("dsn")


def test_only_users_and_configured_networks_relay(start, remote):
    server = start({"outbound.networks": "127.0.0.8/30, 2001:db8::/32"})
    with server.smtp() as stranger, server.lmtp() as agent:
        for client in (stranger, agent):
            assert "Relay access denied" in refusal(send_with, client, "x@example.net", message())
        for trick in ("x%example.net@example.org", '"x@example.net"@example.org', "example.net!x@example.org"):
            assert refusal(send_with, stranger, trick, incoming(), "ann@example.net")[0] == "5"
    with server.submission(user=None) as client:
        assert refusal(send_with, client, "x@example.net", message()).startswith("530")
    for host, may in [("127.0.0.7", False), ("127.0.0.11", True), ("127.0.0.12", False)]:
        with smtplib.SMTP("127.0.0.1", server.port("smtp"), source_address=(host, 0)) as client:
            client.ehlo()
            client.mail("scanner@example.org")
            assert (client.rcpt("x@example.net")[0] == 250) == may
            assert not may or client.data(b"A scan is attached.\r\n")[0] == 250
    until(lambda: remote.mails)
    sent = email.message_from_bytes(remote.mails[0].content)
    assert (sent["From"], sent.get_payload()) == ("<scanner@example.org>", "A scan is attached.\r\n")


def test_a_wrong_network_fails_the_check(bare_server):
    bare_server.settings = {"outbound.networks": "192.0.2.0/33"}
    with pytest.raises(RuntimeError, match='outbound.networks.*"192.0.2.0/33" is not'):
        bare_server.start()


FORGED = [
    "From: bob@example.org",
    "from : Bob <BOB@example.org>",
    "From: alice@example.org, bob@example.org",
    "From: alice@example.org\r\nFrom: bob@example.org",
    "From: alice@example.org <bob@example.org>",
    "From: <alice@example.org> <bob@example.org>",
    "From: <alice@example.org <bob@example.org>>",
    "From: (<bob@example.org>) <alice@example.org>",
    "From: Team: bob@example.org;",
    "From: Bob",
    "From: ceo@example.net",
    "From: alice@example.org\r\nSender: bob@example.org",
    "Resent-From: alice@example.org\r\nFrom: bob@example.org",
    "Resent-From: bob@example.org\r\nFrom: ann@example.net",
]
HONEST = [
    "From: Alice <ALICE@example.org>",
    'From: "bob@example.org" <alice+list@example.org>',
    "From: Doe, Alice\r\n <sales@example.org>",
    "From: =?utf-8?q?Al=C3=AFce?= <alice@example.org> (at work)",
    "Resent-From: alice@example.org\r\nFrom: ann@example.net",
    "Subject: no author",
]


def test_the_from_header_must_be_the_users_own(start):
    server = start()
    server.ctl("alias", "set", "sales@example.org", "alice@example.org")
    for header in FORGED:
        assert refusal(submit, server, "bob@example.org", f"{header}\r\n\r\nText\r\n").startswith("550 5.7.1"), header
    for header in HONEST:
        submit(server, "bob@example.org", f"{header}\r\n\r\nText\r\n")
    assert len(inbox(server, "bob@example.org")) == len(HONEST)


def test_missing_fields_are_added_and_bcc_is_removed(start, remote):
    server = start()
    submit(server, "x@example.net", message(fields="Bcc: x@example.net,\r\n y@example.net\r\nTo: z@example.net\r\n"))
    until(lambda: remote.mails)
    given = "Date: Mon, 4 Mar 2019 10:00:00 +0000\r\nMessage-Id: <mine@example.org>\r\n"
    submit(server, "x@example.net", message(fields=given))
    until(lambda: len(remote.mails) == 2)
    completed, kept = (email.message_from_bytes(mail.content) for mail in remote.mails)
    assert email.utils.parsedate(completed["Date"]) and completed["Message-ID"].endswith("@mail.example.org>")
    assert completed["To"] == "z@example.net" and b"y@example.net" not in remote.mails[0].content
    assert kept.get_all("Message-ID") == ["<mine@example.org>"] and len(kept.get_all("Date")) == 1


def test_the_extensions_check_their_parameters(start):
    server = start({"submission.max_hold": "1 d"})
    with server.submission() as client:
        assert all(client.has_extn(name) for name in ("dsn", "mt-priority", "requiretls"))
        assert client.esmtp_features["futurerelease"].startswith("86400 20")
        for wrong in (["HOLDFOR=86401"], ["HOLDFOR=1", "HOLDUNTIL=2020-01-01T00:00:00Z"], ["HOLDUNTIL=soon"],
                      ["HOLDUNTIL=2999-01-01T00:00:00Z"], ["MT-PRIORITY=10"], ["REQUIRETLS=yes"]):  # fmt: skip
            assert client.mail("alice@example.org", wrong)[0] == 501, wrong
    with server.smtp() as client:
        client.ehlo()
        assert not client.has_extn("futurerelease") and not client.has_extn("requiretls")
        assert {client.mail("ann@example.net", [option])[0] for option in ("HOLDFOR=1", "REQUIRETLS")} == {555}


def test_long_lines_are_repaired_and_keep_their_text(start, remote):
    html, blob, words = "<p>" + "ü=" * 900 + "</p>", bytes(range(256)) * 9, " ".join(["word"] * 500)
    parts = [
        f"Content-Type: text/html; charset=utf-8\r\nContent-Transfer-Encoding: 8bit\r\n\r\n{html}",
        f"Content-Type: image/png\r\nContent-Transfer-Encoding: base64\r\n\r\n{base64.b64encode(blob).decode()}",
    ]
    body = "".join(f"--b\r\n{part}\r\n" for part in parts) + "--b--\r\n"
    fields = f"MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=b\r\nX-Unbroken: {'x' * 3000}\r\n"
    server = start()
    submit(server, "ann@example.net", message(words, fields=fields, body=body))
    until(lambda: remote.mails)
    submit(server, "ann@example.net", message(body=words + "\r\n"))
    until(lambda: len(remote.mails) == 2)
    assert max(len(line) for mail in remote.mails for line in mail.content.split(b"\r\n")) <= 998
    mixed, plain = (email.message_from_bytes(mail.content, policy=email.policy.default) for mail in remote.mails)
    assert [mixed["Subject"], *(part.get_content() for part in mixed.iter_parts())] == [words, html, blob]
    assert (plain.get_content().strip(), plain["MIME-Version"]) == (words, "1.0")


def test_an_encoded_name_may_look_like_an_address(start, remote):
    submit(start(), "ann@example.net", message(author="=?utf-8?Q?=C3=84nn@home.test?= <alice@example.org>"))
    until(lambda: remote.mails)
