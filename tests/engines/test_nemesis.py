"""Real clients against two nodes over three of Cassandra and S3, while a nemesis has its way with all of them."""

import os
import random

import pytest

from engines.test_s3 import settings
from nemesis import sending
from nemesis.checker import report
from nemesis.filtering import Filtered
from nemesis.jmap_client import JmapClient
from nemesis.nemesis import World
from support.nodes import PATIENT_CASSANDRA, nodes_over, restart_without
from support.smtp_peer import Remote

# So long go the faults of each run, and this is the random one's seed: `tools/nemesis` tells others.
SECONDS = float(os.environ.get("HOLDFAST_NEMESIS_SECONDS", "45"))
SEED = int(os.environ.get("HOLDFAST_NEMESIS_SEED", "0")) or random.randrange(1, 1 << 30)


@pytest.fixture
def remote():
    with Remote() as running:
        yield running


@pytest.fixture
def servers(cassandra_3, keyspace, s3, remote, tmp_path):
    """Two nodes that share rows and content. Background repair would remove the evidence."""
    both = {**settings(tmp_path), **sending.settings(remote), **PATIENT_CASSANDRA, "content.watch_rate": 0}
    with nodes_over(tmp_path, cassandra_3, keyspace, **both) as nodes:
        yield nodes.servers


class HastyWorld(World):
    """Accounts are set up with long timeouts. The faults meet the default ones, and a short deadline for commands."""

    def make_accounts(self):
        super().make_accounts()
        for server in self.servers:
            server.settings["session.command_deadline"] = "3 s"
            restart_without(server, PATIENT_CASSANDRA)


@pytest.mark.nemesis
@pytest.mark.timeout(SECONDS + 900)
@pytest.mark.parametrize("seed", [1, pytest.param(SEED, marks=pytest.mark.soak)])
def test_what_is_promised_holds_under_faults(cassandra_3, s3, servers, remote, tmp_path, seed):
    senders = sending.Submitter(servers, remote, seed), Filtered(servers, remote, seed), JmapClient(servers, seed)
    world = HastyWorld(cassandra_3, s3, servers, tmp_path, seed, *senders)
    violations = world.run(SECONDS)
    assert not violations, f"seed {seed}, history {world.path}\n{report(violations)}"
    assert "kill -9 Cassandra" in world.path.read_text()
