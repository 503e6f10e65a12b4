"""Shared folders as further accounts, and what a sharee must not learn."""

import pytest

from support.jmap import MAIL
from support.jmap_mail import Both, message, ok


@pytest.fixture
def sharee(both, new_user):
    """May read and mark as seen in the owner's folder Secret/Team."""
    user = Both(both.server, new_user().address)
    ok(both.imap.create("Secret/Team"))
    ok(both.imap.setacl("Secret/Team", user.address, "lrs"))
    user.read_session()
    return user


def test_the_session_and_the_rights(both, sharee):
    account = sharee.session["accounts"][both.account]
    assert (account["name"], account["isPersonal"], account["isReadOnly"]) == (both.address, False, False)
    assert account["accountCapabilities"][MAIL]["mayCreateTopLevelMailbox"] is False
    [team] = sharee.call("Mailbox/get", accountId=both.account)["list"]
    assert (team["name"], team["parentId"], team["isSubscribed"]) == ("Team", None, False)
    assert {name for name, value in team["myRights"].items() if value} == {"mayReadItems", "maySetSeen"}
    assert sharee.error("Identity/get", accountId=both.account)["type"] == "accountNotSupportedByMethod"
    ok(both.imap.setacl("Secret/Team", sharee.address, "lr"))
    assert sharee.request([])["sessionState"] != sharee.session["state"]
    assert sharee.read_session()["accounts"][both.account]["isReadOnly"]
    assert sharee.error("Email/set", accountId=both.account, destroy=["x"])["type"] == "accountReadOnly"
    assert sharee.call("Mailbox/set", accountId=both.account, update={team["id"]: {"isSubscribed": True}})["updated"]
    ok(both.imap.deleteacl("Secret/Team", sharee.address))
    assert sharee.error("Email/query", accountId=both.account)["type"] == "accountNotFound"


def test_with_many_sharers_the_state_follows_and_the_rights_apply_at_once(server):
    server.skip_time(1)
    bob = Both(server, "bob@example.org")
    owners = []
    for number in range(18):
        server.add_user(f"owner{number}@example.org")
        owners.append(Both(server, f"owner{number}@example.org"))
        before = bob.request([])["sessionState"]
        ok(owners[-1].imap.setacl("INBOX", bob.address, "lrs"))
        assert bob.request([])["sessionState"] != before
    state = bob.read_session()["state"]
    assert bob.request([])["sessionState"] == state
    ok(owners[0].imap.setacl("INBOX", bob.address, "lr"))
    assert bob.error("Email/set", accountId=owners[0].account, destroy=["x"])["type"] == "accountReadOnly"
    server.skip_time(11)
    assert bob.request([])["sessionState"] == bob.read_session()["state"] != state
    ok(owners[1].imap.deleteacl("INBOX", bob.address))
    assert bob.error("Email/query", accountId=owners[1].account)["type"] == "accountNotFound"


def test_other_folders_leave_no_trace(both, sharee):
    there = {"accountId": both.account}
    shared = both.append(message("A", Message_ID="<a@x>"), "Secret/Team")

    def everything():
        return [sharee.call(name, **there) for name in ("Mailbox/get", "Email/get", "Thread/get", "Email/query")]

    before = everything()
    hidden = both.append(message("Re: A", In_Reply_To="<a@x>"), flags="\\Flagged")
    both.on("Secret/Team", shared, "COPY", "Trash")
    both.on("Trash", shared, "STORE", "FLAGS", "(\\Seen Private)")
    assert everything() == before
    assert sharee.email(hidden, **there) is None
    assert sharee.try_download("B" + hidden[1:], both.account).status == 404
    assert sharee.query(filter={"someInThreadHaveKeyword": "$flagged"}, **there) == []
    assert sharee.query(filter={"inMailbox": both.mailbox("Trash")}, **there) == []
    later = both.append(folder="Secret/Team")
    both.on("INBOX", hidden, "STORE", "FLAGS", "(\\Seen)")
    both.on("Secret/Team", shared, "MOVE", "INBOX")
    changes = sharee.call("Email/changes", sinceState=before[1]["state"], **there)
    assert (changes["created"], changes["updated"], changes["destroyed"]) == ([later], [], [shared])
    result = sharee.call(
        "Email/set", update={later: {"mailboxIds": {both.mailbox("INBOX"): True}}}, destroy=[hidden], **there
    )
    assert (result["notUpdated"][later]["type"], result["notDestroyed"][hidden]["type"]) == (
        "invalidProperties",
        "notFound",
    )


def test_the_owners_scripts_cannot_be_downloaded(both, sharee):
    create = {"a": {"name": "private", "blobId": both.upload(b"keep;")["blobId"]}}
    blob = both.call("SieveScript/set", create=create)["created"]["a"]["blobId"]
    assert [user.try_download(blob, both.account).status for user in (both, sharee)] == [200, 404]


def test_a_sharee_needs_no_right_for_what_stays_or_is_private(both, sharee):
    email, team = both.append(folder="Secret/Team", flags="\\Flagged"), both.mailbox("Team")
    sharee.call("Email/set", accountId=both.account, update={email: {"keywords": {"$seen": True, "$flagged": True}}})
    assert both.copies("Secret/Team") == {email: {"\\Seen", "\\Flagged"}}
    refused = sharee.call("Mailbox/set", accountId=both.account, update={team: {"name": "x"}})["notUpdated"]
    assert refused[team]["type"] == "forbidden"

    sharee.call("Mailbox/set", accountId=both.account, update={team: {"isSubscribed": True, "sortOrder": 3}})
    assert any(f"Other Users/{both.address}/Secret/Team".encode() in line for line in ok(sharee.imap.lsub()))
    assert both.call("Mailbox/get", ids=[team])["list"][0]["sortOrder"] == 0


def test_a_folder_that_can_only_be_listed_shows_no_mail(both, sharee):
    both.append(folder="Secret/Team")
    state = sharee.state(accountId=both.account)
    ok(both.imap.setacl("Secret/Team", sharee.address, "l"))
    assert sharee.call("Mailbox/get", accountId=both.account)["list"][0]["totalEmails"] == 0
    assert sharee.query(accountId=both.account) == []
    assert sharee.error("Email/changes", accountId=both.account, sinceState=state)["type"] == "cannotCalculateChanges"


def test_copying_to_ones_own_account(both, sharee):
    content = message()
    email = both.append(content, "Secret/Team", "\\Flagged", day=3)
    ok(both.imap.setacl("Secret/Team", sharee.address, "lrte"))
    create = {
        "a": {"id": email, "mailboxIds": {sharee.mailbox("INBOX"): True}},
        "b": {"id": both.append(), "mailboxIds": {}},
    }
    arguments = {
        "accountId": sharee.account,
        "fromAccountId": both.account,
        "create": create,
        "onSuccessDestroyOriginal": True,
    }
    assert sharee.error("Email/copy", ifFromInState="x", **arguments)["type"] == "stateMismatch"
    (_, copied, _), (name, destroyed, _) = sharee.request([["Email/copy", arguments, "c"]])["methodResponses"]
    assert copied["notCreated"]["b"]["type"] == "notFound" and (name, destroyed["destroyed"]) == ("Email/set", [email])
    assert sharee.download(copied["created"]["a"]["blobId"]) == content
    assert sharee.query(filter={"before": "2020-01-04T00:00:00Z", "hasKeyword": "$flagged"}) == [
        copied["created"]["a"]["id"]
    ]


def test_refused_copies_do_not_add_up_in_memory(both, sharee):
    email = both.append(message(body=("x" * 998 + "\r\n") * 2000), "Secret/Team")
    create = {str(number): {"id": email, "mailboxIds": {}} for number in range(250)}
    before = both.server.peak_kib(begins=True)
    assert len(sharee.call("Email/copy", fromAccountId=both.account, create=create)["notCreated"]) == 250
    assert both.server.peak_kib() - before < 400 << 10


def test_threads_do_not_show_whether_a_hidden_message_exists(both, sharee):
    there = {"accountId": both.account}
    ok(both.imap.setacl("Secret/Team", sharee.address, "lri"))
    hidden = both.append(message("Plan", Message_ID="<plan@x>"))
    [team] = sharee.call("Mailbox/get", **there)["list"]
    blob = sharee.upload(message("Re: Plan", In_Reply_To="<plan@x>"), account=both.account)["blobId"]
    emails = {"probe": {"blobId": blob, "mailboxIds": {team["id"]: True}}}
    probe = sharee.call("Email/import", emails=emails, **there)["created"]["probe"]
    thread = both.email(hidden)["threadId"]
    assert both.email(probe["id"])["threadId"] == thread
    assert probe["threadId"] == sharee.email(probe["id"], **there)["threadId"] == "T" + probe["id"][1:]
    assert sharee.call("Thread/get", ids=[thread], **there)["notFound"] == [thread]
    ok(sharee.imap.select(f'"Other Users/{both.address}/Secret/Team"'))
    assert sharee.imap.fetch("1", "(THREADID)")[1] == [b"1 (THREADID NIL)"]
    assert sharee.imap.search(None, "THREADID", thread)[1] == [b""]

    both.server.ctl("share", "grant", both.address, sharee.address)
    assert sharee.call("Thread/get", ids=[thread], **there)["list"][0]["emailIds"] == [hidden, probe["id"]]
