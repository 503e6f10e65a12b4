"""With auth.default_domain, a login name needs no domain."""

import imaplib

import pytest

from support.scram import Scram
from support.server import PASSWORD, Server


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    settings = {"auth.default_domain": "Example.org", "auth.failure_delay": "0"}
    with Server(tmp_path_factory.mktemp("domain"), settings) as server:
        server.start()
        for domain in ("example.org", "example.net"):
            server.add_domain(domain)
        for user in ("alice@example.org", "alice@example.net", "bob@example.net"):
            server.add_user(user)
        server.deliver(b"Subject: One\r\n\r\nText\r\n")
        yield server


def test_imap_and_pop3_open_the_account_of_the_default_domain(node):
    for name, count in (("alice", 1), ("Alice", 1), ("alice@example.org", 1), ("alice@example.net", 0)):
        with node.imap(name) as client:
            assert int(client.select()[1][0]) == count
        client = node.pop3(name)
        assert client.stat()[0] == count
        client.quit()


@pytest.mark.parametrize("mechanism", ["PLAIN", "LOGIN"])
def test_submission_allows_the_full_address_as_sender(node, mechanism):
    with node.submission(user=None) as client:
        client.ehlo()
        client.user, client.password = "alice", PASSWORD
        client.auth(mechanism, getattr(client, f"auth_{mechanism.lower()}"))
        assert client.sendmail("alice@example.org", ["bob@example.net"], b"From: alice@example.org\r\n\r\nx\r\n") == {}


def test_scram_and_an_authorization_identity(node):
    for mechanism, step in (
        ("SCRAM-SHA-256", Scram("alice", PASSWORD).step),
        ("PLAIN", lambda _: f"alice@example.org\0alice\0{PASSWORD}".encode()),
    ):
        with node.reloaded({"password.offer_scram": "yes"}), node.imap(user=None) as client:
            client.authenticate(mechanism, step)
            assert client.select()[1] == [b"1"]


@pytest.mark.parametrize("response", [f"\0bob\0{PASSWORD}", "\0alice\0wrong", f"alice@example.net\0alice\0{PASSWORD}"])
def test_other_logins_still_fail(node, response):
    with node.imap(user=None) as client, pytest.raises(imaplib.IMAP4.error, match="AUTHENTICATIONFAILED"):
        client.authenticate("PLAIN", lambda _: response.encode())
