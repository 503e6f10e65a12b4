"""The milter client, against OpenDKIM and against a mock for what real milters rarely do."""

import subprocess
import time

import pytest

from support.dkim_counterparts import Dkimpy, Key, environment
from support.milter import NO_REPLY, Milter, packet
from support.patience import until
from support.scanned import SENDER, Scanned, mail
from support.sending import inbox, sending_to, statuses
from support.smtp_peer import Remote

LEADING_SPACE = 1 << 20


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    folder = tmp_path_factory.mktemp("milter")
    with Milter() as first, Milter(folder / "second") as second, Remote() as remote:
        settings = sending_to(remote, **{"milter.servers": f"inet:{first.address}, {second.address}"})
        with Scanned(folder, settings) as server:
            server.first, server.second, server.remote = first, second, remote
            yield server.begin()


@pytest.fixture
def scanned(shared):
    shared.first.reset()
    shared.second.reset()
    return shared


def test_the_session_is_replayed(scanned):
    milter, users, body = scanned.first, [scanned.user(), scanned.user()], "a line\r\n" * 10000
    content = mail("Folded:  one\r\n\ttwo\r\n", body)
    reply = scanned.send(users, content)
    assert milter.commands() == "OCHMRRTLLLNBBE"
    assert milter.sent("C") == [b"localhost\x004\0\x00127.0.0.1\0"]
    assert milter.sent("H") + milter.sent("M") == [b"client.example.net\0", f"<{SENDER}>\0".encode()]
    assert milter.sent("R") == [f"<{user}>\0".encode() for user in users]
    assert milter.sent("L")[1:] == [b"Subject\0Hello\0", b"Folded\0 one\n\ttwo\0"]
    assert b"".join(milter.sent("B")) == body.encode()
    macros = milter.macros()
    assert (macros["j"], macros["i"], macros.get("{auth_authen}")) == ("mail.example.org", reply.split()[-1], None)
    assert scanned.raw(users[0]).endswith(content)


def test_negotiated_options(scanned):
    user, first, second = scanned.user(), scanned.first, scanned.second
    first.protocol = sum(NO_REPLY.values()) - NO_REPLY["B"] | LEADING_SPACE | 1 << 1
    first.answers["B"] = [packet("s")]
    first.at_end(packet("h", "Tight", "value"))
    second.version = 2
    scanned.send(user, f"From: {user}\r\n\r\n".encode() + b"a line\r\n" * 30000, login=user)
    assert first.commands().replace("L", "") == "OCMRTNBE" and f"From\0 {user}\0".encode() in first.sent("L")
    assert (first.macros()["{auth_authen}"], first.macros()["{tls_version}"]) == (user, "TLSv1.3")
    assert "T" not in second.commands() and b"\r\nTight:value\r\n\r\n" in scanned.raw(user)


def test_modifications_reach_the_next_milter_and_the_mailbox(scanned):
    kept, removed, added = scanned.user(), scanned.user(), scanned.user()
    scanned.first.at_end(
        packet("h", "Last", "one\n\nBcc: two"),
        packet("i", 0, "Top", "first"),
        packet("i", 3, "Middle", "third"),
        packet("m", 2, "twice", "changed"),
        packet("m", 1, "Gone", ""),
        packet("m", 1, "New", "appended"),
        packet("b", b"A new\nbo"),
        packet("b", b"dy"),
        packet("-", f"<{removed.upper()}>"),
        packet("+", f"<{added}>"),
        packet("2", "far@example.net", "NOTIFY=NEVER"),
        packet("e", "<other@example.com>"),
    )
    assert scanned.send([kept, removed], mail("Twice: 1\r\nGone: soon\r\nTwice: 2\r\n")).startswith("250")
    expected = (
        f"Top: first\r\nFrom: {SENDER}\r\nMiddle: third\r\nSubject: Hello\r\nTwice: 1\r\ntwice: changed\r\n"
        "Last: one\r\n\tBcc: two\r\nNew: appended\r\n\r\nA new\r\nbody\r\n"
    ).encode()
    for user in kept, added:
        assert scanned.only(user)["Return-Path"] == "<other@example.com>" and scanned.raw(user).endswith(expected)
    until(lambda: "far@example.net" in scanned.remote.recipients())
    assert scanned.counts(removed) == (0, 0)
    assert scanned.second.sent("M") == [b"<other@example.com>\0"] and len(scanned.second.sent("R")) == 3
    assert scanned.second.sent("B") == [b"A new\r\nbody\r\n"]


@pytest.mark.parametrize(
    ("command", "answer", "reply", "count"),
    [
        ("C", packet("r"), "550 5.7.1 Rejected", 0),
        ("H", packet("t"), "451 4.7.1 Deferred", 0),
        ("M", packet("a"), "250", 1),
        ("R", packet("y", "550 5.1.1 100%% unknown"), "550 5.1.1 100% unknown", 0),
        ("T", packet("d"), "250", 0),
        ("L", packet("y", "421 Closing"), "451 4.7.1 Closing", 0),
        ("E", packet("y", "554-5.7.0 One\r\n554 5.7.0 Two\x1b"), "554 5.7.0 One Two", 0),
    ],
    ids=range(7),
)
def test_answers_end_the_dialogue(scanned, command, answer, reply, count):
    user = scanned.user()
    scanned.first.answers[command] = [answer]
    assert scanned.send(user).startswith(reply)
    assert scanned.first.commands()[-1] == command
    assert (scanned.counts(user), bool(scanned.second.received)) == ((count, 0), bool(count))


def test_one_rejected_recipient_is_bounced_and_a_deferred_one_defers_all(scanned):
    author, welcome, closed = scanned.user(), scanned.user(), scanned.user()
    for code, reply in ("t", "451"), ("r", "250"):
        scanned.first.answers["R"] = lambda data, code=code: [packet(code if closed.encode() in data else "c")]
        assert scanned.send([closed, welcome], f"From: {author}\r\n\r\nHi\r\n".encode(), login=author).startswith(reply)
    assert list(statuses(inbox(scanned, author, 1)[0])) == [closed]
    assert (len(inbox(scanned, welcome, 1)), scanned.counts(closed)) == (1, (0, 0))


def test_quarantined_mail_still_meets_the_next_milter(scanned):
    user = scanned.user()
    scanned.first.at_end(packet("q", "Suspicious"))
    assert scanned.send(user).startswith("250")
    scanned.second.answers["E"] = [packet("r")]
    assert scanned.send(user).startswith("550")
    assert [stored["reason"] for stored in scanned.stored(user)] == ["Suspicious"] and scanned.counts(user) == (0, 0)


def test_only_a_milters_own_spam_fields_count(scanned):
    user = scanned.user()
    scanned.send(user, mail("X-Spam-Flag: YES\r\n"))
    assert scanned.only(user)["X-Spam-Flag"] is None and b"X-Spam" not in b"".join(scanned.first.sent("L"))
    status = "Yes, score=7.5 required=5.0 tests=A"
    scanned.first.at_end(packet("h", "X-Spam-Status", status), packet("h", "X-Virus-Status", "Infected (Test)"))
    scanned.send(user)
    assert scanned.only(user, "Junk")["X-Spam-Status"] == status
    script = 'if allof(virustest "5", spamtest "10") { fileinto "Trash"; }'
    scanned.use_script(user, 'require ["virustest", "spamtest", "fileinto"];' + script)
    scanned.send(user)
    assert scanned.only(user, "Trash")


@pytest.mark.parametrize(
    ("command", "answers", "error"),
    [
        ("O", [b"220 smtp.example.org ESMTP\r\n"], "invalid packet length"),
        ("O", [packet("O", 7, 0, 0)], "unsupported protocol version"),
        ("M", [packet("h", "Early", "a")], "unexpected packet"),
        ("E", [packet("h", "Bad\r\nName", "a")], "malformed packet"),
        ("E", [packet("+", "a@example.org>\r\nRCPT TO:<b@example.org")], "malformed packet"),
        ("E", [packet("y", "250 Fine")], "malformed packet"),
        ("E", [packet("b", b"half"), None], "closed the connection"),
        ("E", [packet("h", "A", "a") * 10001], "more than 10000 modifications"),
        ("E", [packet("b", b"a" * 65535)] * 300, "over 16 MiB"),
    ],
    ids=range(9),
)
def test_a_broken_milter_defers(scanned, command, answers, error):
    user, before = scanned.user(), scanned.metric("scan_failures_total")
    scanned.first.answers[command] = answers
    assert scanned.send(user).startswith("451 4.7.1")
    assert error in scanned.findings() and scanned.metric("scan_failures_total") == before + 1
    scanned.first.reset()
    assert scanned.send(user).startswith("250")
    assert scanned.counts(user) == (1, 0) and "filter" not in scanned.findings()


def test_progress_restarts_the_timeout(tmp_path):
    def is_waited_for(seconds):
        def slowly(_):
            for _ in range(12 * seconds):
                time.sleep(0.1)
                yield packet("p")
            yield from (packet("h", "Seen", "yes"), packet("c"))

        folder = tmp_path / str(seconds)
        folder.mkdir()
        with Milter() as milter, Scanned(folder, {"milter.servers": f"{milter.address} timeout={seconds}s"}) as server:
            user, milter.answers["E"] = server.begin().user(), slowly
            return server.send(user).startswith("250") and server.only(user)["Seen"] == "yes"

    # A stall of the machine can use up the short timeout.
    assert is_waited_for(1) or is_waited_for(15)


def test_a_milter_that_times_out_changes_nothing(tmp_path):
    with Milter() as milter:
        with Scanned(tmp_path, {"milter.servers": f"{milter.address} timeout=500ms on_failure=accept"}) as server:
            user = server.begin().user()
            milter.answers["E"] = [packet("h", "Seen", "yes"), packet("b", b"half")]
            # It may time out at an earlier step.
            until(lambda: server.send(user).startswith("250") and milter.sent("E"))
            assert server.raw(user).endswith(mail()) and "timed out" in server.alarms()[0]


def test_opendkim_signs_what_users_send(tmp_path):
    key = Key()
    (tmp_path / "dkim.pem").write_bytes(key.pem)
    settings = {"Mode": "s", "Domain": "example.org", "Selector": "s", "KeyFile": tmp_path / "dkim.pem"}
    settings |= {"RequireSafeKeys": "no", "Canonicalization": "simple/simple", "Socket": f"local:{tmp_path}/dkim"}
    (tmp_path / "opendkim.conf").write_text("".join(f"{name} {value}\n" for name, value in settings.items()))
    with subprocess.Popen(["opendkim", "-f", "-x", tmp_path / "opendkim.conf"], env=environment()) as opendkim:
        try:
            until((tmp_path / "dkim").exists)
            with Scanned(tmp_path, {"milter.servers": f"unix:{tmp_path}/dkim clients=trusted"}) as server:
                user = server.begin().user()
                content = f"From: {user}\r\nSubject:  folded\r\n\tline \r\n\r\n".encode() + b"a line \r\n" * 20000
                server.send(user, content, login=user)
                with Dkimpy() as dkimpy:
                    assert dkimpy.verifies(server.raw(user), {"s._domainkey.example.org": key.record})
                with server.reloaded({"mailauth.local_sender": "accept"}):
                    assert server.send(user, content).startswith("250 ")
                assert b"DKIM-Signature" not in server.raw(user) and server.alarms() == []
        finally:
            opendkim.kill()
