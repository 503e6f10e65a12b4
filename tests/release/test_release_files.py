"""The files that tools/make-release builds."""

import subprocess

import pytest

from support.debian import checked
from support.packages import ROOT

pytestmark = [pytest.mark.full, pytest.mark.timeout(3600)]
MAKE = ROOT / "tools/make-release"


def test_the_files_have_checksums_and_name_their_version(tmp_path):
    folder = tmp_path / "release"
    checked([MAKE, "--draft", folder])  # a release's reports come after this test
    assert checked(["sha256sum", "--check", "SHA256SUMS"], cwd=folder).count(": OK") == 6

    [archive] = folder.glob("*.tar.gz")
    name = archive.name.removesuffix(".tar.gz")
    version = name.removeprefix("holdfast-")
    checked(["tar", "--extract", "--file", archive, "--directory", tmp_path])
    assert checked([tmp_path / name / "tools/source-commit"])[:8] == checked(["git", "rev-parse", "HEAD"], cwd=ROOT)[:8]
    chart = checked([ROOT / "build-deploy/bin/helm", "show", "chart", folder / f"{name}.tgz"])
    assert f"appVersion: {version}" in chart
    for label, openssl in ("debian12", "libssl3 "), ("debian13", "libssl3t64 "):
        [package] = folder.glob(f"holdfast_{version}_*.{label}.deb")
        assert openssl in checked(["dpkg-deb", "--field", package, "Depends"])


def test_a_tag_of_another_version_is_refused(tmp_path):
    done = subprocess.run([MAKE, tmp_path / "release", "--tag", "v0.0.1"], capture_output=True, text=True, check=False)
    assert done.returncode == 2 and "meson.build has version" in done.stderr
    assert not (tmp_path / "release").exists()
