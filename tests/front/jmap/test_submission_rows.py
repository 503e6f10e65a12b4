"""Submission records become rows at feature level 2."""

from support.jmap import Jmap
from support.jmap_sending import changes, draft, send, settled
from support.server import Server

ALICE, BOB = "alice@example.org", "bob@example.org"


def content_bytes(server):
    return sum(path.stat().st_size for path in (server.data / "content").rglob("*") if path.is_file())


def test_records_and_states_survive_and_a_send_stores_little(tmp_path):
    # Compression would hide a send that stores all records again.
    with Server(tmp_path, {"content.store": "file", "content.compression": "none", "tests.feature_level": 1}) as server:
        server.start().add_domain("example.org")
        for address in (ALICE, BOB):
            server.add_user(address)
        user = Jmap(server, ALICE)
        email = draft(user, BOB)
        first = send(user, email)
        settled(user, first)
        early = user.call("EmailSubmission/get")["state"]
        old = [send(user, email) for _ in range(20)]
        for one in old:
            settled(user, one)
        before = user.call("EmailSubmission/get")

        del server.settings["tests.feature_level"]
        server.restart()
        assert server.metric("feature_level_enabled") >= 2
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
