"""File systems that a test can fill."""

import contextlib
import os
import subprocess

AS_ROOT = [] if os.geteuid() == 0 else ["sudo", "-n"]


@contextlib.contextmanager
def small_disk(folder, mebibytes):
    folder.mkdir()
    options = f"size={mebibytes}m,uid={os.geteuid()},mode=700"
    subprocess.run([*AS_ROOT, "mount", "-t", "tmpfs", "-o", options, "tmpfs", folder], check=True)
    try:
        yield folder
    finally:
        subprocess.run([*AS_ROOT, "umount", "--lazy", folder], check=True)


def resize(folder, size):
    """In bytes, and at least what it holds."""
    subprocess.run([*AS_ROOT, "mount", "-o", f"remount,size={size}", folder], check=True)


@contextlib.contextmanager
def hung_mount(folder):
    """Covers the folder with a FUSE file system that nothing serves, so every access to it waits."""
    with open("/dev/fuse", "r+b", buffering=0) as device:
        options = f"fd={device.fileno()},rootmode=40000,user_id=0,group_id=0"
        command = ["mount", "--internal-only", "--no-canonicalize", "-t", "fuse", "-o", options, "hung", folder]
        subprocess.run(command, pass_fds=[device.fileno()], check=True)
        try:
            yield
        finally:
            device.close()
            subprocess.run(["umount", "--lazy", "--no-canonicalize", folder], check=True)


@contextlib.contextmanager
def ext4_disk(folder):
    """Yields a function after which the disk is read-only, as ext4 leaves it after an error."""
    image = folder.with_suffix(".image")
    folder.mkdir()
    subprocess.run(["mkfs.ext4", "-q", image, "400M"], check=True)
    subprocess.run(["mount", "-o", "loop,errors=remount-ro", image, folder], check=True)
    try:
        yield lambda: subprocess.run(["mount", "-o", "remount,abort", folder], check=True)
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)
