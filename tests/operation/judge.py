"""Runs the company day by day, and compares health with the promises of docs/guides/health.md."""

import collections
import contextlib
import dataclasses
import functools
import os
import random
import re
import shutil
import ssl
import subprocess
import time

from operation.company import Company
from operation.machine import DAY, HOUR, MINUTE
from operation.mishaps import MISHAPS, OF_THE_STORE
from support.patience import deadline

# How long a promise may be broken before health must say so.
DELAYS = {
    "users log in": HOUR,
    "mail comes in": HOUR,
    "mail goes out": HOUR,
    "mail can be read": HOUR,
    "backup": HOUR,
    "backup is intact": 31 * DAY,
    "certificates are renewed": HOUR,
    "there is room": HOUR,
}
RECENT = 2 * DAY + 2 * HOUR
DRILL_DAYS = 7


@dataclasses.dataclass
class Ongoing:
    mishap: object
    steps: object
    day: int
    is_reported: bool = False


def size_of(folder, pattern="*"):
    total = 0
    for path in folder.rglob(pattern):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size if path.is_file() else 0
    return total


class Judge:
    def __init__(self, machine, seed, is_untidy=False):
        self.is_untidy = is_untidy
        self.machine, self.random = machine, random.Random(seed)
        self.company = Company(machine, self.random)
        self.company.backed_up = 0
        self.day, self.morning = 0, machine.clock.now()
        self.ongoing, self.broken = [], {}  # promise: since
        self.needs_drill = False
        self.violations, self.samples = [], []
        self.counts = collections.Counter()

    def violate(self, text):
        causes = "+".join(ongoing.mishap.name for ongoing in self.ongoing) or "no mishap"
        self.violations.append(f"day {self.day}, {causes}: {text}")
        print(self.violations[-1], flush=True)

    def soon(self, condition):
        """The stated delay has passed on the server's clock. This gives its threads the time to notice."""
        end = deadline(5 if self.machine.is_embedded() else 75)
        while not (result := condition()) and time.monotonic() < end:
            # A further jump would make a database's replies late, so this waits for the jobs that run once a minute.
            if self.machine.is_embedded():
                self.machine.pass_time(1)
            else:
                time.sleep(0.1)
        return result

    # ---- Promises ----

    def certificate_days(self):
        text = ssl.get_server_certificate(("127.0.0.1", self.machine.node.port("imap_tls")))
        end = subprocess.check_output(["openssl", "x509", "-noout", "-enddate"], input=text, text=True)
        return (ssl.cert_time_to_seconds(end.strip().partition("=")[2]) - self.machine.clock.now()) / DAY

    def can_restore(self):
        self.counts["restores"] += 1
        oldest = self.machine.clock.now() - RECENT
        with self.machine.drill() as node:
            is_held = bool(node and self.company.find_restored(node, oldest))
        if is_held:
            self.company.backed_up = oldest
        return is_held

    def may_break(self, promise):
        return [ongoing for ongoing in self.ongoing if promise in ongoing.mishap.breaks]

    def observe(self):
        """What the people and the operator find out today, without asking health."""
        self.company.remember()
        broken = self.company.work()
        if self.is_untidy:
            self.company.meet_strangers()
        if not self.may_break("there is room"):
            self.company.change_staff()
        self.company.remember()
        if shutil.disk_usage(self.machine.data_disk).free < 1 << 30:
            broken.add("there is room")
        if self.certificate_days() < 14:
            broken.add("certificates are renewed")
        is_at_risk = self.may_break("backup") or self.may_break("backup is intact")
        if self.needs_drill and not is_at_risk:
            # The first run after the mishap may not have ended yet, and until then health says so.
            self.soon(lambda: not self.has_finding(["^backup"]))
        if (is_at_risk or self.needs_drill or self.day % DRILL_DAYS == 0) and not self.can_restore():
            broken.add("backup is intact" if self.may_break("backup is intact") else "backup")
        self.needs_drill = False
        return broken

    def judge(self, broken):
        now = self.machine.clock.now()
        self.broken = {promise: self.broken.get(promise, now - HOUR) for promise in broken}
        for promise, since in self.broken.items():
            patterns = [ongoing.mishap.finding or "backup" for ongoing in self.may_break(promise)]
            self.counts["broken promises"] += 1
            if not patterns:
                self.violate(f"'{promise}' is broken; health has {self.machine.findings()}")
            elif now - since >= DELAYS[promise] and not self.soon(functools.partial(self.has_finding, patterns)):
                self.violate(f"'{promise}' is broken, and health has only {self.machine.findings()}")
        if not self.ongoing and not self.soon(lambda: not self.machine.findings()):
            self.violate(f"nothing is wrong, and health has {self.machine.findings()}")

    def has_finding(self, patterns):
        return any(re.search("|".join(patterns), finding) for finding in self.machine.findings())

    # ---- Mishaps ----

    def can_begin(self, mishap):
        """Restoring and restarting need room, and a lost machine needs a backup that was whole."""
        if self.ongoing and mishap.name in OF_THE_STORE:
            return False
        groups = {ongoing.mishap.group for ongoing in self.ongoing}
        needs_room = {"mail", "copies"} <= groups | {mishap.group} and mishap.name in ("lost_machine", "damaged_mail")
        return len(self.ongoing) < 2 and mishap.group not in groups and not needs_room and not self.needs_drill

    def begin(self, mishap):
        print(f"day {self.day}: {mishap.name}", flush=True)
        steps = mishap.run(self.machine, self.company)
        next(steps)
        self.counts[mishap.name] += 1
        self.counts["pairs"] += bool(self.ongoing)
        self.ongoing.append(Ongoing(mishap, steps, self.day))

    def mend(self, is_prompt):
        """The operator acts on a finding within a few days, and never before there is one."""
        for ongoing in sorted(self.ongoing, key=lambda ongoing: ongoing.mishap.group != "mail"):
            mishap = ongoing.mishap
            ongoing.is_reported |= bool(mishap.finding and self.has_finding([mishap.finding]))
            is_over = self.day >= ongoing.day + mishap.days
            is_due = is_over or (ongoing.is_reported and (is_prompt or self.random.random() < 0.4))
            if is_due and (mishap.group != "copies" or not self.may_break("there is room")):
                print(f"day {self.day}: {mishap.name} ends; health had {self.machine.findings()}", flush=True)
                self.counts["reported"] += ongoing.is_reported
                next(ongoing.steps, None)
                self.ongoing.remove(ongoing)
                self.needs_drill |= "backup" in mishap.breaks or "backup is intact" in mishap.breaks

    # ---- Days ----

    def live_a_day(self, mishaps=(), is_prompt=False):
        machine = self.machine
        self.day += 1
        self.morning = max(self.morning + DAY + 5 * MINUTE, machine.clock.now() + 2 * HOUR)
        machine.renew_certificate_if_due()
        machine.pass_time(self.morning - machine.clock.now() - HOUR)
        machine.pass_time(HOUR)
        if not machine.clock_jumps:
            machine.await_backup(may_fail=self.may_break("backup"))
        broken = self.observe()
        for minutes in (6, 12, 21, 21):
            machine.pass_time(minutes * MINUTE)
        if not self.may_break("mail goes out"):
            self.soon(lambda: not self.company.unsent())
        if self.company.unsent():
            broken.add("mail goes out")
        self.judge(broken)
        if machine.is_embedded() and self.day % 10 == 0 and not self.may_break("backup"):
            self.sample()
        self.mend(is_prompt)
        for mishap in mishaps:
            if self.can_begin(mishap):
                self.begin(mishap)

    def live(self, days, mishaps_per_day=0.0, kinds=tuple(MISHAPS)):
        for _ in range(days):
            count = (self.random.random() < mishaps_per_day) * self.random.choice([1, 1, 2])
            self.live_a_day([MISHAPS[name] for name in self.random.sample(kinds, count)])

    def recover(self):
        """Until every mishap has ended, and one more day has shown that its step worked."""
        while self.ongoing:
            self.live_a_day(is_prompt=True)
        self.live_a_day()

    def suffer(self, *names):
        for name in names:
            self.begin(MISHAPS[name])
        self.recover()

    # ---- Growth ----

    def sample(self):
        node = self.machine.node
        node.compact()
        sample = {
            "rows, KiB": size_of(node.data / "rows", "*.sst") >> 10,
            "search index, KiB": size_of(node.data / "index") >> 10,
            "content files, KiB": size_of(node.data / "content") >> 10,
            "data directory, KiB": size_of(node.data) >> 10,
            "backup, KiB": size_of(self.machine.backup) >> 10,
            "memory, KiB": node.memory_kib(),
            "descriptors": len(os.listdir(f"/proc/{node.process.pid}/fd")),
        }
        print(f"day {self.day}: {sample}", flush=True)
        self.samples.append(sample)

    def growth(self):
        """{measure: the medians of the middle and the last third of the samples}"""
        third = len(self.samples) // 3
        parts = self.samples[-2 * third : -third], self.samples[-third:]
        return {name: [sorted(one[name] for one in part)[third // 2] for part in parts] for name in self.samples[0]}
