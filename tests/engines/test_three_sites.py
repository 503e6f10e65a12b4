"""Three sites, 5 ms apart, as the racks of one Cassandra data centre. Each has a node, and each is lost in turn."""

import itertools
import signal
import time

import pytest
from cassandra import ConsistencyLevel
from distant_sites import GROUP, ONE_WAY_S, SITES, distant_sites

from nemesis import history
from nemesis.checker import report
from nemesis.clients import Deliverer
from nemesis.nemesis import Track, World
from support.nodes import PATIENT_CASSANDRA, Nodes, restart_without
from support.patience import until

LOST_S = 40  # longer than Cassandra takes to declare a host down


class SiteTrack(Track):
    def run(self):
        try:
            for site in SITES:
                self.hold(*self.calm)
                self.lose(site)
                self.injected += 1
        except Exception as problem:  # noqa: BLE001 - it fails the test
            self.problem = problem

    def lose(self, site):
        """The site falls silent, which is slower to detect than closed connections."""
        world, server = self.world, self.world.servers[site - 1]
        world.repairs += server.repairs()
        world.cluster.pause(site)
        server.process.send_signal(signal.SIGSTOP)
        self.note(f"site {site} is lost")
        begin = world.recorder.now()
        self.hold(LOST_S, LOST_S)

        survivors = {probe: probe.acknowledged for probe in world.probes if probe.only_node != site}
        until(lambda: all(probe.acknowledged > before for probe, before in survivors.items()), 60)
        world.losses += [(site, probe.name, begin, world.recorder.now()) for probe in survivors]

        server.kill()
        world.cluster.make_whole()
        server.start()
        self.note(f"site {site} is back")


class ThreeSites(World):
    def make_accounts(self):
        super().make_accounts()
        for server in self.servers:
            restart_without(server, PATIENT_CASSANDRA)

    def make_clients(self):
        super().make_clients()
        self.losses = []
        self.probes = [
            Deliverer(self.servers, self.recorder, f"probe {site}", account, self.seed, only_node=site)
            for site, account in zip(SITES, self.accounts, strict=True)
        ]
        self.clients += self.probes

    def make_tracks(self):
        return [SiteTrack(self, self.seed)]

    def print_pauses(self):
        operations = [one for one in history.load(self.path) if one.is_ok]
        for site, name, begin, end in self.losses:
            times = [one.end for one in operations if one.client == name and begin < one.end < end]
            pause = max(b - a for a, b in itertools.pairwise([begin, *times, end]))
            print(f"without site {site}, {name} delivered {len(times)} mails; its longest pause was {pause:.1f} s")


@pytest.fixture
def racks(cluster, monkeypatch):
    monkeypatch.setenv("HOLDFAST_CASSANDRA_RACKS", "3")
    cluster.down()
    cluster.up(3)
    with distant_sites():
        cluster.wait_until_whole()
        cluster.set_patient(True)
        with cluster.session(level=ConsistencyLevel.QUORUM) as session:
            assert {peer.rack for peer in session.execute("SELECT rack FROM system.peers")} == {"rack2", "rack3"}
            for _ in range(20):
                begin = time.monotonic()
                session.execute("SELECT k FROM whole.t WHERE k = 1")
                assert time.monotonic() - begin > 2 * ONE_WAY_S
        yield cluster
        cluster.down()


@pytest.mark.full
@pytest.mark.timeout(1800)
def test_any_one_site_can_be_lost_without_a_failover(racks, tmp_path):
    with racks.keyspace() as keyspace, Nodes(tmp_path, racks, keyspace) as nodes:
        for site in SITES:
            server = nodes.new(**PATIENT_CASSANDRA, content__store="cassandra", content__watch_rate=0)
            server.group = GROUP + site
            server.start()
        nodes.servers[0].add_domain("example.org")

        world = ThreeSites(racks, None, nodes.servers, tmp_path, 1)
        violations = world.run(len(SITES) * LOST_S)
        world.print_pauses()
        assert not violations, f"history {world.path}\n{report(violations)}"
