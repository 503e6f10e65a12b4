"""Health says which of its promises the settings switch off."""

import re

import pytest

from support.backups import backing_up
from support.server import Server


@pytest.mark.parametrize(
    ("level", "off"),
    [
        (2, ["health.dns_interval", "backup.verify_period", "health.notify_after"]),
        (3, ["health.dns_interval"]),
        (4, []),
    ],
)
def test_an_older_compatibility_level_switches_promises_off(tmp_path, level, off):
    with Server(tmp_path, backing_up(tmp_path) | {"compatibility_level": level}) as server:
        health = server.start().ctl_json("health")
        assert re.findall(r"\((.*?)\)", health.get("off", "")) == off
        assert ("off" in health) == bool(off)
