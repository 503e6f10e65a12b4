"""A revocation stops a download that is under way."""

import base64
import contextlib
import os
import socket

import pytest

from support.jmap import Jmap, basic
from support.sending import message
from support.server import PASSWORD

MEGABYTE = 1 << 20


def fill(server, user, megabytes):
    with server.imap(user) as client:
        body = base64.encodebytes(os.urandom(megabytes * MEGABYTE * 3 // 4)).decode().replace("\n", "\r\n")
        content = message(body=body)
        client.append("INBOX", None, None, content if isinstance(content, bytes) else content.encode())


@contextlib.contextmanager
def download(server, protocol, request):
    """A client that has read the first 50 kB. It yields a function that reads and counts the rest."""

    def rest(limit=None):
        count = 0
        with contextlib.suppress(ConnectionError):
            while (limit is None or count < limit) and (piece := client.recv(1 << 16)):
                count += len(piece)
        return count

    with socket.socket() as client:
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8192)
        client.settimeout(60)
        client.connect(("127.0.0.1", server.port(protocol)))
        client.sendall(request.encode())
        assert rest(50_000) >= 50_000
        yield rest


@pytest.mark.parametrize(
    "command",
    ["lockdown", *(pytest.param(one, marks=pytest.mark.full) for one in ("disable", "leave", "remove", "password"))],
)
def test_nothing_more_is_sent_after_a_revocation(office, command):
    [user] = office.users(1)
    fill(office, user, 8)
    with (
        download(office, "imap", f"a LOGIN {user} {PASSWORD}\r\nb EXAMINE INBOX\r\nc FETCH 1 BODY.PEEK[]\r\n") as imap,
        download(office, "pop3", f"USER {user}\r\nPASS {PASSWORD}\r\nRETR 1\r\nQUIT\r\n") as pop3,
    ):
        office.ctl("user", command, user, text="another password\n")
        assert imap() < 50_000 and pop3() < 50_000


def test_disconnecting_a_session_empties_the_kernels_buffer(office):
    [user] = office.users(1)
    fill(office, user, 1)
    with download(office, "imap", f"a LOGIN {user} {PASSWORD}\r\nb EXAMINE INBOX\r\nc FETCH 1 BODY.PEEK[]\r\n") as rest:
        for one in office.api("GET", f"/v1/sessions?address={user}")["sessions"]:
            office.ctl("session", "disconnect", str(one["session"]), check=False)
        assert rest() < MEGABYTE / 2


@pytest.mark.full
def test_a_jmap_download_stops(office):
    [user] = office.users(1)
    fill(office, user, 24)
    client = Jmap(office, user)
    [email] = client.call("Email/get", ids=client.call("Email/query")["ids"], properties=["blobId"])["list"]
    path = f"/jmap/download/{client.account}/{email['blobId']}/mail"
    request = f"GET {path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: {basic(user)}\r\nConnection: close\r\n\r\n"
    with download(office, "jmap", request) as rest:
        office.ctl("user", "lockdown", user)
        assert rest() < 12 * MEGABYTE
