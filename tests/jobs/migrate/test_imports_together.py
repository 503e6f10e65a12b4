"""The imports of several domains share a node's memory, and leave its task workers free."""

import contextlib
import threading

import pytest
from imported_company import MASTER, add_company, counts, inboxes, start

from support.findings import QUICK_PROBES, findings, wait_for_finding
from support.hosted import Folder, Mail, Service
from support.patience import until
from support.server import Server
from support.tasks import end_of, run_task, show


@pytest.fixture(scope="module")
def small(tmp_path_factory):
    """It has room for two users' turns, and for one large message."""
    with Server(tmp_path_factory.mktemp("small"), {"memory.limit": "128 MiB"}) as made:
        yield made.start()


def begin(server, source, domains, users, folders, **fields):
    companies = [add_company(server, users) for _ in range(domains)]
    for _, addresses in companies:
        source.users |= folders(addresses)
    return [start(server, domain, source, **MASTER, **fields) for domain, _ in companies]


@pytest.mark.parametrize(("size", "too_many"), [(100, 3), (4_300_000, 2)])
def test_imports_stay_within_their_share_of_memory(small, size, too_many):
    together, met = threading.Barrier(too_many), []

    def meet(_, command):
        if "BODY" in command:
            with contextlib.suppress(threading.BrokenBarrierError):
                met.append(together.wait(2))

    with Service({}) as source:
        source.before = meet
        tasks = begin(small, source, too_many, 1, lambda users: {users[0]: {"INBOX": Folder([Mail("a", size=size)])}})
        assert all(counts(end_of(small, task), "added") == (1,) for task in tasks)
    assert not met


@pytest.mark.parametrize("domains", [2, pytest.param(3, marks=pytest.mark.full)])
def test_all_imports_advance_and_other_tasks_run(small, domains):
    tasks = []
    with Service({}) as source:
        for _ in range(domains):
            tasks.extend(begin(small, source, 1, 2, lambda users: inboxes(users, 20_000), rate=100))
            until(lambda: show(small, tasks[-1])["counts"]["added"], 120)
        run_task(small, "check", add_company(small, 1)[1][0])
        for task in tasks:
            assert (show(small, task)["runs"], show(small, task)["counts"]["users_done"]) == (1, 0)
            small.ctl("task", "cancel", task)
        assert all(end_of(small, task)["state"] == "cancelled" for task in tasks)


def test_health_names_a_task_that_has_waited_for_hours(bare_server):
    bare_server.settings |= QUICK_PROBES | {"tasks.at_once": 0}
    bare_server.use_clock()
    task = bare_server.start().ctl_json("task", "submit", "check")["id"]
    bare_server.skip_time(5 * 3600)
    assert task not in str(findings(bare_server))
    bare_server.skip_time(3600)
    wait_for_finding(bare_server, task)
    bare_server.ctl("task", "cancel", task)
    until(lambda: task not in str(findings(bare_server)))
