"""A store that is missing must not pass for a new one, which would bounce all mail."""

import subprocess

import pytest

from support.backups import ALICE, assert_sound, back_up, backing_up, health, offline, with_users
from support.name_server import NameServer
from support.new_server import NewServer
from support.nodes import Nodes
from support.postgresql import PATIENT_POSTGRESQL, SECRET, PostgreSQL, connection_to
from support.server import HOLDFASTCTL, Server


def reply_to(server, address):
    with server.smtp() as client:
        client.ehlo("client.example.net")
        client.mail("sender@example.net")
        return client.rcpt(address)[0]


def restore(node, backup):
    command = [*node.environment(), f"HOLDFAST__BACKUP__DIRECTORY={backup}", HOLDFASTCTL, "--config", node.config]
    return subprocess.run([*command, "restore"], capture_output=True, text=True, timeout=240, check=False)


@pytest.fixture(scope="module")
def names():
    with NameServer() as server:
        yield server


@pytest.fixture(scope="module")
def backup(tmp_path_factory):
    folder = tmp_path_factory.mktemp("backed-up")
    with with_users(folder / "old", backing_up(folder)) as old:
        old.add_user("postmaster@example.org")
        for user in (ALICE, "postmaster@example.org"):
            old.deliver("Subject: one\r\n\r\n", to=user)
        back_up(old)
    return folder / "backup"


def assert_restored(node):
    node.start()
    users = [user["address"] for user in node.ctl_json("user", "list")["users"]]
    assert sorted(users) == [ALICE, "bob@example.org", "postmaster@example.org"]
    assert node.folders(ALICE)["INBOX"]["messages"] == node.folders("postmaster@example.org")["INBOX"]["messages"] == 1
    assert reply_to(node, "nobody@example.org") == 550
    assert_sound(node)


@pytest.mark.embedded("it uses the store's files")
def test_a_server_from_init_does_not_start_without_its_store_but_can_be_restored(tmp_path, names, backup):
    with NewServer(tmp_path, names) as node:
        node.init()
        node.data.rename(tmp_path / "volume")
        node.data.mkdir()
        with pytest.raises(RuntimeError, match=r"ended with 78(.|\n)*has no store.*Mount its volume"):
            node.start()
        assert not list(node.data.iterdir())
        done = restore(node, backup)
        assert done.returncode == 0, done.stderr
        assert_restored(node)


@pytest.mark.parametrize("engine", ["rocksdb", pytest.param("postgresql", marks=pytest.mark.full)])
def test_restore_replaces_what_init_has_made_but_no_mail(tmp_path, names, backup, request, engine):
    options = []
    if engine == "postgresql":
        database = request.getfixturevalue("postgresql")
        with database.keyspace() as name:
            options = ["--postgres", connection_to(name, database)]
    with NewServer(tmp_path, names, PATIENT_POSTGRESQL if options else {}) as node:
        node.init(*options, password=SECRET)
        node.start().add_user("trial@example.org")
        node.stop()
        done = restore(node, backup)
        assert done.returncode == 0, done.stderr
        assert_restored(node)
        node.stop()
        assert "is not empty" in restore(node, backup).stderr
        assert_restored(node)


@pytest.mark.full
def test_restore_refuses_a_store_whose_only_mail_is_deleted(tmp_path, backup):
    with with_users(tmp_path / "other", backing_up(backup.parent, backup__read_only="yes")) as server:
        server.deliver("Subject: deleted\r\n\r\n")
        with server.imap() as client:
            client.select()
            client.store("1", "+FLAGS", "\\Deleted")
            client.expunge()
        server.stop()
        assert "is not empty" in offline(server, "restore", check=False).stderr


@pytest.fixture(scope="module")
def postgresql():
    with PostgreSQL() as server:
        yield server


@pytest.mark.full
def test_a_node_does_not_start_on_an_empty_database(tmp_path, postgresql):
    with postgresql.keyspace() as database, Nodes(tmp_path, postgresql, database) as nodes:
        with pytest.raises(RuntimeError, match=r"ended with 78(.|\n)*the store is empty"):
            nodes.start(store_exists="yes")
        first = nodes.start()
        assert reply_to(first, ALICE) == 451
        first.add_domain("example.org")
        assert reply_to(nodes.start(store_exists="yes"), ALICE) == 550


@pytest.mark.full
def test_a_start_on_an_empty_database_does_not_keep_a_node_from_its_own(tmp_path, postgresql):
    with postgresql.keyspace() as own, postgresql.keyspace() as empty, Nodes(tmp_path, postgresql, own) as nodes:
        node = nodes.start()
        node.add_domain("example.org")
        node.add_user(ALICE)
        before = node.folders(ALICE)
        node.stop()
        node.settings |= postgresql.settings(empty) | {"store_exists": "yes"}
        node.write_configuration()
        node.ctl("--config", node.config, "schema", "create")
        with pytest.raises(RuntimeError, match="the store is empty"):
            node.start()
        node.settings |= postgresql.settings(own)
        assert node.start().folders(ALICE) == before


@pytest.mark.parametrize("settings", [{}, {"domains": "example.org"}])
def test_an_older_configuration_defers_until_the_store_is_in_use(tmp_path, settings):
    with Server(tmp_path, settings) as server:
        server.start()
        assert reply_to(server, ALICE) == 451
        assert "the store has no user" in health(server)
        if settings:
            server.add_user("bob@example.org")
        else:
            server.add_domain("example.org")
        assert "the store has no user" not in health(server)
        assert reply_to(server, ALICE) == reply_to(server, "x@example.net") == 550
