"""A clock that a test moves, for the programs that it starts with `prefix`."""

import mmap
import time

from support.engine_limits import require_embedded
from support.preload import preloading


class Clock:
    """If it does not jump, the programs see the real time, and only the test counts what it has skipped."""

    def __init__(self, folder, jumps=True):
        self.jumps, self.skipped = jumps, 0
        path = folder / "clock"
        path.write_bytes(bytes(16))
        with path.open("r+b") as file:
            self.shared = memoryview(mmap.mmap(file.fileno(), 16)).cast("q")
        self.prefix = [*preloading("clock", folder), f"HOLDFAST_CLOCK={path}"]

    def now(self):
        """The true time."""
        return time.time() + self.skipped

    def skip(self, seconds):
        require_embedded("S3 refuses a server whose clock has skipped", also="postgresql")
        self.skipped += int(seconds)
        self.shared[0] = self.skipped * self.jumps

    def set_error(self, seconds):
        self.shared[1] = seconds
