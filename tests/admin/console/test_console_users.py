"""Users and what belongs to them, in the console."""

import pytest
from selenium.webdriver import ActionChains
from selenium.webdriver.common.keys import Keys

from support.console import MARKUP, admin
from support.page import until
from support.patience import until as wait_until
from support.vault import expunge, fetch_all


def test_search_and_paging(console, site, domain):
    site.add_user(f"first@{domain}")
    [record] = admin(site, "GET", f"/v1/user-records?domain={domain}")["users"]
    records = [{"address": f"p{number:02}@{domain}", "password_hash": record["password_hash"]} for number in range(60)]
    admin(site, "POST", "/v1/user-records", {"users": records})
    console.open(f"users?domain={domain}")
    assert len(console.all("tbody tr")) == 50
    console.look("users")
    console.press("users-next")
    console.shows("p59@")
    assert len(console.all("tbody tr")) == 11 and not console.all("#users-next")
    console.press("users-previous")
    console.shows("first@")
    console.fill("users", contains=" P5 ")
    console.press("users-filter")
    console.lacks("first@")
    assert len(console.all("tbody tr")) == 10
    console.browser.refresh()
    console.shows("p59@")
    console.browser.back()
    console.shows("first@")


@pytest.mark.representative
def test_the_life_of_a_user(console, site, domain):
    old, new = f"o'neil@{domain}", f"neil@{domain}"
    console.open("users")
    console.submit("add-user", address="who@elsewhere.example", password="the first")
    assert "elsewhere.example" in console.text("dialog .problem")
    console.look("add-user")
    console.press("dialog-close")
    console.do("add-user", address=old, password="the first")
    console.shows(old, "h2")
    site.imap(old, "the first").logout()
    console.do("set-password", password="the second")
    console.do("set-quota", size="1.5", messages="10")
    assert admin(site, "GET", f"/v1/users/{old}")["quota"] == {"bytes": 1572864, "count": 10}
    console.do("enable")
    assert not admin(site, "GET", f"/v1/users/{old}")["enabled"]
    console.press("enable")
    console.shows("Login enabled", "#said")
    console.do("rename", to=new)
    console.shows(new, "h2")
    site.imap(new, "the second").logout()
    console.look("user")
    console.submit("remove-user", typed="yes")
    console.shows("exactly", "dialog .problem")
    console.look("remove-user")
    console.press("dialog-close")
    account = admin(site, "GET", f"/v1/users/{new}")["account"]
    console.do("remove-user", typed=new)
    console.shows(account, "dialog")
    assert admin(site, "GET", f"/v1/users?domain={domain}")["users"] == []


def test_a_dialog_by_keyboard_alone(console, site, domain):
    def keys(*sequence):
        ActionChains(console.browser).send_keys(*sequence).perform()

    def focused():
        return console.browser.execute_script("return document.activeElement.id")

    console.open("users")
    keys(Keys.TAB)
    assert focused() == "import"
    keys(Keys.TAB)
    assert focused() == "add-user"
    keys(Keys.ENTER, "dropped", Keys.ESCAPE)
    until(console.browser, lambda: not console.all("dialog") and focused() == "add-user")
    keys(Keys.ENTER, f"keys@{domain}", Keys.TAB, Keys.TAB, "a secret", Keys.ENTER)
    console.shows(f"keys@{domain}", "h2")
    console.open(f"users/keys@{domain}/folders")
    console.press("empty-INBOX")
    until(console.browser, lambda: focused() == "dialog-close")
    keys(Keys.ENTER)
    assert focused() == "empty-INBOX"


def test_folders_and_acls(console, site, user, new_user):
    url, other, name = f"/v1/users/{user}", new_user(), "R&D + 100% <b>"
    site.deliver("Subject: one\r\n\r\nx\r\n", to=user)
    console.open(f"users/{user}/folders")
    console.do("add-folder", path=name)
    console.look("folders")
    console.press(f"acl-{name}")
    console.shows(f"Sharing of {name}")
    console.do("add-acl", identifier=other)
    console.do(f"edit-acl-{other}", rights="lrswite")
    with site.imap(other) as client:
        assert any(b"100%" in line for line in client.list()[1])
    console.look("acl")
    console.do(f"remove-acl-{other}")
    console.lacks(other)
    console.open(f"users/{user}/folders")
    console.do(f"remove-folder-{name}")
    console.lacks(name)
    console.do("expire-INBOX", days="1")
    console.shows("done", "dialog")
    console.press("dialog-close")
    console.press("empty-INBOX")
    console.press("dialog-close")
    assert admin(site, "GET", url)["used"]["count"] == 1
    console.do("empty-INBOX")
    assert admin(site, "GET", url)["used"]["count"] == 0


def test_delivery_and_identities(console, site, user):
    url = f"/v1/users/{user}"
    console.open(f"users/{user}/delivery")
    console.do("edit-forward", targets="far@example.net")
    console.do("edit-vacation", text="Away")
    console.do("add-sender", sender="spam.example")
    assert "far@example.net" in admin(site, "GET", f"{url}/forward")["targets"]
    assert admin(site, "GET", f"{url}/vacation")["enabled"]
    assert admin(site, "GET", f"{url}/drop-list")["senders"][0]["sender"] == "spam.example"
    console.look("delivery")
    console.press("tab-identities")
    console.do("add-identity", name=MARKUP, text_signature="Regards")
    console.look("identities")
    [made] = (one for one in admin(site, "GET", f"{url}/identities")["identities"] if one["name"] == MARKUP)
    console.do(f"edit-{made['id']}", text_signature="")
    console.lacks("Regards")
    console.do(f"remove-{made['id']}")
    console.lacks(MARKUP)


def test_access(console, site, user, new_user):
    other = new_user()
    console.open(f"users/{user}/access")
    console.do("create-app-passwords", name="Phone", days="30")
    client = site.imap(user, console.secret())
    console.do("create-tokens", name="Webmail")
    console.secret()
    console.do("add-delegate", delegate=other)
    site.imap(f'"{user}*{other}"').logout()
    console.look("access")
    console.do(f"remove-delegate-{other}")
    console.lacks(other)
    wait_until(lambda: len(admin(site, "GET", f"/v1/sessions?address={user}")["sessions"]) == 1)
    [session] = admin(site, "GET", f"/v1/sessions?address={user}")["sessions"]
    console.do(f"end-{session['session']}")
    assert b"BYE" in client.readline()
    client.shutdown()


def test_a_test_mail_is_traced(console, site, user):
    console.open(f"users/{user}")
    console.do("test-mail")
    wait_until(lambda: admin(site, "GET", f"/v1/users/{user}")["used"]["count"] == 1)
    console.press("trace-mail")
    console.shows("INBOX", "tbody")
    console.look("trace")


def test_the_vault(console, site, user, new_user):
    for subject in (MARKUP, "two", "three", "four"):
        site.deliver(f"From: shop@example.net\r\nSubject: {subject}\r\n\r\nx\r\n", to=user)
    with site.imap(user) as client:
        expunge(client)
    ids = {one["subject"]: one["id"] for one in admin(site, "GET", f"/v1/users/{user}/vault")["messages"]}
    console.open("vault")
    console.fill("vault", account=user)
    console.press("vault-filter")
    console.shows(MARKUP)
    console.look("vault")
    console.do(f"purge-{ids['three']}")
    console.lacks("three")
    other = new_user()
    console.fill("vault", subject="two")
    console.press("vault-filter")
    console.lacks(MARKUP)
    console.do("restore-all", to=other)
    console.shows("restored: 1", "dialog")
    console.look("progress")
    console.open(f"users/{user}/vault")
    for subject in (MARKUP, "four"):
        console.do(f"restore-{ids[subject]}")
    for address, number in ((user, 2), (other, 1)):
        with site.imap(address) as client:
            assert len(fetch_all(client)) == number
