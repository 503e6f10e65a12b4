"""Purged mail does not come back from a backup, and leaves no copy, subject or word behind."""

import pytest

from support.backups import ALICE, BOB, back_up, backing_up, noise, with_users
from support.patience import until
from support.sending import message
from support.tasks import run_task
from support.vault import expunge, fetch_all, listed

RECLAIMS = {"content.reclaim_interval": "100 ms", "content.purge_after": "0 s"}


def delete(server, uids="1:*", user=ALICE):
    with server.imap(user) as client:
        expunge(client, uids)


def inbox(server):
    with server.imap() as client:
        return b"".join(fetch_all(client).values())


def test_restore_account_leaves_purged_mail_out(tmp_path):
    with with_users(tmp_path / "server", backing_up(tmp_path) | RECLAIMS) as server:
        server.deliver(message("secret"))
        server.deliver(message("contract"))
        back_up(server)
        delete(server, "1")
        server.ctl("vault", "purge", ALICE, "--all")
        delete(server)
        until(lambda: server.metric("blobs_removed_total"))

        task = server.ctl_json("restore-account", ALICE)
        assert (task["counts"]["restored"], task["counts"]["purged"]) == (1, 1)
        assert "--with-purged" in task["findings"][0] and b"secret" not in inbox(server)
        # Nor does the command advise an older run for it.
        back_up(server)
        assert server.ctl_json("restore-account", ALICE)["findings"] == []

        assert server.ctl_json("restore-account", ALICE, "--run", "1", "--with-purged")["counts"]["restored"] == 1
        # The copy that was asked for is ordinary mail.
        back_up(server)
        delete(server)
        assert server.ctl_json("restore-account", ALICE)["counts"]["restored"] == 2
        assert b"secret" in inbox(server)


def test_a_purge_in_the_account_that_mail_was_restored_to_counts_too(tmp_path):
    with with_users(tmp_path / "server", backing_up(tmp_path)) as server:
        server.deliver(message("secret"))
        back_up(server)
        server.ctl("restore-account", ALICE, "--to", BOB)
        with server.imap(BOB) as client:
            [folder] = [line.split(b' "/" ')[1].decode() for line in client.list()[1] if b"INBOX" in line][-1:]
            client.select(folder)
            client.store("1", "+FLAGS", r"(\Deleted)")
            client.expunge()
        assert "secret" in server.settle().ctl("journal", BOB).stdout
        server.ctl("vault", "purge", BOB, "--all")
        assert "secret" not in server.ctl("journal", BOB).stdout
        counts = server.ctl_json("restore-account", ALICE, "--to", BOB)["counts"]
        assert (counts["restored"], counts["purged"]) == (0, 1)


def test_a_purge_outlasts_the_removal_of_its_user(tmp_path):
    with with_users(tmp_path / "server", backing_up(tmp_path)) as server:
        server.deliver(message("first"))
        server.deliver(message("second"))
        back_up(server)
        # The second purge is made in the account that the first restore has created.
        for purged in 1, 2:
            delete(server, "1")
            server.ctl("vault", "purge", ALICE, "--all")
            server.ctl("user", "remove", ALICE)
            counts = server.ctl_json("restore-account", ALICE)["counts"]
            assert (counts["restored"], counts["purged"]) == (2 - purged, purged)
            server.ctl("user", "enable", ALICE)


@pytest.mark.settings(RECLAIMS)
@pytest.mark.parametrize("last_owner", [ALICE, BOB])
def test_a_purge_takes_the_earlier_copies_of_restored_mail(server, last_owner):
    server.deliver(noise("secret", 5000))
    for owner in ALICE, last_owner:
        delete(server)
        server.ctl("vault", "restore", ALICE, listed(server)[0]["id"], "--folder", "INBOX", "--to", owner)
    delete(server, user=last_owner)
    assert server.settle().ctl_json("blobs", "audit")["blobs"] == 3
    server.ctl("vault", "purge", last_owner, "--all")
    # An audit during the removal could see content whose rows have just gone.
    until(lambda: server.metric("blobs_removed_total") == 3)
    assert server.ctl_json("blobs", "audit")["blobs"] == 0


def test_the_mail_log_loses_the_entry_for_the_owner_alone(server):
    def subjects():
        return sorted((event["recipient"], event["subject"] or "") for event in server.ctl_json("find-mail")["events"])

    server.use_clock()
    server.restart()
    for user in ALICE, BOB:
        server.deliver(message("secret", fields="Message-ID: <1@example.net>\r\n"), user)
    server.deliver(message("contract"))
    delete(server, "1")
    server.settle().ctl("vault", "purge", ALICE, "--all")
    server.skip_time(3700)
    until(lambda: subjects() == [(ALICE, "contract"), (BOB, "secret")], shows=subjects)
    assert run_task(server.settle(), "erase-purged")["counts"]["messages"] == 0


@pytest.mark.embedded("it reads the index's files")
@pytest.mark.settings({"search.small_account": "0", "search.batch": 1})
def test_the_index_loses_the_words(server):
    def files():
        return b"".join(path.read_bytes() for path in (server.settle().data / "index").rglob("*") if path.is_file())

    server.deliver(message("one", body="xylophone\r\n"))
    server.deliver(message("two", body="quagmire\r\n"))
    with server.settle().imap() as client:
        client.select()
        client.search(None, "FUZZY", "BODY", "xylophone")
    until(lambda: b"ylophone" in files())
    delete(server, "1")
    assert b"ylophone" in files()
    server.ctl("vault", "purge", ALICE, "--all")
    assert b"ylophone" not in files() and b"uagmire" in files()


@pytest.mark.settings({"outbound.enabled": "yes"})
def test_the_mail_log_loses_the_entries_of_sent_mail(server):
    sent = message("secret", fields="Message-ID: <1@example.org>\r\n")
    with server.submission() as client:
        client.sendmail(ALICE, "far@example.net", sent, ["HOLDFOR=3600"])
    with server.imap() as client:
        client.append("INBOX", None, None, sent)
        expunge(client)
    assert "secret" in server.settle().ctl("find-mail").stdout
    server.ctl("vault", "purge", ALICE, "--all")
    run_task(server, "erase-purged")
    assert server.ctl_json("find-mail")["events"] == []
