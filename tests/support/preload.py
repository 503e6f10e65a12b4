"""The libraries of this folder that tests preload into a program."""

import os
import pathlib
import subprocess


def preloading(name, folder):
    """Compiles NAME.c into `folder`, and returns the start of a command that uses it. Variables may follow."""
    library, source = folder / f"{name}.so", pathlib.Path(__file__).with_name(f"{name}.c")
    subprocess.run(["cc", "-O1", "-shared", "-fPIC", "-o", library, source], check=True)
    options = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    return ["env", f"LD_PRELOAD={library}", f"ASAN_OPTIONS={options}"]
