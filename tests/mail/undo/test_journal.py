"""Who did what."""

import concurrent.futures

from support import control
from support.everything import ok
from support.jmap import Jmap
from support.patience import until
from support.sending import message
from support.tasks import run_task
from support.undoing import Account, act
from upgrade.frozen import thaw


def events(account, **query):
    """(actor, text), the oldest first."""
    listed = account.get("journal", **{"since_us": account.since} | query)["events"]
    return [(event["actor"]["text"], event["text"]) for event in reversed(listed)]


def test_each_kind_of_change_is_told_with_its_client(account):
    account.add("INBOX", "invoice", "other", "third")
    account.mark()
    act(account.phone, "INBOX", "invoice", "STORE", "FLAGS", r"(\Seen $Work)")
    ok(account.desk.create("Old"))
    act(account.phone, "INBOX", "invoice", "MOVE", "Old")
    ok(account.desk.rename("Old", "New"))
    ok(account.desk.setacl("New", "bob@example.org", "lr"))
    pop3 = account.server.pop3(account.address, account.app_password)
    pop3.dele(1)
    pop3.quit()
    ok(account.phone.delete("New"))
    desk, phone = f"{account.address} (imap from 127.0.0.1)", f'{account.address} with "phone" (imap from 127.0.0.1)'
    until(lambda: "with 1" in events(account)[-1][1])
    assert events(account) == [
        (phone, r"set \Seen $Work on 1 message in INBOX"),
        (desk, "created the folder Old"),
        (phone, "moved 1 message from INBOX to Old"),
        (desk, "renamed the folder Old to New"),
        (desk, "set the rights on New of bob@example.org: lr"),
        (phone.replace("imap", "pop3"), "deleted 1 message from INBOX"),
        (phone, "deleted the folder New with 1 message"),
    ]
    assert [len(events(account, by=by)) for by in ("phone", "password", "pop3", "127.0.0.1", "nobody")] == [
        4,
        3,
        1,
        7,
        0,
    ]
    assert len(events(account, subject="INVOICE")) == 3 and len(events(account, mailbox="Old")) == 3
    said = account.server.ctl("journal", account.address, "--since", "2h", "--by", "pop3").stdout
    assert '(pop3 from 127.0.0.1) deleted 1 message from INBOX\n    "other" from alice@example.org' in said


def test_administrators_scripts_tokens_and_tasks_are_named(account, tmp_path):
    def last():
        return account.get("journal", limit=1)["events"][0]["actor"]

    server = account.server
    server.deliver(message("plain"), to=account.address)
    assert last()["kind"] == "delivery"
    (tmp_path / "script").write_text('require "fileinto"; if header :is "Subject" "filed" { fileinto "Trash"; }')
    account.add("Trash")
    server.ctl("sieve", "put", account.address, "mine", tmp_path / "script", "--activate")
    server.deliver(message("left alone"), to=account.address)
    assert last()["kind"] == "delivery"
    server.deliver(message("filed"), to=account.address)
    assert last()["kind"] == "script"
    server.ctl("folder", "add", account.address, "Made")
    assert last()["text"].startswith("the administrator socket")
    token = account.post("tokens", name="robot")["token"]
    for name, login in (("robot", {"token": token}), ("phone", {"password": account.app_password})):
        Jmap(server, account.address, **login).call("Mailbox/set", create={"a": {"name": name}})
        assert (last()["credential"], last()["protocol"]) == (name, "jmap")
    control.succeed(
        server.data, "PUT", f"/v1/retention/{account.address}/rules", {"mailbox": "Trash", "older_than_s": 1}
    )
    until(lambda: run_task(server, "retention", account.address)["counts"]["messages"])
    assert (last()["kind"], last()["name"]) == ("task", "retention")


def test_a_change_in_a_shared_folder_is_in_both_journals(account):
    guest = Account(account.server)
    account.add("Team", "shared")
    ok(account.desk.setacl("Team", guest.address, "lrswte"))
    account.mark()
    act(guest.phone, guest.shared("Team"), "shared", "DELETE")
    wanted = (f'{guest.address} with "phone" (imap from 127.0.0.1)', "deleted 1 message from Team")
    assert events(account)[-1] == events(guest)[-1] == wanted
    assert account.undo(by=guest.address) == {"restored": 1}

    ok(account.desk.setacl("Team", guest.address, "lswte"))
    assert wanted not in events(guest)


def test_changes_in_one_group_commit_keep_their_own_actors(account):
    def create(name):
        client = account.server.imap(account.address, passwords[name])
        for number in range(15):
            ok(client.create(f"{name}{number}"))

    passwords = {name: account.post("app-passwords", name=name)["password"] for name in "wxyz"}
    account.mark()
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(create, "wxyz"))
    listed = account.get("journal", since_us=account.since)["events"]
    assert len(listed) == 60 and all(event["actor"]["credential"] == event["mailbox"][0] for event in listed)


def test_a_setting_leaves_addresses_out(account):
    with account.server.reloaded({"journal.addresses": "no"}):
        account.mark()
        ok(account.phone.create("Private"))
    assert events(account) == [(f'{account.address} with "phone" (imap)', "created the folder Private")]


def test_what_an_earlier_release_did_not_record_is_named(bare_server):
    """Feature level 1 has flagged one message and deleted another."""
    thaw(bare_server, "no-journal")
    server = bare_server.start()
    assert "an earlier release did not record deleted 1 message" in server.ctl("journal", "alice@example.org").stdout
    done = server.ctl("undo", "alice@example.org", "--since", "2h", check=False)
    assert done.returncode == 1 and "an earlier release made" in done.stdout
    assert server.folders("alice@example.org")["INBOX"]["messages"] == 2
    assert server.alarms() == []
