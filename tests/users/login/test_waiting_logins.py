"""A login that waits for its hash gets one only if it still needs it."""

import base64
import contextlib
import socket
import time

import pytest

from support.jmap import basic
from support.logins import DIALECTS, PROTOCOLS, Client, fresh_user, log_in, login_server
from support.patience import until
from support.server import PASSWORD

HASHES = "password_checks_total"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with login_server(tmp_path_factory.mktemp("waiting"), {"lanes.auth": 1}) as server:
        yield server


def slow_user(node, rounds):
    with node.reloaded({"password.memory": "16 MiB", "password.rounds": rounds}):
        return fresh_user(node)


def send_login(client, user):
    plain = base64.b64encode(f"\0{user}\0{PASSWORD}".encode()).decode()
    argument = f'"{plain}"' if client.protocol == "managesieve" else plain
    client.send(f"{DIALECTS[client.protocol][0].format('PLAIN')} {argument}\r\n")


def test_the_connections_of_a_user_share_one_hash(node):
    user = slow_user(node, 20)
    before = node.metric(HASHES)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Client(node, "imap")) for _ in range(10)]
        for client in clients:
            send_login(client, user)
        assert [client.result(client.line()) for client in clients] == ["ok"] * 10
    assert node.metric(HASHES) == before + 1


def test_a_script_that_closes_its_sending_side_is_logged_in(node):
    with Client(node, "imap") as client:
        send_login(client, fresh_user(node))
        client.socket.shutdown(socket.SHUT_WR)
        assert client.result(client.line()) == "ok"


def test_scripts_that_close_after_their_last_command_are_logged_in_side_by_side(node):
    users = [fresh_user(node) for _ in range(4)]
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Client(node, "imap")) for _ in users]
        for client, user in zip(clients, users, strict=True):
            client.send(f"a LOGIN {user} {PASSWORD}\r\nb LOGOUT\r\n")
            client.socket.shutdown(socket.SHUT_WR)
        assert [client.line().split()[1] for client in clients] == ["OK"] * 4


@pytest.mark.full
def test_no_password_is_hashed_for_a_client_that_has_given_up(node):
    # Their hashes hold the lane for as long as it took to make them.
    slow, began = [], node.cpu_seconds()
    while node.cpu_seconds() < began + 4:
        slow.append(slow_user(node, 200))
    leavers, patient = [fresh_user(node) for _ in range(6)], fresh_user(node)
    before = node.metric(HASHES)
    with contextlib.ExitStack() as stack:
        for user in slow:
            send_login(stack.enter_context(Client(node, "imap")), user)
        until(lambda: node.metric(HASHES) > before)
        with contextlib.ExitStack() as leaving:
            for protocol in PROTOCOLS:
                send_login(leaving.enter_context(Client(node, protocol)), leavers.pop())
            for port in ("jmap", "jmap_tls"):
                web = socket.create_connection(("127.0.0.1", node.port(port)))
                web = leaving.enter_context(node.tls_context().wrap_socket(web) if port == "jmap_tls" else web)
                head = f"GET /jmap/session HTTP/1.1\r\nHost: localhost\r\nAuthorization: {basic(leavers.pop())}\r\n\r\n"
                web.sendall(head.encode())
            time.sleep(0.5)
        assert log_in(node, patient) == "ok"
    assert node.metric(HASHES) == before + len(slow) + 1
