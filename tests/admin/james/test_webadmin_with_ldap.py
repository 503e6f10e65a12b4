"""James's procedures for users, with LDAP and with what protects an account."""

import pytest

from support import totp
from support.server import PASSWORD
from support.slapd import Slapd, count, login, rcpt, serving
from support.webadmin import WebAdmin

MAIL = b"Subject: Hello\r\n\r\nHello\r\n"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("ldap")
    with Slapd(folder / "slapd") as slapd, serving(folder, slapd) as server:
        server.settings["admin.listen"] = f"127.0.0.1:{server.port('admin')}"
        server.restart()
        server.slapd, server.james = slapd, WebAdmin.of(server)
        yield server


@pytest.fixture(params=["ldap", "local"])
def user(site, request):
    address, _ = site.slapd.user()
    if request.param == "local":
        site.add_user(address := f"local-{address}")
    site.deliver(MAIL, to=address)
    assert login(site, address) == "OK"
    return address


def empty(site, user):
    site.james.task("POST", f"/users/{user}?action=deleteData")
    assert site.folders(user)["INBOX"]["messages"] == 0


def test_an_emptied_account_stays_locked_down(site, user):
    site.ctl("user", "lockdown", user)
    empty(site, user)
    assert login(site, user) != "OK"


def test_an_emptied_account_keeps_its_second_step(site, user):
    offer = site.ctl_json("totp", "offer", user)
    site.ctl("totp", "enable", user, "--", offer["key"], totp.code(offer["secret"]))
    empty(site, user)
    assert login(site, user) != "OK"
    site.ctl("totp", "disable", user)
    assert login(site, user) == "OK"


def test_an_emptied_account_keeps_its_hold_and_its_sending_limit(site, user):
    site.ctl("retention", "hold", user)
    site.ctl("user", "sending-limit", user, "7")
    before = site.ctl_json("user", "sending-limit", user)
    empty(site, user)
    assert site.ctl_json("retention", "show", user)["on_hold"]
    assert site.ctl_json("user", "sending-limit", user) == before and login(site, user) == "OK"


@pytest.mark.parametrize("entry", ["the same", "a new one"])
def test_renaming_a_user_of_ldap(site, entry):
    old, dn = site.slapd.user()
    site.deliver(MAIL, to=old)
    if entry == "the same":
        site.slapd.replace(dn, mail=(new := f"new-{old}"))
    else:
        new, _ = site.slapd.user()
    site.james.task("POST", f"/users/{old}/rename/{new}?action=rename")

    # James's procedure deletes the old entry only now, and a phone may still try it.
    login(site, old)
    site.deliver(MAIL + b"Second\r\n", to=old)
    if entry != "the same":
        site.slapd.delete(dn)
    site.deliver(MAIL + b"Third\r\n", to=old)
    assert login(site, new) == "OK" and count(site, new) == 3


def test_a_rename_does_not_end_the_lockdown_of_the_new_address(site):
    (old, _), (new, _) = site.slapd.user(), site.slapd.user()
    site.deliver(MAIL, to=old)
    site.ctl("user", "lockdown", new)
    with pytest.raises(AssertionError, match="is disabled"):
        site.james.task("POST", f"/users/{old}/rename/{new}?action=rename")
    assert login(site, new) != "OK" and count(site, old) == 1


def test_the_old_address_ends_with_its_forward(site):
    old, new = "old@example.org", "new@example.org"
    for address in old, new:
        site.james.do("PUT", f"/users/{address}", {"password": PASSWORD})
    site.james.task("POST", f"/users/{old}/rename/{new}?action=rename")
    site.james.do("DELETE", f"/users/{old}")
    assert rcpt(site, old) == 250
    site.james.do("DELETE", f"/address/forwards/{old}/targets/{new}")
    assert rcpt(site, old) == 550 and login(site, old) != "OK"
