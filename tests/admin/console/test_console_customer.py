"""A customer's administrator in the console."""

import json

from support import totp
from support.console import admin
from support.page import sign_in
from support.sending import message, send_with
from support.server import PASSWORD

DOMAIN = "bücher-straße.example"


def test_a_customer_signs_in_sees_its_suspension_and_is_offered_only_what_works(page, site):
    ascii_name = admin(site, "POST", "/v1/domains", {"name": DOMAIN})["name"]
    boss, clerk, spammer = (f"{name}@{ascii_name}" for name in ("boss", "clerk", "spammer"))
    site.ctl("tenant", "add", "books", DOMAIN, "例え.テスト")
    for user in boss, clerk, spammer:
        site.add_user(user)
        with site.submission(user) as client:
            send_with(client, "far@example.net", message(author=user), user)
    site.ctl("tenant", "add-admin", "books", boss)
    site.ctl("user", "disable", spammer)
    offer = admin(site, "POST", path := f"/v1/users/{boss}/totp")
    admin(site, "PUT", path, {"key": offer["key"], "code": totp.code(offer["secret"])})
    codes = admin(site, "POST", f"{path}/recovery-codes")["codes"]

    sign_in(page.browser, site)
    page.press("sign-out")
    page.press("use-password")
    page.fill("login", address=f"boss@{DOMAIN}", password=PASSWORD, code=codes[0])
    page.press("login")
    page.shows(f"clerk@{DOMAIN}")
    assert not page.all("#suspended") and DOMAIN in page.text("#caller")
    page.open("domains")
    page.shows("例え.テスト")
    assert "xn--" not in " ".join(page.texts("main a"))

    page.open(f"users/{spammer}")
    page.shows("Only your provider")
    assert not page.all("#enable, #remove-user, #set-password")
    page.open(f"users/{clerk}")
    page.submit("lockdown")
    page.press("confirm-lockdown")
    page.shows("locked down", "#said")
    page.open("queue")
    assert len(page.all("tbody tr")) == 3 and len(page.all("tbody [id^=delete-]")) == 1
    page.do("delete-all")
    page.shows("1 recipient", "#said")

    site.ctl("tenant", "suspend", "books")
    page.check_log()
    places = [link.get_attribute("hash")[1:] for link in page.all("#nav a")]
    for start in f"users/{clerk}", f"domains/{ascii_name}":
        page.open(start)
        places += [link.get_attribute("hash")[1:] for link in page.all(".tabs a")]
    for place in places:
        page.open(place)
        assert page.texts("main .problem:not(:empty)") == page.texts("#suspended") != [], place
    page.look("customer")
    assert "403" not in json.dumps(
        [entry["message"].partition("status of")[2] for entry in page.browser.get_log("browser")]
    )

    # The other tests of this server expect no tenant and an empty queue.
    site.ctl("queue", "delete", "--submitted-by", "books")
    site.ctl("tenant", "remove", "books", "--everything")
