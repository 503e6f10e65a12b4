"""A server in which a chosen request to the store fails. interrupt.c is the other side."""

import contextlib
import enum
import json
import mmap
import os
import shutil
import socket
import subprocess
import time
from dataclasses import dataclass

from support.on_demand import built
from support.patience import deadline
from support.server import Server

FAULT, CALLER, COUNTDOWN, STAYS_DOWN, WATCHED, HOLDS_BACKGROUND, COUNT, WRITES, REQUESTS = range(9)
CLIENTS, TASKS, START = 1, 2, 4
REQUESTS_MAX = 30000


class Kind(enum.IntEnum):
    NONE = 1
    REFUSED = 2
    UNCERTAIN_APPLIED = 3
    UNCERTAIN_NOT_APPLIED = 4
    MISSING = 5
    DAMAGED = 6
    DELAYED = 7


class Access(enum.IntEnum):
    ROW_READ = 0
    ROW_WRITE = 1
    CONTENT_READ = 2
    CONTENT_WRITE = 3


@dataclass(frozen=True)
class Request:
    """A request is found again by its call stack, because a cache that hits or misses shifts all later positions."""

    caller: int = 0
    repetition: int = 0  # among that caller's requests, from 1
    position: int = 0  # in the undisturbed run


@dataclass(frozen=True)
class Fault:
    kind: Kind = Kind.NONE
    request: Request = Request()
    stays_down: bool = False

    def __str__(self):
        return f"request {self.request.position} {self.kind.name.lower()}{', then an outage' * self.stays_down}"


@dataclass
class Response:
    status: int
    body: object
    warning: str


class FaultyServer(Server):
    """It keeps one connection to the control socket, because a check reads hundreds of routes."""

    def __init__(self, folder, settings):
        super().__init__(folder, settings)
        self.control_file = self.folder / "faults"
        self.control_file.write_bytes(bytes(8 * (REQUESTS + 2 * REQUESTS_MAX)))
        with self.control_file.open("r+b") as file:
            self.shared = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")
        self.state = self.folder / "state"  # what save() and restore() copy
        self.data = self.state / "data"
        self.state.mkdir()
        self.channel = None
        self.receiver = None  # of its webhooks
        self.old = None  # the server that users move from
        self.use_clock()

    def spawn(self):
        self.write_configuration()
        environment = os.environ | {"SSL_CERT_FILE": os.devnull, "HOLDFAST_FAULTS": str(self.control_file)}
        command = [built("tests/admin/interrupted/holdfastd-interrupted"), "--config", self.config, "--data", self.data]
        with self.log.open("wb") as log:
            self.process = subprocess.Popen([*self.clock_prefix(), *command], stdout=log, stderr=log, env=environment)

    def start(self):
        self.spawn()
        end = deadline(90)
        while not self.is_ready():
            assert self.is_running() and time.monotonic() < end, self.log_text()
            time.sleep(0.002)
        return self.settle()

    def is_ready(self):
        with contextlib.suppress(FileNotFoundError, ConnectionError):
            self.open_channel()
            return self.ask("GET", "/ready").status == 200
        return False

    def open_channel(self):
        if self.channel:
            self.channel.close()
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(120)
            connection.connect(f"{self.data}/control")
            self.channel = connection.makefile("rwb")

    def skip_time(self, seconds):
        """The server closes a connection after a minute of silence, and skipped time counts."""
        super().skip_time(seconds)
        self.open_channel()

    def ask(self, method, path, body=None):
        content = b"" if body is None else json.dumps(body).encode()
        head = f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(content)}\r\n"
        self.channel.write(head.encode() + b"Content-Type: application/json\r\n\r\n" + content)
        self.channel.flush()

        first = self.channel.readline()
        if not first:
            raise ConnectionError(f"no response to {method} {path}:\n{self.log_text()[-3000:]}")
        fields = {}
        while (line := self.channel.readline()) != b"\r\n":
            name, _, value = line.decode().partition(":")
            fields[name.lower()] = value.strip()
        text = self.channel.read(int(fields.get("content-length", 0))).decode(errors="replace")
        if fields.get("connection") == "close":
            self.open_channel()

        warning = " ".join(value for name, value in fields.items() if "warning" in name)
        is_json = "json" in fields.get("content-type", "") and text
        return Response(int(first.split()[1]), json.loads(text) if is_json else text, warning)

    def do(self, method, path, body=None):
        response = self.ask(method, f"/v1/{path}", body)
        assert response.status < 300, (method, path, response)
        return response.body

    def await_task(self, id):
        """From now on only the task's threads meet the fault, and the test's own requests do not."""
        self.shared[WATCHED] &= ~CLIENTS
        end = deadline(60)
        while (task := self.do("GET", f"tasks/{id}"))["state"] in ("queued", "running"):
            assert time.monotonic() < end, task
            time.sleep(0.003)
        return task

    def save(self, folder):
        self.settle().stop()
        self.check_log()
        shutil.copytree(self.state, folder, ignore=shutil.ignore_patterns("control"))

    def put_back(self, folder):
        if self.is_running():
            self.kill()
        self.check_log()
        shutil.rmtree(self.state)
        shutil.copytree(folder, self.state)
        self.clock.skip(-self.clock.skipped)

    def restore(self, folder):
        self.put_back(folder)
        return self.start()

    @contextlib.contextmanager
    def failing(self, fault, threads):
        self.shared[CALLER], self.shared[COUNTDOWN] = fault.request.caller, fault.request.repetition
        self.shared[STAYS_DOWN] = fault.stays_down
        self.shared[WATCHED] = threads
        self.shared[COUNT] = self.shared[WRITES] = 0
        self.shared[FAULT] = fault.kind
        try:
            yield
        finally:
            self.shared[FAULT] = 0

    @property
    def has_written(self):
        return self.shared[WRITES] > 0

    @property
    def has_failed(self):
        return self.shared[COUNTDOWN] <= 0

    def requests(self):
        """(its Access, its caller) of each request during the last Fault of the kind NONE."""
        count = self.shared[COUNT]
        assert count <= REQUESTS_MAX
        return [(Access(self.shared[REQUESTS + 2 * i]), self.shared[REQUESTS + 2 * i + 1]) for i in range(count)]
