"""What a whole operation costs two nodes over Cassandra. test_statements.py counts the requests of single steps."""

import pytest

from support.cql_proxy import CqlProxy, Fault
from support.nodes import PATIENT_CASSANDRA, Nodes
from support.request_counts import SETTINGS, Counter, out_of_bounds

pytestmark = pytest.mark.usefixtures("cassandra")
VIA_PROXY = {"cassandra.contact_points": "127.0.1.1", "cassandra.address_map": "127.0.0.1=127.0.1.1:9042"}


def test_the_requests_of_whole_operations(cluster, rabbitmq, tmp_path):
    cluster.up(1, 1)
    counter = Counter()
    with cluster.keyspace() as keyspace, CqlProxy({"127.0.0.1": "127.0.1.1"}) as proxy:
        proxy.add(Fault("pass", match=lambda request: counter.see(request.body)))
        settings = PATIENT_CASSANDRA | SETTINGS | VIA_PROXY
        settings |= {"bus.kind": "rabbitmq", "bus.hosts": rabbitmq.HOST, "bus.prefix": keyspace}
        with Nodes(tmp_path, cluster, keyspace) as nodes:
            counts = counter.measure([nodes.start(**settings) for _ in range(2)])
    assert not out_of_bounds(counts, login=2.5, delivery=8.5, flag=2.9, expunge=6), counts
