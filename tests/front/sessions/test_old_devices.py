"""A scanner can reach a new server, or else the log says why it cannot."""

import re
import smtplib
import socket
import ssl

import pytest

from support import empty_dns
from support.new_server import NewServer
from support.patience import until

ONLY_RSA = "ECDHE-RSA-AES128-GCM-SHA256"


def start_tls(server, source):
    context = ssl._create_unverified_context()
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers(ONLY_RSA)
    client = smtplib.SMTP("127.0.0.1", server.port("submission"), "scanner", source_address=(source, 0))
    client.starttls(context=context)
    return client.quit()[0]


def reasons(server, source):
    return re.findall(rf"tls-handshake-failed .*peer={re.escape(source)} .*reason=(.*)", server.log_text())


@pytest.mark.full
def test_a_new_server_has_a_key_for_a_device_that_knows_only_rsa(tmp_path):
    with NewServer(tmp_path, empty_dns) as server:
        server.init()
        assert start_tls(server.start(), "127.0.0.44") == 221


@pytest.mark.settings({"net.handshake_timeout": "2 s"})
def test_a_failed_handshake_is_logged_once_for_each_device(server):
    def connect(source):
        return socket.create_connection(("127.0.0.1", server.port("imap_tls")), 30, (source, 0))

    connect("127.0.0.43").close()
    for _ in range(5):
        with pytest.raises(ssl.SSLError):
            start_tls(server, "127.0.0.44")
    with connect("127.0.0.45") as plain, connect("127.0.0.46"):
        plain.sendall(b"a LOGIN alice secret\r\n")
        until(lambda: reasons(server, "127.0.0.46"))

    assert reasons(server, "127.0.0.43") == []
    assert reasons(server, "127.0.0.44") == ['"no shared cipher"']
    assert reasons(server, "127.0.0.45") == ['"wrong version number"']
    assert "timed out" in reasons(server, "127.0.0.46")[0]
