"""The packaging files agree with the rest of the tree."""

import pathlib
import re
import subprocess

import yaml

from support.server import HOLDFASTCTL, HOLDFASTD

ROOT = pathlib.Path(__file__).resolve().parents[3]
BUILD_ESSENTIAL = {"gcc", "g++", "libc6-dev"}
# The scripts link with it for speed, and the package with the default linker.
FOR_SPEED = {"lld"}
# The package depends on these, and its build does not.
AT_RUN_TIME = {"ca-certificates", "curl", "dns-root-data", "openssl"}


def text(name):
    return (ROOT / name).read_text()


def control_field(name):
    return set(
        re.findall(r"^ ([a-z][^ ,]*)", re.search(rf"^{name}:\n((?: .*\n)+)", text("debian/control"), re.M)[1], re.M)
    )


def test_the_package_has_the_build_dependencies_of_the_tree():
    section = text("tools/packages").partition("[build]\n")[2].partition("\n[")[0]
    listed = {line for line in section.splitlines() if line and not line.startswith("#")}
    assert control_field("Build-Depends") - {"debhelper-compat"} == listed - BUILD_ESSENTIAL - AT_RUN_TIME - FOR_SPEED
    assert AT_RUN_TIME <= control_field("Depends")


def test_the_package_the_chart_and_the_image_have_the_version_of_the_tree():
    version = re.search(r"^  version: '(.*)',$", text("meson.build"), re.M)[1]
    assert text("debian/changelog").startswith(f"holdfast ({version}) ")
    assert yaml.safe_load(text("deploy/helm/holdfast/Chart.yaml"))["appVersion"] == version
    assert yaml.safe_load(text("deploy/compose.yaml"))["x-holdfast"]["image"] == f"holdfast:{version}"
    assert f'image.version="{version}"' in text("deploy/Containerfile")
    files = ["README.md", "deploy/Containerfile", "deploy/single/compose.yaml", *ROOT.glob("docs/*/*.md")]
    pages = "".join(map(text, files))
    assert set(re.findall(r"holdfast(?:-sendmail)?[_:](\d+\.\d+\.\d+)", pages)) == {version}


def test_the_programs_and_the_list_of_nodes_name_the_commit(shared_server):
    [node] = shared_server.ctl_json("nodes")["nodes"]
    assert re.fullmatch(r"\d+\.\d+\.\d+\+[0-9a-f]{8}", node["version"])
    for program in (HOLDFASTD, HOLDFASTCTL):
        assert subprocess.check_output([program, "--version"], text=True) == f"{program.name} {node['version']}\n"
