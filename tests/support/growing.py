"""Moves a test's server to other stores."""

import contextlib
import copy
import fcntl
import os
import pathlib
import re
import select
import shutil
import subprocess
import tempfile
import textwrap

from support.backups import ALICE, assert_sound, back_up, key_file, noise
from support.name_server import NameServer
from support.new_server import NewServer
from support.patience import TIME_FACTOR
from support.server import HOLDFASTCTL, QUICK_TOKEN

GUIDE = pathlib.Path(__file__).parents[2] / "docs/guides/growing.md"
STAGES = ["Copying.", "Verifying.", "Catching up.", "Reading with the new settings.", "Stopping the server."]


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
    return section | QUICK_TOKEN | {"content.fallback_store": "s3"}


class Site(NewServer):
    """Root operates it, with the umask 077, and the server has a user of its own."""

    user = "nobody"

    def __init__(self, folder, names):
        super().__init__(folder, names, {"lmtp.listen": "", "password.memory": "64 KiB", "password.rounds": 1})
        self.settings["lmtp.listen"] = f"127.0.0.1:{self.port('lmtp')}"

    def share(self, name, text):
        """Writes a file beside the configuration, for root and the server's group."""
        path = self.folder / name
        path.write_text(text)
        shutil.chown(path, group="nogroup")
        path.chmod(0o640)
        return path

    def command(self, *words):
        return [*self.environment(), HOLDFASTCTL, "--config", self.config, *words]

    def run(self, *words):
        return subprocess.run(self.command(*words), capture_output=True, text=True, umask=0o77)

    def files_of_root(self):
        return [path for path in self.data.rglob("*") if path.lstat().st_uid == 0]

    def bodies(self):
        with self.imap(tls=True) as client:
            count = int(client.select("INBOX")[1][0])
            return [client.fetch(str(number + 1), "(BODY.PEEK[])")[1][0][1] for number in range(count)]

    @contextlib.contextmanager
    def switch_held_in(self, stage, config):
        """Yields the command and the rest of its messages. Its pipe has room for one message, so it cannot announce the
        stage after this one."""
        reading, writing = os.pipe2(os.O_DIRECT | os.O_CLOEXEC)
        fcntl.fcntl(writing, fcntl.F_SETPIPE_SZ, 1)
        words = ["env", "--default-signal=INT", *self.command("store", "switch", config)]
        command = subprocess.Popen(words, stderr=writing, umask=0o77)
        os.close(writing)
        with open(reading, "rb", buffering=0) as messages:
            try:
                said = ""
                while STAGES[max(STAGES.index(stage) - 1, 0)] not in said:
                    assert (message := messages.read(1 << 16)), said
                    said += message.decode()
                select.select([messages], [], [])
                yield command, messages
            finally:
                command.kill()
                command.wait()


@contextlib.contextmanager
def public_folder():
    """The server's user cannot enter pytest's folders."""
    with tempfile.TemporaryDirectory(prefix="site-") as name:
        os.chmod(name, 0o755)
        yield pathlib.Path(name)


@contextlib.contextmanager
def encrypted_site(*options):
    """A running server as `init` sets it up, with a content key and the user Alice."""
    with public_folder() as folder, NameServer() as names, Site(folder, names) as site:
        site.names = names
        site.init("--no-acme", *options)
        key = site.share("content.key", key_file(folder / "key").read_text())
        site.config.write_text(site.config.read_text() + f"content:\n  key_file: {key}\n")
        site.start().add_user(ALICE)
        yield site


def follow_the_guide(engine, addresses, files):
    """Types the guide's settings and commands, with the test's `addresses` and folders in place of its examples."""
    steps = GUIDE.read_text().partition("## The steps")[2].partition("\n## ")[0]
    blocks = [textwrap.dedent(text) for text in re.findall(r"```\w+\n(.*?) *```", steps, re.S)]
    for_postgresql, for_cassandra, copying, switching, shared, joining = blocks

    def adapt(node, text):
        for example, own in (addresses | {"/etc/holdfast": node.folder, "/mnt/backup": backup}).items():
            text = text.replace(example, str(own))
        return text

    def type_in(node, text):
        # These options stand for the packaged paths and user.
        program = f"{HOLDFASTCTL} --config {node.config} --data {node.data} "
        for line in adapt(node, text).replace(" init ", " init --no-acme --user nobody ").splitlines():
            if line.startswith("systemctl"):
                node.start()
            else:
                line = line.replace("holdfastctl ", program)
                subprocess.run([*node.environment(), "sh", "-ec", line], check=True, timeout=600)

    stores = for_postgresql if engine == "postgresql" else for_cassandra
    with public_folder() as other, encrypted_site("--backup", backup := other / "backup") as first:
        first.deliver(noise("before", 600_000))
        for name, text in (files | {"stores.yaml": adapt(first, stores)}).items():
            first.share(name, text)
        type_in(first, copying)

        first.deliver(noise("between", 1000))
        first.config.write_text(first.config.read_text() + "smtp:\n  max_message: 12345678\n")
        before = first.bodies()
        type_in(first, switching)
        assert "12345678" in first.config.read_text() and first.ctl_json("status")["engine"] == engine

        with Site(other, first.names) as second:
            key = (first.folder / "content.key").read_text()
            for name, text in (files | {"stores.yaml": adapt(second, stores + shared), "content.key": key}).items():
                second.share(name, text)
            type_in(second, joining)

            back_up(first)
            for name in "rows", "content":
                shutil.rmtree(first.data / name)
            assert first.restart().bodies() == second.bodies() == before and len(before) == 2
            assert_sound(first)
