"""The guide's procedures for PostgreSQL."""

import shutil

import pytest

from support import certificates
from support.findings import wait_for_finding, wait_until_healthy
from support.nodes import nodes_over
from support.patience import until
from support.postgresql import PATIENT_POSTGRESQL, PORT, PostgreSQL, give_to_database, run
from upkeep.guide import NODE_SETTINGS, procedure, under_load

pytestmark = [pytest.mark.soak, pytest.mark.timeout(1200)]
PROGRAMS = "/usr/lib/postgresql/15/bin"


class Database(PostgreSQL):
    unit = "postgresql"

    def type(self, command):
        run(*command.split(), cwd=self.folder)

    def present(self, authority):
        for source, name in (("certificate.pem", "server.crt"), ("key.pem", "server.key")):
            shutil.copy(authority / source, self.data / name)
            give_to_database(self.data / name).chmod(0o600)
        self.set("ssl", "on")


@pytest.fixture
def database():
    with Database() as running:
        yield running


@pytest.fixture
def servers(database, tmp_path):
    settings = NODE_SETTINGS | PATIENT_POSTGRESQL
    with database.keyspace() as name, nodes_over(tmp_path, database, name, **settings) as nodes:
        yield nodes.servers


def test_a_major_upgrade(database, servers, tmp_path):
    def work():
        new = database.folder / "new"
        names = {"OLD-BIN": PROGRAMS, "NEW-BIN": PROGRAMS, "OLD-DATA": database.data, "NEW-DATA": new}
        with procedure("A major upgrade", names) as step:
            step(*servers)
            step(database)
            database.data = new
            step(database.create())
            step(database)
            step(servers[0])
            step(*servers)

    under_load(servers, tmp_path, work)


def test_a_point_in_time_recovery(database, servers, tmp_path):
    base = database.folder / "base"
    run("pg_basebackup", "-h", database.address, "-p", str(PORT), "-U", "postgres", "-D", base, "-c", "fast", "-N")

    def work():
        servers[0].deliver("Subject: kept\r\n\r\n")
        target = database.sql("SELECT now()")
        servers[0].deliver("Subject: lost\r\n\r\n")
        with procedure("A point-in-time recovery") as step:
            step(*servers)
            step(database)
            (base / "recovery.signal").touch()
            give_to_database(base / "recovery.signal")
            with (base / "postgresql.conf").open("a") as file:
                file.write(f"restore_command = 'cp {database.data}/pg_wal/%f %p'\n")
                file.write(f"recovery_target_time = '{target}'\nrecovery_target_action = promote\n")
            database.data = base
            step(database)
            until(lambda: database.sql("SELECT pg_is_in_recovery()") == "f")
            step(servers[0])
            step(*servers)
            step(servers[0])

    under_load(servers, tmp_path, work, loses_mail=True)
    with servers[1].imap() as client:
        assert client.select("INBOX") == ("OK", [b"1"])


def test_changing_the_password_and_the_ca(database, servers, tmp_path):
    old, new = (certificates.make(tmp_path / name, "db.example") for name in ("old", "new"))
    trusted = shutil.copy(old / "ca.pem", tmp_path / "ca.pem")
    database.present(old)
    for server in servers:
        server.settings["postgresql.connection"] += f"?sslmode=verify-ca&sslrootcert={trusted}"
        server.restart()

    def work():
        with procedure("Changing a password") as step:
            database.sql("ALTER ROLE holdfast PASSWORD 'second'")
            wait_for_finding(servers[0], "authentication failed")
            database.password_file.write_text("second\n")
            step(*servers)
        with procedure("Changing a CA") as step:
            trusted.write_text(trusted.read_text() + (new / "ca.pem").read_text())
            step(*servers)
            database.present(new)
            shutil.copy(new / "ca.pem", trusted)
            step(*servers)
        database.stop()
        database.start()

    under_load(servers, tmp_path, work)
    wait_until_healthy(servers[0])
