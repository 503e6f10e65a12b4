"""A real Mailman 3 on loopback, with the runners that mail passes through. It needs root."""

import contextlib
import os
import signal
import sqlite3
import subprocess

from support.name_server import counterpart
from support.patience import until
from support.postfix import is_listening

# The master would start a process for each runner, and each takes seconds to load. This script loads Mailman once.
SCRIPT = """
import os, sys, time
from mailman.core.initialize import initialize
initialize(sys.argv[1])
from mailman.app.lifecycle import create_list
from mailman.bin.runner import make_runner
from mailman.config import config
from mailman.interfaces.domain import IDomainManager
from zope.component import getUtility

getUtility(IDomainManager).add(sys.argv[2].partition("@")[2])
create_list(sys.argv[2])
config.db.commit()
config.db.store.close()
if not os.fork():
    make_runner("lmtp", 0, 1).run()
runners = [make_runner(name, 0, 1) for name in ("command", "in", "pipeline", "virgin", "out", "bounces")]
while True:
    if not sum([runner._one_iteration() for runner in runners]):
        time.sleep(0.05)
"""
CONFIGURATION = """
[mailman]
layout: test
[paths.test]
var_dir: {folder}
"""


class Mailman:
    """`mta` is that section of mailman.cfg, in which `port` is the LMTP port."""

    def __init__(self, folder, mta, port, list_address):
        self.folder, self.port, self.list_address = folder, port, list_address
        self.process = None
        folder.mkdir()
        (folder / "mailman.cfg").write_text(CONFIGURATION.format(folder=folder) + mta)

    def __enter__(self):
        root, environment = counterpart("mailman")
        environment["PYTHONPATH"] = str(root / "usr/lib/python3/dist-packages")
        environment["PYTHONPYCACHEPREFIX"] = str(root / "pycache")
        command = ["/usr/bin/python3", "-c", SCRIPT, self.folder / "mailman.cfg", self.list_address]
        self.process = subprocess.Popen(command, env=environment, cwd=self.folder, start_new_session=True)
        until(lambda: self.process.poll() is not None or is_listening(self.port), 60)
        assert self.process.poll() is None, "Mailman has ended"
        return self

    def __exit__(self, *_):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def query(self, statement):
        with contextlib.closing(sqlite3.connect(self.folder / "data/mailman.db", timeout=30)) as database:
            return database.execute(statement).fetchall()
