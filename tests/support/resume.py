"""The pytest plugin that lets a part of ./test full go on where it stopped. Some parts take hours, so a failure or an
interruption must not cost the files that have passed. tools/test-results decides whether their input is the same."""

import collections
import hashlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile

import pytest

from support.runner import ROOT, files_read

TEST_MODULE = re.compile(r"tests/(.*/)?test_[^/]*\.py")


def pytest_addoption(parser):
    parser.addoption("--resume", nargs=3, metavar=("SNAPSHOT", "PART", "COUNT"),
                     help="leave out the files that have passed with this input; COUNT gets their number of tests")


def pytest_configure(config):
    if config.option.resume:
        config.pluginmanager.register(Resume(*config.option.resume))


def named_modules(path):
    """A test module and those that it names, directly or not. Collection imports them all, so the reads cannot tell."""
    modules = list(ROOT.glob("tests/**/test_*.py"))
    found = [path]
    for each in found:
        words = set(re.findall(r"test_\w+", each.read_text()))
        found += [module for module in modules if module.stem in words and module not in found]
    return {str(each.relative_to(ROOT)) for each in found}


class Resume:
    def __init__(self, snapshot, part, count):
        self.snapshot, self.part, self.count = snapshot, part, pathlib.Path(count)
        # The variables are input, but for this one, which names another file in each run.
        self.environment = dict(os.environ)
        self.reads = pathlib.Path(self.environment.pop("HOLDFAST_READS"))
        self.tests = collections.defaultdict(list)
        self.read_by_children = collections.defaultdict(set)
        self.passed = set()
        self.failed = set()
        # A server's leaks and its log are checked when it stops, so a file has not passed while its fixture runs one.
        self.starts = 0
        self.running = set()
        self.users = collections.defaultdict(set)  # of such fixtures
        self.waiting = set()
        self.has_teardown_failed = False
        sys.addaudithook(self.count_start)

    def count_start(self, event, arguments):
        self.starts += event == "subprocess.Popen" and "holdfastd" in str(arguments[1])

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef):
        before = self.starts
        result = yield
        if self.starts > before:
            self.running.add(fixturedef)
        return result

    def pytest_fixture_post_finalizer(self, fixturedef):
        self.running.discard(fixturedef)

    def ask(self, verb, path, *arguments):
        digest = hashlib.sha256(repr(sorted(self.tests[path])).encode()).hexdigest()
        command = [ROOT / "tools/test-results", verb, self.snapshot, f"{self.part}:{digest}", *arguments]
        return subprocess.run(command, env=self.environment, stdout=subprocess.DEVNULL)

    @pytest.hookimpl(wrapper=True)
    def pytest_collection_modifyitems(self, config, items):
        yield
        for item in items:
            self.tests[item.path].append(item.nodeid)
        known = {path for path in self.tests if self.ask("recall", path, self.reads).returncode == 0}
        if left_out := [item for item in items if item.path in known]:
            config.hook.pytest_deselected(items=left_out)
            items[:] = [item for item in items if item.path not in known]
            self.count.write_text(f"{len(left_out)}\n")

    def pytest_runtest_logreport(self, report):
        if not report.passed:
            self.failed.add(report.nodeid)
        self.has_teardown_failed = report.when == "teardown" and report.failed

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_teardown(self, item):
        for fixture in self.running:
            if fixture.argname in item.fixturenames:
                self.users[fixture].add(item.path)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item):
        start = self.reads.stat().st_size
        result = yield
        self.read_by_children[item.path].update(os.fsdecode(self.reads.read_bytes()[start:]).splitlines())
        if item.nodeid not in self.failed:
            self.passed.add(item.nodeid)
        if self.passed.issuperset(self.tests[item.path]):
            self.waiting.add(item.path)
        for stopped in self.users.keys() - self.running:
            paths = self.users.pop(stopped)
            if self.has_teardown_failed:
                self.waiting -= paths
        for path in self.waiting.difference(*self.users.values()):
            self.waiting.remove(path)
            self.remember(path)
        return result

    def remember(self, path):
        # A fixture that an earlier file has set up may have read a document for this one.
        reads = {name for name in files_read() if not TEST_MODULE.fullmatch(name)}
        reads |= named_modules(path) | self.read_by_children[path]
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            (folder / "results").write_text(f"{len(self.tests[path])} 0 {path.name}\n")
            (folder / "reads").write_bytes(os.fsencode("\n".join(reads)))
            self.ask("remember", path, folder / "results", folder / "reads").check_returncode()
