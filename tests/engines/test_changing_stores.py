"""The steps of the guide "From one server to a cluster", and moves of content."""

import contextlib
import json
import socket
import time
import uuid

import pytest

from engines.test_init_stores import write
from nemesis import growing
from support import control
from support.backups import (
    ALICE,
    BOB,
    assert_sound,
    back_up,
    backing_up,
    flip_bit,
    key_file,
    largest_file,
    noise,
    offline,
    with_users,
)
from support.everything import change, everything, fill, modseqs, then_same
from support.growing import as_fallback, follow_the_guide, refusal, start_store, store, successor
from support.name_server import NameServer
from support.new_server import NewServer
from support.nodes import PATIENT_DATABASE, cassandra_settings, engine_settings, nodes_over
from support.patience import until
from support.receiver import Receiver
from support.sending import inbox, message, sending_to, submit, until_attempted
from support.smtp_peer import Remote
from support.tasks import end_of, show

pytestmark = pytest.mark.timeout(900)


@pytest.fixture(params=["postgresql", pytest.param("cassandra", marks=pytest.mark.full)])
def database(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def stores(database):
    with database.keyspace() as name:
        yield engine_settings(database, name) | PATIENT_DATABASE


@pytest.fixture
def bucket(s3, tmp_path):
    return s3.settings(tmp_path, f"{uuid.uuid4().hex}/")


@pytest.mark.full
def test_the_guide_leads_to_cassandra(cassandra, s3):
    name = f"test_{uuid.uuid4().hex[:12]}"
    addresses = {
        "10.0.0.1, 10.0.0.2, 10.0.0.3": cassandra.address(1),
        "dc1=3": f"dc1=1\n  keyspace: {name}\n  request_timeout: 30 s",
        "https://s3.example.org": s3.ENDPOINT,
        "example-mail": f"{s3.BUCKET}\n  prefix: {name}/",
    }
    follow_the_guide("cassandra", addresses, {"cassandra.password": "unused\n", "s3.secret": s3.SECRET_KEY + "\n"})
    with cassandra.session() as session:
        session.execute(f"DROP KEYSPACE {name}", timeout=120)


def test_a_bucket_is_reused_by_later_attempts_of_its_own_site_until_it_has_served(tmp_path, s3, bucket, postgresql):
    def attempt(server, verb, settings=bucket, database=None):
        with postgresql.keyspace() as name:
            new = successor(server, postgresql.settings(database or name) | PATIENT_DATABASE | settings, in_place=True)
            return new, store(server, verb, new.config, check=False)

    with with_users(tmp_path / "old", {}) as old, with_users(tmp_path / "other", {}) as other:
        old.deliver(message("kept"))
        with postgresql.keyspace() as name:
            assert not attempt(old, "copy", {}, name)[1].returncode
            assert "begins again" in attempt(old, "copy", bucket, name)[1].stderr
        assert "another installation" in attempt(other, "copy")[1].stderr

        store(old, "cancel")
        assert not attempt(old, "switch")[1].returncode
        store(old, "revive", "--never-served")
        new, done = attempt(old, "switch")
        assert not done.returncode, done.stderr
        with new.start():
            assert [mail["Subject"] for mail in inbox(new)] == ["kept"]
            until(lambda: len(s3.keys(bucket["s3.prefix"] + "installation/")) == 1)
            assert "installation" not in new.ctl("health", check=False).stdout

        store(old, "revive", "--never-served")
        assert "another installation" in attempt(old, "copy")[1].stderr


def test_a_store_that_the_content_has_left_is_refused_until_it_moves_back(tmp_path, bucket):
    """The old store still has all the mail, so no sample would refuse it."""
    with with_users(tmp_path / "site", {}) as server:
        server.deliver(message())
        server.settings = bucket | {"content.fallback_store": "database"}
        store(server.restart(), "move-content")
        server.stop()
        server.settings = {}
        assert "has moved out of the database" in refusal(server)

        server.settings = as_fallback(bucket)
        store(server.start(), "move-content")
        server.settings = {}
        assert len(inbox(server.restart())) == 1


@pytest.mark.parametrize("way", ["switch", "restore"])
def test_a_released_bucket_stays_released_in_the_next_store(tmp_path, s3, bucket, postgresql, way):
    second = backing_up(tmp_path) | s3.settings(tmp_path, f"{uuid.uuid4().hex}/")
    with with_users(tmp_path / "site", bucket) as old, postgresql.keyspace() as name:
        old.deliver(message())
        old.settings = second | as_fallback(bucket)
        store(old.restart(), "move-content")
        old.settings = second
        back_up(old.restart())
        with successor(old, postgresql.settings(name) | PATIENT_DATABASE) as new:
            if way == "switch":
                store(old, "switch", new.config)
            else:
                new.settings |= s3.settings(tmp_path, f"{uuid.uuid4().hex}/")
                offline(new, "schema", "create")
                offline(new, "restore")
            old.stop()
            assert "has moved out of bucket" in refusal(successor(new, bucket, "stale"))
            assert len(inbox(new.start())) == 1


def test_a_stale_copy_of_the_bucket_does_not_lock_the_right_one_out(tmp_path, s3, bucket):
    """The small mail is inline, and only makes the store larger than the sample."""
    settings = bucket | {"content.inline_max": "8 KiB", "search.index": "none"}
    with with_users(tmp_path / "site", settings) as server:
        server.deliver(noise("in the bucket", 20_000))
        with server.imap() as client:
            client.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for number in range(1000):
                client.append("INBOX", None, None, b"Subject: %d\r\n\r\nx\r\n" % number)
        server.settle()
        for key in s3.keys(bucket["s3.prefix"]):
            s3.put(f"copy-{key}", s3.get(key))

        for prefix in f"copy-{bucket['s3.prefix']}", bucket["s3.prefix"]:
            server.settings = settings | {"s3.prefix": prefix}
            assert server.restart().ctl_json("store", "status")["content"] == [f"bucket {s3.BUCKET}/{prefix}"]


def test_a_move_does_not_release_an_unmounted_content_folder(tmp_path, bucket):
    with with_users(tmp_path / "site", {}) as server:
        server.deliver(noise("a file", 600_000))
        server.stop()
        (server.data / "content").rename(tmp_path / "volume")
        server.settings = bucket | {"content.fallback_store": "database"}
        said = store(server.start(), "move-content", check=False).stdout
        assert "no trace" in said and "the database" in server.ctl_json("store", "status")["content"]

        server.stop()
        store(server, "accept-loss")
        said = store(server.start(), "move-content", check=False).stdout
        assert "some content is lost" in said and "you can remove" in said


def test_a_rehearsal_removes_nothing_from_a_shared_bucket_until_it_takes_over(tmp_path, s3, bucket, postgresql):
    def objects():
        return [key for key in s3.keys(bucket["s3.prefix"]) if "/installation/" not in key]

    settings = backing_up(tmp_path) | bucket | {"content.reclaim_interval": "100 ms", "content.purge_after": "1 s"}
    with with_users(tmp_path / "site", settings) as real, postgresql.keyspace() as name:
        real.deliver(message())
        real.stop()
        with successor(real, postgresql.settings(name) | PATIENT_DATABASE) as rehearsal:
            said = offline(rehearsal, "schema", "import", real.data).stderr
            with rehearsal.start().imap() as client:
                client.select("INBOX")
                client.store("1", "+FLAGS", r"(\Deleted)")
                client.expunge()
            rehearsal.settle().ctl("vault", "purge", ALICE, "--all")
            rehearsal.settle()
            assert "removes no content" in rehearsal.log_text()
            assert len(objects()) == 1 and "shares the old store's bucket" in said

            back_up(rehearsal, take_over=True)
            until(lambda: not objects(), 20)


@pytest.mark.full
def test_cassandra_is_retired_only_when_each_node_has_signed_off(tmp_path, cassandra, keyspace):
    settings = backing_up(tmp_path) | PATIENT_DATABASE | {"health.probe_interval": "200 ms"}
    with nodes_over(tmp_path, cassandra, keyspace, **settings) as nodes:
        one, _ = nodes.servers
        silent = nodes.start(**settings, server__name="silent.example.org")
        until(lambda: len(one.ctl_json("nodes")["nodes"]) == 3)
        silent.kill()
        assert "cut off: silent.example.org. Make" in offline(one, "backup", "final", check=False).stderr
        assert "retired" in offline(one, "backup", "final", "--nodes-stopped").stdout


def test_everything_comes_along(tmp_path, stores, bucket):
    with Remote() as remote, contextlib.closing(Receiver(b"k" * 32)) as receiver:
        (tmp_path / "key").write_bytes(receiver.key)
        (tmp_path / "hooks").write_text(f"crm {receiver.url}/crm {tmp_path}/key delivered\n")
        hook = {"webhook.hooks": tmp_path / "hooks", "activity.mail_log": "yes"}
        with with_users(tmp_path / "site", backing_up(tmp_path) | sending_to(remote) | hook) as old:
            fill(old, ALICE, 50)
            known = modseqs(old, ALICE)
            back_up(old)
            new = successor(old, stores | bucket, in_place=True)
            store(old, "copy", new.config)

            change(old, ALICE)
            with old.smtp() as client:
                client.sendmail("far@example.net", [ALICE, BOB], noise("a shared file", 600_000, "far@example.net"))
            remote.replies["*"] = "450 4.2.0 Later"
            submit(old, "far@example.net", noise("queued", 600_000))
            until_attempted(old)
            old.settle()
            receiver.behave["/crm"] = [503] * 100
            old.deliver(message("pending event"), BOB)
            shown = everything(old, ALICE, known)
            store(old, "switch", new.config)
            assert old.process.wait() == 0 and "retired" in refusal(old)

        remote.replies, receiver.behave["/crm"] = {}, []
        taken = len(receiver.of("/crm", BOB))
        with new.start():
            then_same(everything(new, ALICE, known), shown)
            assert "far@example.net" in new.ctl("find-mail", "--sender", ALICE).stdout
            new.ctl("queue", "flush", "--all")
            until(lambda: remote.mails and len(receiver.of("/crm", BOB)) > taken, 120)
            assert len(inbox(new, BOB)) == back_up(new)["run"] == 2
            assert_sound(new)


@pytest.mark.parametrize("way", ["restore", pytest.param("import", marks=pytest.mark.full)])
def test_a_node_that_init_has_set_up_and_that_has_run_takes_the_mail(tmp_path, stores, bucket, way):
    backup = {"backup.directory": tmp_path / "backup"}
    with with_users(tmp_path / "old", backing_up(tmp_path)) as old, NameServer() as names:
        old.deliver(noise("kept", 600_000))
        offline(old, "backup", "final")
        words = ("restore", "--keep-uidvalidity") if way == "restore" else ("schema", "import", old.data)
        with NewServer(tmp_path, names, {"health.notify_after": "1 ms", "health.mail_interval": "100 ms"}) as new:
            new.init("--no-acme", "--stores", write(tmp_path / "stores.yaml", stores | bucket | backup))
            new.start()
            until(lambda: "health-notice-sent" in new.log_text())
            new.stop()
            offline(new, *words)
            new.settings["health.notify_after"] = "1 h"
            assert [user["address"] for user in new.start().ctl_json("user", "list")["users"]] == [ALICE, BOB]
            with new.imap(tls=True) as client:
                client.select("INBOX")
                assert client.uid("FETCH", "1", "(BODY.PEEK[])")[1][0][1].endswith(noise("kept", 600_000))
            assert_sound(new)
            new.stop()
            assert offline(new, *words, check=False).returncode


def test_from_postgresql_to_cassandra_the_content_stays_in_its_bucket(
    tmp_path, postgresql, cassandra, keyspace, bucket
):
    with postgresql.keyspace() as name, nodes_over(tmp_path, postgresql, name, **bucket, **PATIENT_DATABASE) as nodes:
        old, other = nodes.servers
        growing.fill(old, 1000)
        before = growing.listing(old, ALICE)
        with successor(old, cassandra_settings(cassandra, keyspace)) as new:
            assert "store switch" in store(old, "copy", new.config, check=False).stderr
            with start_store(old, "switch", new.config) as command:
                said = {" ".join(line.split()): time.monotonic() for line in command.stdout}
            assert command.returncode == 0 and not other.is_running(), said
            print(f"1000 messages took {said['Opening the new store.'] - said['Copying.']:.1f} s:", *said)
            assert "retired" in refusal(other)
            assert growing.listing(new.start(), ALICE) == before
            assert_sound(new)


def test_content_moves_to_s3_despite_kills_and_then_the_rows_follow(tmp_path, s3, bucket, postgresql):
    with with_users(tmp_path / "site", {"search.index": "none"}) as server, postgresql.keyspace() as name:
        growing.fill(server, 300)
        before, local = [mail.as_bytes() for mail in inbox(server)], server.settings
        server.stop()
        server.settings = local | bucket
        assert "content.store" in refusal(server) and not s3.keys(bucket["s3.prefix"])
        server.settings |= {"content.fallback_store": "database"}
        server.start().stop()
        del server.settings["content.fallback_store"]
        assert "content.fallback_store" in refusal(server)
        server.settings |= {"content.fallback_store": "database"}
        server.start().deliver(message("new"), BOB)
        assert [mail.as_bytes() for mail in inbox(server)] == before
        new = successor(server, postgresql.settings(name) | PATIENT_DATABASE | {"content.fallback_store": "none"})
        assert "move-content" in store(server, "copy", new.config, check=False).stderr

        damaged = largest_file(server.data / "content")
        flip_bit(damaged)
        task = json.loads(control.succeed(server.data, "POST", "/v1/tasks", {"kind": "move-content", "rate": 100}))[
            "id"
        ]
        until(lambda: len(s3.keys(bucket["s3.prefix"])) > 10)
        s3.kill()
        server.kill()
        server.start()
        s3.start()
        ended = end_of(server, task)
        assert ended["counts"]["failed"] == 1 and damaged.name in ended["findings"][0], show(server, task)
        server.stop()
        server.settings = local
        assert "content.fallback_store" in refusal(server)

        flip_bit(damaged)
        server.settings = local | bucket | {"content.fallback_store": "database"}
        assert "you can remove" in store(server.start(), "empty-fallback").stdout and not damaged.exists()
        assert "s3.prefix" in store(server, "copy", successor(new, {"s3.prefix": "x/"}, "x").config, check=False).stderr
        store(server, "switch", new.config)
        with new.start():
            assert [mail.as_bytes() for mail in inbox(new)] == before and len(inbox(new, BOB)) == 1


@pytest.mark.full
def test_a_cluster_changes_its_bucket_one_node_at_a_time(tmp_path, s3, bucket, database):
    second = s3.settings(tmp_path, f"{uuid.uuid4().hex}/")
    with database.keyspace() as name, nodes_over(tmp_path, database, name, **bucket, **PATIENT_DATABASE) as nodes:
        one, other = nodes.servers
        one.deliver(message("before"))
        one.stop()
        one.settings |= second | as_fallback(bucket)
        assert "first give every node" in refusal(one)

        other.settings |= as_fallback(second)
        other.restart().deliver(message("to the old bucket"))
        one.start().deliver(message("to the new bucket"))
        assert len(inbox(one)) == len(inbox(other)) == 3
        assert "every node the same" in store(one, "move-content", check=False).stdout

        other.settings = dict(one.settings)
        assert "you can remove" in store(other.restart(), "move-content").stdout
        store(one, "empty-fallback")
        assert all("/installation/" in key for key in s3.keys(bucket["s3.prefix"]))
        one.settings["content.fallback_store"] = "none"
        assert len(inbox(one.restart())) == 3


def test_the_last_mail_before_a_crash_needs_its_key_too(cassandra_3, keyspace, tmp_path):
    """That mail is only in its account's log."""
    right, wrong = key_file(tmp_path / "right"), key_file(tmp_path / "wrong", "second")
    settings = PATIENT_DATABASE | {"content.key_file": right, "commit.projection_delay": "1 min"}
    with nodes_over(tmp_path, cassandra_3, keyspace, 1, **settings) as nodes:
        [server] = nodes.servers
        server.deliver(message())
        server.kill()
        server.settings["content.key_file"] = wrong
        assert "content.key_file to a file with the key first" in refusal(server)
        server.settings["content.key_file"] = right
        assert len(inbox(server.start())) == 1
