"""Measures the size of a backup's runs, and the rate of a restore into S3."""

import argparse
import contextlib
import json
import pathlib
import resource
import tempfile
import time

from mail_text import Text
from support import control
from support.backups import ALICE, backing_up, new_server, offline, with_users
from support.engines import S3
from support.relay import Relay
from support.server import Server
from support.tasks import end_of

QUIET = {"search.index": "none", "content.watch_rate": 0, "tasks.rate": 1000000, "log.level": "warning"}
S3_DELAY_S = 0.02


def sizes(folder: pathlib.Path) -> dict[pathlib.Path, int]:
    return {path: path.stat().st_size for path in (folder / "backup").rglob("*") if path.is_file()}


def timed_run(server: Server, folder: pathlib.Path) -> tuple[int, int, float]:
    """Bytes, objects and seconds. Every object is one PUT."""
    before, began = sizes(folder), time.monotonic()
    task = end_of(server, json.loads(control.succeed(server.data, "POST", "/v1/backup", {}))["id"], 86400)
    assert task["state"] == "done", task
    written = [size for path, size in sizes(folder).items() if path not in before]
    return sum(written), len(written), time.monotonic() - began


def measure_runs(folder: pathlib.Path, accounts: int, mails: int) -> None:
    text, users = Text(), [f"user{number}@example.org" for number in range(accounts)]
    with with_users(folder / "server", backing_up(folder) | QUIET) as server, server.lmtp() as client:
        for user in users:
            server.add_user(user)
            for _ in range(mails):
                client.sendmail("sender@example.net", [user], text.mail(user))
        first, objects, seconds = timed_run(server, folder)
        print(f"first run: {accounts * mails} messages, {first} bytes in {objects} objects, {seconds:.1f} s")
        for user in users[::100]:
            client.sendmail("sender@example.net", [user], text.mail(user))
        second, objects, seconds = timed_run(server, folder)
        print(f"1% changed: {second} bytes ({second / first:.2%}) in {objects} objects, {seconds:.1f} s", flush=True)


def measure_restore(folder: pathlib.Path, mails: int) -> None:
    """Into one account. The time includes reading every message back."""
    text, settings = Text(), backing_up(folder) | QUIET
    with with_users(folder / "old", settings) as server, server.lmtp() as client:
        for _ in range(mails):
            client.sendmail("sender@example.net", [ALICE], text.mail(ALICE))
        timed_run(server, folder)

    with contextlib.ExitStack() as stack:
        s3 = S3()
        stack.callback(s3.down)
        s3.up()
        proxy = stack.enter_context(Relay(("127.0.0.1", int(S3.ENDPOINT.rpartition(":")[2]))))
        proxy.delay_s = S3_DELAY_S
        settings |= S3.settings(folder, "bench/") | {"s3.endpoint": f"http://127.0.0.1:{proxy.port}"}
        server = stack.enter_context(new_server(folder / "new", settings))

        began, used = time.monotonic(), sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        offline(server, "restore")
        seconds, used = time.monotonic() - began, sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - used
        print(
            f"restore with S3 {S3_DELAY_S * 1000:.0f} ms away: {mails / seconds:.0f} messages a second, "
            f"{used / mails * 1000:.2f} ms of its own CPU time each"
        )


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--accounts", type=int, default=100_000)
    parser.add_argument("--mails", type=int, default=5)
    parser.add_argument("--restored", type=int, default=5000, help="messages")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        if options.accounts:
            measure_runs(pathlib.Path(folder), options.accounts, options.mails)
    if options.restored:
        with tempfile.TemporaryDirectory() as folder:
            measure_restore(pathlib.Path(folder), options.restored)


if __name__ == "__main__":
    main()
