"""Moves a test's server to other stores."""

import copy
import subprocess

from support.patience import TIME_FACTOR
from support.server import HOLDFASTCTL


def successor(server, stores, name="new", in_place=False):
    """The same server, ports included, with other stores."""
    new = copy.copy(server)
    new.data, new.config, new.process = server.folder / f"{name}-data", server.folder / f"{name}.conf", None
    if in_place:
        new.data = server.data
    new.settings = server.settings | stores | {"data": new.data}
    new.write_configuration()
    return new


def store(server, *words, check=True):
    server.write_configuration()
    return server.ctl("--config", server.config, "store", *words, check=check, seconds=7200)


def start_store(server, *words):
    command = [HOLDFASTCTL, "--data", server.data, "--config", server.config, "store", *words]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def refusal(server):
    """What a server says that must not start."""
    before = len(server.log_text())
    server.start(wait=False)
    try:
        assert server.process.wait(45 * TIME_FACTOR) == 78, server.log_text()
    finally:
        server.kill()
    return server.log_text()[before:]


def as_fallback(bucket):
    """The settings that make the store of these settings the fallback."""
    section = {f"fallback_{name}": value for name, value in bucket.items() if name.startswith("s3.")}
    return section | {"content.fallback_store": "s3"}
