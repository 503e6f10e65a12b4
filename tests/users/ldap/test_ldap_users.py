"""Users, aliases, groups and quotas from a real slapd."""

import concurrent.futures
import json
import poplib
import smtplib

import pytest

from support import control
from support.findings import findings
from support.jmap import Jmap, basic, fetch
from support.patience import until
from support.server import PASSWORD
from support.sieve import ManageSieve
from support.slapd import NET, ORG, Slapd, count, login, rcpt, serving

MAIL = b"Subject: Hello\r\n\r\nHello\r\n"
WRONG = "AUTHENTICATIONFAILED"


@pytest.fixture(scope="module")
def slapd(tmp_path_factory):
    with Slapd(tmp_path_factory.mktemp("slapd")) as running:
        yield running


@pytest.fixture(scope="module")
def mail(tmp_path_factory, slapd):
    settings = {"ldap.domains": f"example.org, example.net:{NET}", "ldap.quota_attribute": "mailQuota"}
    with serving(tmp_path_factory.mktemp("mail"), slapd, settings) as server:
        yield server


def api(server, method, path, body=None):
    return json.loads(control.succeed(server.data, method, path, body) or "null")


def jmap_status(server, authorization):
    return fetch(server, "GET", "/jmap/session", headers={"Authorization": authorization}).status


def new_token(server, address):
    return "Bearer " + api(server, "POST", f"/v1/users/{address}/tokens", {"name": "test"})["token"]


def test_mail_is_accepted_before_the_first_login_and_read_on_every_protocol(mail, slapd):
    user, _ = slapd.user()
    mail.deliver(MAIL, to=user.upper())
    with mail.imap(user) as imap:
        assert imap.select()[1] == [b"1"]
    pop3 = mail.pop3(user)
    assert pop3.stat()[0] == 1
    pop3.quit()
    assert Jmap(mail, user).call("Email/query", calculateTotal=True)["total"] == 1
    with mail.submission(user) as client:
        client.sendmail(user, "alice@example.org", MAIL)
    with ManageSieve(mail, user) as sieve:
        assert sieve.status("LISTSCRIPTS").startswith("OK")


def test_concurrent_first_deliveries_end_in_one_account(mail, slapd):
    user, _ = slapd.user()
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        list(pool.map(lambda n: mail.deliver(b"X-Number: %d\r\n" % n + MAIL, to=user), range(12)))
    assert count(mail, user) == 12
    assert mail.log_text().count(f"ldap-user-created user={user}") == 1


@pytest.mark.parametrize("password", ["wrong", "", " ", "*"])
def test_a_wrong_or_empty_password_is_refused(mail, slapd, password):
    user, _ = slapd.user()
    with mail.imap(None) as imap, pytest.raises(imap.error, match=WRONG):
        imap.login(user, password)
    assert jmap_status(mail, basic(user, password)) == 401


def test_filter_characters_in_a_name_are_text(mail, slapd):
    user, _ = slapd.user()
    local = user.split("@")[0]
    for name in (f"{local}*", f"*{local[1:]}", "*", f"x)(uid={local}", f"\\75{local[1:]}"):
        assert login(mail, f"{name}@example.org") == WRONG
    assert rcpt(mail, f"{local}*@example.org") == 550
    slapd.user(mail="a*b@example.org")
    assert login(mail, "a*b@example.org") == "OK"


def test_scram_is_not_offered(mail):
    with mail.reloaded({"password.offer_scram": "yes"}), mail.imap(None) as imap:
        assert "AUTH=PLAIN" in imap.capabilities
        assert not [name for name in imap.capabilities if "SCRAM" in name]


def test_each_domain_has_its_own_base(mail, slapd):
    right, _ = slapd.user(NET, "example.net")
    misplaced, _ = slapd.user(ORG, "example.net")
    assert [rcpt(mail, right), rcpt(mail, misplaced)] == [250, 550]
    assert [login(mail, right), login(mail, misplaced)] == ["OK", WRONG]


def test_an_entry_cannot_claim_a_user_of_another_base(mail, slapd):
    victim, _ = slapd.user(NET, "example.net")
    slapd.user(mail=victim, uid="claim@example.org", userPassword="other")
    assert login(mail, "claim@example.org", "other") == WRONG
    assert login(mail, victim, "other") == WRONG


def test_the_uid_is_a_login_name_in_the_users_domain_only(mail, slapd):
    user, _ = slapd.user(uid="short")
    assert Jmap(mail, "short@example.org").session["username"] == user
    assert login(mail, "short@example.net") == WRONG
    assert rcpt(mail, "short@example.org") == 550


def test_a_uid_does_not_take_over_the_address_of_another_user(mail, slapd):
    former, dn = slapd.user(mailLocalAddress="taken@example.org")
    slapd.user(uid=[former.split("@")[0], "taken", "own"], mailLocalAddress="own@example.org", userPassword="other")
    assert [login(mail, former), login(mail, "taken@example.org", "other")] == ["OK", WRONG]
    slapd.delete(dn)
    assert [login(mail, former, "other"), login(mail, "own@example.org", "other")] == [WRONG, "OK"]


def test_an_exported_user_is_imported_as_an_ldap_user(mail, slapd, tmp_path):
    user, _ = slapd.user()
    assert login(mail, user) == "OK"
    [line] = [line for line in mail.ctl("user", "export").stdout.splitlines() if line.startswith(user)]
    (tmp_path / "users").write_text(line.replace(user, "imported@example.org") + "\n")
    mail.ctl("user", "import", tmp_path / "users")
    assert [login(mail, "imported@example.org", password) for password in (PASSWORD, "{LDAP}", "")] == [WRONG] * 3
    slapd.user(mail="imported@example.org")
    assert login(mail, "imported@example.org") == "OK"


def test_aliases_receive_and_send_but_do_not_log_in(mail, slapd):
    user = "ann@example.org"
    slapd.user(mail=["ann@elsewhere.example", user, "ann2@example.org"], mailLocalAddress="sales@example.org")
    mail.deliver(MAIL, to="sales+x@example.org")
    mail.deliver(MAIL, to="ann2@example.org")
    assert count(mail, user) == 2
    assert login(mail, "sales@example.org") == WRONG
    with mail.submission(user) as client:
        assert client.mail("sales@example.org")[0] == 250
    with mail.submission() as client:
        assert client.mail("sales@example.org")[0] >= 500


def test_a_group_reaches_nested_members_once_despite_a_cycle(mail, slapd):
    users, dns = zip(*(slapd.user() for _ in range(3)), strict=True)
    _, posix = slapd.group([], objectClass="posixGroup", gidNumber="7", memberUid=users[2].split("@")[0], mail=[])
    _, inner = slapd.group([dns[0], dns[1], posix])
    group, outer = slapd.group([dns[0], inner, f"cn=gone,{ORG}"])
    slapd.replace(inner, member=[dns[0], dns[1], posix, outer])
    mail.deliver(MAIL, to=group)
    assert [count(mail, user) for user in users] == [1, 1, 1]
    with mail.submission(users[0]) as client:
        assert client.mail(group)[0] >= 500


def test_the_quota_follows_the_attribute(mail, slapd):
    user, dn = slapd.user(mailQuota="1K")
    with pytest.raises(smtplib.SMTPException, match=r"\.2\.2"):
        mail.deliver(MAIL + b"x" * 900 + b"\r\n" + b"x" * 900 + b"\r\n", to=user)
    for value, expected in (("2 GiB", 2 << 30), ("plenty", 2 << 30), ([], 0)):
        slapd.replace(dn, mailQuota=value)
        assert login(mail, user) == "OK"
        assert api(mail, "GET", f"/v1/users/{user}")["limit"]["bytes"] == expected
    assert "ldap-quota-not-applied" in mail.log_text()


def test_a_password_change_ends_the_cached_login(mail, slapd):
    user, dn = slapd.user(pwdLastSet="1")
    assert login(mail, user) == "OK"
    slapd.replace(dn, userPassword="new", pwdLastSet="2")
    assert [login(mail, user), login(mail, user, "new")] == [WRONG, "OK"]


def test_an_old_password_ends_although_the_entry_does_not_date_the_change(mail, slapd):
    user, dn = slapd.user()
    assert [login(mail, user), jmap_status(mail, basic(user))] == ["OK", 200]
    slapd.replace(dn, userPassword="new")
    assert [login(mail, user), jmap_status(mail, basic(user)), login(mail, user, "new")] == [WRONG, 401, "OK"]


@pytest.mark.parametrize(
    ("attribute", "valid", "expired"),
    [
        ("accountExpires", ["0", str(2**63 - 1), "157000000000000000"], "132000000000000000"),
        ("krbPrincipalExpiration", ["20990101000000Z"], "20200101000000Z"),
    ],
)
def test_an_expired_account_has_no_app_password_or_token(mail, slapd, attribute, valid, expired):
    user, dn = slapd.user()
    password = api(mail, "POST", f"/v1/users/{user}/app-passwords", {"name": "phone"})["password"]
    token = new_token(mail, user)
    for value in valid:
        slapd.replace(dn, **{attribute: value})
        assert [login(mail, user, password), jmap_status(mail, token)] == ["OK", 200], value
    slapd.replace(dn, **{attribute: expired})
    assert [login(mail, user, password), jmap_status(mail, token), rcpt(mail, user)] == [WRONG, 401, 250]


def test_an_app_password_works_only_while_the_entry_is_enabled(mail, slapd):
    user, dn = slapd.user()
    password = api(mail, "POST", f"/v1/users/{user}/app-passwords", {"name": "phone"})["password"]
    assert login(mail, user, password) == "OK"
    slapd.replace(dn, nsAccountLock="TRUE")
    assert login(mail, user, password) == WRONG
    slapd.delete(dn)
    assert login(mail, user, password) == WRONG


def test_a_disabled_user_receives_mail_but_cannot_log_in(mail, slapd):
    user, dn = slapd.user()
    token = new_token(mail, user)
    assert [jmap_status(mail, token), jmap_status(mail, basic(user)), login(mail, user)] == [200, 200, "OK"]
    slapd.replace(dn, nsAccountLock="TRUE")
    assert [jmap_status(mail, token), jmap_status(mail, basic(user)), login(mail, user)] == [401, 401, WRONG]
    mail.deliver(MAIL, to=user)
    assert count(mail, user) == 1


def test_disabling_in_ldap_ends_sessions_and_suspends_forwards(tmp_path, slapd):
    settings = {"auth.ldap_session_check": "100 ms"}
    with serving(tmp_path, slapd, settings | {"outbound.enabled": "yes", "outbound.hold": "yes"}) as server:
        (user, dn), (other, _) = slapd.user(), slapd.user()
        sessions = [server.imap(name) for name in (user, other, "alice@example.org")]
        server.ctl("forward", "set", user, "private@elsewhere.test")
        slapd.replace(dn, nsAccountLock="TRUE")
        assert sessions[0].readline().startswith(b"* BYE")
        assert [session.noop()[0] for session in sessions[1:]] == ["OK", "OK"]
        server.deliver(MAIL, to=user)
        assert (count(server, user), server.ctl_json("queue", "list")["recipients"]) == (1, [])


def test_a_removed_user_keeps_the_mail_and_loses_the_address(mail, slapd):
    user, dn = slapd.user()
    token = new_token(mail, user)
    mail.deliver(MAIL, to=user)
    slapd.delete(dn)
    assert [jmap_status(mail, token), login(mail, user), rcpt(mail, user)] == [401, WRONG, 550]
    successor, _ = slapd.user(mailLocalAddress=user)
    mail.deliver(MAIL, to=user)
    assert [count(mail, user), count(mail, successor)] == [1, 1]


def test_a_local_password_is_refused_until_the_user_has_left_ldap(mail, slapd):
    user, dn = slapd.user()
    status, text = control.request(mail.data, "PUT", f"/v1/users/{user}/password", {"password": "a local one"})
    assert (status, "LDAP" in text) == (422, True)
    slapd.delete(dn)
    api(mail, "PUT", f"/v1/users/{user}/password", {"password": "a local one"})
    assert login(mail, user, "a local one") == "OK"


def test_a_local_user_takes_precedence_until_handed_over(mail, slapd):
    user = "both@example.org"
    mail.add_user(user, "a local one")
    assert "LDAP has no user" in mail.ctl("user", "use-ldap", user, check=False).stderr
    slapd.user(mail=user)
    mail.deliver(MAIL, to=user)
    assert [login(mail, user, "a local one"), login(mail, user)] == ["OK", WRONG]
    mail.ctl("user", "use-ldap", user)
    assert [login(mail, user, "a local one"), login(mail, user)] == [WRONG, "OK"]
    assert count(mail, user) == 1


def test_two_entries_with_one_address_are_a_temporary_failure(mail, slapd):
    user, _ = slapd.user()
    slapd.user(mail=user)
    assert [rcpt(mail, user) // 100, login(mail, user)] == [4, "UNAVAILABLE"]


def test_an_outage_is_temporary_on_every_protocol_and_spares_local_users(mail, slapd):
    user, dn = slapd.user()
    unseen, _ = slapd.user()
    group, _ = slapd.group([dn])
    token = new_token(mail, user)
    mail.deliver(MAIL, to=user)
    with slapd.stopped():
        assert [rcpt(mail, to) // 100 for to in (user, unseen, group, "nobody@example.org")] == [4] * 4
        with pytest.raises(smtplib.SMTPRecipientsRefused, match=r"\(45\d"):
            mail.deliver(MAIL, to=user)
        assert [login(mail, user), login(mail, unseen)] == ["UNAVAILABLE"] * 2
        with pytest.raises(poplib.error_proto, match="SYS/TEMP"):
            mail.pop3(user)
        with mail.submission(None) as client, pytest.raises(smtplib.SMTPAuthenticationError, match=r"^\(45[14]"):
            client.login(user, PASSWORD)
        with ManageSieve(mail, None) as sieve:
            assert "TRYLATER" in sieve.login(user)
        assert [jmap_status(mail, token), jmap_status(mail, basic(user))] == [503, 503]
        assert [rcpt(mail, "alice@example.org"), login(mail, "alice@example.org")] == [250, "OK"]
        assert any("LDAP" in finding and slapd.url in finding for finding in findings(mail))
        assert mail.metric("ldap_failures_total") > 0
        assert mail.metric("ldap_servers_down") == 1
    until(lambda: login(mail, user) == "OK")
    assert [count(mail, user), jmap_status(mail, token)] == [1, 200]
    assert not any("LDAP" in finding for finding in findings(mail))


def test_the_account_follows_its_entry_to_a_new_address(mail, slapd):
    old, dn = slapd.user(uid="mover")
    new = "new." + old
    mail.deliver(MAIL, to=old)
    api(mail, "PUT", f"/v1/aliases/team.{old}", {"targets": [old]})
    with mail.imap() as imap:
        imap.setacl("INBOX", old, "lr")
    slapd.replace(dn, mail=new)
    mail.deliver(MAIL, to=new)
    mail.deliver(MAIL, to=f"team.{old}")
    assert [count(mail, new), login(mail, old), rcpt(mail, old)] == [3, WRONG, 550]
    with mail.imap(new) as imap:
        assert imap.select('"Other Users/alice@example.org/INBOX"', readonly=True)[0] == "OK"
    slapd.user(mail=old)
    assert [login(mail, old), count(mail, old)] == ["OK", 0]


def test_concurrent_deliveries_to_a_changed_address_end_in_the_old_account(mail, slapd):
    old, dn = slapd.user()
    mail.deliver(MAIL, to=old)
    slapd.replace(dn, mail="new." + old)
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert set(pool.map(lambda _: rcpt(mail, "new." + old), range(8))) <= {250, 451}
    assert [rcpt(mail, "new." + old), count(mail, "new." + old), rcpt(mail, old)] == [250, 1, 550]


@pytest.mark.parametrize(
    ("commands", "messages"),
    [(["user use-ldap {}"], 1), (["user remove {}"], 0), (["user rename {0} old.{0}", "alias remove {}"], 0)],
)
def test_a_successor_gets_no_mail_until_the_administrator_has_decided(mail, slapd, commands, messages):
    user, dn = slapd.user()
    mail.deliver(MAIL, to=user)
    slapd.replace(dn, nsAccountLock="TRUE")
    slapd.user(mail=user)
    assert [rcpt(mail, user) // 100, login(mail, user)] == [4, "UNAVAILABLE"]
    assert f"ldap-entry-changed user={user}" in mail.log_text()
    for command in commands:
        mail.ctl(*command.format(user).split())
    assert [rcpt(mail, user), login(mail, user), count(mail, user)] == [250, "OK", messages]


def test_an_older_account_adopts_an_id_unless_two_entries_could_own_it(tmp_path, slapd):
    (user, dn), (reused, predecessor) = slapd.user(), slapd.user()
    with serving(tmp_path, slapd, {"ldap.id_attribute": "none"}) as server:
        assert [rcpt(server, user), rcpt(server, reused)] == [250, 250]
        del server.settings["ldap.id_attribute"]
        server.restart()
        slapd.replace(predecessor, nsAccountLock="TRUE")
        slapd.user(mail=reused)
        assert [login(server, user), login(server, reused)] == ["OK", "UNAVAILABLE"]
        slapd.delete(dn)
        slapd.user(mail=user)
        assert login(server, user) == "UNAVAILABLE"


def test_a_password_is_remembered_for_an_hour_at_most(tmp_path, slapd):
    with serving(tmp_path, slapd, {"auth.login_cache": "12 h"}) as server:
        server.use_clock()
        user, _ = slapd.user(pwdLastSet="1")
        for seconds in (0, 1800, 1900):
            server.skip_time(seconds)
            server.imap(user).logout()
        assert server.metric("login_cache_hits_total") == 1
