"""Erasing old journal entries over the shared engines, where maps and projections follow the commit."""

from support.erasure import erase_after, plant
from support.nodes import PATIENT_DATABASE, Nodes
from support.patience import until

ALICE, BOB = "alice@example.org", "bob@example.org"


def test_a_live_account_outlasts_its_log(database, tmp_path):
    with database.keyspace() as keyspace, Nodes(tmp_path, database, keyspace) as nodes:
        server = nodes.start(domains="example.org", usage__delay="0", **PATIENT_DATABASE)
        until(lambda: server.metric("feature_level_enabled") >= 4)
        for user in (ALICE, BOB):
            server.add_user(user)
        plant(server, ALICE)
        server.deliver("Subject: kept\r\n\r\nhello\r\n", BOB)
        with server.imap(BOB) as client:
            client.select("INBOX")
            client.store("1", "+FLAGS", r"\Flagged")
        removed = server.ctl_json("user", "remove", ALICE)["account"]
        until(lambda: server.ctl_json("vault", "list", removed)["messages"])
        erase_after(server, 1, erased=0)
        erase_after(server, 70, erased=1)
        assert not server.ctl_json("journal", removed)["events"]
        with server.restart().imap(BOB) as client:
            client.select("INBOX")
            assert client.search(None, "FLAGGED BODY hello")[1] == [b"1"]
        server.ctl("check")
