"""The guide's procedures for PostgreSQL."""

import pathlib
import shutil
import subprocess

import pytest

from support import certificates, engines
from support.backups import back_up, backing_up, refusal_of_run
from support.findings import wait_for_finding, wait_until_healthy
from support.patience import until
from support.postgresql import PORT, PostgreSQL, give_to_database, run
from upkeep.guide import changing_the_ca, procedure, two_nodes, under_load

pytestmark = [pytest.mark.soak, pytest.mark.timeout(1200)]
NEWER = 17


class Database(PostgreSQL):
    unit = "postgresql"

    def type(self, command):
        program, *words = command.split()
        run(self.programs / program, *words, cwd=self.folder)


def programs_of(version):
    script = f'. "$0" && conda_forge postgresql={version} >&2 && printf %s "$CONDA/bin"'
    return pathlib.Path(subprocess.check_output(["bash", "-c", script, engines.SCRIPTS / "processes.sh"], text=True))


@pytest.fixture
def database(request):
    made = Database()
    if hasattr(request, "param"):
        made.programs = programs_of(request.param)
    with made:
        yield made


@pytest.fixture
def servers(database, tmp_path):
    with two_nodes(tmp_path, database, backing_up(tmp_path)) as running:
        back_up(running[0])
        yield running


# Debian's 15.20 gives every column the option pg_attver, which 17.10 does not know, so both are conda-forge's.
@pytest.mark.parametrize("database", [15], indirect=True)
def test_a_major_upgrade(database, servers, tmp_path):
    newer = programs_of(NEWER)

    def work():
        new = database.folder / "new"
        names = {"OLD-BIN": database.programs, "NEW-BIN": newer, "OLD-DATA": database.data, "NEW-DATA": new}
        with procedure("A major upgrade", names) as step:
            step(*servers)
            step(database)
            database.data, database.programs = new, newer
            step(database.create())
            step(database)
            step(servers[0])
            step(*servers)

    under_load(f"PostgreSQL: an upgrade from version 15 to {NEWER}", servers, tmp_path, work)
    assert database.sql("SHOW server_version").startswith(f"{NEWER}.")
    back_up(servers[0])
    wait_until_healthy(servers[0])


def test_a_point_in_time_recovery(database, servers, tmp_path):
    base = database.folder / "base"
    run("pg_basebackup", "-h", database.address, "-p", str(PORT), "-U", "postgres", "-D", base, "-c", "fast", "-N")

    def work():
        servers[0].deliver("Subject: kept\r\n\r\n")
        target = database.sql("SELECT now()")
        servers[0].deliver("Subject: lost\r\n\r\n")
        back_up(servers[0])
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
            assert "take-over" in refusal_of_run(servers[0])
            step(servers[0])
        back_up(servers[0])

    under_load("PostgreSQL: a point-in-time recovery", servers, tmp_path, work, loses_mail=True)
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
        with changing_the_ca(servers, trusted, new):
            database.present(new)
        database.stop()
        database.start()

    under_load("PostgreSQL: a new password and CA", servers, tmp_path, work)
    wait_until_healthy(servers[0])
