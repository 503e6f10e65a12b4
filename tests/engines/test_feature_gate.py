"""A rolling upgrade. `tests.feature_level` stands in for a later release."""

from support.nodes import PATIENT_DATABASE, nodes_over
from support.patience import until


def upgrade(server, level):
    server.stop()
    server.settings.update({"tests.feature_level": level, "health.probe_interval": "200 ms"})
    server.start()


def enabled(server):
    """Once the node has registered: if the store is slow at its start, it does so at a later probe."""
    until(lambda: server.metric("feature_level_enabled"))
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
        assert enabled(second) == later
        until(lambda: enabled(first) == later)

        second.stop()
        second.settings["tests.feature_level"] = now
        second.start(wait=False)
        assert second.process.wait(60) != 0
        assert f"the data uses feature level {later}" in second.log_text()
        second.settings["tests.feature_level"] = later
        second.start()
