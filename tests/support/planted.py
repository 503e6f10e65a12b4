"""Plants the faults of planted.c in a server that is started with `prefix`."""

import os
import pathlib
import subprocess


class Planted:
    def __init__(self, folder):
        library, self.link = folder / "planted.so", folder / "planted"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_suffix(".c")], check=True)
        options = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0:handle_segv=0:handle_abort=0"
        self.prefix = ["env", f"LD_PRELOAD={library}", f"HOLDFAST_PLANTED={self.link}", f"ASAN_OPTIONS={options}"]

    def set(self, fault):
        self.clear()
        self.link.symlink_to(fault)

    def clear(self):
        self.link.unlink(missing_ok=True)
