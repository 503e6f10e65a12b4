"""Real clients in both data centres, under crashes, cuts, planned moves and a failover."""

import os
import random

import pytest

from nemesis.checker import report
from nemesis.data_centres import SCENARIOS, SETTINGS, TwoCentres

SECONDS = float(os.environ.get("HOLDFAST_NEMESIS_SECONDS", "60"))
SEED = int(os.environ.get("HOLDFAST_NEMESIS_SEED", "0")) or random.randrange(1, 1 << 30)


@pytest.mark.full
@pytest.mark.nemesis
@pytest.mark.timeout(SECONDS + 1500)
@pytest.mark.parametrize(
    "scenario", [name if name == "failover" else pytest.param(name, marks=pytest.mark.soak) for name in SCENARIOS]
)
def test_only_the_stated_exceptions_occur(centres, tmp_path, scenario):
    centres.start_both(**SETTINGS)
    world = TwoCentres(centres, tmp_path, SEED, scenario)
    violations = world.run(SECONDS)
    assert not violations, f"seed {SEED}, history {world.path}\n{report(violations)}"
