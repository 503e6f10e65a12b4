"""Strangers cannot make the server vouch for their mail, or send reports to others."""

import email
import smtplib

import pytest

from support.patience import until
from support.sending import inbox, message, queued, send_with
from support.sieve import put_script

HONEST = "ann@honest.test"
KINDS = {"junk": message(author=HONEST, fields="X-Junk: yes\r\n"), "forged": message(author="pay@hr.example.org")}


def as_stranger(site, to, content=None, sender=HONEST, **more):
    with site.smtp() as client:
        return send_with(client, to, content or message(author=sender), sender, **more)


def as_user(site, user, to, content=None, **more):
    with site.submission(user) as client:
        return send_with(client, to, content or message(author=user), user, **more)


def sent(site):
    """What has left, once the queue is empty and has made its reports."""
    until(lambda: not queued(site) and site.metric("queue_due") == 0)
    return site.remote.mails


def kept(site, repository, sender):
    return site.api("GET", f"/v1/repositories/{repository}/mails?sender={sender}")["mails"]


@pytest.mark.parametrize("kind", KINDS)
def test_junk_and_forgeries_are_not_forwarded(site, kind):
    users = forwards, copies, redirects = site.users(3)
    site.ctl("forward", "set", forwards, "a@far.test", "b@far.test")
    site.ctl("forward", "copy", copies, "c@far.test")
    put_script(site, 'redirect "d@far.test";', redirects)
    site.ctl("alias", "set", f"{kind}@example.org", "e@far.test", forwards)
    sender = f"{kind}@honest.test"
    as_stranger(site, [copies, redirects, f"{kind}@example.org"], KINDS[kind], sender)
    until(lambda: site.counts(*users, folder="Junk") == [1, 1, 1])
    assert (sent(site), site.counts(*users)) == ([], [0, 0, 0])
    [quarantined] = kept(site, "quarantine", sender)
    site.ctl("repository", "release", "quarantine", quarantined["id"])
    as_stranger(site, users)
    until(lambda: len(site.remote.recipients()) == 5)
    assert site.remote.recipients() == [f"{name}@far.test" for name in "abcde"]


@pytest.mark.full
def test_a_redirect_that_is_split_reaches_everybody(site):
    forwards, reads, redirects = site.users(3)
    site.ctl("forward", "set", forwards, "a@far.test")
    site.ctl("alias", "set", "split@example.org", forwards, reads)
    put_script(site, 'redirect "split@example.org";', redirects)
    as_stranger(site, redirects, KINDS["junk"], "split@honest.test")
    assert sent(site) == []
    until(lambda: site.counts(forwards, reads, folder="Junk") == [1, 1])


def test_a_user_cannot_pass_for_a_subdomain(site):
    [user] = site.users(1)
    for author in ("ceo@example.org", "ceo@hr.example.org"):
        with pytest.raises(smtplib.SMTPResponseException):
            as_user(site, user, "a@far.test", message(author=author, fields=f"Resent-From: {user}\r\n"))
    script = 'require "editheader"; deleteheader "From"; addheader "From" "ceo@hr.example.org"; redirect "a@far.test";'
    put_script(site, script, user)
    as_stranger(site, user)
    assert (sent(site), site.counts(user)) == ([], [1])


def test_a_stranger_gets_no_success_report(site):
    user, forwards = site.users(2)
    site.ctl("forward", "set", forwards, "a@far.test")
    as_stranger(site, [user, forwards], rcpt_options=["NOTIFY=SUCCESS,FAILURE"])
    [mail] = sent(site)
    assert mail.recipients["a@far.test"].startswith("NOTIFY=FAILURE ")
    as_user(site, user, forwards.replace("@", "+a@"), rcpt_options=["NOTIFY=SUCCESS"])
    assert sent(site)[-1].recipients["a@far.test"].startswith("NOTIFY=SUCCESS ")


def test_the_members_of_a_group_get_no_notify(site):
    user, member = site.users(2)
    site.ctl("alias", "set", "list@example.org", "a@far.test", member)
    as_user(site, user, "list@example.org", rcpt_options=["NOTIFY=SUCCESS,FAILURE"])
    [mail] = sent(site)
    assert "NOTIFY" not in mail.recipients["a@far.test"] and site.counts(user, member) == [0, 1]


@pytest.mark.parametrize("fields", ["", "Delivered-To: {}\r\n"], ids=["refused", "planted loop"])
def test_a_forged_sender_gets_no_failure_report(site, fields):
    [user] = site.users(1)
    sender = user.replace("example.org", "victim.test")
    site.ctl("forward", "copy", user, "gone@far.test")
    put_script(site, 'require "vacation"; vacation "Away";', user)
    site.remote.replies["gone@far.test"] = "550 5.1.1 Unknown"
    as_stranger(site, user, message(author=sender, fields=f"To: {user}\r\n{fields.format(user)}"), sender)
    until(lambda: kept(site, "undeliverable", sender))
    # The user has the copy, and is told if the target has refused the mail.
    assert (sent(site), site.counts(user)) == ([], [1 if fields else 2])


def test_a_report_is_signed_and_returns_little(site):
    [user] = site.users(1)
    site.ctl("forward", "set", user, "gone@far.test")
    site.remote.replies["gone@far.test"] = "550 5.1.1 Unknown"
    content = message(author=HONEST, body="Buy this.\r\n" * 20000)
    as_stranger(site, user, content, options=["RET=FULL"])
    [report] = sent(site)
    assert list(report.recipients) == [HONEST] and b"Buy this" not in report.content
    assert "d=example.org" in email.message_from_bytes(report.content)["DKIM-Signature"]


def test_what_the_server_originates_is_signed(site):
    user, rejects = site.users(2)
    site.ctl("forward", "set", user, "home@far.test")
    site.remote.replies["gone@far.test"] = "550 5.1.1 Unknown"
    as_user(site, user, "gone@far.test")
    put_script(site, 'require "reject"; reject "Nicht erwünscht";', rejects)
    as_stranger(site, rejects)
    until(lambda: len(site.remote.mails) == 2)
    for report in (email.message_from_bytes(mail.content) for mail in site.remote.mails):
        assert "<MAILER-DAEMON@example.org>" in report["From"] and "d=example.org" in report["DKIM-Signature"]


def test_an_srs_address_takes_only_bounces(site):
    [user] = site.users(1)
    site.ctl("forward", "copy", user, "a@far.test")
    as_stranger(site, user)
    [forwarded] = sent(site)
    assert site.send(forwarded.sender, sender=HONEST).startswith("550 5.7.1")
    as_stranger(site, forwarded.sender, message(author="MAILER-DAEMON@far.test"), "")
    assert list(sent(site)[-1].recipients) == [HONEST] and len(inbox(site, user)) == 1
