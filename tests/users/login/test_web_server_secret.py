"""Another program on a web server's machine cannot name a client's address."""

import imaplib

import pytest

from support.jmap import basic, fetch
from support.logins import fresh_user, logged, login_server
from support.server import PASSWORD

SECRET, CLAIMED = "a-secret-of-the-web-server", "127.0.7.7"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("secret")
    (folder / "secret").write_text(f"{SECRET}\n")
    settings = {"net.web_servers": "127.0.0.1", "net.web_server_secret_file": folder / "secret"}
    with login_server(folder, settings) as server:
        yield server


@pytest.mark.parametrize("given", [None, "", SECRET[:-1], SECRET[:-1] + "x", SECRET])
def test_an_address_is_believed_only_with_the_secret(node, given):
    user, peer = fresh_user(node), CLAIMED if given == SECRET else "127.0.0.1"
    headers = {"Authorization": basic(user, "wrong"), "X-Forwarded-For": CLAIMED}
    headers |= {} if given is None else {"Holdfast-Secret": given}
    assert fetch(node, "GET", "/jmap/session", headers=headers).status == 401
    assert f"peer={peer}" in logged(node, "login-failed")[-1]

    with imaplib.IMAP4("127.0.0.1", node.port("imap")) as client:
        secret = "" if given is None else f' "x-holdfast-secret" "{given}"'
        client.xatom("ID", f'("x-originating-ip" "{CLAIMED}"{secret})')
        client.login(user, PASSWORD)
    assert f"peer={peer}" in logged(node, "signed-in")[-1]
    assert SECRET not in node.log_text()
