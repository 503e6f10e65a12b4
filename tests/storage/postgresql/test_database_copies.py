"""Adopted dumps, point-in-time recoveries, and what a failover must not be taken for."""

import pytest

from storage.postgresql.test_database_set_up import schema
from support.backups import ALICE, back_up, backing_up, new_server, offline, refusal_of_run, with_users
from support.bucket import Bucket
from support.copies import COLLECTS, SENDS, await_periods, is_held, queue_mail, validity
from support.findings import findings, wait_for_finding
from support.jmap import Jmap
from support.patience import TIME_FACTOR
from support.postgresql import PATIENT_POSTGRESQL, PORT, PostgreSQL, connection_to, run


def test_an_adopted_dump_is_a_copy_until_it_takes_over(tmp_path, postgresql):
    with Bucket(tmp_path) as bucket, postgresql.keyspace() as live, postgresql.keyspace() as test:
        settings = bucket.settings | COLLECTS | PATIENT_POSTGRESQL | backing_up(tmp_path, jmap__upload_quota="1 KiB")
        with (
            with_users_in(tmp_path, settings | postgresql.settings(live)) as original,
            new_server(tmp_path / "copy", settings | postgresql.settings(test)) as copy,
        ):
            Jmap(original, ALICE).upload(bytes(1024))
            content = bucket.content()
            back_up(original)
            copy_database(postgresql, live, test)
            with pytest.raises(RuntimeError, match=r"--take-over only if.*--keep-uidvalidity only if"):
                copy.start()

            assert "makes no backups" in schema(copy, "adopt").stderr
            Jmap(copy.start(), ALICE).upload(bytes(1024))  # displaces the original's
            assert "store take-over" in refusal_of_run(copy)
            await_periods(bucket)
            assert content and content < bucket.content() and not findings(original)

            original.stop()
            copy.stop()
            assert not offline(copy, "schema", "adopt", "--take-over", "--keep-uidvalidity").stderr
            back_up(copy.start())
            assert "take-over" not in str(findings(copy))


def test_a_staging_copy_is_not_asked_to_agree_with_the_nodes_of_the_original(tmp_path, postgresql):
    (tmp_path / "elsewhere").mkdir()
    staging = {"server.name": "staging.example.org", "backup.directory": tmp_path / "elsewhere"}
    with postgresql.keyspace() as live, postgresql.keyspace() as test:
        settings = PATIENT_POSTGRESQL | backing_up(tmp_path)
        with (
            with_users_in(tmp_path, settings | postgresql.settings(live)) as original,
            new_server(tmp_path / "copy", settings | postgresql.settings(test) | staging) as copy,
            new_server(tmp_path / "second", settings | postgresql.settings(test)) as second,
        ):
            back_up(original)
            copy_database(postgresql, live, test)
            offline(copy, "schema", "adopt")
            back_up(copy.start())
            assert "this node has" not in str(findings(copy))

            wait_for_finding(second.start(), f"staging.example.org has {tmp_path}/elsewhere")


def copy_database(postgresql, source, target):
    where, file = ["-h", postgresql.address, "-p", str(PORT), "-U", "postgres"], postgresql.folder / source
    run("pg_dump", "-Fc", *where, "-d", source, "-f", file)
    run("pg_restore", *where, "-d", target, file)


def with_users_in(folder, settings):
    with new_server(folder / "schema", settings) as server:
        offline(server, "schema", "create")
    return with_users(folder / "original", settings)


@pytest.mark.parametrize(("is_running", "holds"), [(False, True), (True, False)])
def test_a_recovery_holds_the_queue_and_a_failover_does_not(tmp_path, is_running, holds):
    with Bucket(tmp_path) as bucket, PostgreSQL() as old, PostgreSQL() as new, old.keyspace() as name:
        new.stop()
        settings = bucket.settings | COLLECTS | SENDS | old.settings(name) | PATIENT_POSTGRESQL
        settings |= {"postgresql.connection": connection_to(name, old, new)}
        with with_users_in(tmp_path, settings) as original:
            queue_mail(original)
            new.follow(old).stop()
            before = validity(original)
            await_periods(bucket)

            if not is_running:
                original.stop()
            old.kill()
            new.start().promote()
            original.process.wait(90 * TIME_FACTOR)
            assert validity(original.start()) > before and is_held(original) == holds

            # The tokens that the database has lost are no sign of a clone.
            await_periods(bucket)
            assert "take-over" not in str(findings(original))


def test_an_offline_renewal_holds_the_queue_on_another_node(tmp_path, postgresql):
    with postgresql.keyspace() as name:
        settings = SENDS | postgresql.settings(name) | PATIENT_POSTGRESQL
        with with_users_in(tmp_path, settings) as one, new_server(tmp_path / "two", settings) as two:
            queue_mail(one)
            one.stop()
            offline(one, "uidvalidity", "renew", "--offline", one.data)
            assert is_held(two.start())
            wait_for_finding(two, "queue release --all")

            two.ctl("queue", "release", "--all")
            assert not is_held(one.start())
