"""Uses the console and the self-service page as a person would, and calls their listeners."""

import base64
import http.client
import json

from selenium.common.exceptions import ElementNotInteractableException, StaleElementReferenceException
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.ui import Select, WebDriverWait

from support.page import TOKEN, picture, text_of, until
from support.server import PASSWORD

MARKUP = "<img src=x onerror=alert(1)>"
PHONE = {"width": 390, "height": 844, "deviceScaleFactor": 1, "mobile": True}


def basic(name, password=PASSWORD):
    return "Basic " + base64.b64encode(f"{name}:{password}".encode()).decode()


def call(port, authorization, method, path, body=None, code=None):
    """The status, and the body as JSON if it is JSON."""
    headers = {"Content-Type": "application/json"} | ({"Authorization": authorization} if authorization else {})
    headers |= {"Holdfast-Code": code} if code else {}
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    connection.request(method, path, None if body is None else json.dumps(body), headers)
    response = connection.getresponse()
    text = response.read()
    connection.close()
    return response.status, json.loads(text) if "json" in response.headers.get("Content-Type", "") else text


def admin(server, method, path, body=None):
    status, answer = call(server.port("admin"), f"Bearer {TOKEN}", method, path, body)
    assert status < 300, answer
    return answer


class Page:
    def __init__(self, browser):
        self.browser = browser

    def text(self, selector="main"):
        return text_of(self.browser, selector)

    def shows(self, words, selector="main"):
        until(self.browser, lambda: words in self.text(selector) and self.is_idle())

    def lacks(self, words, selector="main"):
        until(self.browser, lambda: self.text(selector) and words not in self.text(selector) and self.is_idle())

    def is_idle(self):
        return not self.all("[aria-busy=true]")

    def all(self, selector):
        return self.browser.find_elements(By.CSS_SELECTOR, selector)

    def texts(self, selector):
        return self.browser.execute_script(
            "return [...document.querySelectorAll(arguments[0])].map(e => e.textContent)", selector
        )

    def open(self, fragment):
        """Returns when the view has been redrawn."""
        script = """
            document.querySelector("main").replaceChildren();
            history.pushState(null, "", "#" + arguments[0]);
            dispatchEvent(new Event("hashchange"));"""
        self.browser.execute_script(script, fragment)
        until(self.browser, lambda: self.text() and self.is_idle())

    def visit(self, *links):
        """Clicks the links with these texts, one after the other."""

        def click(text):
            self.browser.find_element(By.LINK_TEXT, text).click()
            return True

        for text in links:
            wait = WebDriverWait(self.browser, 20, 0.05, [StaleElementReferenceException])
            wait.until(lambda _, text=text: click(text))
            # The view begins to load only after the click has returned.
            self.browser.execute_async_script("setTimeout(arguments[0], 0)")
            until(self.browser, lambda: self.text() and self.is_idle())

    def press(self, name):
        """With the Enter key. A refresh may replace the control at any time."""

        def attempt(browser):
            browser.find_element(By.ID, name).send_keys(Keys.ENTER)
            return True

        until(self.browser, self.is_idle)
        replaced = [StaleElementReferenceException, ElementNotInteractableException]
        WebDriverWait(self.browser, 20, 0.05, replaced).until(attempt)

    def fill(self, form, **values):
        until(self.browser, self.is_idle)
        for name, value in values.items():
            control = self.browser.find_element(By.ID, f"{form}-{name}")
            if isinstance(value, bool):
                if control.is_selected() != value:
                    control.send_keys(Keys.SPACE)
            elif control.tag_name == "select":
                Select(control).select_by_value(value)
            elif control.get_attribute("type") in ("date", "time"):
                self.browser.execute_script("arguments[0].value = arguments[1]", control, value)
            else:
                control.clear()
                control.send_keys(value)

    def submit(self, button, /, **values):
        """Opens the button's dialog, fills it in and submits it."""
        self.press(button)
        self.fill("dialog", **values)
        self.press("dialog-submit")
        until(self.browser, self.is_idle)

    def do(self, button, /, **values):
        """As submit, and it must succeed."""
        self.submit(button, **values)
        assert not self.all("dialog form"), self.text("dialog .problem")

    def secret(self):
        secret = self.text("#text-secret")
        self.press("dialog-close")
        assert secret and secret not in self.text("body")
        return secret

    def look(self, name):
        """Checks the layout at both widths, and that no text became markup."""
        assert not self.all("main img, dialog img")
        picture(self.browser, name)
        self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", PHONE)
        width = self.browser.execute_script("return document.documentElement.scrollWidth")
        picture(self.browser, f"phone-{name}")
        self.browser.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})
        assert width <= PHONE["width"], name

    def check_log(self):
        """Refused requests and Chromium's advice on forms are expected; script errors and CSP violations are not."""
        log = self.browser.get_log("browser")
        complaints = [entry for entry in log if entry["source"] not in ("network", "recommendation")]
        assert not complaints, complaints
