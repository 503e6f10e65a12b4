"""A clone, a rollback and a wrong clock, with the content in a bucket."""

import uuid

import pytest

from operation.judge import Judge
from operation.machine import Machine
from operation.mishaps import OF_THE_STORE
from support.bucket import Bucket
from support.postgresql import PATIENT_POSTGRESQL
from support.server import BUILD

pytestmark = pytest.mark.embedded("it starts its own stores")


def suffer_each(folder, **stores):
    with Bucket(folder) as bucket, Machine(folder, BUILD, content=bucket.settings, **stores) as machine:
        judge = Judge(machine, 1)
        judge.live(1)
        for name in OF_THE_STORE:
            judge.suffer(name)
        assert not judge.violations and judge.counts["reported"] == 2
        assert bucket.content() and bucket.token_count()


def test_an_embedded_store_loses_nothing(tmp_path):
    suffer_each(tmp_path)


@pytest.mark.full
@pytest.mark.timeout(1800)
def test_postgresql_loses_nothing(tmp_path, postgresql):
    def create(template="template1"):
        name = f"company_{uuid.uuid4().hex}"
        postgresql.sql(f"CREATE DATABASE {name} OWNER holdfast TEMPLATE {template}")
        return postgresql.settings(name) | PATIENT_POSTGRESQL

    def copy(settings):
        return create(settings["postgresql.connection"].rpartition("/")[2])

    suffer_each(tmp_path, new_stores=create, copy_database=copy)
