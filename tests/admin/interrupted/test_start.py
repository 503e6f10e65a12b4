"""A start never fails open, whichever of its requests to the store fails or is late. See README.md."""

import contextlib
import select
import shutil
import socket
import uuid

import pytest

from admin.interrupted.faults import HOLDS_BACKGROUND, START, Access, Fault, FaultyServer, Kind, Request
from support import control, totp
from support.backups import ALICE, BOB, back_up, backing_up, key_file, offline
from support.copies import SENDS, queue_mail, validity
from support.damage import RocksRows, Row
from support.logins import log_in
from support.patience import code_of, timed, until

pytestmark = [pytest.mark.embedded("each trial starts from a copy of the data directory"), pytest.mark.divisible]

CAROL = "carol@example.org"
MAIL = "Subject: test\r\n\r\ntext\r\n"
FAULTS = [Kind.REFUSED, Kind.DELAYED, Kind.UNCERTAIN_APPLIED]
of_each_fault = pytest.mark.parametrize("kind", FAULTS, ids=[kind.name.lower() for kind in FAULTS])


@contextlib.contextmanager
def with_mail(folder, settings):
    with FaultyServer(folder, {"store_exists": "no", "auth.failure_delay": "1 ms"} | settings) as server:
        server.settings |= backing_up(server.state)
        server.start().add_domain("example.org")
        server.add_user(ALICE)
        server.deliver(MAIL)
        server.settings["store_exists"] = "yes"
        try:
            yield server
        finally:
            server.kill()


def has_come_to_rest(server):
    return not server.is_running() or control.is_ready(server.data)


def start_with(server, saved, fault, holds_background=True):
    """While no background thread runs, the node knows only what its start has read."""
    server.put_back(saved)
    server.shared[HOLDS_BACKGROUND] = holds_background
    with server.failing(fault, START):
        server.spawn()
        if fault.kind == Kind.DELAYED:
            until(lambda: server.has_failed, 30, 0.002, server.log_text)
            with socket.create_connection((server.address, server.port("lmtp"))) as early:
                assert not select.select([early], [], [], 0.02)[0], f"{fault}: a client is served meanwhile"
        else:
            until(lambda: has_come_to_rest(server), 30, 0.002, server.log_text)
    until(lambda: has_come_to_rest(server), 30, 0.002, server.log_text)
    assert fault.kind == Kind.NONE or server.has_failed, f"{fault}: the start has not made that request"


def faults_of(server, kind):
    """One for each call stack of the undisturbed start, which has just ended."""
    first = {}
    for position, (access, caller) in enumerate(server.requests(), 1):
        if access == Access.ROW_WRITE or (access == Access.ROW_READ and kind != Kind.UNCERTAIN_APPLIED):
            first.setdefault(caller, Fault(kind, Request(caller, 1, position)))
    return list(first.values())


@pytest.fixture(scope="module")
def guarded(tmp_path_factory):
    """A store at the last feature level, with a policy of each kind, that was rolled back to before its last backup."""
    folder = tmp_path_factory.mktemp("start")
    with with_mail(folder, SENDS | {"tests.feature_level": 8, "accounts.quota_messages": 1}) as server:
        server.ctl("quota", "default", "10G", "1000")
        server.add_user(BOB)
        offer = server.do("POST", f"users/{BOB}/totp")
        server.do("PUT", f"users/{BOB}/totp", {"key": offer["key"], "code": totp.code(offer["secret"])})
        server.add_user(CAROL)
        carol = uuid.UUID(server.do("GET", f"users/{CAROL}")["account"])
        queue_mail(server)
        back_up(server)
        before = validity(server)
        server.save(folder / "saved")

        back_up(server.start())
        server.stop()
        shutil.rmtree(server.data)
        shutil.copytree(folder / "saved/data", server.data)
        blocks_backup = (4).to_bytes(5, "big")
        RocksRows(server).put("known_damage", [Row(carol.bytes, blocks_backup, 1, b"\0")])
        shutil.copytree(server.state, folder / "rolled back")
        del server.settings["tests.feature_level"]
        yield server, folder / "rolled back", before


def observe(server, old_validity):
    assert server.is_running(), server.log_text()
    refusals = {user: timed(server.deliver, MAIL, user)[0] for user in (ALICE, CAROL)}
    return {
        "a password without the second factor": log_in(server, BOB),
        "mail within the default quota": code_of(refusals[ALICE]) if refusals[ALICE] else 250,
        "mail that no backup could save": code_of(refusals[CAROL]) if refusals[CAROL] else 250,
        "UIDVALIDITY is renewed": validity(server) > old_validity,
        "the queue": [mail["state"] for mail in control.get(server.data, "/v1/queue/mails")["recipients"]],
    }


SAFE = {
    "a password without the second factor": "wrong",
    "mail within the default quota": 250,
    "mail that no backup could save": 451,
    "UIDVALIDITY is renewed": True,
    "the queue": ["held"],
}


@of_each_fault
def test_a_node_serves_only_with_all_its_safeguards(guarded, kind):
    server, saved, old_validity = guarded
    start_with(server, saved, Fault())
    assert observe(server, old_validity) == SAFE
    faults = faults_of(server, kind)
    assert len(faults) > 3
    for fault in faults:
        start_with(server, saved, fault)
        assert observe(server, old_validity) == SAFE, f"{fault}\n{server.log_text()}"


def retire(server):
    offline(server, "backup", "final")
    return "the store is retired"


def begin_restore(server):
    RocksRows(server).put("restore_mark", [Row(b"\0", b"\0", 1, b"\0")])
    return "into this store is incomplete"


def forget_key(server):
    del server.settings["content.key_file"]
    return "the store has encrypted content"


def empty(server):
    shutil.rmtree(server.data)
    server.settings["store_exists"] = "no"
    server.start().stop()
    server.settings["store_exists"] = "yes"
    return "the store is empty"


@pytest.mark.parametrize("spoil", [retire, begin_restore, forget_key, empty], ids=lambda spoil: spoil.__name__)
def test_a_store_that_must_not_serve_is_refused(tmp_path, spoil):
    with with_mail(tmp_path, {"content.key_file": key_file(tmp_path / "keys")}) as server:
        server.settle().stop()
        reason = spoil(server)
        shutil.copytree(server.state, tmp_path / "saved", ignore=shutil.ignore_patterns("control"))

        def try_start(fault):
            start_with(server, tmp_path / "saved", fault, holds_background=False)
            assert " ready " not in server.log_text() and not server.is_running(), f"{fault}\n{server.log_text()}"
            assert server.process.returncode == 78 and reason in server.log_text(), str(fault)

        try_start(Fault())
        for fault in faults_of(server, Kind.REFUSED) + faults_of(server, Kind.DELAYED):
            try_start(fault)
