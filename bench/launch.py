"""Runs a benchmark with the settings that `holdfastctl init` writes: launch.py MODULE [OPTION...]

bench/run starts every benchmark through this, so it covers all their servers, however they are made."""

import contextlib
import pathlib
import re
import runpy
import sys
import tempfile

import yaml  # type: ignore[import-untyped]

from support.name_server import NameServer
from support.new_server import NewServer
from support.server import Server

# The paths, ports and resolver of one installation. A benchmark's servers get others, or none.
LOCAL = re.compile(r"user|data|store_exists|tls\.(certificate|key)|dns\..*|.*listen(_tls)?|.*(_file|directory)")


def settings_of_init(names: NameServer) -> dict[str, str]:
    with tempfile.TemporaryDirectory() as folder:
        server = NewServer(pathlib.Path(folder), names)
        server.init()
        # init may write a section twice, and a loaded mapping would keep only the last.
        written = yaml.compose(server.config.read_text())

    settings = {}
    for section, body in written.value:
        members = body.value if isinstance(body, yaml.MappingNode) else [(None, body)]
        for key, node in members:
            value = ", ".join(one.value for one in node.value) if isinstance(node, yaml.SequenceNode) else node.value
            settings[f"{section.value}.{key.value}" if key else section.value] = value
    return {name: value for name, value in settings.items() if not LOCAL.fullmatch(name)}


if __name__ == "__main__":
    del sys.argv[0]
    with contextlib.ExitStack() as stack:
        if "--help" not in sys.argv:
            # With init's settings, SMTP defers mail while the sender's DNS lookups fail.
            names = stack.enter_context(NameServer([]))
            Server.base_settings = settings_of_init(names) | names.settings() | {"backup.required": "no"}
        runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
