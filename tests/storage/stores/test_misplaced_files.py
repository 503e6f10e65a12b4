"""Content files that have been replaced by another message's, which passes its own checksum."""

import contextlib
import poplib
import shutil

import pytest

from support.backups import ALICE, BOB, backing_up, noise
from support.jmap import Jmap
from support.ruled import Ruled
from support.tasks import run_task
from support.vault import fetch_all
from upgrade.frozen import thaw

pytestmark = pytest.mark.embedded("it changes the store's files")

QUARANTINE = "- {name: hold, stage: data, if: {header: {name: Subject, contains: held}}, then: {store: quarantine}}"


def large(subject):
    """It is sent in pieces. Subjects of one length give equal sizes."""
    return noise(subject, 600_000)


def files(server):
    return set(server.settle().data.glob("content/*/*/*"))


@contextlib.contextmanager
def misplaced(folder):
    """Bob's mail has replaced a message, a quarantined mail and an upload of Alice's. Yields the upload's id too."""
    with Ruled(folder, backing_up(folder), QUARANTINE) as server:
        server.begin()
        for address in ALICE, BOB:
            server.add_user(address)
        server.deliver(large("bobs"), to=BOB)
        [secret] = files(server)

        server.deliver(large("mine"))
        server.deliver(large("held"))
        upload = Jmap(server, ALICE).upload(large("file"))["blobId"]
        others = files(server) - {secret}
        assert len(others) == 3
        server.stop()
        for path in others:
            shutil.copyfile(secret, path)
        yield server.start(), upload


def assert_held_content_is_refused(server, upload):
    assert Jmap(server, ALICE).try_download(upload).status == 500
    assert server.ctl("repository", "release", "quarantine", "--all", check=False).returncode
    assert server.folders(ALICE)["INBOX"]["messages"] == 1


def test_older_held_content_is_refused_by_its_size(bare_server):
    recorded = thaw(bare_server, "files-without-ids")
    paths = {kind: bare_server.data / name for kind, name in recorded["files"].items()}
    for kind in "message", "quarantined", "upload":
        shutil.copyfile(paths["secret"], paths[kind])
    bare_server.settings["content.store"] = "file"
    assert_held_content_is_refused(bare_server.start(), recorded["upload"])


def test_nobody_gets_the_other_message(tmp_path):
    with misplaced(tmp_path) as (server, upload):
        for item in "BODY.PEEK[]", "BODY.PEEK[]<0.300>", "BODY.PEEK[TEXT]<300000.300>":
            with server.imap() as client:
                client.select()
                assert client.fetch("1", f"({item})")[0] == "NO"
        with contextlib.closing(server.pop3()) as client, pytest.raises(poplib.error_proto, match="-ERR"):
            client.retr(1)

        assert_held_content_is_refused(server, upload)
        assert server.ctl("backup", "run", check=False).returncode
        assert run_task(server, "content", ALICE)["findings"]


def test_files_without_an_id_are_served_and_new_files_have_one(bare_server):
    recorded = thaw(bare_server, "files-without-ids")
    bare_server.settings["content.store"] = "file"
    old = files(bare_server.start())
    bare_server.deliver(mail := large("mine"))
    assert {path.read_bytes()[:8] for path in old} == {b"holdblob"}
    assert [path.read_bytes()[:8] for path in files(bare_server) - old] == [b"holdblid"]

    first, second = fetch_all(bare_server.imap()).values()
    assert first.endswith(recorded["message"].encode()) and second.endswith(mail)
    assert Jmap(bare_server, ALICE).try_download(recorded["upload"]).status == 200
