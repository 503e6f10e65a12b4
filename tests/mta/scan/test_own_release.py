"""A user releases quarantined spam, with a real rspamd that quarantines from a score of 15."""

import pytest

from support.console import Page, basic, call
from support.page import browser  # noqa: F401
from support.rspamd import Rspamd
from support.scanned import holding_server, mail
from support.server import PASSWORD

SPAM = "Test-Score: 16\r\n"


@pytest.fixture(scope="module")
def mx(tmp_path_factory):
    with Rspamd(quarantine_score=15) as rspamd:
        settings = {"rspamd.url": rspamd.url, "rspamd.virus_symbols": "CLAM_VIRUS"}
        with holding_server(tmp_path_factory.mktemp("release"), settings) as server:
            server.settings["admin.self_service_listen"] = f"127.0.0.1:{server.port('self_service')}"
            yield server.begin()


def listed(mx, user):
    return call(mx.port("self_service"), basic(user), "GET", f"/v1/users/{user}/quarantine")[1]["mails"]


def release(mx, user, held):
    return call(mx.port("self_service"), basic(user), "POST", f"/v1/users/{user}/quarantine/{held['id']}/release")[0]


def test_a_user_releases_only_her_own_copy(mx):
    user, colleague, stranger = mx.user(), mx.user(), mx.user()
    assert mx.send([user, colleague], mail(SPAM)).startswith("250")
    [held] = listed(mx, user)
    assert [release(mx, one, held) for one in (stranger, user, user)] == [404, 204, 404]
    assert [mx.counts(one) for one in (user, colleague, stranger)] == [(1, 0), (0, 0), (0, 0)]
    mx.ctl("user", "release-spam", colleague, held["id"])
    assert mx.counts(colleague) == (1, 0) and not mx.stored(colleague)


def test_the_next_owner_of_the_address_releases_nothing(mx):
    user = mx.user()
    mx.send(user, mail(SPAM))
    [held] = listed(mx, user)
    mx.ctl("user", "remove", user)
    mx.add_user(user)
    assert release(mx, user, held) == 404


@pytest.mark.parametrize(
    "fields", [f"{SPAM}Test-Virus: yes\r\n", "Test-Action: quarantine\r\n", "X-Hold: quarantine\r\n"]
)
def test_a_virus_and_what_a_rule_holds_stay(mx, fields):
    user = mx.user()
    mx.send(user, mail(fields))
    [held] = listed(mx, user)
    assert not held["releasable"] and release(mx, user, held) == 403 and mx.counts(user) == (0, 0)


def test_a_rule_that_the_spam_verdict_had_hidden_still_holds_the_mail(mx):
    user = mx.user()
    mx.send(user, mail(f"{SPAM}X-Hold: quarantine\r\n"))
    assert release(mx, user, listed(mx, user)[0]) == 409
    [held] = listed(mx, user)
    assert not held["releasable"] and mx.counts(user) == (0, 0)


def test_a_member_does_not_release_for_the_group(mx):
    user, colleague = mx.user(), mx.user()
    mx.ctl("alias", "set", "team@example.org", user, colleague)
    mx.send("team@example.org", mail(SPAM))
    assert release(mx, user, listed(mx, user)[0]) == 204
    assert (mx.counts(user), mx.counts(colleague), len(listed(mx, colleague))) == ((1, 0), (0, 0), 1)


def test_the_page_has_the_button(mx, browser):  # noqa: F811
    user, page = mx.user(), Page(browser)
    mx.send(user, mail(SPAM))
    browser.get(f"http://127.0.0.1:{mx.port('self_service')}/#quarantine")
    page.shows("Sign in")
    page.fill("sign-in", address=user, password=PASSWORD)
    page.press("sign-in")
    page.shows("Hello")
    page.press(f"release-{listed(mx, user)[0]['id']}")
    page.shows("No mail was held back")
    assert mx.counts(user) == (1, 0)
