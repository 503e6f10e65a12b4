"""A mail or an event that crashes the server costs only itself, and a server that hangs is restarted."""

import base64
import concurrent.futures
import contextlib
import imaplib
import json
import poplib
import re
import signal
import smtplib
import socket
import subprocess

import pytest

from support import control
from support.backups import ALICE, BOB, health, until_health, with_users
from support.patience import until
from support.planted import Planted
from support.receiver import Receiver
from support.server import HOLDFASTD

POISON = "Received: by a.example id {}\r\nSubject: hemlock\r\n\r\nhemlock\r\n"
SOUND = "Subject: tea\r\n\r\ntea\r\n"


def crashes(server):
    return [line for line in server.log_text().splitlines() if "backtrace" in line]


def test_a_mail_is_deferred_after_three_crashes_until_it_is_released(tmp_path):
    fault = Planted(tmp_path)
    with with_users(tmp_path / "server", {}) as server:
        server.stop()
        for attempt, kind in enumerate(["abort", "overflow", "abort"]):
            fault.set(f"{kind} hemlock")
            server.start(prefix=fault.prefix).deliver(SOUND)
            with pytest.raises(smtplib.SMTPServerDisconnected), server.smtp() as client:
                client.sendmail("mallory@example.net", ALICE, POISON.format(attempt))
            assert -server.process.wait(60) == (signal.SIGABRT if kind == "abort" else signal.SIGSEGV)

        server.start(prefix=fault.prefix)
        assert "a mail from <mallory@example.net> is deferred" in health(server)
        for _ in range(4):
            with pytest.raises(smtplib.SMTPDataError, match="451"):
                server.deliver(POISON.format(4), sender="mallory@example.net")
        assert "outages" not in server.ctl_json("health")
        server.deliver(SOUND, sender="mallory@example.net")
        fault.clear()
        server.deliver(POISON.format(5), sender="other@example.net")

        server.ctl("suspects", "release")
        server.deliver(POISON.format(6), sender="mallory@example.net")
        assert server.folders(ALICE)["INBOX"]["messages"] == 6 and "mallory" not in health(server)

        assert len(crashes(server)) == 3 and "hemlock" not in server.log_text()
        assert 'protocol="smtp" step="intake"' in crashes(server)[0]
        offsets = re.findall(r"holdfastd\+(0x\w+)", crashes(server)[0])
        assert "mailbox_append" in subprocess.check_output(["addr2line", "-fpie", HOLDFASTD, *offsets], text=True)


def test_an_upload_is_refused_after_three_crashes_by_any_protocol(tmp_path):
    def append(server, content):
        return server.imap().append("Sent", None, None, content.encode())

    def post(server, content):
        message = {"mailbox": "Sent", "content": base64.b64encode(content.encode()).decode()}
        return control.request(server.data, "POST", f"/v1/users/{ALICE}/messages", message)

    fault = Planted(tmp_path)
    with with_users(tmp_path / "server", {}) as server:
        server.stop()
        fault.set("abort hemlock")
        for attempt, upload in enumerate([post, append, append]):
            with pytest.raises((imaplib.IMAP4.abort, OSError)):
                upload(server.start(prefix=fault.prefix), POISON.format(attempt))
            assert server.process.wait(60) == -signal.SIGABRT

        server.start(prefix=fault.prefix)
        assert f"a message uploaded by <{ALICE}> is refused" in health(server)
        status, [text] = append(server, POISON.format(3))
        assert status == "NO" and b"has crashed the server" in text
        assert post(server, POISON.format(4))[0] == 422
        assert append(server, SOUND)[0] == "OK"

        fault.clear()
        server.ctl("suspects", "release")
        assert append(server, POISON.format(5))[0] == "OK" and "uploaded" not in health(server)


@pytest.mark.embedded("the crash is planted in a read of the content's file")
def test_a_stored_message_gives_an_error_after_three_crashes_by_any_protocol(tmp_path):
    def fetch(server, number=1):
        client = server.imap()
        client.select()
        return client.fetch(str(number), "BODY.PEEK[]")

    def retrieve(server):
        return server.pop3().retr(1)

    fault = Planted(tmp_path)
    with with_users(tmp_path / "server", {"content.compression": "none"}) as server:  # the fault matches plain text
        server.deliver(POISON.format(0) + "hemlock\r\n" * 60000)
        server.deliver(SOUND)
        server.settle().stop()
        for read in (fetch, retrieve, fetch):
            # A read that succeeds in between does not clear it.
            fault.clear()
            assert fetch(server.start(prefix=fault.prefix))[0] == "OK"
            server.stop()
            fault.set("read hemlock")
            with pytest.raises((imaplib.IMAP4.abort, poplib.error_proto, OSError)):
                read(server.start(prefix=fault.prefix))
            assert server.process.wait(60) == -signal.SIGABRT

        server.start(prefix=fault.prefix)
        assert f"a stored message that <{ALICE}> asked for cannot be read" in health(server)
        assert fetch(server)[0] == "NO" and fetch(server, 2)[0] == "OK"
        with pytest.raises(poplib.error_proto, match="-ERR"):
            retrieve(server)

        # The fault stands for one in a parser, and check also reads bytes that it never parses.
        fault.clear()
        done = server.ctl("check", check=False)
        said = done.stdout
        assert done.returncode == 1
        assert "set aside and not checked 1" in said and "content lost" not in said
        assert re.search(r"unreadable +1", said), "the index has parsed it"
        assert b"is set aside" in fetch(server)[1][0]
        assert not re.search("damaged|purge", health(server)) and "content-lost" not in server.log_text()

        server.ctl("suspects", "release")
        assert fetch(server)[0] == "OK" and "a stored message" not in health(server)


def test_an_event_becomes_a_dead_letter_after_three_crashes(tmp_path):
    fault, key = Planted(tmp_path), b"a key that both know"
    settings = {"webhook.hooks": tmp_path / "hooks", "log.format": "json"}
    with contextlib.closing(Receiver(key)) as receiver:
        (tmp_path / "key").write_bytes(key)
        (tmp_path / "hooks").write_text(f"crm {receiver.url}/crm {tmp_path}/key delivered\n")
        with with_users(tmp_path / "server", settings) as server:
            server.stop()
            fault.set(f'abort "{ALICE}","modseq"')
            with contextlib.suppress(OSError):  # the crash may precede the reply
                server.start(prefix=fault.prefix).deliver(SOUND)
            for _ in range(3):
                assert server.process.wait(120) == -signal.SIGABRT
                server.start(wait=False, prefix=fault.prefix)
            server.wait_until_ready()
            until_health(server, "1 dead letter")
            server.deliver(SOUND, to=BOB)
            until(lambda: receiver.of("/crm", BOB))
            assert [json.loads(line)["step"] for line in crashes(server)] == ["event"] * 3

            fault.clear()
            [name] = set(re.findall(r"webhook-crm:[-\w:]+", server.ctl("dead-letter", "list", as_json=True).stdout))
            server.ctl("dead-letter", "redeliver", name)
            assert len(receiver.of("/crm", ALICE)) == 1


def count_pings(manager):
    count = 0
    with contextlib.suppress(BlockingIOError):
        while True:
            count += manager.recv(100, socket.MSG_DONTWAIT) == b"WATCHDOG=1"
    return count


def test_the_watchdog_notices_a_hung_event_loop_but_not_a_hung_store(tmp_path):
    fault = Planted(tmp_path)
    with with_users(tmp_path / "server", {}) as server, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        server.stop()
        manager.bind(f"\0holdfast-{server.base}")
        server.start(prefix=[*fault.prefix, f"NOTIFY_SOCKET=@holdfast-{server.base}", "WATCHDOG_USEC=800000"])

        fault.set("stall hemlock")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            delivery = pool.submit(server.deliver, POISON)
            for _ in range(12):
                until(lambda: count_pings(manager))
            assert not delivery.done()
            fault.clear()
            delivery.result()

        def missed():
            return server.log_text().count("event-loop-hangs")

        fault.set("hang reactor 0")
        before = missed()
        until(lambda: not count_pings(manager) and missed() > before + 8)
        before = missed()
        until(lambda: missed() > before + 4)
        assert not count_pings(manager)
        fault.clear()
        until(lambda: count_pings(manager))
