"""LMTP on a Unix socket."""

import grp
import pathlib
import pwd
import smtplib
import socket
import stat
import tempfile

import pytest

from support.patience import until
from support.postfix import Postfix
from support.server import Server

MESSAGE = b"Subject: Over the socket\r\n\r\nHello\r\n"


@pytest.fixture
def folder():
    """Has a short path, and other users may enter it."""
    with tempfile.TemporaryDirectory(prefix="lmtp") as name:
        pathlib.Path(name).chmod(0o755)
        yield pathlib.Path(name)


def start_with_alice(server):
    server.start()
    server.add_domain("example.org")
    server.add_user("alice@example.org")


def deliver(path):
    with smtplib.LMTP(str(path)) as client:
        client.sendmail("sender@example.net", ["alice@example.org"], MESSAGE)


def inbox(server):
    with server.imap() as client:
        count = int(client.select()[1][0])
        return [client.fetch(str(number), "BODY[]")[1][0][1] for number in range(1, count + 1)]


def test_mail_arrives_and_a_stale_socket_is_replaced(folder):
    path = folder / "lmtp"
    with Server(folder) as server:
        server.settings = {"lmtp.listen": f"unix:{path}, 127.0.0.1:{server.port('lmtp')}"}
        start_with_alice(server)
        assert stat.S_IMODE(path.stat().st_mode) == 0o660
        deliver(path)
        server.kill()
        assert path.is_socket()
        server.start()
        deliver(path)
        server.deliver(MESSAGE)
        messages = inbox(server)
        assert [message.endswith(MESSAGE) for message in messages] == [True] * 3
        assert [b" ([" in message for message in messages] == [False, False, True]
        server.stop()
        assert not path.exists()


@pytest.mark.ci
def test_the_owner_group_and_mode_hold_in_the_data_directory(folder):
    path = folder / "data/lmtp"
    settings = {"user": "nobody", "lmtp.listen": path, "lmtp.socket_group": "mail", "lmtp.socket_mode": "620"}
    with Server(folder, settings) as server:
        server.start()
        found = path.stat()
        expected = (pwd.getpwnam("nobody").pw_uid, grp.getgrnam("mail").gr_gid, 0o620)
        assert (found.st_uid, found.st_gid, stat.S_IMODE(found.st_mode)) == expected


def test_the_socket_of_another_program_is_left_alone(folder):
    path = folder / "lmtp"
    with socket.socket(socket.AF_UNIX) as other, Server(folder, {"lmtp.listen": path}) as server:
        other.bind(str(path))
        other.listen()
        inode = path.stat().st_ino
        assert server.start(wait=False).process.wait(30) != 0
        assert f"cannot listen on {path}: Address already in use" in server.log_text()
        assert path.stat().st_ino == inode


@pytest.mark.full
def test_postfix_delivers_through_the_socket(folder):
    path = folder / "lmtp"
    with Server(folder, {"lmtp.listen": path, "lmtp.socket_group": "daemon"}) as server:
        start_with_alice(server)
        with Postfix({}, transport_maps=f"inline:{{ example.org=lmtp:unix:{path} }}") as postfix:
            with smtplib.SMTP("127.0.0.1", postfix.port, timeout=30) as client:
                client.sendmail("sender@example.net", ["alice@example.org"], MESSAGE)
            until(lambda: "status=" in postfix.log_text(), 30)
            assert "status=sent" in postfix.log_text()
        [message] = inbox(server)
        assert b"Subject: Over the socket" in message
