"""The content of Sieve scripts, submission records and quarantined mail is lost."""

from jobs.backup.reader import Backup
from support.jmap import Jmap
from support.jmap_sending import draft, identity_of, send
from support.probes import mail, view
from support.ruled import Ruled
from support.sieve import put_script

ALICE, BOB = "alice@example.org", "bob@example.org"
QUARANTINE = "- {name: hold, stage: data, if: {body: keepme}, then: {store: quarantine}}"
FILE_HEADER_BYTES = {b"holdblob": 40, b"holdblid": 56}


def content_of(path):
    stored = path.read_bytes()
    return Backup(path.parent).plain(None, stored[FILE_HEADER_BYTES[stored[:8]] :])


def lose(server, *words):
    server.stop()
    files = [path for path in (server.data / "content").rglob("*") if path.is_file()]
    for word in words:
        lost = [path for path in files if path.exists() and word in content_of(path)]
        assert lost, word
        for path in lost:
            path.unlink()


def damage(server, *subject):
    counts = server.ctl_json("check", *subject)["counts"]
    return counts["content_lost"], counts["suspect"]


def test_the_loss_is_reported_and_only_accept_loss_resets_it(tmp_path):
    # At feature level 1, the submission records are a document too.
    with Ruled(tmp_path, {"content.store": "file", "tests.feature_level": 1}, QUARANTINE) as server:
        server.begin()
        for address in (ALICE, BOB):
            server.add_user(address)
        put_script(server, 'require "fileinto"; fileinto "Archive";')
        server.deliver(mail("keepme"), to=BOB)
        user = Jmap(server, ALICE)
        email = draft(user, BOB)
        identity = identity_of(user)
        send(user, email)
        assert damage(server) == (0, 0)
        record = b"".join(bytes.fromhex(id[1:].replace("-", "")) for id in (identity, email))
        lose(server, b"fileinto", b"keepme", record)
        del server.settings["tests.feature_level"]
        server.start()

        server.deliver(mail("unfiltered"))
        assert "was found missing" in str(server.ctl_json("health"))
        assert damage(server) == (2, 3)
        assert server.ctl_json("blobs", "audit")["suspect"] == 3
        server.ctl("repair", ALICE)
        assert damage(server, ALICE) == (2, 0)

        before = view(server, ALICE)
        assert server.ctl("repair", "all", "--accept-loss", check=False).returncode == 64
        reset = server.ctl_json("repair", ALICE, "--accept-loss")
        assert sorted(reset["findings"]) == [
            f'the document "{name}" was lost, and is now empty' for name in ("sieve", "submissions")
        ]
        assert view(server, ALICE) == before
        assert damage(server) == (0, 1)
        send(Jmap(server, ALICE), email)
        put_script(server, 'require "fileinto"; fileinto "Archive";')
        server.deliver(mail("filtered"))
        assert view(server, ALICE, "Archive").texts == ["filtered"]

        assert server.ctl_json("repair", ALICE, "--accept-loss")["findings"] == ["every folder has a new UIDVALIDITY"]
        after = view(server, ALICE)
        assert after.uids == before.uids and after.uidvalidity > before.uidvalidity
