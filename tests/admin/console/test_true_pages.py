"""The pages do what they show, and nothing more. Each test reaches its page by clicking."""

import imaplib
import time

import pytest
from selenium.webdriver import ActionChains
from selenium.webdriver.common.keys import Keys

from support import totp
from support.console import PHONE
from support.name_server import NameServer
from support.office import office, queue_mail, relay, subjects  # noqa: F401
from support.page import TOKEN, sign_in
from support.patience import until
from support.sending import incoming, queued
from support.server import PASSWORD
from support.slapd import Slapd, serving
from support.vault import expunge


@pytest.fixture
def server(office):  # noqa: F811
    return office


@pytest.fixture
def desk(page, server):
    sign_in(page.browser, server)
    return page


def own_page(page, server, address):
    page.browser.get("about:blank")
    page.browser.get(f"http://127.0.0.1:{server.port('self_service')}/")
    page.shows("Sign in")
    page.fill("sign-in", address=address, password=PASSWORD)
    page.press("sign-in")
    page.shows("Mail programs")


def open_user(desk, address):
    desk.visit("Users")
    desk.fill("users", contains=f"Someone <{address}>")
    desk.press("users-filter")
    desk.visit(address)


def hold_requests(page, method):
    """Such requests of the page then wait, each until the test calls pass_request()."""
    script = """
        const method = arguments[0], fetchNow = window.fetch;
        window.waiting = [];
        window.fetch = (url, options) => options?.method !== method ? fetchNow(url, options)
            : new Promise((resolve) => waiting.push(() => resolve(fetchNow(url, options))));"""
    page.browser.execute_script(script, method)


def pass_request(page):
    until(lambda: page.browser.execute_script("const next = waiting.shift(); next?.(); return Boolean(next)"))


def test_delete_all_follows_a_filter_that_was_only_typed(desk, server, relay):  # noqa: F811
    spammer, other = server.users(2)
    for sender in (spammer, spammer, other):
        queue_mail(server, sender, f"From {sender}", "far@example.net")
    desk.visit("Queue")
    desk.shows(f"From {other}")
    desk.fill("queue", sender=spammer)
    desk.press("delete-all")
    desk.shows(f"the sender is {spammer}. The mail for 2 recipients", "dialog")
    desk.look("true-delete-all")
    queue_mail(server, spammer, "Later", "far@example.net")
    desk.press("dialog-submit")
    desk.shows("Deleted mail for 2 recipients", "#said")

    relay.replies = {"*": "450 4.2.0 Later", "far@example.net": "250 2.1.5 OK"}
    desk.fill("queue", sender="", recipient="far@")
    desk.press("flush-all")
    until(lambda: not queued(server, "&recipient=far@example.net"))
    assert relay.recipients() == ["far@example.net"] * 2
    desk.visit("Find a mail")
    desk.fill("find", subject=f"From {spammer}")
    until(lambda: desk.press("find-filter") or desk.texts("tbody tr td > div > div > .state") == ["discarded"] * 2)
    desk.look("true-find")


def test_a_second_click_or_key_starts_no_other_action(desk, server):
    [user] = server.users(1)
    name = queue_mail(server, user, "Keep me")
    desk.visit("Queue")
    desk.fill("queue", sender=user)
    desk.press("queue-filter")
    desk.shows("Keep me")
    desk.fill("queue", recipient="typed")
    desk.press(f"hold-{name}-x@example.net")
    desk.shows("held", "tbody")
    ActionChains(desk.browser).send_keys(Keys.ENTER).perform()
    assert not desk.all("dialog") and desk.all("#queue-recipient")[0].get_property("value") == "typed"
    second_click = "document.getElementById(arguments[0]).dispatchEvent(new MouseEvent('click', {detail: 2}))"
    desk.browser.execute_script(second_click, f"release-{name}-x@example.net")
    desk.press(f"delete-{name}-x@example.net")
    desk.shows(f"“Keep me” from {user} to x@example.net", "dialog")
    assert [row["state"] for row in queued(server, f"&sender={user}")] == ["held"]


def test_two_administrators_edit_one_group(desk, server):
    stays, removed, added = server.users(3)
    server.api("PUT", "/v1/aliases/team@example.org", {"targets": [stays, removed]})
    desk.visit("Aliases")
    desk.fill("aliases", member=removed)
    desk.press("aliases-filter")
    desk.press("edit-team@example.org")
    desk.fill("dialog", targets=f'{stays}\n{removed}\n"New, Comer" <{added}>')
    server.api("DELETE", f"/v1/aliases/team@example.org/targets/{removed}")
    desk.press("dialog-submit")
    desk.shows("changed elsewhere", "dialog .problem")
    desk.press("dialog-close")
    desk.press("edit-team@example.org")
    desk.shows("Targets", "dialog")
    assert desk.text("#dialog-targets") == stays
    desk.fill("dialog", targets=f'{stays}\n"New, Comer" <{added}>')
    desk.press("dialog-submit")
    desk.shows("Saved", "#said")
    assert server.send("team@example.org").startswith("250")
    assert server.counts(stays, removed, added) == [1, 0, 1]

    desk.do("add-alias", address="gone@example.org", targets="error:550 5.1.6 Sorry, Ann has left")
    assert "Sorry, Ann has left" in server.send("gone@example.org")


def test_delete_all_stops_if_more_mail_has_entered_the_state(desk, server):
    held, other = server.users(2)
    for sender in held, other:
        queue_mail(server, sender, f"From {sender}", "state@example.net")
    server.ctl("queue", "hold", "--sender", held)
    desk.visit("Queue")
    desk.fill("queue", recipient="state@example.net", state="held")
    desk.press("delete-all")
    desk.shows("The mail for 1 recipient", "dialog")
    server.ctl("queue", "hold", "--sender", other)
    desk.press("dialog-submit")
    desk.shows("More mail matches", "dialog .problem")
    assert len(queued(server, "&recipient=state@example.net")) == 2
    desk.press("dialog-close")
    server.ctl("queue", "delete", "--recipient", "state@example.net")


def test_an_outdated_user_page_acts_on_the_present_state(desk, server):
    user, one, other = server.users(3)
    server.ctl("user", "disable", user)
    desk.open(f"users/{user}")
    desk.press("set-quota")
    desk.fill("dialog", size="50")
    server.ctl("user", "quota", user, "--messages", "500")
    desk.press("dialog-submit")
    desk.shows("Saved", "#said")
    assert server.api("GET", f"/v1/users/{user}")["quota"] == {"bytes": 50 * 2**20, "count": 500}

    desk.shows("500")
    server.ctl("user", "leave", user, "--forward", one)
    desk.press("enable")
    desk.shows("has left", "dialog")
    desk.press("dialog-close")

    desk.open(f"users/{one}/folders")
    desk.shows("INBOX")
    server.send(one)
    desk.press("empty-INBOX")
    desk.shows("deletes 1 message", "dialog")
    desk.press("dialog-close")

    desk.visit("Aliases")
    desk.do("add-alias", address=f"pair.{one}", targets=f"One <{one}> Other <{other}>")
    assert server.api("GET", f"/v1/aliases/pair.{one}")["targets"] == [one, other]


def test_accept_loss_names_its_effects_first(desk, server):
    [user] = server.users(1)

    def uidvalidity():
        with server.imap(user) as client:
            return client.status("INBOX", "(UIDVALIDITY)")[1]

    before = uidvalidity()
    desk.visit("Tasks")
    for kind in ("gc-only-copy", "tidy-force"):
        desk.submit("start-task", kind=kind)
        desk.shows(f"Type {kind} to confirm", "dialog")
        desk.press("dialog-close")
    desk.submit("start-task", kind="accept-loss", subject=user)
    desk.shows("download all mail again", "dialog")
    desk.look("true-accept-loss")
    assert not {"accept-loss", "gc-only-copy", "tidy-force"} & {
        one["kind"] for one in server.api("GET", "/v1/tasks")["tasks"]
    }
    desk.fill("dialog", typed=user)
    desk.press("dialog-submit")
    desk.shows("done", "tbody tr")
    assert uidvalidity() != before


def test_the_first_tenant_and_its_import(desk, server, tmp_path):
    server.add_domain("shop.example")
    server.add_user("old@shop.example")
    desk.visit("Tenants")
    desk.submit("add-tenant", name="shop", domains="shop.example")
    desk.shows("tick “Take them over", "dialog .problem")
    desk.fill("dialog", take_over=True)
    desk.press("dialog-submit")
    desk.do("limits-shop", max_users="2")

    names = ("old", "a.newcomer.with.a.long.name", "one.too.many")
    (tmp_path / "users.csv").write_text(
        "Email,Password\n" + "".join(f"{name}@shop.example,{PASSWORD}\n" for name in names)
    )
    desk.visit("Users")
    desk.submit("import", file=str(tmp_path / "users.csv"))
    desk.shows("limit of 2 users", "dialog")
    desk.look("true-import")
    desk.browser.execute_script(
        "const real = fetch; window.fetch = () => { window.fetch = real; return Promise.reject(); }"
    )
    desk.press("confirm-import")
    desk.shows("The server is not responding. Went through 0 of 3 rows", "dialog form .problem")
    desk.press("confirm-import")
    desk.shows("Added: 1 row", "dialog")
    server.imap(f"{names[1]}@shop.example").logout()


def test_a_leaver_and_her_colleague(desk, server):
    leaver, colleague = server.users(2)
    server.ctl("user", "leave", leaver, "--forward", colleague)
    open_user(desk, leaver)
    desk.shows("has left", "[aria-label=Account]")
    desk.press("enable")
    desk.shows("set a new one", "dialog")
    desk.press("dialog-close")
    open_user(desk, colleague)
    desk.press("remove-user")
    desk.shows(f"mail to {leaver}", "dialog")
    desk.look("true-remove")
    desk.fill("dialog", typed=colleague)
    desk.press("dialog-submit")
    desk.shows("no longer forward", "dialog")
    assert leaver in desk.text("dialog")


def test_a_new_user_s_quota_and_the_sign_out(desk, server):
    desk.visit("Users")
    desk.do("add-user", address="small@example.org", password=PASSWORD, size="2")
    with server.imap("small@example.org") as client:
        assert b"2048" in client.getquotaroot("INBOX")[1][1][0]
    desk.visit("Users")
    desk.fill("users", contains="x" * 300)
    desk.press("users-filter")
    desk.shows("characters long")
    assert desk.all("#users-contains")
    desk.press("sign-out")
    assert "#" not in desk.browser.current_url


def test_find_opens_the_right_repository(desk, server):
    [user] = server.users(1)
    server.api("PUT", "/v1/aliases/info@example.org", {"targets": [user]})
    server.send("info@example.org", incoming("Dubious", fields="X-Hold: 1\r\n"))
    until(lambda: server.api("GET", "/v1/mail-log?subject=Dubious")["events"])
    desk.visit("Find a mail", "Open the quarantine")
    [mail] = server.api("GET", "/v1/repositories/review/mails")["mails"]
    desk.press(f"delete-{mail['id']}")
    desk.shows("“Dubious” from ann@example.net", "dialog")
    desk.press("dialog-submit")
    until(lambda: len(server.api("GET", "/v1/mail-log?subject=Dubious")["events"]) == 2)
    desk.visit("Find a mail")
    assert desk.text("tbody .state") == "discarded"


def test_one_entry_of_the_activity_is_undone(page, server):
    [user] = server.users(1)
    with server.imap(user) as client:
        for subject in ("Contract", "Advert"):
            server.send(user, incoming(subject))
            expunge(client)
    own_page(page, server, user)
    page.visit("Activity")
    page.fill("journal", subject="Contract")
    page.press("undo")
    page.shows("beside an entry", "#said")
    page.look("true-activity")
    page.press(page.all("tbody button")[0].get_attribute("id"))
    page.press("undo-submit")
    page.shows("done", "dialog")
    assert subjects(server, user) == ["Contract"]

    page.press("dialog-close")
    page.browser.execute_script("const now = Date.now; Date.now = () => now() + 86400e3")
    page.fill("journal", subject="")
    page.submit("undo", length="5", unit="60")
    page.press("undo-submit")
    until(lambda: subjects(server, user) == ["Advert", "Contract"])


def test_restoring_stops_at_cancel_and_at_the_quota(page, server):
    [user] = server.users(1)
    for subject in ("Advert", *["Bill"] * 5):
        server.send(user, incoming(subject))
    with server.imap(user) as client:
        expunge(client)
    server.api("PUT", f"/v1/users/{user}/quota", {"bytes": 0, "count": 3})
    own_page(page, server, user)
    page.visit("Deleted mail")
    page.fill("vault", subject="bill", mailbox="inbox")
    page.press("restore-all")
    page.shows("Restore 5 messages", "dialog")
    hold_requests(page, "POST")
    page.press("dialog-submit")
    until(lambda: "Restored 0 of 5" in page.text("dialog"))
    page.look("true-restore")
    page.all("#dialog-close")[0].click()
    pass_request(page)
    page.shows("Cancelled. Restored 1 of 5", "#said")
    assert subjects(server, user) == ["Bill"]

    page.press("restore-all")
    page.fill("dialog", mailbox="Inbox")
    page.press("dialog-submit")
    for _ in range(3):
        pass_request(page)
    page.shows("Restored 2 of 4", "dialog .problem")
    assert subjects(server, user) == ["Bill"] * 3 and len(page.all("main tbody tr")) == 2


def test_vacation_and_forward_take_what_people_type(page, server):
    user, carol = server.users(2)
    url = f"/v1/users/{user}/vacation"
    own_page(page, server, user)
    page.visit("Vacation reply")
    page.do("edit-vacation", text="First", to_day="2100-01-01")
    assert server.api("GET", url)["to_us"] == time.mktime((2100, 1, 2, 0, 0, 0, 0, 0, -1)) * 10**6
    server.api("PUT", url, {"enabled": True, "text": "From the phone", "to_us": 10**15})
    page.press("stop-vacation")
    page.shows("is off", "#said")
    page.do("edit-vacation")
    server.send(user, incoming(fields=f"To: {user}\r\n"), sender=carol.replace(".org", ".net"))
    until(lambda: queued(server, f"&recipient={carol.replace('.org', '.net')}"))
    assert server.api("GET", url)["text"] == "From the phone"

    page.visit("Forwarding")
    page.submit("edit-forward", targets="carol")
    page.shows("Carol: invalid address", "dialog .problem")
    page.fill("dialog", targets=f"Carol <{carol}>")
    page.press("dialog-submit")
    page.shows("Saved", "#said")
    server.send(user, incoming("Passed on"))
    until(lambda: subjects(server, carol) == ["Passed on"])


def test_every_section_is_in_sight_on_a_phone(page, server):
    own_page(page, server, *server.users(1))
    assert not page.all("#set-up-phone")
    page.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", PHONE)
    edges = [link.rect["x"] + link.rect["width"] for link in page.all("#nav a")]
    page.browser.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})
    assert len(edges) == 12 and max(edges) <= PHONE["width"]


def test_recovery_codes_are_kept_and_downloaded(page, server, tmp_path):
    own_page(page, server, *server.users(1))
    page.visit("Password")
    page.press("totp-on")
    page.shows("Scan this", "dialog")
    assert page.all("#open-authenticator")[0].get_attribute("href").startswith("otpauth://")
    page.fill("dialog", code=totp.code(page.text("#text-secret")))
    page.press("dialog-submit")
    page.shows("10 left")
    page.browser.back()
    page.shows("Mail programs")
    page.browser.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(tmp_path)})
    page.press("save-codes")
    until((tmp_path / "recovery-codes.txt").exists)
    assert (tmp_path / "recovery-codes.txt").read_text().split() == page.text("#text-recovery-codes").split()
    page.press("dialog-close")


def test_two_step_login_that_was_turned_on_elsewhere(page, server):
    [user] = server.users(1)
    own_page(page, server, user)
    page.visit("Password")
    offer = server.api("POST", f"/v1/users/{user}/totp")
    server.api("PUT", f"/v1/users/{user}/totp", {"key": offer["key"], "code": totp.code(offer["secret"])})
    page.fill("password", current=PASSWORD, password="a new secret", again="a new secret")
    page.press("password-save")
    page.shows("now needs a code", "#said")


def test_outbound_hold_is_named(console, site, user):
    site.ctl("test-mail", user, "x@example.net")
    console.visit("Overview")
    assert "outbound.hold" in console.text("#card-queue.look")
    console.look("true-overview")
    console.visit("Queue")
    console.shows("held by the setting outbound.hold")
    console.press("release-all")
    console.shows("outbound.hold is on", "#said")


def test_a_dns_record_that_differs(page, bare_server):
    (bare_server.folder / "token").write_text(TOKEN)
    with NameServer(["example.org. MX 10 elsewhere.example.net."]) as names:
        bare_server.settings = {
            "domains": "example.org",
            "admin.listen": f"127.0.0.1:{bare_server.port('admin')}",
            "admin.token_file": bare_server.folder / "token",
            **names.settings(),
        }
        sign_in(page.browser, bare_server.start())
        page.shows("MX different", "#card-dns.look")
        page.visit("Show the domains", "example.org")
        page.shows("different", "tbody tr")
        assert page.all("#copy-name-0")
        page.look("true-dns")


def test_an_ldap_user_in_the_console(page, bare_server, tmp_path):
    for name in ("ldap", "server"):
        (tmp_path / name).mkdir()
    (tmp_path / "token").write_text(TOKEN)
    settings = {"admin.listen": f"127.0.0.1:{bare_server.port('admin')}", "admin.token_file": tmp_path / "token"}
    with Slapd(tmp_path / "ldap") as slapd, serving(tmp_path / "server", slapd, settings) as server:
        address, _ = slapd.user()
        server.imap(address).logout()
        sign_in(page.browser, bare_server)
        open_user(page, address)
        page.submit("set-password", password="a local one")
        page.shows("LDAP", "dialog .problem")
        page.press("dialog-close")
        page.do("enable")
        with pytest.raises(imaplib.IMAP4.error, match="AUTHENTICATIONFAILED|CONTACTADMIN"):
            server.imap(address)
