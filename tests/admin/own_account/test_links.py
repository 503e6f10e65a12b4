"""Invitations, forgotten passwords, guessable passwords, required two-step login, and the notices of changes."""

import base64
import concurrent.futures
import time

import pytest

from support import totp
from support.console import basic, call
from support.logins import jmap_status, log_in
from support.page import sign_in
from support.patience import until
from support.server import PASSWORD

GOOD = "walnut tram okapi ladder"
OTHER = "quince harbour mole violin"


def invite(site, address, token=None):
    body = {"address": address}
    made = site.as_token(token, "POST", "invitations", body)[1] if token else site.do("POST", "invitations", body)
    return made["url"].partition("#")[2]


def redeem(site, secret, password=GOOD, **more):
    return site.anonymous("link/redeem", secret=secret, password=password, **more)


def is_open(site, secret):
    status = site.anonymous("link/open", secret=secret)[0]
    assert status in (200, 403)
    return status == 200


def enrolment(site, secret):
    offer = site.anonymous("link/open", secret=secret)[1]["offer"]
    return offer["secret"], {"key": offer["key"], "code": totp.code(offer["secret"])}


def subjects(site, user, password=PASSWORD):
    with site.imap(user, password) as client:
        client.select()
        fields = client.fetch("1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])")[1]
    return [part[1].decode().strip().removeprefix("Subject: ") for part in fields if isinstance(part, tuple)]


def test_an_invitation_creates_the_user_and_works_once_and_never_as_a_login(site):
    user = "newcomer@example.org"
    made = site.ctl_json("user", "invite", user)
    assert made["new_user"] and made["url"].startswith(f"https://mail.example.org:{site.port('self_service_tls')}/")
    secret = made["url"].partition("#")[2]
    site.deliver("Subject: early\r\n\r\nx\r\n", to=user)
    assert log_in(site, user, secret) == "wrong" and jmap_status(site, f"Bearer {secret}") == 401
    assert site.own(user, "GET", "", password=secret)[0] == 401
    assert not any(is_open(site, wrong) for wrong in (secret[:-4] + "AAAA", secret[:-4], "!", "A" * len(secret)))

    passwords = [f"{GOOD} {number}" for number in range(6)]
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        statuses = list(pool.map(lambda password: redeem(site, secret, password)[0], passwords))
    assert sorted(statuses) == [204, 403, 403, 403, 403, 403]
    assert subjects(site, user, passwords[statuses.index(204)]) == ["early", "Your password was set with a link"]
    assert secret not in site.log_text()


def test_a_mailed_invitation_is_shown_to_nobody_and_replaces_the_earlier_one(site):
    user = site.user()
    earlier = invite(site, user)
    assert "url" not in site.ctl_json("user", "invite", user, "--to", "home@example.net")
    assert not is_open(site, earlier) and log_in(site, user) == "ok"
    assert "the invitation, sent to home@example.net" in site.ctl("user", "summary", user).stdout
    assert redeem(site, site.mailed_secret("home@example.net"))[0] == 204
    assert (log_in(site, user), log_in(site, user, GOOD)) == ("wrong", "ok")
    for to in ("nobody@example.org", "a@example.net\r\nBcc: b@example.net", "error:550 5.1.1 a@example.net"):
        assert site.ctl("user", "invite", "never@example.org", "--to", to, check=False).returncode
    assert site.ctl("user", "show", "never@example.org", check=False).returncode


def test_mailed_links_obey_the_tenants_limit_and_suspension(site):
    tenant, domain = site.tenant()
    user, colleague = site.user(domain), site.user(domain)

    def mail_to(to):
        return site.ctl("user", "invite", user, "--to", to, check=False)

    site.ctl("tenant", "limit", tenant, "--recipients", "1")
    assert [mail_to(to).returncode for to in (colleague, "one@example.net", "two@example.net")] == [0, 0, 1]
    assert site.own(user, "PUT", "/recovery-address", {"address": "two@example.net"})[0] == 507
    site.ctl("tenant", "limit", tenant, "--recipients", "0")
    site.ctl("tenant", "suspend", tenant)
    assert "suspended" in mail_to("two@example.net").stderr
    assert not site.sent_to("two@example.net")


def test_a_link_to_a_group_gets_a_warning(site):
    site.ctl("alias", "set", "invited@example.org", site.user(), site.user())
    assert "several recipients" in site.ctl("user", "invite", site.user(), "--to", "invited@example.org").stderr


def test_a_used_link_is_no_failed_login(site):
    secret = invite(site, site.user())
    failures = site.log_text().count("login-failed")
    assert [redeem(site, secret)[0] for _ in range(3)] == [204, 403, 403]
    assert site.settle().log_text().count("login-failed") == failures


def test_a_delegate_gets_no_reset_link(site):
    delegate = site.user()
    outside = site.give_recovery_address(delegate)
    site.ctl("delegate", "grant", site.user(), delegate)
    site.anonymous("forgot-password", address=delegate)
    assert "Choose a new password" not in [mail["Subject"] for mail in site.sent_to(outside)]


def rename_and_back(site, user, tenant, token):
    site.ctl("user", "rename", user, f"x{user}")
    site.ctl("alias", "remove", user)
    site.ctl("user", "rename", f"x{user}", user)


def move_to_another_tenant(site, user, tenant, token):
    domain = user.partition("@")[2]
    site.ctl("tenant", "release", tenant, domain)
    site.ctl("tenant", "add", site.tenant()[0], domain, "--take-over", "--keep-access")


def then_enable(*command):
    def change(site, user, tenant, token):
        site.ctl("user", *command, user)
        site.ctl("user", "enable", user)

    return change


CHANGES = {
    "disabled": lambda site, user, tenant, token: site.ctl("user", "disable", user),
    "locked down": then_enable("lockdown"),
    "left": then_enable("leave"),
    "removed": lambda site, user, tenant, token: (site.ctl("user", "remove", user), site.add_user(user)),
    "renamed": lambda site, user, tenant, token: site.ctl("user", "rename", user, f"x{user}"),
    "renamed and back": rename_and_back,
    "moved": move_to_another_tenant,
    "suspended": lambda site, user, tenant, token: site.ctl("tenant", "suspend", tenant),
    "promoted": lambda site, user, tenant, token: site.do("PUT", f"tenants/{tenant}/administrators/{user}"),
    "delegate": lambda site, user, tenant, token: site.ctl(
        "delegate", "grant", site.user(user.partition("@")[2]), user
    ),
    "new password": lambda site, user, tenant, token: site.ctl("user", "password", user, text=OTHER),
    "own password": lambda site, user, tenant, token: site.own(user, "PUT", "/password", {"password": OTHER}),
    "revoked": lambda site, user, tenant, token: site.ctl("user", "uninvite", user),
    "maker revoked": lambda site, user, tenant, token: site.do("DELETE", f"tokens/{token['id']}"),
}


@pytest.mark.parametrize("change", CHANGES)
def test_a_link_is_checked_again_when_it_is_redeemed(site, change):
    tenant, domain = site.tenant()
    user, token = site.user(domain), site.token(tenant=tenant)
    secret = invite(site, user, token if change == "maker revoked" else None)
    assert is_open(site, secret)
    CHANGES[change](site, user, tenant, token)
    status, answer = redeem(site, secret)
    assert status == 403 and "has expired" in answer["detail"]


def test_a_lower_administrator_cannot_invite_a_higher_one_and_a_link_ends_with_its_makers_right(site):
    tenant, domain = site.tenant()
    boss, user = site.user(domain), site.user(domain)
    site.do("PUT", f"tenants/{tenant}/administrators/{boss}")
    for address, scope in ((boss, domain), ("chief@example.org", "example.org")):
        status, answer = site.as_token(site.token(domain=scope), "POST", "invitations", {"address": address})
        assert status == 403 and "administrator" in answer["detail"]
    assert is_open(site, invite(site, boss))

    offer = site.do("POST", f"users/{boss}/totp")
    site.do("PUT", f"users/{boss}/totp", {"key": offer["key"], "code": totp.code(offer["secret"])})
    code = totp.code(offer["secret"], 1)
    made = call(site.port("admin"), basic(boss), "POST", "/v1/invitations", {"address": user}, code)[1]
    secret = made["url"].partition("#")[2]
    assert is_open(site, secret)
    site.do("DELETE", f"tenants/{tenant}/administrators/{boss}")
    assert not is_open(site, secret)
    site.do("PUT", f"tenants/{tenant}/administrators/{boss}")
    assert is_open(site, secret)

    site.ctl("user", "lockdown", boss)
    site.ctl("user", "enable", boss)
    site.do("PUT", f"users/{boss}/totp", {"key": offer["key"], "code": totp.code(offer["secret"])})
    assert not is_open(site, secret)


def test_a_lower_administrator_cannot_read_the_mail_of_a_higher_one(site):
    tenant, domain = site.tenant()
    boss, user = site.user(domain), site.user(domain)
    site.do("PUT", f"tenants/{tenant}/administrators/{boss}")
    token = site.token(domain=domain)
    for address, expected in ((user, 200), (boss, 403)):
        site.deliver("Subject: Your code\r\n\r\n123456\r\n", address)
        for path in "vault", "journal", "scheduled", "quarantine", "messages?mailbox=INBOX":
            assert site.as_token(token, "GET", f"users/{address}/{path}")[0] == expected
        events = until(lambda to=address: site.as_token(token, "GET", f"mail-log?recipient={to}")[1]["events"])
        assert events[0]["subject"] == ("Your code" if address == user else "")
    found = site.as_token(token, "GET", "mail-log?subject=code")[1]["events"]
    assert [event["recipient"] for event in found] == [user]
    assert site.as_token(token, "GET", f"users/{boss}/messages/1/content?mailbox=INBOX")[0] == 403


def test_a_lower_administrator_cannot_take_over_the_delegate_of_a_higher_one(site):
    tenant, domain = site.tenant()
    boss, assistant, colleague = (site.user(domain) for _ in range(3))
    site.do("PUT", f"tenants/{tenant}/administrators/{boss}")
    token = site.token(domain=domain)
    for owner, expected in (colleague, 201), (boss, 403):
        site.ctl("delegate", "grant", owner, assistant)
        assert site.as_token(token, "POST", "invitations", {"address": assistant})[0] == expected


def test_a_sheet_invites_no_higher_administrator(site):
    tenant, domain = site.tenant()
    boss = site.do("POST", "invitations", {"address": f"boss@{domain}"})["address"]
    site.ctl("user", "uninvite", boss)
    site.do("PUT", f"tenants/{tenant}/administrators/{boss}")
    sheet = {"file": base64.b64encode(f"Email,Name\n{boss},\nout@example.org,\n".encode()).decode(), "invite": True}
    rows = site.as_token(site.token(domain=domain), "POST", "user-sheet", sheet)[1]["rows"]
    assert [(row["result"], row.get("url")) for row in rows] == [("failed", None)] * 2


def test_a_sheet_is_invited(site):
    sheet = f"Email,Password,Invite to\nsh1@example.org,,sh1@example.net\nsh2@example.org,,\nsh3@example.org,{GOOD},\n"
    assert "url" not in site.ctl("user", "import", "-", "--invite", "--dry-run", text=sheet, as_json=True).stdout
    lines = site.ctl("user", "import", "-", "--invite", text=sheet).stdout.splitlines()
    [shown] = [line for line in lines if "link.html" in line]
    assert shown.startswith("sh2@example.org ")
    again = site.ctl("user", "import", "-", "--invite", text=sheet)
    assert "0 added, 3 there already" in again.stdout and "invitation is still valid" in again.stderr
    for secret in (site.mailed_secret("sh1@example.net"), shown.partition("#")[2]):
        assert redeem(site, secret)[0] == 204
    assert {log_in(site, f"sh{number}@example.org", GOOD) for number in (1, 2, 3)} == {"ok"}


def test_a_guessable_password_is_refused_on_the_pages_and_only_warned_of_by_commands(site):
    user = "xiomara.quenneville@example.org"
    assert "easy to guess" in site.ctl("user", "add", user, text="12345678").stderr
    assert site.ctl("user", "password", user, text=GOOD).stderr == ""
    secret = invite(site, user)
    for weak in ("12345678", user, "Quenneville2027", "qwertyuiop", "a" * 1000):
        for status, answer in (
            redeem(site, secret, weak),
            site.own(user, "PUT", "/password", {"password": weak}, GOOD),
        ):
            assert status == 422 and "easy to guess" in answer["detail"], weak
    assert redeem(site, secret, OTHER)[0] == 204


def test_a_forgotten_password(site):
    user, unconfirmed, boss = site.user(), site.user(), site.user(site.tenant()[1])
    outside, boss_outside = site.give_recovery_address(user), site.give_recovery_address(boss)
    site.do("PUT", f"tenants/{boss.partition('@')[2].removesuffix('.example')}/administrators/{boss}")
    assert site.own(unconfirmed, "PUT", "/recovery-address", {"address": user})[0] == 422
    assert site.own(unconfirmed, "PUT", "/recovery-address", {"address": "typo@example.net"})[0] == 204
    offer = site.do("POST", f"users/{user}/totp")
    site.do("PUT", f"users/{user}/totp", {"key": offer["key"], "code": totp.code(offer["secret"])})

    def forget(address):
        begun = time.monotonic()
        return site.anonymous("forgot-password", address=address), time.monotonic() - begun > 0.99

    with concurrent.futures.ThreadPoolExecutor(5) as pool:
        names = [user, unconfirmed, boss, "nobody@example.org", "no address"]
        assert set(pool.map(forget, names)) == {((204, b""), True)}
    forget(user)
    assert [len(site.sent_to(one)) for one in (outside, "typo@example.net", boss_outside)] == [3, 1, 2]

    secret = site.mailed_secret(outside)
    assert "cannot set up" in redeem(site, secret, key=offer["key"], code=totp.code(offer["secret"]))[1]["detail"]
    phone = site.do("POST", f"users/{user}/app-passwords", {"name": "phone"})["password"]
    session = site.imap(user, phone)
    assert [redeem(site, secret)[0] for _ in range(2)] == [204, 403]
    with pytest.raises((session.abort, OSError)):
        session.noop()
    assert site.own(user, "GET", "", password=GOOD)[0] == 401
    assert site.own(user, "GET", "", password=GOOD, code=totp.code(offer["secret"], 1))[0] == 200
    assert site.ctl_json("user", "recovery-address", user)["address"] == outside
    assert site.sent_to(outside)[-1]["Subject"] == "Your password was set with a link"


@pytest.mark.parametrize("way", ["password", "lockdown", "leave", "invite", "remove-recovery-address"])
def test_an_administrator_ends_what_a_thief_has_set(site, way):
    user = site.user()
    site.give_recovery_address(user)
    site.own(user, "PUT", "/recovery-address", {"address": "thief@example.net"})
    pending = site.mailed_secret("thief@example.net")
    if way == "invite":
        assert redeem(site, invite(site, user))[0] == 204
        assert "Your recovery address was removed" in subjects(site, user, GOOD)
    else:
        site.ctl("user", way, user, text=GOOD)
    site.ctl("user", "enable", user)
    assert site.ctl_json("user", "recovery-address", user) == {"address": None, "unconfirmed": None}
    assert not is_open(site, pending)


def test_notices_bypass_the_forward_the_script_and_the_quota(site):
    user = site.user()
    outside = site.give_recovery_address(user)
    site.do("PUT", f"users/{user}/sieve/main", {"source": "discard;", "activate": True})
    site.do("PUT", f"users/{user}/quota", {"bytes": 1, "count": 1})
    site.do("POST", f"users/{user}/app-passwords", {"name": "by the administrator"})
    assert site.own(user, "PUT", "/forward", {"targets": ["accomplice@example.net"]})[0] == 204
    assert site.own(user, "POST", "/app-passwords", {"name": "laptop"})[0] == 201
    assert site.own(user, "PUT", "/password", {"password": "12345678"})[0] == 422
    assert site.own(user, "PUT", "/password", {"password": GOOD})[0] == 204
    assert site.own(user, "DELETE", "/recovery-address", password=GOOD)[0] == 204
    notices = [
        f"Your recovery address is now {outside}",
        "Your mail is now forwarded",
        "An app password was created",
        "Your password was changed",
        "Your recovery address was removed",
    ]
    assert subjects(site, user, GOOD) == notices
    assert sorted(mail["Subject"] for mail in site.sent_to(outside)[1:]) == sorted(notices)
    assert not site.sent_to("accomplice@example.net")


def test_a_domain_requires_two_step_login(site):
    domain = site.tenant()[1]
    user, neighbour = site.user(domain), site.user()
    assert log_in(site, user) == "ok"
    site.ctl("totp", "require", domain)
    assert site.ctl_json("totp", "policy", domain) == {"required": True}
    assert (log_in(site, user), log_in(site, neighbour)) == ("wrong", "ok")
    assert site.own(user, "POST", "/totp")[0] == 403

    secret = invite(site, user)
    key, enrolled = enrolment(site, secret)
    assert "requires two-step" in redeem(site, secret)[1]["detail"]
    assert "code is wrong" in redeem(site, secret, **enrolled | {"code": totp.code(key, 9)})[1]["detail"]
    assert redeem(site, secret, **enrolled)[0] == 204
    assert site.do("GET", f"users/{user}/totp") == {"enabled": True, "recovery_codes_left": 0, "confirmed": False}
    assert "requires two-step" in site.own(user, "DELETE", "/totp", None, GOOD, totp.code(key, 1))[1]["detail"]
    assert "cannot set up" in redeem(site, invite(site, user), **enrolled)[1]["detail"]
    site.ctl("totp", "waive", domain)
    site.ctl("totp", "disable", user)
    assert log_in(site, user, GOOD) == "ok"


@pytest.mark.embedded("it skips the clock")
def test_links_wait_for_feature_level_9_and_expire_and_requests_are_limited(new_site, remote):
    site = new_site
    site.use_clock()
    site.begin(remote, {"tests.feature_level": 8})
    user = site.user()
    for command in (("user", "invite", user), ("totp", "require", "example.org"), ("throwaway", "create", user, "x")):
        assert "feature level 9" in site.ctl(*command, check=False).stderr
    del site.settings["tests.feature_level"]
    site.restart()

    secret = site.ctl_json("user", "invite", user, "--days", "1")["url"].partition("#")[2]
    of_token = invite(site, site.user(), site.token(days=1))
    assert is_open(site, secret) and is_open(site, of_token)
    site.skip_time(86401)
    assert not is_open(site, secret) and not is_open(site, of_token)

    with concurrent.futures.ThreadPoolExecutor(31) as pool:
        statuses = pool.map(lambda _: site.anonymous("forgot-password", address=user)[0], range(31))
    assert sorted(statuses) == [204] * 30 + [429]


def test_from_the_invitation_to_a_forgotten_password_in_a_browser(site, page):
    user = "browser@example.org"
    sign_in(page.browser, site)
    page.open("users")
    page.do("invite", address=user)
    page.browser.get(site.page_url("link.html#" + page.secret().partition("#")[2]))
    page.shows("Choose your password")
    key = page.text("#text-secret")
    page.browser.refresh()
    page.shows(key)
    page.look("self-invitation")
    page.fill("link", password="12345678", again="12345678", code=totp.code(key))
    page.press("link-save")
    page.shows("easy to guess")
    page.fill("link", password=GOOD, again=GOOD)
    page.press("link-save")
    page.shows("Your recovery codes", "dialog")
    codes = page.text("#text-recovery-codes").split()
    page.press("dialog-close")
    page.do("set-up-phone")
    site.imap(user, page.secret()).logout()

    page.press("to-settings")
    page.shows("Sign in")
    page.fill("sign-in", address=user, password=GOOD, code=codes[0])
    page.press("sign-in")
    page.shows("Mail programs")
    page.open("password")
    page.do("set-recovery", address="browser@example.net")
    page.shows("Not confirmed yet")
    page.browser.get(site.page_url("link.html#" + site.mailed_secret("browser@example.net")))
    page.shows("Links for a forgotten password")
    page.press("link-save")
    page.shows("is confirmed")

    page.press("to-settings")
    page.shows("Sign in")
    page.do("forgot", address=user)
    page.shows("on its way", "#said")
    page.browser.get(site.page_url("link.html#" + site.mailed_secret("browser@example.net")))
    page.shows("Choose your password")
    page.fill("link", password=OTHER, again=OTHER)
    page.press("link-save")
    page.shows("has been set")
    assert site.own(user, "GET", "", password=OTHER, code=codes[1])[0] == 200
