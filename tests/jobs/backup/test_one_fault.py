"""One damaged thing costs a backup, and the server, only that thing."""

import concurrent.futures
import smtplib

import pytest

from support import control
from support.backups import (
    ALICE,
    BOB,
    back_up,
    backing_up,
    health,
    largest_file,
    new_server,
    noise,
    offline,
    start_run,
    until_health,
    with_users,
)
from support.disks import hung_mount
from support.patience import timed, until
from support.tasks import end_of


def count(server, user=ALICE):
    return server.folders(user)["INBOX"]["messages"]


def ended_runs(server):
    tasks = control.get(server.data, "/v1/tasks")["tasks"]
    return [task for task in tasks if task["kind"] == "backup" and task["state"] in ("done", "failed")]


def test_an_unreadable_file_costs_one_message_for_one_run(tmp_path):
    with with_users(tmp_path / "old", backing_up(tmp_path)) as server:
        for number in range(4):
            server.deliver(noise(f"scan {number}", 600_000))
        path = largest_file(server.data / "content")
        path.rename(tmp_path / "kept")
        path.mkdir()  # root can read any file, but a read of this fails
        task = end_of(server, start_run(server))
        assert task["counts"]["failed"] == 1 and f"content {path.name} cannot be read" in task["findings"][0]
        assert 700_000 < task["counts"]["written_bytes"] < 1_100_000
        path.rmdir()
        (tmp_path / "kept").rename(path)
        assert 200_000 < back_up(server)["written_bytes"] < 400_000
        offline(server, "backup", "verify")


def test_restore_account_names_the_run_from_before_the_loss(tmp_path):
    with with_users(tmp_path / "old", backing_up(tmp_path)) as server:
        server.deliver(noise("lost", 100))
        with server.imap() as client:
            client.create("Clients")
            client.append("Clients", None, None, b"Subject: client\r\n\r\n")
            back_up(server)
            client.delete("Clients")
            client.select()
            client.store("1", "+FLAGS", "\\Deleted")
            client.expunge()
        back_up(server)
        back_up(server)
        for options in ([], ["--folder", "Clients"]):
            done = server.ctl("restore-account", ALICE, *options, check=False)
            assert done.returncode == 1 and "repeat the command with --run 1" in done.stdout + done.stderr
            assert "brings back mail that was deleted since" in done.stdout + done.stderr
        assert server.ctl_json("restore-account", ALICE, "--run", "1")["counts"]["restored"] == 2
        back_up(server)
        assert not server.ctl_json("restore-account", ALICE)["findings"]


@pytest.mark.full
def test_a_hung_mount_blocks_neither_health_nor_a_stop(tmp_path, monkeypatch):
    # The leak check at exit suspends every thread, and would wait for those on the mount.
    monkeypatch.setenv("LSAN_OPTIONS", "detect_leaks=0")
    with with_users(tmp_path / "old", backing_up(tmp_path, backup__max_age="8 s")) as server:
        back_up(server)
        with hung_mount(tmp_path / "backup"), concurrent.futures.ThreadPoolExecutor(8) as pool:
            start_run(server)
            for _ in range(8):
                pool.submit(timed, control.get, server.data, "/v1/backup")
            until_health(server, "does not respond; check its mount")
            server.deliver(noise("meanwhile", 100))
            server.stop()
            server.start().stop()
        back_up(server.start())


def flip_in_tables(server, share):
    server.stop()
    path = max((server.data / "rows").glob("*.sst"), key=lambda path: path.stat().st_size)
    whole = bytearray(path.read_bytes())
    whole[int(len(whole) * share)] ^= 1
    path.write_bytes(whole)


def deliver_across_a_stop(server, text, to):
    """The server stops once if a compaction is the first to find the damage."""
    try:
        server.deliver(text, to=to)
    except (smtplib.SMTPException, OSError):
        assert server.process.wait(60) == 74
        server.start().deliver(text, to=to)


@pytest.mark.parametrize("finder", ["compaction", pytest.param("read", marks=pytest.mark.full)])
def test_a_flipped_bit_starts_a_backup_and_mail_goes_on(tmp_path, finder):
    settings = backing_up(tmp_path)
    with with_users(tmp_path / "old", settings) as server:
        for number in range(100):
            server.deliver(noise(f"old {number}", 100))
        back_up(server)
        flip_in_tables(server, 0.5)
        server.start()
        server.deliver(noise("before", 100), to=BOB)
        server.ctl(*(["compact"] if finder == "compaction" else ["check"]), check=False)
        deliver_across_a_stop(server, noise("after", 100), BOB)
        until_health(server, "a file of the embedded store is damaged")
        until(lambda: len(ended_runs(server)) == 2)
        server.restart()
        assert "stored data is damaged" in server.ctl("compact", check=False).stderr
        server.deliver(noise("last", 100), to=BOB)
        assert "a file of the embedded store is damaged" in health(server)
        end_of(server, start_run(server))
    with new_server(tmp_path / "new", settings) as new:
        offline(new, "restore", check=False)
        assert (count(new.start()), count(new, BOB)) == (100, 3)
        assert "is damaged" not in health(new)
