"""Damage stays a finding until it is gone, and its remedy loses no mail that was accepted meanwhile."""

import contextlib
import random
import shutil
import smtplib
import socket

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
from support.damage import PLACE, RocksRows, Row, cut_head
from support.patience import until
from support.planted import Planted
from support.tasks import end_of, run_task
from support.vault import expunge, fetch_all, listed

DAMAGED = "a file of the embedded store is damaged"
embedded = pytest.mark.embedded("it damages the store's files")


@pytest.fixture(scope="module")
def sound(tmp_path_factory):
    """The folder of a stopped server, with 100 mails in one table file, of which the backup has 95."""
    folder = tmp_path_factory.mktemp("sound")
    with with_users(folder / "old", backing_up(folder)) as server:
        for number in range(100):
            if number == 95:
                back_up(server)
            server.deliver(noise(f"old {number}", 200))
        server.settle().compact()
    shutil.copytree(folder, saved := tmp_path_factory.mktemp("saved") / "copy")
    return server, saved


@pytest.fixture
def old(sound):
    server, saved = sound
    shutil.rmtree(server.folder.parent)
    shutil.copytree(saved, server.folder.parent)
    with server:
        yield server


@pytest.fixture
def relaying(old, monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as relay:
        monkeypatch.setitem(old.settings, "outbound.enabled", "yes")
        monkeypatch.setitem(old.settings, "outbound.relay", f"127.0.0.1:{relay.getsockname()[1]}")
        yield


def table_file(server):
    return max((server.data / "rows").glob("*.sst"), key=lambda path: path.stat().st_size)


def flip_bit(path, percent):
    whole = bytearray(path.read_bytes())
    whole[len(whole) * percent // 100] ^= 1
    path.write_bytes(whole)


def deliver_and_restore(old, folder):
    """Returns how many of three mails were accepted. The restore must have them, and all that was backed up."""
    accepted = []
    for mail in (noise(f"new {number}", 100) for number in range(3)):
        with contextlib.suppress(smtplib.SMTPException):
            old.deliver(mail)
            accepted.append(mail)
    old.settle().ctl("backup", "run", check=False)
    with new_server(folder / "new", old.settings) as new:
        offline(new, "restore", check=False)
        assert new.start().folders(ALICE)["INBOX"]["messages"] >= (100 if accepted else 95) + len(accepted)
        with new.imap() as client:
            client.select()
            for number in range(len(accepted)):
                assert b"Subject: new" in client.fetch(str(101 + number), "BODY[]")[1][0][1]
    return len(accepted)


@embedded
@pytest.mark.parametrize(
    "percent", [pytest.param(n, marks=[] if n in (27, 84, 87) else pytest.mark.full) for n in range(0, 93, 3)]
)
def test_mail_that_is_accepted_after_a_flipped_bit_is_restored(old, tmp_path, percent):
    flip_bit(table_file(old), percent)
    try:
        old.start()
    except RuntimeError:  # the block has the feature level, beside the tasks
        assert percent >= 70 and "run `holdfastctl store repair`" in old.log_text().splitlines()[-1]
        offline(old, "store", "repair")
        old.start()
    old.ctl("check", check=False)
    accepted = deliver_and_restore(old.settle(), tmp_path)
    # The file begins with the head, and ends with the users and tasks. In between are message rows and content.
    assert accepted == 3 or (not 25 < percent < 70 and old.ctl_json("health")["outages"])


@embedded
@pytest.mark.full
def test_a_read_error_that_persists_is_damage(old, tmp_path):
    fault = Planted(tmp_path)
    old.start(prefix=fault.prefix)
    fault.set(f"sector {table_file(old)}")
    task = old.ctl_json("task", "submit", "repair")["id"]
    until(lambda: "Input/output error" in old.log_text() + old.ctl("task", "show", task).stdout)
    until(lambda: DAMAGED in health(old), 90)
    assert deliver_and_restore(old, tmp_path) == 3


@embedded
def test_mail_is_deferred_while_backups_cannot_save_it(old):
    _, put_back = cut_head(old.start(), ALICE)
    assert "its previous state" in end_of(old, start_run(old))["findings"][0]
    put_back()
    assert f"deferred for {ALICE}" in health(old) and old.ctl_json("health")["outages"] == 1
    with pytest.raises(smtplib.SMTPDataError, match="451"):
        old.deliver(noise("deferred", 100))
    with old.imap() as client:
        assert b"[UNAVAILABLE]" in client.append("INBOX", None, None, b"Subject: draft\r\n\r\n")[1][0]
    old.deliver(noise("other", 100), to=BOB)

    old.ctl("backup", "accept-risk")
    old.restart().deliver(noise("at risk", 100))
    assert "a restore will lose" in health(old) and "outages" not in old.ctl_json("health")
    back_up(old)
    assert "damaged rows" not in health(old)


@embedded
def test_restored_mail_is_not_deferred(old):
    with old.start().imap() as client:
        expunge(client, "1:3")
    _, put_back = cut_head(old, ALICE)
    end_of(old, start_run(old))
    put_back()
    assert f"deferred for {ALICE}" in health(old)

    old.ctl("restore-account", ALICE, "--run", "1")
    assert old.folders(ALICE)["INBOX"]["messages"] == 100


@embedded
def test_rows_that_the_scrub_finds_lost_stay_a_finding(old):
    with old.start().imap() as client:  # until the deliveries have left the head
        client.select()
        for sign in "+-" * 200:
            client.store("100", f"{sign}FLAGS", "\\Flagged")
    old.settle().stop()
    rows = RocksRows(old)
    rows.remove("account_log", rows.dump("account_log"))
    rows.remove("mailbox_message", rows.dump("mailbox_message")[:5])
    assert run_task(old.start(), "scrub")["counts"]["rows_lost"] == 5
    run_task(old.restart(), "check", BOB)
    assert f"rows are lost or damaged for {ALICE}" in health(old)

    old.ctl("repair", ALICE, "--accept-loss", check=False)
    assert "rows are lost" not in health(old.restart())
    old.ctl("restore-account", ALICE)
    assert old.folders(ALICE)["INBOX"]["messages"] == 100


@embedded
def test_lost_content_defers_nothing_and_its_finding_goes_with_the_user(tmp_path):
    with with_users(tmp_path / "old", backing_up(tmp_path)) as server:
        server.deliver(noise("lost", 600_000))
        largest_file(server.data / "content").unlink()
        server.restart().ctl("check", check=False)
        assert end_of(server, start_run(server))["counts"]["failed"]
        server.restart().deliver(noise("new", 100))
        for kind in ("recount", "solve"):  # they succeed, but read no content
            run_task(server, kind, ALICE)
        assert f"damaged or missing for {ALICE}" in health(server)
        control.succeed(server.data, "DELETE", f"/v1/users/{ALICE}")
        assert "damaged or missing for" not in health(server.restart())


@embedded
@pytest.mark.full
def test_collected_mail_is_found_and_restored_as_the_upgrade_guide_says(tmp_path):
    """The collector of 0.5.0 could see a moved message between its two locations."""
    with with_users(tmp_path / "old", backing_up(tmp_path, tasks__max_clock_jump=0, content__watch_rate=0)) as server:
        server.deliver(noise("contract", 100))
        with server.imap() as client:
            [content] = fetch_all(client).values()
            client.copy("1", "Archive")
            expunge(client)
        back_up(server)
        server.stop()
        rows = RocksRows(server)
        locations = [row for row in rows.dump("message") if row.key[0] == PLACE]
        rows.remove("message", locations)
        server.settings |= {"tests.clock_ahead": "32 d", "content.reclaim_interval": "100 ms"}
        server.start()
        until(lambda: server.metric("blobs_removed_total"))
        server.stop()
        rows.put("message", [row._replace(version=row.version + 1) for row in locations])

        assert f"{ALICE}: content lost 1" in server.start().ctl("check", check=False).stdout
        until_health(server.restart(), f"damaged or missing for {ALICE}")
        server.ctl("restore-account", ALICE)
        with server.imap() as client:
            assert list(fetch_all(client, "Archive").values()) == [content]
        assert "damaged or missing" not in health(server)
        server.ctl("check", ALICE)


@embedded
@pytest.mark.parametrize("is_accepted", [False, True])
def test_damaged_content_is_a_finding_until_it_is_purged(tmp_path, is_accepted):
    with with_users(tmp_path / "old", backing_up(tmp_path)) as server:
        server.deliver(noise("damaged", 600_000))
        server.settle().stop()
        flip_bit(largest_file(server.data / "content"), 50)
        assert server.start().ctl("repair", ALICE, check=False).returncode == 1
        if is_accepted:
            assert "deleted and purged" in server.ctl("repair", ALICE, "--accept-loss", check=False).stdout
            assert f"damaged or missing for {ALICE}" in health(server)
        with server.imap() as client:
            expunge(client)

        server.settle().restart().ctl("vault", "restore", ALICE, "--all", check=False)
        until_health(server, "stored mail is damaged or missing;")
        assert f"{ALICE}: content lost 1" in server.ctl("check", check=False).stdout
        assert "vault purge ADDRESS ID" in health(server)

        [message] = listed(server)
        assert any("content-lost" in line and message["id"] in line for line in server.log_text().splitlines())
        server.ctl("vault", "purge", ALICE, message["id"])
        server.ctl("check")
        back_up(server)
        until(lambda: "damaged or missing" not in health(server))


@embedded
@pytest.mark.usefixtures("relaying")
@pytest.mark.parametrize("table", ["account", "user", "queue_mail", "task"])
def test_all_mail_is_deferred_while_a_run_cannot_read_a_table(old, table):
    # Incompressible rows give the table a block that can be found, and that only a listing reads.
    rows = RocksRows(old)
    padding = [Row(b"\xee" * 15 + bytes([n]), b"\x7f", 1, random.Random(n).randbytes(1000)) for n in range(200)]
    if table == "task":  # beside the installation's id, without which a run fails as a whole
        [partition] = {row.partition for row in rows.dump(table) if row.key[:1] == b"\x01"}
        padding = [row._replace(partition=partition, key=b"\x7f" + row.partition) for row in padding]
    rows.put(table, padding)
    old.start().compact()
    old.stop()
    mark = padding[100].value[500:532]
    [path] = [path for path in (old.data / "rows").glob("*.sst") if mark in path.read_bytes()]
    whole = path.read_bytes()
    path.write_bytes(whole.replace(mark, bytes(len(mark))))

    old.start().ctl("backup", "run", check=False)
    assert "deferred for all accounts" in health(old.settle())
    old.add_user("carol@example.org")
    with pytest.raises(smtplib.SMTPDataError, match="451"):
        old.deliver(noise("deferred", 100), to="carol@example.org")
    with pytest.raises(smtplib.SMTPDataError, match="451"), old.submission() as client:
        client.sendmail(ALICE, "far@example.net", f"From: {ALICE}\r\n\r\nout\r\n")

    old.ctl("backup", "accept-risk")
    old.ctl("backup", "run", check=False)
    old.deliver(noise("at risk", 100))
    assert "a restore will lose" in health(old)

    old.stop()
    path.write_bytes(whole)
    (old.data / "rows" / "DAMAGED").unlink()
    rows.remove(table, padding)
    back_up(old.start())
    assert "damaged rows" not in health(old)
