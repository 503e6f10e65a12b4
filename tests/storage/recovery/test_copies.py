"""A clone removes nothing that the site needs, and a rollback reuses no UID and sends nothing twice."""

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
from support.clock import Clock
from support.copies import COLLECTS, SENDS, await_periods, is_held, purge_inbox, queue_mail, validity
from support.damage import RocksRows
from support.findings import findings, wait_for_finding, wait_until_healthy
from support.jmap import Jmap
from support.patience import until
from support.sending import message
from support.tasks import end_of

COPIES_DATA = pytest.mark.embedded("it copies the data directory")
STAGING = {"server.name": "staging.example.org"}


@pytest.fixture
def bucket(tmp_path):
    with Bucket(tmp_path) as bucket:
        yield bucket


def clone_of(site, settings=None):
    """Leaves both stopped."""
    site.stop()
    clone = new_server(site.folder.parent / "clone", site.settings | (settings or {}))
    shutil.copytree(site.data, clone.data)
    return clone


def move_backup(site, name):
    """Leaves the site stopped."""
    site.stop()
    site.settings["backup.directory"] = site.settings["backup.directory"].rename(site.folder.parent / name)


def test_a_lone_store_waits_after_its_start_and_then_removes(tmp_path, bucket):
    with with_users(tmp_path / "site", bucket.settings | COLLECTS | {"tests.token_period": "1 h"}) as site:
        site.deliver(message())
        purge_inbox(site)
        site.settle()
        assert bucket.content() and not bucket.token_count() and not findings(site)

        site.kill()
        del site.settings["tests.token_period"]
        site.start()
        until(lambda: not bucket.content())
        assert bucket.token_count() >= 3

        site.kill()
        bucket.is_down = True
        site.start()
        bucket.is_down = False
        await_periods(bucket)
        wait_until_healthy(site)
        assert "uidvalidity-renewed" not in site.log_text()


@pytest.mark.embedded("only an embedded store has one name")
def test_neither_the_wait_nor_a_pause_fails_an_upload_that_displaces_another(tmp_path, bucket):
    with with_users(
        tmp_path / "site", bucket.settings | {"jmap.upload_quota": "1 KiB", "content.inline_max": 0}
    ) as site:
        for settings in {}, STAGING:
            site.settings |= settings
            user = Jmap(site.restart(), ALICE)
            blobs = [user.upload(bytes([number]) * 1024)["blobId"] for number in range(2)]
            assert [user.try_download(blob).status for blob in blobs] == [404, 200]
        assert len(bucket.content()) == 4


@COPIES_DATA
def test_an_identical_clone_pauses_both_sides_until_one_takes_over(tmp_path, bucket):
    with with_users(tmp_path / "site", bucket.settings | COLLECTS | SENDS | backing_up(tmp_path, **ONLY_LAST)) as site:
        site.deliver(message())
        content, before = bucket.content(), validity(site)
        queue_mail(site)
        back_up(site)
        with clone_of(site) as clone:
            site.start()
            await_periods(bucket)
            purge_inbox(clone.start())
            wait_for_finding(clone, "does not remember")
            wait_for_finding(site, "has left a note")
            clone.ctl("store", "take-over")
            wait_for_finding(clone, "has left a note")
            clone.settle()

        purge_inbox(site.restart())
        back_up(site)
        assert content <= bucket.content() and runs(site) == [1, 2]
        assert validity(site) == before and not is_held(site)

        site.ctl("store", "take-over")
        until(lambda: not content & bucket.content())
        back_up(site)
        assert runs(site) == [3] and "take-over" not in str(findings(site))


@COPIES_DATA
def test_a_clone_that_writes_a_run_first_prunes_nothing_of_the_original(tmp_path):
    with with_users(
        tmp_path / "site", backing_up(tmp_path, **ONLY_LAST, backup__max_age="2 s") | {"backup.keep_last": 2}
    ) as site:
        back_up(site)
        before = validity(site)
        with clone_of(site) as clone:
            site.start()
            back_up(clone.start())
            wait_for_finding(site, "does not remember run 2")
            wait_for_finding(clone, "note on run 2")
            back_up(clone)
        assert validity(site.restart()) == before and runs(site) == [1, 2, 3]

        site.ctl("store", "take-over")
        until(lambda: runs(site) == [1, 2, 3, 4] and not list((tmp_path / "backup/runs").glob("note-*")))


@COPIES_DATA
@pytest.mark.parametrize("clone_keeps", [1, 2])
def test_a_clone_is_noticed_before_the_first_run_in_a_moved_backup(tmp_path, clone_keeps):
    with with_users(tmp_path / "site", backing_up(tmp_path, **ONLY_LAST)) as site:
        back_up(site)
        move_backup(site, "moved")
        with clone_of(site, {"backup.keep_last": clone_keeps}) as clone:
            site.start()
            back_up(clone.start())
        assert "does not remember run 2" in refusal_of_run(site)

        # The site prunes its own run from before the move, and leaves the clone's.
        back_up(site, take_over=True)
        assert runs(site) == [2, 3]


@COPIES_DATA
def test_a_clone_whose_run_overlaps_that_of_the_original_is_noticed(tmp_path):
    def begin_second_run(server):
        task = start_run(server, full=True)
        until(lambda: list((tmp_path / "backup/runs").glob(f"*{task}*.plan")), every=0.01)
        return task

    with with_users(tmp_path / "site", backing_up(tmp_path, backup__max_age="2 s", tasks__lease="1 s")) as site:
        for _ in range(30):
            site.deliver(message())
        back_up(site)
        before = validity(site)
        site.settings["tasks.rate"] = 5
        with clone_of(site) as clone:
            tasks = {}
            for server in clone, site:
                tasks[server] = begin_second_run(server.start())
                server.kill()
                del server.settings["tasks.rate"]
            assert end_of(clone.start(), tasks[clone])["state"] == "done"
            assert end_of(site.start(), tasks[site])["state"] == "failed"
            wait_for_finding(site, "does not remember run 2")
            wait_for_finding(clone, "note on run 2")
        assert validity(site) == before

        site.ctl("store", "take-over")
        until(lambda: runs(site) == [1, 2, 3])


@COPIES_DATA
@pytest.mark.parametrize("site_begins", [True, False])
def test_of_two_runs_with_one_number_that_of_the_clone_is_removed(tmp_path, site_begins):
    backup = tmp_path / "backup"
    with with_users(tmp_path / "site", backing_up(tmp_path, backup__keep_last=5)) as site:
        back_up(site)
        with clone_of(site) as clone:
            site.start().deliver(message())
            site.stop()

            # Neither sees the other's run, as when both finish at the same moment.
            shutil.copytree(backup, tmp_path / "before")
            for server in (site, clone) if site_begins else (clone, site):
                shutil.rmtree(backup)
                shutil.copytree(tmp_path / "before", backup)
                back_up(server.start())
                server.stop()
                shutil.copytree(backup, tmp_path / "both", dirs_exist_ok=True)
            shutil.copytree(tmp_path / "both", backup, dirs_exist_ok=True)

        back_up(site.start(), take_over=True)
        assert runs(site) == [1, 2, 2, 3]
        site.ctl("backup", "prune", "--remove", "2")
        assert runs(site) == [1, 2, 3] and verify(site, "--run", "2")["messages"] == 1


@COPIES_DATA
def test_a_renamed_copy_leaves_the_bucket_and_the_backup_alone(tmp_path, bucket):
    with with_users(tmp_path / "site", bucket.settings | COLLECTS | backing_up(tmp_path, **ONLY_LAST)) as site:
        site.deliver(message())
        back_up(site)
        with clone_of(site, STAGING) as copy:
            back_up(site.start())
            saved, content = files_of(tmp_path), bucket.content()
            purge_inbox(copy.start())
            assert "makes no backups" in refusal_of_run(copy) and "store-not-current" in copy.log_text()

            copy.settings["backup.directory"] = tmp_path / "own"
            back_up(copy.restart())
            back_up(copy, take_over=True)
            await_periods(bucket)
            wait_for_finding(copy, "server.name was mail.example.org")
            assert runs(copy) == [2] and files_of(tmp_path) == saved and bucket.content() == content
            assert not findings(site)

            site.stop()
            copy.ctl("store", "take-over")
            until(lambda: not bucket.content())
            wait_until_healthy(copy)


@COPIES_DATA
@pytest.mark.parametrize("days_old", [0, 2])
def test_a_renamed_copy_that_rehearses_the_upgrade_leaves_the_bucket_alone(tmp_path, bucket, days_old):
    with with_users(tmp_path / "site", bucket.settings | COLLECTS | {"tests.feature_level": 6}) as site:
        site.deliver(message())
        site.ctl("check")
        content = bucket.content()
        del site.settings["tests.feature_level"]
        with clone_of(site, STAGING) as copy:
            copy.clock = Clock(tmp_path)
            copy.clock.skip(days_old * 86400)
            purge_inbox(copy.start())
            assert "server.name was mail.example.org" in str(findings(copy))
            copy.settle()
        assert bucket.content() == content and not bucket.token_count()

        wait_until_healthy(site.start())
        assert "uidvalidity-renewed" not in site.log_text()


@pytest.mark.embedded("only an embedded store has one name")
def test_below_level_7_a_new_name_only_pauses_pruning(tmp_path):
    with with_users(tmp_path / "site", backing_up(tmp_path, **ONLY_LAST) | {"compatibility_level": 6}) as site:
        for name in "MAIL.example.org.", "", "mail.example.org":
            site.settings["server.name"] = name
            back_up(site.restart())
        assert runs(site) == [3]

        site.settings |= STAGING
        back_up(site.restart())
        assert runs(site) == [3, 4]
        wait_for_finding(site, "may be a copy")


@COPIES_DATA
@pytest.mark.parametrize("evidence", ["run", "token"])
def test_a_rollback_renews_and_holds_once(tmp_path, bucket, evidence):
    settings = backing_up(tmp_path) if evidence == "run" else bucket.settings | COLLECTS
    with with_users(tmp_path / "site", settings | SENDS) as site:

        def leave_evidence():
            return back_up(site) if evidence == "run" else await_periods(bucket)

        queue_mail(site)
        leave_evidence()
        with clone_of(site) as reverted:
            before = validity(site.start())
            leave_evidence()
            site.stop()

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
    with with_users(tmp_path / "site", backing_up(tmp_path)) as site:
        back_up(site)
        before = validity(site)
        move_backup(site, "moved")
        with clone_of(site) as snapshot:
            back_up(site.start())
            assert validity(site) == before
            site.stop()
            assert validity(snapshot.start()) != before


def test_a_backup_that_was_moved_away_and_back_goes_on(tmp_path):
    with with_users(tmp_path / "site", backing_up(tmp_path, **ONLY_LAST)) as site:
        before = validity(site)
        for name in "away", "backup":
            back_up(site)
            move_backup(site, name)
            site.start()
        back_up(site)
        assert validity(site) == before and runs(site) == [3]


def test_an_older_copy_of_the_backup_is_no_rollback(tmp_path):
    with with_users(tmp_path / "site", backing_up(tmp_path, **ONLY_LAST)) as site:
        before = validity(site)
        back_up(site)
        site.stop()
        older = shutil.copytree(tmp_path / "backup", tmp_path / "older")
        back_up(site.start())
        back_up(site)  # the record now forgets the pruned first run
        site.settings["backup.directory"] = older
        back_up(site.restart())
        assert validity(site) == before and runs(site) == [2]


def test_a_damaged_record_of_a_moved_backup_is_no_rollback(tmp_path):
    with with_users(tmp_path / "site", backing_up(tmp_path, backup__keep_last=5)) as site:
        rows, before = RocksRows(site), validity(site)
        back_up(site)
        move_backup(site, "elsewhere")
        back_up(site.start())
        site.stop()

        [record] = (row for row in rows.dump("backup_state") if row.partition.endswith(b"/elsewhere"))
        rows.put("backup_state", [record._replace(value=record.value[:5], version=record.version + 1)])
        back_up(site.start())
        assert validity(site) == before and runs(site) == [1, 2, 3]


def test_an_offline_renewal_holds_the_queue_whichever_node_starts_first(tmp_path):
    with with_users(tmp_path / "site", SENDS) as site:
        queue_mail(site)
        site.stop()
        offline(site, "uidvalidity", "renew", "--offline", site.data)
        own_data = site.data
        if site.everywhere:
            site.data = site.folder / "other-node"
        assert is_held(site.start())

        site.ctl("queue", "release", "--all")
        site.stop()
        site.data = own_data
        assert not is_held(site.start())
