"""Imports that keep what clients remember, and that say what they leave behind."""

import itertools
import re
import time

import pytest

from support import old_servers
from support.backups import backing_up, offline, restored
from support.importing import submit
from support.jmap import Jmap
from support.old_servers import MASTER, MASTER_PASSWORD
from support.remembered import account, ask, mail, messages, names, numbers, ok, resync, uidls
from support.server import Server
from support.sieve import put_script
from support.tasks import run_task

serial = itertools.count()


@pytest.fixture(scope="module")
def old():
    with old_servers.running(old_servers.Dovecot, separator=".", prefix="INBOX.") as running:
        yield running


@pytest.fixture(scope="module")
def new(tmp_path_factory, old):
    settings = old.naming() | backing_up(tmp_path_factory.mktemp("backup")) | {"import.max_message": "4 KiB"}
    with Server(tmp_path_factory.mktemp("new"), settings) as running:
        running.start()
        running.add_domain("example.org")
        running.add_user("carol.c@example.org")
        yield running


@pytest.fixture
def user(old, new):
    address = f"user{next(serial)}@example.org"
    old.add_user(address)
    new.add_user(address)
    return address


def imported(old, new, user, *options):
    """The result of `task await`."""
    options = ("--ca", old.folder / "ca.pem", "--act-as", user, *options)
    if "--keep-uids" in options:
        options += ("--pop3-port", str(old.port("pop3_tls")))
    task = submit(new, user, old.port("imap_tls"), *options, name=MASTER, password=MASTER_PASSWORD)
    return new.ctl("task", "await", task, check=False)


def succeeds(result):
    assert result.returncode == 0, result.stdout + result.stderr


def fill(client, box, count, expunged=""):
    client.create(box)
    for number in range(count):
        ok(client.append(box, "(\\Seen Work)" if number % 2 else None, None, mail(f"{box} {number}")))
    if expunged:
        ok(client.select(box))
        ok(client.uid("STORE", expunged, "+FLAGS", "(\\Deleted)"))
        ok(client.close())


def test_uids_uidls_acls_and_metadata_are_kept(old, new, user):
    old.add_user("carol.c@example.org")
    succeeds(imported(old, new, "carol.c@example.org"))
    there = old.imap(user)
    fill(there, "INBOX", 6, expunged="2,6")
    fill(there, "INBOX.Work.2024", 3, expunged="1:3")
    fill(there, "INBOX.Work", 2)
    ok(there.setacl("INBOX.Work", "carol.c@example.org", "lrs"))
    ask(there, 'SETMETADATA INBOX.Work (/private/comment "mine" /shared/comment "ours")', "METADATA")
    ask(there, 'SETMETADATA "" (/private/comment "of the account")', "METADATA")
    before = account(there), uidls(old.pop3(user))
    for _ in range(2):
        succeeds(imported(old, new, user, "--keep-uids"))
        here = new.imap(user)
        assert (account(here, names(there)), uidls(new.pop3(user))) == before
    assert account(there) == before[0], "the source has changed"
    assert b"mine" in ask(here, "GETMETADATA INBOX.Work /private/comment", "METADATA")[0]
    assert b"of the account" in ask(here, 'GETMETADATA "" /private/comment', "METADATA")[0]
    shared = f'"Other Users.{user.replace(".", "&,w4-")}.Work"'
    carol = new.imap("carol.c@example.org")
    assert [name for name in names(carol) if user[:6] in name] == [shared]
    assert messages(carol, shared) == before[0]['"INBOX.Work"'][1]
    succeeds(imported(old, new, user, "--compare", "--keep-uids"))

    ok(there.setacl("INBOX.Work", "carol.c@example.org", "lrsw"))
    compared = imported(old, new, user, "--compare")
    assert compared.returncode == 1 and "the ACL entry of carol.c@example.org differs" in compared.stdout
    ok(there.setacl("INBOX.Work", "nobody@example.org", "lr"))
    repeated = imported(old, new, user)
    assert repeated.returncode == 1 and "nobody@example.org is not copied: Unknown user" in repeated.stdout


def test_a_client_resynchronises_with_the_sources_modseq(old, new, user):
    there = old.imap(user)
    fill(there, "INBOX", 4)
    ok(there.enable("QRESYNC"))
    uidvalidity = numbers(there, "INBOX")[0]
    modseq = resync(there, "INBOX", uidvalidity, 1)[0]
    ok(there.uid("STORE", "1", "+FLAGS", "(\\Flagged)"))
    ok(there.uid("STORE", "3", "+FLAGS", "(\\Deleted)"))
    ok(there.close())
    succeeds(imported(old, new, user, "--keep-uids"))
    here = new.imap(user)
    ok(here.enable("QRESYNC"))
    highest, changed, vanished = resync(here, "INBOX", uidvalidity, modseq)
    assert highest > modseq and changed[1] == {"\\Flagged"} and vanished == [range(3, 4)]
    assert any(b"Flagged" in line for line in ok(here.uid("FETCH", "1:*", f"(FLAGS) (CHANGEDSINCE {modseq} VANISHED)")))
    assert here.response("VANISHED")[1] == [b"(EARLIER) 3"]
    assert resync(here, "INBOX", uidvalidity, highest)[1:] == ({}, [])


def test_a_folder_that_cannot_keep_its_uids_gets_another_uidvalidity(old, new, user):
    there = old.imap(user)
    fill(there, "INBOX", 2)
    ok(there.create("INBOX.Late"))
    ok(there.append("INBOX.Late", None, None, mail("large", "a line of text\r\n" * 500)))
    fill(there, "INBOX.Late", 1)
    new.deliver(mail("other mail"), user)
    first = imported(old, new, user, "--keep-uids")
    here = new.imap(user)
    assert first.returncode == 1 and "INBOX: its UIDs are not kept" in first.stdout
    assert numbers(here, "INBOX")[0] != numbers(there, "INBOX")[0]
    assert numbers(here, "INBOX.Late") == numbers(there, "INBOX.Late") and list(messages(here, "INBOX.Late")) == [2]
    with new.reloaded({"import.max_message": "1 MiB"}):
        second = imported(old, new, user, "--keep-uids")
    assert second.returncode == 1 and "INBOX.Late: its UIDs are not kept, because it was past UID 1" in second.stdout
    assert numbers(here, "INBOX.Late")[0] != numbers(there, "INBOX.Late")[0] and len(messages(here, "INBOX.Late")) == 2


@pytest.mark.full
def test_a_later_sync_keeps_uids_too(old, new, user):
    there = old.imap(user)
    fill(there, "INBOX", 3)
    fill(there, "INBOX.Done", 1)
    succeeds(imported(old, new, user, "--keep-uids"))
    fill(there, "INBOX.Done", 2, expunged="2:3")
    ok(there.select("INBOX"))
    ok(there.uid("MOVE", "2", "INBOX.Done"))
    succeeds(imported(old, new, user, "--sync"))
    assert account(new.imap(user), names(there)) == account(there)


def test_sparse_uids_and_shared_high_uidvalidities(old, new, user, tmp_path):
    there = old.imap(user)
    for box in ("INBOX", "INBOX.A", "INBOX.B"):
        there.create(box)
        old.doveadm("mailbox", "update", "-u", user, "--uid-validity", "4294967290", box)
        fill(there, box, 1)
    old.doveadm("mailbox", "update", "-u", user, "--min-next-uid", "4294960000", "INBOX")
    there = old.imap(user)
    fill(there, "INBOX", 2)
    succeeds(imported(old, new, user, "--keep-uids"))
    here = new.imap(user)
    assert account(here, names(there)) == account(there)
    assert list(messages(here, "INBOX")) == [1, 4294960000, 4294960001]

    # Whatever walks a folder's UIDs must skip the gap.
    assert len(Jmap(new, user).call("Email/query")["ids"]) == 5
    assert run_task(new, "check", user)["counts"]["counts_wrong"] == 0
    ok(here.select("INBOX"))
    assert ok(here.uid("SEARCH", "BODY text")) == [b"1 4294960000 4294960001"]

    known = uidls(new.pop3(user))
    offline(new, "backup", "final")
    with restored(tmp_path / "restored", new.settings, "--keep-uidvalidity") as other:
        assert (account(other.imap(user), names(there)), uidls(other.pop3(user))) == (account(there), known)
        other.deliver(mail("later"), user)
        assert list(messages(other.imap(user), "INBOX"))[-1] == 4294960002
        client, since = other.imap(user), time.time_ns() // 1000
        ok(client.select("INBOX"))
        ok(client.uid("STORE", "1:*", "+FLAGS", "(\\Deleted)"))
        ok(client.close())
        assert other.ctl_json("undo", user, "--since", f"@{since}")["counts"]["restored"] == 4
    offline(new, "store", "revive", "--never-served")
    here = new.start().imap(user)
    for box in ("INBOX.A", "INBOX.B"):
        ok(here.select(box))
        ok(here.uid("MOVE", "1", "INBOX"))
    now = uidls(new.pop3(user))
    assert len(now) == 5 and known.items() <= now.items()
    assert not any(re.fullmatch(r".*\.\d+\.\d+", uidl) for uidl in now), "two messages have the same place"

    ok(here.unselect())
    ok(here.delete("INBOX.A"))
    ok(here.rename("INBOX.B", "INBOX.A"))
    ok(here.create("INBOX.New"))
    assert numbers(here, "INBOX.A")[0] < numbers(here, "INBOX.New")[0] < 4_000_000_000
    new.ctl("uidvalidity", "renew", user)
    assert numbers(here, "INBOX")[0] < 4_000_000_000 and uidls(new.pop3(user)) == now


@pytest.mark.full
def test_a_maildir_keeps_its_uids_and_uidls(old, new, user, tmp_path):
    there = old.imap(user)
    fill(there, "INBOX", 5, expunged="1,5")
    fill(there, "INBOX.Work.2024", 3, expunged="2")
    before = account(there), uidls(old.pop3(user))
    new.deliver(mail("a test that was deleted"), user)
    fill(new.imap(user), "INBOX", 0, expunged="1")
    command = ("import", "maildir", old.maildir(user), user, "--manifest", tmp_path / "manifest", "--keep-uids")
    for _ in range(2):
        new.ctl(*command)
        assert (account(new.imap(user), names(there)), uidls(new.pop3(user))) == before
    (old.maildir(user) / "dovecot-uidlist").write_text("3 V1 N2\nrubbish\n")
    damaged = new.ctl(*command, check=False)
    assert damaged.returncode == 1 and "line 2 of dovecot-uidlist is invalid" in damaged.stderr


def test_names_round_trip_with_dots_and_a_prefix(new, user):
    here = new.imap(user)
    paths = ["a.b/c", "x\uff0ey", "p\u2215q", "INBOX/Sub"]
    for path in paths:
        new.ctl("folder", "add", user, path)
    assert ok(here.namespace()) == [b'(("INBOX." ".")) (("Other Users." ".")) NIL']
    assert names(here, pattern="%") == ['"INBOX"'] and b"HasChildren" in ok(here.list('""', "INBOX"))[0]
    assert '"INBOX.Sent"' in names(here, pattern="INBOX.%") and names(here, pattern="INBOX.a%.%") == [
        '"INBOX.a&,w4-b.c"'
    ]
    for name in names(here):
        ok(here.append(name, None, None, mail(name)))
    assert set(paths) <= new.folders(user).keys() and {one["messages"] for one in new.folders(user).values()} == {1}
    script = """require ["fileinto", "mailbox"];
        if mailboxexists "INBOX.Sent" { fileinto :create "INBOX.Lists.C"; fileinto "INBOX.a\uff0eb.c"; }"""
    put_script(new, script, user)
    new.deliver(mail("filed"), user)
    assert [new.folders(user)[path]["messages"] for path in ("Lists/C", "a.b/c", "INBOX")] == [1, 2, 1]


@pytest.mark.full
def test_a_master_user_without_rights_is_a_failure(new):
    with old_servers.running(old_servers.Dovecot, master_has_rights=False) as guarded:
        user = "guarded@example.org"
        guarded.add_user(user)
        new.add_user(user)
        fill(guarded.imap(user), "INBOX", 5)
        for options in ((), ("--compare",)):
            result = imported(guarded, new, user, *options)
            assert result.returncode == 1 and re.search(r"counts.failed +1", result.stdout), result.stdout
