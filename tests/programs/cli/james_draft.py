"""Runs `holdfastctl convert james`, and a server with its draft."""

import json
import os
import pathlib
import subprocess

from support.server import HOLDFASTCTL, Server

PIPELINE = pathlib.Path(__file__).with_name("james_conf") / "mailetcontainer.xml"


class Draft:
    def __init__(self, conf, folder, environment=None):
        options = [] if environment is None else ["--environment"]
        command = [HOLDFASTCTL, "--json", "convert", "james", conf, folder, *options]
        self.folder = folder
        self.done = subprocess.run(
            command,
            capture_output=True,
            text=True,
            env=os.environ | (environment or {}),
        )
        assert "Sanitizer" not in self.done.stderr

    def findings(self, kind):
        return [f"{one['where']}: {one['text']}" for one in json.loads(self.done.stdout)[kind]]

    def settings(self):
        settings, section = {}, ""
        for line in (self.folder / "holdfast.conf").read_text().splitlines():
            name, _, value = line.partition(":")
            if line.startswith("  "):
                settings[f"{section}.{name.strip()}"] = json.loads(value)
            section = name if line.endswith(":") else section
        return settings

    def server(self, folder):
        """With the test's own ports, without the checks that need DNS, and with the queue released."""
        folder.mkdir()
        own = {name: value for name, value in self.settings().items() if ".listen" not in name}
        return Server(
            folder,
            own | {"smtp.mx_checks": "no", "outbound.hold": "no"},
        )
