"""What one node finds damaged, every node reports."""

from support.backups import ALICE, noise, until_health
from support.engines import S3
from support.nodes import PATIENT_DATABASE, nodes_over
from support.vault import expunge, listed

FINDING = f"damaged or missing for {ALICE}"


def test_a_finding_reaches_every_node_and_ends_on_all(database, s3, tmp_path):
    with database.keyspace() as keyspace:
        settings = PATIENT_DATABASE | S3.settings(tmp_path, f"{keyspace}/")
        with nodes_over(tmp_path, database, keyspace, **settings) as nodes:
            one, other = nodes.servers
            one.deliver(noise("lost", 600_000))
            s3.remove(max(s3.keys(f"{keyspace}/"), key=lambda key: len(s3.get(key))))
            other.stop()
            one.ctl("check", ALICE, check=False)
            until_health(other.start(), FINDING)

            with other.imap() as client:
                expunge(client)
            [message] = listed(other.settle())
            other.ctl("vault", "purge", ALICE, message["id"])
            other.ctl("check", ALICE)
            for server in nodes.servers:
                until_health(server, FINDING, has=False)
