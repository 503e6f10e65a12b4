"""Work that can wait leaves the disk's last space to the mail."""

import shutil

import pytest

from storage.recovery.test_disk_space import MIB, SMALL, fill_to, is_accepted
from support import control
from support.backups import (
    ALICE,
    back_up,
    backing_up,
    files_of,
    noise,
    refusal_of_run,
    runs,
    start_run,
    until_health,
    with_users,
)
from support.disks import small_disk
from support.everything import ok
from support.patience import until
from support.sending import message
from support.tasks import end_of


@pytest.mark.embedded("it fills the store's disk")
def test_a_backup_beside_the_data_never_stops_the_mail(tmp_path):
    with (
        small_disk(tmp_path / "disk", 200) as disk,
        with_users(disk / "server", backing_up(disk, backup__pack_size="256 KiB") | SMALL) as server,
    ):
        server.log = tmp_path / "log"
        back_up(server.restart())
        until(lambda: control.get(server.data, "/v1/overview")["backup_on_data_disk"])
        saved = files_of(disk)
        # 64 MiB are kept for mail. The run needs 18, so it begins and cannot finish, however the free space drifts.
        for number in range(16):
            server.deliver(noise(str(number), 2 * MIB))
        fill_to(disk, 71 * MIB)
        assert "not enough disk space" in refusal_of_run(server) and files_of(disk) == saved
        until_health(server, "the last run failed")
        assert "not enough disk space" in server.ctl("backup", disk / "checkpoint", check=False).stderr
        assert shutil.disk_usage(disk).free > 65 * MIB

        (disk / "ballast").unlink()
        fill_to(disk, 40 * MIB)
        assert is_accepted(server, message("still welcome"))
        assert "not enough disk space" in server.ctl("restore-account", ALICE, check=False).stdout
        imported = {"mailbox": "INBOX", "content": "U3ViamVjdDogeA0KDQo="}
        assert control.request(server.data, "POST", f"/v1/users/{ALICE}/messages", imported)[0] == 507

        (disk / "ballast").unlink()
        for _ in range(3):
            back_up(server, full=True)
        until_health(server, "backup", has=False)
        saved = files_of(disk)
        server.settings |= {"tasks.rate": 1}
        server.reload()
        task = start_run(server)
        until(lambda: list(disk.glob("backup/runs/00000005*plan")))
        fill_to(disk, 10 * MIB)
        until(lambda: not is_accepted(server, message("full")))
        server.ctl("task", "cancel", task)
        assert end_of(server, task)["state"] == "cancelled" and files_of(disk) == saved
        server.settings |= {"tasks.rate": 0}
        server.reload()
        server.ctl("backup", "prune", "--remove", "2")
        until(lambda: is_accepted(server, message("room again")))

        (disk / "ballast").unlink()
        fill_to(disk, 64 << 10)
        until(lambda: not is_accepted(server, message("full")))
        server.ctl("backup", "prune", "--remove", "3", check=False)
        assert runs(server) == [4]


@pytest.mark.full
def test_a_run_that_fills_its_own_disk_fails_and_leaves_nothing(tmp_path):
    with (
        small_disk(tmp_path / "disk", 2) as disk,
        with_users(tmp_path / "server", backing_up(disk, backup__pack_size=4096)) as server,
    ):
        back_up(server)
        saved = files_of(disk)
        for number in range(5):
            server.deliver(noise(str(number), MIB))
        assert "No space left" in refusal_of_run(server) and files_of(disk) == saved


@pytest.mark.full
@pytest.mark.embedded("it fills the store's disk")
def test_indexing_waits_for_room_and_search_goes_on(tmp_path):
    settings = {"rocksdb.write_buffer": "2 MiB"}
    with small_disk(tmp_path / "disk", 90) as disk, with_users(disk / "server", settings) as server:
        fill_to(disk, 40 * MIB)
        server.deliver(message("pears"))
        client = server.imap()
        ok(client.select())
        assert ok(client.search(None, "TEXT", "pears")) == [b"1"]
        until(lambda: "not enough disk space" in server.log_text())
        assert not server.metric("index_places_total")
        (disk / "ballast").unlink()
        until(lambda: ok(client.search(None, "TEXT", "pears")) and server.metric("index_places_total"))
