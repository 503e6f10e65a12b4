"""A cluster is backed up under load, destroyed, and restored into other engines. Also a bucket as the destination."""

import subprocess

import pytest

from engines.test_nemesis import SECONDS, HastyWorld
from engines.test_s3 import settings as content_in_s3
from nemesis import backups
from nemesis.checker import report
from nemesis.over_postgresql import OverPostgreSQL
from support.backups import ALICE, BOB, assert_sound, back_up, backing_up, offline, restored, runs, verify, with_users
from support.engines import S3
from support.everything import everything, fill, modseqs, then_same
from support.nodes import PATIENT_DATABASE, Nodes, nodes_over
from support.patience import until
from support.postgresql import Pair
from support.sending import message
from support.server import HOLDFASTCTL
from support.vault import expunge, fetch_all


def settings_in(folder):
    """Background repair would remove the evidence."""
    return backing_up(folder, content__watch_rate=0) | backups.SETTINGS


def runs_under_load(world, seconds):
    track = backups.backing_up_in(world)
    violations = world.run(seconds)
    assert not violations, f"history {world.path}\n{report(violations)}"
    return track.complete


def check(world, run, server):
    violations = backups.check_restored(world, run, server)
    assert not violations, f"{run}, history {world.path}\n{report(violations)}"
    assert_sound(server)


def check_embedded(world, run, folder):
    options = ("--run", str(run.number), "--keep-uidvalidity")
    with restored(folder / f"embedded{run.number}", settings_in(folder), *options) as server:
        check(world, run, server)


def check_cluster(world, run, folder, database, **more):
    (folder / "restored").mkdir()
    with database.keyspace() as keyspace, Nodes(folder / "restored", database, keyspace) as nodes:
        server = nodes.new(**settings_in(folder), **PATIENT_DATABASE, **more)
        offline(server, "restore", "--run", str(run.number), "--keep-uidvalidity")
        check(world, run, server.start())
        server.deliver(message("afterwards"))
        assert back_up(server, take_over=True)["accounts"] == 5


def test_mail_goes_from_the_embedded_store_to_postgresql_and_back(postgresql, tmp_path):
    settings = settings_in(tmp_path)
    with with_users(tmp_path / "first", settings) as first:
        fill(first, ALICE, 8)
        first.deliver(message("for bob"), to=BOB)
        back_up(first)
    with postgresql.keyspace() as database, Nodes(tmp_path, postgresql, database) as nodes:
        one, other = (nodes.new(**settings, **PATIENT_DATABASE) for _ in range(2))
        offline(one, "restore")
        one.start()
        other.start()
        known = modseqs(one, ALICE)
        expunge(other.imap(), "2")
        shown = everything(one, ALICE, known)
        assert back_up(one, take_over=True)["messages"] == 24
        assert any(task["kind"] == "backup-part" for task in one.ctl_json("task", "list")["tasks"])
        other.stop()
        offline(one, "backup", "final")
    with restored(tmp_path / "last", settings, "--keep-uidvalidity") as last:
        then_same(everything(last, ALICE, known), shown)
        assert len(fetch_all(last.imap(BOB))) == 1


@pytest.mark.full
def test_a_restore_waits_for_a_database_that_hangs(postgresql, tmp_path):
    settings = settings_in(tmp_path)
    with with_users(tmp_path / "first", settings) as first:
        fill(first, ALICE, 100)
        back_up(first)
    with postgresql.keyspace() as database, Nodes(tmp_path, postgresql, database) as nodes:
        node = nodes.new(**settings)
        node.write_configuration()
        command = [HOLDFASTCTL, "--data", node.data, "--config", node.config, "restore"]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as restore:
            until(lambda: int(postgresql.sql("SELECT count(*) FROM holdfast.records", database)) > 20, every=0)
            postgresql.pause()
            try:
                assert any("trying again" in line for line in restore.stderr)
            finally:
                postgresql.resume()
            said = restore.stderr.read()
        assert restore.returncode == 0, said
        assert len(fetch_all(node.start().imap())) == 100
        assert_sound(node)


@pytest.mark.full
@pytest.mark.nemesis
@pytest.mark.timeout(SECONDS + 900)
def test_postgresql_is_backed_up_under_faults(postgresql, tmp_path):
    both = settings_in(tmp_path)
    with Pair(True) as pair, pair.keyspace() as database, nodes_over(tmp_path, pair, database, **both) as nodes:
        world = OverPostgreSQL(pair, nodes.servers, tmp_path, 1)
        complete = runs_under_load(world, SECONDS)
    check_embedded(world, complete[len(complete) // 2 - 1], tmp_path)
    check_cluster(world, complete[-1], tmp_path, postgresql)


@pytest.mark.full
@pytest.mark.nemesis
@pytest.mark.timeout(SECONDS + 1800)
def test_cassandra_and_its_bucket_are_destroyed_and_restored(cassandra_3, s3, tmp_path):
    content = content_in_s3(tmp_path)
    both = settings_in(tmp_path) | content | PATIENT_DATABASE
    with cassandra_3.keyspace() as keyspace, nodes_over(tmp_path, cassandra_3, keyspace, **both) as nodes:
        world = HastyWorld(cassandra_3, s3, nodes.servers, tmp_path, 1)
        complete = runs_under_load(world, SECONDS)
    cassandra_3.down()
    s3.down()
    for run in (complete[len(complete) // 2 - 1], complete[-1]):
        check_embedded(world, run, tmp_path)
    s3.up()
    cassandra_3.up(3)
    cassandra_3.set_patient(True)
    check_cluster(world, complete[-1], tmp_path, cassandra_3, **content)


def test_a_bucket_is_the_destination(s3, tmp_path):
    of_content = S3.settings(tmp_path, f"{tmp_path.name}/")
    settings = {f"backup.s3_{name[3:]}": value for name, value in of_content.items() if name.startswith("s3.")}
    settings |= {"backup.interval": "0", "backup.keep_last": 1, "backup.keep_daily": 0, "backup.keep_weekly": 0}
    with with_users(tmp_path / "old", settings) as old:
        for subject in ("one", "two"):
            old.deliver(message(subject))
            back_up(old)
        mail = fetch_all(old.imap(ALICE))
        assert runs(old) == [2] and not s3.keys(f"{tmp_path.name}/runs/00000001")
    assert verify(old)["messages"] == 2
    with restored(tmp_path / "new", settings) as new:
        assert fetch_all(new.imap(ALICE)) == mail


@pytest.mark.full
def test_cassandra_keeps_the_record_of_the_runs(cassandra, tmp_path):
    with cassandra.keyspace() as keyspace, Nodes(tmp_path, cassandra, keyspace) as nodes:
        settings = settings_in(tmp_path)
        with with_users(tmp_path / "first", settings) as first:
            fill(first, ALICE, 8)
            back_up(first)
        node = nodes.new(**settings, **PATIENT_DATABASE)
        offline(node, "restore")
        assert back_up(node.start(), take_over=True)["messages"] == 24
        (tmp_path / "backup").rename(tmp_path / "unmounted")
        assert "has gone" in node.ctl("backup", "run", check=False).stdout
