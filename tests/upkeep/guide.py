"""Types the commands of docs/guides/stores.md as they stand, while clients record a history."""

import contextlib
import itertools
import json
import pathlib
import re
import shlex
import time
import traceback

from nemesis import history
from nemesis.checker import report
from nemesis.clients import Deliverer, Reader, Writer
from nemesis.nemesis import Track, World
from nemesis.over_postgresql import check_with_losses
from support.nodes import nodes_over
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL
from support.server import Server

GUIDE = pathlib.Path(__file__).parents[2] / "docs/guides/stores.md"
SEEDS = itertools.count(1)
NODE_SETTINGS = {"content.watch_rate": 0, "health.probe_interval": "2 s"}


@contextlib.contextmanager
def two_nodes(folder, postgresql, settings):
    # Without an operator, health has a finding after a while.
    settings = NODE_SETTINGS | PATIENT_POSTGRESQL | {"server.operator": "bob@example.org"} | settings
    with postgresql.keyspace() as name, nodes_over(folder, postgresql, name, **settings) as nodes:
        yield nodes.servers


def type_on(machine, command):
    match shlex.split(command):
        case ["systemctl", verb, unit]:
            assert unit == ("holdfast" if isinstance(machine, Server) else machine.unit)
            for method in ["stop", "start"] if verb == "restart" else [verb]:
                getattr(machine, method)()
        case ["holdfastctl", *words]:
            machine.write_configuration()
            words = [machine.data if word == "/var/lib/holdfast" else word for word in words]
            machine.ctl("--config", machine.config, *words, seconds=600)
        case _:
            machine.type(command)


@contextlib.contextmanager
def procedure(title, placeholders=None):
    """Yields a function that types the section's next command on each of its arguments. None may be left over."""
    section = GUIDE.read_text().split(f"### {title}\n")[1].split("\n#")[0]
    for name, value in (placeholders or {}).items():
        section = section.replace(name, str(value))
    commands = re.findall(r"^ {7}(\S.*)", section, re.M)

    def step(*machines):
        command = commands.pop(0)
        print(f"{time.strftime('%T')} {title}: {command}", flush=True)
        for machine in machines:
            type_on(machine, command)

    yield step
    assert not commands


@contextlib.contextmanager
def changing_the_ca(servers, trusted, authority):
    """The caller gives the service its new certificate."""
    new = (authority / "ca.pem").read_text()
    with procedure("Changing a CA") as step:
        trusted.write_text(trusted.read_text() + new)
        step(*servers)
        yield
        trusted.write_text(new)
        step(*servers)


class Operator(Track):
    """Does the work once. Every client must make progress before and after it."""

    least = 1

    def await_progress(self):
        wanted = {client: client.acknowledged + 10 for client in self.world.clients}
        until(lambda: all(client.acknowledged >= count for client, count in wanted.items()), 180)

    def work(self):
        self.await_progress()
        try:
            self.world.work()
        except Exception:
            traceback.print_exc()  # the track keeps only the message
            raise
        self.await_progress()
        self.stopping.set()

    def faults(self):
        return [self.work]


class Maintained(World):
    overtime_s = 3000

    def __init__(self, servers, folder, work, loses_mail):
        super().__init__(None, None, servers, folder, next(SEEDS))
        self.work, self.loses_mail = work, loses_mail

    def make_clients(self):
        self.clients = [
            kind(self.servers, self.recorder, kind.__name__.lower(), self.accounts[0], self.seed)
            for kind in (Deliverer, Writer, Reader)
        ]

    def make_tracks(self):
        return [Operator(self, self.seed)]

    def check(self, operations):
        return check_with_losses(operations) if self.loses_mail else super().check(operations)


def under_load(name, servers, folder, work, loses_mail=False):
    """Leaves result.json in the folder, for the consistency report."""
    world = Maintained(servers, folder, work, loses_mail)
    violations = world.run(0)

    operations = history.load(world.path)
    counts = [len(operations), sum(operation.is_ok for operation in operations), len(violations)]
    (folder / "result.json").write_text(json.dumps({"name": name, "loses_mail": loses_mail, "counts": counts}))
    assert not violations, f"history {world.path}\n{report(violations)}"
