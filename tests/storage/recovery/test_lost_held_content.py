"""The content of Sieve scripts, submission records and quarantined mail is lost."""

import json

from jobs.backup.reader import Backup
from support.jmap import Jmap
from support.jmap_sending import send
from support.probes import mail, view
from support.server import Server
from support.sieve import put_script
from upgrade.frozen import thaw

ALICE = "alice@example.org"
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
    done = server.ctl("check", *subject, as_json=True, check=False)
    counts = json.loads(done.stdout)["counts"]
    assert done.returncode == bool(counts["content_lost"] or counts["suspect"])
    return counts["content_lost"], counts["suspect"]


def test_the_loss_is_reported_and_only_accept_loss_resets_it(tmp_path):
    # At feature level 1, the submission records are a document too.
    with Server(tmp_path, {"content.store": "file"}) as server:
        recorded = thaw(server, "documents-in-files")
        identity, email = recorded["identity"], recorded["email"]
        assert damage(server.start()) == (0, 0)
        record = b"".join(bytes.fromhex(id[1:].replace("-", "")) for id in (identity, email))
        lose(server, b"fileinto", b"doubtful", record)
        server.start()

        server.deliver(mail("unfiltered"))
        assert "was found missing" in str(server.ctl_json("health"))
        assert damage(server) == (2, 3)
        assert server.ctl_json("blobs", "audit", check=False)["suspect"] == 3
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
