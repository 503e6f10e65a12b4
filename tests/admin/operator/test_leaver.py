"""A leaver, and what the helpdesk sees of a user."""

import pytest

from support import control
from support.logins import log_in
from support.patience import until
from support.sending import message
from support.sieve import put_script
from support.slapd import Slapd, serving


def shared_subjects(server, colleague, owner):
    with server.imap(colleague) as client:
        folder = f'"Other Users/{owner}/INBOX"'
        assert any(folder.encode() in line for line in client.lsub()[1])
        assert client.select(folder, readonly=True)[0] == "OK"
        return [part[1].strip() for part in client.fetch("1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])")[1][::2]]


def test_a_leaver_is_one_action_with_a_preview(site):
    user, colleague = site.users(2)
    site.deliver(message("Contract"), user)
    password = site.ctl_json("app-password", "create", user, "Work phone")["password"]
    session = site.imap(user, password)
    site.ctl("forward", "copy", user, "private@far.test")
    put_script(site, 'if false { keep; } else { redirect "secret@far.test"; }', user)
    until(lambda: "Work phone" in site.ctl("user", "summary", user).stdout)
    until(lambda: site.api("GET", f"/v1/users?details=1&contains={user}")["users"][0]["last_login_us"])
    before = site.ctl_json("user", "summary", user)
    assert (before["redirects"], before["shares"]) == (["secret@far.test"], [])
    assert "private@far.test" in before["forwards"]
    [listed] = site.api("GET", f"/v1/users?details=1&contains={user}")["users"]
    assert listed["used"]["count"] == 1 and listed["last_login_us"] > 0

    command = ("user", "leave", user, "--forward", colleague, "--share-with", colleague)
    preview = site.ctl_json(*command, "--dry-run")
    assert "private@far.test" in str(preview["steps"]) and "secret@far.test" in str(preview["steps"])
    assert site.ctl_json("user", "summary", user) == before and session.noop()[0] == "OK"
    assert site.ctl_json(*command) == preview | {"done": True}
    assert session.readline().startswith(b"* BYE")
    assert site.send(user).startswith("250") and site.counts(user, colleague) == [1, 1]
    assert shared_subjects(site, colleague, user) == [b"Subject: Contract"]
    after = site.ctl_json("user", "summary", user)
    assert (after["redirects"], {share["access"] for share in after["shares"]}) == ([], {"read"})

    site.ctl("user", "leave", user, "--refuse")
    assert site.send(user).startswith("550 5.1.6")
    site.ctl("user", "leave", user)
    assert site.send(user).startswith("250") and site.counts(user) == [2]
    site.ctl("user", "enable", user)
    assert (log_in(site, user), log_in(site, user, password), site.remote.mails) == ("wrong", "wrong", [])


def test_a_mistake_changes_nothing(site):
    user, other = site.users(2)
    site.ctl("alias", "set", "only@example.org", user)
    mistakes = [{"new_mail": "forward"}, {"new_mail": "refuse", "forward_to": other}]
    targets = ("ann@far.test", "nobody@example.org", user, "only@example.org")
    mistakes += [{"new_mail": "forward", "forward_to": target} for target in targets]
    mistakes += [{"new_mail": "keep", "colleague": name} for name in (user, "nobody@example.org")]
    for body in mistakes:
        assert control.request(site.data, "POST", f"/v1/users/{user}/leave", body)[0] in (404, 422), body
    site.imap(user).logout()


def test_an_alias_to_nobody_gets_a_warning(site):
    [user] = site.users(1)
    assert (
        "mail to tpyo@example.org reaches nobody"
        in site.ctl("alias", "set", "a@example.org", "tpyo@example.org").stderr
    )
    assert site.ctl("alias", "set", "a@example.org", user).stderr == ""


@pytest.mark.full
@pytest.mark.parametrize("is_gone", [True, False])
def test_an_ldap_user_can_leave_with_or_without_an_entry(tmp_path, is_gone):
    with Slapd(tmp_path / "slapd") as slapd, serving(tmp_path, slapd) as server:
        (user, dn), (colleague, _) = slapd.user(), slapd.user()
        server.deliver(message("Contract"), user)
        if is_gone:
            slapd.delete(dn)
        server.ctl("user", "leave", user, "--forward", colleague, "--share-with", colleague, "--access", "full")
        if not is_gone:
            assert log_in(server, user) == "wrong"
            slapd.delete(dn)
        server.deliver(message("New"), user)
        assert server.folders(colleague)["INBOX"]["messages"] == 1 and log_in(server, user) == "wrong"
        assert shared_subjects(server, colleague, user) == [b"Subject: Contract"]
