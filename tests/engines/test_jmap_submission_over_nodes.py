"""A JMAP submission on one node is cancelled and followed on another."""

from support.jmap import Jmap
from support.jmap_sending import cancel, changes, send_later, settled, submission
from support.nodes import nodes_over
from support.patience import until
from support.sending import queued, sending_to
from support.smtp_peer import Remote


def test_another_node_cancels_and_follows_delayed_mail(database, tmp_path):
    with (
        Remote() as remote,
        database.keyspace() as keyspace,
        nodes_over(tmp_path, database, keyspace, **sending_to(remote)) as nodes,
    ):
        one, other = (Jmap(server, "alice@example.org") for server in nodes.servers)
        state = other.call("EmailSubmission/get")["state"]
        stopped = send_later(one, ["stopped@example.net"], 3600)
        sent = send_later(one, ["sent@example.net", "bob@example.org"], 2)
        assert cancel(other, stopped) is None and submission(one, stopped)["undoStatus"] == "canceled"
        assert settled(other, sent) == {
            "sent@example.net": ("unknown", "250 2.0.0 Queued as R1"),
            "bob@example.org": ("yes", "250 2.0.0 Delivered to the mailbox"),
        }
        assert cancel(other, sent) == "cannotUnsend"
        until(lambda: not queued(nodes.servers[1]))
        assert remote.recipients() == ["sent@example.net"]
        assert changes(other, "EmailSubmission", state) == (sorted([stopped, sent]), [], [])
