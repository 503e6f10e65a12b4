"""What goes wrong. Each mishap is a generator: it does the harm, yields, and then takes the step that health names."""

import dataclasses
import shutil
import smtplib
from collections.abc import Callable

from operation.company import LARGE, inbox_of, log_in
from operation.machine import DAY, DISK_MIB, HOUR, MINUTE
from support import control
from support.backups import flip_bit, key_file, largest_file
from support.disks import resize
from support.patience import until
from support.smtp_peer import CUT

MISHAPS = {}
# These need mail to come in and go out while they begin.
OF_THE_STORE = ("clone", "rollback", "mail_under_wrong_clock")
# Over a database, the data directory holds no mail, so filling or damaging it is left out.
SHARED_ROUNDS = [
    ("unmounted_backup_disk", "dead_filter"),
    ("wrong_key", "dead_resolver"),
    ("full_backup_disk", "kill"),
    ("lost_machine",),
    ("wrong_clock", "dead_relay"),
]


@dataclasses.dataclass(frozen=True)
class Mishap:
    name: str
    run: Callable
    finding: str | None  # a pattern for the cause and the step; None: it needs no operator
    breaks: tuple  # the promises that it may break
    days: int  # it ends by then, even without a finding
    group: str  # two of one group never overlap, because together they may lose mail


def mishap(finding, *breaks, days=6, group=None):
    def add(run):
        MISHAPS[run.__name__] = Mishap(run.__name__, run, finding, breaks, days, group or run.__name__)

    return add


def fill(disk, left):
    resize(disk, shutil.disk_usage(disk).used + left)


@mishap(r"disk is full.*make room", "there is room", "mail comes in", "mail goes out", "backup", days=4, group="mail")
def full_disk(machine, company):
    fill(machine.data_disk, 100 << 20)
    yield
    resize(machine.data_disk, DISK_MIB << 20)


@mishap(r"backup: .*(No space|room|full)", "backup", group="copies")
def full_backup_disk(machine, company):
    fill(machine.backup_disk, 0)
    yield
    resize(machine.backup_disk, DISK_MIB << 20)


@mishap(r"backup: .*[Mm]ount", "backup", group="copies")
def unmounted_backup_disk(machine, company):
    away = machine.backup.rename(machine.backup_disk / "away")
    machine.backup.mkdir()
    yield
    shutil.rmtree(machine.backup)
    away.rename(machine.backup)


@mishap(r"backup: .*backup\.key_file", "backup", group="copies")
def wrong_key(machine, company):
    key_file(machine.key, "other")
    machine.node.restart()
    yield
    shutil.copy(machine.key_in_safe, machine.key)
    machine.node.restart()


@mishap(None, "backup is intact", days=32, group="copies")
def damaged_backup(machine, company):
    flip_bit(largest_file(machine.backup))
    yield


@mishap(r"(damaged|lost|missing).*holdfastctl restore-account", "mail can be read", "backup", group="copies")
def damaged_mail(machine, company):
    person, before = company.anyone(), set((machine.node.data / "content").rglob("*"))
    if not company.receive(person, LARGE):
        yield
        return
    [path] = [path for path in set((machine.node.data / "content").rglob("*")) - before if path.is_file()]
    company.remember()
    machine.node.ctl("backup", "run")
    flip_bit(path)
    machine.node.restart()  # its caches would hide the damage
    yield
    machine.node.ctl("restore-account", person.address)


@mishap(r"clock has jumped.*correct the clock", "backup", "mail goes out", group="copies")
def wrong_clock(machine, company):
    began = machine.clock.now()
    machine.clock.set_error(company.random.choice([-200, 10, 200]) * DAY)
    yield
    machine.clock.set_error(0)

    # After three days the server trusts the wrong clock, so the correction is a jump too.
    if machine.clock.now() - began > 3 * DAY:
        machine.node.ctl("clock", "accept")


@mishap(r"filter is failing.*check the filter", "mail comes in", "mail goes out", days=3)
def dead_filter(machine, company):
    machine.filter.answers["O"] = [None]
    yield
    machine.filter.reset()


@mishap(r"relay.*outbound\.relay", "mail goes out", days=3)
def dead_relay(machine, company):
    machine.relay.script["GREETING"] = CUT
    yield
    del machine.relay.script["GREETING"]


def defers_for_dns(node):
    try:
        with node.smtp() as client:
            client.ehlo("mx.example.net")
            client.sendmail("customer@example.net", "postmaster@example.org", "From: customer@example.net\r\n\r\nTest")
    except (smtplib.SMTPResponseException, smtplib.SMTPRecipientsRefused) as refusal:
        return "DNS lookup" in str(refusal)
    return False


@mishap(r"DNS lookups fail.*dns\.resolvers", "mail comes in", days=3)
def dead_resolver(machine, company):
    machine.names.stop()
    yield
    machine.names.start()

    # Lookups take a few real seconds to recover, and the next day begins sooner.
    until(lambda: not defers_for_dns(machine.node), 15)


@mishap(r"certificate expire.*renew it", "certificates are renewed", days=90)
def stopped_renewal(machine, company):
    machine.renews_certificate = False
    yield
    machine.renews_certificate = True
    machine.renew_certificate_if_due()


@mishap(None, days=0)
def kill(machine, company):
    machine.clock.skip(DAY)  # so that it hits the daily work
    machine.node.kill()
    machine.node.start()
    yield


@mishap(r"backup: .*was restored from run.*backup run --take-over", "backup", group="copies")
def lost_machine(machine, company):
    machine.node.kill()
    shutil.rmtree(machine.node.data)
    machine.lose_stores()
    machine.node.ctl("restore")
    machine.node.start()
    people = company.find_restored(machine.node, company.backed_up)
    assert people, "the restore lacks mail or users that the last drill had"
    company.go_back_to(people)
    machine.node.ctl("queue", "release", "--all")
    yield
    machine.node.ctl("backup", "run", "--take-over")


def take_over(machine):
    """The operator also gives up the runs that the other store has written."""
    machine.node.ctl("store", "take-over")
    machine.node.ctl("backup", "run")
    for run in control.get(machine.node.data, "/v1/backup")["runs"]:
        if not run["own"]:
            machine.node.ctl("backup", "prune", "--remove", str(run["run"]))


@mishap(r"(clone|copy).*store take-over", "backup", group="copies")
def clone(machine, company):
    other = machine.copy_node()
    other.settings["outbound.hold"] = "yes"
    machine.node.start()
    other.start()
    assert all(company.receive(person, LARGE) for person in company.people.values())
    company.remember()

    # The clone takes the new mail for orphans, and then their grace period passes.
    for _ in range(2):
        for seconds in (*[6 * MINUTE] * 4, 25 * HOUR, 2 * HOUR):
            machine.pass_time(seconds)
        other.ctl("gc", check=False)
    yield
    other.stop()
    take_over(machine)


def inbox_validity(node, person):
    with log_in(node, person.address, person.password) as client:
        client.select("INBOX")
        return client.response("UIDVALIDITY")[1]


@mishap(r"on hold after a restore or rollback.*queue release", "backup", group="copies")
def rollback(machine, company):
    node, person = machine.node, company.anyone()
    node.settings["outbound.hold"] = "yes"
    node.restart()
    assert company.send(person)
    queued, validity = list(company.outgoing)[-1], inbox_validity(node, person)
    del node.settings["outbound.hold"]
    snapshot = machine.copy_node()

    node.start().ctl("queue", "flush", "--all")
    until(lambda: machine.pass_time(MINUTE) or not company.unsent())
    node.ctl("backup", "run")
    node.kill()
    shutil.rmtree(node.data)
    shutil.move(snapshot.data, node.data)
    node.settings |= snapshot.settings
    if not machine.is_embedded():
        node.ctl("schema", "adopt", "--take-over")

    assert inbox_validity(node.start(), person) != validity, "UIDs can be reused"
    yield
    assert company.times_sent[queued] == 1
    node.ctl("queue", "release", "--all")
    take_over(machine)


@mishap(None, days=2, group="copies")
def mail_under_wrong_clock(machine, company):
    node, person = machine.node, company.anyone()
    node.ctl("retention", "expire", person.address, "INBOX", "365d")
    for days in -800, 1000, 0:
        node.stop()
        machine.clock.set_error(days * DAY)
        node.start()
        assert company.receive(person, 4000)

    # The daily check misses this mail unless the vault gives it back.
    subject = list(person.mails)[-1]
    with log_in(node, person.address, person.password) as client:
        uid = inbox_of(client)[subject][0]
        client.select("INBOX")
        client.uid("STORE", uid, "+FLAGS", r"\Deleted")
        client.expunge()
    node.ctl("vault", "restore", person.address, "--all")
    yield
