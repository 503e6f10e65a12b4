"""The preset active-directory against a real Samba domain controller."""

import pathlib
import subprocess

import pytest
from samba import DOMAIN, STAFF, Samba, ranging_proxy

from support.slapd import count, ldif, login, rcpt, serving

pytestmark = [pytest.mark.full, pytest.mark.timeout(900)]
MAIL = b"Subject: Hello\r\n\r\nHello\r\n"
DOMAIN_USERS = f"CN=Domain Users,CN=Users,{DOMAIN}"


@pytest.fixture(scope="module")
def samba(tmp_path_factory):
    subprocess.run([pathlib.Path(__file__).parents[3] / "tools/install-counterparts", "samba"], check=True)
    with Samba(tmp_path_factory.mktemp("samba")) as running:
        yield running


@pytest.fixture(scope="module")
def mail(tmp_path_factory, samba):
    with serving(tmp_path_factory.mktemp("mail"), samba) as server:
        yield server


def may_read_alices_inbox(server, user):
    with server.imap(user) as imap:
        return imap.select('"Other Users/alice@example.org/INBOX"', readonly=True)[0] == "OK"


def test_the_primary_group_counts_for_mail_and_rights(mail, samba):
    (name, intern, dn), (_, employee, _) = samba.user(), samba.user()
    group_name, group, _ = samba.add("group", member=dn)
    samba.tool("user", "setprimarygroup", name, group_name)
    _, everybody, _ = samba.add("group", member=DOMAIN_USERS)
    with mail.imap() as imap:
        assert imap.setacl("INBOX", f"${everybody}", "lr")[0] == "OK"
        assert [may_read_alices_inbox(mail, user) for user in (intern, employee)] == [True, True]
        assert imap.setacl("INBOX", f"-${group}", "lr")[0] == "OK"
        assert [may_read_alices_inbox(mail, user) for user in (intern, employee)] == [False, True]
    mail.deliver(MAIL, to=group)
    assert [count(mail, intern), count(mail, employee)] == [1, 0]
    mail.deliver(MAIL, to=everybody)
    assert [count(mail, intern), count(mail, employee)] == [2, 1]


def test_an_account_follows_its_object_guid(mail, samba):
    name, old, dn = samba.user()
    mail.deliver(MAIL, to=old)
    samba.replace(dn, mail=f"new.{old}", proxyAddresses=f"smtp:{old}")
    mail.deliver(MAIL, to=old)
    assert [login(mail, f"new.{old}"), count(mail, f"new.{old}")] == ["OK", 2]
    samba.tool("user", "disable", name)
    samba.user(mail=f"new.{old}")
    assert [rcpt(mail, f"new.{old}") // 100, login(mail, f"new.{old}")] == [4, "UNAVAILABLE"]
    mail.ctl("user", "remove", f"new.{old}")
    assert [login(mail, f"new.{old}"), count(mail, f"new.{old}")] == ["OK", 0]


def test_a_user_with_only_proxy_addresses(mail, samba):
    samba.user(mail=[], proxyAddresses=["X500:/o=x", "smtp:second@example.org", "SMTP:first@example.org"])
    mail.deliver(MAIL, to="second@example.org")
    assert [login(mail, "first@example.org"), count(mail, "first@example.org")] == ["OK", 1]


def test_a_contact_leads_to_its_outside_address(mail, samba):
    _, _, plain = samba.add("contact", mail="Pat@far.example", proxyAddresses="smtp:pat@example.org")
    _, _, proxied = samba.add("contact", mail=[], proxyAddresses="SMTP:sam@far.example")
    _, group, _ = samba.add("group", member=[plain, proxied])
    assert "Pat@far.example" in mail.ctl("address", "resolve", "pat@example.org").stdout
    resolved = mail.ctl("address", "resolve", group).stdout
    assert "Pat@far.example" in resolved
    assert "sam@far.example" in resolved


def test_a_member_list_in_ranges_is_read_whole(tmp_path, samba):
    _, users, dns = zip(*(samba.add("user") for _ in range(5)), strict=True)
    _, group, _ = samba.add("group", member=list(dns))
    with ranging_proxy(samba) as url, serving(tmp_path, samba, {"ldap.urls": url}) as server:
        server.deliver(MAIL, to=group)
        assert [count(server, user) for user in users] == [1] * 5


def test_primary_members_are_read_in_pages(mail, samba):
    users = [f"many{number}@example.org" for number in range(520)]
    samba.send("".join(ldif(f"CN={user},{STAFF}", {"objectClass": "user", "mail": user}) for user in users))
    _, everybody, _ = samba.add("group", member=DOMAIN_USERS)
    resolved = mail.ctl("address", "resolve", everybody, seconds=600).stdout
    assert [user for user in users if user not in resolved] == []
