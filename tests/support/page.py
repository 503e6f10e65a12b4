"""The administrator's page in a real browser."""

import pathlib

import pytest
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.ui import WebDriverWait

from support.browser import PICTURES, chromium
from support.patience import TIME_FACTOR

TOKEN = "0123456789abcdef0123456789abcdef"


@pytest.fixture(scope="module")
def browser():
    with chromium(1200) as driver:
        yield driver


def until(browser, condition, seconds=20):
    return WebDriverWait(browser, seconds * TIME_FACTOR, 0.05).until(lambda _: condition())


def text_of(browser, selector):
    return browser.execute_script("return document.querySelector(arguments[0])?.textContent ?? ''", selector)


def open_signed_out(browser, server, tls=False):
    browser.execute_cdp_cmd("Storage.clearDataForOrigin", {"origin": "*", "storageTypes": "all"})
    scheme, port = ("https", server.port("admin_tls")) if tls else ("http", server.port("admin"))
    browser.get("about:blank")
    browser.get(f"{scheme}://127.0.0.1:{port}/")
    # A console that is still signing in with its kept token would store that token again.
    until(browser, lambda: text_of(browser, "main .heading, main .sign-in"))
    browser.execute_script("sessionStorage.clear()")
    browser.refresh()
    until(browser, lambda: browser.switch_to.active_element.get_attribute("id") in ("token", "login-address"))


def sign_in(browser, server, tls=False, token=TOKEN):
    open_signed_out(browser, server, tls)
    for summary in browser.find_elements(By.ID, "use-token"):
        summary.click()
        browser.find_element(By.ID, "token").click()
    browser.switch_to.active_element.send_keys(token, Keys.ENTER)
    until(browser, lambda: text_of(browser, "main .heading"))


def confirm(browser):
    """Submits the open dialog."""
    until(browser, lambda: text_of(browser, "dialog"))
    browser.find_element(By.ID, "dialog-submit").send_keys(Keys.ENTER)


def picture(browser, name):
    if PICTURES:
        browser.save_screenshot(str(pathlib.Path(PICTURES) / f"{name}.png"))


def scheme(browser, value):
    browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": value}]})


def cards_without_action(browser):
    titles = "return [...document.querySelectorAll('.card')].filter(card => !card.querySelector('.acts :is(a, button)'))"
    return browser.execute_script(titles + ".map(card => card.querySelector('h3').textContent)")
