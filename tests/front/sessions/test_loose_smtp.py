"""Devices and scripts that do not follow RFC 5321 to the letter."""

import base64

import pytest

from support.raw import Raw
from support.sending import inbox

BODY = "Subject: Disk\r\n\r\nfailed\r\n.\r\n"


def log_in(server):
    client = Raw(server.port("submission"))
    prompts = client.say_all("HELO app", "AUTH LOGIN", base64.b64encode(b"alice@example.org").decode())[1:]
    assert [base64.b64decode(prompt[4:]) for prompt in prompts] == [b"Username:", b"Password:"]
    assert client.say(base64.b64encode(b"holdfast").decode())[:3] == "235"
    return client


@pytest.mark.parametrize(
    "lines",
    [
        "HELO raid.example.org\r\nMAIL FROM:raid@example.net\r\nRCPT TO:{}\r\n",
        "MAIL FROM:<raid@example.net>\r\nRCPT TO:<{}>\r\n",
        "helo Ann's (new) printer\nmail from : raid@example.net size=30\nrcpt to: {}\n",
        'EHLO x\r\n MAIL\tFROM:"RAID 1" <raid@example.net>SIZE=30 \r\nRCPT TO:Admin < {} >\r\n',
    ],
)
def test_commands_that_cannot_be_misread_are_accepted(shared_server, mailbox, lines):
    with Raw(shared_server.port("smtp")) as client:
        client.send(lines.format(mailbox.address))
        assert {client.reply()[:3] for _ in lines.splitlines()} == {"250"}
        assert client.say("DATA")[:3] == "354"
        client.send(BODY)
        assert client.reply()[:3] == "250"
    [mail] = inbox(shared_server, mailbox.address)
    assert mail["Return-Path"] == "<raid@example.net>" and "(new)" not in mail["Received"]


def test_two_addresses_in_one_command_are_not_guessed_at(shared_server, mailbox):
    with Raw(shared_server.port("smtp")) as client:
        client.say("MAIL FROM:<>")
        for both in ("{} bob@example.org", "{},bob@example.org", "<{}>,<bob@example.org>"):
            assert client.say("RCPT TO:" + both.format(mailbox.address))[0] == "5", both


def test_a_users_bare_line_ends_are_repaired_and_end_nothing(shared_server, mailbox):
    with log_in(shared_server) as client:
        client.say_all("MAIL FROM:<alice@example.org>", f"RCPT TO:<{mailbox.address}>", "DATA")
        client.send("Subject: Job\n\none\n..two\r\r\nthree\rfour\n.\nQUIT\n.\r\nlast\r\n.\r\n")
        assert client.reply()[:3] == client.say("NOOP")[:3] == "250"
    assert mailbox.only().endswith(b"Subject: Job\r\n\r\none\r\n.two\r\nthree four\r\n.\r\nQUIT\r\n.\r\nlast\r\n")


@pytest.mark.parametrize(
    ("setting", "user", "stranger"), [("reject", "554", "554"), ("trusted", "250", "554"), ("accept", "250", "250")]
)
def test_the_setting_decides_whose_bare_lf_is_accepted(server, setting, user, stranger):
    server.settings["smtp.bare_lf"] = setting
    server.reload()
    for client, sender, code in [
        (log_in(server), "alice@example.org", user),
        (Raw(server.port("smtp")), "x@example.net", stranger),
    ]:
        with client:
            client.say_all(f"MAIL FROM:<{sender}>", "RCPT TO:<bob@example.org>", "DATA")
            assert client.say("Subject: Job\r\n\r\none\ntwo\r\n.")[:3] == code
