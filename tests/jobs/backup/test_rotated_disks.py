"""Disks that take turns at one mount point, and a move to another machine."""

import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from support.advice import finding_with, follow, until_ended
from support.backups import (
    ALICE,
    ONLY_LAST,
    back_up,
    backing_up,
    files_of,
    new_server,
    noise,
    offline,
    refusal_of_run,
    runs,
    verify,
    with_users,
)
from support.bucket import Bucket
from support.copies import COLLECTS, SENDS, await_periods, is_held, queue_mail, validity
from support.findings import findings
from support.on_demand import ROOT
from support.probes import mail, view
from support.server import needs

COPIES_DATA = pytest.mark.embedded("it copies the data directory")


def swap(folder):
    (folder / "away").mkdir(exist_ok=True)
    for old, new in ("backup", "in-hand"), ("away", "backup"), ("in-hand", "away"):
        (folder / old).rename(folder / new)


def use_both_disks(site, folder):
    """The second disk is mounted afterwards."""
    site.deliver(noise("old", 200_000))
    back_up(site)
    swap(folder)
    back_up(site, take_over=True)


def snapshot_of(site, settings=None):
    """Leaves both stopped."""
    site.stop()
    snapshot = new_server(site.folder.parent / "snapshot", site.settings | (settings or {}))
    shutil.copytree(site.data, snapshot.data)
    return snapshot


def test_two_disks_take_turns_without_a_command(tmp_path):
    with with_users(tmp_path / "site", backing_up(tmp_path, **ONLY_LAST)) as site:
        before = validity(site)
        use_both_disks(site, tmp_path)
        for week in range(4):
            swap(tmp_path)
            site.deliver(mail(f"week {week}"))
            assert back_up(site)["written_bytes"] < 50_000 and runs(site) == [2 + week // 2]
            assert verify(site)["messages"] == week + 2
        swap(tmp_path)
        assert validity(site.restart()) == before

        # The mount point without a disk, and a disk that has lost its last run.
        (tmp_path / "backup").rename(tmp_path / "unmounted")
        assert "mount its disk" in refusal_of_run(site)
        (tmp_path / "unmounted").rename(tmp_path / "backup")
        with site.reloaded({"backup.keep_last": 2}):
            back_up(site)
        for manifest in list((tmp_path / "backup").rglob("*00000004.*.complete")):
            manifest.unlink()
        swap(tmp_path)
        back_up(site)
        swap(tmp_path)
        assert "has gone" in refusal_of_run(site)


def test_old_runs_below_the_mount_point_do_not_hide_that_the_disk_is_missing(tmp_path):
    other_disk = next(one for one in ("/dev/shm", "/var/tmp") if Path(one).stat().st_dev != tmp_path.stat().st_dev)
    settings = backing_up(tmp_path)
    with tempfile.TemporaryDirectory(dir=other_disk) as disk, with_users(tmp_path / "site", settings) as site:
        (tmp_path / "away").symlink_to(disk)
        use_both_disks(site, tmp_path)
        swap(tmp_path)
        assert "mount its disk" in refusal_of_run(site)
        swap(tmp_path)
        back_up(site)
        assert runs(site) == [1, 2]


@COPIES_DATA
def test_a_copy_that_owns_the_path_leaves_the_disks_of_the_original_alone(tmp_path):
    with with_users(tmp_path / "site", backing_up(tmp_path, **ONLY_LAST)) as site:
        back_up(site)
        saved = files_of(tmp_path)
        with snapshot_of(site, {"server.name": "staging.example.org"}) as copy:
            swap(tmp_path)
            back_up(copy.start(), take_over=True)
            swap(tmp_path)
            assert "written by another" in refusal_of_run(copy) and files_of(tmp_path) == saved


@COPIES_DATA
def test_a_rollback_is_noticed_on_either_disk_and_the_take_over_keeps_the_own_runs(tmp_path):
    with with_users(tmp_path / "site", backing_up(tmp_path, backup__keep_last=2, backup__keep_daily=0)) as site:
        before = validity(site)
        use_both_disks(site, tmp_path)
        with snapshot_of(site) as snapshot:
            swap(tmp_path)
            back_up(site.start())
            site.stop()

            assert validity(snapshot.start()) > before
            assert "has been renewed already" in finding_with(snapshot, "does not remember run 2")
            follow(snapshot, "does not remember", "store take-over")
            until_ended(snapshot, "does not remember")
            back_up(snapshot)
            assert runs(snapshot) == [2, 3, 4] and verify(snapshot)["messages"] == 1


@COPIES_DATA
def test_a_run_of_a_clone_from_before_the_last_run_on_another_disk_is_no_rollback(tmp_path):
    with with_users(tmp_path / "site", backing_up(tmp_path)) as site:
        before = validity(site)
        use_both_disks(site, tmp_path)
        with snapshot_of(site) as clone:
            back_up(clone.start())
        swap(tmp_path)
        back_up(site.start())

        # Pruning makes the clone's disk the one that was written last, so the site's last run is in another record.
        shutil.copytree(tmp_path / "away", tmp_path / "with-clone")
        for manifest in list((tmp_path / "away").rglob("*00000002.*.complete")):
            manifest.unlink()
        swap(tmp_path)
        site.ctl("backup", "prune")
        site.stop()
        shutil.copytree(tmp_path / "with-clone", tmp_path / "backup", dirs_exist_ok=True)
        assert validity(site.start()) == before and "does not remember run 2" in refusal_of_run(site)


@COPIES_DATA
@pytest.mark.parametrize("evidence", ["run", "token"])
@pytest.mark.parametrize("way", ["online", "offline"])
def test_health_says_whether_uidvalidity_has_been_renewed(tmp_path, evidence, way):
    def leave_evidence():
        return back_up(site) if evidence == "run" else await_periods(bucket)

    with Bucket(tmp_path) as bucket:
        settings = backing_up(tmp_path) if evidence == "run" else bucket.settings | COLLECTS
        with with_users(tmp_path / "site", settings) as site:
            site.ctl("uidvalidity", "renew")  # before the snapshot, so it does not count
            leave_evidence()
            with snapshot_of(site) as snapshot:
                before = validity(site.start())
                leave_evidence()
                site.stop()

                if way == "offline":
                    offline(snapshot, "uidvalidity", "renew", "--offline", snapshot.data)
                    snapshot.start()
                else:
                    # The start finds no evidence, so it renews nothing.
                    bucket.is_down = True
                    (tmp_path / "backup").mkdir(exist_ok=True)
                    swap(tmp_path)
                    snapshot.start()
                    bucket.is_down = False
                    swap(tmp_path)
                    snapshot.ctl("backup", "run", check=False)
                    assert "has not been renewed" in finding_with(snapshot, "does not remember")
                    follow(snapshot, "does not remember", "uidvalidity renew")
                finding_with(snapshot, "has been renewed already")
                assert validity(snapshot) > before and "uidvalidity renew" not in str(findings(snapshot))


@COPIES_DATA
@pytest.mark.ci
@pytest.mark.parametrize("content", ["local", "bucket"])
def test_the_recipe_for_a_move_by_rsync_keeps_uidvalidity(tmp_path, content):
    guide = (ROOT / "docs/guides/copies.md").read_text().split("## Moving to another machine")[1].split("\n## ")[0]
    for_the_test = dict(re.findall(r"`([a-z_]+\.[a-z_]+): ([\w.]+)`", guide))

    def copy_to(new):
        paths = {"/var/lib/holdfast": (old.data, new.data), "/var/backups/holdfast": (tmp_path / "backup", own_backup)}
        copied = re.findall(r"^ +rsync (.*) (\S+)/ new\.example\.org:\2/$", guide, re.M)
        assert {path for _, path in copied} >= paths.keys()
        for options, path in copied:
            if path in paths:
                subprocess.run([needs("rsync"), *options.split(), *(f"{one}/" for one in paths[path])], check=True)

    own_backup = tmp_path / "new-backup"
    with Bucket(tmp_path) as bucket:
        settings = backing_up(tmp_path) | SENDS | (bucket.settings | COLLECTS if content == "bucket" else {})
        moved = settings | {"backup.directory": own_backup, "backup.interval": "1 d"}
        with with_users(tmp_path / "old", settings) as old, new_server(tmp_path / "new", moved | for_the_test) as new:
            old.deliver(mail("first"))
            back_up(old)
            old.stop()
            copy_to(new)
            objects = dict(bucket.objects)
            assert view(new.start(), ALICE).texts == ["first"]
            assert "read-only" in new.ctl("backup", "run", "--take-over", check=False).stderr
            finding_with(new, "counts as a copy")
            new.settle().stop()
            assert bucket.objects == objects

            old.start().deliver(mail("second"))
            queue_mail(old)
            before = validity(old)
            old.stop()
            copy_to(new)
            new.settings = moved
            assert validity(new.start()) == before and view(new, ALICE).texts == ["first", "second"]
            assert not is_held(new) and back_up(new)["run"] == 2 and "take-over" not in str(findings(new))


def test_an_empty_destination_has_advice_for_a_new_disk_and_for_a_test_start(tmp_path):
    with with_users(tmp_path / "site", backing_up(tmp_path)) as site:
        back_up(site)
        swap(tmp_path)
        assert "for a test start on a copy of the data, set backup.read_only" in refusal_of_run(site)
        follow(site, "set backup.read_only instead", "backup run --take-over")
        until_ended(site, "backup")
        assert runs(site) == [1]
