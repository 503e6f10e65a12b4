"""Exporting a user's mailboxes in James's archive format."""

import os
import zipfile

import pytest
from james_archive import entries_of

from support.backups import flip_bit, largest_file
from support.patience import until
from support.webadmin import WebAdmin

ALICE = "alice@example.org"
EXPORT = f"/users/{ALICE}/mailboxes?action=export"


@pytest.fixture
def site(bare_server):
    bare_server.out = bare_server.folder / "out"
    bare_server.out.mkdir()
    listen = f"127.0.0.1:{bare_server.port('admin')}"
    bare_server.settings |= {"admin.listen": listen, "export.directory": bare_server.out, "domains": "example.org"}
    bare_server.start().add_user(ALICE)
    bare_server.james = WebAdmin.of(bare_server)
    return bare_server


def append(site, folder, count, size=10):
    mails = [b"Subject: one\r\n\r\n" + os.urandom(size // 2).hex().encode() + b"\r\n" for _ in range(count)]
    with site.imap() as client:
        assert all(client.append(folder, None, None, mail)[0] == "OK" for mail in mails)
    return mails


def contents(site):
    [path] = site.out.iterdir()
    return [entry["content"] for entry in entries_of(path) if "uid" in entry]


def start_slowly(site, size):
    site.settings["tasks.rate"] = 20
    site.reload()
    task = site.james.do("POST", EXPORT)["taskId"]
    until(lambda: any(path.stat().st_size > size for path in site.out.glob("*.part")))
    return task


def test_the_archive_has_folders_notes_flags_and_dates(site):
    with site.imap() as client:
        assert all(client.create(name)[0] == "OK" for name in ("Work/B&APw-ro", ".etc.x"))
        assert client.xatom("SETMETADATA", '.etc.x (/private/../../comment "note")')[0] == "OK"
        client.append("Work/B&APw-ro", r"(\Seen \Flagged $Own)", '"02-Jan-2020 03:04:05 +0000"', b"A: b\r\n\r\nc\r\n")
    many = append(site, "INBOX", 120)

    report = site.james.task("POST", EXPORT)
    [path] = site.out.iterdir()
    facts = report["additionalInformation"]
    assert (report["type"], facts["stage"], facts["username"]) == ("MailboxesExportTask", "COMPLETED", ALICE)
    assert facts["findings"] == [path.name] == [f"mailbox-backup-{ALICE}-{report['taskId']}.zip"]
    assert path.stat().st_mode & 0o077 == 0 and contents(site)[:-1] == many

    entries = entries_of(path)
    assert entries[-1] == {
        "type": 3, "folder": "Work.Büro/", "uid": 1, "size": 11, "date": 1577934245000,
        "flags": {r"\SEEN", r"\FLAGGED", "$Own"}, "content": b"A: b\r\n\r\nc\r\n",
    }  # fmt: skip
    assert [entry["content"] for entry in entries if entry["type"] == 2] == [b"note"]
    assert not any(name.startswith("/") or ".." in name for name in zipfile.ZipFile(path).namelist())


def test_it_resumes_and_finds_mail_that_is_moved_behind_it(site):
    mails = append(site, "INBOX", 18, 2**20) + append(site, "Sent", 200)
    task = start_slowly(site, 18 * 2**20 + 8000)
    with site.imap() as client:
        client.select("Sent")
        assert client.xatom("MOVE", "200 INBOX")[0] == "OK"
    site.stop()

    # As a power cut may leave it.
    [path] = site.out.glob("*.part")
    with path.open("r+b") as torn:
        torn.seek(-2**20, os.SEEK_END)
        torn.write(bytes(4096))
    del site.settings["tasks.rate"]
    site.start()
    report = site.james.get(f"/tasks/{task}/await")
    assert (report["status"], report["additionalInformation"]["messages"]) == ("completed", len(mails))
    assert sorted(contents(site)) == sorted(mails)


def test_a_cancelled_export_leaves_nothing(site):
    append(site, "INBOX", 200)
    task = start_slowly(site, 0)
    site.james.do("DELETE", f"/tasks/{task}")
    assert site.james.get(f"/tasks/{task}/await")["status"] == "canceled" and not any(site.out.iterdir())


def test_a_damaged_message_fails_the_task_but_spares_the_others(site):
    append(site, "INBOX", 1, 2**21)
    sound = append(site, "INBOX", 1)
    site.settle().stop()
    flip_bit(largest_file(site.data / "content"))
    site.start()
    facts = site.james.task("POST", EXPORT, ends="failed")["additionalInformation"]
    assert "INBOX, UID 1" in facts["findings"][0] and facts["error"].endswith(".incomplete.zip")
    assert contents(site) == sound


def test_it_writes_only_into_the_configured_directory(site):
    site.add_user("a/b@example.org")
    site.james.task("POST", "/users/a%2Fb@example.org/mailboxes?task=export")
    assert contents(site) == []

    site.out.rename(site.folder / "unmounted")
    assert "export.directory" in site.james.task("POST", EXPORT, ends="failed")["additionalInformation"]["error"]
    del site.settings["export.directory"]
    site.restart()
    status, reply = site.james.call("POST", EXPORT)
    assert status == 400 and "export.directory" in reply["message"]


def test_a_tenant_cannot_fill_the_directory(site):
    def refusal(user):
        status, reply = tenant.call("POST", f"/users/{user}/mailboxes?action=export")
        assert status >= 400
        return reply["message"]

    tenant = WebAdmin(site, site.ctl_json("token", "create", "tenant", "admin", "30", "example.org")["token"])
    site.add_user("bob@example.org")
    site.settings["tasks.at_once"] = 0
    site.restart()
    task = tenant.do("POST", EXPORT)["taskId"]
    assert "user already has an archive" in refusal(ALICE)

    del site.settings["tasks.at_once"]
    site.restart().ctl("task", "await", task)
    assert "user already has an archive" in refusal(ALICE)
    site.james.task("POST", EXPORT)
    for path in list(site.out.iterdir()):
        path.unlink()

    # The archives of removed users count, and those of other domains do not.
    for number in range(100):
        (site.out / f"mailbox-backup-{number}@sub.example.org-{task}.zip").touch()
        (site.out / f"mailbox-backup-{number % 99}@example.org-{task}.incomplete.zip").touch()
    site.ctl("task", "await", tenant.do("POST", EXPORT)["taskId"])
    assert "domain already has 100 archives" in refusal("bob@example.org")
