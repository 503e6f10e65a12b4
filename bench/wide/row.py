"""A row of the benchmark: one request, its preparation, and the dimensions that it may grow with."""

import dataclasses
import enum
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from wide.trial import Trial

GROWTH = 10
TARGET_OF_ONE, TARGET_OF_ALL = 2, 12


class Dimension(enum.Flag):
    MESSAGES = enum.auto()
    FOLDERS = enum.auto()
    USERS = enum.auto()
    ALIASES = enum.auto()
    SHARERS = enum.auto()
    CONNECTIONS = enum.auto()
    QUEUE = enum.auto()
    LOGS = enum.auto()

    def __str__(self) -> str:
        return str(self.name).lower()


MESSAGES, FOLDERS, USERS, ALIASES, SHARERS, CONNECTIONS, QUEUE, LOGS = Dimension
ONE_THING = Dimension(0)
ACCOUNTS = USERS | SHARERS  # a sharer is a user too
ONE_ACCOUNT = MESSAGES | FOLDERS | LOGS
ALL_DATA = ~CONNECTIONS

# An action makes a request, and raises an exception unless it succeeds. A step first prepares all that the action
# needs, so that only the request is timed.
Action = Callable[[], Any]
Step = Callable[["Trial"], Action]


@dataclasses.dataclass
class Row:
    operation: str  # as catalogue.py names it
    timed: Step
    variant: str = ""
    all_of: Dimension = ONE_THING  # it works on all things of these dimensions
    before: Sequence[Step] = ()
    after: Sequence[Step] = ()
    at: Mapping[str, object] = dataclasses.field(default_factory=dict)  # replaces values of placeholders
    also: str = ""  # a second operation that it covers: a task and its route have one row
    once: bool = False  # a repetition would do other work, or leave too much behind
    small: bool = False  # it is too slow for the full sizes, and gets servers of its own with a tenth of them
    embedded: bool = False  # only the embedded engine has the operation
    compacts: bool = False  # RocksDB's compaction is the operation, and not a side effect
    neighbour: bool = False  # the figure is another user's longest wait, and not CPU time

    @property
    def name(self) -> str:
        return ", ".join(filter(None, [self.operation, self.variant]))

    def target(self, dimension: Dimension) -> int:
        return TARGET_OF_ALL if dimension in self.all_of else TARGET_OF_ONE
