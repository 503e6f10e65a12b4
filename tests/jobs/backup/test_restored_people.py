"""What users and their clients get from a restore."""

import imaplib
import json

import pytest

from support import mbsync
from support.backups import (
    ALICE,
    BOB,
    assert_sound,
    back_up,
    backing_up,
    flip_bit,
    largest_file,
    new_server,
    noise,
    offline,
    restored,
    start_run,
    with_users,
)
from support.everything import ok
from support.patience import until
from support.sending import message
from support.tasks import end_of, show
from support.vault import expunge, fetch_all


@pytest.fixture(params=["run", "checkpoint"])
def office(request, tmp_path):
    """A server with `save()` and `bring_back(address, ...)` for either kind of backup."""
    is_run = request.param == "run"
    with with_users(tmp_path / "server", backing_up(tmp_path) if is_run else {}) as server:
        source = () if is_run else (tmp_path / "backup", "--scratch", tmp_path, "--config", server.config)

        def bring_back(*arguments):
            done = server.ctl("restore-account", *source, *arguments, as_json=True, check=False)
            if done.returncode:
                return done.stdout + done.stderr
            answer = json.loads(done.stdout)
            return answer.get("counts", answer)["restored"]

        server.save = lambda: server.ctl("backup", "run" if is_run else tmp_path / "backup")
        server.bring_back = bring_back
        yield server
        assert not list(server.data.glob("checkpoints/*"))


def test_damaged_mail_and_scripts_come_back_after_a_rename(office, tmp_path):
    def put_script(text):
        (tmp_path / "script").write_text(text)
        office.ctl("sieve", "put", ALICE, "mine", tmp_path / "script", "--activate")

    office.deliver(contract := noise("contract", 600_000))
    put_script("discard;")
    office.save()
    put_script("keep;")
    with office.imap() as client:
        ok(client.select())
        ok(client.store("1", "+FLAGS", r"(\Flagged $Signed)"))
        ok(client.copy("1", "Archive"))
    office.ctl("user", "rename", ALICE, "ann@example.org")
    flip_bit(largest_file(office.data / "content"))
    assert office.bring_back(ALICE, "--scripts") == 1
    assert office.bring_back("ann@example.org", "--scripts") == 0
    client = office.imap("ann@example.org")
    for box in ("INBOX", "Archive"):
        [whole] = fetch_all(client, box).values()
        assert whole.endswith(contract) and b"$Signed" in ok(client.fetch("1", "FLAGS"))[0]
    scripts = office.ctl_json("sieve", "list", "ann@example.org")["scripts"]
    assert {script["name"]: script["active"] for script in scripts} == {"mine": True, "mine-restored-1": False}


def test_a_restore_gives_nobody_access(office):
    for user in (ALICE, BOB):
        office.deliver(message("private"), to=user)
    office.ctl("retention", "hold", ALICE)
    office.save()
    for user in (ALICE, BOB):
        office.ctl("user", "remove", user)
    assert [office.bring_back(ALICE) for _ in range(2)] == [1, 0]
    with pytest.raises(imaplib.IMAP4.error):
        office.imap()
    office.ctl("user", "enable", ALICE)
    expunge(office.imap())
    assert "legal hold" in office.ctl("vault", "purge", ALICE, "--all", check=False).stderr

    office.add_user(BOB)
    assert "--to" in office.bring_back(BOB) and not office.folders(BOB)["INBOX"]["messages"]
    assert office.bring_back(BOB, "--to", BOB) == 1


def test_a_legal_hold_comes_back_on_a_server_that_never_had_it(tmp_path):
    with with_users(tmp_path / "old", backing_up(tmp_path)) as old:
        old.deliver(message("evidence"))
        old.ctl("retention", "hold", ALICE)
        back_up(old)

    with new_server(tmp_path / "new", backing_up(tmp_path)) as new:
        new.start().add_domain("example.org")
        new.ctl("restore-account", ALICE, "--run", "1")
        new.ctl("user", "enable", ALICE)
        expunge(new.imap())
        assert "legal hold" in new.ctl("vault", "purge", ALICE, "--all", check=False).stderr
        assert "evidence" in new.ctl("vault", "list", ALICE).stdout


def test_logins_stay_as_they_were_and_mbsync_gets_new_mail(tmp_path):
    settings = backing_up(tmp_path)
    with with_users(tmp_path / "old", settings) as old:
        old.ctl("user", "disable", BOB)
        for number in range(25):
            old.deliver(b"Message-ID: <%d@example.net>\r\nSubject: saved\r\n\r\nText\r\n" % number)
        back_up(old)
        old.deliver(message("lost"))
        mbsync.synchronise(tmp_path, old)
    with restored(tmp_path / "new", settings) as new:
        with pytest.raises(imaplib.IMAP4.error):
            new.imap(BOB)
        new.deliver(message("afterwards"))
        assert 1_000_025 < max(fetch_all(new.imap())) < 1_001_000
        said, _ = mbsync.start(tmp_path, new).communicate(timeout=120)
        assert any(b"afterwards" in path.read_bytes() for path in tmp_path.glob("near/INBOX/*/*")), said
        assert_sound(new)


@pytest.mark.full
def test_a_user_who_is_removed_during_the_run_stays_removed(tmp_path):
    settings = backing_up(tmp_path, backup__pack_size=4096)
    with with_users(tmp_path / "old", settings) as old:
        for number in range(40):
            old.deliver(noise(str(number), 9000))
        old.deliver(message("of bob"), to=BOB)
        old.ctl("alias", "set", "team@example.org", ALICE, BOB)
        with old.reloaded({"tasks.rate": 10}):
            task = start_run(old)
            until(lambda: list(tmp_path.glob("backup/runs/*.000.000000")), every=0.01)
            old.ctl("user", "remove", BOB)
        assert end_of(old, task)["counts"]["messages"] == 40
    with new_server(tmp_path / "new", settings) as new:
        assert "removed during the run" in offline(new, "restore").stderr
        assert [user["address"] for user in new.start().ctl_json("user", "list")["users"]] == [ALICE]
        new.deliver(message("for the team"), to="team@example.org")


def test_a_run_has_every_page_of_accounts(tmp_path):
    """A page has 256 accounts, in the order of their ids, so the newest one is on the second."""
    last = "last@example.org"
    settings = backing_up(tmp_path, search__index="none", tasks__rate=0)
    with with_users(tmp_path / "old", settings) as old:
        old.ctl("user", "import", "-", text="".join(f"u{number}@example.org:{{PLAIN}}x\n" for number in range(260)))
        old.add_user(last)
        old.deliver(message("kept"), to=last)
        assert back_up(old)["accounts"] == 263
    with restored(tmp_path / "new", settings) as new:
        assert new.folders(last)["INBOX"]["messages"] == 1


def test_an_account_of_many_pages_is_one_moment(tmp_path):
    """Its rows pass through the scratch file while a client keeps moving mail."""
    settings = backing_up(tmp_path, search__index="none", tasks__rate=0)
    with with_users(tmp_path / "old", settings) as old:
        old.deliver(message("copied"))
        client = old.imap()
        ok(client.select())
        for _ in range(13):
            ok(client.copy("1:*", "INBOX"))
            ok(client.noop())
        ok(client.copy("1:1000", "Trash"))
        task = start_run(old)
        while "ended_us" not in show(old, task) and ok(client.select()) != [b"0"]:
            ok(client.store("2", "+FLAGS", r"\Seen"))
            ok(client.xatom("MOVE", "1,*", "Archive"))
        assert end_of(old, task)["state"] == "done"
    with new_server(tmp_path / "new", settings) as new:
        offline(new, "restore")
        assert sum(folder["messages"] for folder in new.start().folders(ALICE).values()) == 9192
