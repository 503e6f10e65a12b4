"""What a user does without an administrator: sender lists, scheduled mail and throw-away addresses."""

import smtplib

import pytest

from support import jmap_sending
from support.console import MARKUP
from support.jmap import Jmap
from support.sending import message, queued
from support.server import PASSWORD


def reply_to(site, address, sender="stranger@example.net"):
    with site.lmtp() as client:
        client.ehlo()
        client.mail(sender)
        return client.rcpt(address)[0]


def schedule(site, user, subject, *recipients):
    with site.submission(user) as client:
        client.sendmail(user, recipients, message(subject, user), ["HOLDFOR=3600"])


def scheduled(site, user):
    return site.own(user, "GET", "/scheduled")[1]["mails"]


def test_a_user_cancels_only_her_own_scheduled_mail(site):
    tenant, domain = site.tenant()
    user, colleague = site.user(domain), site.user(domain)
    site.ctl("alias", "set", f"team@{domain}", colleague, "member@example.net")
    schedule(site, user, "Later", f"team@{domain}", "far@example.net")
    schedule(site, colleague, "Other", "far@example.net")
    [mail], [other] = scheduled(site, user), scheduled(site, colleague)
    assert (mail["subject"], sorted(mail["recipients"])) == ("Later", ["far@example.net", f"team@{domain}"])
    assert "Later" in site.ctl("user", "scheduled", user).stdout
    assert site.own(user, "DELETE", f"/scheduled/{other['id']}")[0] == 404
    site.do("POST", "queue/hold", {"id": mail["id"], "recipient": "far@example.net"})
    assert site.own(user, "DELETE", f"/scheduled/{mail['id']}")[0] == 409
    site.ctl("queue", "release", mail["id"])
    site.ctl("user", "cancel-scheduled", user, mail["id"])
    site.settle()
    assert not scheduled(site, user) and not queued(site, f"&login={user}")

    site.ctl("queue", "hold", other["id"])
    assert site.own(colleague, "DELETE", f"/scheduled/{other['id']}")[0] == 404
    site.ctl("queue", "release", other["id"])
    assert scheduled(site, colleague) == [other]
    site.ctl("tenant", "release", tenant, domain)
    site.ctl("tenant", "add", site.tenant()[0], domain, "--take-over", "--keep-access")
    assert not scheduled(site, colleague) and site.own(colleague, "DELETE", f"/scheduled/{other['id']}")[0] == 404


def test_jmap_shows_a_cancelled_mail_as_cancelled(site):
    user = site.user()
    client = Jmap(site, user)
    submission = jmap_sending.send_later(client, ["far@example.net"], 3600)
    [mail] = scheduled(site, user)
    assert site.own(user, "DELETE", f"/scheduled/{mail['id']}")[0] == 204
    assert not scheduled(site, user)
    assert jmap_sending.submission(client, submission)["undoStatus"] == "canceled"


def test_throwaway_addresses_outlast_alias_sync_and_stay_refused_despite_a_catch_all(site):
    domain = site.tenant()[1]
    user, colleague = site.user(domain), site.user(domain)
    closed, kept, given = (site.ctl_json("throwaway", "create", user, note)["address"] for note in "abc")
    assert site.own(colleague, "DELETE", f"/throwaways/{closed}")[0] == 404
    site.ctl("throwaway", "close", user, closed)
    table = f"@{domain} {colleague}\n{closed} {colleague}\n"
    site.ctl("alias", "sync", domain, "-", "--force", text=table)
    assert [reply_to(site, one) for one in (closed, kept, f"any@{domain}")] == [550, 250, 250]

    site.ctl("alias", "set", given, colleague)
    assert site.own(user, "DELETE", f"/throwaways/{given}")[0] == 204 and reply_to(site, given) == 250
    site.ctl("user", "rename", user, f"x{user}")
    states = {one["note"]: one["open"] for one in site.ctl_json("throwaway", "list", f"x{user}")["throwaways"]}
    assert states == {"a": False, "b": True, "c": False}
    site.ctl("user", "remove", f"x{user}")
    assert [reply_to(site, one) for one in (closed, kept, given)] == [550, 550, 250]


@pytest.mark.full
def test_a_user_has_a_limited_number_of_throwaway_addresses(site):
    user = site.user()
    assert [site.own(user, "POST", "/throwaways", {"note": "x"})[0] for _ in range(201)] == [201] * 200 + [507]


def sign_in(page, site, user):
    page.browser.get("about:blank")
    page.browser.get(site.page_url())
    page.shows(" ")
    page.fill("sign-in", address=user, password=PASSWORD)
    page.press("sign-in")
    page.shows(user)


def test_a_user_helps_herself_in_a_browser(site, page):
    user = site.user()
    schedule(site, user, MARKUP, "far@example.net")
    sign_in(page, site, user)
    page.visit("Senders")
    page.do("add-sender", sender="pest@example.net")
    page.do("add-allowed", sender="friends.example")
    page.shows("friends.example")
    with site.smtp() as client, pytest.raises(smtplib.SMTPRecipientsRefused):
        client.sendmail("pest@example.net", user, message())

    page.visit("Throw-away addresses")
    page.do("create-throwaway", note=MARKUP)
    page.shows(MARKUP)
    page.look("self-throwaways")
    address = page.text("main code")
    assert reply_to(site, address) == 250
    page.do(f"close-{address}")
    page.shows("closed")
    assert reply_to(site, address) == 550

    page.visit("Scheduled mail")
    page.shows(MARKUP)
    page.look("self-scheduled")
    page.do(f"cancel-{scheduled(site, user)[0]['id']}")
    page.shows("No mail is scheduled")
