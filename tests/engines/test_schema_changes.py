"""A keyspace that its operator has tuned, and a change of its replication factor."""

import pytest

from support.nodes import Nodes
from support.patience import timed, until

USERS = [f"user{number}@example.org" for number in range(6)]
GRACE = "SELECT gc_grace_seconds FROM system_schema.tables WHERE keyspace_name = '{}' AND table_name = 'account'"
FACTOR = "SELECT replication FROM system_schema.keyspaces WHERE keyspace_name = '{}'"


def schema(server, verb, factor):
    server.settings["cassandra.replication"] = f"dc1={factor}"
    server.write_configuration()
    return server.ctl("--config", server.config, "schema", verb, check=False, seconds=300)


def assert_has_mail(server):
    """After a restart, so that nothing comes from a cache."""
    server.restart()
    assert [server.folders(user)["INBOX"]["messages"] for user in USERS] == [1] * len(USERS)


@pytest.mark.full
@pytest.mark.timeout(1200)
def test_only_upgrade_alters_a_keyspace_and_no_quorum_is_empty(cassandra_3, keyspace, tmp_path):
    with cassandra_3.session(timeout=60) as session:
        single = "{'class': 'NetworkTopologyStrategy', 'dc1': 1}"
        session.execute(f"ALTER KEYSPACE {keyspace} WITH replication = {single}")

        def factor():
            return int(session.execute(FACTOR.format(keyspace)).one().replication["dc1"])

        def alter(options):
            session.execute(f"ALTER TABLE {keyspace}.account WITH {options}")

        with Nodes(tmp_path, cassandra_3, keyspace) as nodes:
            assert factor() == 1
            alter("gc_grace_seconds = 1728000 AND compaction = {'class': 'SizeTieredCompactionStrategy'}")
            server = nodes.start()
            server.add_domain("example.org")
            for user in USERS:
                server.add_user(user)
                until(lambda user=user: timed(server.deliver, "Received: by x id 1\r\n\r\n", user)[0] == {})
            until(lambda: "replication factor 1 in dc1" in server.ctl("health", check=False).stdout)
            done = schema(server, "create", 3)
            assert done.returncode == 0 and done.stdout.count("note: ") == 3, done
            done = schema(server, "upgrade", 3)
            assert done.returncode == 78 and "one at a time" in done.stderr and factor() == 1

            for step in (2, 3):
                done = schema(server, "upgrade", step)
                assert done.returncode == 0 and "nodetool repair --full" in done.stdout and factor() == step
                assert_has_mail(server)
                if step == 2:
                    done = schema(server, "upgrade", 3)
                    assert done.returncode == 78 and "no complete repair" in done.stderr and factor() == 2
                    for node in (1, 2, 3):
                        cassandra_3.repair(keyspace, node)
            assert done.stdout.count("note: ") == 1
            until(lambda: "the replication factor has changed" in server.ctl("health", check=False).stdout)
            assert session.execute(GRACE.format(keyspace)).one().gc_grace_seconds == 1728000

            server.stop()
            for unsafe in ("gc_grace_seconds = 60", "read_repair = 'BLOCKING'", "default_time_to_live = 86400"):
                alter(unsafe)
                with pytest.raises(RuntimeError, match=f"table account must have {unsafe.split()[0]}"):
                    server.start()
                assert schema(server, "create", 3).returncode == 1
                assert schema(server, "upgrade", 3).returncode == 0
