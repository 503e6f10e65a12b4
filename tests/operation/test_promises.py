"""Health says which of its promises the settings switch off."""

import re

import pytest

from support.backups import backing_up
from support.other_engines import create_schema
from support.server import Server


@pytest.mark.parametrize(
    "off",
    [
        ["health.dns_interval", "tls.check_interval", "backup.verify_period", "health.notify_after"],
        ["health.dns_interval"],
        [],
    ],
)
def test_health_names_the_settings_that_switch_promises_off(tmp_path, off):
    with Server(tmp_path, backing_up(tmp_path) | dict.fromkeys(off, 0)) as server:
        health = server.start().ctl_json("health")
        assert re.findall(r"\((.*?)\)", health.get("off", "")) == off
        assert ("off" in health) == bool(off)


def test_a_cluster_that_requires_no_backup_is_told_so(tmp_path, postgresql):
    with postgresql.keyspace() as name, Server(tmp_path, postgresql.settings(name)) as server:
        server.settings |= {"backup.required": "no"}
        create_schema(postgresql.settings(name))
        assert server.start().ctl_json("health")["off"] == "the check for a backup (backup.required)"
