"""`bench/run wide` has a row for every operation. This test times nothing."""

import collections
import importlib

from support.on_demand import ROOT


def test_every_operation_has_a_row(shared_server, monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "bench")
    table, catalogue = (importlib.import_module(f"wide.{name}") for name in ("table", "catalogue"))

    wanted = catalogue.operations(shared_server)
    timed = {name for row in table.ROWS for name in (row.operation, row.also) if name}
    excused = {name for names in table.NOT_TIMED.values() for name in names}
    assert wanted - timed - excused == set(), "these need a row in bench/wide"
    assert (timed | excused) - wanted == set(), "these no longer exist"
    assert timed & excused == set()
    assert [name for name, count in collections.Counter(row.name for row in table.ROWS).items() if count > 1] == []
