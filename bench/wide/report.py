"""Compares the costs at two sizes with the targets, and prints the worst growth first."""

from collections.abc import Iterable
from typing import NamedTuple

from wide.meter import Cost
from wide.row import Dimension, Row

# A lower figure at the usual size counts as this much, because its ratio would be noise.
FLOOR = Cost(reply_ms=1, total_ms=5, requests=10)
WAIT_FLOOR = Cost(25, 25, 1)  # a wait also depends on the scheduler


class Result(NamedTuple):
    row: Row
    dimension: Dimension
    size: int  # the grown one
    usual: Cost
    grown: Cost

    @property
    def time_growth(self) -> float:
        floor = WAIT_FLOOR if self.row.neighbour else FLOOR
        usual = Cost(*map(max, self.usual, floor))
        return max(self.grown.reply_ms / usual.reply_ms, self.grown.total_ms / usual.total_ms)

    @property
    def request_growth(self) -> float:
        return self.grown.requests / max(self.usual.requests, FLOOR.requests)

    @property
    def share_of_target(self) -> float:
        return max(self.time_growth, self.request_growth) / self.row.target(self.dimension)

    @property
    def misses(self) -> bool:
        return self.share_of_target > 1


def worst_first(results: Iterable[Result]) -> list[Result]:
    """Every miss, and the worst dimension of each other row."""
    shown: list[Result] = []
    names: set[str] = set()
    for result in sorted(results, key=lambda result: -result.share_of_target):
        if result.misses or result.row.name not in names:
            shown.append(result)
            names.add(result.row.name)
    return shown


def times(cost: Cost) -> str:
    return f"{cost.total_ms:,.1f} ({cost.reply_ms:,.1f})"


def print_table(results: Iterable[Result], with_requests: bool) -> None:
    titles = ["Operation", "Grown", "CPU ms (until the reply)", "At ten times", "Growth"]
    titles += ["Requests", "At ten times", "Growth"] if with_requests else []
    print(f"\n| {' | '.join(titles)} | Target |\n{'|---' * (len(titles) + 1)}|")
    for result in results:
        row, dimension, size, usual, grown = result
        name = row.name + (f" ({row.also})" if row.also.startswith("task") else "")
        cells = [name, f"{size:,} {dimension}", times(usual), times(grown)]
        cells.append(f"{result.time_growth:.1f}")
        if with_requests:
            cells += [f"{usual.requests:,.0f}", f"{grown.requests:,.0f}", f"{result.request_growth:.1f}"]
        print(f"| {' | '.join(cells)} | {row.target(dimension)}{', missed' if result.misses else ''} |")
