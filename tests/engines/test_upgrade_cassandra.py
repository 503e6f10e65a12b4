"""Cassandra keyspaces of earlier releases read back whole: two frozen dumps, and the older tables of 4fc7f98."""

import copy
import json
import os
import pathlib
import subprocess
import sys

import pytest

from support.nodes import PATIENT_CASSANDRA, cassandra_settings
from support.server import Server, known_to_the_release
from support.smtp_peer import Remote
from upgrade import backfill, dumps, frozen, sample_mail, sample_site

ROOT = pathlib.Path(__file__).parents[2]
RELEASE = os.environ.get("HOLDFAST_RELEASE", ROOT / "build-4fc7f98")


@pytest.mark.parametrize("level", [pytest.param(1, marks=pytest.mark.full), 8, pytest.param(9, marks=pytest.mark.full)])
def test_a_frozen_keyspace_is_upgraded(cassandra_3, keyspace, tmp_path, level):
    with Remote() as relay, Server(tmp_path, cassandra_settings(cassandra_3, keyspace) | PATIENT_CASSANDRA) as server:
        recorded = frozen.unpack(server, f"cassandra-{level}")
        dumps.load_cassandra(cassandra_3, keyspace, tmp_path)
        server.settings |= sample_site.settings(server, relay)
        server.write_configuration()
        server.ctl("--config", server.config, "schema", "create", seconds=300)
        if level < 8:
            frozen.upgrade_stopped_cluster(server)
        sample_site.assert_upgraded(server.start(), recorded, relay)


def write_with_release(settings, tmp_path):
    subprocess.run([ROOT / "tests/upgrade/build-release", RELEASE], check=True)
    writer = ROOT / "tests/upgrade/write_with_release.py"
    subprocess.run([sys.executable, writer, RELEASE, tmp_path, json.dumps(settings)], check=True)
    return json.loads((tmp_path / "expected.json").read_text())["data"]


def upgrade_schema(server):
    server.write_configuration()
    assert "older format than 4" in server.ctl("--config", server.config, "schema", "check", check=False).stdout
    server.ctl("--config", server.config, "schema", "upgrade", seconds=300)
    old = copy.copy(server)
    old.config = server.folder / "released.conf"
    old.configuration = lambda: known_to_the_release(server.configuration())
    old.write_configuration()
    released = [pathlib.Path(RELEASE) / "build/src/holdfastctl", "--config", old.config, "schema", "check"]
    refused = subprocess.run(released, capture_output=True, text=True, check=False)
    assert refused.returncode != 0 and "has format 4" in refused.stderr, refused


@pytest.mark.soak
@pytest.mark.timeout(2400)
def test_the_backfill_of_a_released_keyspace_survives_kill_9(cassandra, keyspace, tmp_path):
    settings = cassandra_settings(cassandra, keyspace)
    expected = write_with_release(settings, tmp_path)
    with Server(tmp_path, settings) as server:
        upgrade_schema(server)
        backfill.run_with_kills(server, expected)


@pytest.mark.full
@pytest.mark.timeout(2400)
def test_a_released_keyspace_reads_back_whole(cassandra, keyspace, tmp_path):
    settings = cassandra_settings(cassandra, keyspace)
    expected = write_with_release(settings, tmp_path)
    with Server(tmp_path, settings) as server:
        upgrade_schema(server)
        server.start()
        sample_mail.assert_same(sample_mail.read(server), expected)

        renewed = server.ctl_json("uidvalidity", "renew")["accounts"]
        assert [account["outcome"] for account in renewed] == ["renewed"] * 3
        online = sample_mail.read(server)
        sample_mail.assert_renewed(online, expected)

        server.stop()
        offline = server.ctl_json("--config", server.config, "uidvalidity", "renew", "--offline", server.data)
        assert offline["accounts_renewed"] == 3
        server.start()
        sample_mail.assert_renewed(sample_mail.read(server), online)
        sample_mail.assert_healthy_and_writable(server, expected)
