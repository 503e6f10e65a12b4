"""A rolling upgrade, and a cluster that is too old for one. `tests.feature_level` stands in for another release."""

import time
import uuid

from cassandra import ConsistencyLevel
from cassandra.query import SimpleStatement

from support.backups import offline
from support.findings import QUICK_PROBES
from support.nodes import PATIENT_DATABASE, nodes_over
from support.patience import until
from support.postgresql import PostgreSQL

OLDEST = 8
GATE = bytes([2, 0, 0, 0, 0])


def upgrade(server, level):
    server.stop()
    server.settings.update(QUICK_PROBES | {"tests.feature_level": level})
    server.start()


def enabled(server):
    return server.metric("feature_level_enabled")


def test_a_level_is_enabled_after_the_last_node_is_upgraded(database, tmp_path):
    with database.keyspace() as keyspace, nodes_over(tmp_path, database, keyspace, **PATIENT_DATABASE) as nodes:
        first, second = nodes.servers
        now = int(first.metric("feature_level_supported"))
        later = now + 1
        assert (enabled(first), enabled(second)) == (now, now)
        upgrade(first, later)
        assert (first.metric("feature_level_supported"), enabled(first)) == (later, now)
        upgrade(second, later)
        until(lambda: enabled(first) == enabled(second) == later)

        second.stop()
        second.settings["tests.feature_level"] = now
        second.start(wait=False)
        assert second.process.wait(60) != 0
        assert f"the data uses feature level {later}" in second.log_text()
        second.settings["tests.feature_level"] = later
        second.start()


def test_a_node_can_return_to_the_last_release_until_the_next_level_is_enabled(database, tmp_path):
    settings = PATIENT_DATABASE | {"tests.feature_level": OLDEST}
    with database.keyspace() as keyspace, nodes_over(tmp_path, database, keyspace, **settings) as nodes:
        first, second = nodes.servers
        upgrade(first, 0)
        offline(first, "schema", "create", "--nodes-stopped")
        second.stop()
        assert enabled(first.restart()) == OLDEST
        upgrade(first, OLDEST)
        assert enabled(first) == enabled(second.start()) == OLDEST


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


class Gate:
    """The rows of the feature gate, other than its revision."""

    def __init__(self, database, keyspace):
        self.database, self.keyspace = database, keyspace
        self.prefix = f"130005{GATE.hex()}"

    def run(self, sql, cql):
        if isinstance(self.database, PostgreSQL):
            return self.database.sql(sql, self.keyspace)
        with self.database.session() as session:
            return list(session.execute(SimpleStatement(cql, consistency_level=ConsistencyLevel.ALL)))

    @property
    def sql_rows(self):
        return f"holdfast.records WHERE key > '\\x{self.prefix}' AND key < '\\x{self.prefix}ff'"

    @property
    def cql_rows(self):
        return f"{self.keyspace}.task WHERE partition = 0x{GATE.hex()} AND key > 0x00"

    def read(self):
        select = "SELECT key, value FROM"
        return self.run(f"{select} {self.sql_rows} ORDER BY key", f"{select} {self.cql_rows}")

    def make_older(self, node):
        """As a release before 0.9.0 leaves them: level 7, and that node's registration at level 7."""
        self.run(f"DELETE FROM {self.sql_rows}", f"DELETE FROM {self.cql_rows}")
        rows = {b"\3\0\0\0\7": b"\1\1", b"\4" + node.bytes: b"\2\7" + varint(int(time.time() * 1e6))}
        for key, value in rows.items():
            self.run(
                f"INSERT INTO holdfast.records VALUES ('\\x{self.prefix}{key.hex()}', '\\x{value.hex()}', NULL, false)",
                f"INSERT INTO {self.keyspace}.task (partition, key, value) "
                f"VALUES (0x{GATE.hex()}, 0x{key.hex()}, 0x{value.hex()})",
            )


def id_of(server):
    return uuid.UUID((server.data / "NODE").read_text().strip())


def test_an_older_cluster_is_refused_until_it_is_stopped_and_raised(database, tmp_path):
    # The running node stands in for an older one, so it must not look at the gate again.
    settings = PATIENT_DATABASE | {"health.probe_interval": "1 h"}
    with database.keyspace() as keyspace, nodes_over(tmp_path, database, keyspace, 1, **settings) as nodes:
        old, new, gate = nodes.servers[0].settle(), nodes.new(**PATIENT_DATABASE), Gate(database, keyspace)
        old.deliver("Subject: kept\r\n\r\n")
        gate.make_older(id_of(old))
        before = gate.read()

        offline(new, "schema", "create")
        new.start(wait=False)
        assert new.process.wait(60) == 78
        for words in ("at feature level 7", "to 0.9.0 first", "`holdfastctl schema create --nodes-stopped`"):
            assert words in new.log_text()
        assert "at feature level 7" in offline(new, "store", "revive", check=False).stderr
        refused = offline(new, "schema", "create", "--nodes-stopped", check=False)
        assert refused.returncode == 1 and "is running; stop every node first" in refused.stderr
        assert gate.read() == before

        old.stop()
        offline(new, "schema", "create", "--nodes-stopped")
        assert enabled(new.start()) == new.metric("feature_level_supported")
        assert new.folders("alice@example.org")["INBOX"]["messages"] == 1


def test_the_only_node_of_an_older_store_upgrades_it(database, tmp_path):
    with database.keyspace() as keyspace, nodes_over(tmp_path, database, keyspace, 1, **PATIENT_DATABASE) as nodes:
        [server] = nodes.servers
        server.stop()
        Gate(database, keyspace).make_older(id_of(server))
        assert enabled(server.start()) == server.metric("feature_level_supported")
