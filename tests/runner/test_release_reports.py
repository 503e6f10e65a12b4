"""tools/make-release refuses the reports of another minor version."""

import pathlib
import shutil
import subprocess
import sys

import pytest

from runner.test_check_release import commit

ROOT = pathlib.Path(__file__).parents[2]
REPORTS = ["consistency-report.md", "operation-report.md", "performance.md", "guides/sizing.md", "guides/growing.md"]
CURRENT = "Measured with 1.2.0+0123abcd, and measured\nwith 1.2.1. Holdfast 0.6.0 ran beside James 3.8.1."


def refusal(root, texts, *options):
    """The folder exists, so a run that accepts the reports stops there instead of building packages."""
    for folder in "docs/guides", "tools":
        (root / folder).mkdir(parents=True)
    shutil.copy(ROOT / "tools/make-release", root / "tools")
    (root / "tests").symlink_to(ROOT / "tests")
    (root / "meson.build").write_text("version: '1.2.3'")
    for name in REPORTS:
        (root / "docs" / name).write_text(texts.get(name, CURRENT))
    subprocess.run(["git", "init", "-q"], cwd=root, check=True)
    commit(root)

    done = subprocess.run([sys.executable, root / "tools/make-release", root, *options], capture_output=True, text=True)
    assert done.returncode == 2
    return done.stderr


def test_reports_of_an_earlier_patch_are_accepted(tmp_path):
    assert "exists already" in refusal(tmp_path, {})


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("consistency-report.md", "Measured with 1.1.3"),
        ("operation-report.md", "Measured with 1.20.0"),
        ("performance.md", CURRENT + " measured\nwith 0.2.3"),
        ("guides/sizing.md", ""),
        ("guides/growing.md", "measured with 0.6.0"),
    ],
)
def test_a_report_with_another_version_or_none_is_refused(tmp_path, name, text):
    said = refusal(tmp_path, {name: text})
    assert [one for one in REPORTS if one in said] == [name]


def test_a_draft_accepts_old_reports(tmp_path):
    assert "exists already" in refusal(tmp_path, {REPORTS[0]: "Measured with 1.1.0"}, "--draft")
