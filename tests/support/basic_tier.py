"""The pytest option --basic, for the tier that needs neither root nor other servers.

A test is left to `./test ci` when it is about to start a program that this tier does not install, or to change a
file's owner. So no list of such tests can become stale. One that needs more in another way has the marker `ci`.

PYTEST_DONT_REWRITE, because support.server imports this before pytest loads it."""

import os
import sys

import pytest

from support.on_demand import BUILD

INSTALLED = {"bash", "cc", "cp", "curl", "git", "openssl", "prlimit", "sh", "tar", os.path.basename(sys.executable)}
is_on = False


def pytest_addoption(parser):
    parser.addoption("--basic", action="store_true", help="leave out what needs root, other servers or mail programs")


def require(program):
    if is_on and not program.startswith(f"{BUILD}/") and os.path.basename(program) not in INSTALLED:
        pytest.skip(f"left to ./test ci, because it needs {program}")


def check_command(event, arguments):
    if event == "os.chown":
        require("root")
    elif event == "subprocess.Popen" and "PYTEST_CURRENT_TEST" in os.environ:
        words = map(os.fsdecode, arguments[1])
        require(next(word for word in words if word != "env" and "=" not in word))


def pytest_configure(config):
    global is_on  # noqa: PLW0603
    is_on = config.option.basic
    if is_on:
        sys.addaudithook(check_command)


def pytest_report_teststatus(report):
    return ("left to ./test ci", "", "LEFT TO CI") if is_on and report.skipped else None
