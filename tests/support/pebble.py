"""Pebble, the ACME server of Let's Encrypt for tests, on loopback."""

import contextlib
import json
import socket
import ssl
import subprocess
import urllib.request

from support.name_server import free_port
from support.patience import until
from support.server import needs


def self_signed(folder, name):
    """Writes fullchain.pem and privkey.pem, as in one of certbot's folders."""
    folder.mkdir()
    request = f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name}"
    files = ["-addext", f"subjectAltName=DNS:{name}", "-keyout", "privkey.pem", "-out", "fullchain.pem"]
    subprocess.run([*request.split(), *files], cwd=folder, check=True, capture_output=True)
    return folder


class Pebble:
    def __init__(self, folder, names, lifetime_s=90 * 86400, http_port=None):
        self.folder, self.names = self_signed(folder, "localhost"), names
        self.ca_file = folder / "fullchain.pem"
        self.port, self.management_port, self.http_port = free_port(), free_port(), http_port or free_port()
        settings = {
            "listenAddress": f"127.0.0.1:{self.port}",
            "managementListenAddress": f"127.0.0.1:{self.management_port}",
            "certificate": str(self.ca_file),
            "privateKey": str(folder / "privkey.pem"),
            "httpPort": self.http_port,
            "certificateValidityPeriod": lifetime_s,
        }
        (folder / "pebble.json").write_text(json.dumps({"pebble": settings}))

    def __enter__(self):
        command = [needs("pebble"), "-config", "pebble.json", "-dnsserver", f"127.0.0.1:{self.names.port}"]
        environment = {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"}
        with (self.folder / "log").open("w") as log:
            self.process = subprocess.Popen(command, cwd=self.folder, env=environment, stdout=log, stderr=log)
        until(self.listens)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def listens(self):
        assert self.process.poll() is None, (self.folder / "log").read_text()
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.port)):
            return True
        return False

    def options(self):
        """For acme.ini."""
        return f"server = https://localhost:{self.port}/dir\nhttp-01-port = {self.http_port}\n"

    def root(self):
        """The certificate that its certificates lead to."""
        tls = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.ca_file))
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), tls)
        with opener.open(f"https://localhost:{self.management_port}/roots/0") as response:
            return response.read().decode()
