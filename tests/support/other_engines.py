"""The pytest option --engine, which gives every server of a run an empty database instead of the embedded store."""

import collections
import contextlib
import os
import subprocess
import sys
import uuid

import pytest

from support import claims, engine_limits
from support.nodes import PATIENT_CASSANDRA, cassandra_settings
from support.postgresql import PATIENT_POSTGRESQL, PostgreSQL
from support.server import HOLDFASTCTL, Server

left_out = {}


def pytest_addoption(parser):
    parser.addoption("--engine", choices=["rocksdb", *STORES], default="rocksdb", help="cassandra comes with S3")


def reason_against(item, engine):
    if "postgresql" in item.fixturenames or item.nodeid.startswith(("engines/", "storage/postgresql/", "release/")):
        return "it starts its own stores"
    marks = item.iter_markers("embedded")
    return next((mark.args[0] for mark in marks if mark.kwargs.get("also") != engine), None)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    if config.option.engine not in STORES:
        return
    left_out.update({item: reason for item in items if (reason := reason_against(item, config.option.engine))})
    config.hook.pytest_deselected(items=list(left_out))
    items[:] = [item for item in items if item not in left_out]
    if items and config.option.engine == "cassandra":
        claims.take_engines()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    report = yield
    if report.skipped and (reason := str(call.excinfo.value)).startswith(engine_limits.LEFT_OUT):
        left_out[item] = reason.removeprefix(engine_limits.LEFT_OUT)
    return report


def pytest_terminal_summary(terminalreporter, config):
    for path, reason in sorted({(item.location[0], reason) for item, reason in left_out.items()}):
        terminalreporter.line(f"Not run over {config.option.engine}, in {path}: {reason}")


@contextlib.contextmanager
def over_postgresql():
    @contextlib.contextmanager
    def new_stores(_folder):
        with database.keyspace() as name:
            yield database.settings(name) | PATIENT_POSTGRESQL
        database.sql(f"DROP DATABASE {name} WITH (FORCE)")

    with PostgreSQL() as database:
        yield new_stores


def truncate_tables(cluster, keyspace):
    with cluster.session(timeout=120) as session:
        tables = session.execute("SELECT table_name FROM system_schema.tables WHERE keyspace_name = %s", [keyspace])
        for request in [session.execute_async(f'TRUNCATE {keyspace}."{table.table_name}"') for table in tables]:
            request.result()


@contextlib.contextmanager
def over_cassandra():
    from support.engines import S3, Cassandra  # noqa: PLC0415 - the driver is slow to import

    # Truncating a keyspace's tables takes a tenth of the time of dropping and creating them.
    emptied = []

    @contextlib.contextmanager
    def new_stores(folder):
        name = emptied.pop() if emptied else stack.enter_context(cluster.keyspace())
        yield cassandra_settings(cluster, name) | PATIENT_CASSANDRA | S3.settings(folder, f"{uuid.uuid4().hex}/")
        truncate_tables(cluster, name)
        emptied.append(name)

    with contextlib.ExitStack() as stack:
        cluster, gateway = Cassandra(), S3()
        for store in cluster, gateway:
            stack.callback(store.down)
            store.up()
        cluster.set_patient(True)
        yield new_stores


STORES = {"postgresql": over_postgresql, "cassandra": over_cassandra}


def create_schema(settings):
    variables = {f"HOLDFAST__{name.upper().replace('.', '__')}": str(value) for name, value in settings.items()}
    subprocess.run([HOLDFASTCTL, "--config", os.devnull, "schema", "create"], env=os.environ | variables, check=True)


class Stores:
    """Like a data directory, a database belongs to a folder, and is still there when its server has ended."""

    def __init__(self, new_stores):
        self.new_stores = new_stores
        self.settings, self.removals, self.servers = {}, {}, collections.Counter()

    @contextlib.contextmanager
    def of(self, folder):
        if folder not in self.settings:
            self.removals[folder] = contextlib.ExitStack()
            self.settings[folder] = self.removals[folder].enter_context(self.new_stores(folder))
            create_schema(self.settings[folder])

        self.servers[folder] += 1
        try:
            yield self.settings[folder] | {"backup.required": "no"}  # a finding that only a cluster has
        finally:  # also when a server that was never started is garbage collected
            self.servers[folder] -= 1

    def remove(self, folders):
        for folder in list(folders):
            del self.settings[folder]
            self.removals.pop(folder).close()


STORES_OF_RUN = pytest.StashKey[Stores]()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item):
    yield
    if stores := item.config.stash.get(STORES_OF_RUN, None):
        stores.remove(folder for folder in stores.settings if not stores.servers[folder])


@pytest.fixture(scope="session", autouse=True)
def chosen_engine(request):
    engine = engine_limits.engine = request.config.option.engine
    if engine not in STORES:
        yield
        return

    sys.addaudithook(engine_limits.check_listing)
    with STORES[engine]() as new_stores:
        stores = request.config.stash[STORES_OF_RUN] = Stores(new_stores)
        Server.new_stores = stores.of
        yield
        stores.remove(stores.settings)
