"""The systemd unit that is installed: what it forbids, the server does not need."""

import pathlib
import subprocess
import sys

import pytest

from support import under_unit
from support.server import BUILD

UNIT = BUILD / "etc" / "holdfast.service"


def test_systemd_understands_the_unit(tmp_path):
    """It looks for the program where the unit says."""
    program = tmp_path / "holdfastd"
    program.write_text("#!/bin/sh\n")
    program.chmod(0o755)
    lines = UNIT.read_text().splitlines()
    unit = tmp_path / "holdfast.service"
    unit.write_text("\n".join(f"ExecStart={program}" if line.startswith("ExecStart=") else line for line in lines))
    checked = subprocess.run(["systemd-analyze", "verify", "--man=no", unit], capture_output=True, text=True)
    assert (checked.returncode, checked.stderr) == (0, "")


def test_systemd_understands_the_units_for_the_certificate(tmp_path):
    etc = pathlib.Path(__file__).parents[3] / "etc"
    service, timer = tmp_path / "holdfast-certificate.service", tmp_path / "holdfast-certificate.timer"
    service.write_text((etc / f"{service.name}.in").read_text().replace("@datadir@/holdfast", str(etc)))
    timer.write_text((etc / timer.name).read_text())
    checked = subprocess.run(["systemd-analyze", "verify", "--man=no", service, timer], capture_output=True, text=True)
    assert (checked.returncode, checked.stderr) == (0, "")
    assert timer.name in UNIT.read_text()


@pytest.mark.ci  # under_unit.py starts systemd-analyze
def test_the_server_works_with_the_calls_that_the_unit_leaves_it(bare_server, monkeypatch, tmp_path):
    monkeypatch.setenv("ASAN_OPTIONS", "detect_leaks=0")  # it traces the process, which the unit forbids
    bare_server.settings = {"content.reclaim_interval": "100 ms"}
    bare_server.start(prefix=[sys.executable, under_unit.__file__, UNIT])
    bare_server.add_domain("example.org")
    bare_server.add_user("alice@example.org")
    bare_server.deliver("Subject: seen\r\n\r\nunder a filter\r\n")
    client = bare_server.imap(tls=True)
    client.select("INBOX")
    assert client.search(None, "BODY", "filter")[1] == [b"1"]
    client.store("1", "+FLAGS", "(\\Deleted)")
    client.expunge()
    client.logout()
    task = bare_server.ctl_json("task", "submit", "recount")["id"]
    assert bare_server.ctl_json("task", "await", task)["findings"] == []
    bare_server.ctl("backup", tmp_path / "backup")
    assert "reload" in bare_server.reload()
    bare_server.stop()
