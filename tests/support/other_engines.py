"""The pytest option --engine, which gives every server of a run a new database instead of the embedded store."""

import contextlib
import uuid

import pytest

from support import claims
from support.nodes import PATIENT_CASSANDRA, cassandra_settings
from support.postgresql import PATIENT_POSTGRESQL, PostgreSQL
from support.server import Server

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


def pytest_terminal_summary(terminalreporter, config):
    for path, reason in sorted({(item.location[0], reason) for item, reason in left_out.items()}):
        terminalreporter.line(f"Not run over {config.option.engine}, in {path}: {reason}")


@contextlib.contextmanager
def over_postgresql():
    @contextlib.contextmanager
    def new_stores(_folder):
        with database.keyspace() as name:
            yield database.settings(name) | PATIENT_POSTGRESQL

    with PostgreSQL() as database:
        yield new_stores


@contextlib.contextmanager
def over_cassandra():
    from support.engines import S3, Cassandra  # noqa: PLC0415 - the driver is slow to import

    @contextlib.contextmanager
    def new_stores(folder):
        with cluster.keyspace() as name:
            yield cassandra_settings(cluster, name) | PATIENT_CASSANDRA | S3.settings(folder, f"{uuid.uuid4().hex}/")

    with contextlib.ExitStack() as stack:
        cluster, gateway = Cassandra(), S3()
        for store in cluster, gateway:
            stack.callback(store.down)
            store.up()
        cluster.set_patient(True)
        yield new_stores


STORES = {"postgresql": over_postgresql, "cassandra": over_cassandra}


@pytest.fixture(scope="session", autouse=True)
def chosen_engine(request):
    with STORES.get(request.config.option.engine, contextlib.nullcontext)() as new_stores:
        Server.new_stores = new_stores and staticmethod(new_stores)
        yield
