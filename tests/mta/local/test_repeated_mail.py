"""A mail that arrives again is stored once, unless the user has deleted it meanwhile."""

import pytest

from support.ruled import Ruled
from support.sending import message

MAIL = b"Received: from a by b id 4Xy1; Fri, 8 Jan 2027 10:00:00 +0000\r\n" + message(author="ann@example.net")


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    settings = {"outbound.enabled": "yes", "outbound.hold": "yes", "smtp.mx_checks": "no"}
    with Ruled(tmp_path_factory.mktemp("site"), settings) as server:
        yield server.begin()


@pytest.mark.parametrize("way", ["direct", "script", "queue"])
def test_a_mail_is_stored_again_after_its_deletion(site, way):
    [user] = site.users(1)
    folder, to = ("Filed" if way == "script" else "INBOX"), user
    if way == "script":
        source = 'require ["fileinto", "mailbox"]; fileinto :create "Filed";'
        site.ctl("sieve", "put", user, "main", "-", "--activate", text=source)
    elif way == "queue":
        site.ctl("alias", "set", to := f"g.{user}", user, "far@remote.example")

    def send_twice():
        assert [site.send(to, MAIL)[:3] for _ in range(2)] == ["250", "250"]
        return site.settle().counts(user, folder=folder)

    for _ in range(3):
        assert send_twice() == [1]
        with site.imap(user) as client:
            client.select(folder)
            assert client.xatom("MOVE", "1", "Archive")[0] == "OK"
            assert send_twice() == [0]
            client.select("Archive")
            client.store("1", "+FLAGS", r"\Deleted")
            client.expunge()
