"""The limits on wrong passwords, and the minimum length of a new one."""

import http.client
import imaplib
import itertools
import json
import socket

import pytest

from support import control
from support.jmap import basic
from support.logins import WAYS, Client, fresh_user, jmap_status, log_in, logged, login_server
from support.patience import until
from support.scram import Scram
from support.server import PASSWORD


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    settings = {"password.offer_scram": "yes", "auth.failures_per_name": 3, "auth.failures_per_address": 5}
    settings |= {"auth.failure_window": "1 d"}
    with login_server(tmp_path_factory.mktemp("guessing"), settings) as server:
        server.settings["admin.self_service_listen"] = f"127.0.0.1:{server.port('self_service')}"
        server.restart()
        yield server


def self_service(server, user, password):
    connection = http.client.HTTPConnection("127.0.0.1", server.port("self_service"), timeout=60)
    connection.request("GET", f"/v1/users/{user}/vacation", headers={"Authorization": basic(user, password)})
    with connection.getresponse() as response:
        return response.status


def scram(node, user, password):
    exchange = Scram(user, password)
    with Client(node, "imap") as client:
        return client.authenticate("SCRAM-SHA-256", exchange.step(), exchange.step, exchange.step)


def log_in_from(node, source, user, password=PASSWORD):
    class Imap(imaplib.IMAP4):
        def _create_socket(self, timeout):
            return socket.create_connection((self.host, self.port), 60, (source, 0))

    with Imap("127.0.0.1", node.port("imap")) as client:
        try:
            return client.login(user, password)[0]
        except imaplib.IMAP4.error as refusal:
            return str(refusal).partition("[")[2].partition("]")[0]


def test_the_limit_of_a_name_holds_across_connections_and_protocols(node):
    user = fresh_user(node)
    token = control.succeed(node.data, "POST", f"/v1/users/{user}/tokens", {"name": "test"})
    app = control.succeed(node.data, "POST", f"/v1/users/{user}/app-passwords", {"name": "test"})
    with node.imap(user) as session:
        assert scram(node, user.upper(), "one") == "wrong"
        assert [jmap_status(node, basic(user.replace("@", "+a@"), "two")), self_service(node, user, "three")] == [
            401,
            401,
        ]
        assert {log_in(node, user, PASSWORD, protocol, way) for protocol, way in WAYS} == {"temporary"}
        assert [scram(node, user, PASSWORD), scram(node, user, "four")] == ["temporary"] * 2
        assert [jmap_status(node, basic(user)), self_service(node, user, PASSWORD)] == [429, 429]
        assert session.noop()[0] == "OK"
    assert log_in(node, user, json.loads(app)["password"]) == "ok"
    assert jmap_status(node, "Bearer " + json.loads(token)["token"]) == 200
    assert log_in_from(node, "127.0.1.1", user) == "OK"
    assert len([line for line in logged(node, "login-limit-reached") if user in line]) == 1


def test_the_limit_of_an_address_spares_webmail_hosts(node):
    user = fresh_user(node)
    for source, last in (("127.0.1.2", "UNAVAILABLE"), ("127.0.0.1", "OK")):
        assert {log_in_from(node, source, f"name{number}@example.org") for number in range(5)} == {
            "AUTHENTICATIONFAILED"
        }
        assert log_in_from(node, source, user) == last


def test_a_device_with_the_old_password_locks_nobody_out(node):
    user = fresh_user(node)
    assert {log_in_from(node, "127.0.1.3", user, "outdated") for _ in range(8)} == {"AUTHENTICATIONFAILED"}
    assert log_in_from(node, "127.0.1.3", user) == "OK"


def test_attempts_come_back_with_time(node):
    user = fresh_user(node)
    with node.reloaded({"auth.failure_window": "3 s"}):
        guesses = itertools.count()
        until(lambda: log_in(node, user, f"guess{next(guesses)}") == "temporary")
        until(lambda: log_in(node, user) == "ok")


def test_a_new_password_has_eight_characters_but_an_imported_one_need_not(node):
    user = fresh_user(node)
    bodies = [{"password": "ü" * 7}, {"password": "ü" * 8}, {"password_hash": "{PLAIN}old"}]
    assert [control.request(node.data, "PUT", f"/v1/users/{user}/password", body)[0] for body in bodies] == [
        422,
        204,
        204,
    ]
    assert log_in(node, user, "old") == "ok"
