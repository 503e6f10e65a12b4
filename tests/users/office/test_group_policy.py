"""Who may write to a group, and send as it."""

import pytest

from support.jmap import Jmap
from support.jmap_sending import identity_of, send, store
from support.sending import message


def group_of(server, *targets, policy=()):
    address = f"g.{targets[0]}"
    server.ctl("alias", "set", address, *targets)
    server.ctl("alias", "policy", address, *policy)
    return address


def write(server, user, to, sender=None):
    return server.send(to, sender=sender or user, client=server.submission(user))[:3]


@pytest.mark.parametrize(
    ("writers", "replies"), [("anyone", "250 250 250"), ("users", "550 250 250"), ("members", "550 550 250")]
)
def test_the_policy_holds_for_every_name_of_the_group(office, writers, replies):
    member, colleague = office.users(2)
    group = group_of(office, group_of(office, member), policy=["--writers", writers])
    for to in (group, group.replace("@", "+detail@"), group_of(office, group)):
        forged = office.send(to, sender=member)[:3]
        assert [forged, write(office, colleague, to), write(office, member, to)] == replies.split()
    assert office.counts(member) == [3 * replies.count("250")]


def test_jmap_a_script_and_a_forward_open_no_closed_group(office):
    member, colleague = office.users(2)
    group = group_of(office, member, policy=["--writers", "members"])
    office.api("PUT", f"/v1/users/{colleague}/sieve/main", {"source": f'redirect "{group}";', "activate": True})
    assert office.send(colleague).startswith("250") and office.counts(colleague) == [1]
    assert "refuses mail from outside" in office.ctl("forward", "set", colleague, group).stderr
    assert write(office, colleague, colleague) == "250" and office.counts(colleague) == [2]
    client = Jmap(office, colleague)
    email = store(client, message(author=colleague))
    route = {"mailFrom": {"email": colleague}, "rcptTo": [{"email": group}]}
    with pytest.raises(AssertionError, match="not allowed to write"):
        send(client, email, identityId=identity_of(client, colleague), envelope=route)
    assert office.counts(member) == [0]


def test_the_policy_survives_edits_but_not_the_group(office):
    member, other = office.users(2)
    group = group_of(office, member, policy=["--writers", "users"])
    assert write(office, member, other, sender=group) == "250"
    office.ctl("alias", "policy", group, "--no-send-as")
    office.ctl("alias", "set", group, member, other)
    assert office.ctl_json("alias", "policy", group) == {"writers": "users", "send_as": False}
    assert write(office, member, other, sender=group).startswith("5")
    office.ctl("alias", "remove", group)
    assert office.ctl_json("alias", "policy", group_of(office, member)) == {"writers": "anyone", "send_as": True}


def test_a_leavers_mail_is_not_forwarded_to_a_group_that_would_refuse_it(office):
    member, leaver = office.users(2)
    group = group_of(office, member, policy=["--writers", "users"])
    assert "refuses mail from outside" in office.ctl("user", "leave", leaver, "--forward", group, check=False).stderr
    assert office.send(leaver)[:3] == "250"


@pytest.mark.parametrize("way", ["member leaves", "member is removed", "file lacks it"])
def test_an_emptied_group_stays_closed(office, way):
    member, successor = office.users(2)
    office.add_domain(domain := f"{way.replace(' ', '-')}.test")
    office.ctl("alias", "set", group := f"staff@{domain}", member)
    office.ctl("alias", "policy", group, "--writers", "users")
    if way == "member leaves":
        office.ctl("alias", "remove-member", group, member)
    elif way == "member is removed":
        office.ctl("user", "remove", member)
    else:
        office.ctl("alias", "sync", domain, "-", text=f"info {member}\n")
    assert office.ctl("alias", "show", group, check=False).returncode
    office.ctl("alias", "add-member", group, successor)
    assert office.send(group).startswith("550 5.7.2")
