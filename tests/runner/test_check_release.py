"""tools/check-release, in a small checkout whose steps only note that they ran."""

import pathlib
import shutil
import subprocess

import pytest

STEP = """#!/bin/sh
echo "${0##*/}" "$@" | sed 's, /var/tmp.*,,' >>build-ran
case $0 in bench/run) echo figures >>docs/performance.md ;; esac
[ ! -e build-hook ] || . ./build-hook
"""
ALL = ["test ci", "test full", *(f"test soak {part}" for part in "fuzz simulation nemesis upkeep year".split())]
ALL += ["test-fresh-debian", "test-fresh-debian --13", "run performance"]
ALL += [f"consistency-report --only-{part}" for part in ("nemesis", "two-servers", "upkeep")]
COMMIT = "git add -A && git -c user.name=Test -c user.email=test@example.org commit -q --allow-empty -m Change"


def commit(root):
    return subprocess.check_output(["sh", "-c", f"{COMMIT} && git rev-parse HEAD"], cwd=root, text=True)[:8]


def check(root, *words, hook=""):
    (root / "build-ran").write_text("")
    (root / "build-hook").write_text(hook)
    done = subprocess.run([root / "tools/check-release", *words], capture_output=True, text=True)
    return done.returncode, (root / "build-ran").read_text().splitlines(), " ".join((done.stdout + done.stderr).split())


@pytest.fixture
def root(tmp_path):
    for name in ("test", "bench/run", "tools/test-fresh-debian", "tools/consistency-report", "docs/performance.md"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(STEP)
        (tmp_path / name).chmod(0o755)
    shutil.copy(pathlib.Path(__file__).parents[2] / "tools/check-release", tmp_path / "tools")
    (tmp_path / ".gitignore").write_text("build*")
    (tmp_path / "meson.build").write_text("version: '1.2.0'")
    subprocess.run(["git", "init", "-q"], cwd=tmp_path, check=True)
    commit(tmp_path)
    return tmp_path


def test_a_run_resumes_at_the_failed_step_and_repeats_ci_after_a_change(root):
    first = commit(root)
    assert check(root, hook='[ "$2" != nemesis ]')[:2] == (1, ALL[:5])
    assert check(root, "--status")[:2] == (1, [])

    second = commit(root)
    status, ran, said = check(root)
    assert (status, ran) == (0, ["test ci", *ALL[4:]])
    assert f"ci passed at {second} full passed at {first}" in said and "due" not in said
    assert check(root)[:2] == check(root, "--status")[:2] == (0, [])


def test_a_failed_repeat_and_a_new_version_forget_a_pass(root):
    assert check(root)[:2] == (0, ALL)
    assert check(root, "fuzz", hook="exit 1")[:2] == (1, ["test soak fuzz"])
    assert check(root)[:2] == (0, ["test soak fuzz"])

    (root / "meson.build").write_text("version: '1.3.0'")
    commit(root)
    assert check(root)[:2] == (0, ALL)


@pytest.mark.parametrize("hook", ["exit 1", "kill -INT $PPID"])
def test_named_steps_stay_due_if_the_run_ends_before_them(root, hook):
    assert check(root)[:2] == (0, ALL)
    status, ran, said = check(root, "nemesis", "year", hook=hook)
    assert (status, ran) == (1, ["test soak nemesis"]) and "year has not passed due" in said
    assert check(root)[:2] == (0, ["test soak nemesis", "test soak year"])


@pytest.mark.parametrize("hook", ["touch new.c", COMMIT])
def test_a_step_does_not_count_if_the_tree_changed_under_it(root, hook):
    assert check(root, "full", hook=hook)[0] == 1
    assert "full has not passed" in check(root, "--status")[2]


def test_nothing_runs_with_a_mistyped_step_or_an_uncommitted_change(root):
    assert check(root, "ci", "fuz")[:2] == (2, [])
    (root / "new.c").touch()
    assert check(root)[:2] == (1, [])
