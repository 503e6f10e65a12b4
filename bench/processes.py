"""Of a server: when it listens, and what its process and all that came of it cost."""

import contextlib
import ctypes
import os
import pathlib
import pwd
import socket
import time

LIBC = ctypes.CDLL(None)
TICKS = os.sysconf("SC_CLK_TCK")
QUIET_SECONDS = 4  # Holdfast looks at an account 2 s after it came into use
QUIET_MS = 10  # of processor time in half a second


def await_port(port, seconds=30):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.01)
    raise TimeoutError(f"nobody listens on port {port}")


def put_files(folder, names, content):
    """As the servers' user, who is to read them."""
    owner = pwd.getpwnam("nobody")
    os.setegid(owner.pw_gid)
    os.seteuid(owner.pw_uid)
    try:
        for name in names:
            (folder / name).write_bytes(content)
    finally:
        os.seteuid(0)
        os.setegid(0)


def fields_of(pid):
    return pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()


def tree(root):
    """The process and its descendants, by pid."""
    parents = {}
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            parents[int(process.name)] = int(fields_of(process.name)[1])
    found = {root}
    while True:
        more = {pid for pid, parent in parents.items() if parent in found} - found
        if not more:
            return found
        found |= more


def cpu_seconds(root):
    """Spent by them, and by those of them that have ended."""
    pids, ended = tree(root), 0
    for pid in pids:
        with contextlib.suppress(OSError):
            ended += sum(int(ticks) for ticks in fields_of(pid)[13:15])
    return ended / TICKS + sum(clocks_ms(pids).values()) / 1000


def clocks_ms(pids):
    """{pid: its processor time} of those that are there, read within microseconds."""
    found = {}
    for pid in pids:
        clock = ctypes.c_int()
        with contextlib.suppress(OSError):
            if LIBC.clock_getcpuclockid(pid, ctypes.byref(clock)) == 0:
                found[pid] = time.clock_gettime_ns(clock.value) / 1e6
    return found


def running_ms(root):
    """Processor time of those that are there: finer than cpu_seconds, for what takes milliseconds."""
    return sum(clocks_ms(tree(root)).values())


def await_quiet(root, quiet_seconds=QUIET_SECONDS, seconds=120):
    """Until they have done next to nothing for some seconds: what a start and a sign-in leave to be done goes on behind
    the answers, and fills caches."""
    end = time.monotonic() + seconds
    spent, since = running_ms(root), time.monotonic()
    while time.monotonic() < min(since + quiet_seconds, end):
        time.sleep(0.5)
        now = running_ms(root)
        if now - spent > QUIET_MS:
            since = time.monotonic()
        spent = now


def forget_files(folder):
    """Takes what is in them out of the system's memory: all at once for who may, since there may be millions of them."""
    os.sync()
    with contextlib.suppress(OSError):
        pathlib.Path("/proc/sys/vm/drop_caches").write_text("3")
        return
    for path in folder.rglob("*"):
        with contextlib.suppress(OSError):
            if path.is_file():
                file = os.open(path, os.O_RDONLY)
                os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
                os.close(file)


def memory_kib(root):
    """Shared pages are divided among those that share them (PSS)."""
    total = 0
    for pid in tree(root):
        with contextlib.suppress(OSError):
            total += int(pathlib.Path(f"/proc/{pid}/smaps_rollup").read_text().split("\nPss:")[1].split()[0])
    return total
