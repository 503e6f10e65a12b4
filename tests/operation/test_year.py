"""The company's server under mishaps. `pytest -s` shows the days; see README.md."""

import os
import pathlib
import subprocess

import pytest

from operation.judge import Judge
from operation.machine import DAY, Machine
from operation.mishaps import MISHAPS
from support.server import BUILD

pytestmark = pytest.mark.embedded("it starts its own stores")

ROOT = pathlib.Path(__file__).parents[2]
SEED = int(os.environ.get("HOLDFAST_YEAR_SEED", "1"))
# What a measure may gain from the middle to the last third of the year. A few large mails make megabytes.
SLACK = {
    "rows, KiB": 60,
    "search index, KiB": 4000,
    "content files, KiB": 8000,
    "data directory, KiB": 8000,
    "backup, KiB": 8000,
    "memory, KiB": 20000,
    "descriptors": 5,
}


@pytest.fixture
def released():
    folder = ROOT / "build-0a08e81"
    subprocess.run([ROOT / "tests/upgrade/build-release", folder, "0a08e81"], check=True)
    return folder / "build"


def test_health_tells_of_each_mishap_and_its_step_resolves_it(tmp_path):
    with Machine(tmp_path, BUILD) as machine:
        judge = Judge(machine, SEED)
        judge.live(1)
        judge.suffer("wrong_clock", "dead_relay")
        judge.suffer("damaged_mail", "kill")
        judge.suffer("unmounted_backup_disk", "full_disk")
        judge.suffer("lost_machine", "dead_filter")
        assert not judge.violations and judge.counts["reported"] == 7


@pytest.mark.full
def test_a_week_in_an_untidy_world(tmp_path):
    with Machine(tmp_path, BUILD) as machine:
        judge = Judge(machine, SEED, is_untidy=True)
        judge.live(6)
        assert machine.node.metric("queue_overdue") and machine.node.metric('queue_results_total{result="failed"}') > 6
        judge.suffer("dead_relay")
        assert not judge.violations and judge.counts["reported"] == 1


@pytest.mark.full
def test_a_clock_that_is_corrected_after_the_server_has_trusted_it(tmp_path):
    with Machine(tmp_path, BUILD) as machine:
        judge = Judge(machine, SEED)
        judge.live(2)
        steps = MISHAPS["wrong_clock"].run(machine, judge.company)
        next(steps)
        for _ in range(4):
            machine.pass_time(DAY)
        assert not judge.has_finding(["clock has jumped"])
        next(steps, None)
        judge.live(2)
        assert not judge.violations


@pytest.mark.full
@pytest.mark.timeout(7200)
@pytest.mark.parametrize("mishaps_per_day", [0.25, 0])
def test_400_days_from_the_last_release_on(tmp_path, released, mishaps_per_day):
    """Mishaps restart the server, so only the run without them shows a slow leak."""
    with Machine(tmp_path, released) as machine:
        judge = Judge(machine, SEED)
        judge.live(20)
        machine.upgrade(BUILD)
        judge.is_untidy = True  # the release took a dead domain for a fault
        judge.live(400 - judge.day, mishaps_per_day)
        judge.recover()
        print(dict(judge.counts), judge.growth())
        assert not judge.violations
        # ASan keeps freed memory for a while, which looks like growth.
        measures = set(SLACK) - ({"memory, KiB"} if "asan" in BUILD.name else set())
        for name, (middle, last) in judge.growth().items():
            assert name not in measures or last <= middle + SLACK[name], name


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("name", ["damaged_backup", "damaged_mail", "dead_relay", "wrong_clock", "wrong_key"])
def test_it_finds_the_faults_of_0a08e81(tmp_path, released, name):
    with Machine(tmp_path, released) as machine:
        judge = Judge(machine, SEED)
        judge.live(2)
        assert not judge.violations
        judge.suffer(name)
        assert judge.violations


@pytest.mark.full
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("name", MISHAPS)
def test_each_mishap_by_itself(tmp_path, name):
    with Machine(tmp_path, BUILD) as machine:
        judge = Judge(machine, SEED)
        judge.live(2)
        judge.suffer(name)
        assert not judge.violations and judge.counts["reported"] == bool(MISHAPS[name].finding)
