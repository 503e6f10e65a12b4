"""The helpdesk's jobs in Chromium, on a server that is in use."""

import pathlib
import plistlib
import subprocess

import pytest

from support import totp
from support.console import MARKUP, PHONE, Page, admin
from support.logins import log_in
from support.name_server import NameServer
from support.page import TOKEN, sign_in
from support.patience import until
from support.pebble import self_signed
from support.reports import attached, report
from support.ruled import Ruled
from support.sending import message, send_with, sending_to
from support.server import PASSWORD, Server, needs
from support.smtp_peer import Remote

ALICE, BOB = "alice@example.org", "bob@example.org"
RULES = """
- {name: spam, stage: data, if: {header: X-Junk}, then: junk}
- {name: programs, stage: data, if: {header: X-Hold}, then: {store: quarantine}}
"""


def trusted_certificate(folder):
    authority = self_signed(folder / "authority", "authority.test")
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=mail.example.org -days 90"
    signer = ["-CA", authority / "fullchain.pem", "-CAkey", authority / "privkey.pem"]
    command = [*request.split(), *signer, "-keyout", "key.pem", "-out", "certificate.pem"]
    subprocess.run(command, cwd=folder, check=True, capture_output=True)


def work_a_day(server):
    for name in ("alice", "bob", "postmaster"):
        server.add_user(f"{name}@example.org")
    for number in range(60):
        fields = "X-Junk: 1\r\n" * (number % 5 == 0)
        server.send((ALICE, BOB)[number % 2], message(f"Order {number}", "ann@example.net", fields=fields))
    with server.submission() as client:
        for number in range(17):
            send_with(client, "ann@example.net", message(f"Offer {number}"))
    server.send("alcie@example.org")
    server.send(ALICE, message(f"Invoice {MARKUP}", "bills@example.net", f"Open {MARKUP}\r\n", "X-Hold: 1\r\n"))
    server.send("postmaster@example.org", attached(report("dmarc")))
    server.send("postmaster@example.org", attached(report("tls"), "tlsrpt+json"))
    with server.imap() as client:
        client.select()
        client.store("*", "+FLAGS", r"(\Deleted)")
        client.expunge()
    server.ctl("backup", "run")


@pytest.fixture(scope="module")
def office(tmp_path_factory):
    folder = tmp_path_factory.mktemp("office")
    (folder / "token").write_text(TOKEN)
    trusted_certificate(folder)
    with NameServer(["mail.example.org. A 192.0.2.25"]) as names, Remote() as remote:
        with Ruled(folder, sending_to(remote, **names.settings()), RULES) as server:
            server.settings |= {
                "admin.listen": f"127.0.0.1:{server.port('admin')}",
                "admin.self_service_listen_tls": f"127.0.0.1:{server.port('self_service_tls')}",
                "admin.token_file": folder / "token",
                "admin.users": "boss@example.org",
                "auth.failure_delay": "0",
                "accounts.quota_size": "2 GiB",
                "backup.directory": folder / "backup",
                "backup.interval": "0",
            }
            records = server.begin().ctl_json("domain", "dns", "example.org")["records"]
            names.add(*(record["zone_line"].replace(" IN ", " ") for record in records))
            work_a_day(server)
            until(lambda: server.api("GET", "/v1/overview")["last_day"]["sent"] == 17)
            yield server


@pytest.fixture
def desk(page, office):
    sign_in(page.browser, office)
    return page


def own_page(page, office, address, **more):
    page.browser.get("about:blank")
    page.browser.get(f"https://127.0.0.1:{office.port('self_service_tls')}/")
    page.shows("Sign in")
    page.fill("sign-in", address=address, password=PASSWORD, **more)
    page.press("sign-in")


def scan(page, folder):
    page.shows("Scan this", "dialog")
    page.all("#qr-code")[0].screenshot(str(folder / "code.png"))
    command = [needs("zbarimg"), "--quiet", "--raw", "--nodbus", folder / "code.png"]
    return subprocess.check_output(command, text=True).strip()


def test_the_overview_shows_the_day(desk, office):
    until(lambda: office.api("GET", "/v1/overview")["backup_age_s"] is not None)
    desk.open("overview")
    desk.shows("in order", "#card-dns")
    assert desk.texts("#figures .value")[:4] == ["50", "17", "13", "1"]
    assert desk.text("#verdict") == "No problems found" and "projections" not in desk.text()
    assert "1 message" in desk.text("#card-repositories") and "valid for 89 d" in desk.text("#card-certificate")
    assert not {"Moves", "Data centres"} & set(desk.texts("#nav a")) and "Administrator" in desk.text("#caller")
    desk.look("day-overview")
    desk.open("storage")
    desk.shows("Pending projections")
    desk.look("day-storage")
    desk.open("plots")
    assert "per second" in desk.text() and "1/s" not in desk.text()


def test_a_lost_mail_is_found_and_previewed(desk):
    desk.open("find")
    desk.shows("Unknown recipient")
    desk.shows("Deleted from INBOX on ")
    desk.look("day-find")
    desk.press("find-next")
    desk.shows("Page 2")
    desk.fill("find", sender="bills", recipient="alice")
    desk.press("find-filter")
    desk.lacks("Order")
    desk.shows(f"Invoice {MARKUP}")
    desk.all("main td a")[0].click()
    desk.shows("Preview")
    desk.press(desk.all("[id^=preview-]")[0].get_attribute("id"))
    desk.shows(f"Open {MARKUP}", "dialog")
    desk.look("day-preview")
    desk.open("find?to=2001-01-01")
    desk.shows("Nothing was found")


def test_a_mail_to_a_group_is_one_row_and_counts_once(desk, office):
    members = office.users(6)
    admin(office, "PUT", "/v1/aliases/all@example.org", {"targets": members})
    before = office.api("GET", "/v1/overview")["last_day"]["received"]
    office.send("all@example.org", message("Party", "ann@example.net"))
    until(lambda: str(office.api("GET", "/v1/mail-log?subject=Party")).count("Filed") == 6)
    assert until(lambda: office.api("GET", "/v1/overview")["last_day"]["received"] - before) == 1
    desk.open("find?subject=Party")
    assert len(desk.all("tbody tr")) == 1 and "6 filed" in desk.text()
    desk.look("day-find-group")
    desk.open("find?subject=Offer")
    assert [row.text.count("Delivered") for row in desk.all("tbody tr")] == [1] * 17
    desk.open("aliases?contains=all")
    desk.shows("3 more")
    assert sum(member in desk.all("tbody")[0].text for member in members) == 3
    desk.look("day-group")
    desk.open(f"users/{members[0]}")
    desk.shows("all@example.org", "[aria-label=Account]")


def test_the_journal_names_who_deleted_a_mail(desk):
    desk.open(f"users/{ALICE}/journal")
    desk.shows("deleted 1 message from INBOX")
    desk.look("day-journal")


def test_a_failed_move_says_why(page, tmp_path):
    (tmp_path / "token").write_text(TOKEN)
    with Server(tmp_path) as server:
        nowhere = f"127.0.0.1:{server.port('webmail')}"
        server.settings = {
            "domains": "example.org",
            "admin.listen": f"127.0.0.1:{server.port('admin')}",
            "admin.token_file": tmp_path / "token",
            "outbound.enabled": "yes",
            "outbound.hold": "yes",
            "move.imap": f"imaps://{nowhere}",
            "move.mail_host": nowhere,
            "move.master_user": "master",
            "move.master_password_file": tmp_path / "token",
        }
        server.start().add_user(ALICE)
        server.add_user(BOB)
        server.ctl("move", "mark", "example.org")
        sign_in(page.browser, server)
        page.shows("Moves", "#nav")
        page.open("moves")
        page.do(f"move-{ALICE}")
        until(lambda: admin(server, "GET", "/v1/moves")["moves"][0]["error"])
        page.open("moves")
        page.shows("on the old server")
        assert page.text("main td .problem")
        page.look("day-moves")


def test_a_user_joins_and_leaves(desk, office):
    desk.open("users")
    desk.do("add-user", address="carol@example.org", name="Carol Ng", password=PASSWORD)
    office.imap("carol@example.org").logout()
    until(lambda: admin(office, "GET", "/v1/users/carol@example.org/summary")["logins"])
    desk.open("users")
    desk.shows("Carol Ng")
    desk.look("day-users")
    desk.open("users/carol@example.org")
    desk.shows("Carol Ng", "[aria-label=Account]")
    desk.submit("leave", new_mail="forward", forward_to="bbo@example.org", colleague=BOB, access="write")
    desk.shows("is no user or alias", "dialog")
    desk.fill("dialog", forward_to=BOB)
    desk.press("dialog-submit")
    desk.shows(f"Forward new mail to {BOB}", "dialog")
    desk.look("day-leaver")
    assert log_in(office, "carol@example.org") == "ok"
    desk.press("confirm-leave")
    desk.shows(f"{BOB} (write): INBOX")
    assert "imap" in desk.text("[aria-label=Devices]") and log_in(office, "carol@example.org") == "wrong"
    desk.look("day-user")


def test_reports_records_and_a_dead_alias(desk):
    desk.open("domains/example.org/reports")
    desk.shows("DKIM passes only for shop.test")
    desk.look("day-reports")
    desk.open("domains/example.org/dns")
    desk.shows("_imaps._tcp.example.org")
    desk.look("day-dns")
    desk.open("aliases")
    desk.do("add-alias", address="sales@example.org", targets="alcie@example.org")
    desk.shows("reaches nobody", "#said")
    desk.shows("reaches nobody")


def test_a_user_sets_up_a_phone(page, office, tmp_path):
    own_page(page, office, ALICE)
    page.shows(f"mail.example.org, port {office.port('imap_tls')}, SSL/TLS")
    page.shows("2.0 GiB")
    page.look("day-own-account")
    page.open("quarantine")
    page.shows(f"Invoice {MARKUP}")
    page.open("account")
    page.submit("set-up-phone")
    url = scan(page, tmp_path)
    page.look("day-qr-code")
    page.browser.get(url.replace("mail.example.org", "127.0.0.1"))
    page.shows("Download the profile")
    page.look("day-phone")
    assert "#" not in page.browser.current_url
    page.browser.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(tmp_path)})
    page.press("profile")
    until((tmp_path / "mail.mobileconfig").exists)
    [account] = plistlib.loads((tmp_path / "mail.mobileconfig").read_bytes())["PayloadContent"]
    office.imap(account["IncomingMailServerUsername"], account["IncomingPassword"], tls=True).logout()


def test_calendars_are_shown_only_to_users_who_have_them(page: Page, tmp_path: pathlib.Path) -> None:
    trusted_certificate(tmp_path)
    settings = {"server.name": "mail.example.org", "domains": "example.org"}
    settings |= {"calendars.status_path": tmp_path / "status"}
    settings |= {"tls.certificate": tmp_path / "certificate.pem", "tls.key": tmp_path / "key.pem"}
    with Server(tmp_path, settings) as server:
        server.settings["admin.self_service_listen_tls"] = f"127.0.0.1:{server.port('self_service_tls')}"
        server.start()
        server.ctl("tenant", "add", "shop", "shop.example")
        for user in (ALICE, "ann@shop.example"):
            server.add_user(user)
            own_page(page, server, user)
            page.shows("User name")
            assert ("https://mail.example.org/SOGo/dav/" in page.text()) == (user == ALICE)
            page.submit("set-up-phone")
            page.shows("Scan this", "dialog")
            page.browser.get(page.all("#this-device")[0].get_attribute("href").replace("mail.example.org", "127.0.0.1"))
            page.shows("Android and other apps")
            assert ("https://mail.example.org/SOGo/dav/" in page.text()) == (user == ALICE)


def test_a_phone_gets_a_link_for_itself(page, office):
    own_page(page, office, BOB)
    page.shows("Mail programs")
    page.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", PHONE)
    page.submit("set-up-phone")
    page.look("day-phone-link")
    [link] = page.all("#this-device")
    assert link.is_displayed() and page.all("details:not([open]) #qr-code")
    page.browser.get(link.get_attribute("href").replace("mail.example.org", "127.0.0.1"))
    page.shows(BOB)


def test_an_administrator_turns_on_totp_and_signs_in(page, office, tmp_path):
    office.add_user("boss@example.org")
    own_page(page, office, "boss@example.org")
    page.shows("Mail programs")
    page.open("password")
    page.press("totp-on")
    secret = scan(page, tmp_path).partition("secret=")[2]
    page.look("day-totp")
    page.fill("dialog", code=totp.code(secret))
    page.press("dialog-submit")
    page.shows("10 left")
    page.look("day-recovery-codes")
    own_page(page, office, "boss@example.org", code=page.text("#text-recovery-codes").split()[0])
    page.shows("Mail programs")
    own_page(page, office, "boss@example.org")
    page.shows("Enter the code")
    sign_in(page.browser, office)
    page.open("users/boss@example.org/access")
    page.submit("totp-confirm", code=totp.code(secret))
    page.shows("Confirmed", "#said")
    page.press("sign-out")
    page.press("use-password")
    page.fill("login", address="boss@example.org", password=PASSWORD, code=totp.code(secret, 1))
    page.look("day-sign-in")
    page.press("login")
    page.shows("Overview")
    page.open("tokens")
    assert "boss@example.org" in page.text("#caller") and not page.all("main > .problem")
    assert page.browser.execute_script("return sessionStorage.length + localStorage.length") == 0
