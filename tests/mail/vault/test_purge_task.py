"""Much deleted mail is purged by a task, with few commits."""

import json

import pytest

from support import control
from support.backups import largest_file, noise
from support.jmap_mail import Both, message, ok
from support.patience import until
from support.tasks import end_of
from support.vault import expunge, fetch_all, listed

ALICE = "alice@example.org"
RECLAIMS = {"content.reclaim_interval": "100 ms", "content.purge_after": "0 s"}


def purge_tasks(server):
    return [task for task in control.get(server.data, "/v1/tasks")["tasks"] if task["kind"] == "vault-purge"]


def delete_many(server, count):
    user = Both(server, ALICE)
    user.append_many(count)
    expunge(user.imap)
    return user


@pytest.mark.alarms
def test_only_what_matches_is_purged_and_in_few_commits(server):
    user = Both(server, ALICE)
    user.append_many(1102)
    ok(user.imap.select("INBOX"))
    ok(user.imap.uid("COPY", "1", "Archive"))
    ok(user.imap.uid("MOVE", "2", "Trash"))
    expunge(user.imap)
    expunge(user.imap, folder="Trash")
    # The applier commits its progress while it works through the expunges.
    until(lambda: server.metric("projection_accounts_owed") == 0)
    before = server.metric("commits_total")
    server.ctl("vault", "purge", ALICE, "--all", "--folder", "INBOX")
    assert server.metric("commits_total") - before <= 15
    assert [task["counts"]["purged"] for task in purge_tasks(server)] == [1100] == [server.metric("vault_purged_total")]
    assert [one["mailbox"] for one in listed(server.restart())] == ["Trash"]
    with server.imap() as client:
        assert len(fetch_all(client, "Archive")) == 1
    assert server.alarms() == []

    # It scans the emptied INBOX. Cassandra warns of 1,000 tombstones, but such a partition has at most 8,192.
    server.ctl("check", ALICE)
    assert all("tombstone cells" in line and ".mailbox_message " in line for line in server.alarms())


@pytest.mark.full
@pytest.mark.settings(RECLAIMS)
def test_the_content_of_a_removed_user_goes(server):
    delete_many(server, 150).imap.logout()
    account = server.ctl_json("user", "remove", ALICE)["account"]
    server.deliver(message(), to="bob@example.org")
    server.ctl("vault", "purge", account, "--all")
    assert len(purge_tasks(server)) == 1 and listed(server, account=account) == []
    until(lambda: server.ctl_json("blobs", "audit")["blobs"] == 1)


def test_a_hold_and_a_limit_apply_to_many_too(server):
    delete_many(server, 250)
    server.ctl("vault", "purge", ALICE, "--all", "--limit", "120")
    assert len(listed(server)) == 130
    server.ctl("retention", "hold", ALICE)
    refused = server.ctl("vault", "purge", ALICE, "--all", check=False)
    assert refused.returncode == 1 and "legal hold" in refused.stderr
    assert len(listed(server)) == 130 and purge_tasks(server) == []


@pytest.mark.alarms
@pytest.mark.embedded("it removes a file of content")
def test_a_search_purges_nothing_that_it_cannot_read(server):
    server.deliver(noise("contract", 600_000))
    server.deliver(noise("lottery", 100))
    with server.imap() as client:
        expunge(client)
    largest_file(server.settle().data / "content").unlink()

    started = control.succeed(server.restart().data, "POST", f"/v1/users/{ALICE}/purge-vault?terms=text:lottery")
    task = end_of(server, json.loads(started)["id"])
    assert task["counts"] == {"total": 2, "purged": 1, "failed": 1} and "it was kept" in task["findings"][0]
    assert [one["subject"] for one in listed(server)] == ["contract"]


def test_an_empty_filter_takes_nothing(server):
    delete_many(server, 2)
    user = f"/v1/users/{ALICE}"
    blank_terms = ("", "subject:", "subject:%20", "%0A", "%20", "text:%0D%0A", "e%0Afrom:")
    for query in ("until_us=0", "mailbox=", *(f"terms={terms}" for terms in blank_terms)):
        assert control.request(server.data, "POST", f"{user}/purge-vault?{query}")[0] in (400, 422), query
        assert control.request(server.data, "POST", f"{user}/restore-vault?{query}", {})[0] in (400, 422), query
    assert control.request(server.data, "POST", f"{user}/undo", {"since_us": 0, "until_us": 0})[0] == 400
    for end in ("1970-01-01", "1969-12-31", "30000d"):
        server.ctl("vault", "purge", ALICE, "--all", "--until", end, check=False)
        assert len(listed(server.settle())) == 2, end
