"""Advice of health that no test of its own subject follows."""

import pytest

from support.advice import follow, until_ended
from support.backups import ALICE, back_up, backing_up, key_file, offline, refusal_of_run, verify, with_users
from support.bucket import Bucket
from support.damage import RocksRows, Row
from support.growing import successor
from support.postgresql import PATIENT_POSTGRESQL, PostgreSQL
from support.probes import mail, view


def test_a_full_run_does_without_a_lost_key(tmp_path):
    with with_users(tmp_path / "site", backing_up(tmp_path, backup__key_file=key_file(tmp_path / "key"))) as site:
        site.deliver(mail("kept"))
        back_up(site)
        key_file(tmp_path / "key", "second")
        assert "put its key" in refusal_of_run(site)

        follow(site, "put its key", "backup run --full")
        until_ended(site, "put its key")
        assert verify(site)["messages"] == 1


@pytest.mark.embedded("it uses the store's files")
def test_a_take_over_replaces_a_damaged_record_of_the_origin(tmp_path):
    with with_users(tmp_path / "site", {}) as site:
        site.deliver(mail("kept"))
        site.stop()
        RocksRows(site).put("backup_state", [Row(b"restored", b"\0", 1, b"\x06\xff")])

        follow(site.start(), "origin is damaged", "store take-over")
        until_ended(site, "take-over")
        assert view(site, ALICE).texts == ["kept"]


@pytest.fixture(scope="module")
def postgresql():
    with PostgreSQL() as server:
        yield server


@pytest.mark.embedded("it imports an embedded store")
@pytest.mark.parametrize("shares_bucket", [False, True])
def test_either_take_over_ends_the_finding_of_an_import(tmp_path, postgresql, shares_bucket):
    with Bucket(tmp_path) as bucket:
        settings = backing_up(tmp_path) | (bucket.settings if shares_bucket else {})
        with with_users(tmp_path / "site", settings) as site:
            site.deliver(mail("kept"))
            back_up(site)

        for number, command in enumerate(["backup run --take-over", "store take-over"]):
            with (
                postgresql.keyspace() as name,
                successor(site, postgresql.settings(name) | PATIENT_POSTGRESQL, f"import{number}") as new,
            ):
                offline(new, "schema", "import", site.data)
                follow(new.start(), "shares its source's bucket" if shares_bucket else "may still make", command)
                until_ended(new, "schema import")
                assert view(new, ALICE).texts == ["kept"] and back_up(new)["messages"] == 1
