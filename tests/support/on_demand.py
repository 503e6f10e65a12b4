"""Builds and installs what a test uses when the test asks for it, so that running one test prepares nothing else."""

import functools
import os
import pathlib
import subprocess

ROOT = pathlib.Path(__file__).parents[2]
BUILD = pathlib.Path(os.environ.get("HOLDFAST_BUILD", ROOT / "build"))


def run(*command):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    assert done.returncode == 0, f"{' '.join(map(str, command))}\n{done.stdout[-6000:]}{done.stderr[-6000:]}"


@functools.cache
def built(target):
    """The path of a helper program. For a single test, ./test builds only holdfastd and holdfastctl beforehand."""
    if os.environ.get("HOLDFAST_BUILD_ON_DEMAND"):
        run("flock", BUILD / "lock", "ninja", "-C", BUILD, target)
    return BUILD / target


@functools.cache
def install(what, *arguments):
    """Runs tools/install-WHAT, which keeps what is already installed."""
    run(ROOT / f"tools/install-{what}", *arguments)


def unpacked(name):
    """The folder of a counterpart from tools/packages."""
    install("counterparts", name)
    return ROOT / "build-counterparts" / name
