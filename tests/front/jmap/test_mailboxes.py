"""Mailboxes, compared with what IMAP shows."""

from concurrent.futures import ThreadPoolExecutor

from support.jmap import Jmap
from support.jmap_mail import message, ok


def get(user, mailbox):
    return user.call("Mailbox/get", ids=[mailbox])["list"][0]


def refusal(user, **arguments):
    result = user.call("Mailbox/set", **arguments)
    [error] = (result["notCreated"] or result["notUpdated"] or result["notDestroyed"]).values()
    assert result["oldState"] == result["newState"]
    return (error["type"], *error.get("properties", []))


def listed(user, command):
    return [line.decode().split(' "/" ')[1].strip('"') for line in ok(command('""', "*")) if line]


def test_one_or_two_mailboxes_are_as_in_the_whole_list(both):
    for name in ("A/B/C", "A/D", "Gone/Child", "Z"):
        ok(both.imap.create(name))
    ok(both.imap.create("Later (USE (\\Sent))"))
    ok(both.imap.delete("Gone"))
    both.append(folder="A/B")
    both.server.settle()  # the deletion ends with a commit in the background
    whole = both.call("Mailbox/get")
    for first in whole["list"]:
        for chosen in ([first], [whole["list"][-1], first] if first != whole["list"][-1] else []):
            got = both.call("Mailbox/get", ids=[one["id"] for one in chosen])
            assert (got["list"], got["state"], got["notFound"]) == (chosen, whole["state"], [])
    for condition in ({"role": "sent"}, {"role": None}, {"hasAnyRole": True}, {"hasAnyRole": False}):
        # The operator makes the server read all Mailboxes.
        slow = both.call("Mailbox/query", filter={"operator": "OR", "conditions": [condition]})["ids"]
        assert slow and both.call("Mailbox/query", filter=condition)["ids"] == slow
    assert both.call("Mailbox/get", ids=[both.mailbox("INBOX"), "none"])["notFound"] == ["none"]


def test_ids_roles_and_counts_agree_with_imap(both):
    inbox = both.mailbox("INBOX")
    assert f"MAILBOXID ({inbox})".encode() in ok(both.imap.status("INBOX", "(MAILBOXID)"))[0]
    first = both.append(message("A", Message_ID="<a@x>"), flags="\\Seen")
    both.append(message("Re: A", In_Reply_To="<a@x>"))
    both.append(flags="\\Draft")
    both.append(flags="\\Deleted")
    both.on("INBOX", first, "COPY", "INBOX")
    counts = [get(both, inbox)[name] for name in ("totalEmails", "unreadEmails", "totalThreads", "unreadThreads")]
    assert counts == [3, 1, 2, 1]
    assert {one["name"]: one["role"] for one in both.call("Mailbox/get")["list"]}.items() >= {
        "INBOX": "inbox",
        "Trash": "trash",
    }.items()
    assert all(value != (name in ("mayRename", "mayDelete")) for name, value in get(both, inbox)["myRights"].items())


def test_a_renamed_subtree_keeps_its_ids_and_subscriptions(both):
    created = both.call("Mailbox/set", create={"a": {"name": "Cafe\u0301", "sortOrder": 7}})["created"]["a"]
    assert (created["name"], created["isSubscribed"], created["totalEmails"]) == (
        "Caf\u00e9",
        True,
        0,
    ) and "sortOrder" not in created
    child, top = both.create_mailbox("child", created["id"]), both.create_mailbox("top", isSubscribed=False)
    assert both.call("Mailbox/set", update={created["id"]: {"name": "b", "parentId": top}})["updated"] == {
        created["id"]: None
    }
    assert {"top", "top/b", "top/b/child"} <= set(listed(both, both.imap.list))
    assert [name for name in listed(both, both.imap.lsub) if name.startswith(("top", "Caf"))] == [
        "top/b",
        "top/b/child",
    ]
    assert get(both, child)["parentId"] == created["id"] and get(both, created["id"])["sortOrder"] == 7


def test_concurrent_updates_of_different_properties_both_last(both):
    mailbox, other = both.create_mailbox("a"), Jmap(both.server, both.address)
    with ThreadPoolExecutor(1) as pool:
        for number in range(1, 11):
            renaming = pool.submit(other.call, "Mailbox/set", update={mailbox: {"name": f"a{number}"}})
            assert (
                both.call("Mailbox/set", update={mailbox: {"sortOrder": number}})["updated"]
                and renaming.result()["updated"]
            )
            assert (
                get(both, mailbox).items() >= {"name": f"a{number}", "sortOrder": number, "isSubscribed": True}.items()
            )


def test_a_role_moves_in_one_call(both):
    trash, other = both.mailbox("Trash"), both.create_mailbox("Bin")
    assert both.call("Mailbox/set", update={trash: {"role": None}, other: {"role": "trash"}})["notUpdated"] is None
    assert b"\\Trash" in ok(both.imap.list('""', "Bin"))[0] and get(both, trash)["role"] is None


def test_refusals_change_nothing(both):
    inbox, parent = both.mailbox("INBOX"), both.create_mailbox("parent")
    child = both.create_mailbox("child", parent)
    both.append(folder="parent/child")
    for name in ("", "a/b", "a\nb", "x" * 491, 1, None, "Other Users"):
        assert refusal(both, create={"a": {"name": name}}) == ("invalidProperties", "name")
    for name, value in (
        ("role", "trash"),
        ("role", "x"),
        ("parentId", "x"),
        ("sortOrder", -1),
        ("totalEmails", 0),
        ("isSubscribed", 1),
    ):
        assert refusal(both, create={"a": {"name": "a", name: value}}) == ("invalidProperties", name)
    assert refusal(both, create={"a": {"name": "parent"}}) == ("alreadyExists",)
    assert refusal(both, update={parent: {"parentId": child}}) == ("invalidProperties", "parentId")
    assert refusal(both, update={parent: {"name": "new", "role": "sent"}}) == ("invalidProperties", "role")
    assert refusal(both, update={inbox: {"name": "x"}}) == refusal(both, destroy=[inbox]) == ("forbidden",)
    assert refusal(both, destroy=[parent], onDestroyRemoveEmails=True) == ("mailboxHasChild",)
    assert refusal(both, destroy=[child]) == ("mailboxHasEmail",)
    assert refusal(both, destroy=["x"]) == ("notFound",)


def test_destroying_a_subtree_keeps_emails_that_are_elsewhere_too(both):
    parent = both.create_mailbox("parent")
    child = both.create_mailbox("child", parent)
    kept, lost = both.append(folder="parent/child"), both.append(folder="parent")
    both.on("parent/child", kept, "COPY", "INBOX")
    ok(both.imap.select("INBOX"))
    state = both.state()
    assert set(both.call("Mailbox/set", destroy=[parent, child], onDestroyRemoveEmails=True)["destroyed"]) == {
        parent,
        child,
    }
    changes = both.call("Email/changes", sinceState=state)
    assert (changes["updated"], changes["destroyed"]) == ([kept], [lost])


def test_changes_say_when_only_counts_differ(both):
    inbox, state = both.mailbox("INBOX"), both.state("Mailbox")
    both.append()
    changes = both.call("Mailbox/changes", sinceState=state)
    assert changes["updated"] == [inbox] and len(changes["updatedProperties"]) == 4
    both.call("Mailbox/set", update={inbox: {"sortOrder": 1}})
    assert both.call("Mailbox/changes", sinceState=state)["updatedProperties"] is None


def test_queries(both):
    b, a = both.create_mailbox("b case"), both.create_mailbox("A case", sortOrder=2)
    z, plain = both.create_mailbox("Z CASE", a), both.create_mailbox("plain", b)
    below_plain = both.create_mailbox("c case", plain)

    def query(*sort, **arguments):
        return both.call("Mailbox/query", **{"filter": {"name": "case"}, "sort": list(sort), **arguments})["ids"]

    name = {"property": "name"}
    assert query(name) == [a, b, below_plain, z]
    assert query(name, sortAsTree=True) == [a, z, b, below_plain]
    assert query(name, filterAsTree=True) == [a, b, z]
    assert query({"property": "sortOrder", "isAscending": False}, {**name, "isAscending": False}) == [
        a,
        z,
        below_plain,
        b,
    ]
    assert query(name, filter={"parentId": None, "hasAnyRole": False}) == [a, b]
    assert query(filter={"role": "inbox"}) == [both.mailbox("INBOX")]
    assert both.error("Mailbox/query", filter={"name": "x" * 4097})["type"] == "unsupportedFilter"
