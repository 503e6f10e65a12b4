"""Health says which of its promises the settings switch off."""

import re

import pytest

from support.backups import backing_up
from support.other_engines import create_schema
from support.server import Server


@pytest.mark.parametrize(
    ("level", "off"),
    [
        (1, ["health.dns_interval", "tls.check_interval", "backup.verify_period", "health.notify_after"]),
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


def test_a_cluster_that_requires_no_backup_is_told_so(tmp_path, postgresql):
    with postgresql.keyspace() as name, Server(tmp_path, postgresql.settings(name)) as server:
        server.settings |= {"compatibility_level": 4, "backup.required": "no"}
        create_schema(postgresql.settings(name))
        assert server.start().ctl_json("health")["off"] == "the check for a backup (backup.required)"
