"""The daily limit of a login, its name in the queue, and disabling it."""

import smtplib

import pytest

from support import control, jmap_sending
from support.jmap import Jmap
from support.patience import until
from support.sending import message, queued, send_with
from support.sieve import put_script


def submit(site, user, to, sender=None):
    with site.submission(user) as client:
        return send_with(client, to, message(author=user), user if sender is None else sender)


def addresses(count):
    return [f"a{number}@far.test" for number in range(count)]


def test_the_limit_counts_across_protocols_and_restarts(site):
    user, other = site.users(2)
    counts = {"sent_today": 0, "notified_today": 0, "forwarded_today": 0}
    assert site.ctl_json("user", "sending-limit", user) == {"recipients": 0, "limit": 1000, **counts}
    site.ctl("user", "sending-limit", user, "4")
    submit(site, user, addresses(2))
    site.restart()
    jmap = Jmap(site, user)
    jmap_sending.send(jmap, jmap_sending.draft(jmap))
    with pytest.raises(smtplib.SMTPResponseException, match="451.*limit of 4 recipients"):
        submit(site, user, addresses(2))
    # Both transactions pass RCPT, but only one fits.
    with site.submission(user) as late:
        assert [late.mail(user)[0], late.rcpt("late@far.test")[0]] == [250, 250]
        submit(site, user, addresses(1))
        assert late.data(message(author=user))[0] == 451
    assert jmap_sending.try_send(jmap, jmap_sending.draft(jmap))["type"] == "rateLimit"
    assert user in site.ctl_json("health")["findings"][0]
    assert site.log_text().count(" sending-limit-reached ") == 1
    submit(site, other, addresses(5))
    assert site.ctl_json("user", "sending-limit", user, "0")["sent_today"] == 4
    assert site.ctl_json("health")["findings"] == []
    until(lambda: not queued(site))


def test_a_domain_has_a_limit_until_it_is_removed(site):
    site.add_domain("small.test")
    site.add_user("ann@small.test")
    site.ctl("domain", "sending-limit", "small.test", "1")
    with pytest.raises(smtplib.SMTPResponseException, match="451"):
        submit(site, "ann@small.test", addresses(2))
    assert site.ctl_json("user", "sending-limit", "ann@small.test", "2")["limit"] == 2
    site.api("DELETE", "/v1/users/ann@small.test")
    site.api("DELETE", "/v1/domains/small.test")
    site.add_domain("small.test")
    assert site.ctl_json("domain", "sending-limit", "small.test") == {"recipients": 0, "limit": 1000}


def test_a_forward_has_few_outside_targets(site):
    user, other = site.users(2)
    site.ctl("forward", "copy", user, other, *addresses(10))
    assert control.request(site.data, "PUT", f"/v1/users/{user}/forward", {"targets": addresses(11)})[0] == 422


def test_queue_log_and_trace_name_the_login(site):
    user, other = site.users(2)
    site.remote.replies["*"] = "450 4.2.0 Later"
    mail, local = submit(site, user, "a@far.test", ""), submit(site, user, other, "")
    submit(site, other, "b@far.test")
    assert [row["id"] for row in site.ctl_json("queue", "list", "--login", user)["recipients"]] == [mail]
    assert user in site.ctl("queue", "show", mail).stdout
    site.remote.replies.clear()
    until(lambda: not queued(site))
    assert all(f"login {user}" in site.ctl("trace", one).stdout for one in (mail, local))
    events = {line.split()[2] for line in site.log_text().splitlines() if f"login={user}" in line}
    assert events == {"mail-queued", "queue-result", "mail-delivered"}


def test_disabling_holds_mail_and_suspends_forwards_until_enabling(site):
    user, redirects, other = site.users(3)
    site.remote.replies["*"] = "450 4.2.0 Later"
    submit(site, user, addresses(2), "")
    site.ctl("queue", "hold", suspect := submit(site, user, "suspect@far.test"))
    submit(site, other, "innocent@far.test")
    site.ctl("forward", "set", user, "private@far.test", other)
    put_script(site, 'redirect "secret@far.test";', redirects)
    said = {"enabled": False, "held_recipients": 2, "outside_forwards": ["private@far.test"]}
    assert site.ctl_json("user", "disable", user) == said | {"forwards_and_redirects": "suspended"}
    site.api("PUT", f"/v1/users/{redirects}/enabled", {"enabled": False})
    assert {row["state"] for row in queued(site, f"&login={user}")} == {"held"}
    assert site.send([user, redirects], sender="ann@honest.test").startswith("250")
    assert site.counts(user, redirects, other) == [1, 1, 1] and len(queued(site)) == 4
    site.remote.replies.clear()
    assert site.ctl_json("user", "enable", user)["released_recipients"] == 2
    site.ctl("user", "enable", redirects)
    assert site.send([user, redirects], sender="ann@honest.test").startswith("250")
    expected = [*addresses(2), "innocent@far.test", "private@far.test", "secret@far.test"]
    until(lambda: site.remote.recipients() == expected and [row["id"] for row in queued(site)] == [suspect])
    site.ctl("queue", "delete", suspect)
