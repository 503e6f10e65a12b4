"""Only the warning of a cancelled wait for the standby makes a commit uncertain, in any language."""

import concurrent.futures
import smtplib
import subprocess

import pytest

from support.nodes import nodes_over
from support.patience import timed, until
from support.postgresql import PATIENT_POSTGRESQL, Pair

MAIL = "Subject: {}\r\n\r\n"
WARN = """
CREATE FUNCTION warn() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN RAISE WARNING 'canceling wait for synchronous replication due to user request'; RETURN NULL; END $$;
CREATE TRIGGER warn AFTER INSERT OR UPDATE ON holdfast.records EXECUTE FUNCTION warn()"""


@pytest.fixture(scope="module")
def german(tmp_path_factory):
    """The locale is compiled here, because the host may have none but C."""
    locales = tmp_path_factory.mktemp("locales")
    subprocess.run(["localedef", "-i", "de_DE", "-f", "UTF-8", locales / "de_DE.UTF-8"], check=True)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("LOCPATH", str(locales))
        with Pair(True) as pair, pair.keyspace() as database:
            pair.primary.set("lc_messages", "de_DE.UTF-8")
            # Only the database needs it, and with it glibc's newlocale() leaks in our programs.
            patch.delenv("LOCPATH")
            settings = PATIENT_POSTGRESQL | {"commit.resolve_budget": "1 s"}
            with nodes_over(tmp_path_factory.mktemp("german"), pair, database, 1, **settings) as nodes:
                yield pair, nodes


@pytest.mark.full
def test_another_warning_is_a_finding_unless_its_source_is_unknown(german):
    pair, nodes = german
    [server] = nodes.servers
    pair.primary.sql(WARN, nodes.keyspace)
    server.deliver(MAIL.format("warned"))
    assert "PostgreSQL has sent a warning" in server.ctl("health", check=False).stdout
    pair.proxy.hidden_source = b"exec_stmt_raise"
    server.ctl("domain", "add", "example.net", check=False)
    until(lambda: "warning: canceling" in server.log_text())
    pair.primary.sql("DROP TRIGGER warn ON holdfast.records", nodes.keyspace)


@pytest.mark.full
def test_a_cancelled_wait_is_recognised_in_german(german):
    pair, nodes = german
    [server] = nodes.servers
    pair.standby.stop()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        sent = pool.submit(timed, server.deliver, MAIL.format("unreplicated"))
        cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
        until(lambda: pair.primary.sql(cancel) is None or sent.done(), 100)
    pair.standby.start()
    assert isinstance(sent.result()[0], smtplib.SMTPException)
    assert "synchrone Replikation" in server.log_text()
