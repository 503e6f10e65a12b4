"""A power cut. Unlike kill -9, it also loses the bytes and directory entries that were not synced."""

import os
import shutil

from support.preload import preloading


class Disk:
    """An empty folder. Programs that write to it must start with `prefix`, which records their syncs."""

    def __init__(self, folder):
        self.root, self.syncs = folder / "disk", folder / "syncs"
        self.root.mkdir()
        self.syncs.mkdir()
        self.prefix = [*preloading("faults", folder), f"HOLDFAST_SYNCS={self.syncs}", f"HOLDFAST_DISK={self.root}"]

    def lose_unsynced(self):
        sizes, entries = {}, set()
        for line in (self.syncs / "log").read_text().splitlines():
            kind, inode, rest = line.split(" ", 2)
            if kind == "size":
                sizes[int(inode)] = max(int(rest), sizes.get(int(inode), 0))
            else:
                entries.add((int(inode), rest))

        def cut(folder):
            for path in list(folder.iterdir()):
                status = path.lstat()
                if (folder.stat().st_ino, f"{status.st_ino} {path.name}") not in entries:
                    (shutil.rmtree if path.is_dir() else os.unlink)(path)
                elif path.is_dir():
                    cut(path)
                elif path.is_file():
                    os.truncate(path, min(status.st_size, sizes.get(status.st_ino, 0)))

        cut(self.root)

    def cut_power(self, server):
        server.kill()
        self.lose_unsynced()
