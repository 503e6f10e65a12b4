"""Debian hosts on one switch, each in its own network, mount, PID and UTS namespaces. It needs root.

A host sees this machine's /usr and /etc through an overlay, with the counterpart `patroni` and the build under test as
its packages. It has its own /var, /run, /tmp and /root. Nothing leads from the switch to any other network."""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

from support.debian import ENVIRONMENT, checked, inside, loopback_only
from support.on_demand import unpacked
from support.patience import until
from support.server import BUILD, HOLDFASTCTL, HOLDFASTD

ROOT = pathlib.Path(__file__).parents[2]
COUNTERPART = ROOT / "build-counterparts/patroni"
# $0 is the host's folder, $1 the layer with Holdfast, $2 the counterpart, and $3 the host's name.
BOOT = """
hostname "$3"
ip link set lo up
for top in usr etc; do
    mount -t overlay overlay -o "lowerdir=$1/$top:$2/$top:/$top,upperdir=$0/$top,workdir=$0/work-$top" "/$top"
done
mount -t tmpfs -o mode=755 tmpfs /run
mount -t tmpfs tmpfs /dev/shm
mkdir /run/homes
mount --bind "$0/../homes" /run/homes
mount --bind "$0/../homes/$3" /root
mount --bind "$0/var" /var
mount -t tmpfs tmpfs /tmp
! id postgres >/dev/null 2>&1 || install -d -o postgres -g postgres /run/postgresql
echo up
read -r _
systemctl boot
# As process 1, the shell collects orphans.
while :; do sleep 1000; done
"""
# The packages are unpacked already. This does what their installers do.
APT_GET = """#!/bin/sh -e
add_user() {
    id "$1" >/dev/null 2>&1 || useradd --system --user-group --home-dir "$2" "$1"
    install -d -o "$1" -g "$1" -m 700 "$2"
}
for package; do
    case $package in
    ./holdfast_*) add_user holdfast /var/lib/holdfast && mkdir -p /etc/holdfast/tls ;;
    postgresql-15) add_user postgres /var/lib/postgresql && install -d -o postgres -g postgres /run/postgresql ;;
    etcd-server) add_user etcd /var/lib/etcd && systemctl enable --now etcd ;;
    esac
done
"""
SCP = """#!/bin/sh -e
address=${2#root@}
cp -p "$1" "/run/homes/${address%:}/"
"""


def lay_out_packages(layer, resolver):
    copies = {
        HOLDFASTD: "usr/sbin/holdfastd",
        HOLDFASTCTL: "usr/bin/holdfastctl",
        ROOT / "tests/support/systemctl.py": "usr/bin/systemctl",
    }
    copies |= {path: f"usr/lib/systemd/system/{path.name}" for path in COUNTERPART.glob("lib/systemd/system/*")}
    copies |= {path: f"usr/share/holdfast/two-servers/{path.name}" for path in ROOT.glob("deploy/two-servers/*")}
    unit = (BUILD / "etc/holdfast.service").read_text().replace("/usr/local/sbin", "/usr/sbin")
    texts = {
        "usr/bin/apt-get": APT_GET,
        "usr/bin/scp": SCP,
        "usr/lib/systemd/system/holdfast.service": unit,
        "etc/resolv.conf": f"nameserver {resolver}\n",
    }
    for name in (*copies.values(), *texts):
        (layer / name).parent.mkdir(parents=True, exist_ok=True)
    for source, name in copies.items():
        shutil.copy(source, layer / name)
    for name, text in texts.items():
        (layer / name).write_text(text)
        (layer / name).chmod(0o755)


class Host:
    def __init__(self, site, name, address):
        self.site, self.name, self.address = site, name, address
        self.folder, self.home = site / name, site / "homes" / name
        self.process = self.pid = None
        self.erase()
        (site / "homes" / address).symlink_to(name)

    def erase(self):
        for folder in (self.folder, self.home):
            shutil.rmtree(folder, ignore_errors=True)
        self.home.mkdir(parents=True)
        for name in ("usr", "etc", "work-usr", "work-etc", "var/lib", "var/log"):
            (self.folder / name).mkdir(parents=True)
        (self.folder / "var/run").symlink_to("/run")

    def switch_on(self):
        namespaces = [
            "unshare",
            "--net",
            "--mount",
            "--uts",
            "--ipc",
            "--pid",
            "--fork",
            "--kill-child",
            "--mount-proc",
        ]
        command = [
            *namespaces,
            "bash",
            "-ec",
            BOOT,
            self.folder,
            self.site / "packages",
            COUNTERPART.resolve(),
            self.name,
        ]
        with (self.folder / "var/log/boot.log").open("a") as log:
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log}
            self.process = subprocess.Popen(command, env=ENVIRONMENT, **pipes)
        assert self.process.stdout.readline() == b"up\n", (self.folder / "var/log/boot.log").read_text()
        self.pid = int(pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text())
        hardware = f"02:00:00:00:00:{int(self.address.rpartition('.')[2]):02x}"
        checked(f"ip link add name {self.name} type veth peer name eth0 address {hardware} netns {self.pid}".split())
        checked(f"ip link set dev {self.name} master switch up".split())
        self.run(f"ip address add {self.address}/24 dev eth0 && ip link set eth0 up")
        self.process.stdin.write(b"\n")
        self.process.stdin.flush()

    def switch_off(self):
        """The cable goes first, so that no peer is told that its connections have ended."""
        if not self.process:
            return
        checked(["ip", "link", "delete", "dev", self.name])
        os.kill(self.pid, signal.SIGKILL)
        self.process.communicate(timeout=120)
        self.process = None

    def cut_off(self, others):
        """Clients still reach it."""
        addresses = ", ".join(other.address for other in others)
        chains = "".join(
            f"chain {hook} {{ type filter hook {hook} priority 0; ip {side} {{ {addresses} }} drop; }};"
            for hook, side in (("input", "saddr"), ("output", "daddr"))
        )
        self.run(f"nft 'table ip cut {{ {chains} }}'")

    def reconnect(self):
        self.run("nft delete table ip cut")

    def path(self, name):
        return pathlib.Path(f"/proc/{self.pid}/root{name}")

    def attempt(self, script):
        """As root's login shell would run it."""
        profile = "/etc/profile.d/holdfast-cluster.sh"
        script = f"cd /root\n[ ! -e {profile} ] || . {profile}\n{script}"
        enter = ["nsenter", f"--target={self.pid}", "--net", "--mount", "--uts", "--ipc", "--pid"]
        command = [*enter, "bash", "-eo", "pipefail", "-c", script]
        return subprocess.run(
            command, env=ENVIRONMENT, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=240, check=False
        )

    def run(self, script):
        done = self.attempt(script)
        assert done.returncode == 0, f"{self.name}: {script}\n{done.stdout}\n{done.stderr}"
        return done.stdout

    def wait_for(self, script):
        until(lambda: self.attempt(script).returncode == 0, 90, 2, lambda: self.attempt(script))


@contextlib.contextmanager
def site(logs, addresses, own_address):
    """Yields running hosts by name, with this thread on their switch. They ask `own_address` for names, and their
    logs end up in `logs`."""
    assert os.geteuid() == 0, "the hosts need root"
    unpacked("patroni")
    with tempfile.TemporaryDirectory(prefix="hosts-") as name, loopback_only() as network, inside(network):
        folder = pathlib.Path(name)
        lay_out_packages(folder / "packages", own_address)
        checked(["ip", "link", "add", "name", "switch", "up", "type", "bridge"])
        checked(["ip", "link", "set", "dev", "switch", "address", "02:00:00:00:01:00"])
        checked(["ip", "address", "add", f"{own_address}/24", "dev", "switch"])
        hosts = {name: Host(folder, name, address) for name, address in addresses.items()}
        try:
            for host in hosts.values():
                host.switch_on()
            yield hosts
        finally:
            for host in hosts.values():
                host.switch_off()
                shutil.copytree(host.folder / "var/log", logs / host.name, dirs_exist_ok=True)
