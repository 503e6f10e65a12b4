"""The mail of users' machines and of programs on the operator's."""

import pytest

from support.jmap import Jmap
from support.jmap_sending import draft, send
from support.neighbours import CAROL, NETWORK, STRANGER, parsed
from support.patience import until
from support.sending import inbox, message, queued, statuses

OPERATOR, GONE = "operator@example.org", "gone@far.test"


def test_a_users_address_and_machine_can_be_left_out_of_received(site):
    [user] = site.users(1)

    def received_fields():
        site.outside.mails.clear()
        assert site.send(CAROL, sender=user, helo="laptop.home", client=site.submission(user)).startswith("250")
        jmap = Jmap(site, user)
        send(jmap, draft(jmap, CAROL))
        assert site.arrive(NETWORK, CAROL, sender=user).startswith("250")
        site.drain()
        return sorted(parsed(mail)["Received"].split("by ")[0].strip() for mail in site.outside.mails)

    network = f"from mx.example.net ([{NETWORK}])"
    with site.reloaded({"submission.hide_client": "no"}):
        assert received_fields() == ["from laptop.home ([127.0.0.1])", network, "from unknown ([127.0.0.1])"]
    assert received_fields() == [network, "from unknown", "from unknown"]
    assert not any(b"laptop" in mail.content or b"127.0.0.1]" in mail.content for mail in site.outside.mails)


@pytest.mark.parametrize("sender", ["www-data@mail.example.org", "www-data@shop.example", "www-data@example.org"])
def test_the_bounce_of_a_system_users_mail_reaches_the_operator(site, sender):
    if sender.endswith("shop.example"):
        site.add_domain("shop.example")
    site.outside.replies[GONE] = site.inner.replies[sender] = "550 5.1.1 No such user"
    [before] = site.counts(OPERATOR)
    assert site.arrive(NETWORK, GONE, sender=sender).startswith("250")
    site.drain()
    assert site.counts(OPERATOR) == [before + 1] and list(statuses(inbox(site, OPERATOR)[-1])) == [GONE]


def test_the_bounce_for_a_user_of_the_inner_server_goes_there(site):
    site.outside.replies[GONE] = "550 5.1.1 No such user"
    assert site.arrive(NETWORK, GONE, sender="erin@example.org").startswith("250")
    until(lambda: site.inner.recipients() == ["erin@example.org"])


def test_that_bounce_waits_in_the_queue_while_the_inner_server_defers(site):
    site.outside.replies[GONE], site.inner.replies["*"] = "550 5.1.1 No such user", "450 4.3.0 Later"
    assert site.arrive(NETWORK, GONE, sender="erin@example.org").startswith("250")
    until(lambda: site.inner.asked["erin@example.org"] > 1 and "erin@example.org" in str(queued(site)))
    site.inner.replies.clear()
    until(lambda: site.inner.recipients() == ["erin@example.org"])


def test_the_bounce_for_an_address_that_an_application_made_up_reaches_its_login(site):
    [login] = site.users(1)
    site.ctl("user", "send-as", login, "example.org")
    sender = "noreply@example.org"
    site.outside.replies[GONE] = site.inner.replies[sender] = "550 5.1.1 No such user"
    assert site.send(GONE, message(author=sender), sender, client=site.submission(login)).startswith("250")
    [report] = inbox(site, login, 1)
    assert list(statuses(report)) == [GONE]


def test_a_strangers_bounce_for_an_unknown_local_sender_does_not(site):
    site.add_domain("forged.example")
    site.ctl("alias", "set", "lost@forged.example", GONE)
    site.outside.replies[GONE] = "550 5.1.1 No such user"
    before, kept = site.counts(OPERATOR), len(site.kept("undeliverable"))
    with site.reloaded({"mailauth.local_sender": "accept"}):
        assert (
            site.arrive(STRANGER, "lost@forged.example", message(author="ann@far.test"), "x@forged.example")[0] == "2"
        )
    until(lambda: len(site.kept("undeliverable")) > kept or site.counts(OPERATOR) != before)
    assert site.counts(OPERATOR) == before


def test_another_server_can_return_a_system_users_mail(site):
    [before] = site.counts(OPERATOR)
    assert site.arrive(STRANGER, "www-data@mail.example.org").startswith("550 5.7.1")
    assert site.arrive(STRANGER, "www-data@far.test", sender="").startswith("550 5.7.1")
    assert site.arrive(STRANGER, "www-data@mail.example.org", sender="").startswith("250")
    assert site.counts(OPERATOR) == [before + 1]
