"""States of the database that last: no standby, read-only, few connections, a new password."""

import concurrent.futures
import socket

import pytest

from storage.postgresql.test_database_failover import ALICE, deliver, inbox, installation, mail
from storage.postgresql.test_database_terms import findings, has_one_finding, is_deferred
from support.nodes import nodes_over
from support.patience import timed, until
from support.postgresql import PATIENT_POSTGRESQL, PORT, PostgreSQL, connection_to

FULL = pytest.mark.full
BOB = "bob@example.org"
OURS = "FROM pg_stat_activity WHERE usename = 'holdfast'"


@pytest.fixture(scope="module")
def single(tmp_path_factory):
    settings = PATIENT_POSTGRESQL | {"health.probe_interval": "200 ms"}
    folder = tmp_path_factory.mktemp("single")
    with PostgreSQL() as own, own.keyspace() as name, nodes_over(folder, own, name, 1, **settings) as nodes:
        deliver(nodes.servers[0], "old")
        yield own, nodes.servers[0]


@pytest.mark.full
def test_statements_that_time_out_are_cancelled_and_cached_mail_stays_readable(tmp_path):
    with installation(tmp_path, True, count=1, postgresql__connections=8) as (pair, nodes):
        [server] = nodes.servers
        deliver(server, "old")
        server.settings |= {"postgresql.request_timeout": "2 s", "commit.resolve_budget": "1 s"}
        server.restart()
        until(lambda: not isinstance(timed(inbox, server)[0], Exception))
        pair.standby.stop()
        failures = server.metric("postgresql_failures_total")
        with concurrent.futures.ThreadPoolExecutor(4) as pool:

            def has_failed_often():
                pool.submit(timed, server.deliver, mail("deferred"), BOB)
                # Eight for rows, one for notifications, and two that are closing.
                assert int(pair.primary.sql(f"SELECT count(*) {OURS}")) <= 11
                return server.metric("postgresql_failures_total") > failures + 24

            until(has_failed_often)
            pool.shutdown(cancel_futures=True)
        until(lambda: timed(lambda: inbox(server)[1])[0] == {1: "old"})
        until(lambda: has_one_finding(server, "does not confirm writes"))
        pair.standby.start()
        deliver(server, "new")
        until(lambda: not findings(server))


@pytest.mark.full
def test_health_reports_a_standby_that_refuses_only_new_connections(tmp_path):
    with installation(tmp_path, False, count=1) as (pair, nodes):
        [server] = nodes.servers
        server.skip_time(1)
        until(lambda: pair.standby.sql(f"SELECT count(*) {OURS} AND query LIKE '%replay_lsn%'") == "1")
        rules = pair.standby.data / "pg_hba.conf"
        rules.write_text("host all holdfast all reject\n" + rules.read_text())
        pair.standby.sql("SELECT pg_reload_conf()")

        server.skip_time(61)
        until(lambda: "pg_hba.conf rejects" in str(findings(server)), shows=lambda: findings(server))


@FULL
def test_health_reports_a_standby_that_lags_or_is_missing(tmp_path):
    with installation(tmp_path, False, count=1) as (pair, nodes):
        [server] = nodes.servers
        pair.standby.sql("SELECT pg_wal_replay_pause()")
        deliver(server, "unreplayed")
        until(lambda: has_one_finding(server, "is lagging"))
        pair.standby.sql("SELECT pg_wal_replay_resume()")
        until(lambda: not findings(server))
        pair.standby.stop()
        until(lambda: has_one_finding(server, pair.proxies[pair.standby].address))
        pair.primary.sql("SELECT pg_create_physical_replication_slot('forgotten')")
        server.settings["postgresql.connection"] = connection_to(nodes.keyspace, pair.primary)
        server.restart()
        until(lambda: has_one_finding(server, "replication slot forgotten"))


@FULL
@pytest.mark.parametrize("scope", ["SYSTEM", "ROLE holdfast"])
def test_a_read_only_database_serves_mail_and_defers_new_mail(single, scope):
    database, server = single
    before = inbox(server)
    database.sql(f"ALTER {scope} SET default_transaction_read_only = on")
    database.sql(f"SELECT pg_reload_conf(), pg_terminate_backend(pid) {OURS}")
    until(lambda: has_one_finding(server, "read-only"))
    for _ in range(2):
        assert is_deferred(server, "deferred") and inbox(server) == before
        with server.imap() as client:
            assert client.select("INBOX")[0] == "OK"
            assert client.fetch("1", "(BODY[TEXT])")[1][0][1] == b"old\r\n"
        assert server.pop3().retr(1)[1][-1] == b"old"
        server.restart()
    database.sql(f"ALTER {scope} RESET default_transaction_read_only")
    database.sql("SELECT pg_reload_conf()")
    deliver(server, scope.split()[0])
    until(lambda: not findings(server))


@FULL
def test_requests_share_the_connections_that_the_database_allows(single):
    database, server = single
    database.sql("ALTER ROLE holdfast CONNECTION LIMIT 3")
    database.sql(f"SELECT pg_terminate_backend(pid) {OURS}")
    deliver(server, "reconnected")
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        results = pool.map(lambda n: server.deliver(mail(f"few{n}"), to=(ALICE, BOB)[n % 2]), range(64))
        assert list(results) == [{}] * 64
    database.sql("ALTER ROLE holdfast CONNECTION LIMIT -1")


@FULL
def test_a_rotated_password_needs_no_restart(single):
    database, server = single
    # The test before this one ends the bus's connection. Locked out, the bus would be a second finding.
    until(lambda: server.metric("bus_connected"))
    database.sql("ALTER ROLE holdfast PASSWORD 'rotated'")
    until(lambda: has_one_finding(server, "mail stops when the open connections end"))
    database.sql(f"SELECT pg_terminate_backend(pid) {OURS}")
    until(lambda: has_one_finding(server, "cannot be read") and "authentication failed" in findings(server)[0])
    database.password_file.write_text("rotated\n")
    deliver(server, "rotated")
    until(lambda: not findings(server))


@FULL
def test_the_server_is_told_to_drop_a_node_that_has_vanished(single):
    """Without these, it would keep the node's locks for two hours."""
    database, server = single
    deliver(server, "connected")
    address = f"{socket.inet_aton(database.address)[::-1].hex().upper()}:{PORT:04X}"

    def keepalives():
        """A socket shows its keepalive timer only while all that it has sent is acknowledged."""
        with open("/proc/net/tcp") as table:
            timers = [row[5].split(":") for row in map(str.split, table) if row[1] == address and row[3] == "01"]
        return [int(ticks, 16) / 100 for kind, ticks in timers if kind == "02"]

    assert max(until(keepalives)) <= 6
