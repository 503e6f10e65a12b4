"""A real nsd that serves a signed root zone on a free loopback port, so that no test needs the public DNS.

    with NameServer(["example.net. MX 10 mx.example.net.", "mx.example.net. A 127.0.0.1"]) as names:
        settings = names.settings()    # {"dns.resolvers": ..., "dns.trust_anchor": ...}
        names.add("example.net. TXT " + txt("v=spf1 -all"))

A record is "NAME. TYPE DATA" in zone file syntax. Its TTL is 0 unless `ttl` is given, so changes show at once.
Records below a name in `unsigned` are served without DNSSEC, and those below a name in `bogus` fail validation.
With `strips`, nothing is signed, as behind a resolver that removes DNSSEC records.
"""

import os
import pathlib
import re
import shutil
import socket
import struct
import subprocess
import tempfile
import time

from support import claims
from support.on_demand import unpacked
from support.patience import deadline, until

START_SECONDS = 90


def txt(text):
    """The data of a TXT record of any length."""
    parts = [text[at : at + 255] for at in range(0, len(text), 255)] or [""]
    return " ".join('"' + part.replace("\\", "\\\\").replace('"', '\\"') + '"' for part in parts)


def can_bind(port):
    """For both TCP and UDP."""
    with socket.socket() as stream, socket.socket(type=socket.SOCK_DGRAM) as datagrams:
        stream.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            stream.bind(("127.0.0.1", port))
            datagrams.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


# A loopback port that no other test takes before its server has started, or while it restarts.
free_port = claims.Ports(range(30000, 32700), [0], 200, can_bind).take


def counterpart(name):
    """The folder of an unpacked counterpart, and an environment that finds its programs and libraries."""
    root = unpacked(name).resolve()
    libraries = [*root.glob("usr/lib/*-linux-gnu"), *root.glob("lib/*-linux-gnu"), root / "usr/lib" / name]
    return root, {
        "PATH": f"{root}/usr/sbin:{root}/usr/bin:{os.environ['PATH']}",
        "LD_LIBRARY_PATH": ":".join(map(str, libraries)),
    }


def _absolute(name):
    return name.lower().rstrip(".") + "."


class NameServer:
    def __init__(self, records=(), unsigned=(), bogus=(), ttl=0, strips=False, at=None):
        self.records = list(records)
        self.unsigned = [_absolute(name) for name in unsigned]
        self.bogus = [_absolute(name) for name in bogus]
        self.ttl = ttl
        self.strips = strips
        self.port = free_port()
        self.at = at  # a further address and port
        self._environment = counterpart("nsd")[1]
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="nsd"))
        self.folder.chmod(0o755)
        self._process = None
        self._serial = 0
        self._key = self._run("ldns-keygen", "-a", "ECDSAP256SHA256", "-k", ".")
        self.trust_anchor = self.folder / f"{self._key}.ds"

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()
        shutil.rmtree(self.folder)

    def settings(self):
        """The settings that make Holdfast ask only this server."""
        return {"dns.resolvers": f"127.0.0.1:{self.port}", "dns.trust_anchor": str(self.trust_anchor)}

    def set(self, records):
        """Replaces all records, and returns when they are served."""
        self.records = list(records)
        self.stop()
        self.start()

    def add(self, *records):
        self.set([*self.records, *records])

    def replace(self, name, kind, *values):
        """Replaces the records of one name and type. Without values, it removes them."""
        key = [_absolute(name), kind]
        kept = [line for line in self.records if [_absolute(line.split()[0]), line.split()[1]] != key]
        self.set([*kept, *(f"{key[0]} {kind} {value}" for value in values)])

    def start(self):
        self._write_zones()
        with open(self.folder / "log", "w") as log:
            self._process = subprocess.Popen(
                ["nsd", "-d", "-c", self.folder / "nsd.conf"], env=self._environment, stdout=log, stderr=log
            )
        end = deadline(START_SECONDS)
        while not self._answers():
            if self._process.poll() is not None or time.monotonic() > end:
                self.stop()
                raise AssertionError("nsd did not start: " + (self.folder / "log").read_text())
            time.sleep(0.01)

    def stop(self):
        if not self._process:
            return
        self._process.terminate()
        self._process.wait()
        self._process = None
        # Its child processes hold the port a little longer.
        until(lambda: can_bind(self.port), START_SECONDS, 0.01, lambda: "nsd did not stop")

    def ask(self, query):
        """The response to a query in wire format."""
        with socket.socket(type=socket.SOCK_DGRAM) as client:
            client.sendto(query, ("127.0.0.1", self.port))
            return client.recv(65535)

    def _answers(self):
        with socket.socket(type=socket.SOCK_DGRAM) as client:
            client.settimeout(0.2)
            client.connect(("127.0.0.1", self.port))
            try:
                client.send(struct.pack("!6HBHH", 1, 0, 1, 0, 0, 0, 0, 6, 1))  # the root's SOA
                return client.recv(4096)[3] & 0xF == 0
            except OSError:
                return False

    def _run(self, *command):
        done = subprocess.run(command, cwd=self.folder, env=self._environment, capture_output=True, text=True)
        assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
        return done.stdout.strip()

    def _write_zones(self):
        self._serial += 1
        zones = {
            zone: [f"{zone} SOA ns.invalid. root.invalid. {self._serial} 1 1 1 {self.ttl}", f"{zone} NS ns.invalid."]
            for zone in [".", *self.unsigned, *self.bogus]
        }
        zones["."] += [f"{zone} NS ns.invalid." for zone in [*self.unsigned, *self.bogus]]
        # A DS record promises signatures, which the zone does not have.
        zones["."] += [f"{zone} DS 1 13 2 {'0' * 64}" for zone in self.bogus]
        for line in self.records:
            name, rest = line.split(None, 1)
            name = _absolute(name)
            zone = max((zone for zone in zones if zone == "." or f".{name}".endswith(f".{zone}")), key=len)
            zones[zone].append(f"{name} {rest}")

        further = "ip-address: {}@{}".format(*self.at) if self.at else ""
        configuration = f"""server:
    ip-address: 127.0.0.1@{self.port}
    {further}
    username: ""
    chroot: ""
    database: ""
    pidfile: ""
    zonesdir: "{self.folder}"
    zonelistfile: "{self.folder}/zone.list"
    xfrdfile: ""
    xfrdir: "{self.folder}"
    rrl-ratelimit: 0
remote-control:
    control-enable: no
"""
        for number, (zone, lines) in enumerate(zones.items()):
            path = self.folder / f"zone{number}"
            path.write_text("".join(re.sub(r"\s+", f" {self.ttl} IN ", line, count=1) + "\n" for line in lines))
            if zone == "." and not self.strips:
                self._run("ldns-signzone", "-i", "20200101", "-o", ".", "-f", f"{path}.signed", str(path), self._key)
                path = f"{path}.signed"
            configuration += f'zone:\n    name: "{zone}"\n    zonefile: "{path}"\n'
        (self.folder / "nsd.conf").write_text(configuration)
