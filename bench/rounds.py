"""Compares servers' CPU time. They take turns in short rounds, because the speed of a machine drifts."""

import contextlib
import dataclasses
import json
import os
import pathlib
import statistics
import subprocess
import time
from collections.abc import Callable, Sequence
from typing import Protocol

from processes import TICKS, clocks_ms, cpu_seconds, fields_of, tree
from support import control
from support.patience import until
from support.server import Server

PATIENCE_SECONDS = 1800
QUIET_SECONDS = 0.1
QUIET_CORES = 0.03
KERNEL_THREAD = 0x200000  # PF_KTHREAD


class Running(Protocol):
    process: subprocess.Popen[bytes]


# Runs one turn, and returns the number of operations and their rate. A paced load has the rate 0.
Work = Callable[[], tuple[int, float]]


@dataclasses.dataclass
class Turns:
    """One server's results, by round."""

    rates: list[float] = dataclasses.field(default_factory=list)
    cpu_us: list[float] = dataclasses.field(default_factory=list)  # for one operation
    other_cores: float = 0  # what processes outside the benchmark took meanwhile


def median_ratio(ours: Sequence[float], theirs: Sequence[float]) -> float:
    return statistics.median(one / other for one, other in zip(ours, theirs, strict=True))


def rocksdb_threads(server: Running) -> list[tuple[str, float]]:
    """The state and the CPU seconds of each thread that flushes or compacts."""
    found = []
    for thread in pathlib.Path(f"/proc/{server.process.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            if (thread / "comm").read_text().startswith("rocksdb:"):
                found.append((fields_of(thread.name)[0], int((thread / "schedstat").read_text().split()[0]) / 1e9))
    return found


def compaction_seconds(server: Running) -> float:
    return sum(seconds for _, seconds in rocksdb_threads(server))


def settle(server: Running) -> None:
    """Waits for all work that requests have left behind. A partial batch of the index stays, as in production."""
    if isinstance(server, Server):
        # The indexer counts as idle while search.rate makes it pause.
        until(lambda: not server.settle(600).metric("index_accounts_waiting"), PATIENCE_SECONDS, every=0.5)

    pids, end = tree(server.process.pid), time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < end:
        begun, before = time.monotonic(), clocks_ms(pids)
        time.sleep(QUIET_SECONDS)
        spent_ms = sum(now - before[pid] for pid, now in clocks_ms(before).items())
        is_quiet = spent_ms / 1000 < QUIET_CORES * (time.monotonic() - begun)
        # A compaction that waits for the disk takes no CPU time.
        if is_quiet and all(state == "S" for state, _ in rocksdb_threads(server)):
            return
    raise TimeoutError("the server has not settled")


def flush(server: Running) -> None:
    """As settle(), and RocksDB also writes out its buffers, which it does for a checkpoint."""
    settle(server)
    if isinstance(server, Server) and rocksdb_threads(server):
        checkpoint = json.loads(control.succeed(server.data, "POST", "/v1/checkpoints"))
        control.succeed(server.data, "DELETE", f"/v1/checkpoints/{checkpoint['id']}")
        settle(server)


def other_seconds() -> float:
    """The CPU time of processes outside this benchmark. Kernel threads work for its servers, and do not count."""
    own, ticks = tree(os.getpid()), 0
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            fields = fields_of(process.name)
            if int(process.name) not in own and not int(fields[6]) & KERNEL_THREAD:
                ticks += sum(map(int, fields[11:15]))
    return float(ticks / TICKS)


def take_turns(loads: Sequence[tuple[Running, Work]], rounds: int) -> list[Turns]:
    """Flushes and compactions fall into few rounds, which a median would ignore. So all operations share them."""
    results, counts = [Turns() for _ in loads], [0] * len(loads)
    for server, _ in loads:
        flush(server)
    compacted = [compaction_seconds(server) for server, _ in loads]
    begun, others = time.monotonic(), other_seconds()

    for _ in range(rounds):
        for at, (server, work) in enumerate(loads):
            before = cpu_seconds(server.process.pid) - compaction_seconds(server)
            count, rate = work()
            settle(server)
            spent = cpu_seconds(server.process.pid) - compaction_seconds(server) - before
            counts[at] += count
            results[at].rates.append(rate)
            results[at].cpu_us.append(spent * 1e6 / count)

    other_cores = (other_seconds() - others) / (time.monotonic() - begun)
    for at, (server, _) in enumerate(loads):
        flush(server)
        share_us = (compaction_seconds(server) - compacted[at]) * 1e6 / counts[at]
        results[at].cpu_us = [own + share_us for own in results[at].cpu_us]
        results[at].other_cores = other_cores
    return results
