"""Times every operation at a usual size and with ten times as much of one thing: see bench/run wide."""

import argparse
import concurrent.futures
import contextlib
import copy
import functools
import random
import re
import sys
import time
from collections.abc import Mapping

from mail_text import Text
from support.postgresql import PostgreSQL
from wide import data, report, site
from wide.meter import Cost, Meter
from wide.report import Result
from wide.row import ALIASES, CONNECTIONS, FOLDERS, GROWTH, LOGS, MESSAGES, QUEUE, SHARERS, USERS, Dimension, Row
from wide.table import NOT_TIMED, ROWS

USUAL = {MESSAGES: 2000, FOLDERS: 200, USERS: 100, ALIASES: 1000, SHARERS: 10, CONNECTIONS: 100, QUEUE: 300, LOGS: 500}
SMALLEST = {MESSAGES: 50} | dict.fromkeys(~MESSAGES, 2)
STEADY_MS = 200  # noise is a small part of a longer time
CLEARLY_MEETS = 0.8  # of the target; further trials could only lower the figure


def show_progress(line: str) -> None:
    """In one write, because several servers may run at a time."""
    sys.stderr.write(f"{line}\n")


class Run:
    def __init__(self, options: argparse.Namespace, scale: float, database: PostgreSQL | None) -> None:
        self.options, self.database, self.text = options, database, Text(options.seed)
        self.sizes = {one: max(round(size * scale), SMALLEST[one]) for one, size in USUAL.items()}
        self.usual: dict[str, Cost] = {}
        self.failures: list[str] = []

    def result(self, row: Row, grown: Dimension, cost: Cost) -> Result:
        return Result(row, grown, GROWTH * self.sizes[grown], self.usual[row.name], cost)

    def is_final(self, row: Row, grown: Dimension | None, cost: Cost) -> bool:
        if grown is None:
            return cost.total_ms > STEADY_MS
        return self.result(row, grown, cost).share_of_target < CLEARLY_MEETS

    def measure(self, rows: list[Row], grown: Dimension | None) -> dict[str, Cost]:
        """Runs the rows on a new server."""
        sizes = self.sizes | ({grown: GROWTH * self.sizes[grown]} if grown else {})
        label, begun, costs = f"ten times the {grown}" if grown else "the usual size", time.monotonic(), {}
        text = copy.copy(self.text)
        text.random = random.Random(self.options.seed)
        with site.running(sizes, text, self.database) as running:
            data.fill(running)
            show_progress(f"At {label}: process {running.server.process.pid}")
            meter = Meter(running, self.database is not None)
            for row in rows:
                started, is_final = time.monotonic(), functools.partial(self.is_final, row, grown)
                try:
                    costs[row.name] = meter.measure(row, self.options.trials, is_final)
                except Exception as error:  # one row must not cost the results of all others
                    self.failures.append(f"{row.name}, at {label}: {error!r}")
                    show_progress(f"Failed: {self.failures[-1]}")
                    continue
                if self.options.verbose:
                    seconds = time.monotonic() - started
                    show_progress(
                        f"{report.times(costs[row.name]):>20} ms, in {seconds:5.2f} s: {row.name}, at {label}"
                    )
        show_progress(f"At {label}: done after {time.monotonic() - begun:.0f} s")
        return costs

    def compare(self, rows: list[Row], dimensions: list[Dimension]) -> list[Result]:
        self.usual = self.measure(rows, None)
        rows = [row for row in rows if row.name in self.usual]
        with concurrent.futures.ThreadPoolExecutor(self.options.jobs) as pool:
            grown = dict(zip(dimensions, pool.map(functools.partial(self.measure, rows), dimensions), strict=True))
        return [
            self.result(row, dimension, costs[row.name])
            for dimension, costs in grown.items()
            for row in rows
            if row.name in costs
        ]


def parse_options(dimensions: Mapping[str, Dimension]) -> argparse.Namespace:
    parser = argparse.ArgumentParser("bench/run wide", description=__doc__)
    parser.add_argument("--dimensions", nargs="*", choices=dimensions, default=list(dimensions), help="what to grow")
    parser.add_argument("--operations", default="", metavar="REGEX", help="only the rows whose name or task matches")
    parser.add_argument("--seed", type=int, default=1, help="of the mail")
    parser.add_argument("--scale", type=float, default=1, help="multiplies all sizes")
    parser.add_argument("--trials", type=int, default=3, help="the maximum for one row and size")
    parser.add_argument("--jobs", type=int, default=1, help="servers at a time; more disturb the rows of waits")
    parser.add_argument("--postgresql", action="store_true", help="run over PostgreSQL, and count its requests")
    parser.add_argument("--verbose", action="store_true", help="print each figure when it is measured")
    return parser.parse_args()


def main() -> int:
    dimensions = {str(one): one for one in Dimension}
    options = parse_options(dimensions)
    rows = [row for row in ROWS if any(re.search(options.operations, name) for name in (row.name, row.also))]
    rows = [row for row in rows if not (row.embedded and options.postgresql)]
    if not rows:
        sys.exit(f"No row matches {options.operations}")

    results: list[Result] = []
    failures: list[str] = []
    with PostgreSQL() if options.postgresql else contextlib.nullcontext() as database:
        for is_small, scale in ((False, options.scale), (True, options.scale / GROWTH)):
            if part := [row for row in rows if row.small == is_small]:
                run = Run(options, scale, database)
                results += run.compare(part, [dimensions[name] for name in options.dimensions])
                failures += run.failures
    report.print_table(report.worst_first(results), options.postgresql)

    missed = {result.row.name for result in results if result.misses}
    print(f"\n{len(missed)} of {len(rows)} rows miss their target, with the seed {options.seed}.")
    if not options.operations:
        for reason, operations in NOT_TIMED.items():
            print(f"Not timed, because it {reason}: {', '.join(operations)}")
    for failure in failures:
        print(f"Failed: {failure}")
    return 2 if failures else 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
