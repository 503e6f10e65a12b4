"""A move from a single Holdfast to a cluster, while devices run on both nodes and mail arrives."""

import pytest

from support import old_servers
from support.moving import devices_running, move, prepare
from support.nodes import PATIENT_DATABASE, nodes_over

USER = "carol@example.org"


@pytest.mark.full
@pytest.mark.timeout(900)
@pytest.mark.parametrize(("database", "crashes"), [("postgresql", False), ("postgresql", True), ("cassandra_3", False)])
def test_from_a_single_server_to_a_cluster(request, database, crashes, tmp_path):
    engine = request.getfixturevalue(database)
    with old_servers.running(old_servers.Holdfast) as old, engine.keyspace() as keyspace:
        settings = old.settings() | PATIENT_DATABASE | {"tasks.lease": "5 s" if crashes else "30 s"}
        with nodes_over(tmp_path, engine, keyspace, count=1, **settings) as nodes:
            # The second node runs no task, so it learns of the switch only from the store.
            nodes.start(**settings, tasks__at_once=0)
            prepare(old, nodes.servers[0], USER)
            with devices_running(tmp_path, nodes.servers, USER, old.box("Work/2024"), may_duplicate=crashes):
                move(nodes.servers[0], USER, crashes)
            assert "two-step login" in nodes.servers[0].ctl("move", "show", USER).stdout
