"""The logical backup of one server into a directory."""

import contextlib
import json
import os
import pathlib
import subprocess
import time

import pytest

from jobs.backup import reader
from support import control
from support.backups import (
    ALICE,
    BOB,
    ONLY_LAST,
    assert_sound,
    back_up,
    backing_up,
    files_of,
    key_file,
    new_server,
    noise,
    offline,
    restored,
    runs,
    start_run,
    verify,
    with_users,
)
from support.everything import change, everything, fill, modseqs, ok, then_same
from support.patience import until
from support.scanned import held, holding_server
from support.sending import message, sending_to
from support.server import HOLDFASTCTL
from support.smtp_peer import Remote
from support.tasks import end_of, show
from support.vault import expunge, fetch_all, listed

SCRIPT = 'require "fileinto";\r\nif header :is "subject" "file me" { fileinto "Kept"; }\r\n'


def deliver_to_both(server):
    """It is large enough to be stored once."""
    with server.smtp() as client:
        client.sendmail("far@example.net", [ALICE, BOB], noise("for both", 200_000, "far@example.net"))
    until(lambda: all(fetch_all(server.imap(user)) for user in (ALICE, BOB)))


def settings_of(server):
    paths = ["/v1/domains", "/v1/users", "/v1/aliases", "/v1/retention", "/v1/domains/example.org/dkim"]
    paths += [f"/v1/users/{ALICE}/{part}" for part in ("identities", "app-passwords", "vacation")]
    shown = {path: control.get(server.data, path) for path in paths}
    return shown | {"script": server.ctl("sieve", "get", ALICE, "mine").stdout}


def test_everything_comes_back_without_the_old_server(tmp_path):
    settings = backing_up(tmp_path)
    with with_users(tmp_path / "old", settings) as old:
        fill(old, ALICE, 50)
        known = modseqs(old, ALICE)
        (tmp_path / "script").write_text(SCRIPT)
        old.ctl("sieve", "put", ALICE, "mine", tmp_path / "script", "--activate")
        old.ctl("alias", "set", "team@example.org", ALICE)
        old.ctl("dkim", "generate", "example.org", "--algorithm", "ed25519")
        old.ctl("identity", "add", ALICE, ALICE, "Alice", "Regards")
        old.ctl("app-password", "create", ALICE, "phone")
        old.ctl("retention", "hold", BOB)
        old.ctl("identity", "list", ALICE)  # the first listing stores the default ones
        first = back_up(old)
        change(old, ALICE)
        deliver_to_both(old)
        ok(old.imap().setacl("Kept", BOB, "lr"))
        before = files_of(tmp_path)
        second = old.ctl_json("backup", "run")["counts"]
        assert (first["messages"], second["run"], second["changed"]) == (150, 2, 2)
        assert files_of(tmp_path).items() > before.items()
        shown, kept, journal = everything(old, ALICE, known), settings_of(old), old.ctl_json("journal", ALICE)
        of_bob = fetch_all(old.imap(BOB))
    assert verify(old)["damaged"] == 0
    assert [run["state"] for run in json.loads(offline(old, "backup", "list").stdout)["runs"]] == ["complete"] * 2
    assert "is not empty" in offline(old, "restore", check=False).stderr

    offline(old, "backup", "final")
    with restored(tmp_path / "same", settings, "--keep-uidvalidity") as new:
        then_same(everything(new, ALICE, known), shown)
        then_same(settings_of(new), kept)
        assert new.ctl_json("journal", ALICE) == journal
        bob = new.imap(BOB)
        assert fetch_all(bob) == of_bob and any(b"Kept" in line for line in ok(bob.list()))
        assert_sound(new)
        new.deliver(message("file me"), to="team@example.org")
        assert new.folders(ALICE)["Kept"]["messages"] == 61
        assert new.ctl_json("vault", "restore", ALICE, "--all") and not listed(new)
        assert new.alarms() == []

    with restored(tmp_path / "earlier", settings, "--run", "1") as new:
        now = modseqs(new, ALICE)
        assert now.keys() == known.keys() and all(int(now[box][0]) > int(known[box][0]) for box in now)
        assert len(fetch_all(new.imap())) == 50
        refused = end_of(new, start_run(new))
        assert refused["state"] == "failed" and "--take-over" in refused["error"], refused
        assert back_up(new, take_over=True)["run"] == 4


def test_the_queue_and_the_repositories_come_back(tmp_path):
    with Remote() as remote:
        settings = backing_up(tmp_path) | sending_to(remote)
        remote.replies["*"] = "451 4.2.0 Later"
        (tmp_path / "old").mkdir()
        with holding_server(tmp_path / "old", settings) as old:
            old.begin()
            user = old.user()
            assert old.send(user, held("quarantine")).startswith("250")
            old.submission(user).sendmail(user, ["far@example.net"], message("waiting", user))
            until(lambda: remote.asked)
            stored = old.ctl_json("repository", "list", "quarantine")
            back_up(old)
        remote.replies.clear()
        with restored(tmp_path / "new", settings) as new:
            assert new.ctl_json("repository", "list", "quarantine") == stored
            assert len(new.ctl_json("queue", "list", "--state", "held")["recipients"]) == 1 and not remote.mails
            new.ctl("queue", "release", "--all")
            new.ctl("repository", "release", "quarantine", "--all")
            until(lambda: remote.mails and new.folders(user)["INBOX"]["messages"] == 1)


def test_a_run_copies_only_what_is_new_and_pruning_removes_purged_mail(tmp_path):
    settings = backing_up(tmp_path, **ONLY_LAST, backup__repack_after="0")
    with with_users(tmp_path / "server", settings) as server:
        for subject in ("one", "two", "secret"):
            server.deliver(noise(subject, 100_000))
        first, unchanged = back_up(server), back_up(server)
        assert (unchanged["changed"], unchanged["pruned_runs"]) == (0, 1)
        server.deliver(message("small"))
        assert back_up(server)["written_bytes"] < first["written_bytes"] / 10
        expunge(server.imap(), "3")
        back_up(server)
        assert any(b"secret" in content for content in reader.Backup(tmp_path / "backup").all_content())
        server.ctl("vault", "purge", ALICE, "--all")
        back_up(server)
        back_up(server)
        contents = list(reader.Backup(tmp_path / "backup").all_content())
        assert len(contents) == 3 and not any(b"secret" in content for content in contents)
        assert runs(server) == [6] and verify(server)["messages"] == 3


def test_keys_and_the_documented_format(tmp_path):
    keys = {"content.key_file": key_file(tmp_path / "content"), "backup.key_file": key_file(tmp_path / "own", "own")}
    settings = backing_up(tmp_path, content__compression="zstd") | keys
    with with_users(tmp_path / "old", settings) as old:
        deliver_to_both(old)
        client = old.imap()
        ok(client.create("Clients"))
        ok(client.append("Clients", r"(\Seen)", None, message("contract")))
        mail = {box: fetch_all(client, box) for box in ("INBOX", "Clients")}
        back_up(old)
    stored = b"".join(files_of(tmp_path).values())
    assert b"alice" not in stored and b"contract" not in stored
    assert reader.Backup(tmp_path / "backup", *keys.values()).mail_of(ALICE) == mail
    with pytest.raises(KeyError, match="first"):
        reader.Backup(tmp_path / "backup", keys["backup.key_file"]).mail_of(ALICE)
    for name in keys:
        without = new_server(tmp_path / name, {key: value for key, value in settings.items() if key != name})
        assert name in offline(without, "restore", check=False).stderr
    with restored(tmp_path / "new", settings) as new:
        assert fetch_all(new.imap()) == mail["INBOX"]


@pytest.mark.parametrize(("level", "expected"), [(8, 4), (9, 5)])
def test_a_run_has_a_format_that_releases_before_its_feature_level_refuse(tmp_path, level, expected):
    with with_users(tmp_path / "server", backing_up(tmp_path) | {"tests.feature_level": level}) as server:
        back_up(server)
    [manifest] = (tmp_path / "backup/manifests").iterdir()
    assert list(reader.records(reader.Backup(tmp_path / "backup").load(manifest), reader.RUN)) == [[expected]]


@pytest.mark.embedded("it uses the store's files")
def test_damage_is_named_and_an_incomplete_run_displaces_nothing(tmp_path):
    settings = backing_up(tmp_path, **ONLY_LAST, content__watch_rate=0)
    with with_users(tmp_path / "server", settings) as server:
        server.deliver(noise("sound", 9000))
        back_up(server)
        pack = max((tmp_path / "backup/packs").iterdir(), key=lambda path: path.stat().st_size)
        whole = pack.read_bytes()
        pack.write_bytes(whole[:3000] + bytes([whole[3000] ^ 1]) + whole[3001:])
        failed = offline(server, "backup", "verify", check=False)
        assert failed.returncode and ALICE in failed.stderr and pack.name in failed.stderr
        pack.write_bytes(whole)

        server.deliver(noise("lost", 600_000))
        server.stop()
        [path] = [path for path in (server.data / "content").rglob("*-*") if path.is_file()]
        path.unlink()
        server.start()
        for number in (2, 3):
            done = server.ctl("backup", "run", check=False)
            assert done.returncode == 1 and ALICE in done.stdout and runs(server) == [1, number]
        until(lambda: "run 3 is incomplete" in server.ctl("health", check=False).stdout)
    assert verify(server, "--run", "1")["damaged"] == 0
    with new_server(tmp_path / "new", settings) as new:
        said = offline(new, "restore", check=False).stderr
        assert "run 3 was restored, but not all" in said and "run 3 lacks INBOX, UID 2" in said
        assert "run 1 is the last one without problems" in said and "no older run has 1" in said
        client = new.start().imap()
        ok(client.select())
        assert b"sound" in ok(client.uid("FETCH", "1", "BODY.PEEK[]"))[0][1]


@pytest.mark.full
def test_the_schedule_and_health(tmp_path):
    def health():
        return " ".join(server.ctl_json("health")["findings"])

    with with_users(tmp_path / "server", backing_up(tmp_path, backup__max_age="1 s")) as server:
        until(lambda: "the destination has no run" in health())
        with server.reloaded({"backup.interval": "300 ms", "backup.max_age": "1 min"}):
            until(lambda: runs(server)[-1:] >= [2] and "backup" not in health())
        until(lambda: "the last complete run" in health())


def test_a_destination_comes_only_from_the_settings(shared_server):
    assert "backup.directory" in shared_server.ctl("backup", "run", check=False).stderr
    assert control.request(shared_server.data, "POST", "/v1/backup", {"directory": "/srv"})[0] == 400


def test_one_account_or_folder_is_restored_once(tmp_path):
    with with_users(tmp_path / "server", backing_up(tmp_path, backup__pack_size=4096)) as server:
        client = server.imap()
        for box in ("Clients", "Clients/Acme", "Other"):
            ok(client.create(box))
            ok(client.append(box, r"(\Flagged $Work)", None, noise(box, 9000)))
        server.deliver(noise("copied", 9000))
        server.deliver(noise("of bob", 90_000), to=BOB)
        ok(client.select())
        ok(client.copy("1", "Clients"))
        before = sorted(fetch_all(client, "Clients").values())
        back_up(server)
        for path in (tmp_path / "backup/packs").iterdir():
            if path.stat().st_size > 40_000:
                path.unlink()
        ok(client.select())
        for box in ("Clients/Acme", "Clients", "Other"):
            ok(client.delete(box))
        counts = server.ctl_json("restore-account", ALICE, "--folder", "Clients")["counts"]
        assert (counts["restored"], counts["failed"]) == (3, 0) and "Other" not in server.folders(ALICE)
        assert sorted(fetch_all(client, "Clients").values()) == before
        assert b"$Work" in ok(client.fetch("1", "FLAGS"))[0]
        until(lambda: len(listed(server)) == 3)
        server.ctl("vault", "restore", ALICE, "--all")
        assert server.ctl_json("restore-account", ALICE)["counts"]["restored"] == 0
        counts = {box: folder["messages"] for box, folder in server.folders(ALICE).items() if folder["messages"]}
        assert counts == {"INBOX": 1, "Clients": 2, "Clients/Acme": 1, "Other": 1}
        assert server.ctl("restore-account", BOB, "--to", ALICE, "--into", "Bob", check=False).returncode == 1

        server.ctl("user", "remove", ALICE)
        assert server.ctl_json("restore-account", ALICE)["counts"]["restored"] == 5
        server.ctl("user", "enable", ALICE)
        assert sorted(fetch_all(server.imap(), "Clients").values()) == before


def kill_when(server, condition):
    end = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.002)
    server.kill()


def opens_fifo(process):
    for thread in pathlib.Path(f"/proc/{process.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            if "partner" in (thread / "wchan").read_text():
                return True
    return False


def test_kills_during_backup_pruning_and_restore(tmp_path):
    def packs(run):
        return len(list((tmp_path / "backup").glob(f"packs/{run:08}-*")))

    settings = backing_up(tmp_path, **ONLY_LAST, backup__pack_size=4096, tasks__lease="1 s", tasks__rate=100)
    with with_users(tmp_path / "old", settings) as old:
        for number in range(120):
            old.deliver(noise(str(number), 9000), to=(ALICE, BOB)[number % 2])
        mail = fetch_all(old.imap())
        task = start_run(old)
        kill_when(old, lambda: packs(1) > 75)
        assert not list((tmp_path / "backup").glob("manifests/*"))
        assert end_of(old.start(), task)["counts"]["messages"] == 120

        task, count = start_run(old, full=True), packs(1)
        kill_when(old, lambda: packs(1) < count - 5)
        assert packs(1) and verify(old)["run"] == 2
        assert end_of(old.start(), task)["state"] == "done" and not packs(1), show(old, task)

    with new_server(tmp_path / "new", settings) as new:
        new.write_configuration()
        # The restore blocks when it opens this pack.
        pack = max(
            (tmp_path / "backup/packs").iterdir(), key=lambda path: (path.stat().st_size > 4500, path.stat().st_mtime)
        )
        whole = pack.read_bytes()
        pack.unlink()
        os.mkfifo(pack)
        with subprocess.Popen([HOLDFASTCTL, "--data", new.data, "--config", new.config, "restore"]) as process:
            try:
                until(lambda: opens_fifo(process))
            finally:
                process.kill()
        pack.unlink()
        pack.write_bytes(whole)
        with pytest.raises(RuntimeError, match="restore"):
            new.start()
        offline(new, "restore")
        assert fetch_all(new.start().imap()) == mail
        assert_sound(new)


def test_the_run_that_leads_back_to_the_former_release_is_kept_for_a_month(tmp_path):
    with with_users(tmp_path / "server", backing_up(tmp_path, **ONLY_LAST) | {"tests.feature_level": 8}) as server:
        back_up(server)
        back_up(server)
        del server.settings["tests.feature_level"]
        server.use_clock()
        back_up(server.restart())
        back_up(server)
        assert runs(server) == [2, 4]
        server.skip_time(31 * 86400)
        server.ctl("clock", "accept")
        back_up(server)
        assert runs(server) == [5]


@pytest.mark.embedded("a cluster's mail is not in the data directory")
def test_health_notes_a_backup_on_the_disk_of_the_mail(tmp_path):
    with with_users(tmp_path / "server", backing_up(tmp_path)) as server:
        back_up(server)
        report = server.restart().settle().ctl_json("health")
        assert report["status"] == "well" and "same disk" in report["backup"]


def test_a_restore_lists_the_access_that_it_brings_back(tmp_path):
    with with_users(tmp_path / "old", backing_up(tmp_path)) as old:
        old.ctl("delegate", "grant", ALICE, BOB)
        back_up(old)
    with new_server(tmp_path / "new", old.settings) as new:
        review = json.loads(offline(new, "restore").stdout)["repeat_later_changes_of"]
    assert "passwords" in review[0] and "delegates" in review and "app passwords" not in review
