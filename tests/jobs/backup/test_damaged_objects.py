"""Damage at the destination: runs mend it, and a restore saves all the rest."""

import concurrent.futures
import os
import re
import shutil

import pytest

from support import control
from support.backups import (
    ALICE,
    BOB,
    ONLY_LAST,
    back_up,
    backing_up,
    files_of,
    flip_bit,
    key_file,
    largest_file,
    new_server,
    noise,
    offline,
    start_run,
    until_health,
    verify,
    with_users,
)
from support.everything import ok
from support.patience import until
from support.sending import message
from support.tasks import end_of

SCRIPT = "keep;\r\n"


def truncate(path):
    os.truncate(path, path.stat().st_size // 2)


def make_unreadable(path):
    path.unlink()
    path.mkdir()


def readable_subjects(server, user):
    subjects = set()
    with server.imap(user) as client:
        for number in range(int(ok(client.select())[0])):
            status, data = client.fetch(str(number + 1), "BODY.PEEK[]")
            if status == "OK":
                subjects.add(re.search(rb"Subject: (\w+)", data[0][1])[1].decode())
    return subjects


@pytest.mark.parametrize("shift", [0, *(pytest.param(shift, marks=pytest.mark.full) for shift in (1, 2, 3))])
@pytest.mark.embedded("it needs over 15 keyspaces at once", also="postgresql")
def test_one_damaged_object_costs_at_most_its_messages(tmp_path, shift):
    mail_of_pack = {}
    with with_users(tmp_path / "old", backing_up(tmp_path, **ONLY_LAST)) as old:
        (tmp_path / "script").write_text(SCRIPT)
        old.ctl("sieve", "put", ALICE, "mine", tmp_path / "script", "--activate")
        for subject, user, size in (("one", ALICE, 20_000), ("two", BOB, 30_000)):
            old.deliver(noise(subject, size), to=user)
            back_up(old)
            mail_of_pack[largest_file(tmp_path / "backup")] = {subject}

    def restore_without(number, path):
        folder = tmp_path / str(number)
        shutil.copytree(tmp_path / "backup", folder / "backup")
        damage = (flip_bit, truncate, os.unlink, make_unreadable)[(number + shift) % 4]
        damage(folder / path.relative_to(tmp_path))
        lost = mail_of_pack.get(path, set())
        with servers[number] as new:
            done = offline(new, "restore", check=False)
            assert done.returncode == bool(lost) == ("lacks INBOX, UID 1" in done.stderr), (path, done.stderr)
            # The flipped bit may be in a chunk that the run no longer uses.
            assert path.name in done.stderr or path.suffix == ".plan" or damage is flip_bit, (path, done.stderr)
            new.start()
            assert readable_subjects(new, ALICE) | readable_subjects(new, BOB) == {"one", "two"} - lost, path
            assert new.ctl("sieve", "get", ALICE, "mine").stdout.strip() == SCRIPT.strip()

    paths = sorted(files_of(tmp_path))
    servers = [new_server(tmp_path / str(n), backing_up(tmp_path / str(n))) for n in range(len(paths))]
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert len(list(pool.map(restore_without, range(len(paths)), paths))) > 15


def test_runs_copy_the_mail_of_a_bad_pack_again(tmp_path):
    def newest_mail_pack():
        return max(path for path in (tmp_path / "backup/packs").iterdir() if path.stat().st_size > 20_000)

    def read_age():
        return control.get(server.data, "/v1/overview")["backup_read_age_s"]

    with with_users(tmp_path / "server", backing_up(tmp_path, backup__keep_last=2)) as server:
        for user, size in ((ALICE, 50_000), (BOB, 20_000)):
            server.deliver(noise(user, size), to=user)
        back_up(server)
        assert read_age() is None
        os.truncate(bad := newest_mail_pack(), 0)
        assert back_up(server)["damaged_packs"] == 1 and bad.exists()

        flip_bit(newest_mail_pack())
        with server.reloaded({"backup.verify_period": "1 ms"}):
            assert back_up(server)["damaged_packs"] == 1 and not bad.exists()
            assert back_up(server)["damaged_packs"] == 0
        until(lambda: read_age() is not None)

        flip_bit(newest_mail_pack())
        assert "the next run copies" in offline(server, "backup", "verify", check=False).stderr
        until_health(server.restart(), "verify has found damage")
        assert back_up(server)["damaged_packs"] == 1
        until_health(server, "backup", has=False)

        for path in (tmp_path / "backup/copies").glob("packs.*"):
            path.unlink()
        assert back_up(server)["damaged_packs"] and verify(server)["messages"] == 2


@pytest.mark.parametrize("damage", [os.unlink, truncate])
def test_a_pack_that_is_lost_during_a_run_is_reported_and_replaced(tmp_path, damage):
    with with_users(tmp_path / "server", backing_up(tmp_path)) as server:
        server.deliver(noise("contract", 50_000))
        back_up(server)
        pack = largest_file(tmp_path / "backup")
        for number in range(30):
            server.deliver(message(str(number)), to=BOB)

        # The run has checked the older packs when it writes its plan, and Bob's mail then holds it up.
        with server.reloaded({"tasks.rate": 1}):
            task = start_run(server)
            until(lambda: list((tmp_path / "backup/runs").glob("00000002.*.plan")))
            damage(pack)
        assert f"{pack.name} is missing or truncated" in str(end_of(server, task)["findings"])
        back_up(server)
        assert verify(server)["messages"] == 31


@pytest.mark.full
def test_each_run_reads_its_share_of_the_period(tmp_path):
    settings = backing_up(tmp_path, backup__pack_size=4096, backup__verify_period="30 d")
    with with_users(tmp_path / "server", settings) as server:
        for number in range(12):
            server.deliver(noise(str(number), 40_000))
        back_up(server)
        for path in (tmp_path / "backup/packs").iterdir():
            if path.stat().st_size > 15_000:
                flip_bit(path)
        found = []
        for days in (10, 20, 30):
            server.settings["tests.clock_ahead"] = f"{days} d"
            server.reload()
            found.append(back_up(server)["damaged_packs"])
        assert sum(found) == 12 and max(found) <= 6, found


def test_a_restore_names_the_older_run_that_has_a_lost_message(tmp_path):
    settings = backing_up(tmp_path)
    with with_users(tmp_path / "old", settings) as old:
        old.deliver(noise("contract", 50_000))
        back_up(old)
        back_up(old, full=True)
    max((tmp_path / "backup/packs").glob("00000002-*"), key=os.path.getsize).unlink()
    with new_server(tmp_path / "new", settings) as new:
        said = offline(new, "restore", check=False).stderr
        new.settings |= backing_up(tmp_path, **ONLY_LAST)
        assert new.start().ctl("backup", "run", "--take-over", check=False).returncode == 1
        until_health(new, "incomplete")
        new.ctl(*re.search(r"run 1 has 1 of .* holdfastctl (.*)", said)[1].split())
        assert readable_subjects(new, ALICE) == {"contract"} and new.folders(ALICE)["INBOX"]["messages"] == 1
        back_up(new, take_over=True)
        assert verify(new)["messages"] == 1


@pytest.mark.parametrize("has_own_key", [False, True])
def test_verify_notices_a_wrong_content_key(tmp_path, has_own_key):
    settings = backing_up(tmp_path, content__key_file=key_file(tmp_path / "key"))
    if has_own_key:
        settings["backup.key_file"] = key_file(tmp_path / "own")
    with with_users(tmp_path / "server", settings) as server:
        server.deliver(message("secret"))
        back_up(server)
    assert verify(server)["undecryptable"] == 0
    key_file(tmp_path / "key")
    said = "requires another content.key_file" if has_own_key else "content.key_file is wrong"
    assert said in offline(server, "backup", "verify", check=False).stderr
