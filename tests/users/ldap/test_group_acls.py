"""ACL entries for local and LDAP groups, over IMAP and JMAP."""

import json

import pytest

from support import control
from support.jmap import Jmap
from support.jmap_push import Events
from support.patience import until
from support.slapd import NUMBERS, Slapd, login, serving

MAIL = b"Subject: Hello\r\n\r\nHello\r\n"


@pytest.fixture(scope="module")
def slapd(tmp_path_factory):
    with Slapd(tmp_path_factory.mktemp("slapd")) as running:
        yield running


@pytest.fixture(scope="module")
def mail(tmp_path_factory, slapd):
    with serving(tmp_path_factory.mktemp("mail"), slapd) as server:
        yield server


def local_users(server, count):
    users = [f"local{next(NUMBERS)}@example.org" for _ in range(count)]
    for user in users:
        server.add_user(user)
    return users


def set_alias(server, targets, address=None):
    address = address or f"team{next(NUMBERS)}@example.org"
    control.succeed(server.data, "PUT", f"/v1/aliases/{address}", {"targets": targets})
    return address


def grant(server, owner, identifier, rights="lr"):
    with server.imap(owner) as imap:
        return imap.setacl("INBOX", json.dumps(identifier), rights)


def inbox_of(owner):
    return f'"Other Users/{owner}/INBOX"'


def rights_of(server, user, owner):
    """The rights on the owner's INBOX. LIST must agree."""
    with server.imap(user) as imap:
        status, [response] = imap.myrights(inbox_of(owner))
        rights = response.split()[-1].decode() if status == "OK" else ""
        assert any(inbox_of(owner).encode() in line for line in imap.list()[1]) == ("l" in rights)
        return rights


def test_the_members_of_an_alias_get_its_rights(mail):
    owner, member, later, stranger = local_users(mail, 4)
    team = set_alias(mail, [member])
    assert grant(mail, owner, f"${team.upper()}")[0] == "OK"
    assert [rights_of(mail, user, owner) for user in (member, later, stranger)] == ["lr", "", ""]
    set_alias(mail, [later], team)
    assert [rights_of(mail, user, owner) for user in (member, later, stranger)] == ["", "lr", ""]
    with mail.imap(owner) as imap:
        assert imap.getacl("INBOX")[1][0].replace(b'"', b"").endswith(f"${team} lr".encode())
        assert imap.xatom("LISTRIGHTS", "INBOX", f"${team}")[0] == "OK"
        assert imap.deleteacl("INBOX", "$" + team.split("@")[0])[0] == "OK"
    assert rights_of(mail, later, owner) == ""


def test_nested_aliases_count_whenever_they_are_made(mail):
    owner, first, second = local_users(mail, 3)
    team = set_alias(mail, [set_alias(mail, [first]), "future@example.org"])
    grant(mail, owner, f"${team}")
    set_alias(mail, [second], "future@example.org")
    assert [rights_of(mail, user, owner) for user in (first, second)] == ["lr", "lr"]


def test_rights_add_up_and_negative_rights_win(mail):
    owner, member = local_users(mail, 2)
    grant(mail, owner, f"${set_alias(mail, [member])}", "lrw")
    grant(mail, owner, member, "si")
    grant(mail, owner, f"-${set_alias(mail, [member])}", "wi")
    assert rights_of(mail, member, owner) == "lrs"


def test_a_member_may_create_and_administer(mail):
    owner, member, guest = local_users(mail, 3)
    grant(mail, owner, f"${set_alias(mail, [member])}", "lrka")
    with mail.imap(member) as imap:
        assert imap.create(f'"Other Users/{owner}/INBOX/New"')[0] == "OK"
        assert imap.select(f'"Other Users/{owner}/INBOX/New"', readonly=True)[0] == "OK"
        assert imap.setacl(inbox_of(owner), guest, "lr")[0] == "OK"
    assert rights_of(mail, guest, owner) == "lr"


def test_a_deleted_group_grants_nothing_and_loses_its_entry(mail):
    owner, member = local_users(mail, 2)
    team = set_alias(mail, [member])
    grant(mail, owner, f"${team}")
    with mail.imap(member) as imap:
        assert imap.select(inbox_of(owner), readonly=True)[0] == "OK"
        control.succeed(mail.data, "DELETE", f"/v1/aliases/{team}")
        with pytest.raises(imap.abort, match="revoked"):
            imap.noop()
        imap.logout = imap.shutdown
    with mail.imap(owner) as imap:
        assert b"$" not in imap.getacl("INBOX")[1][0]


@pytest.mark.parametrize("name", ["$", "$*", "$no", "$no@example.org", "$alice@example.org", "$a@b@", "$x)(cn=*"])
def test_an_unknown_group_is_refused(mail, slapd, name):
    slapd.group([slapd.user()[1]])
    status, [text] = grant(mail, "alice@example.org", name)
    assert (status, b"Unknown group" in text) == ("NO", True)


def test_ldap_groups_by_address_by_name_and_inside_an_alias(mail, slapd):
    owners = local_users(mail, 3)
    (member, member_dn), (stranger, stranger_dn) = slapd.user(), slapd.user()
    address, inner = slapd.group([member_dn])
    slapd.group([inner], "Sales Team", mail=[])
    for owner, name in zip(owners, [address, "sales team", set_alias(mail, [address])], strict=True):
        assert grant(mail, owner, f"${name}")[0] == "OK"
    assert [rights_of(mail, user, owner) for user in (member, stranger) for owner in owners] == ["lr"] * 3 + [""] * 3
    slapd.replace(inner, member=stranger_dn)
    assert [rights_of(mail, user, owner) for user in (member, stranger) for owner in owners] == [""] * 3 + ["lr"] * 3


def test_an_ldap_group_can_be_closed(mail, slapd):
    [colleague] = local_users(mail, 1)
    member, dn = slapd.user()
    group, _ = slapd.group([dn])

    def replies():
        with mail.smtp() as stranger, mail.submission(colleague) as user, mail.submission(member) as inside:
            for client, sender in (stranger, "ann@example.net"), (user, colleague), (inside, member):
                client.ehlo()
                client.mail(sender)
                yield client.rcpt(group)[0]

    for writers, expected in ("users", [550, 250, 250]), ("members", [550, 550, 250]), ("anyone", [250] * 3):
        assert mail.ctl_json("alias", "policy", group, "--writers", writers) == {"writers": writers, "send_as": False}
        assert list(replies()) == expected
    assert group not in mail.ctl("alias", "list").stdout and mail.ctl("check").returncode == 0
    assert mail.ctl("alias", "policy", "no-group@example.org", "--writers", "users", check=False).returncode


def test_a_new_ldap_group_with_an_old_name_inherits_nothing(mail, slapd):
    [owner] = local_users(mail, 1)
    member, dn = slapd.user()
    _, group = slapd.group([dn], "reused")
    grant(mail, owner, "$reused")
    slapd.delete(group)
    slapd.group([dn], "reused")
    assert rights_of(mail, member, owner) == ""
    grant(mail, owner, "$reused", "lrs")
    assert rights_of(mail, member, owner) == "lrs"
    with mail.imap(owner) as imap:
        assert imap.deleteacl("INBOX", "$reused")[0] == "OK"
    assert rights_of(mail, member, owner) == ""


def test_jmap_shows_the_account_to_members_only(mail, slapd):
    [owner] = local_users(mail, 1)
    member, dn = slapd.user()
    address, group = slapd.group([dn])
    grant(mail, owner, f"${address}")
    account, client = Jmap(mail, owner).account, Jmap(mail, member)
    assert client.session["accounts"][account]["isReadOnly"]
    with Events(client) as events:
        mail.deliver(MAIL, to=owner)
        assert account in events.changed()
    assert [email["subject"] for email in client.call("Email/get", accountId=account)["list"]] == ["Hello"]
    slapd.replace(group, member=slapd.user()[1])
    assert account not in client.read_session()["accounts"]
    assert client.error("Email/get", accountId=account)["type"] == "accountNotFound"


def test_shared_folders_do_not_vanish_during_an_outage(mail, slapd):
    [owner] = local_users(mail, 1)
    member, dn = slapd.user()
    grant(mail, owner, f"${slapd.group([dn])[0]}")
    with mail.imap(member) as imap, slapd.stopped():
        status, [text] = imap.list()
        assert (status, b"[UNAVAILABLE]" in text) == ("NO", True)
    until(lambda: login(mail, member) == "OK")
    assert rights_of(mail, member, owner) == "lr"
