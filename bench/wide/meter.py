"""Runs a row, and measures what it costs."""

import collections
import concurrent.futures
import itertools
import pathlib
import statistics
import time
from collections.abc import Callable
from typing import NamedTuple

from processes import clocks_ms
from wide.row import Action, Row
from wide.site import CAROL, Site
from wide.things import THINGS
from wide.trial import Trial

IDLE_SAMPLES, TRIALS_PER_IDLE_SAMPLE = 5, 8
REST_SECONDS = 0.001  # a thread's time is added to its process's clock when it stops running
PROBES = (b"CAPABILITY", b"NOOP", b"STATUS Sent (MESSAGES)")
PROBE_PAUSE_SECONDS = 0.005


class Cost(NamedTuple):
    reply_ms: float
    total_ms: float  # until the background work has ended
    requests: float  # to PostgreSQL


def lowest(one: Cost, other: Cost) -> Cost:
    return Cost(*map(min, one, other))


class Meter:
    def __init__(self, site: Site, counts_requests: bool) -> None:
        self.site, self.counts_requests = site, counts_requests
        self.pid = 0
        self.compactors: list[pathlib.Path] = []
        self.idle: collections.deque[Cost] = collections.deque()
        self.trials = itertools.count()

    def cpu_ms(self, with_compaction: bool) -> float:
        """A flush or a compaction would be charged to whichever row runs at the time."""
        if self.pid != self.site.server.process.pid:
            self.pid = self.site.server.process.pid
            names = pathlib.Path(f"/proc/{self.pid}/task").glob("*/comm")
            self.compactors = [name.with_name("schedstat") for name in names if name.read_text().startswith("rocksdb:")]
        left_out = [] if with_compaction else self.compactors
        return float(clocks_ms([self.pid])[self.pid] - sum(int(one.read_text().split()[0]) for one in left_out) / 1e6)

    def requests(self) -> float:
        return float(self.site.server.metric("postgresql_requests_total")) if self.counts_requests else 0

    def until_idle(self, action: Action, with_compaction: bool = False) -> Cost:
        requests, begun = self.requests(), self.cpu_ms(with_compaction)
        action()
        time.sleep(REST_SECONDS)
        replied = self.cpu_ms(with_compaction)
        self.site.settle()
        return Cost(replied - begun, self.cpu_ms(with_compaction) - begun, self.requests() - requests)

    def cost(self, action: Action, with_compaction: bool) -> Cost:
        """Without what the wait for the background work costs by itself."""
        while len(self.idle) < IDLE_SAMPLES:
            self.idle.append(self.until_idle(lambda: None))
        idle = Cost(*map(statistics.median, zip(*self.idle, strict=True)))
        if next(self.trials) % TRIALS_PER_IDLE_SAMPLE == 0:
            self.idle.popleft()

        gross = self.until_idle(action, with_compaction)
        total_ms = max(gross.total_ms - idle.total_ms, gross.reply_ms)
        return Cost(gross.reply_ms, total_ms, max(gross.requests - idle.requests, 0))

    def longest_wait(self, action: Action) -> Cost:
        """Of another user's short commands, until the action and its background work have ended."""
        client, longest = self.site.imap(CAROL), 0.0
        client.imap(b"SELECT INBOX")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            running = pool.submit(self.until_idle, action)
            while not running.done():
                for command in PROBES:
                    begun = time.monotonic()
                    client.imap(command)
                    longest = max(longest, time.monotonic() - begun)
                time.sleep(PROBE_PAUSE_SECONDS)
        client.close()
        running.result()
        return Cost(longest * 1000, longest * 1000, 0)

    def try_once(self, row: Row) -> Cost:
        with Trial(self.site, THINGS | dict(row.at)) as trial:
            for step in row.before:
                trial.run(step)
            action = row.timed(trial)
            self.site.settle()
            cost = self.longest_wait(action) if row.neighbour else self.cost(action, row.compacts)
            for step in row.after:
                trial.run(step)
        return cost

    def measure(self, row: Row, trials: int, is_final: Callable[[Cost], bool]) -> Cost:
        """The lowest cost, because noise only adds to it."""
        cost = self.try_once(row)
        for _ in range(0 if row.once else trials - 1):
            if is_final(cost):
                break
            cost = lowest(cost, self.try_once(row))
        return cost
