"""Runs a Debian folder under systemd-nspawn, in its network namespace without a way out."""

import contextlib
import pathlib
import subprocess
import uuid

from support.debian import ENVIRONMENT, checked
from support.patience import until
from support.server import needs


class Machine:
    def __init__(self, process, log):
        self.process, self.log = process, log

    def leader(self):
        """Its process 1, once that no longer is a copy of nspawn."""
        assert self.process.poll() is None, self.log.read_text()
        for pid in (
            pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
            .read_text()
            .split()
        ):
            with contextlib.suppress(OSError):
                if "nspawn" not in pathlib.Path(f"/proc/{pid}/exe").readlink().name:
                    return pid
        return None

    def command(self, script):
        enter = ["nsenter", "--target", until(self.leader), "--all", "--root", "--wd"]
        return [*enter, "bash", "-eo", "pipefail", "-c", f"cd /root\n{script}"]

    def run(self, script, typed=""):
        return checked(self.command(script), env=ENVIRONMENT, input=typed)

    def wait_for(self, script):
        def attempt():
            return subprocess.run(
                self.command(script), env=ENVIRONMENT, capture_output=True
            )

        until(lambda: attempt().returncode == 0, 90, 1, attempt)


@contextlib.contextmanager
def contained(system, *arguments):
    command = [
        needs("systemd-nspawn"),
        "-D",
        system.root,
        f"--machine={uuid.uuid4().hex}",
        "--hostname=mail",
    ]
    command += [
        "--register=no",
        "--keep-unit",
        "--resolv-conf=off",
        "--link-journal=no",
        "--console=pipe",
    ]
    command += [
        system.network[1].replace("--net=", "--network-namespace-path="),
        *arguments,
    ]
    log = system.root.with_suffix(".log")
    environment = ENVIRONMENT | {"SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1"}
    with (
        log.open("w") as output,
        subprocess.Popen(
            command,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        ) as process,
    ):
        try:
            yield Machine(process, log)
        finally:
            process.terminate()


@contextlib.contextmanager
def booted(system, *arguments):
    with contained(system, "--boot", *arguments) as machine:
        machine.wait_for("systemctl is-active multi-user.target")
        try:
            yield machine
        except Exception:
            print(
                machine.run(
                    "journalctl -n 80; tail /var/log/nginx/error.log /var/log/roundcube/* || true"
                )
            )
            raise
