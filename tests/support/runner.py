"""The pytest plugin behind ./test: it divides files among processes, reports the files that a run has read, prints
each failure at once, and keeps the evidence of a failed nemesis run."""

import os
import pathlib
import shutil
import sys
import tempfile
import threading
import time

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
opened = set()


def pytest_addoption(parser):
    parser.addoption("--shard", metavar="I/N", help="run every Nth file, starting with number I (from 0)")


def unit_of(item):
    """What stays together in one shard."""
    return item.path, item.name if item.get_closest_marker("divisible") else ""


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    if not config.option.shard:
        return
    index, count = map(int, config.option.shard.split("/"))
    own = set(sorted(set(map(unit_of, items)))[index::count])
    config.hook.pytest_deselected(items=[item for item in items if unit_of(item) not in own])
    items[:] = [item for item in items if unit_of(item) in own]


def note_open(event, arguments):
    if event == "open" and not isinstance(arguments[0], int):
        opened.add(os.path.abspath(os.fsdecode(arguments[0])))


def pytest_configure():
    if os.environ.get("HOLDFAST_READS"):
        sys.addaudithook(note_open)


def files_read():
    # A module with cached byte code is imported without opening its source.
    modules = {vars(module).get("__file__") for module in list(sys.modules.values()) if hasattr(module, "__dict__")}
    paths = {pathlib.Path(os.path.realpath(name)) for name in opened | modules if name}
    return {str(path.relative_to(ROOT)) for path in paths if path.is_relative_to(ROOT)}


def pytest_unconfigure():
    if os.environ.get("HOLDFAST_READS"):
        with open(os.environ["HOLDFAST_READS"], "ab", buffering=0) as reads:
            reads.write(os.fsencode("".join(f"{name}\n" for name in files_read())))


@pytest.hookimpl(wrapper=True)
def pytest_cmdline_main():
    """A failed test may have left its clients running, and Python would wait for them for ever."""
    status = yield
    if any(not thread.daemon for thread in threading.enumerate() if thread is not threading.main_thread()):
        last_resort = threading.Timer(5, os._exit, [status])
        last_resort.daemon = True
        last_resort.start()
        sys.stdout.flush()
    return status


def pytest_runtest_logreport(report):
    if report.failed:
        reason = getattr(report.longrepr, "reprcrash", report.longrepr)
        print(f"\nFAILED tests/{report.nodeid}, in its {report.when}: {str(reason)[:1000]}", flush=True)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    report = yield
    # A failure in the set-up comes before the first fault.
    if report.failed and report.when != "setup" and item.get_closest_marker("nemesis"):
        report.sections.append(("Evidence", f"Kept in {keep_evidence(item, report)}"))
    return report


def keep_evidence(item, report):
    """pytest removes a test's folder three runs later, and the seed does not repeat the timing."""
    failures = ROOT / "build-results/failures"
    failures.mkdir(parents=True, exist_ok=True)
    record = pathlib.Path(tempfile.mkdtemp(prefix=time.strftime("nemesis-%Y%m%d-%H%M%S-"), dir=failures))
    settings = {name: getattr(item.module, name) for name in ("SEED", "SECONDS") if hasattr(item.module, name)}
    variables = "".join(f"HOLDFAST_NEMESIS_{name}={value} " for name, value in settings.items())
    (record / "command").write_text(f"{variables}./test --asan 'tests/{item.nodeid}'\n")
    (record / "output").write_text(f"{report.longreprtext}\n{report.capstdout}{report.capstderr}")
    if folder := (item.funcargs or {}).get("tmp_path"):
        for path in {path for pattern in ("history*", "log", "*.log", "*.conf") for path in folder.rglob(pattern)}:
            # RocksDB's write-ahead logs are data.
            if path.is_file() and not path.stem.isdigit():
                copy = record / "files" / path.relative_to(folder)
                copy.parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(path, copy)
    return record
