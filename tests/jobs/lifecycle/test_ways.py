"""Leaving, lockdown, renaming and removal end what they should, and hand nothing to the wrong person."""

import base64
import http.client
import imaplib
import json

import pytest

from support import totp
from support.jmap import Jmap
from support.jmap_sending import identity_of
from support.logins import log_in
from support.sending import message, queued
from support.server import PASSWORD
from support.sieve import put_script
from support.slapd import Slapd, serving


def ask(server, headers, method, path, body=None, port="admin"):
    client = http.client.HTTPConnection("127.0.0.1", server.port(port))
    client.request(method, path, body and json.dumps(body), headers | {"Content-Type": "application/json"})
    response = client.getresponse()
    return response.status, json.loads(response.read() or "null")


def basic(user):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()}


def bearer(made):
    return {"Authorization": "Bearer " + made["token"]}


def console_login(server, user):
    """Good for one request."""
    path = f"/v1/users/{user}/totp"
    offer = ask(server, basic(user), "POST", path, port="self_service")[1]
    body = {"key": offer["key"], "code": totp.code(offer["secret"])}
    assert ask(server, basic(user), "PUT", path, body, "self_service")[0] < 300
    server.ctl("totp", "confirm", user, body["code"])
    return basic(user) | {"Holdfast-Code": totp.code(offer["secret"], 1)}


def kinds(server, user):
    return {way["kind"] for way in server.ctl_json("user", "summary", user)["ways"]}


def impersonates(server, actor, user):
    try:
        return server.imap(None).authenticate("PLAIN", lambda _: f"{user}\0{actor}\0{PASSWORD}")[0] == "OK"
    except imaplib.IMAP4.error:
        return False


def test_a_leavers_groups_do_not_follow_the_leavers_mail(office, alias):
    leaver, director, seller, copier = office.users(4)
    nickname = alias(alias(leaver))
    board, council, sales = alias(leaver, director), alias(nickname, director), alias(leaver, seller)
    office.ctl("forward", "copy", copier, leaver)
    preview = office.ctl("user", "leave", leaver, "--forward", sales, "--dry-run").stdout
    assert all(name in preview for name in (nickname, board, council, copier))
    office.ctl("user", "leave", leaver, "--forward", sales)
    for address in (board, council, copier, nickname):
        assert office.send(address).startswith("250")
    # The nickname leads only to the leaver, so it stays in the council and follows the forward.
    assert office.counts(leaver, director, seller, copier) == [0, 2, 2, 1]
    office.ctl("user", "leave", leaver, "--refuse")
    assert office.send(nickname).startswith("550 5.1.6")
    assert nickname in office.ctl_json("user", "remove", leaver)["removed_aliases"]


def test_a_lockdown_ends_all_that_a_thief_has_set_up(office):
    user, accomplice = office.users(2)
    phone = office.ctl_json("app-password", "create", user, "thief's phone")["password"]
    office.ctl("delegate", "grant", user, accomplice)
    office.ctl("share", "grant", user, accomplice, "--send-as")
    office.ctl("forward", "copy", user, "copy@far.test")
    put_script(office, 'require "enotify"; redirect "all@far.test"; notify "mailto:news@far.test";', user)
    office.submission(user).sendmail(user, "victim@far.test", message(author=user))
    before = kinds(office, user)
    assert before == {"password", "app-password", "delegate", "share", "forward", "script", "redirect", "notify"}
    own = ask(office, basic(user), "GET", f"/v1/users/{user}/summary", port="self_service")[1]
    assert {way["kind"] for way in own["ways"]} == before
    journal = office.ctl("journal", user).stdout
    assert all(text in journal for text in ("thief's phone", f"delegate {accomplice}", "copy@far.test", "Sieve script"))

    preview = office.ctl_json("user", "lockdown", user, "--dry-run")
    assert kinds(office, user) == before and impersonates(office, accomplice, user)
    assert office.ctl_json("user", "lockdown", user) == preview | {"done": True}
    office.ctl("user", "enable", user)
    assert kinds(office, user) == {"password"} and not impersonates(office, accomplice, user)
    assert (log_in(office, user), log_in(office, user, phone)) == ("wrong", "wrong")
    assert office.send(user).startswith("250") and office.counts(user) == [1]
    assert [(one["recipient"], one["state"]) for one in queued(office)] == [("victim@far.test", "held")]


def test_an_administrators_tokens_and_rights_go_with_the_administrator(office):
    boss = "boss@example.org"
    office.add_user(boss)
    own = ask(office, console_login(office, boss), "POST", "/v1/tokens", {"name": "laptop", "role": "admin"})[1]
    derived = ask(office, bearer(own), "POST", "/v1/tokens", {"name": "script", "role": "read"})[1]
    other = office.api("POST", "/v1/tokens", {"name": "monitor", "role": "read"})
    assert office.ctl("token", "list", as_json=True).stdout.count(boss) == 2
    assert "admin.users" in office.ctl("user", "leave", boss).stdout
    assert [ask(office, bearer(one), "GET", "/v1/users")[0] for one in (own, derived, other)] == [401, 401, 200]
    office.ctl("user", "remove", boss)
    office.add_user(boss)
    status, problem = ask(office, console_login(office, boss), "GET", "/v1/users")
    assert status == 403 and "confirm-rights" in problem["detail"]


def test_a_successor_inherits_nothing(office):
    master, [user] = "master@example.org", office.users(1)
    office.add_user(master)
    office.smtp().sendmail("a@far.test", master, message(author="a@far.test", fields="X-Hold: yes\r\n"))
    assert office.ctl_json("user", "quarantine", master)["mails"] and impersonates(office, master, user)
    assert "opened every mailbox" in office.ctl("user", "lockdown", master, "--dry-run").stdout
    token = bearer(office.api("POST", "/v1/tokens", {"name": "customer", "role": "admin", "domain": "example.org"}))
    assert ask(office, token, "PUT", f"/v1/users/{master}/password", {"password": "taken over"})[0] == 403
    office.ctl("user", "remove", master)
    office.add_user(master)
    assert not office.ctl_json("user", "quarantine", master)["mails"] and not impersonates(office, master, user)
    office.ctl("user", "confirm-rights", master)
    assert impersonates(office, master, user)


def test_a_former_address_logs_in_while_it_leads_only_to_its_user(office, alias):
    old, other = office.users(2)
    phone = office.ctl_json("app-password", "create", old, "phone")["password"]
    office.ctl("user", "rename", old, f"second.{old}")
    office.ctl("user", "rename", f"second.{old}", new := f"third.{old}")
    assert [log_in(office, old), log_in(office, old, phone), log_in(office, alias(new))] == ["ok", "ok", "wrong"]
    office.submission(old).sendmail(old, other, message(author=old))
    for targets in ([new, other], [other]):
        office.ctl("alias", "set", old, *targets)
        assert log_in(office, old) == "wrong"


def test_deleting_from_a_shared_folder_can_be_undone(office):
    owner, colleague = office.users(2)
    office.deliver(message("Order"), owner)
    office.ctl("share", "grant", owner, colleague)
    with office.imap(colleague) as client:
        client.select(f'"Other Users/{owner}/INBOX"')
        assert client.uid("MOVE", "1:*", "Trash")[0] == "OK"
    assert "Order" in office.ctl("journal", owner, "--by", colleague).stdout and office.counts(owner) == [0]
    office.ctl("undo", owner, "--since", "1h", "--by", colleague)
    assert office.counts(owner) == [1]


@pytest.fixture(scope="module")
def with_ldap(tmp_path_factory):
    folder = tmp_path_factory.mktemp("ldap")
    with Slapd(folder / "slapd") as slapd, serving(folder, slapd, {}) as server:
        yield server, slapd


def test_an_ldap_group_skips_a_leaver(with_ldap):
    server, slapd = with_ldap
    (leaver, leaver_dn), (director, director_dn), (seller, _) = (slapd.user() for _ in range(3))
    slapd.group([leaver_dn, director_dn], mail="board@example.org")
    server.ctl("user", "leave", leaver, "--forward", seller)
    server.deliver(message(), "board@example.org")
    assert [server.folders(one)["INBOX"]["messages"] for one in (leaver, director, seller)] == [0, 1, 0]
    assert "LDAP entry" in server.ctl("user", "remove", leaver, check=False).stderr
    assert log_in(server, leaver) == "wrong"


def test_a_lockdown_takes_back_a_moved_folder_and_what_a_delegate_has_shared(office):
    owner, boss, victim, accomplice = office.users(4)
    for folder in "Team", "Other":
        office.ctl("folder", "add", owner, folder)
        office.ctl("acl", "set", owner, folder, victim, "lrkxa")
    office.ctl("delegate", "grant", boss, victim)
    theirs = f"Other Users/{owner}"
    with office.imap(victim) as thief:
        thief.setacl(f'"{theirs}/Team"', accomplice, "lr")
        thief.create(f'"{theirs}/Team/New"')
        assert thief.rename(f'"{theirs}/Team/New"', f'"{theirs}/Other/Moved"')[0] == "OK"
    with office.imap(None) as thief:
        thief.authenticate("PLAIN", lambda _: f"{boss}\0{victim}\0{PASSWORD}")
        thief.setacl("INBOX", accomplice, "lr")

    def readable():
        with office.imap(accomplice) as client:
            folders = f'"{theirs}/Other/Moved"', f'"Other Users/{boss}/INBOX"'
            return [client.select(folder, readonly=True)[0] == "OK" for folder in folders]

    assert readable() == [True, True]
    office.ctl("user", "lockdown", victim)
    assert readable() == [False, False]


def test_a_lockdown_takes_back_what_an_accomplice_has_passed_on(office):
    owner, victim, first, second, last = office.users(5)
    team = f'"Other Users/{owner}/Team"'
    office.ctl("folder", "add", owner, "Team")
    office.ctl("acl", "set", owner, "Team", victim, "lra")
    for giver, grantee in (victim, first), (first, second), (second, last), (last, first):
        with office.imap(giver) as client:
            assert client.setacl(team, grantee, "lra")[0] == "OK"
    office.ctl("user", "lockdown", victim, "--dry-run")
    office.ctl("user", "lockdown", victim)
    for user in first, second, last:
        with office.imap(user) as client:
            assert client.select(team, readonly=True)[0] == "NO"


def test_a_lockdown_of_a_delegate_stops_the_owners_mail_from_leaving(office):
    boss, victim, accomplice = office.users(3)
    office.ctl("delegate", "grant", boss, victim)
    thief = Jmap(office, victim)
    theirs = next(key for key, account in thief.session["accounts"].items() if account["name"] == boss)
    script = thief.upload(f'require "copy"; redirect :copy "{accomplice}";'.encode(), "application/sieve", theirs)
    thief.call(
        "SieveScript/set",
        accountId=theirs,
        create={"new": {"name": "copy", "blobId": script["blobId"]}},
        onSuccessActivateScript="#new",
    )

    def copies(subject):
        office.deliver(f"Subject: {subject}\r\n\r\ntext\r\n", boss)
        office.settle()
        with office.imap(accomplice) as client:
            return int(client.select()[1][0])

    assert copies("before") == 1
    office.ctl("user", "lockdown", victim)
    assert copies("after") == 1


def test_a_lockdown_takes_back_what_the_login_has_shared_in_other_accounts(office):
    owner, victim, accomplice, barred, colleague = office.users(5)
    team = f"Other Users/{owner}/Team"
    office.ctl("folder", "add", owner, "Team")
    for who, rights in (victim, "lrka"), (accomplice, "l"), (colleague, "lr"), (barred, "lr"):
        office.ctl("acl", "set", owner, "Team", who, rights)
    with office.imap(owner) as client:
        client.setacl("Team", f"-{barred}", "r")

    def reads(who, folder=""):
        with office.imap(who) as client:
            return client.select(f'"{team}{folder}"', readonly=True)[0] == "OK"

    with office.imap(victim) as thief:
        thief.setacl(f'"{team}"', accomplice, "lr")
        thief.deleteacl(f'"{team}"', f"-{barred}")
        thief.create(f'"{team}/New"')
        # The owner's account is then no longer among those that the victim can see.
        for folder in "/New", "":
            assert thief.deleteacl(f'"{team}{folder}"', victim)[0] == "OK"
    office.ctl("user", "lockdown", victim, "--keep-shares")
    preview = office.ctl("user", "lockdown", victim, "--dry-run").stdout
    assert f"{accomplice} to Team of {owner}" in preview
    assert reads(accomplice) and reads(accomplice, "/New") and reads(barred)

    office.ctl("user", "lockdown", victim)
    assert not any(reads(who, folder) for who in (accomplice, barred) for folder in ("", "/New"))
    assert reads(colleague) and reads(colleague, "/New")
    with office.imap(accomplice) as client:
        assert client.myrights(f'"{team}"')[1][0].endswith(b" l")


def test_a_lockdown_covers_identities_and_delegations(office):
    victim, boss = office.users(2)
    office.ctl("delegate", "grant", boss, victim)
    office.submission(f"{boss}*{victim}").sendmail(boss, "bank@far.test", message(author=boss))
    thief = Jmap(office, victim)
    thief.call("Identity/set", update={identity_of(thief, victim): {"bcc": [{"email": "thief@far.test"}]}})
    said = office.ctl("user", "lockdown", victim).stdout
    assert "thief@far.test" in said and f"journal of {boss}" in said
    assert "thief@" not in office.ctl("user", "summary", victim, as_json=True).stdout
    assert "held" in office.ctl("queue", "list", "--login", boss).stdout


def test_a_legal_hold_follows_a_rename_in_ldap(with_ldap):
    server, slapd = with_ldap
    old, dn = slapd.user()
    server.add_domain("renamed.test")
    server.ctl("retention", "hold", "example.org")
    server.deliver(message("Evidence"), old)
    server.ctl("folder", "empty", old, "INBOX")
    slapd.replace(dn, mail=(new := "dana@renamed.test"))
    server.deliver(message("Welcome"), new)
    assert server.ctl("vault", "purge", new, "--all", check=False).returncode
    assert len(server.ctl_json("vault", "list", new)["messages"]) == 1 and log_in(server, old) == "wrong"
