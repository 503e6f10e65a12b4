"""Delivery status notifications (RFC 3461, 3464), read with Python's email package."""

import smtplib

import pytest

from support.patience import until
from support.sending import QUICK_RETRIES, inbox, incoming, message, queued, send_with, statuses, submit


def text_of(report):
    return " ".join(report.get_payload(0).get_content().split())


def test_a_bounce_explains_the_failure_and_returns_the_message(start, remote):
    server = start()
    remote.replies["*"] = "550-5.1.1 No such user\r\n550 5.1.1 Action: delivered"
    content = message(fields="Message-ID: <one@example.org>\r\n")
    name = submit(server, "x@example.net", content, options=["ENVID=a+2Bb"], rcpt_options=["ORCPT=rfc822;X@a.example"])
    [report] = inbox(server, count=1)
    assert (report["Return-Path"], report["Auto-Submitted"]) == ("<>", "auto-replied")
    assert report["References"] == "<one@example.org>" and report["Date"] and report["Message-ID"]
    assert "The address does not exist" in text_of(report) and "No such user" in text_of(report)
    assert name in text_of(report)
    assert report.get_payload(1).get_payload(0)["Original-Envelope-Id"] == "a+b"
    status = statuses(report)["x@example.net"]
    assert (status.get_all("Action"), status["Status"]) == (["failed"], "5.1.1")
    assert status["Original-Recipient"] == "rfc822;X@a.example" and status["Diagnostic-Code"].startswith("smtp; 550")
    assert report.get_payload(2).get_content().get_content().strip() == "How are you?"


def test_ret_and_notify_are_obeyed(start, remote):
    server = start()
    remote.replies["*"] = "550 5.7.1 No"
    submit(server, "silent@example.net", rcpt_options=["NOTIFY=NEVER"])
    submit(server, "quiet@example.net", rcpt_options=["NOTIFY=SUCCESS,DELAY"])
    submit(server, "short@example.net", options=["RET=HDRS"])
    until(lambda: server.metric('queue_results_total{result="failed"}') == 3 and inbox(server) and not queued(server))
    [report] = inbox(server)
    assert list(statuses(report)) == ["short@example.net"]
    assert report.get_payload(2).get_content_type() == "text/rfc822-headers"
    assert "How are you?" not in report.as_string()


def test_one_delay_warning_comes_before_the_expiry(start, remote):
    server = start({**QUICK_RETRIES, "queue.delay_warning": "100 ms"})
    remote.replies["*"] = "451 4.3.0 Disk full"
    submit(server, "x@example.net")
    inbox(server, count=1)
    asked = remote.asked["x@example.net"]
    until(lambda: remote.asked["x@example.net"] >= asked + 3)
    assert len(inbox(server)) == 1
    server.settings["queue.lifetime"] = "100 ms"
    server.reload()
    until(lambda: not queued(server))
    warning, bounce = inbox(server, count=2)
    assert statuses(warning)["x@example.net"]["Action"] == "delayed" and "do not need to send" in text_of(warning)
    assert statuses(warning)["x@example.net"]["Will-Retry-Until"]
    assert statuses(bounce)["x@example.net"]["Status"] == "4.4.7" and "Disk full" in text_of(bounce)


def test_success_is_reported_by_the_last_server_that_knows_dsn(start, remote):
    server = start()
    submit(server, ["x@example.net", "bob@example.org"], rcpt_options=["NOTIFY=SUCCESS"])
    found = {name: fields["Action"] for report in inbox(server, count=2) for name, fields in statuses(report).items()}
    assert found == {"x@example.net": "relayed", "bob@example.org": "delivered"}
    remote.extensions.append("DSN")
    server.restart()
    submit(server, "y@example.net", options=["RET=HDRS"], rcpt_options=["NOTIFY=SUCCESS"])
    until(lambda: len(remote.mails) == 2 and not queued(server))
    assert "NOTIFY=SUCCESS" in remote.mails[1].recipients["y@example.net"] and "RET=HDRS" in remote.mails[1].parameters
    assert len(inbox(server)) == 2


def test_a_report_with_international_addresses_is_global(start, remote):
    server = start()
    remote.replies["*"] = "550 5.1.1 Unknown"
    with server.submission() as client:
        client.command_encoding = "utf-8"
        send_with(client, "zoë@example.net", message(subject="Grüße"), options=["SMTPUTF8"])
    [report] = inbox(server, count=1)
    kinds = [part.get_content_type() for part in report.iter_parts()]
    assert kinds == ["text/plain", "message/global-delivery-status", "message/global"]
    assert "<zoë@example.net>" in text_of(report)


def fill_mailbox(server, user):
    server.ctl("user", "quota", user, "0", "1")
    server.deliver(message(), to=user)


def test_a_full_member_does_not_fail_the_group_and_a_bounce_is_never_bounced(start, remote):
    server = start()
    server.ctl("alias", "set", "all@example.org", "alice@example.org", "bob@example.org")
    fill_mailbox(server, "bob@example.org")
    bounces = []
    remote.on_mail = lambda mail: (bounces.append(mail), "550 5.7.1 No bounces here")[1]
    with server.smtp() as client:
        send_with(client, "all@example.org", message(author="ann@example.net"), sender="ann@example.net")
    until(lambda: "queue-unreturnable" in server.log_text() and not queued(server))
    [bounce] = bounces
    assert (bounce.sender, list(bounce.recipients)) == ("", ["ann@example.net"])
    assert b"Status: 5.2.2" in bounce.content and b"bob@" not in bounce.content
    assert len(inbox(server)) == 1


def test_mail_that_no_mailbox_takes_is_refused_and_not_bounced(start, remote):
    server = start()
    server.ctl("user", "quota", "bob@example.org", "2000", "0")
    with server.smtp() as client, pytest.raises(smtplib.SMTPResponseException) as refusal:
        send_with(client, "bob@example.org", incoming(body="a line\r\n" * 1000), sender="ann@example.net")
    assert refusal.value.smtp_code == 552
    assert server.metric("queue_accepted_total") == 0


def test_a_bounce_waits_for_room_in_the_senders_mailbox(start, remote):
    server = start(QUICK_RETRIES)
    fill_mailbox(server, "alice@example.org")
    remote.replies["*"] = "550 5.1.1 Unknown"
    submit(server, "x@example.net")
    until(lambda: [row["status"] for row in queued(server)] == ["4.2.2"])
    server.ctl("user", "quota", "alice@example.org", "0", "0")
    assert list(statuses(inbox(server, count=2)[1])) == ["x@example.net"]
