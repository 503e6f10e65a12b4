"""A minimal Debian system in a folder, made by debootstrap. It needs root.

Every command has its own mount and PID namespaces, so that no mount or process outlives it. Only apt's downloads use
the machine's network; everything else runs in a network namespace that has only loopback."""

import contextlib
import ctypes
import os
import pathlib
import shutil
import subprocess

ENVIRONMENT = {
    "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME": "/root",
    "LANG": "C.UTF-8",
    "DEBIAN_FRONTEND": "noninteractive",
}
# $0 is the root, and $1 a folder to mount at /ccache, or empty.
ENTER = """
mount --bind "$0" "$0"
mount -t proc proc "$0/proc"
[ -z "$1" ] || mount --bind "$1" "$0/ccache"
shift
exec chroot "$0" "$@"
"""


def checked(command, **options):
    done = subprocess.run(command, capture_output=True, text=True, check=False, **options)
    assert done.returncode == 0, f"{command[-1]}\n{done.stdout[-6000:]}\n{done.stderr[-6000:]}"
    return done.stdout


@contextlib.contextmanager
def loopback_only():
    """Yields the command prefix that enters a new network namespace."""
    script = "ip link set lo up && echo up && exec cat"
    with subprocess.Popen(
        ["unshare", "--net", "sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as holder:
        assert holder.stdout.readline() == b"up\n"
        yield ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]


@contextlib.contextmanager
def inside(network):
    """Moves this thread, and so its sockets and children, into the namespace of loopback_only() for a while."""
    setns = ctypes.CDLL(None).setns
    with open("/proc/thread-self/ns/net") as own, open(network[1].removeprefix("--net=")) as other:
        assert setns(other.fileno(), 0) == 0
        try:
            yield
        finally:
            assert setns(own.fileno(), 0) == 0


class Debian:
    def __init__(self, root, network, ccache=""):
        self.root, self.network, self.ccache = root, network, ccache

    def bootstrap(self, suite):
        assert os.geteuid() == 0, "debootstrap needs root"
        checked(["unshare", "--mount", "debootstrap", "--variant=minbase", suite, self.root])
        shutil.copy("/etc/hosts", self.path("/etc/hosts"))
        self.write("/usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n", 0o755)
        self.write("/etc/dpkg/dpkg.cfg.d/no-sync", "force-unsafe-io\n")
        self.write("/etc/apt/apt.conf.d/no-recommends", 'APT::Install-Recommends "false";\n')
        self.path("/ccache").mkdir()
        self.run("apt-get update", online=True)

    def copy(self, root, ccache=""):
        checked(["cp", "-a", self.root, root])
        return Debian(root, self.network, ccache)

    def path(self, name):
        return self.root / pathlib.PurePath(name).relative_to("/")

    def write(self, name, text, mode=0o644):
        self.path(name).parent.mkdir(parents=True, exist_ok=True)
        self.path(name).write_text(text)
        self.path(name).chmod(mode)

    def command(self, script, online=False):
        namespaces = ["unshare", "--mount", "--pid", "--fork", "--kill-child"]
        enter = ["sh", "-ec", ENTER, self.root, self.ccache]
        return [*([] if online else self.network), *namespaces, *enter, "bash", "-eo", "pipefail", "-c", script]

    def run(self, script, online=False):
        """Returns the output of a shell script, which must succeed."""
        return checked(self.command(script, online), env=ENVIRONMENT, stdin=subprocess.DEVNULL)

    def apt(self, arguments):
        self.run(f"apt-get -y --download-only {arguments}", online=True)
        return self.run(f"apt-get -y {arguments}")
