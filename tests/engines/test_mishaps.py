"""The mishaps of the operation checker over Cassandra with S3, which need the real clock."""

import contextlib
import dataclasses
import uuid

import pytest

from operation.judge import Judge
from operation.machine import Machine
from operation.mishaps import MISHAPS, SHARED_ROUNDS
from support.nodes import PATIENT_CASSANDRA, cassandra_settings
from support.server import BUILD


@pytest.mark.soak
@pytest.mark.timeout(3600)
def test_health_tells_of_each_mishap_and_its_step_resolves_it(tmp_path, cassandra, s3, monkeypatch):
    # S3 refuses every request from a wrong clock.
    breaks = (*MISHAPS["wrong_clock"].breaks, "mail comes in", "mail can be read")
    monkeypatch.setitem(MISHAPS, "wrong_clock", dataclasses.replace(MISHAPS["wrong_clock"], breaks=breaks))
    with contextlib.ExitStack() as keyspaces:

        def new_stores():
            rows = cassandra_settings(cassandra, keyspaces.enter_context(cassandra.keyspace()))
            return rows | PATIENT_CASSANDRA | s3.settings(tmp_path, f"{uuid.uuid4().hex}/")

        with Machine(tmp_path, BUILD, new_stores, clock_jumps=False) as machine:
            judge = Judge(machine, 1)
            judge.live(2)
            for names in SHARED_ROUNDS:
                judge.suffer(*names)
            assert not judge.violations and judge.counts["reported"] == 8
