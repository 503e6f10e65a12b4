"""The engine contract, connections, settings that are refused, poolers, and moving data in."""

import contextlib
import getpass
import os
import shutil
import smtplib
import subprocess

import pytest

from storage.postgresql.test_database_failover import ALICE, deliver, inbox, mail
from support import certificates
from support.jmap import Jmap
from support.nodes import Nodes, is_live, nodes_over
from support.on_demand import built
from support.patience import timed, until
from support.postgresql import (
    IN_POSTGRESQL,
    PATIENT_POSTGRESQL,
    PORT,
    SECRET,
    Pair,
    PostgreSQL,
    connection_to,
    give_to_database,
    new_address,
    run,
)
from support.server import HOLDFASTCTL, Server
from support.sieve import put_script


def run_contract(connection, *mode):
    command = [built("tests/engines/postgresql_contract"), connection, *mode]
    done = subprocess.run(command, env=os.environ | {"PGPASSWORD": SECRET}, capture_output=True, text=True, timeout=280)
    assert done.returncode == 0 and "PASSED" in done.stderr + done.stdout, done.stdout + done.stderr


def test_the_engine_contract(postgresql):
    with postgresql.keyspace() as database:
        run_contract(connection_to(database, postgresql))


@pytest.mark.full
def test_the_engine_contract_with_a_synchronous_standby():
    with Pair(True) as pair, pair.keyspace() as database:
        run_contract(connection_to(database, pair.primary, pair.standby), "synchronous")


def schema(server, *words):
    server.write_configuration()
    return server.ctl("--config", server.config, "schema", *words, check=False)


def test_a_node_does_not_start_without_its_schema(postgresql, tmp_path):
    with postgresql.keyspace() as database, Server(tmp_path, postgresql.settings(database)) as server:
        with pytest.raises(RuntimeError, match="holdfastctl schema create"):
            server.start()
        assert "does not exist" in schema(server, "check").stderr
        assert schema(server, "create").returncode == 0
        postgresql.sql("DROP FUNCTION holdfast.expire", database)
        assert "lacks expire" in schema(server, "check").stderr
        assert schema(server, "upgrade").returncode == schema(server, "check").returncode == 0
        postgresql.sql("UPDATE holdfast.state SET format = 2", database)
        with pytest.raises(RuntimeError, match="newer Holdfast"):
            server.start()


def test_tls_is_verified_and_unsafe_settings_are_refused(tmp_path):
    with PostgreSQL() as own, own.keyspace() as database, Nodes(tmp_path, own, database) as nodes:
        trusted, stranger = (certificates.make(tmp_path / name, "db.example.org") for name in ("trusted", "stranger"))
        for source, name in (("certificate.pem", "server.crt"), ("key.pem", "server.key")):
            give_to_database(shutil.copy(trusted / source, own.data / name))
        own.set("ssl", "on")

        def connection(authority):
            where = f"host=db.example.org hostaddr={own.address} port={PORT} dbname={database} user=holdfast"
            return f"{where} sslmode=verify-full sslrootcert={authority}/ca.pem channel_binding=require"

        server = nodes.new(postgresql__connection=connection(stranger), health__probe_interval="200 ms")
        assert "certificate verify failed" in schema(server, "check").stderr
        server.settings["postgresql.connection"] = connection(trusted)
        server.start().add_domain("example.org")
        server.add_user(ALICE)
        for name in ("fsync", "synchronous_commit"):
            own.set(name, "off")
            until(lambda name=name: f"{name} is off" in server.ctl("health", check=False).stdout)
            refusal = timed(server.deliver, mail(name))[0]
            assert isinstance(refusal, smtplib.SMTPException) and "451" in str(refusal)
            with pytest.raises(RuntimeError, match=f"{name} is off"):
                nodes.start()
            own.set(name, "on")
            deliver(server, name)
        assert list(inbox(server)[1].values()) == ["fsync", "synchronous_commit"]
        assert SECRET not in server.log_text()


@contextlib.contextmanager
def pooler(server, mode):
    address, folder = new_address(), server.folder
    (folder / "users").write_text(f'"holdfast" "{SECRET}"\n')
    (folder / "pooler.ini").write_text(
        f"[databases]\n* = host={server.address} port={PORT}\n"
        f"[pgbouncer]\nlisten_addr = {address}\nlisten_port = {PORT}\nunix_socket_dir =\n"
        f"auth_type = scram-sha-256\nauth_file = {folder}/users\npool_mode = {mode}\ndefault_pool_size = 40\n"
    )
    with subprocess.Popen([IN_POSTGRESQL, "pgbouncer", "--quiet", folder / "pooler.ini"], cwd="/") as process:
        try:
            until(
                lambda: run("pg_isready", "-h", address, "-p", str(PORT), "-U", "holdfast", check=False).returncode == 0
            )
            yield f"{address}:{PORT}"
        finally:
            process.kill()


@pytest.mark.full
@pytest.mark.parametrize("mode", ["transaction", "session"])
def test_nodes_work_through_a_pooler_and_notice_a_switch_behind_it(postgresql, tmp_path, mode):
    with pooler(postgresql, mode) as address, postgresql.keyspace() as database:
        settings = PATIENT_POSTGRESQL | {"postgresql.connection": f"postgresql://holdfast@{address}/{database}"}
        with nodes_over(tmp_path, postgresql, database, **settings) as nodes:
            one, other = nodes.servers
            if mode == "session":
                until(lambda: is_live(one) and is_live(other))
            else:
                until(lambda: "the pooler passes no notifications" in one.ctl("health", check=False).stdout)
                assert not is_live(one), "a node that counts on notifications polls too rarely"
            with one.imap() as client:
                client.select("INBOX")
                client.send(b"a IDLE\r\n")
                client.sock.settimeout(60)
                assert client.readline().startswith(b"+")
                deliver(other, "pooled")
                assert client.readline() == b"* 1 EXISTS\r\n"
                client.send(b"DONE\r\n")
                while not client.readline().startswith(b"a OK"):
                    pass
            # A promoted standby has a higher timeline than the one in its table.
            postgresql.sql("UPDATE holdfast.state SET timeline = timeline - 1", database)
            assert [server.process.wait(60) for server in nodes.servers] == [74, 74]


def test_an_embedded_store_is_imported_with_its_uids_and_ids(postgresql, server, tmp_path):
    large = "a line of a large mail\r\n" * 30000
    for word in ("first", "second"):
        deliver(server, word)
    server.deliver(f"Subject: large\r\n\r\n{large}")
    with server.imap() as client:
        client.select("INBOX")
        client.store("1", "+FLAGS", "\\Deleted")
        client.expunge()
    put_script(server, 'require "fileinto"; fileinto "Archive";')
    before, ids = inbox(server), Jmap(server, ALICE).call("Email/query")["ids"]
    with postgresql.keyspace() as database, Nodes(tmp_path, postgresql, database) as nodes:
        node = nodes.new()
        assert schema(node, "import", server.data).returncode != 0, "the embedded server is still running"
        server.stop()
        assert "4 content objects" in schema(node, "import", server.data).stdout
        assert inbox(node.start()) == before and Jmap(node, ALICE).call("Email/query")["ids"] == ids
        deliver(node, "filed")
        assert node.folders(ALICE)["Archive"]["messages"] == 1
        assert node.ctl("check", ALICE).returncode == 0
        assert "in use" in schema(node, "import", server.data).stderr


def test_a_restored_database_is_adopted_and_renews_uidvalidity(postgresql, tmp_path):
    with postgresql.keyspace() as database, postgresql.keyspace() as restored:
        with nodes_over(tmp_path, postgresql, database, count=1) as nodes:
            [server] = nodes.servers
            where = ["-h", postgresql.address, "-p", str(PORT), "-U", "postgres"]
            deliver(server, "dumped")
            run("pg_dump", *where, "-Fc", "-f", postgresql.folder / restored, database)
            deliver(server, "lost")
            old_validity = inbox(server)[0]
            server.stop()
            run("pg_restore", *where, "-d", restored, postgresql.folder / restored)
            server.settings |= postgresql.settings(restored)
            assert "adopted" in schema(server, "adopt").stdout
            deliver(server.start(), "newer")
            uidvalidity, texts = inbox(server)
            assert uidvalidity > old_validity and list(texts.values()) == ["dumped", "newer"]


@pytest.mark.full
def test_pg_upgrade_needs_one_command_and_keeps_uidvalidity(tmp_path):
    with Pair(True) as pair, pair.keyspace() as database, nodes_over(tmp_path, pair, database, count=1) as nodes:
        [server] = nodes.servers
        pair.fail_over()
        deliver(server, "kept")
        before = inbox(server)
        server.stop()
        old, new = pair.primary, pair.standby
        old.set("synchronous_standby_names", "")
        for member in (old, new):
            member.stop()
        shutil.rmtree(new.data)
        new.create()
        programs = "/usr/lib/postgresql/15/bin"
        run(
            "pg_upgrade",
            "-b",
            programs,
            "-B",
            programs,
            "-d",
            old.data,
            "-D",
            new.data,
            "-U",
            "postgres",
            cwd=new.folder,
        )
        new.start()
        server.settings["postgresql.replication"] = "asynchronous"
        with pytest.raises(RuntimeError, match="schema upgrade"):
            server.start()
        assert schema(server, "upgrade").returncode == 0
        assert inbox(server.start()) == before


def test_init_creates_the_schema_and_keeps_the_password_apart(postgresql, tmp_path):
    config = tmp_path / "holdfast.conf"
    with postgresql.keyspace() as database:
        command = [
            HOLDFASTCTL,
            "--config",
            config,
            "--data",
            tmp_path / "data",
            "init",
            "example.org",
            "mail.example.org",
        ]
        command += ["--user", getpass.getuser(), "--postgres", connection_to(database, postgresql)]
        variables = os.environ | {"HOLDFAST__DNS__RESOLVERS": "127.0.0.1:9", "HOLDFAST__DNS__TIMEOUT": "100 ms"}

        def init(password):
            return subprocess.run(
                command, env=variables | {"PGPASSWORD": password}, capture_output=True, text=True, timeout=120
            )

        assert "password authentication failed" in init("wrong").stderr and not config.exists()
        done = init(SECRET)
        assert done.returncode == 0, done.stderr
        assert SECRET not in config.read_text() and (tmp_path / "postgresql-password").stat().st_mode & 0o007 == 0
        with Nodes(tmp_path, postgresql, database) as nodes:
            assert [user["address"] for user in nodes.start().ctl_json("user", "list")["users"]] == [
                "postmaster@example.org"
            ]
