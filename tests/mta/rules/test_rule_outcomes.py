"""What happens to each recipient after DATA and before sending, and what the sender is told."""

import email
import email.policy
import re
from email.message import EmailMessage

from support.dkim_counterparts import Dkimpy
from support.patience import until
from support.sending import inbox, incoming, message, queued, statuses

RELAYED = incoming(fields="Received: from a.example by b.example id 4711; Sat, 26 Dec 2026 04:00:00 +0000\r\n")


def by_recipient(server, actions, stage="data"):
    server.use(
        "".join(
            f"- {{name: r{i}, stage: {stage}, if: {{recipient: '{address}'}}, then: [{action}]}}\n"
            for i, (address, action) in enumerate(actions.items())
        )
    )


def submit(server, user, recipients, content=None):
    return server.send(recipients, content, sender=user, client=server.submission(user))


def arrived(remote, address):
    until(lambda: address in remote.recipients())
    [mail] = [mail for mail in remote.mails if address in mail.recipients]
    return mail


def test_lmtp_has_a_reply_for_each_recipient(plain):
    users = plain.users(5)
    by_recipient(plain, dict(zip(users, ["reject: Closed", "defer", "discard", "junk"], strict=False)))
    replies = plain.send_lmtp([*users, users[0], users[4]])
    assert [reply[:3] for reply in replies] == ["550", "451", "250", "250", "250", "550", "250"]
    assert plain.counts(*users) == [0, 0, 0, 0, 1] and plain.counts(users[3], folder="Junk") == [1]


def test_one_deferral_defers_the_mail_before_anything_happens(plain):
    first, second, third, archive = plain.users(4)
    stored = plain.metric("repository_stored_total")
    by_recipient(plain, {first: f"copy: {archive}", second: "store", third: "defer"})
    assert plain.send([first, second, third]).startswith("451 4.7.1")
    assert plain.counts(first, second, third, archive) == [0] * 4
    assert plain.metric("repository_stored_total") == stored


def test_without_sending_the_reply_tells_of_a_partial_refusal(receiving):
    welcome, closed = receiving.users(2)
    by_recipient(receiving, {closed: "reject: Closed"})
    assert receiving.send([welcome, closed]).startswith(
        f"550 5.7.1 Delivered to some recipients, but not to <{closed}>: Closed"
    )
    assert receiving.counts(welcome, closed) == [1, 0]


def test_with_sending_a_partial_refusal_is_bounced(sending):
    author, welcome, closed, tagged = sending.users(4)
    by_recipient(sending, {closed: "reject: 550 5.2.1 Closed", tagged: "add_header: {X-Tag: a}"})
    assert submit(sending, author, [closed]).startswith("550 5.2.1 Closed")
    assert submit(sending, author, [welcome, closed, tagged]).startswith("250 ")
    [report] = inbox(sending, author, 1)
    assert {address: block["Status"] for address, block in statuses(report).items()} == {closed: "5.2.1"}
    until(lambda: not queued(sending))
    assert sending.counts(welcome, closed, tagged) == [1, 0, 1]
    assert sending.last(tagged)["X-Tag"] == "a" and "X-Tag" not in sending.last(welcome)


def test_a_full_mailbox_in_one_group_is_bounced(sending):
    author, welcome, full = sending.users(3)
    sending.ctl("user", "quota", full, "100", "0")
    by_recipient(sending, {full: "add_header: {X-Tag: a}"})
    assert submit(sending, author, [welcome, full]).startswith("250 ")
    assert statuses(inbox(sending, author, 1)[0])[full]["Status"] == "5.2.2"


def test_bounce_accepts_and_reports(sending):
    author, user = sending.users(2)
    by_recipient(sending, {user: "bounce: Gone away"})
    assert submit(sending, author, user).startswith("250 ")
    assert "Gone away" in inbox(sending, author, 1)[0].as_string() and sending.counts(user) == [0]
    until(lambda: not queued(sending))


def test_the_members_of_a_group_have_their_own_outcomes(plain):
    reader, filer, dropper = plain.users(3)
    plain.ctl("alias", "set", "team@example.org", reader, filer, dropper)
    by_recipient(plain, {filer: "folder: Lists/Tëam", dropper: "discard"})
    assert plain.send("team@example.org").startswith("250 ")
    assert plain.counts(reader, filer, dropper) == [1, 0, 0] and plain.counts(filer, folder="Lists/Tëam") == [1]


def test_a_retry_is_recognised_whatever_the_rules_add(plain):
    one, two, archive = plain.users(3)
    plain.use_one("data", "", f"add_header: {{X-For: '${{recipient}} ${{rule}}'}}, copy: {archive}")
    assert plain.send([one, two], RELAYED).startswith("250 2.0.0 delivered")
    plain.use_one("data", "", f"footer: Another, copy: {archive}")
    assert plain.send([one, two], RELAYED).startswith("250 2.0.0 duplicate suppressed, already")
    plain.use("")
    assert plain.send([one, two], RELAYED).startswith("250 2.0.0 duplicate suppressed, already")
    assert plain.counts(one, two, archive) == [1, 1, 1] and plain.last(two)["X-For"].startswith(two)


def test_large_shared_content_is_not_mixed_up_between_groups(plain):
    users = plain.users(4)
    body = "0123456789\r\n" * 60000
    by_recipient(plain, {users[0]: "footer: One", users[1]: "footer: One", users[2]: "footer: Two"})
    assert plain.send(users, incoming(body=body)).startswith("250 ")
    ends = [plain.last_bytes(user).partition(body.encode())[2] for user in users]
    assert ends == [b"\r\nOne\r\n", b"\r\nOne\r\n", b"\r\nTwo\r\n", b""]


def test_copy_and_redirect(sending):
    away, deputy, archive = sending.users(3)
    by_recipient(sending, {away: f"copy: [{archive}, log@far.example], redirect: [{deputy}, home@far.example]"})
    assert sending.send(away).startswith("250 ")
    forwarded, copied = (arrived(sending.remote, f"{name}@far.example") for name in ("home", "log"))
    assert forwarded.sender.startswith("SRS0=") and f"Delivered-To: {away}".encode() in copied.content
    until(lambda: sending.counts(away, deputy, archive) == [0, 1, 1])
    assert sending.send(away, forwarded.content).startswith("250 ")
    until(lambda: not queued(sending))
    assert sending.remote.asked["home@far.example"] == sending.remote.asked["log@far.example"] == 1


def test_a_copy_that_cannot_be_made_defers_the_mail(receiving):
    user, full = receiving.users(2)
    receiving.ctl("user", "quota", full, "100", "0")
    for address in ("nobody@example.org", "a@far.example", full):
        receiving.use_one("data", "", f"copy: {address}")
        assert receiving.send(user).startswith("451 4.3.0")
    assert receiving.counts(user) == [0]


def test_a_route_survives_retries_and_a_restart(sending):
    [author] = sending.users(1)
    sending.gateway.replies["a@partner.example"] = "451 4.0.0 Later"
    by_recipient(sending, {"a@partner.example": "route: gateway"})
    assert submit(sending, author, ["a@partner.example", "b@partner.example"]).startswith("250 ")
    arrived(sending.remote, "b@partner.example")
    until(lambda: sending.gateway.asked["a@partner.example"])
    sending.use("")
    routes = sending.settings.pop("outbound.routes_file")
    sending.restart()
    until(lambda: "The route gateway is not in" in str(queued(sending)))
    sending.settings["outbound.routes_file"] = routes
    sending.gateway.replies.clear()
    sending.restart()
    arrived(sending.gateway, "a@partner.example")
    assert not sending.remote.asked["a@partner.example"]


def test_the_send_stage(sending):
    [author] = sending.users(1)
    actions = {"wait": "defer: Held", "no": "reject: Barred", "drop": "discard", "keep": "store: held"}
    actions |= {"via": "route: gateway", "sign": "footer: Ltd., remove_header: X-Internal"}
    by_recipient(sending, {f"{name}@send.example": action for name, action in actions.items()}, "send")
    recipients = [f"{name}@send.example" for name in [*actions, "other"]]
    reply = submit(sending, author, recipients, message(author=author, fields="X-Internal: 1\r\n"))
    assert list(statuses(inbox(sending, author, 1)[0])) == ["no@send.example"]
    assert arrived(sending.remote, "other@send.example").content.endswith(b"X-Internal: 1\r\n\r\nHow are you?\r\n")
    assert arrived(sending.remote, "sign@send.example").content.endswith(b"Hello\r\n\r\nHow are you?\r\n\r\nLtd.\r\n")
    arrived(sending.gateway, "via@send.example")
    assert "r2 at send for drop@send.example: discard" in sending.traced(reply)
    assert "repository=held" in sending.log_text()
    until(lambda: ["Held" in str(row) for row in queued(sending)] == [True])
    sending.use("")
    arrived(sending.remote, "wait@send.example")
    assert not any(sending.remote.asked[f"{name}@send.example"] for name in ("no", "drop", "keep", "via"))


def test_the_signature_covers_the_changes_of_both_stages(sending):
    [author] = sending.users(1)
    [key] = sending.api("GET", "/v1/domains/example.org/dkim")["keys"]
    sending.use("""
        - {name: early, stage: data, then: {prefix_subject: "[Out]"}}
        - {name: late, stage: send, then: {footer: Ltd.}}
        """)
    assert submit(sending, author, "signed@far.example").startswith("250 ")
    content = arrived(sending.remote, "signed@far.example").content
    assert b"Subject: [Out] Hello" in content and content.endswith(b"Ltd.\r\n")
    with Dkimpy() as dkimpy:
        assert dkimpy.verifies(content, {key["record_name"]: key["record_value"]})


def test_a_mail_is_stored_once_for_its_recipients(plain):
    users = plain.users(4)
    plain.use(f"""
        - {{name: audit, stage: data, then: {{store_copy: audit}}}}
        - {{name: hold, stage: data, if: {{recipient: [{users[0]}, {users[1]}]}}, then: store}}
        """)
    before = len(plain.log_text())
    assert [reply[:13] for reply in plain.send_lmtp(users)] == ["250 2.0.0 acc"] * 2 + ["250 2.0.0 del"] * 2
    stored = re.findall(r'repository=(\w+) .* recipients=(\d) reason="(.*?)"', plain.log_text()[before:])
    assert stored == [("audit", "4", "rule audit"), ("quarantine", "2", "rule hold")]
    assert plain.counts(*users) == [0, 0, 1, 1]


def test_accepted_mail_that_cannot_be_processed_goes_to_the_errors_repository(sending):
    [author] = sending.users(1)
    nested = "".join(f"Content-Type: multipart/mixed; boundary=b{i}x\r\n\r\n--b{i}x\r\n" for i in range(150))
    sending.use_one("send", "", "strip_attachments")
    assert submit(sending, author, "deep@far.example", f"From: {author}\r\n{nested}".encode()).startswith("250 ")
    until(lambda: "repository=errors" in sending.log_text() and not queued(sending))
    assert not sending.remote.asked["deep@far.example"]


def test_edits_are_readable_by_a_mail_library(plain):
    [user] = plain.users(1)
    mail = EmailMessage(email.policy.SMTP)
    mail["Subject"] = "Größe " * 20
    mail["X-Secret"] = "1"
    mail.set_content("Déjà vu\n", charset="iso-8859-1", cte="8bit")
    mail.add_alternative("<html><BODY>Привет</BODY></html>", subtype="html", charset="koi8-r", cte="base64")
    mail.add_attachment(b"MZ" * 100, "application", "octet-stream", filename="prüfung.exe")
    mail.add_attachment("Notes\n", filename="notes.txt")
    plain.use("""
        - name: all
          stage: data
          then:
            prefix_subject: "[Ëxtern]"
            remove_header: x-secret
            set_header: {Reply-To: "Jörg Müller <j@example.org>"}
            strip_attachments: {name: "*.exe"}
            footer: "Société <€>"
        """)
    assert plain.send(user, mail.as_bytes()).startswith("250 ")
    stored = plain.last(user)
    assert stored["Subject"] == ("[Ëxtern] " + "Größe " * 20).strip() and "X-Secret" not in stored
    [address] = stored["Reply-To"].addresses
    assert (address.display_name, address.addr_spec) == ("Jörg Müller", "j@example.org")
    texts = [part.get_content().replace("\r", "") for part in stored.walk() if not part.is_multipart()]
    assert texts == [
        "Déjà vu\n\nSociété <€>\n",
        "<html><BODY>Привет\n<p>Soci&#233;t&#233; &#60;&#8364;&#62;</p>\n</BODY></html>\n",
        'The mail server removed the attachment "prüfung.exe".\n',
        "Notes\n",
    ]
    assert not any(part.defects for part in stored.walk())
