"""What a commit has promised is finished on a cluster in which no node has started or died for an hour."""

import contextlib

import pytest

from support import control
from support.backups import health
from support.nodes import Nodes, is_live
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL
from support.sieve import put_script
from support.vault import expunge, listed

ALICE = "alice@example.org"
MAIL = "From: sender@example.net\r\nSubject: Urgent\r\n\r\ntext\r\n"
SETTINGS = PATIENT_POSTGRESQL | {
    "domains": "example.org",
    "outbound.enabled": "yes",
    "outbound.hold": "yes",
    "backup.required": "no",
}
QUEUE_MAIL, BLOB_CANDIDATE = 35, 9  # the ids of these tables


@pytest.fixture
def calm(postgresql, tmp_path):
    """The node, and a context in which the database refuses writes to one table, as with a full disk."""

    @contextlib.contextmanager
    def refusing(table):
        postgresql.sql(
            "CREATE OR REPLACE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS "
            "$$ BEGIN RAISE 'no room' USING ERRCODE = '53100'; END $$;"
            "CREATE TRIGGER refusal BEFORE INSERT ON holdfast.records FOR EACH ROW "
            f"WHEN (get_byte(NEW.key, 0) = {table}) EXECUTE FUNCTION refuse()",
            database,
        )
        yield
        postgresql.sql("DROP TRIGGER refusal ON holdfast.records", database)

    with postgresql.keyspace() as database, Nodes(tmp_path, postgresql, database) as nodes:
        node = nodes.new(**SETTINGS)
        node.use_clock()
        node.start().add_user(ALICE)
        until(lambda: is_live(node))
        for _ in range(6):
            node.skip_time(600)
        yield node, refusing


def is_queued(node):
    return "far@remote.example" in node.ctl("queue", "list").stdout


def test_a_redirect_reaches_the_queue_and_health_names_it_while_it_cannot(calm):
    node, refusing = calm
    put_script(node, 'redirect "far@remote.example";')
    with refusing(QUEUE_MAIL):
        node.deliver(MAIL)
    assert not is_queued(node)
    node.skip_time(45)
    assert is_queued(node)

    node.ctl("queue", "delete", "--all")
    node.settle()
    with refusing(QUEUE_MAIL):
        node.deliver(MAIL.replace("Urgent", "Late"))
        for _ in range(10):
            node.skip_time(60)
        assert "mail from a Sieve script" in health(node)
    node.skip_time(45)
    assert is_queued(node) and "mail from a Sieve script" not in health(node)


def test_a_purge_that_fails_after_its_commit_says_so_and_is_finished(calm):
    node, refusing = calm
    node.deliver(MAIL)
    with node.imap() as client:
        expunge(client)
    [message] = listed(node)
    with refusing(BLOB_CANDIDATE):
        status, text = control.request(node.data, "DELETE", f"/v1/users/{ALICE}/vault/{message['id']}")
    assert status == 503 and "not yet known" in text and "nothing was changed" not in text

    node.skip_time(20)
    assert node.metric("vault_purged_total") == 1
