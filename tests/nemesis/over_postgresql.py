"""Faults of a PostgreSQL primary and its standby, and what must hold with each kind of standby."""

import collections
import threading

from nemesis import checker
from nemesis.nemesis import ServerTrack, Track, World

SETTINGS = {"content.watch_rate": 0}
# Accounts are set up with the patient timeouts.
HASTY = {"session.command_deadline": "3 s", "postgresql.request_timeout": "2 s", "postgresql.connect_timeout": "2 s"}


class DatabaseTrack(Track):
    calm = (1, 3)

    def __init__(self, world, seed):
        super().__init__(world, seed)
        self.pair = world.cluster
        self.least = len(self.faults())

    def faults(self):
        return self.shuffled(
            self.kill, self.pause, self.cut_replies, self.delay_commits, self.promote, self.promote_lagging
        )

    def kill(self):
        self.note("kill -9 PostgreSQL")
        self.pair.primary.kill()
        self.hold(0.5, 2)
        self.pair.primary.start()

    def pause(self):
        self.note("SIGSTOP PostgreSQL")
        self.pair.primary.pause()
        self.hold(2, 5)
        self.pair.primary.resume()

    def cut_replies(self):
        self.note("cut connections at COMMIT")
        self.pair.proxy.break_writes(12)
        self.hold(1, 2)

    def delay_commits(self):
        self.note("cut connections before COMMIT")
        gate = threading.Event()
        self.pair.proxy.break_writes(6, gate=gate)
        self.hold(0.2, 2)
        gate.set()

    def promote(self):
        self.note("promote the standby")
        self.pair.fail_over()

    def promote_lagging(self):
        self.note("promote a standby that lags")
        self.pair.standby.stop()
        self.while_standby_is_down()
        self.pair.primary.kill()
        self.pair.standby.start()
        self.pair.promote()
        self.pair.standby.follow(self.pair.primary)

    def while_standby_is_down(self):
        """Commits that wait for the standby become visible without it."""
        for _ in range(8):
            self.hold(0.2, 0.4)
            self.pair.primary.sql("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")


class NodeTrack(ServerTrack):
    def faults(self):
        return self.shuffled(self.kill, self.pause, self.skew)


class Supervisor(Track):
    """Starts a node again that has exited after a failover, as systemd does."""

    calm = (0.1, 0.1)
    least = 0

    def faults(self):
        return [self.world.restart_outdated]


class OverPostgreSQL(World):
    def __init__(self, pair, servers, folder, seed, *self_checking):
        super().__init__(pair, None, servers, folder, seed, *self_checking)

    def make_accounts(self):
        super().make_accounts()
        for server in self.servers:
            server.settings |= HASTY
            server.restart()
        self.cluster.wait_for_standby()

    def make_tracks(self):
        second = NodeTrack if self.cluster.is_synchronous else Supervisor
        return [DatabaseTrack(self, self.seed), second(self, self.seed)]

    def restart_outdated(self):
        for server in self.servers:
            code = server.process.poll()
            start_was_interrupted = code == 1 and "PostgreSQL" in server.log_text().splitlines()[-1]
            if (code == 74 or start_was_interrupted) and not self.cluster.is_synchronous:
                server.start(wait=False)

    def find_unrest(self):
        self.restart_outdated()
        return super().find_unrest()

    def check(self, operations):
        return checker.check(operations) if self.cluster.is_synchronous else check_with_losses(operations)


def check_with_losses(operations):
    """An asynchronous standby may lack mail. No UID may name two messages, and the final state must be sound."""
    facts = checker.Facts(operations)
    sound = [(name, checker.INVARIANTS[name]) for name in ("I8", "I9", "I10")]
    found = [checker.Violation(name, *what) for name, invariant in sound for what in invariant(facts)]
    return [*reused_uids(operations), *found]


def reused_uids(operations):
    named = collections.defaultdict(dict)
    for operation in operations:
        arguments, result = operation.arguments, operation.result
        if not operation.is_ok or operation.do not in ("append", "list", "pop") or "uidvalidity" not in result:
            continue
        for uid, token, *_ in result["entries"] if "entries" in result else [(result["uid"], arguments["token"])]:
            named[arguments["account"], arguments.get("mailbox", "INBOX"), result["uidvalidity"], uid][token] = (
                operation
            )
    for key, tokens in named.items():
        if len(tokens) > 1:
            yield checker.Violation("I3", f"{key} names {sorted(tokens)}", list(tokens.values()))
