"""A server refuses settings that would hide its mail, and a retired store does not serve."""

import pytest

from support.backups import ALICE, back_up, backing_up, key_file, largest_file, new_server, noise, offline, with_users
from support.growing import refusal, store
from support.patience import until
from support.sending import inbox, message, queued, sending_to, submit, until_attempted
from support.smtp_peer import Remote
from upgrade.frozen import thaw


@pytest.mark.alarms
def test_keys_rotate_but_do_not_go_missing(server, tmp_path):
    first, second, keys = key_file(tmp_path / "1").read_text(), key_file(tmp_path / "2", "second"), tmp_path / "keys"
    server.deliver(message("plain"))
    server.settle().stop()
    keys.write_text(first)
    server.settings["content.key_file"] = keys
    assert "content.accept_plain" in refusal(server)
    server.settings["content.accept_plain"] = "yes"
    server.start().deliver(message("first"))
    assert (server.data / "INDEX_KEY").read_text().startswith("first ")

    keys.write_text(second.read_text() + first)
    assert len(inbox(server.restart())) == 2
    keys.write_text(first + second.read_text())
    server.restart().ctl("store", "retire-key", "second")
    keys.write_text(first)
    server.restart().stop()
    for wrong in key_file(tmp_path / "same name").read_text(), second.read_text():
        keys.write_text(wrong)
        assert "content.key_file to a file with the key first" in refusal(server)

    assert "key first" in store(server, "accept-loss").stdout
    server.start().stop()
    keys.write_text(second.read_text() + first)
    assert len(inbox(server.start())) == 2


def test_a_missing_record_is_derived_from_the_mail(tmp_path):
    with new_server(tmp_path / "old", {"content.key_file": key_file(tmp_path / "wrong")}) as server:
        thaw(server, "no-store-record")
        assert "content.key_file" in refusal(server)
        server.settings = {"content.key_file": server.folder / "keys"}
        assert len(server.start().ctl_json("store", "status")["keys"]) == 1


def test_only_a_final_run_keeps_the_next_uid(tmp_path):
    def restore(name):
        with new_server(tmp_path / name, old.settings) as new:
            new.start().stop()
            said = offline(new, "restore", "--keep-uidvalidity").stderr
            folder = new.start().folders(ALICE)["INBOX"]
            assert (folder["uidvalidity"], folder["messages"]) == (uidvalidity, 1)
            return folder["uidnext"] > 2, "clients will delete" in said

    with with_users(tmp_path / "old", backing_up(tmp_path)) as old:
        old.deliver(message())
        uidvalidity = old.folders(ALICE)["INBOX"]["uidvalidity"]
        assert offline(old, "backup", "final").stdout == offline(old, "backup", "final").stdout
        assert old.process.wait() == 0 and "retired" in refusal(old)
        assert restore("final") == (False, False)

        assert "never have served" in store(old, "revive", check=False).stderr and "retired" in refusal(old)
        store(old, "revive", "--never-served")
        old.start().deliver(message("late"))
        assert restore("revived") == (True, True)
        assert back_up(old)["messages"] == 2


@pytest.mark.embedded("it removes a content file")
def test_an_incomplete_final_run_retires_nothing(tmp_path):
    with with_users(tmp_path / "old", backing_up(tmp_path)) as old:
        old.deliver(noise("large", 600_000))
        largest_file(old.data / "content").unlink()
        assert "keeps running" in offline(old, "backup", "final", check=False).stderr
        old.stop()
        assert "not retired" in offline(old, "backup", "final", check=False).stderr
        old.start()


def test_releasing_a_restored_queue_leaves_what_a_lockdown_held(tmp_path):
    with Remote() as remote, with_users(tmp_path / "old", backing_up(tmp_path) | sending_to(remote)) as old:
        remote.replies["*"] = "450 4.2.0 Later"
        submit(old, "spam@example.net")
        with old.submission("bob@example.org") as client:
            client.sendmail("bob@example.org", "honest@example.net", message(author="bob@example.org"))
        until_attempted(old, 2)
        old.ctl("user", "lockdown", ALICE)
        offline(old, "backup", "final")
        remote.replies = {}
        with new_server(tmp_path / "new", old.settings) as new:
            new.start().stop()
            offline(new, "restore")
            new.start().ctl("queue", "release", "--all")
            until(lambda: remote.mails and len(queued(new)) < 2)
            assert [row["state"] for row in queued(new)] == ["held"] and remote.recipients() == ["honest@example.net"]
            new.ctl("queue", "release", "--login", ALICE)
            until(lambda: len(remote.mails) == 2)
