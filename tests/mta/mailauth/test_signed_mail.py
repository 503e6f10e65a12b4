"""Submitted mail leaves with signatures that dkimpy and OpenDKIM verify."""

import re

import pytest

from support.dkim_counterparts import opendkim_verifies
from support.name_server import NameServer
from support.patience import until
from support.server import Server
from support.smtp_peer import Peer

HEADER = b"From: Alice\r\n\t<alice@example.org> \r\nTo: bob@far.test\r\nBcc: eve@far.test\r\nSubject:  a \t b\r\n"


@pytest.fixture
def sending(tmp_path):
    """A server, and a function that submits a message as Alice and returns what the relay received."""

    def submit(content):
        with server.submission() as client:
            client.sendmail("alice@example.org", ["bob@far.test"], content)
        until(lambda: relay.mails)
        return relay.mails.pop(0)[1]

    with NameServer() as names, Peer(extensions=["8BITMIME"]) as relay:
        settings = {"outbound.enabled": "yes", "outbound.relay": f"127.0.0.1:{relay.port}"}
        settings["dkim.key_for_new_domains"] = "no"  # the tests choose the keys
        with Server(tmp_path, {**names.settings(), **settings}) as server:
            server.start()
            server.add_domain("example.org")
            server.add_user("alice@example.org")
            yield server, submit


def generate(server, *options):
    key = server.ctl_json("dkim", "generate", "example.org", *options)
    return {key["record_name"]: key["record_value"]}


@pytest.mark.parametrize("algorithm", ["rsa", "ed25519"])
def test_untidy_mail_verifies_after_transfer(sending, dkimpy, tmp_path, algorithm):
    server, submit = sending
    published = generate(server, "--algorithm", algorithm)
    for body in [b"", b"\r\n", b"\r\n.a \t\r\n \r\n\r\n", b"\r\n\xc3\xa9 unfinished"]:
        received = submit(HEADER + body)
        assert dkimpy.verifies(received, published), received
        assert opendkim_verifies(tmp_path, received, published), received


def test_the_active_keys_sign(sending, dkimpy):
    def selectors():
        received = submit(HEADER + b"\r\nText\r\n")
        found = re.findall(rb"d=example.org; s=(\w+);", received)
        assert all(dkimpy.verifies(received, published, index) for index in range(len(found)))
        return found

    server, submit = sending
    assert selectors() == []
    published = generate(server, "--selector", "a")
    published |= generate(server, "--selector", "b")
    published |= generate(server, "--selector", "c", "--algorithm", "ed25519")
    assert selectors() == [b"a"]
    server.ctl("dkim", "activate", "example.org", "b", "--force")
    server.ctl("dkim", "activate", "example.org", "c", "--force")
    assert selectors() == [b"b", b"c"]
