"""The self-service page in Chromium."""

import pytest

from support.console import MARKUP, admin, basic, call
from support.patience import until
from support.server import PASSWORD
from support.slapd import Slapd, serving
from support.vault import expunge, fetch_all


def sign_in(page, server, address, password=PASSWORD):
    page.browser.get("about:blank")
    page.browser.get(f"https://127.0.0.1:{server.port('self_service_tls')}/")
    page.shows("Sign in")
    page.fill("sign-in", address=address, password=password)
    page.press("sign-in")


@pytest.fixture
def own(page, site, user):
    sign_in(page, site, user)
    page.shows("Mail programs")
    return page


def test_a_wrong_password_is_reported(page, site, user):
    sign_in(page, site, user, "wrong")
    page.shows("The address or the password is wrong")
    page.look("self-sign-in")


def test_changing_the_password(own, site, user):
    own.open("password")
    for current, again, problem in (("wrong", "sécret 2", "current password is wrong"), (PASSWORD, "other", "differ")):
        own.fill("password", current=current, password="sécret 2", again=again)
        own.press("password-save")
        own.shows(problem)
    own.look("self-password")
    own.fill("password", again="sécret 2")
    own.press("password-save")
    own.shows("has been changed", "#said")
    assert call(site.port("self_service"), basic(user, "sécret 2"), "GET", "/v1/caller")[0] == 200
    assert (
        own.browser.execute_script("return sessionStorage.length + localStorage.length + document.cookie.length") == 0
    )
    own.open("forward")
    own.shows("Forwarding")
    admin(site, "PUT", f"/v1/users/{user}/password", {"password": "was reset"})
    own.open("vacation")
    own.shows("no longer accepted", "#said")


def test_app_passwords(own, site, user):
    own.open("app-passwords")
    own.do("create-app-passwords", name=MARKUP)
    own.look("self-secret")
    site.imap(user, own.secret()).logout()
    own.shows(MARKUP)
    [made] = admin(site, "GET", f"/v1/users/{user}/app-passwords")["app_passwords"]
    own.do(f"revoke-{made['id']}")
    own.shows("There are no app passwords")


def test_vacation_and_forwarding(own, site, user, new_user):
    url = f"/v1/users/{user}"
    end = 4102444800 * 10**6
    admin(site, "PUT", f"{url}/vacation", {"enabled": False, "text": "old", "to_us": end})
    own.open("vacation")
    own.press("edit-vacation")
    own.look("self-vacation-dialog")
    own.press("dialog-close")
    own.do("edit-vacation", enabled=True, subject="Away", text=MARKUP)
    own.look("self-vacation")
    own.press("stop-vacation")
    own.shows("is off", "#said")
    vacation = admin(site, "GET", f"{url}/vacation")
    assert (vacation["enabled"], vacation["subject"], vacation["text"], vacation["to_us"]) == (
        False,
        "Away",
        MARKUP,
        end,
    )
    other = new_user()
    own.open("forward")
    own.do("edit-forward", targets=f" {other} \n\n")
    assert set(admin(site, "GET", f"{url}/forward")["targets"]) == {user, other}
    own.do("edit-forward", keep_copy=False)
    assert admin(site, "GET", f"{url}/forward")["targets"] == [other]
    own.do("remove-forward")
    own.lacks(other)


def test_recovering_deleted_mail(own, site, user):
    for subject in (MARKUP, "Invoice one", "Invoice two"):
        site.deliver(f"From: shop@example.net\r\nSubject: {subject}\r\n\r\nx\r\n", to=user)
    with site.imap(user) as client:
        expunge(client)
        own.open("vault")
        own.look("self-vault")
        assert "Purge" not in own.text() and "Download" not in own.text()
        [odd] = (one for one in admin(site, "GET", f"/v1/users/{user}/vault")["messages"] if one["subject"] == MARKUP)
        own.do(f"restore-{odd['id']}", mailbox="Found")
        own.fill("vault", subject="invoice")
        own.press("vault-filter")
        own.lacks(MARKUP)
        own.do("restore-all")
        assert (len(fetch_all(client, "Found")), len(fetch_all(client))) == (1, 2)


def test_an_ldap_user_has_no_password_form(page, bare_server, tmp_path):
    port = bare_server.port
    settings = {
        "admin.self_service_listen": f"127.0.0.1:{port('self_service')}",
        "admin.self_service_listen_tls": f"127.0.0.1:{port('self_service_tls')}",
    }
    for name in ("ldap", "server"):
        (tmp_path / name).mkdir()
    with Slapd(tmp_path / "ldap") as slapd, serving(tmp_path / "server", slapd, settings):
        address, _ = slapd.user()
        sign_in(page, bare_server, address)
        page.shows("Mail programs")
        page.open("password")
        page.shows("Change it there")
        assert not page.all("input")
        status, answer = call(
            port("self_service"), basic(address), "PUT", f"/v1/users/{address}/password", {"password": "a local one"}
        )
        assert status == 422 and "LDAP" in answer["detail"]


def test_the_activity_and_its_undo(own, site, user):
    site.deliver(f"Subject: {MARKUP}\r\n\r\ntext\r\n", to=user)
    client = site.imap(user)
    expunge(client)
    own.open("journal")
    own.shows("deleted 1 message from INBOX")
    own.shows(MARKUP)
    own.look("self-journal")
    own.press("undo")
    own.press("dialog-submit")
    own.shows("restore 1 message to INBOX", "dialog")
    own.look("self-undo")
    assert not fetch_all(client)
    own.press("undo-submit")
    until(lambda: fetch_all(client))
