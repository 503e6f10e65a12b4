"""Node roles, and Cassandra host names with several or changing addresses."""

import socket

import pytest

from support import control
from support.nodes import Nodes
from support.patience import until


def test_a_front_end_leaves_tasks_to_a_worker(tmp_path, database):
    with database.keyspace() as keyspace, Nodes(tmp_path, database, keyspace) as nodes:
        common = {"domains": "example.org", "tasks__poll_interval": "100 ms"}
        front = nodes.start(node__role="front", server__name="front.example.org", **common)
        front.add_user("alice@example.org")
        front.deliver("Subject: one\r\n\r\ntext\r\n")
        task = front.ctl_json("task", "submit", "check")["id"]
        worker = nodes.start(node__role="worker", server__name="worker.example.org", **common)
        done = front.ctl_json("task", "await", task)
        assert (done["state"], done["node"]) == ("done", "worker.example.org")
        for listener in ("smtp", "imap", "jmap"):
            with pytest.raises(ConnectionRefusedError):
                socket.create_connection(("127.0.0.1", worker.port(listener)))


def test_every_address_of_a_name_is_tried_and_the_name_is_resolved_again(tmp_path, cassandra, keyspace):
    hosts = tmp_path / "hosts"
    hosts.write_text("127.0.0.201 cassandra.test\n")
    own_hosts = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts]
    with Nodes(tmp_path, cassandra, keyspace) as nodes:
        server = nodes.new(cassandra__contact_points="cassandra.test").start(wait=False, prefix=own_hosts)
        until(lambda: "127.0.0.201" in server.log_text())
        assert not control.is_ready(server.data)
        addresses = ["::1", cassandra.address(1)]  # the resolver puts ::1 first, where nothing listens
        with hosts.open("r+") as file:
            file.write("".join(f"{address} cassandra.test\n" for address in addresses))
        server.wait_until_ready(120)
        server.add_domain("example.org")
