"""A script that is changed through one node applies at once on another, whatever that has cached."""

from support.nodes import Nodes
from support.sieve import ALICE, put_script


def test_the_next_delivery_uses_the_current_script(database, tmp_path):
    with database.keyspace() as keyspace, Nodes(tmp_path, database, keyspace) as nodes:
        one, other = (nodes.start(node__poll_interval="60 s") for _ in range(2))
        one.add_domain("example.org")
        one.add_user(ALICE)
        other.deliver("Subject: none\r\n\r\nx\r\n")
        for action in ('fileinto "Archive"', "discard", 'fileinto "Trash"', 'ereject "No"', 'fileinto "New"'):
            put_script(one, f'require ["fileinto", "ereject"]; if header :is "subject" "x" {{ {action}; }}')
            subject = "kept" if "No" in action else "x"
            other.deliver(f"Subject: {subject}\r\n\r\nx\r\n")
        with one.imap() as client:
            client.create("New")
        other.deliver("Subject: x\r\n\r\nx\r\n")
        filled = {path: folder["messages"] for path, folder in one.folders(ALICE).items() if folder["messages"]}
        assert filled == {"INBOX": 3, "Archive": 1, "Trash": 1, "New": 1}
