"""Real clients against two nodes, while PostgreSQL is killed, paused, cut off at COMMIT and failed over."""

import pytest

from engines.test_nemesis import SECONDS, SEED
from nemesis.checker import report
from nemesis.over_postgresql import SETTINGS, OverPostgreSQL
from support.nodes import nodes_over
from support.postgresql import Pair

FULL = pytest.mark.full


@pytest.mark.nemesis
@pytest.mark.timeout(SECONDS + 900)
@pytest.mark.parametrize(
    ("is_synchronous", "seed"),
    [
        (True, 1),
        pytest.param(False, 1, marks=FULL),
        pytest.param(True, SEED, marks=pytest.mark.soak),
        pytest.param(False, SEED, marks=pytest.mark.soak),
    ],
)
def test_what_is_promised_holds_under_faults(tmp_path, is_synchronous, seed):
    with (
        Pair(is_synchronous) as pair,
        pair.keyspace() as database,
        nodes_over(tmp_path, pair, database, **SETTINGS) as nodes,
    ):
        world = OverPostgreSQL(pair, nodes.servers, tmp_path, seed)
        violations = world.run(SECONDS)
        assert not violations, f"seed {seed}, history {world.path}\n{report(violations)}"
