"""Imports, exports and restores work in batches. One message in the middle of a batch still fails only by itself."""

import base64
import contextlib
import json
import os
import poplib
import signal
import subprocess

import pytest

from programs.cli.command_recorder import stand_in
from support import control, importing
from support.backups import ALICE, BOB, back_up, backing_up, largest_file, noise, with_users
from support.planted import Planted
from support.server import HOLDFASTCTL
from support.tasks import end_of
from support.vault import expunge, fetch_all, listed

COUNT, MIDDLE = 130, 70
MAILS = [b"Subject: mail %03d\r\n\r\ntext %d\r\n" % (number, number) for number in range(COUNT)]
POISONED = [*MAILS[:MIDDLE], b"Subject: hemlock\r\n\r\nhemlock\r\n", *MAILS[MIDDLE + 1 :]]


@pytest.fixture
def site(tmp_path):
    with with_users(tmp_path / "server", backing_up(tmp_path)) as server:
        yield server


def import_mails(site, mails, name="source"):
    """Imports a Maildir in which each file is named after its index, and returns the finished process."""
    folder = site.folder / name
    (folder / "cur").mkdir(parents=True, exist_ok=True)
    for number, mail in enumerate(mails):
        path = folder / f"cur/{1700000000 + number}.file{number}:2,S"
        path.write_bytes(mail)
        os.utime(path, (1700000000 + number,) * 2)
    return site.ctl("import", "maildir", folder, ALICE, "--manifest", f"{folder}.json", as_json=True, check=False)


def counts(done):
    return tuple(json.loads(done.stdout).values())


def inbox(site, user=ALICE):
    with site.imap(user) as client:
        return list(fetch_all(client).values())


def limit(site, count, user=ALICE):
    site.ctl("user", "quota", user, "1G", str(count))


@contextlib.contextmanager
def few_commits(site):
    before = site.metric("commits_total")
    yield
    assert site.metric("commits_total") - before < 15


# ---- Imports ----


def test_an_import_takes_few_commits_and_is_recognised_without_its_manifest(site):
    with few_commits(site):
        assert counts(import_mails(site, MAILS)) == (COUNT, 0, 0)
    manifest = site.folder / "source.json"
    manifest.write_text("".join(manifest.read_text().splitlines(keepends=True)[:MIDDLE]))

    assert counts(import_mails(site, [*MAILS, MAILS[0]])) == (1, COUNT, 0)
    assert inbox(site) == [*MAILS, MAILS[0]]
    site.ctl("import", "verify", manifest, ALICE)


def test_a_signal_waits_until_the_manifest_has_the_batch(tmp_path):
    """Otherwise a message that moves at the source before the next run would arrive twice."""
    source, manifest = tmp_path / "source", tmp_path / "manifest"
    (source / "cur").mkdir(parents=True)
    for number, mail in enumerate(MAILS):
        (source / f"cur/{1700000000 + number}.file{number}:2,S").write_bytes(mail)

    def respond(_method, path, _is_first_page):
        if not path.endswith("/imports/messages"):
            return {}
        command.send_signal(signal.SIGTERM)
        return {"messages": [{"uidvalidity": 1, "uid": uid} for uid in range(1, 51)], "wanted_bytes": 1 << 20}

    with stand_in(respond) as server:
        command = subprocess.Popen(
            [HOLDFASTCTL, "--data", server.folder, "import", "maildir", source, ALICE, "--manifest", manifest]
        )
        assert command.wait(60) == -signal.SIGTERM
    assert len(manifest.read_text().splitlines()) == 50


@pytest.mark.parametrize("name", ["source", "caf\udce9"], ids=["UTF-8", "Latin-1"])
def test_flags_that_change_at_the_source_after_a_kill_are_applied(site, tmp_path, name):
    source, manifest = tmp_path / name / "cur", tmp_path / "manifest"
    source.mkdir(parents=True)
    files = [source / f"{1700000000 + number}.file{number}:2,S" for number in range(40)]
    for path, mail in zip(files, MAILS, strict=False):
        path.write_bytes(mail)
    arguments = "import", "maildir", source.parent, ALICE, "--manifest", manifest

    # The kernel kills the command when the batch is stored, and only its first messages are in the manifest.
    command = ["prlimit", "--fsize=4000", "--core=0", HOLDFASTCTL, "--data", site.data, *arguments]
    assert subprocess.run(command, capture_output=True, timeout=120, check=False).returncode == -signal.SIGXFSZ
    assert len(manifest.read_text().splitlines()) < 30 and inbox(site) == MAILS[:40]

    for path in files[30:35]:
        path.rename(str(path).replace(":2,S", ":2,F"))
    with site.imap() as client:
        client.select("INBOX")
        client.store("35", "+FLAGS", r"(\Answered)")
        client.store("36", "-FLAGS", r"(\Seen)")
    # A second kill, at the command's first write, must not make it forget what the first run has sent.
    command[1] = "--fsize=1000"
    assert subprocess.run(command, capture_output=True, timeout=120, check=False).returncode == -signal.SIGXFSZ
    done = site.ctl_json(*arguments)

    stored = control.get(site.data, f"/v1/users/{ALICE}/messages?mailbox=INBOX")["messages"]
    changed = {one["uid"]: set(one["flags"]) for one in stored if one["flags"] != [r"\Seen"]}
    assert changed == {uid: {r"\Flagged"} for uid in range(31, 35)} | {35: {r"\Flagged", r"\Answered"}, 36: set()}
    assert (done["added"], done["there_already"], done["updated"]) == (0, 35, 5)
    assert list(tmp_path.glob("manifest*")) == [manifest]


def test_keywords_that_were_left_out_before_a_kill_are_still_reported(site, tmp_path):
    source, manifest = tmp_path / "mbox", site.folder / "source.json"
    source.write_text("From ann Mon Jan  1 00:00:00 2024\nX-Keywords: excess\nSubject: One more\n\nText\n")
    arguments = "import", "mbox", source, ALICE, "--manifest", manifest

    assert import_mails(site, MAILS[:20]).returncode == 0
    with site.imap() as client:
        client.select("INBOX")
        for number in range(256):
            assert client.store(str(number % 20 + 1), "+FLAGS", f"(k{number})")[0] == "OK"

    # The manifest is already too long for the limit, so the command is killed when it records the stored message.
    command = ["prlimit", "--fsize=4000", "--core=0", HOLDFASTCTL, "--data", site.data, *arguments]
    assert subprocess.run(command, capture_output=True, timeout=120, check=False).returncode == -signal.SIGXFSZ

    done = subprocess.run(command[3:], capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode != 0 and "keywords" in done.stdout + done.stderr
    assert json.loads(manifest.read_text().splitlines()[-1])["flags"] == []


def test_a_refused_message_is_named_and_costs_no_other(site):
    site.settings["admin.max_message"] = "64 KiB"
    site.restart()
    done = import_mails(site, [noise("large", 70_000), *MAILS[1:]])
    assert counts(done) == (COUNT - 1, 0, 1)
    assert ".file0:" in done.stderr and "admin.max_message" in done.stderr
    assert inbox(site) == MAILS[1:]


def test_a_quota_refuses_only_the_messages_that_do_not_fit(site):
    site.ctl("user", "quota", ALICE, "10000", "0")
    done = import_mails(site, [*MAILS[:MIDDLE], noise("large", 9000), *MAILS[MIDDLE + 1 :]])
    assert counts(done) == (COUNT - 1, 0, 1)
    assert f".file{MIDDLE}:" in done.stderr and "over quota" in done.stderr
    assert inbox(site) == MAILS[:MIDDLE] + MAILS[MIDDLE + 1 :]


def test_a_file_in_both_new_and_cur_ends_with_the_flags_that_the_manifest_records(site):
    (site.folder / "source/new").mkdir(parents=True)
    (site.folder / "source/new/1700000003.file3").write_bytes(MAILS[3])
    import_mails(site, MAILS[:5])
    stored = control.get(site.data, f"/v1/users/{ALICE}/messages?mailbox=INBOX")["messages"]
    recorded = {line["uid"]: line["flags"] for line in map(json.loads, (site.folder / "source.json").open())}
    assert len(stored) == 5 and {one["uid"]: one["flags"] for one in stored} == recorded


def test_a_message_that_crashes_the_server_is_set_aside_alone(site, tmp_path):
    fault = Planted(tmp_path)
    for stored in (50, MIDDLE, MIDDLE):
        site.stop()
        fault.set("abort hemlock")
        assert import_mails(site.start(prefix=fault.prefix), POISONED).returncode
        assert site.process.wait(60) == -signal.SIGABRT
        fault.clear()
        assert inbox(site.start()) == MAILS[:stored]

    done = import_mails(site, POISONED)
    assert f".file{MIDDLE}:" in done.stderr and "has crashed the server" in done.stderr
    assert counts(done)[2] == 1 and inbox(site) == MAILS[:MIDDLE] + MAILS[MIDDLE + 1 :]


def test_a_batch_with_invalid_base64_stores_nothing(site):
    good = {"mailbox": "INBOX", "content": base64.b64encode(MAILS[0]).decode()}
    body = {"messages": [good, good | {"content": "not base64"}]}
    status, text = control.request(site.data, "POST", f"/v1/users/{ALICE}/imports/messages", body)
    assert status == 422 and "base64" in text and not inbox(site)


def test_the_route_lists_what_it_stored_before_a_refusal(site):
    path = f"/v1/users/{ALICE}/imports/messages"
    good = {"mailbox": "INBOX", "content": base64.b64encode(MAILS[0]).decode()}
    site.settings["admin.max_message"] = "1 KiB"
    site.reload()
    for stored, flaw in enumerate([{"content": "AAAA" * 400}, {"mailbox": "Missing"}, {"flags": ["a b"]}], 1):
        answer = json.loads(control.succeed(site.data, "POST", path, {"messages": [good, good | flaw, good]}))
        assert [one["uid"] for one in answer["messages"]] == [stored] and answer["refusal"]

    assert control.request(site.data, "POST", path, {"messages": [good] * 51})[0] == 422
    assert len(inbox(site)) == 3


def test_an_imap_import_stops_at_the_quota_and_goes_on_with_the_same_uids(site):
    import_mails(site, MAILS)
    arguments = site, BOB, site.port("imap"), "--clear", "--keep-uids", "--pop3-port", "0"
    limit(site, MIDDLE, BOB)
    task = importing.run(*arguments, name=ALICE)
    assert "over quota" in task["error"]
    stored = {"messages": MIDDLE, "added": MIDDLE, "bytes": sum(map(len, MAILS[:MIDDLE]))}
    assert {name: task["counts"][name] for name in stored} == stored
    assert inbox(site, BOB) == MAILS[:MIDDLE]

    limit(site, 0, BOB)
    assert importing.counts(importing.run(*arguments, name=ALICE), "added", "failed") == (COUNT - MIDDLE, 0)
    assert inbox(site, BOB) == MAILS
    assert site.folders(BOB)["INBOX"]["uidvalidity"] == site.folders(ALICE)["INBOX"]["uidvalidity"]


# ---- Exports and POP3 ----


def export(site):
    folder = site.folder / "exported"
    done = site.ctl("export", "maildir", ALICE, folder, as_json=True, check=False)
    return done, sorted(folder.glob("cur/*"))


def contents(paths):
    return sorted(path.read_bytes().replace(b"\n", b"\r\n") for path in paths)


def test_an_export_fetches_ranges_and_later_only_what_is_missing(site):
    import_mails(site, MAILS)
    done, files = export(site)
    assert counts(done) == (COUNT, 0, 0) and contents(files) == MAILS
    assert "/contents/1/100" in site.settle().log_text() and "/content " not in site.log_text()

    for path in files[MIDDLE : MIDDLE + 5]:
        path.unlink()
    done, files = export(site)
    assert counts(done) == (5, COUNT - 5, 0) and contents(files) == MAILS


def test_a_response_has_at_most_100_messages_and_4_mib(site):
    large = [noise(f"large {number}", 1_500_000) for number in range(3)]
    import_mails(site, [*MAILS, *large, noise("huge", 4_300_000)])
    ranges = {"1/999": 100, f"{COUNT + 1}/999": 2, f"{COUNT + 4}/999": 1, "3/4": 2, "4/3": 0}
    for uids, expected in ranges.items():
        answer = control.request(site.data, "GET", f"/v1/users/{ALICE}/contents/{uids}?mailbox=INBOX")[1]
        assert answer.count("Subject: ") == expected


def import_with_lost_content(site):
    import_mails(site, [*MAILS[:MIDDLE], noise("lost", 600_000), *MAILS[MIDDLE + 1 :]])
    largest_file(site.settle().data / "content").unlink()
    site.restart()


@pytest.mark.alarms
@pytest.mark.embedded("it removes a file of the store")
def test_lost_content_fails_only_its_own_export_and_restore(site):
    import_with_lost_content(site)
    others = MAILS[:MIDDLE] + MAILS[MIDDLE + 1 :]
    done, files = export(site)
    assert counts(done) == (COUNT - 1, 0, 1) and f"UID {MIDDLE + 1} in INBOX" in done.stderr
    assert contents(files) == others

    delete_all(site)
    task = restore(site, "vault")
    [left] = listed(site)
    assert task["counts"] == {"total": COUNT, "restored": COUNT - 1, "failed": 1}
    assert left["subject"] == "lost" and task["findings"][0].startswith(left["id"])
    assert sorted(inbox(site)) == others


def test_pop3_refuses_a_message_that_was_expunged_during_a_download(site):
    import_mails(site, MAILS[:20])
    with contextlib.closing(site.pop3()) as client, site.imap() as other:
        for number in range(1, 11):
            assert client.retr(number)[1] == MAILS[number - 1].splitlines()
        expunge(other, "10:11")
        for number in (10, 11):
            with pytest.raises(poplib.error_proto, match="deleted by another session"):
                client.retr(number)
        assert client.retr(12)[1] == MAILS[11].splitlines()


# ---- Restores ----


def delete_all(site):
    with site.imap() as client:
        expunge(client)


def start_restore(site, source):
    requests = {
        "vault": (f"/v1/users/{ALICE}/restore-vault", {}),
        "backup": ("/v1/backup/restore-account", {"account": ALICE}),
    }
    return json.loads(control.succeed(site.data, "POST", *requests[source]))["id"]


def restore(site, source):
    return end_of(site, start_restore(site, source))


def lose(site, mails):
    import_mails(site, mails)
    back_up(site)
    delete_all(site)


@pytest.mark.parametrize("source", ["vault", "backup"])
def test_a_restore_stops_at_the_quota_and_goes_on_without_duplicates(site, source):
    lose(site, MAILS)
    limit(site, MIDDLE)
    with few_commits(site):
        task = restore(site, source)
    assert "over quota" in task["error"] and task["counts"]["restored"] == len(inbox(site)) == MIDDLE
    assert source == "vault" or f"INBOX, UID {MIDDLE + 1}" in task["error"]

    limit(site, 0)
    assert restore(site, source)["counts"]["restored"] == COUNT - MIDDLE
    assert not restore(site, "backup" if source == "vault" else "vault")["counts"]["failed"]
    assert sorted(inbox(site)) == MAILS and not listed(site)


@pytest.mark.parametrize("source", ["vault", "backup"])
def test_a_restore_that_crashes_within_a_batch_is_resumed(site, source, tmp_path):
    lose(site, POISONED)
    fault = Planted(tmp_path)
    site.settle().stop()
    fault.set("abort hemlock")
    task = start_restore(site.start(prefix=fault.prefix), source)
    assert site.process.wait(60) == -signal.SIGABRT

    assert end_of(site.start(), task)["state"] == "done"
    assert sorted(inbox(site)) == sorted(POISONED)


def test_two_restores_make_no_duplicates_of_many_mails_with_one_date(site):
    mails = [b"Subject: %03d\r\n\r\n" % number for number in range(260)]
    with site.imap() as client:
        for mail in mails:
            assert client.append("INBOX", None, '"01-Jan-2020 12:00:00 +0000"', mail)[0] == "OK"
    back_up(site)
    delete_all(site)
    for source in ("backup", "vault"):
        assert restore(site, source)["state"] == "done"
    assert sorted(inbox(site)) == mails and not listed(site)


def test_purged_mail_in_a_batch_stays_out_of_a_restore(site):
    lose(site, MAILS)
    [purged] = site.ctl_json("vault", "search", ALICE, f"subject:mail {MIDDLE:03}")["messages"]
    control.succeed(site.data, "DELETE", f"/v1/users/{ALICE}/vault/{purged['id']}")
    assert restore(site, "backup")["counts"]["purged"] == 1
    assert inbox(site) == MAILS[:MIDDLE] + MAILS[MIDDLE + 1 :]
