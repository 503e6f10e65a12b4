"""A leaver is a state that groups, forwards and scripts know, and nothing of a former user is handed on silently."""

import pytest

from support.patience import until
from support.sending import message, queued
from support.sieve import put_script


@pytest.fixture(scope="module")
def other_domain(office):
    office.add_domain("example.com")
    office.api("PUT", "/v1/domains/example.com/alias", {"target": "example.org"})
    return lambda address: address.replace("example.org", "example.com")


def test_an_import_does_not_bring_a_leaver_back_but_enabling_does(office, alias, other_domain):
    leaver, director, seller, colleague = office.users(4)
    board, council = alias(leaver, director), alias(other_domain(leaver), director)
    office.ctl("forward", "set", colleague, leaver)
    steps = office.ctl("user", "leave", leaver, "--forward", seller).stdout
    assert all(text in steps for text in (f"group {board}", f"group {council}", f"forward of {colleague}"))
    office.ctl("user", "import", "-", text=f'Email,Targets\n{board},"{leaver}, {director}"\n')
    for address in (board, council, colleague):
        assert office.send(address).startswith("250")
    assert office.counts(leaver, director, seller, colleague) == [0, 2, 0, 1]

    assert set(office.ctl_json("user", "enable", leaver)["resumed_groups"]) == {board, council, colleague}
    assert office.send(board).startswith("250") and office.counts(leaver) == [1]


def test_enabling_ends_a_leavers_refusal(office):
    [user] = office.users(1)
    office.ctl("user", "leave", user, "--refuse")
    assert "had left" in office.ctl("user", "enable", user).stderr
    assert office.send(user).startswith("250") and office.counts(user) == [1]


def test_enabling_ends_the_access_that_leaving_gave_and_no_other(office):
    user, colleague, assistant, reader = office.users(4)

    def opens(who, folder="INBOX"):
        with office.imap(who) as client:
            return client.select(f'"Other Users/{user}/{folder}"', readonly=True)[0] == "OK"

    office.ctl("share", "grant", user, assistant)
    office.ctl("acl", "set", user, "Sent", reader, "lr")
    for who in (colleague, colleague, assistant):
        office.api("POST", f"/v1/users/{user}/leave", {"new_mail": "keep", "colleague": who})
    office.ctl("folder", "add", user, "Later")
    office.ctl("acl", "set", user, "Sent", colleague, "lrs")
    assert opens(colleague) and opens(colleague, "Later")

    reply = office.ctl_json("user", "enable", user)
    assert (reply["ended_shares"], set(reply["remaining_shares"])) == ([colleague], {assistant, reader})
    assert not any(opens(colleague, folder) for folder in ("INBOX", "Sent", "Later"))
    assert opens(assistant) and opens(reader, "Sent")


def test_a_return_gives_the_colleague_the_earlier_share_back(office):
    user, reader, assistant = office.users(3)

    def rights(who):
        with office.imap(who) as client:
            replies = [client.myrights(f'"Other Users/{user}/{folder}"') for folder in ("INBOX", "Sent", "Later")]
        return [reply[0].split()[-1].decode() if status == "OK" else "" for status, reply in replies]

    office.ctl("acl", "set", user, "Sent", reader, "lr")
    office.ctl("share", "grant", user, assistant)
    for who in (reader, reader, assistant):
        office.ctl("user", "leave", user, "--share-with", who, "--access", "full")
    office.ctl("folder", "add", user, "Later")
    assert all("a" in one for one in rights(reader) + rights(assistant))

    assert set(office.ctl_json("user", "enable", user)["remaining_shares"]) == {reader, assistant}
    assert (rights(reader), rights(assistant)) == (["", "lr", ""], ["lrswited"] * 3)


def test_removing_a_successor_names_the_leaver(office):
    leaver, successor = office.users(2)
    office.ctl("user", "leave", leaver, "--forward", successor)
    assert office.ctl_json("user", "remove", successor)["removed_from_forwards"] == [leaver]


def test_a_leavers_mail_follows_a_successor_who_has_left_too(office):
    first, second, third = office.users(3)
    office.ctl("user", "leave", first, "--forward", second)
    office.ctl("user", "leave", second, "--forward", third)
    assert office.send(first).startswith("250") and office.counts(first, second, third) == [0, 0, 1]


def test_a_redirect_to_a_former_user_keeps_the_mail_and_is_named(office, other_domain):
    leaver, colleague, successor = office.users(3)
    put_script(office, f'require "fileinto"; fileinto "Archive"; redirect "{leaver}";', colleague)
    office.ctl("pattern", "set", "example.org", "old-.*", other_domain(leaver))
    names = (f"script of {colleague}", "pattern old-.* of example.org")
    preview = office.ctl("user", "leave", leaver, "--forward", successor, "--dry-run").stdout
    office.ctl("user", "leave", leaver, "--forward", successor)
    assert office.send(colleague).startswith("250")
    removal = office.ctl("user", "remove", leaver).stdout
    assert office.send(colleague).startswith("250")
    assert office.counts(colleague, folder="Archive") == [2] and office.counts(colleague, successor) == [0, 0]
    put_script(office, f'redirect "{leaver}";', colleague)
    assert office.send(colleague).startswith("250") and office.counts(colleague) == [1]

    added = office.ctl("user", "add", leaver, text="another password\n").stderr
    assert all(name in said for name in names for said in (preview, removal))
    assert [name in added for name in names] == [False, True]
    assert office.send(colleague).startswith("250") and office.counts(colleague, leaver) == [2, 0]


@pytest.mark.parametrize("command", ["leave", "remove"])
def test_queued_mail_goes_on_and_scheduled_mail_is_held(office, command):
    [user] = office.users(1)
    with office.submission(user) as client:
        client.sendmail(user, "now@far.test", message(author=user))
        client.sendmail(user, "later@far.test", message(author=user), ["HOLDFOR=3600"])
    if command == "leave":
        assert office.ctl("user", "leave", user, "--dry-run").stdout.count("(recipients: 1)") == 3
    done = office.ctl_json("user", command, user)
    assert command == "leave" or (done["queued_recipients"], done["held_recipients"]) == (1, 1)
    held = {one["recipient"]: one["state"] == "held" for one in queued(office)}
    assert held == {"now@far.test": False, "later@far.test": True}
    office.ctl("queue", "delete", "--login", user)


def test_the_preview_names_a_legal_hold(office):
    user, successor = office.users(2)
    office.ctl("retention", "hold", user)
    preview = office.ctl("user", "leave", user, "--forward", successor, "--dry-run").stdout
    assert "legal hold" in preview and "does not cover" not in preview


def test_a_rename_reaches_a_domain_alias_and_keeps_the_identity(office, alias, other_domain):
    old, other = office.users(2)
    group = alias(other_domain(old), other)
    [own] = [one for one in office.ctl_json("identity", "list", old)["identities"] if one["email"] == old]
    office.ctl("identity", "set", old, own["id"], "Ann Berg", "Regards")
    office.ctl("user", "rename", old, new := f"new.{old}")
    office.ctl("alias", "remove", old)
    office.add_user(old)
    assert office.send(group).startswith("250") and office.counts(new, old) == [1, 0]
    [own] = [one for one in office.ctl_json("identity", "list", new)["identities"] if one["email"] == new]
    assert (own["name"], own["text_signature"]) == ("Ann Berg", "Regards")


def test_a_grantee_sends_only_as_what_the_owner_may(office, alias):
    owner, grantee = office.users(2)
    office.ctl("share", "grant", owner, grantee, "--send-as")
    name = alias(owner)

    def sends():
        return office.send(owner, sender=name, client=office.submission(grantee))[0] == "2"

    assert sends()
    office.ctl("alias", "policy", name, "--no-send-as")
    assert not sends()


def test_a_drop_list_stops_a_colleagues_redirect(office, alias):
    colleague, blocker, other, behind = office.users(4)
    office.ctl("drop-list", "add", "ann@example.net", blocker)
    office.ctl("forward", "copy", blocker, behind)
    put_script(office, f'redirect "{blocker}";', colleague)
    assert office.send(colleague).startswith("250")
    # The colleague keeps the mail, and gets a notice.
    until(lambda: office.counts(colleague) == [2])
    put_script(office, f'redirect "{alias(blocker, other)}";', colleague)
    assert office.send(colleague).startswith("250")
    until(lambda: office.counts(other) == [1])
    assert office.settle().counts(blocker, behind) == [0, 0]
    assert office.send(colleague, message("Other", "ben@example.net"), "ben@example.net").startswith("250")
    until(lambda: office.counts(other) == [2])
    assert office.settle().counts(blocker, behind) == [1, 1] and not queued(office)
