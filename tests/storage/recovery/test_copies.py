"""A clone removes nothing that the original needs, and a rollback reuses no UID and sends nothing twice."""

import operator
import shutil

import pytest

from support.backups import (
    ALICE,
    ONLY_LAST,
    back_up,
    backing_up,
    files_of,
    new_server,
    offline,
    refusal_of_run,
    runs,
    start_run,
    verify,
    with_users,
)
from support.bucket import Bucket
from support.copies import COLLECTS, SENDS, await_periods, is_held, purge_inbox, queue_mail, validity
from support.damage import RocksRows
from support.findings import findings, wait_for_finding, wait_until_healthy
from support.jmap import Jmap
from support.patience import until
from support.sending import message
from support.tasks import end_of
from upgrade.frozen import thaw

COPIES_DATA = pytest.mark.embedded("it copies the data directory")
STAGING = {"server.name": "staging.example.org"}


@pytest.fixture
def bucket(tmp_path):
    with Bucket(tmp_path) as bucket:
        yield bucket


def clone_of(original, settings=None):
    """Leaves both stopped."""
    original.stop()
    clone = new_server(original.folder.parent / "clone", original.settings | (settings or {}))
    shutil.copytree(original.data, clone.data)
    return clone


def move_backup(original, name):
    """Leaves the original stopped."""
    original.stop()
    original.settings["backup.directory"] = original.settings["backup.directory"].rename(original.folder.parent / name)


def test_a_lone_store_waits_after_its_start_and_then_removes(tmp_path, bucket):
    with with_users(tmp_path / "original", bucket.settings | COLLECTS | {"tests.token_period": "1 h"}) as original:
        original.deliver(message())
        purge_inbox(original)
        original.settle()
        assert bucket.content() and not bucket.token_count() and not findings(original)

        original.kill()
        del original.settings["tests.token_period"]
        original.start()
        until(lambda: not bucket.content())
        assert bucket.token_count() >= 3

        original.kill()
        bucket.is_down = True
        original.start()
        bucket.is_down = False
        await_periods(bucket)
        wait_until_healthy(original)
        assert "uidvalidity-renewed" not in original.log_text()


@pytest.mark.embedded("only an embedded store has one name")
def test_neither_the_wait_nor_a_pause_fails_an_upload_that_displaces_another(tmp_path, bucket):
    with with_users(
        tmp_path / "original", bucket.settings | {"jmap.upload_quota": "1 KiB", "content.inline_max": 0}
    ) as original:
        for settings in {}, STAGING:
            original.settings |= settings
            user = Jmap(original.restart(), ALICE)
            blobs = [user.upload(bytes([number]) * 1024)["blobId"] for number in range(2)]
            assert [user.try_download(blob).status for blob in blobs] == [404, 200]
        assert len(bucket.content()) == 4


@COPIES_DATA
def test_an_identical_clone_pauses_both_sides_until_one_takes_over(tmp_path, bucket):
    with with_users(
        tmp_path / "original", bucket.settings | COLLECTS | SENDS | backing_up(tmp_path, **ONLY_LAST)
    ) as original:
        original.deliver(message())
        content, before = bucket.content(), validity(original)
        queue_mail(original)
        back_up(original)
        with clone_of(original) as clone:
            original.start()
            await_periods(bucket)
            purge_inbox(clone.start())
            wait_for_finding(clone, "does not remember")
            wait_for_finding(original, "has left a note")
            clone.ctl("store", "take-over")
            wait_for_finding(clone, "has left a note")
            clone.settle()

        purge_inbox(original.restart())
        back_up(original)
        assert content <= bucket.content() and runs(original) == [1, 2]
        assert validity(original) == before and not is_held(original)

        original.ctl("store", "take-over")
        until(lambda: not content & bucket.content())
        back_up(original)
        assert runs(original) == [3] and "take-over" not in str(findings(original))


@COPIES_DATA
def test_a_clone_that_writes_a_run_first_prunes_nothing_of_the_original(tmp_path):
    with with_users(
        tmp_path / "original", backing_up(tmp_path, **ONLY_LAST, backup__max_age="2 s") | {"backup.keep_last": 2}
    ) as original:
        back_up(original)
        before = validity(original)
        with clone_of(original) as clone:
            original.start()
            back_up(clone.start())
            wait_for_finding(original, "does not remember run 2")
            wait_for_finding(clone, "note on run 2")
            back_up(clone)
        assert validity(original.restart()) == before and runs(original) == [1, 2, 3]

        original.ctl("store", "take-over")
        until(lambda: runs(original) == [1, 2, 3, 4] and not list((tmp_path / "backup/runs").glob("note-*")))


@COPIES_DATA
@pytest.mark.parametrize("clone_keeps", [1, 2])
def test_a_clone_is_noticed_before_the_first_run_in_a_moved_backup(tmp_path, clone_keeps):
    with with_users(tmp_path / "original", backing_up(tmp_path, **ONLY_LAST)) as original:
        back_up(original)
        move_backup(original, "moved")
        with clone_of(original, {"backup.keep_last": clone_keeps}) as clone:
            original.start()
            back_up(clone.start())
        assert "does not remember run 2" in refusal_of_run(original)

        # The original prunes its own run from before the move, and leaves the clone's.
        back_up(original, take_over=True)
        assert runs(original) == [2, 3]


@COPIES_DATA
def test_a_clone_whose_run_overlaps_that_of_the_original_is_noticed(tmp_path):
    def begin_second_run(server):
        task = start_run(server, full=True)
        until(lambda: list((tmp_path / "backup/runs").glob(f"*{task}*.plan")), every=0.01)
        return task

    with with_users(tmp_path / "original", backing_up(tmp_path, backup__max_age="2 s", tasks__lease="1 s")) as original:
        for _ in range(30):
            original.deliver(message())
        back_up(original)
        before = validity(original)
        original.settings["tasks.rate"] = 5
        with clone_of(original) as clone:
            tasks = {}
            for server in clone, original:
                tasks[server] = begin_second_run(server.start())
                server.kill()
                del server.settings["tasks.rate"]
            assert end_of(clone.start(), tasks[clone])["state"] == "done"
            assert end_of(original.start(), tasks[original])["state"] == "failed"
            wait_for_finding(original, "does not remember run 2")
            wait_for_finding(clone, "note on run 2")
        assert validity(original) == before

        original.ctl("store", "take-over")
        until(lambda: runs(original) == [1, 2, 3])


@COPIES_DATA
@pytest.mark.parametrize("original_begins", [True, False])
def test_of_two_runs_with_one_number_that_of_the_clone_is_removed(tmp_path, original_begins):
    backup = tmp_path / "backup"
    with with_users(tmp_path / "original", backing_up(tmp_path, backup__keep_last=5)) as original:
        back_up(original)
        with clone_of(original) as clone:
            original.start().deliver(message())
            original.stop()

            # Neither sees the other's run, as when both finish at the same moment.
            shutil.copytree(backup, tmp_path / "before")
            for server in (original, clone) if original_begins else (clone, original):
                shutil.rmtree(backup)
                shutil.copytree(tmp_path / "before", backup)
                back_up(server.start())
                server.stop()
                shutil.copytree(backup, tmp_path / "both", dirs_exist_ok=True)
            shutil.copytree(tmp_path / "both", backup, dirs_exist_ok=True)

        back_up(original.start(), take_over=True)
        assert runs(original) == [1, 2, 2, 3]
        original.ctl("backup", "prune", "--remove", "2")
        assert runs(original) == [1, 2, 3] and verify(original, "--run", "2")["messages"] == 1


@COPIES_DATA
def test_a_renamed_copy_leaves_the_bucket_and_the_backup_alone(tmp_path, bucket):
    with with_users(tmp_path / "original", bucket.settings | COLLECTS | backing_up(tmp_path, **ONLY_LAST)) as original:
        original.deliver(message())
        back_up(original)
        with clone_of(original, STAGING) as copy:
            back_up(original.start())
            saved, content = files_of(tmp_path), bucket.content()
            purge_inbox(copy.start())
            assert "makes no backups" in refusal_of_run(copy) and "store-not-current" in copy.log_text()

            copy.settings["backup.directory"] = tmp_path / "own"
            back_up(copy.restart())
            back_up(copy, take_over=True)
            await_periods(bucket)
            wait_for_finding(copy, "server.name was mail.example.org")
            assert runs(copy) == [2] and files_of(tmp_path) == saved and bucket.content() == content
            assert not findings(original)

            original.stop()
            copy.ctl("store", "take-over")
            until(lambda: not bucket.content())
            wait_until_healthy(copy)


@COPIES_DATA
@pytest.mark.parametrize("days_old", [0, 2])
def test_a_renamed_copy_that_rehearses_the_upgrade_leaves_the_bucket_alone(tmp_path, bucket, days_old):
    with new_server(tmp_path / "original", bucket.settings | COLLECTS) as original:
        thaw(original, "bucket-without-ids", bucket)
        content = bucket.content()
        with new_server(tmp_path / "clone", original.settings | STAGING) as copy:
            thaw(copy, "bucket-without-ids", bucket)
            copy.clock.skip(days_old * 86400)
            purge_inbox(copy.start())
            assert "server.name was mail.example.org" in str(findings(copy))
            copy.settle()
        assert bucket.content() == content and not bucket.token_count()

        wait_until_healthy(original.start())
        assert "uidvalidity-renewed" not in original.log_text()


@COPIES_DATA
def test_a_renamed_copy_holds_the_inherited_mail_until_it_takes_over(tmp_path):
    def held(server):
        by_id = operator.itemgetter("id")
        return [one["state"] == "held" for one in sorted(server.ctl_json("queue", "list")["recipients"], key=by_id)]

    with with_users(tmp_path / "original", SENDS) as original:
        queue_mail(original)
        original.ctl("queue", "hold", "--all")
        queue_mail(original)
        with clone_of(original, STAGING) as copy:
            assert held(original.start()) == [True, False]
            queue_mail(copy.start())
            assert held(copy.restart()) == [True, True, False]
            copy.ctl("queue", "hold", "--all")
            copy.ctl("store", "take-over")
            assert held(copy) == held(copy.restart()) == [True, False, True]


@pytest.mark.embedded("only an embedded store has one name")
def test_inherited_mail_that_the_operator_holds_stays_held_at_the_take_over(tmp_path):
    with with_users(tmp_path / "original", SENDS) as original:
        queue_mail(original)
        with clone_of(original, STAGING) as copy:
            [mail] = copy.start().ctl_json("queue", "list")["recipients"]
            copy.ctl("queue", "hold", "--recipient", mail["recipient"])
            copy.ctl("store", "take-over")
            assert [one["state"] for one in copy.ctl_json("queue", "list")["recipients"]] == ["held"]


@pytest.mark.embedded("only an embedded store has one name")
def test_another_spelling_of_the_name_does_not_make_a_copy(tmp_path):
    with with_users(tmp_path / "original", backing_up(tmp_path, **ONLY_LAST)) as original:
        for name in "MAIL.example.org.", "", "mail.example.org":
            original.settings["server.name"] = name
            back_up(original.restart())
        assert runs(original) == [3]


@COPIES_DATA
@pytest.mark.parametrize("evidence", ["run", "token"])
def test_a_rollback_renews_and_holds_once(tmp_path, bucket, evidence):
    settings = backing_up(tmp_path) if evidence == "run" else bucket.settings | COLLECTS
    with with_users(tmp_path / "original", settings | SENDS) as original:

        def leave_evidence():
            return back_up(original) if evidence == "run" else await_periods(bucket)

        queue_mail(original)
        leave_evidence()
        with clone_of(original) as reverted:
            before = validity(original.start())
            leave_evidence()
            original.stop()

            renewed = validity(reverted.start())
            assert renewed > before and is_held(reverted)
            wait_for_finding(reverted.restart(), "queue release --all")
            reverted.ctl("queue", "release", "--all")
            until(lambda: "on hold" not in str(findings(reverted)))
            assert validity(reverted.restart()) == renewed and not is_held(reverted)

            reverted.ctl("store", "take-over")
            until(lambda: "take-over" not in str(findings(reverted)))
            assert validity(reverted.restart()) == renewed


@COPIES_DATA
def test_a_rollback_to_before_the_first_run_in_a_moved_backup_renews(tmp_path):
    with with_users(tmp_path / "original", backing_up(tmp_path)) as original:
        back_up(original)
        before = validity(original)
        move_backup(original, "moved")
        with clone_of(original) as snapshot:
            back_up(original.start())
            assert validity(original) == before
            original.stop()
            assert validity(snapshot.start()) != before


def test_a_backup_that_was_moved_away_and_back_goes_on(tmp_path):
    with with_users(tmp_path / "original", backing_up(tmp_path, **ONLY_LAST)) as original:
        before = validity(original)
        for name in "away", "backup":
            back_up(original)
            move_backup(original, name)
            original.start()
        back_up(original)
        assert validity(original) == before and runs(original) == [3]


def test_an_older_copy_of_the_backup_is_no_rollback(tmp_path):
    with with_users(tmp_path / "original", backing_up(tmp_path, **ONLY_LAST)) as original:
        before = validity(original)
        back_up(original)
        original.stop()
        older = shutil.copytree(tmp_path / "backup", tmp_path / "older")
        back_up(original.start())
        back_up(original)  # the record now forgets the pruned first run
        original.settings["backup.directory"] = older
        back_up(original.restart())
        assert validity(original) == before and runs(original) == [2]


def test_a_damaged_record_of_a_moved_backup_is_no_rollback(tmp_path):
    with with_users(tmp_path / "original", backing_up(tmp_path, backup__keep_last=5)) as original:
        rows, before = RocksRows(original), validity(original)
        back_up(original)
        move_backup(original, "elsewhere")
        back_up(original.start())
        original.stop()

        [record] = (row for row in rows.dump("backup_state") if row.partition.endswith(b"/elsewhere"))
        rows.put("backup_state", [record._replace(value=record.value[:5], version=record.version + 1)])
        back_up(original.start())
        assert validity(original) == before and runs(original) == [1, 2, 3]


def test_an_offline_renewal_holds_the_queue_whichever_node_starts_first(tmp_path):
    with with_users(tmp_path / "original", SENDS) as original:
        queue_mail(original)
        original.stop()
        offline(original, "uidvalidity", "renew", "--offline", original.data)
        own_data = original.data
        if original.everywhere:
            original.data = original.folder / "other-node"
        assert is_held(original.start())

        original.ctl("queue", "release", "--all")
        original.stop()
        original.data = own_data
        assert not is_held(original.start())
