"""Undo and legal holds on the shared engines."""

import pytest

from support.everything import ok
from support.nodes import PATIENT_DATABASE, nodes_over
from support.patience import until
from support.sending import message
from support.undo_model import check_random_history
from support.undoing import act, collect_later
from support.vault import listed


def test_random_histories_against_the_model(database, tmp_path):
    with database.keyspace() as keyspace, nodes_over(tmp_path, database, keyspace, **PATIENT_DATABASE) as nodes:
        for seed in (101,):
            check_random_history(nodes.servers[0], seed, nodes.servers[1])


@pytest.mark.full
def test_collecting_a_copy_leaves_held_mail_in_the_vault(cassandra_3, keyspace, tmp_path):
    """Without a hold, Cassandra's collector deletes all earlier entries of the vault at once."""
    with nodes_over(tmp_path, cassandra_3, keyspace, 1, content__vault_retention="2 d", **PATIENT_DATABASE) as nodes:
        [server] = nodes.servers
        server.ctl("retention", "hold", "alice@example.org")
        client = server.imap()
        for subject in ("held", "copied"):
            ok(client.append("INBOX", None, None, message(subject)))
        act(client, "INBOX", "held", "DELETE")
        act(client, "INBOX", "copied", "COPY", "Archive")
        act(client, "INBOX", "copied", "DELETE")
        client.logout()
        until(lambda: listed(server))
        collect_later(server, 10)
        server.ctl("vault", "restore", "alice@example.org", "--all")
        assert server.folders("alice@example.org")["INBOX"]["messages"] == 1
