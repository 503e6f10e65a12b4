"""Moves from each kind of server while devices run and mail arrives."""

import pytest

from support import old_servers
from support.moving import await_phase, devices_running, fill, start_move
from support.nodes import nodes_over
from support.server import Server

USER = "carol@example.org"
PHASES = ("copying", "holding", "last-pass", "switching")


def prepare(old, new):
    old.add_user(USER)
    fill(old.imap(USER), "INBOX", 20)
    fill(old.imap(USER), old.box("Work/2024"), 100)
    new.add_user(USER)
    new.ctl("move", "mark", USER)


def move(server, crashes):
    """A restarted server resumes the move, so one move meets every crash."""
    if crashes:
        start_move(server, USER)
        for phase in PHASES:
            await_phase(server, USER, phase)
            server.kill()
            server.check_log()
            server.log.unlink()
            server.start()
    server.ctl("move", USER, seconds=180)


@pytest.mark.full
@pytest.mark.parametrize("crashes", [False, True], ids=["calm", "crashes"])
@pytest.mark.parametrize(
    ("kind", "options"),
    [(old_servers.Dovecot, {"separator": "/"}), (old_servers.Dovecot, {"separator": "."}), (old_servers.Cyrus, {})],
    ids=["dovecot-slash", "dovecot-dot", "cyrus"],
)
def test_to_a_single_server(kind, options, crashes, tmp_path):
    with old_servers.running(kind, **options) as old, Server(tmp_path, old.settings()) as new:
        new.start()
        new.add_domain("example.org")
        prepare(old, new)
        with devices_running(tmp_path, [new], USER, old.box("Work/2024"), may_duplicate=crashes):
            move(new, crashes)


@pytest.mark.parametrize("crashes", [False, pytest.param(True, marks=pytest.mark.full)], ids=["calm", "crashes"])
def test_from_a_single_server_to_a_cluster(postgresql, crashes, tmp_path):
    with (
        old_servers.running(old_servers.Holdfast) as old,
        postgresql.keyspace() as database,
        nodes_over(tmp_path, postgresql, database, count=1, **old.settings()) as nodes,
    ):
        # The second node runs no task, so it learns of the switch only from the store.
        nodes.start(**old.settings(), tasks__at_once=0)
        prepare(old, nodes.servers[0])
        with devices_running(tmp_path, nodes.servers, USER, old.box("Work/2024"), may_duplicate=crashes):
            move(nodes.servers[0], crashes)
