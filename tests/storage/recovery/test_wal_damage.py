"""Damage to RocksDB's write-ahead log (WAL): a torn tail recovers, and anything else requires a salvage."""

import json
import subprocess

import pytest

from support.server import HOLDFASTD
from support.vault import fetch_all

pytestmark = pytest.mark.embedded("it damages RocksDB's log")

ALICE = "alice@example.org"
MAILS = 40
BLOCK = 32768


def deliver_all(server):
    with server.lmtp() as client:
        for number in range(MAILS):
            client.sendmail("sender@example.net", [ALICE], f"Subject: n{number}\r\n\r\n" + "a line\r\n" * 200)
    return inbox(server)


def inbox(server):
    with server.imap() as client:
        return fetch_all(client), server.folders(ALICE)["INBOX"]["uidvalidity"]


def wal_of(server):
    (path,) = (server.data / "rows").glob("*.log")
    return path, bytearray(path.read_bytes())


def write_offsets(log):
    """Where each write begins."""
    offsets, at = [], 0
    while at < len(log):
        if BLOCK - at % BLOCK < 7:
            at += BLOCK - at % BLOCK
            continue
        if log[at + 6] in (1, 2):
            offsets.append(at)
        at += 7 + int.from_bytes(log[at + 4 : at + 6], "little")
    return offsets


def refusal(server):
    command = [HOLDFASTD, "--config", server.config, "--data", server.data]
    done = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)
    assert done.returncode == 78, done.stderr
    return done.stderr


def salvage(server, check=True):
    return server.ctl("--config", server.config, "salvage", server.data, as_json=True, check=check)


def flip_payload(log):
    log[log.index(b"Subject: n9")] ^= 1


def flip_length_near_the_end(log):
    log[write_offsets(log)[-2] + 5] ^= 0x80


def zero_header_near_the_end(log):
    at = write_offsets(log)[-2]
    log[at : at + 7] = bytes(7)


def flip_last_write(log):
    log[-1] ^= 4


def test_a_clean_stop_leaves_nothing_in_the_wal(server):
    before = deliver_all(server)
    server.stop()
    assert wal_of(server)[1] == b""
    assert inbox(server.start()) == before


@pytest.mark.parametrize("damage", [flip_payload, flip_length_near_the_end, zero_header_near_the_end, flip_last_write])
def test_corruption_is_refused_until_it_is_salvaged(server, damage):
    mails, uidvalidity = deliver_all(server)
    server.kill()
    path, log = wal_of(server)
    damage(log)
    path.write_bytes(log)
    for _ in range(2):
        assert f"holdfastctl salvage {server.data}`" in refusal(server)
    assert wal_of(server) == (path, log)

    result = json.loads(salvage(server).stdout)
    assert result["discarded_bytes"] > 0 and result["accounts_renewed"] == 2
    assert (server.data / result["saved_logs"] / path.name).read_bytes() == log
    kept, renewed = inbox(server.start())
    assert renewed > uidvalidity
    assert kept == {uid: mails[uid] for uid in range(1, len(kept) + 1)}
    assert len(kept) == 9 if damage is flip_payload else len(kept) >= MAILS - 2
    server.deliver("Subject: after\r\n\r\n")
    assert len(inbox(server)[0]) == len(kept) + 1


@pytest.mark.parametrize("filler", [b"", bytes(4096), b"garbage" * 100], ids=["cut", "zeros", "garbage"])
def test_a_torn_tail_recovers_by_itself(server, filler):
    before = deliver_all(server)
    server.deliver("Subject: torn\r\n\r\n" + "a line\r\n" * 200)
    server.kill()
    path, log = wal_of(server)
    path.write_bytes(log[: log.index(b"Subject: torn")] + filler)
    assert "is not corrupt" in salvage(server, check=False).stderr
    assert inbox(server.start()) == before


def test_an_unfinished_salvage_does_not_serve(server):
    _, uidvalidity = deliver_all(server)
    assert "another holdfastd is running" in salvage(server, check=False).stderr
    server.kill()
    path, log = wal_of(server)
    flip_payload(log)
    path.write_bytes(log)
    # The salvage fails after it has cut the log, when it opens the ledger.
    ledger = server.data / "ledger"
    ledger.rename(server.folder / "ledger")
    ledger.mkdir()
    assert salvage(server, check=False).returncode != 0
    ledger.rmdir()
    (server.folder / "ledger").rename(ledger)
    assert "did not finish" in refusal(server)
    salvage(server)
    kept, renewed = inbox(server.start())
    assert len(kept) == 9 and renewed > uidvalidity


def test_salvage_creates_no_directory(bare_server):
    bare_server.write_configuration()
    assert "is not a data directory" in salvage(bare_server, check=False).stderr
    assert not bare_server.data.exists()
