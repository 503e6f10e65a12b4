"""Which promotions and restores renew UIDVALIDITY, and which primary a node follows."""

import shutil
import smtplib

import pytest

from storage.postgresql.test_database_failover import ALICE, deliver, inbox, installation, mail
from storage.postgresql.test_database_set_up import schema
from support.advice import follow, until_ended
from support.nodes import nodes_over
from support.patience import timed, until
from support.postgresql import PATIENT_POSTGRESQL, PORT, PostgreSQL, connection_to, run

FULL = pytest.mark.full
ALONE = "runs without a synchronous standby"


def findings(server):
    return server.ctl_json("health")["findings"]


def has_one_finding(server, words):
    found = findings(server)
    return len(found) == 1 and words in found[0]


def is_deferred(server, word):
    return isinstance(timed(server.deliver, mail(word))[0], smtplib.SMTPException)


def restart_after_loss(*servers):
    for server in servers:
        assert server.process.wait(120) == 74 and "may be lost" in server.log_text()
    for server in servers:
        server.start()


def test_managed_mode_goes_on_alone_and_renews_only_after_a_forced_promotion(tmp_path):
    """The test does what Patroni would."""
    with installation(tmp_path, True, "managed") as (pair, nodes):
        one, other = nodes.servers
        deliver(one, "both")
        validity = inbox(other)[0]
        pair.standby.stop()
        pair.primary.set("synchronous_standby_names", "")
        for server, word in ((one, "alone"), (other, "still alone")):
            deliver(server, word)
            until(lambda server=server: has_one_finding(server, ALONE))

        # Patroni restarts a primary as a standby, and then promotes it.
        pair.primary.kill()
        (pair.primary.data / "standby.signal").touch()
        pair.primary.start().promote()
        until(lambda: timed(lambda: inbox(one)[0])[0] == validity)

        # This node sleeps through the standby's return and promotion. What it remembers is no loss.
        other.stop()
        pair.standby.follow(pair.primary)
        pair.primary.set("synchronous_standby_names", "standby")
        until(lambda: not findings(one))
        pair.wait_for_standby()
        pair.primary.kill()
        pair.promote()
        pair.primary.set("synchronous_standby_names", "")
        deliver(one, "promoted")
        texts = ["both", "alone", "still alone", "promoted"]
        for server in (one, other.start()):
            assert inbox(server) == (validity, dict(enumerate(texts, 1)))

        pair.standby.follow(pair.primary)
        pair.primary.set("synchronous_standby_names", "standby")
        until(lambda: not findings(one))
        pair.wait_for_standby()
        pair.standby.stop()
        pair.primary.set("synchronous_standby_names", "")
        deliver(one, "lost")
        pair.primary.kill()
        pair.standby.start()
        pair.promote()
        pair.primary.set("synchronous_standby_names", "")
        restart_after_loss(one, other)
        deliver(other, "forced")
        assert inbox(one)[0] > validity and list(inbox(one)[1].values()) == [*texts, "forced"]


def test_a_planned_switchover_keeps_uidvalidity_and_a_late_one_does_not(tmp_path):
    with installation(tmp_path, False) as (pair, nodes):
        one, other = nodes.servers
        deliver(one, "before")
        validity = inbox(other)[0]
        other.stop()
        assert "paused" in schema(one, "switchover").stdout
        assert is_deferred(one, "paused") and inbox(one)[1] == {1: "before"}
        pair.primary.stop()
        pair.promote()
        deliver(one, "after")
        for server in (one, other.start()):
            assert inbox(server) == (validity, {1: "before", 2: "after"})

        # The standby has the pause, but not what was written after its end.
        pair.standby.follow(pair.primary)
        assert "paused" in schema(one, "switchover").stdout
        pair.primary.sql("UPDATE holdfast.state SET paused_until = now()", nodes.keyspace)
        pair.wait_for_standby()
        pair.standby.stop()
        deliver(one, "lost")
        pair.primary.kill()
        pair.standby.start()
        pair.promote()
        restart_after_loss(one, other)
        assert inbox(one)[0] > validity


def test_a_running_node_leaves_an_old_primary_that_still_answers(tmp_path):
    with installation(tmp_path, False, count=1) as (pair, nodes):
        [server] = nodes.servers
        deliver(server, "before")
        pair.wait_for_standby()
        pair.promote()
        restart_after_loss(server)
        deliver(server, "newcomer")
        stored = "SELECT count(*) > 0 FROM holdfast.records WHERE position('newcomer' IN value) > 0"
        assert [member.sql(stored, nodes.keyspace) for member in (pair.primary, pair.standby)] == ["t", "f"]
        until(lambda: has_one_finding(server, "Stop it if it is a former primary"))


def test_a_node_that_waits_for_a_lost_primary_goes_on_after_the_advice(tmp_path):
    with installation(tmp_path, False, count=1) as (pair, nodes):
        [server] = nodes.servers
        deliver(server, "before")
        pair.wait_for_standby()
        pair.promote()
        restart_after_loss(server)
        deliver(server, "lost")
        validity = inbox(server)[0]
        server.stop()
        pair.primary.kill()

        server.start(wait=False)
        until(lambda: "is a former primary" in server.log_text())
        follow(server, "waiting for PostgreSQL", "schema adopt --take-over")
        until_ended(server, "waiting for PostgreSQL")
        deliver(server, "after")
        assert inbox(server)[0] > validity and list(inbox(server)[1].values()) == ["before", "after"]


def test_a_second_failover_to_a_server_that_lacks_the_term_locks_nobody_out(tmp_path):
    with installation(tmp_path, True) as (pair, nodes):
        one, other = nodes.servers
        deliver(one, "before")
        before = inbox(other)
        # The nodes must not begin the term until the new standby has stopped following.
        for server in nodes.servers:
            server.stop()
        pair.fail_over()
        pair.wait_for_standby()
        pair.standby.stop()
        one.start(wait=False)
        until(lambda: "database-failed-over" in one.log_text())
        pair.primary.kill()
        one.kill()
        pair.standby.start()
        pair.promote()
        pair.standby.follow(pair.primary)
        deliver(one.start(), "after")
        assert inbox(other.start()) == (before[0], before[1] | {2: "after"})


def dump(database, name):
    where = ["-h", database.address, "-p", str(PORT), "-U", "postgres"]
    run("pg_dump", *where, "-Fc", "-f", database.folder / "dump", name)

    def restore():
        database.sql(f"DROP DATABASE {name} WITH (FORCE)")
        run("pg_restore", *where, "-d", "postgres", "--create", database.folder / "dump")

    return restore


def snapshot(database, _):
    """As of a virtual machine or a file system: the timeline and every row stay as they were."""
    copy = database.folder / "snapshot"
    source = f"host={database.address} port={PORT} user=postgres"
    run("pg_basebackup", "-d", source, "-D", copy, "--checkpoint=fast", "--no-sync")

    def restore():
        database.kill()
        shutil.rmtree(database.data)
        copy.rename(database.data)
        database.start()

    return restore


@pytest.mark.parametrize(
    ("back_up", "is_running"),
    [
        (dump, True),
        (snapshot, False),
        pytest.param(dump, False, marks=FULL),
        pytest.param(snapshot, True, marks=FULL),
    ],
)
def test_a_restore_is_refused_until_it_is_adopted_which_holds_the_queue(tmp_path, back_up, is_running):
    settings = PATIENT_POSTGRESQL | {"health.probe_interval": "200 ms"}
    settings |= {"outbound.enabled": "yes", "outbound.relay": "127.0.0.1:9"}
    with PostgreSQL() as own, own.keyspace() as name, nodes_over(tmp_path, own, name, 1, **settings) as nodes:
        [server] = nodes.servers
        deliver(server, "saved")
        with server.submission() as client:
            client.sendmail(ALICE, "far@example.net", f"From: {ALICE}\r\n{mail('queued')}")
        restore = back_up(own, name)
        deliver(server, "lost")
        validity = inbox(server)[0]
        if not is_running:
            server.stop()
        restore()
        if is_running:
            assert is_deferred(server, "reused")
            until(lambda: has_one_finding(server, "schema adopt"))
            server.stop()
        # The second node has no memory, and learns of the restore from the database.
        for node in (server, nodes.new()):
            with pytest.raises(RuntimeError, match="schema adopt"):
                node.start()
        for verb in ("upgrade", "check"):
            assert "schema adopt" in schema(server, verb).stderr
        assert schema(server, "adopt").returncode == 0
        deliver(server.start(), "newer")
        assert inbox(server)[0] > validity and list(inbox(server)[1].values()) == ["saved", "newer"]
        assert "queue-restored" in server.log_text()


@FULL
def test_a_switchover_is_refused_without_a_standby_and_pauses_nothing(tmp_path):
    with installation(tmp_path, False, count=1) as (pair, nodes):
        pair.standby.stop()
        refused = schema(nodes.servers[0], "switchover")
        assert refused.returncode and "would lose mail" in refused.stderr
        assert not is_deferred(nodes.servers[0], "goes on")


@FULL
def test_a_copy_in_a_new_cluster_can_keep_uidvalidity(tmp_path):
    with PostgreSQL() as old, old.keyspace() as name, nodes_over(tmp_path, old, name, 1, **PATIENT_POSTGRESQL) as nodes:
        [server] = nodes.servers
        old.sql("DO $$ BEGIN FOR i IN 1..2000 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$")
        deliver(server, "first")
        validity = inbox(server)[0]
        server.stop()
        with PostgreSQL() as new:
            new.sql(f"CREATE DATABASE {name} OWNER holdfast")
            where, file = ["-p", str(PORT), "-U", "postgres", "-d", name], old.folder / "dump"
            run("pg_dump", "-Fc", "-h", old.address, *where, "-f", file)
            run("pg_restore", "-h", new.address, *where, file)
            server.settings["postgresql.connection"] = connection_to(name, new)
            server.write_configuration()
            assert schema(server, "adopt", "--keep-uidvalidity").returncode == 0
            deliver(server.start(), "second")
            assert inbox(server.restart()) == (validity, {1: "first", 2: "second"})
            server.stop()


@FULL
def test_health_reports_nodes_whose_modes_differ(tmp_path):
    with installation(tmp_path, False) as (_, nodes):
        one, other = nodes.servers
        other.settings["postgresql.replication"] = "managed"
        other.restart()
        until(lambda: has_one_finding(one, "the same postgresql.replication"))
        other.settings["postgresql.replication"] = "asynchronous"
        other.restart()
        until(lambda: not findings(one) and not findings(other))


@FULL
def test_a_crash_and_maintenance_are_not_taken_for_a_restore(tmp_path):
    with PostgreSQL() as own, own.keyspace() as name, nodes_over(tmp_path, own, name, 1, **PATIENT_POSTGRESQL) as nodes:
        [server] = nodes.servers
        deliver(server, "first")
        validity = inbox(server)[0]
        own.sql("VACUUM (FULL, FREEZE)", name)
        deliver(server, "second")
        own.kill()
        own.start()
        deliver(server, "third")
        server.settings["postgresql.connection"] = connection_to(name, own, own)
        server.restart()
        assert inbox(server) == (validity, {1: "first", 2: "second", 3: "third"})
