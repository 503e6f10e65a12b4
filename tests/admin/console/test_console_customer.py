"""A customer's administrator in the console."""

import json

from support import hosted, totp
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
    assert page.all("#use-token") and page.browser.switch_to.active_element.get_attribute("id") == "login-address"
    page.fill("login", address=f"boss@{DOMAIN}", password=PASSWORD, code=codes[0])
    page.press("login")
    page.shows(f"clerk@{DOMAIN}")
    assert not page.all("#suspended") and DOMAIN in page.text("#caller")
    page.open("domains")
    page.shows("例え.テスト")
    assert "xn--" not in " ".join(page.texts("main a"))

    page.open(f"domains/{ascii_name}")
    page.lacks("checking")
    assert "PTR" not in page.text('[aria-label="DNS records"]')
    assert "reverse" in admin(site, "GET", f"/v1/domains/{ascii_name}/dns/check")

    leaver = f"leaver@{ascii_name}"
    site.add_user(leaver)
    with hosted.Service({leaver: {"INBOX": hosted.Folder([hosted.Mail("Contract"), hosted.placeholder(2)])}}) as old:
        options = ("--clear", "--port", str(old.port), "--master", hosted.MASTER)
        site.ctl("import", "domain", ascii_name, "127.0.0.1", *options, text=PASSWORD + "\n", check=False)
    page.open(f"domains/{ascii_name}/import")
    page.shows("incomplete")
    page.look("customer-import")
    page.press(f"findings-{leaver}")
    page.shows("Exchange cannot convert it", "dialog")
    page.press("dialog-close")

    account = admin(site, "DELETE", f"/v1/users/{leaver}")["account"]
    site.settle()
    page.open(f"vault?account={account}")
    page.shows("Contract")
    assert page.all("tbody [id^=restore-]") and not page.all("[id^=purge-]")

    page.open(f"users/{spammer}")
    page.shows("Only your provider")
    assert not page.all("#enable, #remove-user, #set-password")
    page.open(f"users/{clerk}")
    page.submit("lockdown")
    page.press("confirm-lockdown")
    page.shows("locked down", "#said")
    page.shows("locked down", "main")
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
