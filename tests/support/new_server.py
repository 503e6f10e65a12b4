"""A server that runs with the configuration of `holdfastctl init`."""

import getpass
import os
import subprocess

from support.server import HOLDFASTCTL, Server

LISTENERS = {
    "SMTP__LISTEN": "smtp",
    "SUBMISSION__LISTEN": "submission",
    "SUBMISSION__LISTEN_TLS": "submission_tls",
    "IMAP__LISTEN": "imap",
    "IMAP__LISTEN_TLS": "imap_tls",
    "MANAGESIEVE__LISTEN": "managesieve",
    "JMAP__LISTEN_TLS": "jmap_tls",
    "ADMIN__LISTEN": "admin",
    "ADMIN__SELF_SERVICE_LISTEN_TLS": "self_service_tls",
}


class NewServer(Server):
    """Environment variables move its ports and its DNS to loopback, and carry `settings`."""

    user = getpass.getuser()

    def __init__(self, folder, names, settings=None):
        (folder / "holdfast").mkdir()
        super().__init__(folder / "holdfast", names.settings() | (settings or {}))
        self.settings = self.everywhere | self.settings

    def environment(self):
        values = {name: f"127.0.0.1:{self.port(port)}" for name, port in LISTENERS.items()}
        values |= {name.upper().replace(".", "__"): value for name, value in self.settings.items()}
        return ["env", *(f"HOLDFAST__{name}={value}" for name, value in values.items())]

    def init(self, *options, path=os.defpath, host="mail.example.org", password=""):
        command = [HOLDFASTCTL, "--config", self.config, "--data", self.data, "init", "--user", self.user]
        command += ["example.org", host, *options]
        variables = [f"PATH={path}", f"PGPASSWORD={password}"]
        return subprocess.check_output([*self.environment(), *variables, *command], text=True)

    def write_configuration(self):
        pass

    def start(self, wait=True, prefix=()):
        return super().start(wait, [*self.environment(), *prefix])
