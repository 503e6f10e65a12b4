"""A false end of data makes no second message, here or at the next server, although bare line ends are accepted."""

import re

import pytest

from support.patience import until
from support.raw import Raw
from support.sending import inbox, sending_to
from support.server import Server
from support.smtp_peer import Remote, Session

FALSE_ENDS = ["\n.\n", "\r.\r", "\n.\r\n", "\r\n.\n", "\r.\r\n", "\r\n.\r", "\r.\n", "\n.\r", "\r\n.\r\r\n"]
SECOND = "MAIL FROM:<boss@example.org>\r\nRCPT TO:<alice@example.org>\r\nDATA\r\nSubject: Second\r\n\r\nPay\r\n"


def read_raw(session, _command):
    """The message as it is on the wire."""
    return b"".join(iter(session.rfile.readline, b".\r\n"))


@pytest.mark.parametrize("protocol", ["smtp", "lmtp"])
def test_a_false_end_of_data_ends_nothing(tmp_path, monkeypatch, protocol):
    monkeypatch.setattr(Session, "read_data", read_raw)
    settings = {"smtp.bare_lf": "accept"}
    with Remote() as remote, Server(tmp_path, sending_to(remote, **settings)) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        server.ctl("alias", "set", "team@example.org", "alice@example.org", "ann@far.example")
        with Raw(server.port(protocol)) as client:
            client.say("LHLO client.example" if protocol == "lmtp" else "EHLO client.example")
            for end in FALSE_ENDS:
                assert client.say_all("MAIL FROM:<>", "RCPT TO:<team@example.org>", "DATA")[-1][:3] == "354"
                client.send(f"From: a@example.net\r\nSubject: First\r\n\r\nText{end}{SECOND}.\r\n")
                assert client.reply()[:3] == "250"
            assert client.say("QUIT")[:3] == "221"
        until(lambda: len(remote.mails) >= len(FALSE_ENDS))
        assert [mail["Subject"] for mail in inbox(server, count=len(FALSE_ENDS))] == ["First"] * len(FALSE_ENDS)
    assert len(remote.mails) == len(FALSE_ENDS)
    for mail in remote.mails:
        assert mail.content.endswith(SECOND.encode())
        # Whatever the next server takes for a line end, it finds no line that is a lone dot.
        assert not re.search(rb"\r(?!\n)|(?<!\r)\n|\n\.\r", mail.content)
