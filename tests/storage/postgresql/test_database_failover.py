"""Lost replies, waits for the standby that end early, and promotions."""

import concurrent.futures
import contextlib
import imaplib
import signal
import smtplib
import threading

import pytest

from support import control
from support.jmap import Jmap
from support.nodes import nodes_over
from support.patience import timed, until
from support.postgresql import PATIENT_POSTGRESQL, Pair, connection_to

ALICE = "alice@example.org"
WAITING = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"


def mail(word):
    """The id lets the server recognise a retry."""
    return f"Received: by mx.example.net id {word}; 1 Mar 2024 12:00 +0000\r\nSubject: {word}\r\n\r\n{word}\r\n"


def deliver(server, word):
    """As a mail server does: until it is accepted."""
    until(lambda: timed(server.deliver, mail(word))[0] == {})


def inbox(server):
    """UIDVALIDITY, and the text of each UID."""
    with server.imap() as client:
        kind, said = client.select("INBOX", readonly=True)
        if kind != "OK":
            raise imaplib.IMAP4.error(said)
        uidvalidity = int(client.response("UIDVALIDITY")[1][0])
        parts = [part for part in client.uid("FETCH", "1:*", "(BODY.PEEK[TEXT])")[1] if isinstance(part, tuple)]
        return uidvalidity, {int(head.split()[2]): text.decode().strip() for head, text in parts}


@contextlib.contextmanager
def installation(folder, is_synchronous, mode=None, **settings):
    with (
        Pair(is_synchronous, mode) as pair,
        pair.keyspace() as database,
        nodes_over(folder, pair, database, **PATIENT_POSTGRESQL | settings, health__probe_interval="200 ms") as nodes,
    ):
        yield pair, nodes


@pytest.fixture(scope="module")
def synchronous(tmp_path_factory):
    with installation(tmp_path_factory.mktemp("synchronous"), True) as made:
        yield made


@pytest.fixture(scope="module")
def asynchronous(tmp_path_factory):
    with installation(tmp_path_factory.mktemp("asynchronous"), False) as made:
        yield made


@pytest.mark.full
def test_health_reports_a_standby_until_a_mode_is_chosen(asynchronous):
    def is_reported():
        return "PostgreSQL has a standby" in server.ctl("health", check=False).stdout

    server = asynchronous[1].servers[0]
    mode = server.settings.pop("postgresql.replication")
    server.restart()
    until(is_reported)
    server.settings["postgresql.replication"] = mode
    server.restart().settle()
    assert not is_reported()


def test_a_commit_whose_reply_is_lost_is_resolved_and_not_repeated(synchronous):
    pair, nodes = synchronous
    one, other = nodes.servers
    broken = pair.proxy.broken
    with one.imap() as client:
        pair.proxy.break_writes(1, b"unanswered")
        assert client.append("INBOX", None, None, mail("unanswered").encode())[0] == "OK"
    assert pair.proxy.broken == broken + 1
    assert list(inbox(other)[1].values()).count("unanswered") == 1
    assert one.ctl_json("uncertain", "list")["uncertain"] == []


def test_a_commit_that_arrives_after_its_resolution_has_no_effect(synchronous):
    pair, nodes = synchronous
    one, other = nodes.servers
    gate, broken = threading.Event(), pair.proxy.broken
    pair.proxy.break_writes(1, b"delayed", gate)
    deliver(one, "delayed")
    assert pair.proxy.broken == broken + 1
    before = inbox(other)
    gate.set()
    deliver(other, "afterwards")
    assert list(inbox(one)[1].values()) == [*before[1].values(), "afterwards"]
    assert list(before[1].values()).count("delayed") == 1
    assert one.ctl("check", ALICE).returncode == 0


@pytest.mark.parametrize("ending", ["cancel", pytest.param("terminate", marks=pytest.mark.full)])
def test_a_visible_commit_that_the_standby_lacks_is_neither_acknowledged_nor_shown(synchronous, ending):
    pair, nodes = synchronous
    one, other = nodes.servers
    word = f"unreplicated-{ending}"
    before = inbox(other)
    pair.standby.stop()

    def rows():
        return int(
            pair.primary.sql(
                f"SELECT count(*) FROM holdfast.records WHERE position('{word}' IN value) > 0", nodes.keyspace
            )
        )

    def end_waits():
        pair.primary.sql(f"SELECT pg_{ending}_backend(pid) {WAITING}")

    with other.reloaded({"commit.resolve_budget": "2 s"}), concurrent.futures.ThreadPoolExecutor() as pool:
        sent = pool.submit(timed, other.deliver, mail(word))
        until(lambda: end_waits() or rows())
        looks = [pool.submit(timed, inbox, server) for server in nodes.servers]
        until(lambda: end_waits() or all(job.done() for job in [sent, *looks]), 200)
    assert isinstance(sent.result()[0], smtplib.SMTPException)
    for look in looks:
        assert isinstance(look.result()[0], Exception) or look.result()[0] == before
    until(lambda: end_waits() or "does not confirm writes" in other.ctl("health", check=False).stdout)

    pair.primary.kill()
    pair.standby.start()
    pair.promote()
    pair.standby.follow(pair.primary)
    deliver(one, f"next-{ending}")
    deliver(other, word)
    for server in nodes.servers:
        uidvalidity, texts = inbox(server)
        assert uidvalidity == before[0] and list(texts.values()) == [*before[1].values(), f"next-{ending}", word]
        assert server.is_running() and "commits=kept" in server.log_text()


def test_a_retry_that_spans_a_promotion_does_not_trust_the_commit_that_was_lost(synchronous):
    pair, nodes = synchronous
    one, other = nodes.servers
    # Both know the account, and the other node its latest state, so that its first request is the commit.
    deliver(one, "earliest")
    deliver(other, "earlier")
    stored = "SELECT count(*) FROM holdfast.records WHERE position('spanning' IN value) > 0"
    with one.lmtp() as retry, other.lmtp() as first, concurrent.futures.ThreadPoolExecutor() as pool:
        for client in (retry, first):
            client.ehlo()
            client.mail("sender@example.net")
            assert client.rcpt(ALICE)[0] == 250
        pair.standby.stop()
        pool.submit(timed, first.data, mail("spanning"))

        def is_visible():
            pair.primary.sql(f"SELECT pg_cancel_backend(pid) {WAITING}")
            return int(pair.primary.sql(stored, nodes.keyspace))

        until(is_visible)
        other.kill()
        pair.primary.sql(f"SELECT pg_cancel_backend(pid) {WAITING}")
        answer = pool.submit(timed, retry.data, mail("spanning"))
        # Only the account's serial read or commit holds a lock. The key is read before that.
        locked = f"SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid IN (SELECT pid {WAITING})"
        until(lambda: int(pair.primary.sql(locked)))
        one.process.send_signal(signal.SIGSTOP)
        pair.primary.kill()
        pair.standby.start()
        pair.promote()
        pair.standby.follow(pair.primary)
        one.process.send_signal(signal.SIGCONT)
        code = answer.result()[0][0]
        first.close()
    other.start()
    if code != 250:
        deliver(one, "spanning")
    assert list(inbox(other)[1].values()).count("spanning") == 1


def test_synchronous_mode_refuses_a_database_that_does_not_wait(synchronous):
    pair, nodes = synchronous
    server = nodes.servers[0]
    for name, wrong, right in (("synchronous_standby_names", "", "standby"), ("synchronous_commit", "local", "on")):
        pair.primary.set(name, wrong)
        until(lambda name=name: name in server.ctl("health", check=False).stdout)
        assert isinstance(timed(server.deliver, mail(name))[0], smtplib.SMTPException)
        pair.primary.set(name, right)
        deliver(server, name)


def test_after_an_asynchronous_failover_no_uid_or_state_is_reused(asynchronous):
    pair, nodes = asynchronous
    one, other = nodes.servers
    deliver(one, "replicated")
    pair.wait_for_standby()
    pair.standby.stop()
    deliver(one, "lost")
    old_validity, texts = inbox(other)
    assert texts == {1: "replicated", 2: "lost"}
    with other.imap() as client:
        client.select("INBOX")
        assert client.search(None, "BODY", "lost")[1] == [b"2"]
    state = Jmap(other, ALICE).call("Email/get", ids=[])["state"]

    pair.primary.kill()
    pair.standby.start()
    pair.promote()
    for server in nodes.servers:
        assert server.process.wait(60) == 74 and "may be lost" in server.log_text()
        server.start()
    deliver(one, "newer")
    for server in nodes.servers:
        uidvalidity, texts = inbox(server)
        assert uidvalidity > old_validity and list(texts.values()) == ["replicated", "newer"]
        with server.imap() as client:
            client.select("INBOX")
            assert [client.search(None, "BODY", word)[1] for word in ("newer", "lost")] == [[b"2"], [b""]]
    assert Jmap(other, ALICE).error("Email/changes", sinceState=state)["type"] == "cannotCalculateChanges"


def test_a_node_never_goes_back_to_a_former_primary(asynchronous):
    """It follows the test above. The former primary runs again, and comes first in the connection string."""
    pair, nodes = asynchronous
    one, other = nodes.servers
    pair.standby.start()
    assert pair.standby.sql("SELECT pg_is_in_recovery()") == "f"
    one.restart()
    assert list(inbox(one)[1].values()) == ["replicated", "newer"]
    assert list(inbox(nodes.start())[1].values()) == ["replicated", "newer"]

    pair.primary.kill()
    assert isinstance(timed(other.deliver, mail("astray"))[0], smtplib.SMTPException)
    one.stop()
    one.settings["postgresql.connection"] = connection_to(nodes.keyspace, pair.standby)
    one.start(wait=False)
    until(lambda: "lacks a failover that this node has seen" in one.log_text())
    assert not control.is_ready(one.data)
    one.kill()
    pair.primary.start()
    deliver(other, "astray")
    assert list(inbox(other)[1].values()) == ["replicated", "newer", "astray"]
