"""Undo on the shared engines, with the two clients on different nodes."""

from support.nodes import PATIENT_DATABASE, nodes_over
from support.undo_model import check_random_history


def test_random_histories_against_the_model(database, tmp_path):
    with database.keyspace() as keyspace, nodes_over(tmp_path, database, keyspace, **PATIENT_DATABASE) as nodes:
        for seed in (101, 102):
            check_random_history(nodes.servers[0], seed, nodes.servers[1])
