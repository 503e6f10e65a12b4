"""Checks a history of two data centres. It grants three exceptions by rewriting the history, and then applies the
invariants of checker.py.

1. Mail that was acknowledged as queued need not be in its mailbox before the end of the run.
2. During a cut, a POP3 listing outside the account's home may show any state since the cut began. So may an IMAP
   read, but only with imap.risk_stale_mailboxes.
3. A failover splits an account into two generations. Each is checked alone, and then both together.

    python -m nemesis.checker_across_centres FILE        checks the history of an earlier run again"""

import collections
import dataclasses
import math
import sys

from nemesis import checker
from nemesis.checker import Facts, Violation

READS = ("list", "search", "sync", "status", "pop")
CHANGES = ("deliver", "append", "store", "expunge", "expunge-all", "copy", "move", "dele")
IN_FLIGHT_S = 30  # a change without a response is under way for no longer than this


def first(operations, do):
    return next((operation for operation in operations if operation.do == do), None)


def overlaps(operation, cut):
    return operation.begin < cut.end and operation.end > cut.begin


def as_unknown(operation):
    return dataclasses.replace(operation, outcome="unknown", end=math.inf)


# ---- Queued mail, and reads from a copy ----


def postpone_queued(operations):
    healed = first(operations, "healed")
    for operation in operations:
        is_queued = operation.do == "deliver" and operation.result.get("queued") and healed
        yield dataclasses.replace(operation, end=max(operation.end, healed.end)) if is_queued else operation


def replicated_until(operations, cut, account):
    """The home may have shown a change that was under way when the cut began, and that the copy lacks."""
    changes = (o for o in operations if o.do in CHANGES and o.arguments["account"] == account)
    return min([cut.begin, *(o.begin for o in changes if o.end > cut.begin and o.begin > cut.begin - IN_FLIGHT_S)])


def as_read_of_copy(read, since):
    result = read.result
    if read.do == "sync" and read.is_ok and result["since"] > result["modseq"]:
        # The client's cache is newer than the copy, so no delta leads from one to the other.
        result = {**result, "cache": [[uid, flags] for uid, flags, _ in result["fresh"]]}
    return dataclasses.replace(read, begin=min(read.begin, since), result=result)


def widen_reads_of_copies(operations, cuts):
    widened = {}
    for cut in cuts:
        reads = READS if cut.arguments.get("stale_imap", True) else ("pop",)
        for account, home in cut.arguments["homes"].items():
            since = replicated_until(operations, cut, account)
            for o in operations:
                if o.do in reads and o.arguments["account"] == account and o.node != home and overlaps(o, cut):
                    widened.setdefault(o.id, as_read_of_copy(o, since))
    return [widened.get(operation.id, operation) for operation in operations]


# ---- A failover ----


def uidvalidity_of(operation):
    """(mailbox, its UIDVALIDITY or None)"""
    mailbox = operation.arguments.get("mailbox", "INBOX")
    return mailbox, operation.arguments.get("uidvalidity") or operation.result.get("uidvalidity")


class Generations:
    """The operations on one account, divided between the generation that a failover ended and the one it began."""

    def __init__(self, operations, failover, cut):
        # A message keeps its UIDL in a takeover, so from then on POP3 tells nothing of UIDs.
        self.pops = [o for o in operations if o.do == "pop" and o.is_ok]
        late = {o.id for o in operations if o.do in ("pop", "dele") and o.end >= failover.begin}
        self.popped = {token for o in operations if o.id in late for token in o.arguments.get("tokens", ())}
        operations = [o for o in operations if o.id not in late]
        self.operations, self.failover, self.cut = operations, failover, cut
        self.first_uidvalidity = {}
        for operation in sorted(operations, key=lambda o: o.end):
            mailbox, uidvalidity = uidvalidity_of(operation)
            if uidvalidity and operation.end < failover.begin:
                self.first_uidvalidity.setdefault(mailbox, uidvalidity)
        self.early_tokens = {o.arguments["token"] for o in operations if o.do == "deliver" and o.begin < cut.end}
        self.old = list(filter(None, map(self.in_old, operations)))
        self.new = [operation for operation in operations if self.is_in_new(operation)]

    def is_old(self, operation):
        """None: the client cannot tell."""
        mailbox, uidvalidity = uidvalidity_of(operation)
        if uidvalidity and mailbox in self.first_uidvalidity:
            return uidvalidity == self.first_uidvalidity[mailbox]
        if operation.end < self.failover.begin:
            return True
        return False if operation.begin > self.cut.end else None

    def in_old(self, operation):
        is_old = self.is_old(operation)
        if is_old is None and operation.do in CHANGES:
            return as_unknown(operation)
        return operation if is_old else None

    def is_in_new(self, operation):
        """A mail that may have come by the merge brings flags that its delivery says nothing about."""
        if operation.do == "deliver":
            return operation.arguments["token"] not in self.early_tokens | self.popped
        return self.is_old(operation) is False

    def uidvalidity_changes_only_here(self):
        for operation in self.operations:
            if not operation.is_ok or not uidvalidity_of(operation)[1]:
                continue
            if self.is_old(operation) and operation.begin > self.cut.end:
                yield "the old UIDVALIDITY is used after the merge", [self.cut, operation]
            if not self.is_old(operation) and operation.end < self.failover.begin:
                yield "UIDVALIDITY changed before the failover", [operation, self.failover]

    def uidls_mean_one_mail(self):
        said = {}
        for pop in self.pops:
            for uidl, (_, token) in zip(pop.result["uidls"], pop.result["entries"], strict=True):
                earlier, witness = said.setdefault(uidl, (token, pop))
                if earlier != token:
                    yield f"the UIDL {uidl} is {earlier} and {token}", [witness, pop]

    def takeover_has_replicated_mail(self, old, new, since):
        """What was in both data centres before the cut does not wait for the merge."""
        for (account, name), mailbox in new.mailboxes.items():
            if (before := old.mailboxes.get((account, name))) is None:
                continue
            latest_first = sorted(mailbox.maybe_gone.items(), key=lambda item: -item[1])
            removed = {mailbox.token_of.get(uid): at for uid, at in latest_first}
            for read in mailbox.reads:
                shown = set(read.tokens.values())
                for uid in before.surely_there(since, read.end) if None not in shown else ():
                    token = before.token_of.get(uid)
                    if token and token not in shown | self.popped and removed.get(token, math.inf) > read.end:
                        yield f"{token} of {account} {name} was not taken over", [before.witness[uid], read.operation]

    def nothing_is_lost(self, old, new):
        came = [o for o in self.operations if o.do in ("deliver", "append") and o.is_ok]
        gone = {
            mailbox.token_of.get(uid)
            for mailbox in [*old.mailboxes.values(), *new.mailboxes.values()]
            for uid, removals in mailbox.removals.items()
            if any(removal.do != "move" for removal in removals)
        }
        for (account, node), lists in new.final_lists().items():
            there = {entry[1] for operation in lists.values() for entry in operation.result["entries"]}
            for operation in came:
                if operation.arguments["token"] not in there | gone | self.popped:
                    yield f"{operation.arguments['token']} of {account} is nowhere on node {node}", [operation]

    def duplicates_are_explained(self, new):
        """By a copy, or by a retry or a move during the cut."""
        extra, attempts = collections.Counter(), collections.Counter()
        for o in self.operations:
            if o.do == "copy" or (o.do == "move" and overlaps(o, self.cut)):
                extra.update(o.arguments["tokens"])
            elif o.do == "deliver":
                attempts[o.arguments["token"]] += 1
        in_cut = {o.arguments["token"] for o in self.operations if o.do == "deliver" and overlaps(o, self.cut)}
        extra.update(token for token in in_cut if attempts[token] > 1)
        for (account, node), lists in new.final_lists().items():
            seen = collections.Counter(entry[1] for o in lists.values() for entry in o.result["entries"])
            for token, count in seen.items():
                if count > 1 + extra[token]:
                    yield f"{token} of {account} is {count} times on node {node} in the end", list(lists.values())

    def check(self, account):
        since = replicated_until(self.operations, self.cut, account)
        old, new = Facts(widen_reads_of_copies(self.old, [self.cut])), Facts(self.new)
        yield from apply(old, "I1", "I2", "I3", "I4", "I5", "I6", "I7")
        # I2 and a part of I7 count what clients have put into a mailbox, which a takeover and a merge add to.
        yield from apply(new, "I1", "I3", "I4", "I5", "I6")
        for name, found in (
            ("I1", self.takeover_has_replicated_mail(old, new, since)),
            ("I1", self.nothing_is_lost(old, new)),
            ("I2", self.duplicates_are_explained(new)),
            ("I3", self.uidvalidity_changes_only_here()),
            ("I3", self.uidls_mean_one_mail()),
            ("I7", checker.final_counts(new)),
            ("I7", checker.final_searches(new)),
        ):
            yield from (Violation(name, *one) for one in found)


# ---- All together ----


def apply(facts, *names):
    return [Violation(name, *found) for name in names for found in checker.INVARIANTS[name](facts)]


def check(operations):
    """Every violation, in a history with at most one failover, which is inside a cut."""
    cuts = [operation for operation in operations if operation.do == "cut"]
    failover = first(operations, "failover")
    split = failover.arguments["accounts"] if failover else []
    operations = list(postpone_queued(operations))
    violations = apply(Facts(operations), "I8", "I9", "I10")
    others = widen_reads_of_copies([o for o in operations if o.arguments["account"] not in split], cuts)
    violations += apply(Facts(others), "I1", "I2", "I3", "I4", "I5", "I6", "I7")
    for account in split:
        own = [operation for operation in operations if operation.arguments["account"] == account]
        violations += Generations(own, failover, next(cut for cut in cuts if overlaps(failover, cut))).check(account)
    return violations


if __name__ == "__main__":
    sys.exit(checker.main(check))
