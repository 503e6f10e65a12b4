"""Fixtures for every test: `server` is a running holdfastd with alice and bob, on a directory of its
own, that must have stopped cleanly and without a sanitizer's complaint at the end, and has nothing to warn of."""

import imaplib
import os

import pytest

from support.patience import TIME_FACTOR
from support.postgresql import PostgreSQL
from support.server import EVERYWHERE, Server

pytest_plugins = ["support.basic_tier", "support.other_engines"]

os.environ.setdefault("HOLDFAST_CASSANDRA_SYNC", "no")

# The tier ci has one Cassandra topology, three nodes, and one broker.
FULL_FIXTURES = {"cassandra", "cassandra_v1", "cassandra_2x3", "rabbitmq_3"}


class ImapCommands(dict):
    """imaplib allows an extension command only in the state in which the process first sent it, so that one test
    could break a later one. This leaves the decision to the server."""

    def __setitem__(self, name, _states):
        super().__setitem__(name, ("NONAUTH", "AUTH", "SELECTED"))


imaplib.Commands = ImapCommands(imaplib.Commands)


def pytest_itemcollected(item):
    limit = item.get_closest_marker("timeout")
    seconds = limit.args[0] if limit else item.config.getoption("timeout") or item.config.getini("timeout")
    item.add_marker(pytest.mark.timeout(float(seconds) * TIME_FACTOR), append=False)
    if "browser" in item.fixturenames:
        item.add_marker("browser")
    if FULL_FIXTURES & set(item.fixturenames) or any(map(item.get_closest_marker, ["browser", "clients", "soak"])):
        item.add_marker("full")


def pytest_collection_modifyitems(config, items):
    """Over a cluster, what needs a server of its own is left out: each would want a new keyspace, and what these
    tests are about (one process, its settings) is the same there."""
    if not EVERYWHERE:
        return
    alone = [item for item in items if {"server", "bare_server", "tmp_path"} & set(item.fixturenames)]
    config.hook.pytest_deselected(items=alone)
    items[:] = [item for item in items if item not in alone]


@pytest.fixture
def server(tmp_path, request):
    marker = request.node.get_closest_marker("settings")
    with Server(tmp_path, dict(*marker.args) if marker else None) as running:
        running.start()
        running.add_domain("example.org")
        running.add_user("alice@example.org")
        running.add_user("bob@example.org")
        yield running.settle()
        assert running.alarms() == [] or request.node.get_closest_marker("alarms")


@pytest.fixture
def bare_server(tmp_path):
    """A server that the test starts by itself."""
    with Server(tmp_path) as made:
        yield made


@pytest.fixture(scope="module")
def shared_server(tmp_path_factory):
    """One server for a whole file of tests that do not disturb each other."""
    with Server(tmp_path_factory.mktemp("shared")) as running:
        running.start()
        running.add_domain("example.org")
        running.add_user("alice@example.org")
        running.add_user("bob@example.org")
        yield running.settle()


@pytest.fixture(scope="session")
def postgresql():
    """For tests that put no fault into it. Each takes a database of its own with keyspace()."""
    with PostgreSQL() as running:
        yield running
