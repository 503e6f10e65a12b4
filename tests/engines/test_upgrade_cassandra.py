"""A Cassandra keyspace that the released commit wrote reads back whole, also after a renewal of UIDVALIDITY."""

import json
import os
import pathlib
import subprocess
import sys

import pytest

from support.nodes import cassandra_settings
from support.server import Server
from upgrade import sample_mail

ROOT = pathlib.Path(__file__).parents[2]
RELEASE = os.environ.get("HOLDFAST_RELEASE", ROOT / "build-4fc7f98")


@pytest.mark.full
@pytest.mark.timeout(2400)
def test_a_released_keyspace_reads_back_whole(cassandra, keyspace, tmp_path):
    settings = cassandra_settings(cassandra, keyspace)
    subprocess.run([ROOT / "tests/upgrade/build-release", RELEASE], check=True)
    writer = ROOT / "tests/upgrade/write_with_release.py"
    subprocess.run([sys.executable, writer, RELEASE, tmp_path, json.dumps(settings)], check=True)
    expected = json.loads((tmp_path / "expected.json").read_text())["data"]
    with Server(tmp_path, settings) as server:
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
