"""Mail programs try the second address of a name only if the first refuses the connection."""

import imaplib
import smtplib
import socket

import pytest

from storage.postgresql.test_second_node import ALICE, initialised
from support.name_server import NameServer
from support.patience import until
from support.postgresql import PostgreSQL, connection_to

FOR_LOGINS = ("imap", "imap_tls", "submission", "submission_tls", "managesieve", "jmap_tls")


def listening(node):
    def accepts(name):
        with socket.socket() as client:
            return client.connect_ex(("127.0.0.1", node.port(name))) == 0

    return [name for name in FOR_LOGINS if accepts(name)]


@pytest.mark.parametrize(("cut", "mend"), [("kill", "start"), pytest.param("pause", "resume", marks=pytest.mark.full)])
def test_a_node_without_its_database_refuses_mail_programs_but_not_mail_servers(tmp_path, cut, mend):
    with PostgreSQL() as database, database.keyspace() as name, NameServer() as names:
        with initialised(tmp_path, names, connection_to(name, database), 1) as node:
            node.settings |= {"postgresql.request_timeout": "5 s", "postgresql.connect_timeout": "3 s"}
            node.start().add_user(ALICE)
            getattr(database, cut)()
            until(lambda: not listening(node))
            with smtplib.SMTP("127.0.0.1", node.port("smtp"), "mail.example.net") as client:
                client.ehlo()
                codes = [client.mail("")[0], client.rcpt(ALICE)[0]]
                assert 451 in codes
            getattr(database, mend)()
            until(lambda: listening(node) == list(FOR_LOGINS))
            with imaplib.IMAP4("127.0.0.1", node.port("imap")) as client:
                assert client.noop()[0] == "OK"
