"""A forward that leads nowhere is refused, and never costs its user any mail."""

import pytest


def test_a_forward_to_a_mistyped_colleague_is_refused(office):
    user, colleague = office.users(2)
    done = office.ctl("forward", "set", user, colleague, f"x{colleague}", check=False)
    assert done.returncode and f"mail to x{colleague} reaches nobody" in done.stderr
    assert office.send(user).startswith("250") and office.counts(user, colleague) == [1, 0]


@pytest.mark.parametrize("target", ["nobody@example.org", "error:550 5.1.6 Closed"])
def test_users_keep_the_mail_that_their_forward_cannot_deliver(office, target):
    one, other, colleague = office.users(3)
    office.ctl("alias", "set", desk := f"desk.{one}", colleague)
    office.ctl("alias", "set", both := f"both.{one}", one, other)
    office.ctl("forward", "set", one, desk)
    office.ctl("forward", "set", other, desk, colleague)
    office.ctl("alias", "set", desk, target)
    assert "failed forward" in office.ctl("address", "resolve", one).stdout
    assert office.send(one).startswith("250") and office.send(both).startswith("250")
    assert office.settle().counts(one, other, colleague) == [2, 1, 1]


def test_the_catch_all_is_no_user_and_a_member_counts_once(office):
    [user] = office.users(1)
    assert "catch-all" in office.ctl("user", "add", "*@example.org", text="a password\n", check=False).stderr
    assert "catch-all" in office.ctl("user", "rename", user, "*@example.org", check=False).stderr
    office.ctl("alias", "set", f"g.{user}", user, user.upper())
    assert office.ctl_json("alias", "show", f"g.{user}")["targets"] == [user]


def test_a_drop_list_covers_mail_through_groups_and_forwards(office):
    member, forwarder, colleague, deputy = office.users(4)
    office.ctl("alias", "set", team := f"team.{member}", member, forwarder, colleague)
    office.ctl("forward", "copy", forwarder, deputy)
    for user in member, forwarder:
        office.ctl("drop-list", "add", "ann@example.net", user)
    assert office.send(forwarder).startswith("550") and office.send(team).startswith("250")
    assert office.settle().counts(member, forwarder, colleague, deputy) == [0, 0, 1, 0]
    assert office.send(team, sender="eve@example.net").startswith("250")
    assert office.settle().counts(member, forwarder, colleague, deputy) == [1, 1, 2, 1]


def test_a_user_keeps_the_mail_for_a_mistyped_target_in_another_tenant(office):
    [user] = office.users(1)
    office.ctl("tenant", "add", "others", "others.test")
    office.ctl("domain", "hosted", "others.test", "here")
    office.ctl("forward", "set", user, "nobody@others.test")
    assert office.send(user).startswith("250") and office.counts(user) == [1]
