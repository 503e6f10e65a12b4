"""Keeps test processes on one machine, from any checkout, off each other's ports and engines.

A claim is a lock on one byte of a shared file, so it ends with its process. Probing a port is not enough: the port of
a server that is starting or restarting looks free."""

import collections
import fcntl
import functools
import os

# The numbers below 65536 are ports.
ENGINES = 65536
SUBNETS = range(65600, 65850)


@functools.cache
def lock_file():
    # Not in TMPDIR, which may differ between runs.
    return os.open(f"/tmp/holdfast-test-claims-{os.geteuid()}", os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)


def claim(number, wait=False):
    """False if another process has the number."""
    try:
        fcntl.lockf(lock_file(), fcntl.LOCK_EX | (0 if wait else fcntl.LOCK_NB), 1, number)
    except (BlockingIOError, PermissionError):
        return False
    return True


def release(numbers):
    for number in numbers:
        fcntl.lockf(lock_file(), fcntl.LOCK_UN, 1, number)


class Ports:
    """Hands out groups of ports, and keeps its claim on the last `kept` groups."""

    def __init__(self, bases, offsets, kept, is_free):
        self.bases, self.offsets, self.kept, self.is_free = bases, offsets, kept, is_free
        self.held = collections.deque()
        self.position = os.getpid() * 37

    def take(self):
        """Returns the base of a group."""
        own = set().union(*self.held)
        for _ in self.bases:
            self.position += 1
            base = self.bases[self.position % len(self.bases)]
            ports = {base + offset for offset in self.offsets}
            if ports & own:
                continue
            if all(claim(port) and self.is_free(port) for port in ports):
                self.held.append(ports)
                if len(self.held) > self.kept:
                    release(self.held.popleft())
                # Skips the bases whose ports would be those that were used last.
                self.position += max(self.offsets)
                return base
            release(ports)
        raise RuntimeError("no free ports")


@functools.cache
def subnet():
    """A number below 250 that no other test process has, for the third part of a loopback address."""
    start = os.getpid() % len(SUBNETS)
    for number in [*SUBNETS[start:], *SUBNETS[:start]]:
        if claim(number):
            return number - SUBNETS.start
    raise RuntimeError("no free loopback subnet")


def take_engines():
    """The engines have fixed ports, so runs take turns."""
    if not os.environ.get("HOLDFAST_HAS_ENGINES") and not claim(ENGINES):
        print("Waiting for another test run to finish with the engines", flush=True)
        claim(ENGINES, wait=True)
    os.environ["HOLDFAST_HAS_ENGINES"] = "1"  # for a pytest that a test starts
