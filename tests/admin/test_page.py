"""The administrator's page in a real browser: it signs in, shows a fault that was planted, and is used with the
keyboard alone."""

import os
import time

import pytest
from selenium.webdriver import ActionChains
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

from support.name_server import NameServer
from support.page import TOKEN, browser, cards_without_action, confirm, open_signed_out, picture, scheme, sign_in, text_of, until
from support.patience import deadline, until as wait_until
from support.receiver import Receiver
from support.server import Server


@pytest.fixture(scope="module")
def receiver():
    """Whom a webhook tells."""
    made = Receiver(b"key")
    yield made
    made.close()


@pytest.fixture(scope="module")
def watched(tmp_path_factory, receiver):
    folder = tmp_path_factory.mktemp("watched")
    (folder / "token").write_text(TOKEN)
    (folder / "key").write_text("key")
    (folder / "hooks").write_text(f"shop {receiver.url}/ {folder}/key delivered\n")
    with NameServer() as dns, Server(folder) as made:
        made.settings = {
            **dns.settings(),
            "admin.listen": f"127.0.0.1:{made.port('admin')}",
            "admin.listen_tls": f"127.0.0.1:{made.port('admin_tls')}",
            "admin.token_file": folder / "token",
            "webhook.hooks": folder / "hooks",
        }
        made.start()
        made.add_domain("example.org")
        for name in ("alice", "bob"):
            made.add_user(f"{name}@example.org")
        made.ctl("alias", "set", "postmaster@example.org", "bob@example.org")  # or health reports it after a while
        made.deliver("Subject: one\r\n\r\nhello\r\n")
        yield made


def go(browser, section, selector):
    browser.find_element(By.CSS_SELECTOR, f"nav a[href='#{section}']").send_keys(Keys.ENTER)
    until(browser, lambda: text_of(browser, selector))


def focused(browser):
    """The id of the focused element. A reference to the element itself would not survive the page's next refresh."""
    return browser.execute_script("return document.activeElement.id")


def press(browser, key):
    ActionChains(browser).send_keys(key).perform()


def tab_to(browser, element_id, most=60):
    """With the Tab key alone, from where the focus stands."""
    for _ in range(most):
        press(browser, Keys.TAB)
        if focused(browser) == element_id:
            return
    raise AssertionError(f"Tab does not lead to {element_id}")


def luminance(browser, selector, what):
    colour = browser.execute_script("return getComputedStyle(document.querySelector(arguments[0]))[arguments[1]]", selector, what)
    parts = [int(part) / 255 for part in colour[4:-1].split(",")[:3]]
    red, green, blue = (part / 12.92 if part <= 0.04045 else ((part + 0.055) / 1.055) ** 2.4 for part in parts)
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


def contrast(browser, selector, ground):
    dark, light = sorted((luminance(browser, selector, "color"), luminance(browser, ground, "backgroundColor")))
    return (light + 0.05) / (dark + 0.05)


def open_storage(browser, server):
    sign_in(browser, server)
    go(browser, "storage", "#card-nodes")


def then_each_card_has_its_action(browser):
    figures = {"Received", "Sent", "Spam", "Refused", "Bounced", "Mailbox full"}
    # Of a page where nothing is wrong these two have nothing to act on.
    assert set(cards_without_action(browser)) - figures <= {"Uncertain writes", "Dead letters"}
    assert len(browser.find_elements(By.CSS_SELECTOR, ".card")) >= 6


def test_it_signs_in_and_says_what_needs_attention(browser, watched):
    sign_in(browser, watched)
    until(browser, lambda: text_of(browser, "#verdict") == "3 items need attentionCertificateBackupDNS", seconds=60)
    assert "mail.example.org" in text_of(browser, "#node")
    picture(browser, "overview")
    then_each_card_has_its_action(browser)
    go(browser, "storage", "#card-nodes")
    assert text_of(browser, "#verdict") == "No problems found"
    then_each_card_has_its_action(browser)
    go(browser, "users", "table")
    browser.find_element(By.ID, "users-contains").send_keys("ALI", Keys.ENTER)
    until(browser, lambda: "alice@" in text_of(browser, "table") and "bob@" not in text_of(browser, "table"))
    with watched.imap() as client:
        assert client.noop()[0] == "OK"
        browser.find_element(By.LINK_TEXT, "alice@example.org").click()
        until(browser, lambda: browser.find_elements(By.ID, "tab-folders"))[0].click()
        until(browser, lambda: "INBOX" in text_of(browser, "main"))
        browser.find_element(By.ID, "tab-access").click()
        until(browser, lambda: "imap" in text_of(browser, "main"))
        picture(browser, "accounts")
    go(browser, "plots", "svg")
    assert len(browser.find_elements(By.CSS_SELECTOR, "svg.plot")) == 10
    picture(browser, "plots")
    complaints = [entry for entry in browser.get_log("browser") if entry["level"] == "SEVERE"]
    assert complaints == []


def test_a_wrong_token_is_told_and_not_kept(browser, watched):
    open_signed_out(browser, watched)
    assert focused(browser) == "token"
    browser.switch_to.active_element.send_keys("wrong", Keys.ENTER)
    until(browser, lambda: "token" in text_of(browser, ".problem"))
    assert browser.execute_script("return sessionStorage.length + localStorage.length + document.cookie.length") == 0
    picture(browser, "sign-in")
    browser.get_log("browser")


def test_an_action_by_keyboard_alone(browser, watched):
    open_storage(browser, watched)
    tab_to(browser, "start-recount")
    press(browser, Keys.ENTER)
    until(browser, lambda: "recount" in text_of(browser, "#said"))
    assert "recount" in {task["kind"] for task in watched.ctl_json("task", "list")["tasks"]}
    # The focus stays where it was, although the cards are new.
    until(browser, lambda: focused(browser) == "start-recount")
    go(browser, "tasks", "table")
    until(browser, lambda: "done" in text_of(browser, "table"))
    picture(browser, "tasks")


@pytest.mark.parametrize("selector", ["#copy-nodes", "main a.button"])
def test_a_refresh_keeps_the_keyboard_focus(browser, watched, selector):
    open_storage(browser, watched)
    browser.execute_script("window.old = document.querySelector(arguments[0]); old.focus()", selector)
    until(browser, lambda: browser.execute_script("return !old.isConnected"), seconds=60)
    assert browser.execute_script("return document.activeElement === document.querySelector(arguments[0])", selector)


def test_a_command_is_copied(browser, watched):
    open_storage(browser, watched)
    origin = {"origin": f"http://127.0.0.1:{watched.port('admin')}", "permissions": ["clipboardReadWrite", "clipboardSanitizedWrite"]}
    browser.execute_cdp_cmd("Browser.grantPermissions", origin)
    tab_to(browser, "copy-nodes")
    press(browser, Keys.ENTER)
    until(browser, lambda: text_of(browser, "#said") == "Copied: holdfastctl health")
    assert browser.execute_async_script("navigator.clipboard.readText().then(arguments[0])") == "holdfastctl health"
    # As where there is none.
    browser.execute_script("Object.defineProperty(navigator, 'clipboard', { value: undefined })")
    tab_to(browser, "copy-nodes")
    press(browser, Keys.ENTER)
    until(browser, lambda: "The text is selected" in text_of(browser, "#said"))
    assert browser.execute_script("return String(getSelection())") == "holdfastctl health"


def test_a_fault_that_was_planted_is_shown(browser, watched):
    index = watched.data / "index"
    kept = watched.data / "index-kept"
    os.rename(index, kept)
    index.write_text("no folder")
    end = deadline(20)
    number = 0
    while watched.ctl_json("health")["status"] == "well":
        assert time.monotonic() < end
        watched.add_user(f"new{number}@example.org")
        watched.deliver("Subject: more\r\n\r\nhello\r\n", to=f"new{number}@example.org")
        number += 1
        time.sleep(0.1)
    sign_in(browser, watched)
    assert "need" in text_of(browser, "#verdict") and "search indexes cannot be written" in text_of(browser, "#verdict")
    assert "search indexes cannot be written" in text_of(browser, "#card-index.look")
    assert "healthy" in text_of(browser, "#card-queue") and not text_of(browser, "#card-storage")
    picture(browser, "fault")
    index.unlink()
    os.rename(kept, index)


def test_dead_letters_are_shown_and_redelivered(browser, watched, receiver):
    with receiver.lock:
        receiver.behave["/"] = [410, 410, 500]
    for number in range(2):
        watched.deliver(f"Subject: {number}\r\n\r\nhello\r\n", to="bob@example.org")
    wait_until(lambda: len(watched.ctl_json("dead-letter", "list")["dead_letters"]) == 2)
    letters = [letter["id"] for letter in watched.ctl_json("dead-letter", "list")["dead_letters"]]
    open_storage(browser, watched)
    assert "2 dead letters:" in text_of(browser, "#verdict") and "2 dead letters:" in text_of(browser, "#card-events")
    assert "bob@example.org: the receiver responded with 410 (1 attempt)" in text_of(browser, "main")
    picture(browser, "dead-letters")
    browser.find_element(By.ID, f"redeliver-{letters[0]}").send_keys(Keys.ENTER)
    until(browser, lambda: text_of(browser, "#said") == "Redelivery failed.")
    until(browser, lambda: "(2 attempts)" in text_of(browser, "main"))
    browser.find_element(By.ID, f"delete-{letters[0]}").send_keys(Keys.ENTER)
    confirm(browser)
    until(browser, lambda: text_of(browser, "#said") == "Dead letter deleted.")
    until(browser, lambda: not browser.find_elements(By.ID, f"delete-{letters[0]}"))
    browser.find_element(By.ID, "redeliver-all").send_keys(Keys.ENTER)
    until(browser, lambda: text_of(browser, "#said") == "1 redelivered.")
    until(browser, lambda: "There are no failed events." in text_of(browser, "main"))
    assert watched.ctl_json("dead-letter", "list")["dead_letters"] == []


def test_light_dark_and_a_phone(browser, watched):
    sign_in(browser, watched, tls=True)
    for mode in ("light", "dark"):
        scheme(browser, mode)
        ground = luminance(browser, "body", "backgroundColor")
        assert ground < 0.1 if mode == "dark" else ground > 0.7
        for selector in ("h3", ".card p", ".state.well"):
            assert contrast(browser, selector, ".card") >= 4.5, (mode, selector)
        assert contrast(browser, "nav a[aria-current]", "nav a[aria-current]") >= 4.5
    picture(browser, "dark")
    browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                            {"width": 390, "height": 844, "deviceScaleFactor": 2, "mobile": True})
    for section, selector in (("users", "table"), ("tasks", "table"), ("plots", "svg"), ("overview", "#verdict")):
        go(browser, section, selector)
        assert browser.execute_script("return document.documentElement.scrollWidth <= innerWidth"), section
        picture(browser, f"phone-{section}")
    browser.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})
    scheme(browser, "")
