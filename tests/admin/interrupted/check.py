"""Interrupts one example at each of its requests to the store, and checks what each interruption leaves."""

import collections
import enum
import json
import re

from admin.interrupted.company import ALICE, NEW_DOMAIN, NEWCOMER, PLAIN_DOMAIN, mail
from admin.interrupted.faults import CLIENTS, TASKS, Access, Fault, Kind, Request
from admin.interrupted.operations import Claim, await_tasks
from admin.interrupted.views import USERS, Viewer, differences, logins
from support.server import PASSWORD

# Longer than a request's claim on its own second step, after which the applier takes it over.
CLAIM_SECONDS = 35
LOSSES = [Kind.MISSING, Kind.DAMAGED]
CONTENT_FAULTS = {Access.CONTENT_READ: [Kind.REFUSED, *LOSSES], Access.CONTENT_WRITE: [Kind.UNCERTAIN_NOT_APPLIED]}


class Depth(enum.Enum):
    WRITES = "the writes, and the read that follows each"
    CALLERS = "also the other reads"
    ALL = "each request in every way, however often it repeats"


def choose_faults(requests, with_tasks, depth):
    """A request that repeats from the same call stack is taken only the first and the last time, except for ALL."""
    total, seen = collections.Counter(caller for _, caller in requests), collections.Counter()
    is_write = True
    for nth, (access, caller) in enumerate(requests, 1):
        seen[caller] += 1
        request = Request(caller, seen[caller], nth)
        if access in CONTENT_FAULTS:
            if seen[caller] == 1 or depth == Depth.ALL:
                yield from (Fault(kind, request) for kind in CONTENT_FAULTS[access])
            continue

        follows_write, is_write = is_write, access == Access.ROW_WRITE
        is_new = seen[caller] == 1 or (seen[caller] == total[caller] and is_write)
        if depth != Depth.ALL and not (is_new and (is_write or follows_write or depth == Depth.CALLERS)):
            continue
        yield Fault(Kind.REFUSED, request)
        # A task waits for the end of an outage.
        if is_write:
            yield Fault(Kind.UNCERTAIN_APPLIED, request, stays_down=not with_tasks)
        if is_write and depth == Depth.ALL:
            yield Fault(Kind.UNCERTAIN_APPLIED, request)
            yield Fault(Kind.UNCERTAIN_NOT_APPLIED, request, stays_down=not with_tasks)


def mail_sizes(view):
    places = [shown for path, shown in view.items() if re.search(r"/messages\?|/vault$|/mails$", path)]
    return set(re.findall(r'"bytes": (\d+)', json.dumps(places)))


class Check:
    def __init__(self, server, company, example, saved):
        self.server, self.company, self.example, self.saved = server, company, example, saved
        self.faults = []
        self.partial_states = []

        self.viewer = Viewer(server.restore(saved), company)
        self.before = self.view()
        claim, reply = self.run(Fault())
        assert claim == Claim.DONE, reply
        self.requests = self.last_requests
        self.goal = self.view()
        self.ends = [self.goal]
        if example.creates:
            if example.duplicate:
                example.duplicate(server)
            else:
                self.run(Fault())
            self.ends.append(self.view())
        self.next_owners = None

    def run(self, fault):
        with self.example.begin(self.server, self.company.ids) as run:
            with self.server.failing(fault, CLIENTS | TASKS * bool(self.example.runs)):
                result = run()
            self.last_requests = self.server.requests() if fault.kind == Kind.NONE else None
        return result

    def view(self):
        if self.example.runs:
            await_tasks(self.server)
        self.server.skip_time(CLAIM_SECONDS)
        return self.viewer.view()

    def report(self, fault, text, details=()):
        self.faults.append("\n    ".join([f"{fault}: {text}", *list(details)[:4]]))

    def all_faults(self, depth):
        self.server.restore(self.saved)
        for fault in choose_faults(self.requests, bool(self.example.runs), depth):
            claim, reply = self.run(fault)
            if claim == Claim.REFUSED and fault.kind not in LOSSES:
                self.report(fault, f"a failure of the store is reported as the client's: {reply}")
            if claim != Claim.DONE and not self.server.has_written:
                continue

            state = self.view()
            self.check_claim(fault, claim, reply, state)
            self.check_mail(fault, state)
            if claim != Claim.DONE:
                self.check_repetition(fault, state)
            if state not in (self.before, self.goal, *self.partial_states):
                self.partial_states.append(state)
                self.check_without_repetition(fault)
            self.server.restore(self.saved)
        return self.faults

    # ---- What was reported is true ----

    def check_claim(self, fault, claim, reply, state):
        expected = {Claim.DONE: self.goal, Claim.UNCHANGED: self.before}.get(claim, state)
        sign = self.example.loss_shows if fault.kind in LOSSES else ""
        if state != expected and not (sign and sign in str([reply, state])):
            self.report(fault, f"the reply says that it {claim.value}: {reply}"[:600], differences(state, expected))

    # ---- A repetition finishes it ----

    def check_repetition(self, fault, state):
        if state == self.goal and self.example.creates:
            return
        _, reply = self.run(Fault())
        if (repeated := self.view()) not in self.ends:
            self.report(fault, f"a repetition does not finish it: {reply}"[:600], differences(repeated, self.goal))

    # ---- Without a repetition, no harm is done ----

    def check_mail(self, fault, state):
        if lost := mail_sizes(self.before) & mail_sizes(self.goal) - mail_sizes(state):
            self.report(fault, f"the mail of {lost} bytes is nowhere")
        for address, code in state["recipients"].items():
            if code[0] == "5" and self.before["recipients"][address] == self.goal["recipients"][address] == "250":
                self.report(fault, f"mail to {address} bounces")

    def check_without_repetition(self, fault):
        if self.next_owners is None:
            self.server.restore(self.saved)
            self.run(Fault())
            self.next_owners = self.take_free_names()

        self.server.restore(self.saved)
        self.run(fault)
        state = self.view()
        for name, shown in self.take_free_names().items():
            if shown != self.next_owners.get(name, shown):
                self.report(fault, f"the next owner of {name} inherits", differences(shown, self.next_owners[name]))
        for address, code in state["recipients"].items():
            if code == "250":
                self.server.deliver(mail("probe"), address)
        self.check_hold(fault, state)
        self.check_lockdown(fault, state)

    def take_free_names(self):
        """{name: what its new owner sees}"""
        wanted = [("domains", name, {"name": name}) for name in (PLAIN_DOMAIN, NEW_DOMAIN)]
        wanted += [("users", name, {"address": name, "password": PASSWORD}) for name in (ALICE, NEWCOMER)]
        taken = {}
        for kind, name, body in wanted:
            if self.server.ask("POST", f"/v1/{kind}", body).status == 201:
                shown = self.viewer.routes([path for path in self.viewer.paths if name in path or path == "/v1/tokens"])
                taken[name] = shown
        return taken

    def check_hold(self, fault, state):
        if self.server.ask("PUT", f"/v1/retention/{ALICE}/hold").status != 200:
            return
        if "unfinished" in state[f"/v1/users/{ALICE}"]:
            account = self.before[f"/v1/users/{ALICE}"]["account"]
            if not self.server.do("GET", f"retention/{account}")["on_hold"]:
                self.report(fault, "a later legal hold misses the account that has the mail")
            if self.server.ask("POST", f"/v1/users/{ALICE}/rename", {"to": f"alice@{PLAIN_DOMAIN}"}).status < 400:
                self.report(fault, "an unfinished user can leave the domain, and that account stays behind")

        held = self.server.do("GET", f"users/{ALICE}/vault")["messages"]
        for message in held:
            if self.server.ask("DELETE", f"/v1/users/{ALICE}/vault/{message['id']}").status != 403:
                self.report(fault, "a later legal hold does not refuse a purge")
        self.server.skip_time(CLAIM_SECONDS)
        if len(self.server.do("GET", f"users/{ALICE}/vault")["messages"]) < len(held):
            self.report(fault, "mail leaves the vault under a later legal hold")

    def check_lockdown(self, fault, state):
        """Each name of Alice's account gets a state of its own, because the first lockdown would hide the second."""
        accounts = {user: shown["account"] for user in USERS if isinstance(shown := state[f"/v1/users/{user}"], dict)}
        names = [user for user, account in accounts.items() if account == accounts.get(ALICE)]
        for number, name in enumerate(names):
            if number:
                self.server.restore(self.saved)
                self.run(fault)
            if self.server.ask("POST", f"/v1/users/{name}/lockdown", {}).status != 200:
                continue
            passwords = logins(self.server, self.company)
            for other in names:
                if passwords[other] or self.server.ask("GET", f"/v1/users/{other}/forward").status != 404:
                    self.report(fault, f"after a lockdown of {name}, {other} still has a password or a forward")
