"""The service of deploy/single/compose.yaml without a container engine, and no kinder than one. It needs root.

The image's command is process 1, as a user without privileges, on a read-only root without a writable /tmp. The
programs are those of the build under test. Clients reach it at an address that is not loopback, by published ports."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess

import yaml

from support.debian import checked
from support.patience import until
from support.server import HOLDFASTCTL, HOLDFASTD

ROOT = pathlib.Path(__file__).parents[3]
IMAGE = (ROOT / "deploy/Containerfile").read_text()
PROJECT = yaml.safe_load((ROOT / "deploy/single/compose.yaml").read_text())
SERVICE = PROJECT["services"]["holdfast"]
ADDRESS = "172.17.0.2"
FILES = {
    HOLDFASTD: "usr/sbin/holdfastd",
    HOLDFASTCTL: "usr/bin/holdfastctl",
    ROOT / "deploy/start-container": "usr/local/bin/start-container",
    ROOT / "etc/get-certificate": "usr/share/holdfast/get-certificate",
    ROOT / "etc/certbot-hook": "usr/share/holdfast/certbot-hook",
}
# $0 is the container's folder.
MOUNT = """
for top in usr etc; do mount -t overlay overlay -o "ro,lowerdir=$0/image/$top:/$top" "/$top"; done
mount -t tmpfs -o mode=755 tmpfs /run
mkdir -p /run/var/lib/holdfast /run/var/backups/holdfast /run/var/tmp
mount --bind "$0/mail" /run/var/lib/holdfast
mount --bind "$0/backup" /run/var/backups/holdfast
mount --rbind /run/var /var
mount -t tmpfs -o ro tmpfs /tmp
for top in / /run /var; do mount -o remount,bind,ro $top; done
cd /
exec "$@"
"""


def instruction(word):
    return re.findall(rf"^{word} (.*)", IMAGE, re.M)[-1]


class Container:
    """`network` is from debian.loopback_only(). A name server must answer at 127.0.0.11, as Docker's does."""

    def __init__(self, folder, network, user=None):
        self.folder, self.network, self.process = folder, network, None
        self.uid, _, gid = (user or instruction("USER")).partition(":")
        self.gid = gid or "0"
        self.mail, self.backup, self.log = folder / "mail", folder / "backup", folder / "log"
        self.variables = dict([instruction("ENV").split("=")]) | SERVICE["environment"]
        self.variables |= {"MAIL_DOMAIN": "example.org", "MAIL_HOST": "mail.example.org"}
        self.variables["PATH"] = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
        for source, name in FILES.items():
            (folder / "image" / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, folder / "image" / name)
        etc = folder / "image/etc"
        etc.mkdir()
        (etc / "resolv.conf").write_text("nameserver 127.0.0.11\n")
        (etc / "passwd").write_text("root:x:0:0::/root:/bin/sh\nholdfast:x:2525:2525::/var/lib/holdfast:/bin/false\n")
        (etc / "group").write_text("root:x:0:\nholdfast:x:2525:\n")
        for volume in self.mail, self.backup:
            checked(["install", "-d", "-o", "2525", "-g", "0", "-m", "0770", volume])
        checked([*network, "ip", "address", "replace", f"{ADDRESS}/32", "dev", "lo"])
        checked([*network, "sysctl", "-w", *(f"{name}={value}" for name, value in SERVICE["sysctls"].items())])

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        if self.process:
            self.process.kill()
            self.process.wait()
        if kind and self.log.exists():
            print(self.log.read_text())

    def command(self, *words):
        """For a new container on the same volumes."""
        namespaces = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        user = ["setpriv", f"--reuid={self.uid}", f"--regid={self.gid}", "--clear-groups", "--pdeathsig=KILL"]
        user += ["--no-new-privs", "--bounding-set=-all"]
        variables = ["env", "-i", *(f"{name}={value}" for name, value in self.variables.items())]
        return [*self.network, *namespaces, "sh", "-ec", MOUNT, self.folder, *user, *variables, *words]

    def run(self, *words, typed=""):
        return subprocess.run(self.command(*words), input=typed, capture_output=True, text=True)

    def ctl(self, *words, typed=""):
        return checked(self.command("holdfastctl", *words), input=typed)

    def launch(self):
        with self.log.open("w") as log:
            command = self.command(*json.loads(instruction("CMD")))
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def start(self):
        def is_healthy():
            assert self.process.poll() is None
            return self.run(*json.loads(instruction("HEALTHCHECK").partition("CMD ")[2])).returncode == 0

        self.launch()
        until(is_healthy, every=0.5)
        return self

    def stop(self):
        """Returns the exit status."""
        children = pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        with contextlib.suppress(ProcessLookupError):
            os.kill(int(children.read_text()), signal.SIGTERM)
        return self.process.wait(60)

    def published(self, port):
        """Where the engine sends a client of this port of the host."""
        [target] = [int(line.split(":")[-1]) for line in SERVICE["ports"] if line.split(":")[-2] == str(port)]
        return ADDRESS, target
