"""content.deduplicate, with each way in which mail arrives, is kept and is erased."""

import pytest

from support import control, importing
from support.backups import (
    ALICE,
    BOB,
    assert_sound,
    back_up,
    backing_up,
    flip_bit,
    key_file,
    largest_file,
    new_server,
    noise,
    offline,
    with_users,
)
from support.jmap import Jmap
from support.name_server import NameServer
from support.new_server import NewServer
from support.sieve import put_script
from support.tasks import run_task
from support.vault import expunge, fetch_all

ON = {"content.deduplicate": "yes", "content.compression": "zstd"}
MAIL = noise("a large file", 700_000, "sender@example.net")
BODY = MAIL.partition(b"\r\n\r\n")[2]
DAY = 86400


def send(server, mail, recipients):
    with server.smtp() as client:
        assert not client.sendmail("sender@example.net", recipients, mail)


def saved(server):
    return server.ctl_json("status")["deduplicated_bytes"] / len(BODY)


def objects(server):
    """Headers and bodies."""
    server.settle()
    return control.get(server.data, "/v1/blobs")["blobs"]


def copies(server, user, folder="INBOX"):
    with server.imap(user) as client:
        mails = fetch_all(client, folder).values()
    assert all(mail.endswith(BODY) for mail in mails)
    return len(mails)


def purge(server, user):
    with server.imap(user) as client:
        expunge(client)
    server.settle().ctl("vault", "purge", user, "--all")


@pytest.mark.settings(ON)
def test_every_way_in_shares_the_body_within_a_domain(server):
    server.add_domain("example.com")
    server.add_user("carol@example.com")
    with server.submission() as client:
        client.sendmail(ALICE, [BOB], MAIL.replace(b"sender@example.net", ALICE.encode()))
    with server.imap() as client:
        assert client.append("Sent", None, None, MAIL)[0] == "OK"
        assert fetch_all(client, "Sent") == {1: MAIL}
        assert client.fetch("1", "(BODY.PEEK[]<10.5000>)")[1][0][1] == MAIL[10:5010]
        assert client.search(None, "BODY", BODY[:40].decode())[1] == [b"1"]
    send(server, MAIL, [ALICE, "carol@example.com", BOB])
    assert saved(server) == 3 and objects(server) == 5 + 2

    user = Jmap(server, ALICE)
    email = {"blobId": user.upload(b"X-Way: JMAP\r\n" + MAIL)["blobId"], "mailboxIds": {user.mailbox("INBOX"): True}}
    assert user.download(user.call("Email/import", emails={"m": email})["created"]["m"]["blobId"]).endswith(MAIL)
    assert saved(server.restart()) == 4

    put_script(server, 'require ["editheader", "fileinto"]; keep; addheader "A" "b"; fileinto "Trash";\r\n', BOB)
    server.deliver(MAIL, BOB)
    assert saved(server) == 6 and copies(server, BOB, "Trash") == 1
    assert [copies(server, name) for name in (ALICE, BOB, "carol@example.com")] == [2, 3, 1]
    assert_sound(server)


@pytest.mark.settings(ON)
def test_a_migration_shares_between_users(server, tmp_path):
    with with_users(tmp_path / "old", {}) as old:
        for number in range(3):
            send(old, b"X-Number: %d\r\n" % number + MAIL, [ALICE, BOB])
        assert "deduplicated_bytes" not in old.ctl_json("status")
        for user in ALICE, BOB:
            assert importing.run(server, user, old.port("imap"), "--clear", name=user)["state"] == "done"
    assert copies(server, ALICE) == copies(server, BOB) == 3
    assert saved(server) >= 3 and objects(server) == 6 + 6 - saved(server)


def test_a_body_goes_with_its_last_owner_but_not_before_day_nine(tmp_path):
    with with_users(tmp_path / "site", ON | {"content.vault_retention": "30 d"}) as server:
        server.use_clock()
        send(server, MAIL, [ALICE, BOB])
        server.deliver(noise("only hers", 100_000))
        purge(server, ALICE)
        server.skip_time(DAY / 4)
        assert objects(server) == 3
        server.skip_time(8.5 * DAY)
        assert not run_task(server, "tidy")["counts"]["orphaned"] and objects(server) == 3
        server.skip_time(DAY / 2)
        assert objects(server) == 2 and copies(server, BOB) == 1

        server.ctl("user", "remove", BOB)
        server.skip_time(31 * DAY)
        assert objects(server) == 0


def test_nothing_is_joined_while_the_clock_is_in_doubt(tmp_path):
    with with_users(tmp_path / "site", ON | {"tasks.max_clock_jump": "1 d"}) as server:
        server.deliver(MAIL)
        server.settings["tests.clock_ahead"] = "2 d"
        server.restart().deliver(MAIL)
        assert saved(server) == 0
        server.ctl("clock", "accept")
        server.deliver(MAIL)
        assert saved(server) == 1 and copies(server, ALICE) == 3


def test_a_new_key_starts_a_new_body_and_a_restore_keeps_the_sharing(tmp_path):
    keys = key_file(tmp_path / "keys")
    settings = ON | backing_up(tmp_path) | {"content.key_file": keys}
    with with_users(tmp_path / "site", settings) as server:
        server.deliver(MAIL)
        back_up(server)
        server.deliver(MAIL, BOB)
        keys.write_text(key_file(tmp_path / "new", "second").read_text() + keys.read_text())
        send(server.restart(), MAIL, [ALICE, BOB])
        assert saved(server) == 2 and objects(server) == 4 + 2
        back_up(server)

    with new_server(tmp_path / "restored", settings) as server:
        if server.new_stores:
            offline(server, "schema", "create")
        offline(server, "restore")
        assert saved(server.start()) == 2 and objects(server) == 4 + 2 and copies(server, ALICE) == 2
        purge(server, ALICE)
        server.skip_time(10 * DAY)
        assert objects(server) == 2 + 2 and copies(server, BOB) == 2
        assert_sound(server)


def test_a_renamed_key_starts_a_new_body_on_a_server_from_init(tmp_path):
    """A body names its key, so new mail must not depend on a name that is about to be removed."""
    keys = key_file(tmp_path / "keys")
    settings = {"content.deduplicate": "yes", "content.key_file": keys}
    with NameServer() as names, NewServer(tmp_path, names, settings) as server:
        server.init()
        server.start().add_user(ALICE)
        server.add_user(BOB)
        with server.submission() as client:
            client.sendmail(ALICE, [BOB], MAIL.replace(b"sender@example.net", ALICE.encode()))
        with server.imap(tls=True) as client:
            assert client.append("Sent", None, None, MAIL)[0] == "OK"
        assert saved(server.settle()) == 1

        keys.write_text(keys.read_text().replace("first", "second") + keys.read_text())
        with server.restart().imap(tls=True) as client:
            for expected in 1, 2:
                assert client.append("Sent", None, None, MAIL)[0] == "OK"
                assert saved(server) == expected
            assert list(fetch_all(client, "Sent").values()) == [MAIL] * 3


@pytest.mark.embedded("it damages a content file")
def test_a_damaged_body_is_not_joined_and_the_backup_repairs_each_owner(tmp_path):
    with with_users(tmp_path / "site", ON | backing_up(tmp_path)) as server:
        send(server, MAIL, [ALICE, BOB])
        back_up(server)
        flip_bit(largest_file(server.data / "content"))
        server.deliver(MAIL)
        assert saved(server) == 1 and server.metric("content_deduplication_failures_total") == 1
        assert "damaged" in server.ctl("health", check=False).stdout

        for user in ALICE, BOB:
            server.ctl("restore-account", user)
        assert (copies(server, ALICE), copies(server, BOB), saved(server)) == (2, 1, 1)


@pytest.mark.embedded("it damages the store's files")
def test_a_run_that_has_a_body_for_one_owner_restores_it_for_each(tmp_path):
    with with_users(tmp_path / "server", backing_up(tmp_path) | ON) as server:
        send(server, MAIL, [ALICE])
        back_up(server)
        send(server, MAIL, [BOB])
        flip_bit(largest_file(server.data / "content"))
        server.restart().ctl("backup", "run", check=False)

        for user in (BOB, ALICE):
            server.ctl("restore-account", user)
            with server.imap(user) as client:
                [content] = fetch_all(client).values()
            assert content.endswith(BODY)
