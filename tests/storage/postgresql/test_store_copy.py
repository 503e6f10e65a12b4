"""What can go wrong between `store copy` and `store switch`."""

import itertools
import re
import shutil

import pytest

from support.backups import ALICE, back_up, backing_up, flip_bit, key_file, largest_file, noise, offline, with_users
from support.bucket import Bucket
from support.growing import refusal, store, successor
from support.large_mail import Imap
from support.nodes import Nodes, nodes_over
from support.postgresql import PATIENT_POSTGRESQL
from support.sending import inbox, message

# Refuses the removal of the mark, which is the last step of a switch.
KEEP_MARK = r"ALTER TABLE holdfast.records ADD CONSTRAINT keep CHECK (NOT (is_deleted AND key = '\x7900010000'))"


@pytest.fixture
def database(postgresql):
    with postgresql.keyspace() as name:
        yield name


@pytest.fixture
def old(tmp_path):
    settings = backing_up(tmp_path, rocksdb__change_log_max=300, content__key_file=key_file(tmp_path / "key"))
    with with_users(tmp_path / "site", settings) as server:
        server.deliver(message("first"))
        yield server


@pytest.fixture
def new(old, postgresql, database):
    with successor(old, postgresql.settings(database) | PATIENT_POSTGRESQL) as server:
        yield server


def subjects(server):
    return [mail["Subject"] for mail in inbox(server)]


def test_wrong_settings_are_refused_while_the_server_goes_on(old, new):
    for mistake in {"content.key_file": ""}, {"engine.kind": "rocksdb"}:
        wrong = successor(new, mistake, "wrong")
        assert next(iter(mistake)) in store(old, "switch", wrong.config, check=False).stderr
    assert not old.ctl_json("store", "status")["copying"]


def test_another_site_is_not_erased_although_it_has_no_mail(old, new, postgresql, database, tmp_path):
    with Nodes(tmp_path, postgresql, database) as nodes:
        other = nodes.start(**PATIENT_POSTGRESQL)
        other.ctl("domain", "add", "other.example")
        for name in "one", "two":
            other.add_user(f"{name}@other.example")
        other.stop()
        assert "at most one user" in store(old, "copy", new.config, check=False).stderr
        assert "two@other.example" in other.start().ctl("user", "list").stdout


def test_a_store_of_several_pages_is_copied_whole(old, new):
    """The source reads 256 partitions, or rows of a partition, at once, and sends 2,000 records in a page."""
    numbers = [str(number) for number in range(520)]
    with Imap(old.port("imap"), ALICE) as client:
        client.append([f"Subject: {number}\r\n\r\ntext\r\n".encode() for number in numbers])
    store(old.settle(), "switch", new.config)
    with Imap(new.start().port("imap"), ALICE, "INBOX") as client:
        assert re.findall(r"Subject: (\w+)", client("FETCH 1:* BODY.PEEK[]").decode()) == ["first", *numbers]
    assert not new.repairs()


def test_a_copy_that_has_missed_changes_begins_again(old, new):
    store(old, "copy", new.config)
    store(old, "cancel")
    old.deliver(message("unlogged"))
    assert "begins again" in store(old, "copy", new.config).stderr
    for number in range(60):
        old.deliver(message(f"flood {number}"))
    assert "store-copy-ended" in old.log_text() and not old.ctl_json("store", "status")["pending_changes"]
    assert "begins again" in store(old, "switch", new.config).stderr
    assert len(inbox(new.start())) == 62


@pytest.mark.full
def test_a_copy_that_is_ahead_of_a_rolled_back_source_begins_again(old, new, tmp_path):
    store(old, "copy", new.config)
    old.stop()
    assert "incomplete" in refusal(new)
    shutil.copytree(old.data / "rows", tmp_path / "snapshot")
    old.start().deliver(message("rolled back"))
    store(old, "copy", new.config)
    old.stop()
    shutil.rmtree(old.data / "rows")
    shutil.move(tmp_path / "snapshot", old.data / "rows")
    old.start().deliver(message("second"))
    assert "begins again" in store(old, "switch", new.config).stderr
    assert subjects(new.start()) == ["first", "second"]


def test_neither_store_serves_until_an_interrupted_switch_is_repeated(old, new, postgresql, database):
    store(old, "copy", new.config)
    postgresql.sql(KEEP_MARK, database)
    assert "repeat this command" in store(old, "switch", new.config, check=False).stderr
    assert "retired" in refusal(old) and "incomplete" in refusal(new)
    postgresql.sql("ALTER TABLE holdfast.records DROP CONSTRAINT keep", database)
    store(old, "switch", new.config)
    assert "already switched" in store(old, "switch", new.config).stderr
    store(old, "revive", "--never-served")
    assert "in use" in store(old, "switch", new.config, check=False).stderr
    assert subjects(new.start()) == ["first"]


def test_a_rehearsal_does_not_pass_for_the_finished_switch(old, new, postgresql):
    old.stop()
    with postgresql.keyspace() as name, successor(new, postgresql.settings(name), "rehearsal") as rehearsal:
        offline(rehearsal, "schema", "import", old.data)
        store(old, "switch", new.config)
        refused = store(old, "switch", rehearsal.config, check=False)
        assert refused.returncode and "retired" in refused.stderr


def test_an_unmounted_content_folder_blocks_until_the_loss_is_accepted(old, new, tmp_path):
    old.deliver(noise("a file", 600_000))
    old.stop()
    (old.data / "content").rename(tmp_path / "volume")
    assert "no trace" in store(old, "switch", new.config, check=False).stderr

    old.start().deliver(noise("a file in the mount point", 600_000))
    assert "no trace" in store(old, "switch", new.config, check=False).stderr and old.is_running()

    old.stop()
    store(old, "accept-loss")
    done = store(old, "switch", new.config, check=False)
    assert done.returncode == 1 and "the copy lacks 1 content" in done.stderr and "is retired" in done.stderr


@pytest.mark.full
def test_a_restore_refuses_a_running_node_and_a_final_run_stops_it(old, postgresql, database, tmp_path):
    back_up(old)
    with nodes_over(tmp_path, postgresql, database, **old.settings, health__probe_interval="200 ms") as nodes:
        one, other = nodes.servers
        one.stop()
        assert "is running" in offline(one, "restore", check=False).stderr
        other.stop()
        offline(one, "restore")
        back_up(one.start(), take_over=True)
        other.start()
        offline(one, "backup", "final")
        assert not other.is_running() and "retired" in refusal(other)


def test_a_recreated_database_is_no_failover(old, new, postgresql, tmp_path):
    uidvalidity = old.folders(ALICE)["INBOX"]["uidvalidity"]
    with postgresql.keyspace() as rehearsal, Nodes(tmp_path, postgresql, rehearsal) as nodes:
        second = nodes.start(**old.settings)
        second.stop()
        store(old, "switch", new.config)
        second.settings |= {"postgresql.connection": new.settings["postgresql.connection"]}
        assert second.start().folders(ALICE)["INBOX"]["uidvalidity"] == uidvalidity
        assert "failed-over" not in second.log_text()


# ---- Content stores that fail, lack an object or have other bytes ----

# What the new bucket keeps of an object. The proof reads only an object's start, so these spare that.
SPOILERS = {
    "loses": lambda body: None,
    "cuts": lambda body: body[:-1],
    "changes": lambda body: body[:-1] + bytes([body[-1] ^ 1]),
}
LARGE = 600_000


@pytest.fixture
def bucket(new, tmp_path):
    with Bucket(tmp_path) as made:
        new.settings |= made.settings | {"s3.tries": 1}
        new.write_configuration()
        yield made
        if new.is_running():
            new.stop()


def test_a_switch_repeats_what_the_new_bucket_has_failed_to_keep(old, new, bucket):
    for name in SPOILERS:
        old.deliver(noise(name, LARGE))
    waiting, reads = list(SPOILERS.values()), itertools.count()
    bucket.keeps = lambda _, body: waiting.pop()(body) if len(body) > LARGE / 4 and waiting else body
    bucket.fails = lambda method, key: method == "GET" and key in bucket.content() and not waiting and not next(reads)

    assert "the copy lacks" not in store(old, "switch", new.config).stderr
    assert not waiting and next(reads) and subjects(new.start()) == ["first", *SPOILERS]


@pytest.mark.parametrize("fault", ["loses", "changes"])
def test_no_switch_happens_while_the_new_bucket_spoils_an_object(old, new, bucket, fault):
    old.deliver(noise("large", LARGE))
    bucket.keeps = lambda _, body: SPOILERS[fault](body) if len(body) > LARGE / 4 else body
    refused = store(old, "switch", new.config, check=False)
    assert refused.returncode and {"loses": "NoSuchKey", "changes": "fails its checksum"}[fault] in refused.stderr
    assert subjects(old) == ["first", "large"]


def test_a_switch_names_what_the_old_store_lacks_or_has_damaged(old, new):
    for name in "lost", "damaged":
        old.deliver(noise(name, LARGE))
    old.stop()
    largest_file(old.data / "content").unlink()
    flip_bit(largest_file(old.data / "content"))
    said = store(old, "switch", new.config, check=False).stderr
    assert "the copy lacks 2" in said and "is missing in the old" in said and "is damaged in the old" in said
