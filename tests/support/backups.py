"""Servers with a logical backup, and what a restore must bring back."""

import contextlib
import json
import os
import random

from support import control
from support.patience import until
from support.sending import message
from support.server import Server
from support.tasks import end_of, run_task

ALICE, BOB = "alice@example.org", "bob@example.org"
ONLY_LAST = {"backup__keep_last": 1, "backup__keep_daily": 0, "backup__keep_weekly": 0}


def backing_up(folder, **more):
    """Settings for runs by hand; further settings as `section__key`."""
    settings = {"backup.directory": folder / "backup", "backup.interval": "0", "backup.max_age": "30 d"}
    return settings | {name.replace("__", "."): value for name, value in more.items()}


def noise(subject, size, author=ALICE):
    """A mail that compresses to no less than half its size."""
    text = random.Random(subject).randbytes(size // 2).hex()
    return message(subject, author, "".join(text[at : at + 70] + "\r\n" for at in range(0, size, 70)))


def key_file(path, name="first"):
    path.write_text(f"{name} {os.urandom(32).hex()}\n")
    return path


def start_run(server, **options):
    return json.loads(control.succeed(server.data, "POST", "/v1/backup", options))["id"]


def back_up(server, **options):
    """The counts of a run, which must be complete."""
    task = end_of(server, start_run(server, **options))
    assert task["state"] == "done" and not task["counts"]["failed"], task
    return task["counts"]


def refusal_of_run(server, **options):
    task = end_of(server, start_run(server, **options))
    assert task["state"] == "failed", task
    return task["error"]


def health(server):
    """Without the notes about promises that are switched off and about the backup's disk, which name no fault."""
    lines = server.ctl("health", check=False).stdout.splitlines(keepends=True)
    return "".join(line for line in lines if not line.startswith(("off ", "backup ", "spam ")))


def until_health(server, text, has=True):
    until(lambda: (text in health(server)) == has, 20, shows=lambda: health(server))


def flip_bit(path):
    whole = bytearray(path.read_bytes())
    whole[len(whole) // 2] ^= 1
    path.write_bytes(whole)


def largest_file(folder):
    return max((path for path in folder.rglob("*") if path.is_file()), key=lambda path: path.stat().st_size)


def offline(server, *arguments, check=True):
    """A command that reads the destination itself."""
    server.write_configuration()
    return server.ctl("--config", server.config, *arguments, as_json=True, check=check, seconds=240)


def verify(server, *arguments):
    return json.loads(offline(server, "backup", "verify", *arguments).stdout)


def runs(server):
    return [run["run"] for run in control.get(server.data, "/v1/backup")["runs"]]


def new_server(folder, settings):
    folder.mkdir()
    return Server(folder, dict(settings))


@contextlib.contextmanager
def with_users(folder, settings):
    with new_server(folder, settings) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user(ALICE)
        server.add_user(BOB)
        yield server


@contextlib.contextmanager
def restored(folder, settings, *arguments):
    """A new server from the backup that the settings name."""
    with new_server(folder, settings) as server:
        offline(server, "restore", *arguments)
        yield server.start()


def assert_sound(server):
    task = run_task(server, "check")
    assert not task["findings"] and not server.repairs(), task


def files_of(folder):
    return {path: path.read_bytes() for path in (folder / "backup").rglob("*") if path.is_file()}
