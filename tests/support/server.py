"""A holdfastd for one test: its own data directory and ports, started, killed, restarted, and looked at
through holdfastctl. HOLDFAST_BUILD names the build directory that it comes from."""

import contextlib
import imaplib
import json
import os
import pathlib
import poplib
import re
import shutil
import signal
import smtplib
import socket
import ssl
import subprocess
import time
import urllib.parse
import uuid
import weakref

from support import basic_tier, claims, control, empty_dns, engine_limits, init_settings
from support.clock import Clock
from support.on_demand import BUILD, unpacked
from support.patience import TIME_FACTOR, deadline, until

HOLDFASTD = BUILD / "src/holdfastd"
HOLDFASTCTL = BUILD / "src/holdfastctl"
PASSWORD = "holdfast"
LOOPBACK = "127.0.0.1"
# Settings for every server of a run, as JSON: tests/engines runs tests over a cluster by them. Each server then has
# a keyspace of its own.
EVERYWHERE = json.loads(os.environ.get("HOLDFAST_TEST_SETTINGS", "{}"))
QUICK_TOKEN = {"tests.token_period": "200 ms"}
COMPLAINTS = ("ERROR: AddressSanitizer", "ERROR: LeakSanitizer", "runtime error:", "Assertion `", "check-failed")

OFFSETS = {
    "smtp": 525,
    "submission": 587,
    "submission_tls": 465,
    "lmtp": 424,
    "imap": 143,
    "imap_tls": 993,
    "pop3": 110,
    "pop3_tls": 995,
    "managesieve": 190,
    "jmap": 88,
    "jmap_tls": 444,
    "admin": 80,
    "admin_tls": 443,
    "self_service": 81,
    "self_service_tls": 446,
    "webmail": 880,
}


def is_free(port):
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


# Below the ports that the system hands out by itself.
free_port_base = claims.Ports(range(10000, 28999), [0, *OFFSETS.values()], 20, is_free).take


def known_to_the_release(configuration):
    """Without the settings of Server.configuration that commit 4fc7f98 refuses."""
    newer = ("dns.", "jmap.", "search.small_account")
    of_init = init_settings.for_tests().keys() - {"server.name"}
    return {name: value for name, value in configuration.items() if not name.startswith(newer) and name not in of_init}


class Server:
    address = LOOPBACK
    clock = None
    new_stores = None  # set by the option --engine
    base_settings = None  # replaces init_settings.for_tests()

    def __init__(self, folder, settings=None):
        self.folder = pathlib.Path(folder)
        self.data = self.folder / "data"
        self.config = self.folder / "holdfast.conf"
        self.log = self.folder / "log"
        self.base = free_port_base()
        self.settings = settings or {}
        self.everywhere = dict(EVERYWHERE)
        if self.everywhere.get("engine.kind") == "cassandra":
            self.everywhere["cassandra.keyspace"] = f"server_{uuid.uuid4().hex[:16]}"
        self.has_schema = False
        self.own_stores = contextlib.ExitStack()
        if self.new_stores and "engine.kind" not in self.settings:
            self.folder.mkdir(parents=True, exist_ok=True)
            self.everywhere = self.own_stores.enter_context(self.new_stores(self.folder))
            self.has_schema = True
        self.group = None  # the group id to run with
        self.process = None
        self.connected = weakref.WeakSet()

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        # A stop waits two seconds for a client that nobody has closed.
        for client in self.connected:
            if client.sock:
                with contextlib.suppress(OSError):
                    client.sock.shutdown(socket.SHUT_RDWR)
        with self.own_stores:
            if self.is_running():
                self.stop()
        if kind is None:
            self.check_log()

    def port(self, name):
        return self.base + OFFSETS[name]

    @property
    def certificate(self):
        return self.folder / "certificate.pem"

    # ---- configuration ----

    def configuration(self):
        """{"section.key" or "key": value}; `settings` given by the test come last."""
        local = "127.0.0.1:{}".format
        values = {
            **({} if "dns.resolvers" in self.settings else empty_dns.settings()),
            **(self.base_settings or init_settings.for_tests()),
            "log.level": "info",
            "server.name": "mail.example.org",
            "tls.certificate": self.folder / "certificate.pem",
            "tls.key": self.folder / "key.pem",
            "tls.self_sign": "yes",
            "smtp.listen": local(self.port("smtp")),
            "submission.listen": local(self.port("submission")),
            "submission.listen_tls": local(self.port("submission_tls")),
            "lmtp.listen": local(self.port("lmtp")),
            "imap.listen": local(self.port("imap")),
            "imap.listen_tls": local(self.port("imap_tls")),
            "pop3.listen": local(self.port("pop3")),
            "pop3.listen_tls": local(self.port("pop3_tls")),
            "jmap.listen": local(self.port("jmap")),
            "jmap.listen_tls": local(self.port("jmap_tls")),
            "rocksdb.min_free": "16 MiB",
            # Hashes that cost what they should would be most of what the tests wait for.
            "password.memory": "64 KiB",
            "password.rounds": "1",
            "password.scram_iterations": "4096",
        }
        if os.geteuid() == 0:
            values["user"] = "root"
        # Cassandra has no index by default, but a single node can use the local one.
        if engine_limits.engine == "cassandra" and "content.key_file" not in self.settings:
            values["search.index"] = "fts5"
        values.update(self.everywhere)
        if "s3.endpoint" in self.settings:  # the test's own object store replaces that of the run
            values = {name: value for name, value in values.items() if not name.startswith("s3.")}
        # A test that hurries the collection must not wait for the token either.
        if "content.reclaim_interval" in self.settings and "s3.endpoint" in values | self.settings:
            values |= QUICK_TOKEN
        values.update(self.settings)
        return values

    def write_configuration(self):
        engine_limits.check_settings(self.settings)
        sections = {}
        for name, value in self.configuration().items():
            section, _, key = name.rpartition(".")
            sections.setdefault(section, []).append((key, value))
        lines = []
        for section in sorted(sections):
            if section:
                lines.append(f"{section}:")
            indent = "  " if section else ""
            lines += [f'{indent}{key}: "{value}"' for key, value in sections[section]]
        self.config.write_text("\n".join(lines) + "\n")

    # ---- life ----

    def start(self, wait=True, prefix=()):
        self.write_configuration()
        if "engine.kind" in self.everywhere and not self.has_schema:
            self.ctl("--config", self.config, "schema", "create", seconds=300)
            self.has_schema = True
        # No test reaches a public server, and parsing the system's certificates takes a tenth of a second.
        environment = os.environ | {"SSL_CERT_FILE": os.devnull}
        with self.log.open("ab") as log:
            command = [*prefix, *self.clock_prefix(), HOLDFASTD, "--config", self.config, "--data", self.data]
            self.process = subprocess.Popen(command, stdout=log, stderr=log, group=self.group, env=environment)
        if wait:
            self.wait_until_ready()
        return self

    def wait_until_ready(self, seconds=90):
        end = deadline(seconds)
        while time.monotonic() < end:
            if self.process.poll() is not None:
                raise RuntimeError(f"holdfastd ended with {self.process.returncode}:\n{self.log_text()}")
            if control.is_ready(self.data):
                return
            time.sleep(0.02)
        raise TimeoutError(f"holdfastd is not ready:\n{self.log_text()}")

    def settle(self, seconds=60):
        """Returns when this node has no background work that is running or due. A retry at a later time is not due."""
        limit = round(seconds * TIME_FACTOR)
        status, text = control.request(self.data, "GET", f"/v1/tests/idle?seconds={limit}", seconds=limit + 60)
        assert status == 204, text
        return self

    def compact(self):
        """Repeats the command while it is refused because the server's own compaction is running."""

        def attempt():
            done = self.ctl("compact", check=False)
            assert done.returncode == 0 or "already running" in done.stderr, done.stderr + done.stdout
            return done.returncode == 0

        until(attempt)

    def use_clock(self, clock=None):
        """Gives it a clock that the test moves, or that of another node. A running server restarts for that."""
        self.clock = clock or Clock(self.folder)
        if self.is_running():
            self.restart()
        return self.clock

    def clock_prefix(self):
        return self.clock.prefix if self.clock else []

    def skip_time(self, seconds):
        """Moves the clock forward, and waits for the work that has become due."""
        if not self.clock:
            self.use_clock()
        self.settle()  # the jump would end the deadline of work that is under way
        self.clock.skip(seconds)
        self.settle()

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def kill(self):
        """kill -9."""
        self.process.send_signal(signal.SIGKILL)
        self.process.wait(60 * TIME_FACTOR)

    def stop(self):
        """SIGTERM, and a clean end."""
        self.process.send_signal(signal.SIGTERM)
        code = self.process.wait(60 * TIME_FACTOR)
        assert code == 0, f"holdfastd ended with {code}:\n{self.log_text()}"

    def restart(self):
        self.stop()
        return self.start()

    def reload(self):
        """SIGHUP, and what the log says of it."""
        self.write_configuration()
        before = len(self.log_text())
        self.process.send_signal(signal.SIGHUP)
        end = deadline(60)
        while not re.search(r"(?<!-)\b(reloaded|reload-failed)\b.*\n", said := self.log_text()[before:]):
            assert time.monotonic() < end, f"holdfastd has not reloaded:\n{said}"
            time.sleep(0.02)
        return said

    @contextlib.contextmanager
    def reloaded(self, changes):
        """Runs with these settings for a while."""
        before = self.settings
        self.settings = before | changes
        assert "reloaded" in self.reload()
        try:
            yield
        finally:
            self.settings = before
            self.reload()

    def log_text(self):
        return self.log.read_text(errors="replace") if self.log.exists() else ""

    def check_log(self):
        text = self.log_text()
        for complaint in COMPLAINTS:
            assert complaint not in text, text

    def alarms(self):
        """What it said at warning or above."""
        calm = (" info ", " debug ", '"level":"info"', '"level":"debug"')
        return [line for line in self.log_text().splitlines() if not any(level in line[:60] for level in calm)]

    def memory_kib(self):
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(status.split("VmRSS:")[1].split()[0])

    def peak_kib(self, begins=False):
        """The most memory that it had since `begins`."""
        folder = pathlib.Path(f"/proc/{self.process.pid}")
        if begins:
            (folder / "clear_refs").write_text("5")
        return int((folder / "status").read_text().split("VmHWM:")[1].split()[0])

    def cpu_seconds(self):
        fields = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def lane_seconds(self, lane):
        """What the threads of a lane have worked."""
        nanoseconds = 0
        for thread in pathlib.Path(f"/proc/{self.process.pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
                if (thread / "comm").read_text().split()[0] == lane:
                    nanoseconds += int((thread / "schedstat").read_text().split()[0])
        return nanoseconds / 1e9

    # ---- administration ----

    def ctl(self, *arguments, check=True, text=None, as_json=False, seconds=60):
        engine_limits.check_command(arguments)
        command = [HOLDFASTCTL, "--data", self.data, *(["--json"] if as_json else []), *arguments]
        command = [*self.clock_prefix(), *command]
        done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=seconds * TIME_FACTOR)
        assert not check or done.returncode == 0, done.stderr + done.stdout
        return done

    def ctl_json(self, *arguments, check=True, seconds=60):
        finds = arguments == ("health",)  # its exit code is 1 when it finds anything
        return json.loads(self.ctl(*arguments, as_json=True, check=check and not finds, seconds=seconds).stdout)

    def metric_lines(self):
        return control.succeed(self.data, "GET", "/metrics").splitlines()

    def metric(self, name):
        """Without "holdfast_", and with its labels."""
        [line] = [line for line in self.metric_lines() if line.startswith(f"holdfast_{name} ")]
        return float(line.split()[1])

    def repairs(self):
        """Rows that this process has found damaged and repaired, on a read or in the background."""
        names = {f"holdfast_{name}_total" for name in ("projection_repairs", "drift", "summaries_filled")}
        found = [float(line.split()[1]) for line in self.metric_lines() if line.partition(" ")[0] in names]
        assert len(found) == len(names)
        return int(sum(found))

    def add_domain(self, name):
        control.succeed(self.data, "POST", "/v1/domains", {"name": name})

    def add_user(self, address, password=PASSWORD):
        control.succeed(self.data, "POST", "/v1/users", {"address": address, "password": password})

    def folders(self, address):
        listed = control.get(self.data, f"/v1/users/{urllib.parse.quote(address, safe='@')}/folders")
        return {folder["path"]: folder for folder in listed["folders"]}

    # ---- clients ----

    def tls_context(self):
        """Trusts the self-made certificate on nobody's word: the tests are not about that."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        return context

    def connect(self, client, name, **options):
        """A node that was cut off from its database takes mail up to a second before it reopens these ports."""
        end = time.monotonic() + 5 * TIME_FACTOR
        while True:
            try:
                return client("127.0.0.1", self.port(name), **options)
            except ConnectionRefusedError:
                if time.monotonic() > end or not self.is_running() or "refusing-clients" not in self.log_text():
                    raise
                time.sleep(0.1)

    def imap(self, user="alice@example.org", password=PASSWORD, tls=False):
        if tls:
            client = self.connect(imaplib.IMAP4_SSL, "imap_tls", ssl_context=self.tls_context())
        else:
            client = self.connect(imaplib.IMAP4, "imap")
        self.connected.add(client)
        if user:
            client.login(user, password)
        return client

    def pop3(self, user="alice@example.org", password=PASSWORD):
        client = self.connect(poplib.POP3, "pop3", timeout=60 * TIME_FACTOR)
        self.connected.add(client)
        if user:
            client.user(user)
            client.pass_(password)
        return client

    def smtp(self):
        return smtplib.SMTP("127.0.0.1", self.port("smtp"), timeout=60 * TIME_FACTOR)

    def submission(self, user="alice@example.org", password=PASSWORD):
        client = self.connect(smtplib.SMTP, "submission", timeout=60 * TIME_FACTOR)
        client.starttls(context=self.tls_context())
        self.connected.add(client)
        if user:
            client.login(user, password)
        return client

    def lmtp(self):
        return smtplib.LMTP("127.0.0.1", self.port("lmtp"))

    def deliver(self, content, to="alice@example.org", sender="sender@example.net"):
        """One mail by LMTP, on a connection of its own."""
        with self.lmtp() as client:
            return client.sendmail(sender, to if isinstance(to, list) else [to], content)


def needs(program):
    """The path of a client program that ./test has installed."""
    basic_tier.require(program)
    path = shutil.which(program)
    assert path, f"{program} is not installed: tools/install-packages full"
    return path


def counterpart(name, program):
    """The command for a program of a counterpart from tools/packages."""
    unpacked(name)
    return [pathlib.Path(__file__).parents[2] / "tools/in-counterpart", name, program]
