"""A server never destroys a backup, and says when it can no longer add to it."""

import hashlib
import shutil

from jobs.backup import reader
from support.backups import (
    ALICE,
    BOB,
    ONLY_LAST,
    back_up,
    backing_up,
    files_of,
    flip_bit,
    health,
    key_file,
    new_server,
    offline,
    refusal_of_run,
    restored,
    runs,
    until_health,
    verify,
    with_users,
)
from support.patience import until
from support.sending import message
from support.tasks import end_of
from support.vault import expunge, listed
from upgrade.frozen import thaw


def test_a_rebuilt_server_with_a_new_key_leaves_the_backup_alone(tmp_path):
    settings = backing_up(tmp_path, **ONLY_LAST)
    with with_users(tmp_path / "old", settings | {"backup.key_file": key_file(tmp_path / "old.key")}) as old:
        old.deliver(message("contract"))
        back_up(old)
    saved = files_of(tmp_path)
    with with_users(tmp_path / "new", settings | {"backup.key_file": key_file(tmp_path / "new.key")}) as new:
        until_health(new, "correct backup.key_file")
        assert "run 1 cannot be read" in refusal_of_run(new)
        assert new.ctl("backup", "prune", check=False).returncode == 1 and files_of(tmp_path) == saved
        back_up(new, take_over=True)
        back_up(new)
        assert runs(new) == [1, 3] and files_of(tmp_path).items() > saved.items()
        until_health(new, "backup prune --remove 1")
        new.ctl("backup", "prune", "--remove", "1")
        assert not saved.keys() & files_of(tmp_path).keys() and verify(new)["run"] == 3
        until_health(new, "backup", has=False)


def raise_format(path):
    sealed = path.read_bytes()
    *start, size, _, chunk = reader.HEADER.unpack_from(sealed)
    frame = sealed[reader.HEADER.size + 4 :]
    plain = bytearray(frame if len(frame) == size else reader.decompress(frame, size))
    assert plain[0] == reader.RUN
    plain[4 if plain[1] & 128 else 3] += 1
    header = reader.HEADER.pack(*start, size, hashlib.sha256(plain).digest(), chunk)
    path.write_bytes(header + size.to_bytes(4, "big") + plain)


def test_health_does_not_advise_removing_the_run_of_a_newer_release(tmp_path):
    with with_users(tmp_path / "server", backing_up(tmp_path, **ONLY_LAST)) as server:
        back_up(server)
        [manifest] = (tmp_path / "backup/manifests").iterdir()
        for path in tmp_path.glob(f"backup/*/*{manifest.name}"):
            raise_format(path)
        back_up(server, take_over=True, full=True)
        until_health(server, "run 1 is from a newer release")
        assert "--remove" not in health(server) and manifest.exists()


def test_a_copy_of_the_server_and_an_unmounted_disk_stop_the_runs(tmp_path):
    settings = backing_up(tmp_path, **ONLY_LAST)
    with with_users(tmp_path / "live", settings) as live, new_server(tmp_path / "copy", settings) as copy:
        back_up(live)
        live.stop()
        shutil.copytree(live.data, copy.data)
        back_up(live.start())
        assert "does not remember run 2" in refusal_of_run(copy.start())
        until_health(copy, "store take-over")
        until(lambda: list((tmp_path / "backup/runs").glob("note-*")))
        copy.stop()
        back_up(live, take_over=True)

        (tmp_path / "backup").rename(tmp_path / "unmounted")
        assert "has gone" in refusal_of_run(live) and not (tmp_path / "backup").exists()
        until_health(live, "mount its disk")
        (tmp_path / "unmounted").rename(tmp_path / "backup")
        assert back_up(live)["run"] == 4
        until_health(live, "backup", has=False)

        shutil.rmtree(tmp_path / "backup")
        assert back_up(live, take_over=True)["run"] == 1


def test_a_drill_touches_nothing_and_a_take_over_keeps_newer_runs(tmp_path):
    with with_users(tmp_path / "live", backing_up(tmp_path)) as live:
        for subject in ("one", "two", "three"):
            live.deliver(message(subject))
            back_up(live)
        saved = files_of(tmp_path)
        settings = backing_up(tmp_path, **ONLY_LAST, backup__read_only="yes")
        with restored(tmp_path / "drill", settings, "--run", "2") as drill:
            assert verify(drill)["messages"] == 3
            assert "read-only" in drill.ctl("backup", "run", "--take-over", check=False).stderr
            assert files_of(tmp_path) == saved

            drill.settings["backup.read_only"] = "no"
            back_up(drill.restart(), take_over=True)
            assert runs(drill) == [3, 4] and "run 4 was written by another" in refusal_of_run(live)
            until_health(live, "no runs are made")

            # Under another name, the destination is adopted from its newest manifest.
            drill.settings["backup.directory"] = (tmp_path / "backup").rename(tmp_path / "moved")
            back_up(drill.restart())
            assert runs(drill) == [3, 5] and verify(drill, "--run", "3")["messages"] == 3
            assert drill.ctl("backup", "prune", "--remove", "5", check=False).returncode == 1
            drill.ctl("backup", "prune", "--remove", "3")
            assert runs(drill) == [5] and verify(drill)["messages"] == 2


def test_runs_from_before_feature_level_3_are_adopted(bare_server, tmp_path):
    thaw(bare_server, "level-2")
    bare_server.settings |= backing_up(tmp_path, **ONLY_LAST, content__key_file=tmp_path / "keys")
    bare_server.settings["content.accept_plain"] = "yes"
    back_up(bare_server.start())
    bare_server.skip_time(31 * 86400)  # until then, run 1 is the way back to the former release
    bare_server.ctl("clock", "accept")
    bare_server.ctl("backup", "prune")
    assert runs(bare_server) == [2]


def test_what_has_no_readable_manifest_is_not_pruned(tmp_path):
    settings = backing_up(tmp_path, **ONLY_LAST)
    with with_users(tmp_path / "server", settings) as server:
        server.deliver(message("contract"))
        back_up(server)
        for path in (tmp_path / "backup").rglob("*.complete"):
            flip_bit(path)
        saved = files_of(tmp_path)
        assert "--run" in offline(server, "backup", "verify", check=False).stderr
        assert back_up(server)["messages"] == 1 and files_of(tmp_path).items() > saved.items()
        until_health(server, "run 1 cannot be read")
    for path in list((tmp_path / "backup").rglob("*.complete")):
        path.unlink()
    with with_users(tmp_path / "other", settings) as other:
        assert "has packs but no run" in refusal_of_run(other)


def test_pruning_leaves_the_packs_of_a_later_run(tmp_path):
    """Another node may have begun one while this node was stalled."""
    with with_users(tmp_path / "server", backing_up(tmp_path)) as server:
        back_up(server)
        unused, later = (tmp_path / f"backup/packs/{run:08}-0000099999" for run in (1, 3))
        for pack in (unused, later):
            pack.write_bytes(b"pack")
        assert back_up(server)["run"] == 2
        assert later.exists() and not unused.exists()


def test_a_clock_that_was_a_year_ahead_costs_nothing(tmp_path):
    settings = backing_up(tmp_path, **ONLY_LAST, content__vault_retention="30 d", content__reclaim_interval="100 ms")
    with with_users(tmp_path / "server", settings) as server:
        server.deliver(message("deleted"), to=BOB)
        with server.imap(BOB) as client:
            expunge(client)
        back_up(server)
        server.settings["tests.clock_ahead"] = "365 d"
        until_health(server.restart(), "clock accept")
        server.deliver(message("newsletter"))
        back_up(server)
        assert runs(server) == [1, 2] and end_of(server, server.ctl_json("task", "submit", "retention")["id"])["error"]

        server.settings |= {"tests.clock_ahead": "0", "backup.interval": "1 d"}
        server.restart()
        until(lambda: runs(server) == [3])
        until_health(server, "backup", has=False)
        assert "clock" not in health(server) and len(listed(server, account=BOB)) == 1
        assert any(b"deleted" in content for content in reader.Backup(tmp_path / "backup").all_content())
        expunge(server.imap())
        refused = server.ctl("undo", ALICE, "--since", "0s", check=False)
        assert refused.returncode and "dated in the future" in refused.stdout + refused.stderr

        with server.reloaded({"tests.clock_ahead": "200 d"}):
            until_health(server, "clock accept")
            server.ctl("clock", "accept")
            until(lambda: server.metric("reclaimed_blobs_total"))
