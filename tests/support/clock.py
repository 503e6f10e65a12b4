"""A clock that a test moves, for the programs that it starts with `prefix`."""

import mmap
import os
import pathlib
import subprocess
import time


class Clock:
    """If it does not jump, the programs see the real time, and only the test counts what it has skipped."""

    def __init__(self, folder, jumps=True):
        self.jumps, self.skipped = jumps, 0
        library, path = folder / "clock.so", folder / "clock"
        source = pathlib.Path(__file__).with_name("clock.c")
        subprocess.run(["cc", "-O1", "-shared", "-fPIC", "-o", library, source], check=True)
        path.write_bytes(bytes(16))
        with path.open("r+b") as file:
            self.shared = memoryview(mmap.mmap(file.fileno(), 16)).cast("q")
        options = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        self.prefix = ["env", f"LD_PRELOAD={library}", f"HOLDFAST_CLOCK={path}", f"ASAN_OPTIONS={options}"]

    def now(self):
        """The true time."""
        return time.time() + self.skipped

    def skip(self, seconds):
        self.skipped += int(seconds)
        self.shared[0] = self.skipped * self.jumps

    def set_error(self, seconds):
        self.shared[1] = seconds
