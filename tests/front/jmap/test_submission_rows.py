"""The submission records of feature level 1, which are one document, become rows."""

from support.jmap import Jmap
from support.jmap_sending import changes, send
from support.server import Server
from upgrade.frozen import thaw

ALICE = "alice@example.org"


def content_bytes(server):
    return sum(path.stat().st_size for path in (server.data / "content").rglob("*") if path.is_file())


def test_records_and_states_survive_and_a_send_stores_little(tmp_path):
    # Compression would hide a send that stores all records again.
    with Server(tmp_path, {"content.store": "file", "content.compression": "none"}) as server:
        recorded = thaw(server, "submission-document")
        email, first, early, old, before = (recorded[key] for key in ("email", "first", "early", "old", "listed"))
        server.start()
        user = Jmap(server, ALICE)
        assert user.call("EmailSubmission/get") == before
        stored = content_bytes(server)
        new = [send(user, email) for _ in range(10)]
        assert content_bytes(server) - stored < 10 * 2000
        user.call("EmailSubmission/set", destroy=[first])
        server.restart()
        user = Jmap(server, ALICE)
        assert [one["id"] for one in user.call("EmailSubmission/get")["list"]] == old + new
        assert changes(user, "EmailSubmission", before["state"]) == (sorted(new), [], [first])
        assert changes(user, "EmailSubmission", early) == (sorted(old + new), [], [first])
