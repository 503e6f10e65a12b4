"""The package refuses an upgrade until the configuration has today's values. dpkg installs it into a scratch root."""

import os
import re
import shutil
import subprocess

import pytest

from support.on_demand import ROOT
from support.removed_settings import REMOVED

NEW = "0.10.0"
LEVEL = "compatibility_level: 8\n"


class System:
    def __init__(self, folder):
        self.folder, self.root = folder, folder / "root"
        (self.root / "var/lib/dpkg/updates").mkdir(parents=True)
        (self.root / "etc/holdfast").mkdir(parents=True)
        self.config = self.root / "etc/holdfast/holdfast.conf"

    def dpkg(self, *arguments):
        command = ["dpkg", f"--root={self.root}", "--log=/dev/null", "--force-script-chrootless,not-root", *arguments]
        environment = os.environ | {"PATH": os.environ["PATH"] + ":/usr/sbin:/sbin"}
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)

    def install(self, version):
        """The package has only the preinst, and a postrm that makes dpkg remember it after a removal."""
        control = self.folder / version / "DEBIAN"
        control.mkdir(parents=True, exist_ok=True)
        control.chmod(0o755)
        fields = f"Package: holdfast\nVersion: {version}\nArchitecture: all\nMaintainer: none\nDescription: none\n"
        (control / "control").write_text(fields)
        shutil.copy(ROOT / "debian/holdfast.preinst", control / "preinst")
        (control / "postrm").write_text("#!/bin/sh\n")
        for script in "preinst", "postrm":
            (control / script).chmod(0o755)
        package = self.folder / f"{version}.deb"
        subprocess.run(["dpkg-deb", "-Znone", "--build", control.parent, package], capture_output=True, check=True)
        return self.dpkg("--install", package)

    def upgrade(self, old, text):
        assert self.install(old).returncode == 0
        if text is not None:
            self.config.write_text(text)
        return self.install(NEW)

    def has(self, version):
        status = self.dpkg("--status", "holdfast").stdout
        return "Status: install ok installed\n" in status and f"Version: {version}\n" in status


@pytest.fixture
def system(tmp_path):
    return System(tmp_path)


def changes(done):
    return dict(re.findall(r"^    (\S+): (\S+)$", done.stderr, re.M))


def block_style(which):
    return "".join(name.replace(".", ":\n  ") + f": {values[which]}\n" for name, values in REMOVED.items())


@pytest.mark.parametrize("old", ["0.1.0", "0.8.0", "0.9.0", "0.9.0~deb12", "0.9.0+local"])
def test_the_upgrade_aborts_until_the_level_is_set(system, old):
    done = system.upgrade(old, text := "user: holdfast\n")
    assert done.returncode != 0 and changes(done) == {"compatibility_level": "8"}
    assert ("does not start with level 8" in done.stderr) == (not old.startswith("0.9.0"))
    assert system.has(old) and system.config.read_text() == text

    system.config.write_text(LEVEL + text)
    assert system.install(NEW).returncode == 0
    assert system.has(NEW) and system.config.read_text() == LEVEL + text


@pytest.mark.parametrize(
    ("text", "is_accepted"),
    [
        ('compatibility_level: "8" # checked\r\n', True),
        ("{user: holdfast, 'compatibility_level': 8}", True),
        (LEVEL + "rules: {drop_lists: On}\nnet:\n  require_web_ports: false\n  #count_logins_per_address: yes\n", True),
        (block_style(0), True),
        (LEVEL + "outbound: {networks: [10.0.0.0/8, 'fc00::/7', 'fe80::/10', '2001:db8::/32']}\n", True),
        (LEVEL + "admin: {allow: 0.0.0.0/0}\n", True),
        (LEVEL + "net:\n  proxies: 192.0.2.1, 0.0.0.0/0\n", False),
        (LEVEL + "auth:\n  webmail_hosts:\n    - '2000::/3'\n", False),
        ("#compatibility_level: 8\n", False),
        ("compatibility_level: 7 # not yet compatibility_level: 8\n", False),
        ("compatibility_level: 80\n", False),
        (LEVEL + "rules: {file: /etc/rules, drop_lists: off}\n", False),
    ],
)
def test_the_file_is_read_as_yaml(system, text, is_accepted):
    system.upgrade("0.9.0", text)
    assert system.has(NEW if is_accepted else "0.9.0")


def test_one_abort_lists_every_setting_that_the_server_would_refuse(system):
    table = dict(re.findall(r'^\t\{"(\S+)", "(\w+)",$', (ROOT / "src/base/config/removed.c").read_text(), re.M))
    assert changes(system.upgrade("0.9.0", block_style(1))) == table
    assert table == {name: today for name, (today, _) in REMOVED.items()}


def test_a_server_without_a_file_is_asked_only_if_it_has_data(system):
    (data := system.root / "var/lib/holdfast").mkdir()
    (data / "FORMAT").touch()
    assert changes(system.upgrade("0.9.0", None)) == {"compatibility_level": "8"}
    (data / "FORMAT").unlink()
    assert system.install(NEW).returncode == 0


def test_an_installation_after_a_removal_is_an_upgrade(system):
    system.install("0.9.0")
    system.config.write_text("user: holdfast\n")
    assert system.dpkg("--remove", "holdfast").returncode == 0
    assert changes(system.install(NEW)) == {"compatibility_level": "8"}


def test_a_new_installation_and_a_later_upgrade_need_no_level(system):
    system.config.write_text("user: holdfast\n")
    assert system.install("0.9.1").returncode == 0
    assert system.install(NEW).returncode == 0
