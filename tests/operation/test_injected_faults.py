"""Each fallible step of the mail path fails in turn, and health is not told which. Whenever three clients in a row
are turned away, it must report an outage at once, as docs/guides/health.md promises."""

import pytest

from operation.company import LARGE
from operation.site import ALICE, QUICK, health, logs_in, receives, running, submits
from storage.postgresql.test_second_node import initialised
from support.milter import Milter
from support.name_server import NameServer
from support.patience import until
from support.postgresql import connection_to
from support.preload import preloading
from support.smtp_peer import Peer

# The probes would find some of the faults by themselves.
UNPROBED = {"health.probe_interval": "1 h"}
CALLS = [
    *(f"{call} /spool" for call in ("open", "write", "mmap")),
    *(f"{call} /content" for call in ("open", "write", "fdatasync", "rename", "fsync")),
    "connect socket",
]


def is_turned_away(server, attempt, step):
    if any(attempt(server) for _ in range(3)):
        return False
    assert health(server).get("outages"), f"{step}: three clients were turned away, and health has {health(server)}"
    return True


@pytest.mark.embedded("it uses the store's files")
def test_each_system_call_of_a_delivery(tmp_path):
    fault, spool = tmp_path / "fault", tmp_path / "spool"
    spool.mkdir()
    prefix = [*preloading("faults", tmp_path), f"HOLDFAST_FAULT={fault}"]
    with NameServer() as names, Milter() as milter:
        settings = UNPROBED | {"session.spool_directory": spool, "milter.servers": milter.address}
        # The indexer may still be reading an earlier mail when a fault begins, and would add a finding of its own.
        settings["search.index"] = "none"
        with running(tmp_path, names, settings, prefix) as server:
            until((server.data / "LAST_BACKUP").exists)  # the first backup would add one too
            for step in CALLS:
                fault.symlink_to(step)
                assert is_turned_away(server, lambda server: receives(server, LARGE), step), f"{step} did no harm"
                assert len(health(server)["findings"]) == 1 or step == "open /spool", health(server)
                fault.unlink()
                assert receives(server, LARGE) and not health(server)["findings"], (step, health(server))
                server.stop()
                server.start(prefix=prefix)


@pytest.mark.parametrize("stops_early", [True, pytest.param(False, marks=pytest.mark.full)])
def test_each_table_of_the_store(tmp_path, postgresql, stops_early):
    """A row security policy makes every statement fail that touches a row of the table."""
    attempts, harmed = (logs_in, receives, submits), set()
    with NameServer() as names, Peer() as relay, postgresql.keyspace() as database:
        with initialised(tmp_path, names, connection_to(database, postgresql), 1) as server:
            server.settings |= QUICK | UNPROBED | {"outbound.relay": f"127.0.0.1:{relay.port}"}
            server.start().add_user(ALICE)
            assert all(attempt(server) for attempt in attempts)
            until(lambda: relay.mails)

            def sql(text):
                return postgresql.sql(text, database)

            sql("CREATE POLICY fault ON holdfast.records USING (true)")
            sql("ALTER TABLE holdfast.records ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY")
            for table in sql("SELECT DISTINCT get_byte(key, 0) FROM holdfast.records ORDER BY 1").split():
                sql(f"ALTER POLICY fault ON holdfast.records USING (1 / (get_byte(key, 0) - {table}) IS NOT NULL)")
                hit = {attempt for attempt in attempts if is_turned_away(server, attempt, f"table {table}")}
                print(table, [attempt.__name__ for attempt in hit], health(server)["findings"])
                harmed |= hit
                sql("ALTER POLICY fault ON holdfast.records USING (true)")
                if stops_early and receives in harmed:
                    return
                server.restart()  # so that no cache hides the next fault, and no finding is left
            assert harmed == set(attempts)
