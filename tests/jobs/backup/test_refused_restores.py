"""A restore that would leave unreadable mail, or other mail than was asked for, is refused."""

import signal
import subprocess

import pytest

from support.backups import ALICE, back_up, backing_up, key_file, new_server, noise, offline, with_users
from support.bucket import Bucket
from support.growing import refusal
from support.sending import inbox
from support.server import HOLDFASTCTL


def refusal_of_restore(server, *arguments):
    done = offline(server, "restore", *arguments, check=False)
    assert done.returncode
    return done.stderr


def test_it_requires_the_key_of_the_content_but_no_compression_setting(tmp_path):
    settings = backing_up(tmp_path, content__compression="zstd", backup__key_file=key_file(tmp_path / "own", "own"))
    settings["content.key_file"] = key_file(tmp_path / "key")
    with with_users(tmp_path / "old", settings) as old:
        old.deliver(noise("first", 9000))
        back_up(old)

    with new_server(tmp_path / "new", settings | {"content.key_file": ""}) as new:
        assert "content is encrypted" in refusal_of_restore(new)
        new.settings |= settings | {"content.compression": "none"}
        offline(new, "restore")
        assert [mail["Subject"] for mail in inbox(new.start())] == ["first"]


def test_compressed_content_is_restored_without_its_setting(tmp_path):
    with with_users(tmp_path / "old", backing_up(tmp_path, content__compression="zstd")) as old:
        old.deliver(noise("first", 9000))
        back_up(old)

    with new_server(tmp_path / "new", backing_up(tmp_path, content__compression="none")) as new:
        offline(new, "restore")
        assert [mail["Subject"] for mail in inbox(new.start())] == ["first"]


@pytest.mark.embedded("it has a content store of its own")
def test_only_the_same_run_finishes_an_interrupted_restore(tmp_path):
    with with_users(tmp_path / "old", backing_up(tmp_path)) as old:
        for subject in "first", "second":
            old.deliver(noise(subject, 600_000))
            back_up(old)

    with Bucket(tmp_path) as bucket, new_server(tmp_path / "new", backing_up(tmp_path) | bucket.settings) as new:

        def kill_at_a_message(key, body):
            if len(body) > 99_999:
                restore.kill()
            return body

        bucket.keeps = kill_at_a_message
        new.write_configuration()
        restore = subprocess.Popen([HOLDFASTCTL, "--data", new.data, "--config", new.config, "restore", "--run", "1"])
        assert restore.wait() == -signal.SIGKILL
        bucket.heal()

        assert "incomplete restore of run 1" in refusal_of_restore(new, "--run", "2")
        assert "a restore into this store is incomplete" in refusal(new)
        offline(new, "restore", "--run", "1")
        assert [mail["Subject"] for mail in inbox(new.start())] == ["first"]


def test_no_other_run_or_user_stands_in_for_the_chosen_one(tmp_path):
    with with_users(tmp_path / "old", backing_up(tmp_path)) as old:
        for subject in "first", "second":
            old.deliver(noise(subject, 9000))
            back_up(old)
        before = old.folders(ALICE).keys()
        done = old.ctl("restore-account", ALICE, "--to", "typo@example.org", "--into", "Back", check=False)
        assert done.returncode and "no user typo@" in done.stdout + done.stderr and old.folders(ALICE).keys() == before

    first, second = sorted((tmp_path / "backup/manifests").iterdir())
    for path in (tmp_path / "backup").rglob(f"*{second.name}"):
        path.write_bytes(first.read_bytes())
    with new_server(tmp_path / "new", backing_up(tmp_path)) as new:
        assert "has no run 3" in refusal_of_restore(new, "--run", "3")
        assert "not the manifest of that run" in refusal_of_restore(new, "--run", "2")
