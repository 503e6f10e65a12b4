"""The keys of SORT (SUBJECT) outlast a restart, but not their message."""

from support.backups import key_file
from support.damage import RocksRows
from support.large_mail import Imap
from support.patience import until
from support.vault import expunge

ALICE = "alice@example.org"
SETTINGS = {
    "content.compression": "zstd",
    "content.reclaim_interval": "100 ms",
    "content.purge_after": "0 s",
    # Only SORT is to read summaries.
    "search.index": "none",
    "tasks.scrub_interval": "0",
}
BLOCK = 512


def start(server, more=None):
    server.settings = SETTINGS | (more or {})
    server.start().add_domain("example.org")
    server.add_user(ALICE)
    return server


def subject(uid):
    """Later messages sort first."""
    return b"ZEBRAFINCH %d" % (9999 - uid)


def append(server, uids):
    with Imap(server.port("imap"), ALICE) as client:
        client.append([b"Subject: Re: %s\r\n\r\ntext\r\n" % subject(uid) for uid in uids])


def sort(server, uids):
    """Checks the order, and returns the number of summaries that it took."""
    with server.imap() as client:
        client.select()
        before = server.settle().metric("summary_cache_misses_total")
        assert client.uid("SORT", "(SUBJECT)", "UTF-8", "ALL")[1][0].split() == [b"%d" % uid for uid in reversed(uids)]
    return server.metric("summary_cache_misses_total") - before


def purge(server, uid, folder="INBOX"):
    with server.imap() as client:
        expunge(client, str(uid), folder)
    server.ctl("vault", "purge", ALICE, "--all")
    until(lambda: server.metric("blobs_removed_total"), 120)


def stored(server):
    rows = RocksRows(server)
    server.stop()
    found = b"".join(row.value for row in rows.dump("sort_block"))
    server.start()
    return found


def test_a_purge_erases_only_the_block_that_the_message_was_in(bare_server):
    server, end = start(bare_server), BLOCK + 80
    # The second block is stored twice, and so has two references.
    for first, after in ((1, BLOCK), (BLOCK, BLOCK + 40), (BLOCK + 40, end)):
        append(server, range(first, after))
        sort(server, range(1, after))
    assert sort(server.restart(), range(1, end)) == 0

    with Imap(server.port("imap"), ALICE, "INBOX") as client:
        client(f"UID MOVE {BLOCK} Trash")
    purge(server, 1, "Trash")
    left = [uid for uid in range(1, end) if uid != BLOCK]
    assert sort(server.restart(), left) == 79
    assert sort(server.restart(), left) == 0


def test_a_cached_block_does_not_bring_a_purged_subject_back(bare_server):
    server = start(bare_server)
    append(server, range(1, 41))
    sort(server, range(1, 41))
    purge(server, 1)
    append(server, range(41, 81))
    sort(server, range(2, 81))

    blocks = stored(server)
    assert subject(2) in blocks and subject(1) not in blocks


def test_the_subjects_of_a_removed_user_expire_with_the_mail(bare_server):
    server = start(bare_server, {"content.grace": "2 h", "content.vault_retention": "2 h"})
    append(server, range(1, 41))
    sort(server, range(1, 41))
    assert subject(1) in stored(server)

    server.ctl("user", "remove", ALICE)
    server.settle().settings["tests.clock_ahead"] = "2 d"
    server.restart()
    until(lambda: server.metric("blobs_removed_total") == 40, 120)
    assert stored(server) == b""


def test_subjects_are_encrypted_and_outlast_a_new_key(bare_server, tmp_path):
    keys = key_file(tmp_path / "keys")
    server = start(bare_server, {"content.key_file": keys})
    append(server, range(1, 41))
    sort(server, range(1, 41))

    keys.write_text(key_file(tmp_path / "new", "second").read_text() + keys.read_text())
    assert sort(server.restart(), range(1, 41)) == 0
    assert subject(1) not in stored(server)


def test_a_block_of_very_long_subjects_is_sorted_but_not_stored(bare_server):
    server, padding = start(bare_server), b"\r\n " + b"x" * 900
    with Imap(server.port("imap"), ALICE) as client:
        client.append([b"Subject: %s%s\r\n\r\ntext\r\n" % (subject(uid), padding * 2) for uid in range(1, 201)])

    sort(server, range(1, 201))
    assert stored(server) == b""
