"""The stages of a session, and the conditions that need no DNS."""

import base64
import smtplib
from email.message import EmailMessage

import pytest

from support.patience import until
from support.sending import incoming


def with_attachment(name, kind="application/octet-stream"):
    mail = EmailMessage()
    mail["From"] = "Ann <ann@bank.example>"
    mail["Subject"] = "Grüße"
    mail.set_content("The Überweisung is <b>due</b>.\n", cte="base64")
    mail.add_attachment(b"MZ", *kind.split("/"), filename=name)
    return mail.as_bytes(policy=mail.policy.clone(linesep="\r\n"))


def test_connect(plain):
    plain.use_one("connect", "client: [10.0.0.0/8, 127.0.0.0/8], listener: smtp", "reject: 'Not from ${client}'")
    with pytest.raises(smtplib.SMTPConnectError, match=r"554, b'5\.7\.1 Not from 127\.0\.0\.1"):
        plain.smtp()
    assert plain.send_lmtp(plain.users(1))[0].startswith("250 ")
    plain.use_one("connect", "not: {client: 10.0.0.0/8}", "defer")
    with pytest.raises(smtplib.SMTPConnectError, match="421"):
        plain.smtp()


def test_helo_cannot_be_skipped_or_ignored(plain):
    plain.use_one("helo", "helo_valid: no")
    with plain.smtp() as client:
        assert client.docmd("MAIL FROM:<a@example.net>")[0] == 503
        for name, code in [("a.example", 250), ("[192.0.2.1]", 250), ("192.0.2.1", 550), ("desktop", 550)]:
            assert (client.ehlo(name)[0], client.helo(name)[0]) == (code, code)
        assert client.docmd("MAIL FROM:<a@example.net>")[0] == 503


def test_a_refused_login_looks_like_a_wrong_password(plain):
    barred, other = plain.users(2)
    plain.use_one("auth", f"login: {barred}, tls: yes")
    with plain.submission(None) as client:
        client.ehlo()
        for user, password in [(barred.upper(), "holdfast"), (barred, "wrong")]:
            secret = base64.b64encode(f"\0{user}\0{password}".encode()).decode()
            assert client.docmd(f"AUTH PLAIN {secret}") == (535, b"5.7.8 Authentication failed")
        assert client.mail(barred)[0] == 530
        client.login(other, "holdfast")
        assert client.mail(other)[0] == 250


def test_authentication_is_a_condition(plain):
    [user] = plain.users(1)
    plain.use_one("mail", "sender_local: yes, authenticated: no, trusted: no", "reject: 530 5.7.0 Log in")
    assert plain.send(user, sender=user).startswith("530 5.7.0 Log in")
    assert plain.send(user).startswith("250 ")
    assert plain.send(user, sender=user, client=plain.submission(user)).startswith("250 ")


def test_rcpt_sees_through_aliases_and_details(plain):
    closed, other = plain.users(2)
    plain.ctl("alias", "set", "front@example.org", closed)
    plain.use_one("rcpt", f"any: [{{recipient: {closed}}}, {{recipients_over: 1}}]")
    with plain.smtp() as client:
        client.ehlo()
        client.mail("ann@example.net")
        given = [closed.upper(), closed.replace("@", "+x@"), "front@example.org", other, other.replace("@", "+x@")]
        assert [client.rcpt(address)[0] for address in given] == [550, 550, 550, 250, 550]
        assert client.data(incoming())[0] == 250
    assert plain.counts(closed, other) == [0, 1]


def test_the_first_final_action_wins(plain):
    [user] = plain.users(1)
    plain.use("""
        - {name: friends, stage: mail, if: {sender: ["*@friend.example", "<>"]}, then: accept}
        - {name: others, stage: mail, then: {defer: "452 4.3.2 Not now"}}
        """)
    codes = [plain.send(user, sender=sender)[:9] for sender in ("a@FRIEND.example", "", "a@friend.example.net")]
    assert codes == ["250 2.0.0", "250 2.0.0", "452 4.3.2"]


@pytest.mark.parametrize(
    ("holds", "fails"),
    [
        ("header: {name: subject, is: GRÜßE}", "header: {name: Subject, is: Grü}"),
        ("header: Received", "header: List-Id"),
        ("header: {name: From, regex: '^ann <.*>$'}", "header: {name: From, matches: 'ann@*'}"),
        ("from: '*@bank.example'", "from: Ann"),
        ("body: überweisung", "body: MZ"),
        ("body: {regex: 'is +<b>due'}", "body: {regex: '^due'}"),
        ("attachment_name: ['*.com', '*.exe']", "attachment_name: '*.pdf'"),
        ("attachment_type: application/*", "attachment_type: text/*"),
        ("size_over: 300", "size_over: 1K"),
        ("recipient_local: yes", "spam_score_over: -1"),
        ("all: [{not: {tls: yes}}, {helo: client.*}]", "any: [{tls: yes}, {login: '*'}]"),
    ],
)
def test_content_conditions(plain, holds, fails):
    [user] = plain.users(1)
    content = with_attachment("Rechnung für Sie.pdf.EXE.")
    plain.use_one("data", holds)
    assert plain.send(user, content).startswith("550 5.7.1 Rejected by policy")
    plain.use_one("data", fails)
    assert plain.send(user, content).startswith("250 ")
    assert plain.counts(user) == [1]


def test_text_from_a_mail_cannot_add_a_reply_line_or_a_field(plain):
    [user] = plain.users(1)
    name = base64.b64encode(b"a\r\n250 OK\r\nX-Evil: 1\r\n\r\n.exe").decode()
    content = incoming(fields=f'Content-Type: application/x-a; name="=?utf-8?b?{name}?="\r\n')
    plain.use_one("data", "attachment_name: '*.exe'", "reject: 'No ${match}'")
    with plain.smtp() as client:
        client.ehlo()
        client.mail("ann@example.net")
        client.rcpt(user)
        code, text = client.data(content)
        assert code == 550 and b"X-Evil" in text and b"\n" not in text
        assert client.docmd("VRFY x")[0] == 252
    plain.use_one("data", "attachment_name: '*.exe'", "add_header: {X-File: '${match}'}, strip_attachments")
    assert plain.send(user, content).startswith("250 ")
    stored = plain.last(user)
    assert "X-Evil" in stored["X-File"] and "X-Evil" not in stored and stored["Subject"] == "Hello"


def test_a_message_that_cannot_be_examined_is_deferred(plain):
    [user] = plain.users(1)
    nested = "".join(f"Content-Type: multipart/mixed; boundary=b{i}x\r\n\r\n--b{i}x\r\n" for i in range(150))
    plain.use_one("data", "attachment_name: '*.exe'")
    reply = plain.send(user, f"{nested}Content-Type: application/x-a; name=a.exe\r\n\r\nMZ\r\n".encode())
    assert reply.startswith("451 4.3.0") and "too many MIME parts" in plain.traced(reply)[0]
    assert plain.counts(user) == [0] and "rule-failed" in plain.log_text()


def test_greylisting(plain):
    user, other = plain.users(2)
    plain.use_one("rcpt", "", "greylist: 1h")
    for _ in range(2):
        assert plain.send(user).startswith("451 4.7.1 Greylisted")
    assert plain.send_lmtp([user])[0].startswith("250 ")
    assert plain.send(user, sender=other, client=plain.submission(other)).startswith("250 ")
    plain.restart()
    plain.use_one("rcpt", "", "greylist: 1ms")
    neighbour = smtplib.SMTP("127.0.0.1", plain.port("smtp"), source_address=("127.0.0.2", 0))
    assert plain.send(user, client=neighbour).startswith("250 ")
    stranger = smtplib.SMTP("127.0.0.1", plain.port("smtp"), source_address=("127.0.1.1", 0))
    assert plain.send(user, client=stranger).startswith("451 ")
    assert plain.send(other).startswith("451 ")
    until(lambda: plain.send(other).startswith("250 "))
    plain.use_one("rcpt", "", "greylist: 1h")
    assert plain.send(user).startswith("250 ")
