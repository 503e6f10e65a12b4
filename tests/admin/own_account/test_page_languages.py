"""The users' pages in the browser's language."""

import json
import re

import pytest

from support.console import call
from support.server import PASSWORD

LANGUAGES = ["de", "fr", "es"]
# The page's own words, without what the server or the user has written.
OWN_WORDS = "#nav a, h1, :is(main, dialog) :is(h3, .heading p, dt, th, label, .field small, button, td.empty, .state)"


def texts_of(site, language):
    source = call(site.port("self_service"), None, "GET", f"/texts_{language}.js")[1].decode()
    return json.loads(re.search(r"export default (\{.*),\n\};", source, re.DOTALL)[1] + "}")


def test_each_language_has_the_same_texts_and_gaps(site):
    german, *others = files = [texts_of(site, language) for language in LANGUAGES]
    assert len(german) > 200 and all(other.keys() == german.keys() for other in others)
    assert all(english.count("{}") == text.count("{}") for texts in files for english, text in texts.items())


@pytest.fixture
def prefer(page):
    agent = page.browser.execute_script("return navigator.userAgent")

    def choose(languages):
        page.browser.execute_cdp_cmd("Network.setUserAgentOverride", {"userAgent": agent, "acceptLanguage": languages})

    yield choose
    choose("en-US")


@pytest.mark.parametrize("language", LANGUAGES)
def test_every_section_is_translated_and_a_users_text_is_not(site, page, prefer, language):
    user, texts = site.user(), texts_of(site, language)
    site.ctl("throwaway", "create", user, "Password")
    prefer(f"nl,{language}-CH,en")
    page.browser.get(site.page_url())
    page.shows(texts["Sign in"])
    assert texts["This translation is machine-made."] in page.text("footer")
    page.fill("sign-in", address=user, password="wrong")
    page.press("sign-in")
    page.shows(texts["The address or the password is wrong"])
    page.fill("sign-in", password=PASSWORD)
    page.press("sign-in")
    page.shows(texts["Mail programs"])

    seen = set()
    for section in [link.get_attribute("hash")[1:] for link in page.all("#nav a")]:
        page.open(section)
        for button in page.all("main .heading button:not(#totp-on)")[:1]:
            page.press(button.get_attribute("id"))
            page.shows(texts["Cancel"], "dialog")
        seen |= set(page.texts(OWN_WORDS))
        page.look(f"self-{language}-{section}")
    assert len(seen) > 70 and not seen - set(texts.values())

    page.open("throwaways")
    assert "Password" in page.texts("td")
    page.do("create-throwaway", note="x")
    page.shows(texts["Created {}."].format(page.text("main code")), "#said")
