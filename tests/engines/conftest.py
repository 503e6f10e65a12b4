"""Fixtures for tests on real engines. Each size of Cassandra's cluster is started once in a run: the tests
are put into that order. A test gets its cluster whole, whatever the one before did to it."""

import pathlib

import pytest

from support import claims
from support.centres import Centres
from support.engines import PAXOS, S3, Cassandra, OpenSearch, RabbitMQ

# Nodes, data centres, and their Paxos, version and hinted handoff where these are not those of every other.
SIZES = {
    "cassandra": (1, 1),
    "cassandra_v1": (1, 1, "v1", "4.1.9"),
    "cassandra_3": (3, 1),
    "cassandra_2x3": (3, 2),
    "cassandra_2x3_no_hints": (3, 2, PAXOS, None, False),
}


def pytest_collection_modifyitems(items):
    """Tests without a cluster first, then by its size; in each size as they stand in their files."""
    sizes = list(SIZES)

    def size_of(item):
        names = [*item.fixturenames, item.callspec.params.get("database") if hasattr(item, "callspec") else None]
        return max((sizes.index(name) for name in names if name in SIZES), default=-1)

    items.sort(key=size_of)


def pytest_collection_finish(session):
    """A run waits for its turn here, where no test's time limit is running."""
    is_needed = any(pathlib.Path(__file__).parent in item.path.parents for item in session.items)
    if is_needed and not session.config.option.collectonly:
        claims.take_engines()


@pytest.fixture(scope="session")
def cluster():
    """The one cluster that there is, of no size yet."""
    cluster = Cassandra()
    yield cluster
    cluster.down()


@pytest.fixture(scope="session")
def gateway():
    gateway = S3()
    gateway.up()
    yield gateway
    gateway.down()


@pytest.fixture
def cassandra(cluster):
    """One node, one data centre."""
    cluster.up(*SIZES["cassandra"])
    return cluster


@pytest.fixture
def cassandra_3(cluster):
    """Three nodes in one data centre."""
    cluster.up(*SIZES["cassandra_3"])
    cluster.set_patient(True)
    return cluster


@pytest.fixture(scope="module", params=["postgresql", pytest.param("cassandra_3", marks=pytest.mark.full)])
def database(request, cluster):
    """Each shared engine, for tests of several nodes that put no fault into it."""
    if request.param == "postgresql":
        return request.getfixturevalue("postgresql")
    cluster.up(*SIZES["cassandra_3"])
    cluster.set_patient(True)
    return cluster


@pytest.fixture
def cassandra_v1(cluster):
    """One node of Cassandra 4.1, with the older Paxos."""
    cluster.up(*SIZES["cassandra_v1"])
    return cluster


@pytest.fixture
def cassandra_2x3(cluster):
    """Two data centres of three nodes each: dc1 is nodes 1 to 3, dc2 is 4 to 6."""
    cluster.up(*SIZES["cassandra_2x3"])
    return cluster


@pytest.fixture
def cassandra_2x3_no_hints(cluster):
    """The same without hinted handoff: what a replica misses, Cassandra does not send later."""
    cluster.up(*SIZES["cassandra_2x3_no_hints"])
    return cluster


@pytest.fixture(scope="session")
def shared_centres(cluster, tmp_path_factory):
    """Creating a keyspace on six nodes is slow, so tests share one, each with users of its own."""
    cluster.up(*SIZES["cassandra_2x3_no_hints"])
    with Centres(tmp_path_factory.mktemp("centres"), cluster) as centres:
        yield centres


@pytest.fixture
def centres(cassandra_2x3_no_hints, shared_centres):
    """A running server in each of two data centres, which are in and reach each other."""
    shared_centres.start_both()
    shared_centres.restore()
    yield shared_centres
    shared_centres.stop_all()


@pytest.fixture
def keyspace(request):
    """The name of a new keyspace in the cluster that the test asked for."""
    cluster = next(request.getfixturevalue(name) for name in SIZES if name in request.fixturenames)
    with cluster.keyspace() as name:
        yield name


@pytest.fixture
def s3(gateway):
    gateway.make_whole()
    yield gateway
    gateway.make_whole()


@pytest.fixture(scope="session")
def opensearch_node():
    node = OpenSearch()
    node.up()
    yield node
    node.down()


@pytest.fixture(scope="module")
def opensearch_engine(opensearch_node):
    """Without the indexes of other modules."""
    yield
    opensearch_node.clear()


@pytest.fixture(scope="session")
def broker(tmp_path_factory):
    broker = RabbitMQ(tmp_path_factory.mktemp("broker"))
    yield broker
    broker.down()


@pytest.fixture
def rabbitmq(broker):
    broker.up()
    yield broker
    broker.make_whole()


@pytest.fixture
def rabbitmq_3(broker):
    """A cluster of three."""
    broker.up(3)
    yield broker
    broker.make_whole()
