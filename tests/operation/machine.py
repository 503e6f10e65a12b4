"""The server of the company, with its disks, its counterparts and a clock that the test moves."""

import contextlib
import getpass
import json
import re
import shutil
import subprocess
import time

from support import control
from support.backups import key_file
from support.clock import Clock
from support.disks import small_disk
from support.milter import Milter
from support.name_server import NameServer
from support.new_server import LISTENERS
from support.patience import TIME_FACTOR, until
from support.server import Server
from support.smtp_peer import Peer

MINUTE, HOUR, DAY = 60, 3600, 86400
DISK_MIB = 4096
HOST = "mail.example.org"
RECORDS = ["example.net. MX 10 mx.example.net.", "mx.example.net. A 127.0.0.1", 'example.net. TXT "v=spf1 +all"']
# Mail to these goes past the relay, to an address where nothing listens.
DEAD_DOMAINS = [f"dead{number}.example" for number in range(3)]
RECORDS += [f"{name}. A 127.0.0.2" for name in DEAD_DOMAINS]

# They stand in for the jumps of the clock.
SHORT_INTERVALS = {
    "backup.interval": "10 s",
    "backup.max_age": "1 h",
    "queue.retry_min": "1 s",
    "queue.retry_max": "2 s",
    "health.probe_interval": "1 s",
    "content.reclaim_interval": "5 s",
    "tests.token_period": "1 s",
}


class Strangers:
    """What other domains say to RCPT: some addresses are mistyped, and some must try twice."""

    def __init__(self):
        self.seen = set()

    def __call__(self, line):
        is_new = line not in self.seen
        self.seen.add(line)
        if "<typo" in line:
            return "550 5.1.1 Bad address" if len(self.seen) % 2 else "550 No such user here"
        return "450 4.7.1 Greylisted" if "<grey" in line and is_new else None


class Node(Server):
    """Runs the programs of `build` with the configuration of `init`. The environment carries `settings`."""

    def __init__(self, folder, config, clock, build, settings):
        folder.mkdir()
        super().__init__(folder, settings)
        self.config, self.clock, self.build = config, clock, build

    def command(self, program, *arguments):
        values = {name: f"127.0.0.1:{self.port(port)}" for name, port in LISTENERS.items()}
        values |= {name.upper().replace(".", "__"): value for name, value in self.settings.items()}
        variables = [f"HOLDFAST__{name}={value}" for name, value in (values | {"DATA": self.data}).items()]
        return [*self.clock.prefix, *variables, self.build / "src" / program, "--config", self.config, *arguments]

    def ctl(self, *arguments, check=True, text=None):
        command = self.command("holdfastctl", "--data", self.data, *arguments)
        done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=120 * TIME_FACTOR)
        assert not check or done.returncode == 0, done.stderr + done.stdout
        return done

    def write_configuration(self):
        pass

    def start(self):
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(self.command("holdfastd"), stdout=log, stderr=log)
        until(lambda: self.answers() or not self.is_running(), every=0.02)
        assert self.is_running(), self.log_text()[-3000:]
        return self

    def answers(self):
        """Unlike readiness, this holds on a full disk too."""
        with contextlib.suppress(OSError):
            return json.loads(control.request(self.data, "GET", "/v1/status")[1]).get("uncertain") is not None
        return False


class Machine(contextlib.ExitStack):
    """`new_stores` returns the settings of an empty database; without it, the store is embedded.
    `copy_database` takes such settings, and returns those of a copy. `content` has the settings of a bucket."""

    def __init__(self, folder, build, new_stores=dict, clock_jumps=True, *, copy_database=None, content=None):
        super().__init__()
        self.copy_database, self.content = copy_database, content or {}
        self.folder, self.build, self.new_stores, self.clock_jumps = folder, build, new_stores, clock_jumps
        self.etc = folder / "etc"
        self.renews_certificate, self.certificate_end = True, 0
        self.drills = self.copies = 0

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            self.etc.mkdir()
            self.clock = Clock(self.folder, self.clock_jumps)
            self.data_disk = stack.enter_context(small_disk(self.folder / "data-disk", DISK_MIB))
            self.backup_disk = stack.enter_context(small_disk(self.folder / "backup-disk", DISK_MIB))
            self.names = stack.enter_context(NameServer(RECORDS, strips=True))
            self.filter = stack.enter_context(Milter())
            self.relay = stack.enter_context(Peer(RCPT=Strangers()))
            self.backup = self.backup_disk / "backup"
            self.backup.mkdir()
            self.key = key_file(self.etc / "backup.key")
            self.key_in_safe = shutil.copy(self.key, self.folder / "key-in-safe")
            self.settings = self.names.settings() | {
                "dns.trust_anchor": "off",
                "dns.timeout": "500 ms",
                "backup.directory": self.backup,
                "backup.key_file": self.key,
                "milter.servers": self.filter.address,
                "outbound.relay": f"127.0.0.1:{self.relay.port}",
                # The cost of hashes would be most of what the test waits for.
                "password.memory": "64 KiB",
                "password.rounds": "1",
                "password.scram_iterations": "4096",
            }
            routes = self.etc / "routes.yaml"
            routes.write_text(json.dumps([{"name": "direct", "recipients": DEAD_DOMAINS, "relay": "mx"}]))
            self.settings |= {"outbound.routes_file": routes, "outbound.mx_port": self.relay.port}
            self.settings |= {} if self.clock_jumps else SHORT_INTERVALS
            self.node = Node(self.folder / "node", self.etc / "holdfast.conf", self.clock, self.build, self.settings)
            self.node.data = self.data_disk / "data"
            if self.content and self.is_embedded():
                self.node.settings = self.settings | self.content
            self.node.ctl("init", "--user", getpass.getuser(), "example.org", HOST)
            if not self.is_embedded():  # it starts on an empty database, not on the store that init has made
                self.node.config.write_text(self.node.config.read_text().replace("store_exists: yes\n", ""))
            self.lose_stores()
            self.renew_certificate_if_due()
            stack.enter_context(self.node).start()
            if not self.is_embedded():
                self.node.add_domain("example.org")
                self.node.add_user("postmaster@example.org")
            self.enter_context(stack.pop_all())
        return self

    def is_embedded(self):
        return self.new_stores is dict

    def lose_stores(self):
        """Leaves the node with an empty database, if it has one."""
        if stores := self.new_stores():
            shutil.rmtree(self.node.data, ignore_errors=True)
            self.node.settings = self.settings | self.content | stores
            self.node.ctl("schema", "create")

    def copy_node(self):
        """A node with a copy of the data and the same settings. Both are stopped afterwards."""
        self.node.stop()
        self.copies += 1
        settings = self.node.settings | ({} if self.is_embedded() else self.copy_database(self.node.settings))
        node = Node(self.folder / f"copy{self.copies}", self.node.config, self.clock, self.node.build, settings)
        shutil.copytree(self.node.data, node.data)
        return self.enter_context(node)

    def upgrade(self, build):
        """As the guide says: set the level just before the new release is installed."""
        self.node.stop()
        self.node.config.write_text(self.node.config.read_text().replace("_level: 2", "_level: 8"))
        self.node.build = build
        # Larger caches would still be filling at the end of the year, which looks like a leak.
        self.settings["memory.limit"] = "128 MiB"
        self.node.start()

    def renew_certificate_if_due(self):
        """As certbot does: for 90 days, when 30 are left."""
        if self.renews_certificate and self.certificate_end < self.clock.now() + 30 * DAY and not self.clock.shared[1]:
            request = f"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN={HOST}"
            files = ["-addext", f"subjectAltName=DNS:{HOST}", "-keyout", "key.new", "-out", "chain.new"]
            folder = self.etc / "tls"
            command = [*self.clock.prefix, "openssl", *request.split(), *files]
            subprocess.run(command, cwd=folder, check=True, capture_output=True)
            (folder / "key.new").replace(folder / "privkey.pem")
            (folder / "chain.new").replace(folder / "fullchain.pem")
            self.certificate_end = self.clock.now() + 90 * DAY
            if self.node.is_running():
                self.node.reload()

    def findings(self):
        return control.get(self.node.data, "/v1/health")["findings"]

    def is_busy(self):
        status, text = control.request(self.node.data, "GET", "/v1/tasks")
        return status == 200 and any(task["state"] in ("queued", "running") for task in json.loads(text)["tasks"])

    def await_backup(self, may_fail):
        """Until the schedule has made a new run, or health says why not."""
        begun, record = time.time(), self.node.data / "LAST_BACKUP"

        def has_ended():
            is_done = record.exists() and record.stat().st_mtime > begun
            return is_done or (may_fail and any(re.search("backup|clock", finding) for finding in self.findings()))

        until(has_ended, every=0.5, shows=self.findings)

    def jump(self, seconds):
        """The replies of a database or bucket take real time, so background jobs get some to finish first. In a
        mishap they may not finish, which is the 503."""
        if self.clock_jumps and (self.content or not self.is_embedded()):
            status, text = control.request(self.node.data, "GET", f"/v1/tests/idle?seconds={round(5 * TIME_FACTOR)}")
            assert status in (204, 503), text
        self.clock.skip(seconds)

    def pass_time(self, seconds):
        """Skips that time, and lets the server do what has become due. A jump ends the deadline of all work
        that is under way, so it waits for the tasks. One that never ends is health's business."""
        self.jump(seconds)
        if not self.clock_jumps:
            return
        time.sleep(0.06)
        self.jump(11)  # the workers' polling intervals
        time.sleep(0.04)
        has_room = shutil.disk_usage(self.data_disk).free > 1 << 30
        end = time.monotonic() + (10 * TIME_FACTOR if has_room else 0.5)
        while self.is_busy() and time.monotonic() < end:
            time.sleep(0.04)
            self.clock.skip(1)

    @contextlib.contextmanager
    def drill(self):
        """An embedded server, restored from the backup with the key from the safe. None if the restore fails."""
        self.drills += 1
        settings = self.settings | {"backup.key_file": self.key_in_safe, "outbound.hold": "yes"}
        settings["backup.interval"] = "0"
        node = Node(self.folder / f"drill{self.drills}", self.node.config, self.clock, self.node.build, settings)
        with node:
            yield node.start() if node.ctl("restore", check=False).returncode == 0 else None
        shutil.rmtree(node.folder)
