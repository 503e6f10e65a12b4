"""The settings that `holdfastctl init` writes, and where the tests' servers differ from them."""

import functools
import getpass
import pathlib
import re
import subprocess
import tempfile

import yaml

from support import empty_dns
from support.on_demand import BUILD

LEFT_OUT = {
    r"user|data|tls\.(certificate|key)|.*listen(_tls)?|admin\.token_file": "Each server has its own paths and ports.",
    r"dns\..*": "No test may reach the system's resolver.",
    r"store_exists": "A server makes its own store, which takes less time than init.",
    r"server\.operator": "It names a user whom init creates.",
    r"backup\.directory": "A run at the start would be counted in whatever a test counts.",
}
CHANGED = {
    # A cluster without a backup destination would have a finding.
    "backup.required": "no",
    # The tests' accounts are small, and would have no index.
    "search.small_account": "0",
}
# Keys of 2048 bits would take an eighth of the server tests' CPU time. Older releases lack this setting.
QUICK_KEYS = {"tests.dkim_bits": "1024"}


@functools.cache
def written_by(holdfastctl=BUILD / "src/holdfastctl"):
    """{"section.key": value}, without LEFT_OUT."""
    environment = {
        f"HOLDFAST__{name.upper().replace('.', '__')}": value for name, value in empty_dns.settings().items()
    }
    with tempfile.TemporaryDirectory() as folder:
        config = pathlib.Path(folder, "holdfast.conf")
        command = [holdfastctl, "--config", config, "--data", f"{folder}/data", "init", "--user", getpass.getuser()]
        # With this PATH, init finds no rspamd to configure.
        subprocess.check_output([*command, "example.org", "mail.example.org"], env=environment | {"PATH": folder})
        # init may write a section twice, and a loaded mapping would keep only the last.
        written = yaml.compose(config.read_text())

    settings = {}
    for section, body in written.value:
        members = body.value if isinstance(body, yaml.MappingNode) else [(None, body)]
        for key, node in members:
            value = ", ".join(one.value for one in node.value) if isinstance(node, yaml.SequenceNode) else node.value
            settings[f"{section.value}.{key.value}" if key else section.value] = value
    return {name: value for name, value in settings.items() if not re.fullmatch("|".join(LEFT_OUT), name)}


def for_tests():
    return written_by() | CHANGED | QUICK_KEYS
