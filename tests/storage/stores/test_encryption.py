"""Encryption at rest: nothing stored shows a mail or a secret, and a key can be retired while mail is served."""

import base64
import contextlib
import imaplib
import json
import os
import pathlib
import re
import socket
import subprocess
import threading

import pytest

from support import control, marked, totp
from support.backups import (
    ALICE,
    BOB,
    assert_sound,
    back_up,
    backing_up,
    flip_bit,
    key_file,
    largest_file,
    new_server,
    noise,
    offline,
    restored,
    runs,
    start_run,
    with_users,
)
from support.growing import refusal, store
from support.large_mail import Imap
from support.limited_bucket import LimitedBucket
from support.name_server import NameServer
from support.new_server import NewServer
from support.nodes import nodes_over
from support.patience import until
from support.sending import fetch_whole, message, queued, submit
from support.server import HOLDFASTD, QUICK_TOKEN
from support.tasks import end_of, show


def add_first(keys, name):
    former = keys.read_text()
    keys.write_text(key_file(keys, name).read_text() + former)


def keep_first(keys):
    keys.write_text(keys.read_text().splitlines(keepends=True)[0])


def needed_keys(server):
    return [re.sub(r" \(.*", "", key) for key in server.ctl_json("store", "status")["keys"]]


def start_task(server):
    return json.loads(control.succeed(server.data, "POST", "/v1/store/encrypt", {}))["id"]


def check(server):
    server.write_configuration()
    return subprocess.run(
        [HOLDFASTD, "--check", "--config", server.config, "--data", server.data], capture_output=True, text=True
    )


@contextlib.contextmanager
def with_key(folder, **more):
    keys = key_file(folder / "keys", "old")
    with with_users(folder / "site", {"content.key_file": keys} | QUICK_TOKEN | more) as server:
        yield server, keys


def on_disk(server):
    return marked.files(server.data) + marked.embedded_rows(server)


@pytest.mark.embedded("it reads the store's files")
@pytest.mark.alarms
def test_a_stolen_disk_or_backup_shows_no_marker(tmp_path):
    with with_key(tmp_path, **marked.settings(tmp_path) | backing_up(tmp_path)) as (server, _):
        mail = marked.Marked(server)
        back_up(server)
        server.kill()
        assert list((server.data / "index").rglob("*.sqlite"))
        assert not mail.visible_in(on_disk(server) + marked.files(tmp_path / "backup"))
        with restored(tmp_path / "new", server.settings) as new:
            mail.assert_readable(new)
            new.kill()
            assert not mail.visible_in(on_disk(new))


@pytest.mark.embedded("it reads the store's files")
@pytest.mark.alarms
def test_a_used_store_is_encrypted_by_one_command(tmp_path):
    """Before the command, the search finds the markers, which shows that it can."""
    with with_users(tmp_path / "site", marked.settings(tmp_path) | backing_up(tmp_path)) as server:
        mail = marked.Marked(server)
        back_up(server)
        server.stop()
        assert set(mail.markers) - mail.visible_in(on_disk(server)) == {"author of queued"}
        assert "body of large" in mail.visible_in(marked.files(tmp_path / "backup"))

        assert "keep a copy" in store(server, "encrypt").stdout
        added = dict(re.findall(r'(key_file|accept_plain): "?([^"\n]+)', server.config.read_text()))
        server.settings["content.key_file"] = added["key_file"]
        assert "content.accept_plain" in check(server).stderr
        server.settings["content.accept_plain"] = added["accept_plain"]
        assert check(server).returncode == 0
        assert "remove content.accept_plain" in store(server.start(), "encrypt").stdout
        server.ctl("backup", "prune", "--remove", "1")

        del server.settings["content.accept_plain"]
        mail.assert_readable(server.restart())
        assert_sound(server)
        server.kill()
        assert not mail.visible_in(on_disk(server) + marked.files(tmp_path / "backup"))


@pytest.mark.embedded("it reads the store's files")
def test_init_makes_a_key(tmp_path):
    with NameServer() as names, NewServer(tmp_path, names) as server:
        assert "keep a copy" in server.init("--encrypt")
        assert (server.folder / "content.key").stat().st_mode & 0o777 == 0o640
        assert b"PRIVATE KEY" not in marked.files(server.data)
        assert len(needed_keys(server.start())) == 1 and "no key" not in needed_keys(server)


@pytest.mark.embedded("it reads the store's files")
@pytest.mark.alarms
def test_files_that_last_only_a_while_are_encrypted(tmp_path):
    """These are the spool of a large mail, which has no name, and the credentials of a domain's import."""
    word = b"m" + os.urandom(12).hex().encode()
    with with_key(tmp_path) as (server, _), server.imap() as client, socket.create_server(("127.0.0.1", 0)) as silent:
        client.send(b"a APPEND INBOX {200000+}\r\n" + word * 6000)

        def spooled():
            descriptors = pathlib.Path(f"/proc/{server.process.pid}/fd").iterdir()
            return [
                path.read_bytes() for path in descriptors if re.search(r"/data/#\d+ .deleted", os.path.realpath(path))
            ]

        until(lambda: any(spooled()))
        assert word not in b"".join(spooled())
        client.send(word * 2000 + b"\r\n")
        assert any(line.startswith(b"a OK") for line in iter(client.readline, b""))

        source = {"host": "127.0.0.1", "port": silent.getsockname()[1], "security": "clear", "master": "master"}
        control.succeed(server.data, "POST", "/v1/domains/example.org/imports", source | {"password": word.decode()})
        [secret] = server.data.glob("IMPORT_SECRET-*")
        assert word not in secret.read_bytes()
        assert "import of a domain" in end_of(server, start_task(server))["error"]
        source, _ = silent.accept()
        with source, source.makefile("rb") as requests:
            source.sendall(b"* OK [CAPABILITY IMAP4rev1 AUTH=PLAIN SASL-IR] Ready\r\n")
            for line in requests:
                if b"AUTHENTICATE" in line:
                    break
                source.sendall(b"* CAPABILITY IMAP4rev1 AUTH=PLAIN SASL-IR\r\n%s OK Done\r\n" % line.split()[0])
            if line.rstrip().endswith(b"PLAIN"):
                source.sendall(b"+ \r\n")
                line = requests.readline()
            assert word in base64.b64decode(line.split()[-1])


@pytest.mark.alarms
def test_health_says_that_opensearch_is_not_encrypted(tmp_path):
    with with_key(tmp_path, **{"search.index": "opensearch", "opensearch.hosts": "http://127.0.0.1:1"}) as (server, _):
        assert "encryption of the search index" in server.ctl("health", check=False).stdout


def test_threads_and_traces_reach_mail_from_before_the_encryption(tmp_path):
    def reply(name, parent):
        server.deliver(message("Re: Plan", fields=f"Message-ID: <{name}@x>\r\nReferences: <{parent}@x>\r\n"))

    with with_users(tmp_path / "site", {}) as server:
        server.deliver(message("Plan", fields="Message-ID: <first@x>\r\n"))
        server.settings |= {"content.key_file": key_file(tmp_path / "keys"), "content.accept_plain": "yes"}
        server.restart()
        reply("second", "first")
        server.restart()
        reply("third", "second")
        with server.imap() as client:
            client.select()
            threads = [re.search(rb"THREADID \((.*?)\)", line)[1] for line in client.fetch("1:3", "THREADID")[1]]
        assert len(threads) == 3 and len(set(threads)) == 1
        for name in "first", "third":
            assert "INBOX" in server.ctl("trace", f"<{name}@x>").stdout


@pytest.mark.embedded("it reads the store's rows")
def test_hashes_that_name_rows_confirm_no_guess(tmp_path):
    """Two servers without a key store the same hashes for the same mail."""

    def hashes(name, settings):
        with with_users(tmp_path / name, settings) as server:
            received = "Received: from a by b id 1; Fri, 8 Jan 2027 10:00:00 +0000\r\n"
            server.deliver(message(fields=received + "Message-ID: <1@x>\r\n"))
        rows = {table: marked.embedded_table(server, table).split() for table in ("message_name", "thread_key", "once")}
        return {rows["message_name"][0], rows["thread_key"][1], rows["once"][0][32:]}

    plain = hashes("plain", {})
    assert plain == hashes("plain again", {})
    assert not plain & hashes("encrypted", {"content.key_file": key_file(tmp_path / "keys")})


def test_backups_never_use_a_key_twice(tmp_path):
    with with_key(tmp_path, **backing_up(tmp_path)) as (server, _):
        server.deliver(message())
        back_up(server)
        back_up(server, full=True)
    packs = marked.files(tmp_path / "backup/packs")
    salts = re.findall(rb"\x89HFSEAL(.)\x01old\0{13}.{12}(.{32})", packs, re.DOTALL)
    copies = len(re.findall(b"\x89HFSEAL", packs))
    assert len(set(salts)) == copies > 4 and {version for version, _ in salts} == {b"\2"}


@pytest.mark.alarms
def test_a_key_is_retired_after_a_reload(tmp_path):
    more = marked.settings(tmp_path) | backing_up(tmp_path) | {"content.inline_max": "4 KiB"}
    with with_key(tmp_path, **more) as (server, keys):
        server.use_clock()
        mail = marked.Marked(server.restart())
        back_up(server)
        assert "still encrypts" in server.ctl("store", "retire-key", "old", check=False).stderr
        assert "has no key" in server.ctl("store", "retire-key", "other", check=False).stderr

        add_first(keys, "new")
        both = keys.read_text()
        keep_first(keys)
        assert "key old" in server.reload() and "key old" in check(server).stderr
        keys.write_text(both)
        server.reload()
        assert needed_keys(server) == ["key new", "key old"]

        task = start_task(server)
        until(lambda: show(server, task)["state"] == "running")
        mail.assert_readable(server)
        assert not show(server, task)["counts"]["rows"], "writes with the old key may still be under way"
        server.clock.skip(61)
        ended = end_of(server, task)
        assert ended["state"] == "done" and "the key old may leave" in str(ended["findings"]), ended
        assert needed_keys(server) == ["key new"] and runs(server) == [1, 2]

        keep_first(keys)
        assert "file-not-reloaded" not in server.reload()
        mail.assert_readable(server)
        mail.assert_readable(server.restart())
        assert_sound(server)
        with restored(tmp_path / "new", server.settings) as new:
            mail.assert_readable(new)


@contextlib.contextmanager
def reading(server, contents):
    """Reads all mail in pieces for the time of the block. Only a killed server may fail that."""
    is_over, faults = threading.Event(), []

    def read():
        while not is_over.is_set():
            with contextlib.suppress(OSError, imaplib.IMAP4.abort), server.imap() as client:
                client.select()
                for number, content in enumerate(contents, 1):
                    at = len(content) * 2 // 3
                    reply = client.fetch(str(number), f"(BODY.PEEK[]<{at}.500>)")
                    if reply[0] != "OK" or reply[1][0][1] != content[at : at + 500]:
                        faults.append(reply)
            is_over.wait(0.005)

    thread = threading.Thread(target=read)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()
    assert not faults


def fill(server, count):
    contents = [noise(f"mail {number}", 700_000 if number % 4 == 0 else 2000) for number in range(count)]
    with server.imap() as client:
        for content in contents:
            assert client.append("INBOX", None, None, content)[0] == "OK"
    return contents


def assert_whole(server, contents):
    with server.imap() as client:
        client.select()
        assert [item[1] for item in client.fetch("1:*", "(BODY.PEEK[])")[1] if isinstance(item, tuple)] == contents
    assert_sound(server)


@pytest.mark.alarms
@pytest.mark.parametrize("begins_plain", [False, pytest.param(True, marks=pytest.mark.full)])
def test_kills_during_a_retirement_lose_nothing(tmp_path, begins_plain):
    """The server is killed whenever the task has made progress, while a client reads and the collector runs."""
    settings = {"content.reclaim_interval": "100 ms", "tasks.rate": 150, "content.compression": "none"}
    keys = key_file(tmp_path / "keys", "old")
    with with_users(tmp_path / "site", settings | ({} if begins_plain else {"content.key_file": keys})) as server:
        contents = fill(server, 16)
        add_first(keys, "new")
        server.settings |= {"content.key_file": keys, "content.accept_plain": "yes"}
        task = start_task(server.restart())
        kills = 0
        with reading(server, contents):
            while (before := show(server, task))["state"] in ("queued", "running"):
                until(lambda: (now := show(server, task))["counts"] != before["counts"] or now["state"] == "done")  # noqa: B023
                server.kill()
                server.start()
                kills += 1
        assert before["state"] == "done" and kills > 1, before

        keep_first(keys)
        del server.settings["content.accept_plain"]
        assert_whole(server.restart(), contents)


def test_plain_mail_is_read_in_parts_while_it_is_encrypted(tmp_path):
    """The reader has cached that the mail is plain."""
    with with_users(tmp_path / "site", {"content.compression": "none", "content.cache": 0} | QUICK_TOKEN) as server:
        contents = fill(server, 5)
        server.settings |= {"content.key_file": key_file(tmp_path / "keys"), "content.accept_plain": "yes"}
        with reading(server.restart(), contents), server.imap() as client:
            client.select()
            for _ in range(2):
                assert client.fetch("1", "(BODY.PEEK[]<500000.50>)")[1][0][1] == contents[0][500_000:500_050]
                assert end_of(server, start_task(server))["state"] == "done"


@pytest.mark.alarms
def test_a_bucket_is_encrypted_again_and_takes_an_older_run(tmp_path):
    with LimitedBucket(tmp_path) as bucket:
        with with_key(tmp_path, **bucket.settings | backing_up(tmp_path)) as (server, keys):
            contents = fill(server, 3)
            back_up(server)
            add_first(keys, "new")
            server.restart().ctl("store", "retire-key", "old")
            assert {bucket.objects[key][0][9:13] for key in bucket.content()} == {b"new\0"}
        with new_server(tmp_path / "new", server.settings) as new:
            marker = offline(new, "restore", "--run", "1", check=False).stderr.split()[-1]
            bucket.objects[marker] = (b"", {})
            offline(new, "restore", "--run", "1")
            assert_whole(new.start(), contents)


@pytest.mark.embedded("it damages a content file")
@pytest.mark.alarms
def test_a_key_stays_needed_while_damaged_content_or_a_failed_backup_has_it(tmp_path):
    with with_key(tmp_path, **backing_up(tmp_path)) as (server, keys):
        fill(server, 1)
        path = largest_file(server.data / "content")
        flip_bit(path)
        add_first(keys, "new")
        assert "is damaged" in server.restart().ctl("store", "retire-key", "old", check=False).stdout
        assert needed_keys(server) == ["key new", "key old"]

        flip_bit(path)
        (tmp_path / "backup").mkdir(exist_ok=True)
        (tmp_path / "backup/packs").write_text("in the way")
        task = start_task(server)
        until(lambda: "waiting for the full backup" in str(show(server, task)))
        [backup] = [one["id"] for one in server.ctl_json("task", "list")["tasks"] if one["kind"] == "backup"]
        server.ctl("task", "cancel", backup)
        ended = end_of(server, task)
        assert ended["state"] == "failed" and "backup is not complete" in ended["error"]
        assert needed_keys(server) == ["key new", "key old"]


def give_up(server, keys):
    """Replaces the key, and returns its line."""
    old = keys.read_text()
    server.stop()
    key_file(keys, "new")
    assert "key old" in refusal(server)
    store(server, "accept-loss")
    server.start()
    return old


@pytest.mark.alarms
def test_after_a_lost_key_the_guide_gives_a_working_server(tmp_path):
    with with_key(tmp_path, **marked.settings(tmp_path) | backing_up(tmp_path)) as (server, keys):
        marked.Marked(server)
        server.ctl("drop-list", "add", "ann@example.net", ALICE)
        assert "not lost" in server.ctl("store", "retire-key", "old", "--lost", check=False).stderr
        give_up(server, keys)
        for user in ALICE, BOB:
            server.ctl("repair", user, "--accept-loss")
        assert server.ctl("totp", "show", BOB, check=False).returncode, "a lost key must not count as none"
        server.ctl("totp", "disable", BOB)
        assert server.ctl_json("store", "retire-key", "old", "--lost")["counts"]["discarded_rows"]

        server.ctl("dkim", "generate", "example.org")
        submit(server, "far@example.net")
        assert [one["recipient"] for one in queued(server)] == ["far@example.net"]
        server.deliver(message("new"))
        with server.imap() as client:
            client.select()
            assert b"Subject: new" in fetch_whole(client, "*")
        back_up(server)


@pytest.mark.alarms
def test_a_lost_key_that_comes_back_is_needed_again(tmp_path):
    with with_key(tmp_path) as (server, keys):
        contents = fill(server, 2)
        old = give_up(server, keys)
        new = keys.read_text()
        keys.write_text(new + old)
        server.reload()
        assert needed_keys(server) == ["key new", "key old"]
        server.restart().ctl("store", "retire-key", "old")
        keys.write_text(new)
        assert needed_keys(server.restart()) == ["key new"]
        assert_whole(server, contents)


@pytest.mark.alarms
def test_a_lost_key_that_comes_back_during_a_retirement_loses_nothing(tmp_path):
    with with_key(tmp_path, **backing_up(tmp_path)) as (server, keys):
        contents = fill(server, 2)
        old = give_up(server, keys)
        new = keys.read_text()
        obstacle = tmp_path / "backup" / "packs"
        obstacle.parent.mkdir(exist_ok=True)
        obstacle.write_text("a file in the place of the directory")
        server.ctl("repair", BOB, "--accept-loss")
        server.deliver(noise("large", 600000), BOB)
        task = start_task(server)
        until(lambda: "waiting for the full backup" in str(show(server, task)))
        keys.write_text(new + old)
        server.stop()
        obstacle.unlink()
        assert end_of(server.start(), task)["state"] == "done"
        keys.write_text(new)
        assert_whole(server.restart(), contents)


@pytest.mark.alarms
def test_retiring_one_lost_key_keeps_the_rows_of_another(tmp_path):
    with with_key(tmp_path, **marked.settings(tmp_path)) as (server, keys):
        submit(server, "first@example.net")
        add_first(keys, "second")
        submit(server.restart(), "second@example.net")
        second = give_up(server, keys).splitlines(keepends=True)[0]
        server.ctl("store", "retire-key", "old", "--lost", check=False)
        keys.write_text(keys.read_text() + second)
        assert [one["recipient"] for one in queued(server.restart())] == ["second@example.net"]


@pytest.mark.alarms
def test_a_backup_keeps_two_step_login_on_if_its_key_is_unreadable(tmp_path):
    with with_key(tmp_path, **backing_up(tmp_path)) as (server, keys):
        offer = server.ctl_json("totp", "offer", BOB)
        server.ctl("totp", "enable", BOB, "--", offer["key"], totp.code(offer["secret"]))
        give_up(server, keys)
        for user in ALICE, BOB:
            server.ctl("repair", user, "--accept-loss")
        assert "a row of totp is damaged" in str(end_of(server, start_run(server)))
        with new_server(tmp_path / "new", server.settings) as new:
            offline(new, "restore", check=False)
            new.start().imap(ALICE).logout()
            with pytest.raises(imaplib.IMAP4.error, match="AUTHENTICATIONFAILED"):
                new.imap(BOB)


@pytest.mark.embedded("a database has no checkpoints")
def test_a_checkpoint_names_the_key_that_it_needs(tmp_path):
    with with_key(tmp_path) as (server, keys):
        server.ctl("backup", tmp_path / "copy")
        add_first(keys, "new")
        server.restart().ctl("store", "retire-key", "old")
        keep_first(keys)
        assert "key old" in offline(server, "restore-account", tmp_path / "copy", ALICE, check=False).stderr


@pytest.mark.alarms
def test_a_cluster_retires_a_key_only_when_every_node_has_the_new_one(tmp_path, postgresql):
    keys = key_file(tmp_path / "keys", "old")
    settings = {name.replace(".", "__"): value for name, value in marked.settings(tmp_path).items()}
    with (
        postgresql.keyspace() as database,
        nodes_over(tmp_path, postgresql, database, content__key_file=keys, **settings) as nodes,
    ):
        one, two = nodes.servers
        mail = marked.Marked(one)
        stored = postgresql.sql("SELECT * FROM holdfast.records", database)
        assert ALICE.encode().hex() in stored and not mail.visible_in(stored.encode())

        old = keys.read_text()
        new = key_file(tmp_path / "new", "new").read_text()
        keys.write_text(old + new)
        two.reload()
        keys.write_text(new + old)
        assert "does not encrypt with the key new" in end_of(one.restart(), start_task(one))["error"]

        two.restart()
        mail.assert_readable(two)
        one.ctl("store", "retire-key", "old")
        mail.assert_readable(two)
        keep_first(keys)
        mail.assert_readable(one.restart())
        assert_sound(one)
        stored = postgresql.sql("SELECT * FROM holdfast.records", database)
        assert b"\x89HFSEAL\2\1new".hex() in stored and b"\x89HFSEAL\2\1old".hex() not in stored


def test_a_retirement_reaches_every_page_of_rows_and_content(tmp_path):
    """A page has 64 rows of a partition, or 256 partitions or objects; in later rounds, 512 objects."""
    contents = [b"Subject: %d\r\n\r\ntext\r\n" % number for number in range(520)]
    with with_key(tmp_path, **{"content.inline_max": 0, "tasks.rate": 0, "search.index": "none"}) as (server, keys):
        with Imap(server.port("imap"), ALICE) as client:
            client.append(contents)
        for number in range(70):  # a drop list is one partition
            control.succeed(server.data, "PUT", f"/v1/drop-list/sender{number}@example.net")
        dropped = control.get(server.data, "/v1/drop-list")
        add_first(keys, "new")
        ended = end_of(server, start_task(server.restart()))
        assert ended["state"] == "done" and needed_keys(server) == ["key new"], ended

        keep_first(keys)
        assert_whole(server.restart(), contents)
        assert control.get(server.data, "/v1/drop-list") == dropped
