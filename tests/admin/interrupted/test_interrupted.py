"""Every operation finishes, or says truly that it has not. See README.md."""

import copy
import re

import pytest

from admin.interrupted import company, protocol_examples, route_examples
from admin.interrupted.check import Check, Depth, choose_faults
from admin.interrupted.faults import FaultyServer
from admin.interrupted.views import Viewer
from support import old_servers
from support.receiver import Receiver
from support.sources import names_in

pytestmark = [pytest.mark.embedded("each trial starts from a copy of the data directory"), pytest.mark.divisible]

EXAMPLES = route_examples.EXAMPLES + protocol_examples.EXAMPLES
of_each_example = pytest.mark.parametrize("example", EXAMPLES, ids=[example.name for example in EXAMPLES])
# These change no mail and give no access, so they are left to the deeper test of the tier full.
HARMLESS = re.compile(
    "(?i)quota|limit|dkim(?!.*export)|vacation|certificate|subscri|metadata|index|usage|recount|summaries|compact"
    "|compare|test|allow-list|dead-letters|MDN"
)
# These are slow variations of examples that stay in CI.
SLOW_VARIANTS = {"over an unused user", "without a hold"}
RISKY = [one for one in EXAMPLES if not HARMLESS.search(one.name) and one.variant not in SLOW_VARIANTS]


@pytest.fixture(scope="module")
def receiver():
    made = Receiver(b"key")
    yield made
    made.close()


@pytest.fixture(scope="module")
def founded(tmp_path_factory, receiver):
    """The server, the company, and the folder with the company's data."""
    folder = tmp_path_factory.mktemp("interrupted")
    with old_servers.running(old_servers.Holdfast) as old, FaultyServer(folder, {}) as server:
        server.old, server.receiver = company.found_old_server(old), receiver
        server.settings = company.settings(server)
        people = company.found(server.start())
        people.ids |= {"imap": server.port("imap"), "old_imap": old.port("imap")}
        Viewer(server, people)  # the first read gives the default identities their ids
        server.save(folder / "founded")
        yield server, people, folder / "founded"


def interrupt(founded, example, tmp_path, depth):
    server, people, saved = founded
    people = copy.deepcopy(people)
    server.settings = company.settings(server) | (example.settings(server) if example.settings else {})
    if example.prepare or example.settings:
        server.restore(saved)
        if example.prepare:
            example.prepare(server, people.ids)
        saved = tmp_path / "prepared"
        server.save(saved)

    faults = Check(server, people, example, saved).all_faults(depth)
    assert not faults, "\n".join(faults)


@pytest.mark.parametrize("example", RISKY, ids=lambda example: example.name)
def test_each_step_is_interrupted(founded, example, tmp_path):
    interrupt(founded, example, tmp_path, Depth.WRITES)


@pytest.mark.full
@of_each_example
def test_each_read_is_interrupted_too(founded, example, tmp_path):
    interrupt(founded, example, tmp_path, Depth.CALLERS)


@pytest.mark.soak
@pytest.mark.timeout(3600)
@of_each_example
def test_each_request_is_interrupted_in_every_way(founded, example, tmp_path):
    interrupt(founded, example, tmp_path, Depth.ALL)


def test_a_fault_finds_its_write_after_a_restart(founded):
    """Otherwise the other tests would pass without any fault."""
    server, people, saved = founded
    server.settings = company.settings(server)
    example = next(one for one in EXAMPLES if one.covers == "DELETE aliases/{address}")
    check = Check(server, people, example, saved)
    faults = [fault for fault in choose_faults(check.requests, False, Depth.WRITES) if fault.stays_down]

    assert len(faults) > 1
    for fault in faults:
        server.restore(saved)
        check.run(fault)
        assert server.has_failed, fault


def test_every_operation_has_an_example(founded):
    server, _, saved = founded
    server.restore(saved)
    paths = server.ask("GET", "/openapi.json").body["paths"]
    wanted = {
        f"{method.upper()} {path[4:]}" for path, methods in paths.items() for method in methods if method != "get"
    }
    wanted |= {kind["kind"] for kind in server.do("GET", "task-kinds")["kinds"]}
    wanted |= {f"IMAP {name}" for name in names_in("src/front/imap", r'\{SLICE_INIT\("([A-Z]+)"\),\s+imap_\w+,')}
    wanted |= {f"ManageSieve {name}" for name in names_in("src/front/managesieve", r'\{"([A-Z]+)", [A-Z_]+, \d')}
    methods = names_in("src/front/jmap", r'\{"(\w+/\w+)", \w+')
    wanted |= {
        f"JMAP {name}" for name in methods if not re.search("/(get|query|.*hanges|parse|echo|validate|lookup)$", name)
    }

    covered = {example.covers for example in EXAMPLES} | {example.runs for example in EXAMPLES if example.runs}
    excused = {name for names in route_examples.WITHOUT_EXAMPLE.values() for name in names}
    reading = {f"{protocol} {name}" for protocol, names in protocol_examples.READING.items() for name in names.split()}
    assert wanted - covered - excused - reading == set(), "these need an example"
    assert (covered | excused) - wanted == set(), "these no longer exist"
    assert covered & excused == set()
