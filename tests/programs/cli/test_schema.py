"""What `holdfastctl schema` alters in Cassandra."""

import copy
import subprocess

import pytest
from catalogue import Catalogue

from support.server import HOLDFASTCTL


@pytest.fixture
def cassandra(tmp_path):
    with Catalogue() as catalogue:

        def schema(verb, factor=1):
            config = tmp_path / "holdfast.conf"
            config.write_text(
                "engine:\n  kind: cassandra\nconsistency:\n  data_centre: dc1\n"
                f"cassandra:\n  port: {catalogue.server_address[1]}\n  protocol: 4\n  replication: dc1={factor}\n"
            )
            command = [HOLDFASTCTL, "schema", verb, "--config", config]
            return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)

        catalogue.schema = schema
        done = schema("create")
        assert done.returncode == 0, done.stderr
        yield catalogue


def test_only_upgrade_alters_and_it_keeps_a_longer_grace(cassandra):
    unrepaired = {name for name, options in cassandra.tables.items() if options["read_repair"] == "NONE"}
    assert unrepaired == {"account", "task", "dkim_key", "rule_list", "hash_secret"}
    cassandra.tables["account"] |= {"gc_grace_seconds": "1728000", "class": "UnifiedCompactionStrategy"}
    tuned = copy.deepcopy(cassandra.tables)
    done = cassandra.schema("create", 3)
    assert done.returncode == 0 and done.stdout.count("note: ") == 3
    assert "one at a time" in cassandra.schema("upgrade", 3).stderr
    assert cassandra.tables == tuned and cassandra.replication["dc1"] == "1"
    assert "nodetool repair" in cassandra.schema("upgrade", 2).stdout and cassandra.replication["dc1"] == "2"
    assert cassandra.tables["account"] == tuned["account"] | {"class": "LeveledCompactionStrategy"}


def test_a_second_change_of_the_factor_waits_for_a_repair(cassandra):
    cassandra.repair()
    assert cassandra.schema("upgrade", 2).returncode == 0
    done = cassandra.schema("upgrade", 3)
    assert done.returncode == 78 and "no complete repair" in done.stderr and cassandra.replication["dc1"] == "2"
    assert cassandra.schema("upgrade", 2).returncode == 0
    cassandra.repair()
    assert cassandra.schema("upgrade", 3).returncode == 0 and cassandra.replication["dc1"] == "3"


def test_options_that_endanger_data_are_refused(cassandra):
    unsafe = {"gc_grace_seconds": "60", "read_repair": "BLOCKING", "default_time_to_live": "86400"}
    cassandra.tables["account"] |= unsafe
    done = cassandra.schema("create")
    assert done.returncode == 1 and all(f"must have {option}" in done.stdout for option in unsafe)
    assert cassandra.schema("upgrade").returncode == 0
