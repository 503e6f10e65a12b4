"""The nemesis on two data centres, with one Holdfast node and clients in each: its faults and its scenarios."""

import json
import time

from nemesis import checker_across_centres
from nemesis.clients import Deliverer, PopClient, Reader, Writer
from nemesis.nemesis import ServerTrack, StoreTrack, Track, World
from support import control
from support.centres import eventually, home_of, status, wait_for_status
from support.sending import queued

CENTRES = ("dc1", "dc2")  # of nodes 1 and 2
# Background repair would remove the evidence. The server refuses stale IMAP mailboxes, which the checker verifies.
SETTINGS = {"content__watch_rate": 0}


class CassandraTrack(StoreTrack):
    """One node at a time, so that both data centres keep their quorum."""

    least = 2

    def faults(self):
        return [self.pause, self.kill]


class HoldfastTrack(ServerTrack):
    least = 2

    def faults(self):
        return self.shuffled(self.kill, self.pause)


class MoveTrack(Track):
    def faults(self):
        return [self.move]

    def move(self):
        """Repeats the command until it succeeds: its node may be down."""
        account = self.random.choice(self.world.accounts)
        target = CENTRES[self.world.homes[account] % 2]
        self.note(f"move {account} to {target}")
        eventually(lambda: self.random.choice(self.world.servers).ctl("user", "move", account, target))
        self.world.homes[account] = CENTRES.index(target) + 1
        self.note(f"{account} is in {target}")


class CutTrack(MoveTrack):
    """Each cut is an operation in the history. It ends when everything has been replicated again."""

    def faults(self):
        return [self.cut, self.move]

    def record(self, do, work, **arguments):
        number = self.world.recorder.invoke("nemesis", 0, do, {"account": "", **arguments})
        work()
        self.world.recorder.end(number, "ok", {})

    def cut(self):
        self.cut_while(lambda: time.sleep(self.random.uniform(20, 35)))

    def cut_while(self, meanwhile):
        def work():
            self.note("cut dc1 off from dc2")
            self.world.cluster.cut()
            meanwhile()
            self.world.cluster.heal()
            self.note("links are open")
            self.world.centres.heal()
            eventually(self.world.assert_replicated)

        self.record("cut", work, homes=dict(self.world.homes), stale_imap=False)


class FailoverTrack(CutTrack):
    """dc1 is failed over while it runs on. It returns, merges, is repaired and rejoins. Once in a run."""

    calm = (10, 15)
    least = 1

    def faults(self):
        return [self.fail_over_and_return]

    def fail_over_and_return(self):
        if self.injected:
            return
        self.cut_while(self.fail_over)
        self.note("repair, and rejoin dc1")
        self.world.centres.restore()
        self.note("dc1 is in")
        time.sleep(10)

    def fail_over(self):
        heir = self.world.centres.two
        accounts = [account for account, node in self.world.homes.items() if node == 1]
        wait_for_status(heir, "dc1", answers=False)
        time.sleep(self.random.uniform(5, 10))
        self.note("fail dc1 over to dc2")
        self.record("failover", lambda: heir.ctl("dc", "failover", "dc1", "--to", "dc2"), accounts=accounts)
        self.world.homes = dict.fromkeys(self.world.homes, 2)
        time.sleep(self.random.uniform(20, 30))


SCENARIOS = {
    "crashes": (CassandraTrack, HoldfastTrack, MoveTrack),
    "cuts": (CutTrack,),
    "failover": (FailoverTrack,),
}


class TwoCentres(World):
    def __init__(self, centres, folder, seed, scenario):
        super().__init__(centres.cluster, None, [centres.one, centres.two], folder, seed)
        self.centres, self.scenario = centres, scenario
        self.accounts = [f"{scenario}-{account}" for account in self.accounts]
        self.homes = dict(zip(self.accounts, (1, 2, 1), strict=True))

    def creator_of(self, account):
        return self.servers[self.homes[account] - 1]

    def make_clients(self):
        """The first account has clients that stay in each data centre, as well as a reader that changes sides."""
        shared, other, pop = self.accounts
        for node, centre in enumerate(CENTRES, 1):
            for kind in (Deliverer, Writer, Reader):
                name = f"{kind.__name__.lower()} in {centre}"
                self.clients.append(kind(self.servers, self.recorder, name, shared, self.seed, only_node=node))
        roaming = [(Reader, shared), (Deliverer, other), (Writer, other), (Reader, other)]
        roaming += [(Deliverer, pop), (PopClient, pop)]
        for number, (kind, account) in enumerate(roaming):
            name = f"{kind.__name__.lower()} {number}"
            self.clients.append(kind(self.servers, self.recorder, name, account, self.seed))

    def make_tracks(self):
        return [track(self, self.seed) for track in SCENARIOS[self.scenario]]

    def assert_replicated(self):
        self.centres.wait_until_reconciled()
        for server in self.servers:
            levels = json.loads(control.succeed(server.data, "GET", "/v1/consistency"))["levels"]
            assert all(level["in_force"] == level["primary"] for level in levels), levels
            centres = status(server)["data_centers"]
            # What a data centre missed while it was out counts as lag until it has rejoined.
            if all(centre["state"] == "in" for centre in centres):
                assert all(centre["replication_lag_us"] == 0 for centre in centres), centres

    def find_unrest(self):
        if unrest := super().find_unrest():
            return unrest
        for node, server in enumerate(self.servers, 1):
            if status(server)["cut"] or queued(server):
                return f"node {node} is cut off or has queued mail"
        return None

    def check(self, operations):
        for account, node in self.homes.items():
            assert all(home_of(server, account) == CENTRES[node - 1] for server in self.servers), account
        return checker_across_centres.check(operations)
