"""PostgreSQL servers from Debian's package, each on its own loopback address, and a proxy that breaks their writes."""

import contextlib
import itertools
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import threading
import uuid

from support import claims
from support.on_demand import unpacked
from support.patience import until
from support.relay import Link, Relay, shut_down

IN_POSTGRESQL = pathlib.Path(__file__).parents[2] / "tools/in-postgresql"
PORT = 7432
SECRET = "database secret"
NUMBERS = itertools.count()
RULES = """host all holdfast 127.0.0.0/8 scram-sha-256
host all,replication postgres 127.0.0.0/8 trust
local all postgres trust
"""
CONFIGURATION = """shared_buffers = 64MB
max_connections = 200
unix_socket_directories = ''
dynamic_shared_memory_type = mmap # leaves nothing in /dev/shm after a kill
wal_keep_size = 256MB
wal_retrieve_retry_interval = 200ms
"""
# For tests that put no fault into the database.
PATIENT_POSTGRESQL = {
    "postgresql.connect_timeout": "30 s",
    "postgresql.request_timeout": "30 s",
    "commit.resolve_budget": "30 s",
}


def new_address():
    return f"127.43.{claims.subnet()}.{next(NUMBERS) % 250 + 1}"


def run(*command, cwd="/", check=True):
    unpacked("postgresql")
    done = subprocess.run([IN_POSTGRESQL, *command], cwd=cwd, capture_output=True, text=True, timeout=120)
    assert not check or done.returncode == 0, done.stdout + done.stderr
    return done


def give_to_database(path):
    if os.geteuid() == 0:
        shutil.chown(path, "nobody")
    return path


def connection_to(database, *servers):
    hosts = ",".join(f"{server.address}:{PORT}" for server in servers)
    return f"postgresql://holdfast@{hosts}/{database}"


class PostgreSQL:
    """One server. Holdfast's role is no superuser, and logs in with SCRAM. `with` creates and starts it."""

    datacentres = 1
    programs = pathlib.Path("/usr/lib/postgresql/15/bin")

    def __init__(self):
        self.address = new_address()
        self.folder = give_to_database(pathlib.Path(tempfile.mkdtemp(prefix="postgresql-")))
        self.data = self.folder / "data"
        self.password_file = self.folder / "password"
        self.password_file.write_text(SECRET + "\n")
        self.process = None

    def __enter__(self):
        self.create().start()
        self.sql(f"CREATE ROLE holdfast LOGIN PASSWORD '{SECRET}'")
        return self

    def __exit__(self, *_):
        if self.process and self.process.poll() is None:
            self.kill()
        shutil.rmtree(self.folder)

    def create(self):
        options = ["--no-sync", "--username=postgres", "--auth=trust", "--locale=C", "--encoding=UTF8"]
        run(self.programs / "initdb", *options, self.data)
        (self.data / "pg_hba.conf").write_text(RULES)
        with (self.data / "postgresql.conf").open("a") as file:
            file.write(CONFIGURATION)
        return self

    def follow(self, primary):
        """Discards its data, and becomes a standby."""
        shutil.rmtree(self.data, ignore_errors=True)
        source = f"host={primary.address} port={PORT} user=postgres application_name=standby"
        run("pg_basebackup", "-d", source, "-D", self.data, "--checkpoint=fast", "--no-sync", "--write-recovery-conf")
        self.start()
        until(lambda: primary.sql("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") == "1")
        return self

    def start(self):
        command = [IN_POSTGRESQL, self.programs / "postgres", "-D", self.data, "-h", self.address, "-p", str(PORT)]
        with (self.folder / "log").open("ab") as log:
            self.process = subprocess.Popen(command, cwd="/", stdout=log, stderr=log)

        def is_up():
            assert self.process.poll() is None, (self.folder / "log").read_text()
            return run("pg_isready", "-h", self.address, "-p", str(PORT), "-U", "postgres", check=False).returncode == 0

        until(is_up)
        return self

    def present(self, authority):
        for source, name in (("certificate.pem", "server.crt"), ("key.pem", "server.key")):
            shutil.copy(authority / source, self.data / name)
            give_to_database(self.data / name).chmod(0o600)
        self.set("ssl", "on")

    def processes(self):
        pid = self.process.pid
        return [*map(int, pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()), pid]

    def signal_all(self, number):
        """The main process is stopped first, so that it starts no further ones."""
        self.process.send_signal(signal.SIGSTOP)
        pids = self.processes()
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        return pids

    def pause(self):
        self.signal_all(signal.SIGSTOP)

    def resume(self):
        self.signal_all(signal.SIGCONT)

    def kill(self):
        pids = self.signal_all(signal.SIGKILL)
        self.process.wait(60)

        def has_ended(pid):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                return not pathlib.Path(f"/proc/{pid}/maps").read_text()
            return True

        until(lambda: all(map(has_ended, pids)))

    def stop(self):
        self.process.send_signal(signal.SIGINT)
        assert self.process.wait(120) == 0

    def promote(self):
        assert self.sql("SELECT pg_promote(true, 120)") == "t"

    def sql(self, text, database="postgres"):
        """As the superuser, whose commits do not wait for a standby."""
        target = f"host={self.address} port={PORT} user=postgres dbname={database}"
        commands = ["-c", "SET synchronous_commit = local", "-c", text]
        return run("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-d", target, *commands).stdout.strip()

    def set(self, name, value):
        self.sql(f"ALTER SYSTEM SET {name} = '{value}'")
        self.sql("SELECT pg_reload_conf()")
        until(lambda: self.sql(f"SELECT reset_val FROM pg_settings WHERE name = '{name}'") == value)

    @contextlib.contextmanager
    def keyspace(self):
        """A new database. The name is that of Cassandra's method, so that a test can take either engine."""
        name = f"test_{uuid.uuid4().hex[:16]}"
        self.sql(f"CREATE DATABASE {name} OWNER holdfast")
        yield name

    def settings(self, database):
        return {
            "engine.kind": "postgresql",
            "postgresql.connection": connection_to(database, self),
            "postgresql.password_file": self.password_file,
        }


class Pair:
    """A primary and its standby. Nodes reach them through proxies."""

    datacentres = 1

    def __init__(self, is_synchronous, mode=None):
        self.is_synchronous = is_synchronous
        self.mode = mode or ("synchronous" if is_synchronous else "asynchronous")
        self.stack = contextlib.ExitStack()

    def __enter__(self):
        with self.stack:
            self.primary = self.stack.enter_context(PostgreSQL())
            self.standby = PostgreSQL()
            self.stack.push(self.standby)
            self.proxies = {server: self.stack.enter_context(Proxy(server)) for server in (self.primary, self.standby)}
            if self.is_synchronous:
                self.primary.set("synchronous_standby_names", "standby")
            self.standby.follow(self.primary)
            self.stack = self.stack.pop_all()
        return self

    def __exit__(self, *_):
        self.stack.close()

    def keyspace(self):
        return self.primary.keyspace()

    def settings(self, database):
        return self.primary.settings(database) | {
            "postgresql.connection": connection_to(database, *self.proxies.values()) + "?sslmode=disable",
            "postgresql.replication": self.mode,
        }

    @property
    def proxy(self):
        return self.proxies[self.primary]

    def promote(self):
        """The former primary is left as it is."""
        self.standby.promote()
        self.primary, self.standby = self.standby, self.primary

    def fail_over(self):
        self.primary.kill()
        self.promote()
        self.standby.follow(self.primary)

    def wait_for_standby(self):
        position = self.primary.sql("SELECT pg_current_wal_flush_lsn()")
        until(lambda: self.standby.sql(f"SELECT pg_last_wal_replay_lsn() >= '{position}'") == "t")

    def make_whole(self):
        self.proxy.break_writes(0)


class BreakingLink(Link):
    loses_replies = False

    def pass_requests(self):
        proxy = self.relay
        while data := self.client.recv(1 << 20):
            if proxy.observer:
                proxy.observer(data)
            with proxy.lock:
                breaks = proxy.left > 0 and b"holdfast.write" in data and proxy.pattern in data
                proxy.left -= breaks
                proxy.broken += breaks
                gate = proxy.gate
            if breaks:
                self.loses_replies = True
                if gate:
                    shut_down(self.client)
                    gate.wait(120)
            self.server.sendall(data)

    def pass_replies(self):
        while (data := self.server.recv(1 << 20)) and not self.loses_replies:
            source = self.relay.hidden_source
            self.client.sendall(data.replace(b"\0R" + source, b"\0z" + source) if source else data)


class Proxy(Relay):
    """Passes connections on, and cuts some of them at a write."""

    def __init__(self, database):
        self.address = new_address()
        self.lock = threading.Lock()
        self.left, self.pattern, self.gate = 0, b"", None
        self.broken = 0
        self.observer = None  # is called with each request
        self.hidden_source = b""  # notices from this function lose the field that names it
        super().__init__((database.address, PORT), (self.address, PORT), BreakingLink)

    def break_writes(self, count, pattern=b"", gate=None):
        """The next writes that contain the pattern get no reply. With a gate, they wait until it is set."""
        with self.lock:
            self.left, self.pattern, self.gate = count, pattern, gate
