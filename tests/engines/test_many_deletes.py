"""Tables stay readable after more deletions than Cassandra's tombstone limit."""

import subprocess

import pytest

from support.nodes import Nodes
from support.on_demand import built


@pytest.mark.full
@pytest.mark.timeout(1200)
def test_each_table_is_read_across_101000_deletions(cassandra, keyspace, tmp_path):
    cassandra.set_patient(True)
    Nodes(tmp_path, cassandra, keyspace).make_schema()
    command = [built("tests/engines/many_deletes"), cassandra.address(1), keyspace, "101000"]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    print(done.stdout)
    assert done.returncode == 0 and "7 test(s) run" in done.stdout
