"""Runs a benchmark with the settings that `holdfastctl init` writes: launch.py MODULE [OPTION...]

bench/run starts every benchmark through this, so it covers all their servers, however they are made."""

import contextlib
import runpy
import subprocess
import sys

from support import init_settings
from support.name_server import NameServer
from support.server import BUILD, Server


def measured_version() -> str:
    """The program's own version and commit, because the checkout may have moved on since the build."""
    return subprocess.check_output([BUILD / "src/holdfastd", "--version"], text=True).split()[-1]


if __name__ == "__main__":
    del sys.argv[0]
    with contextlib.ExitStack() as stack:
        if "--help" not in sys.argv:
            print(f"Measured with {measured_version()}", flush=True)
            # With init's settings, SMTP defers mail while the sender's DNS lookups fail.
            names = stack.enter_context(NameServer([]))
            Server.base_settings = init_settings.written_by() | names.settings() | {"backup.required": "no"}
        runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
