"""Times moves from Dovecot, and mbsync between the same two servers: see bench/run move."""

import argparse
import pathlib
import subprocess
import tempfile
import time

from mail_text import Text
from support import old_servers
from support.moving import start_move
from support.relay import Relay
from support.server import PASSWORD, Server, needs

POLL_S = 0.02
MBSYNC_STORE = """IMAPStore {name}
Host 127.0.0.1
Port {port}
User {user}
Pass {password}
SSLType None
AuthMechs LOGIN

"""


def add_user(old: old_servers.Dovecot, new: Server, user: str, count: int, is_small: bool) -> None:
    """Writes the Maildir directly, and lets Dovecot index it as it would have in daily use."""
    old.add_user(user)
    new.add_user(user)
    old.imap(user).select("INBOX")
    folder, text = old.maildir(user) / "cur", Text()
    for number in range(count):
        content = b"Subject: %d\r\n\r\ntext\r\n" % number if is_small else text.mail(user)
        (folder / f"{number}.bench,S={len(content)},W={len(content)}:2,{'S' * (number % 2)}").write_bytes(content)
    client = old.imap(user)
    client.select("INBOX")
    client.fetch("1:*", "(INTERNALDATE RFC822.SIZE)")
    client.logout()


def time_mbsync(old: old_servers.Dovecot, new: Server, user: str) -> float:
    """Without TLS, which favours mbsync: it cannot verify a certificate for an IP address."""
    configuration = new.folder / "mbsyncrc"
    configuration.write_text(
        "".join(
            MBSYNC_STORE.format(name=name, port=server.port("imap"), user=user, password=PASSWORD)
            for name, server in (("far", old), ("near", new))
        )
        + f"Channel all\nFar :far:\nNear :near:\nSync Pull\nSyncState {new.folder}/state-\n"
    )
    began = time.monotonic()
    subprocess.run([needs("mbsync"), "-q", "-c", configuration, "-a"], check=True)
    return time.monotonic() - began


def time_lock_out(new: Server, user: str) -> float:
    """The longest time for which a client that keeps reconnecting gets no answer."""
    new.ctl("move", "mark", user)
    client, longest = new.imap(user), 0.0
    task, answered = start_move(new, user), time.monotonic()
    while True:
        try:
            client.noop()
        except (OSError, client.error):
            break
        answered = time.monotonic()
        time.sleep(POLL_S)
    while not longest:
        try:
            new.imap(user).select("INBOX")
            longest = time.monotonic() - answered
        except (OSError, client.error):
            time.sleep(POLL_S)
    new.ctl("task", "await", task, seconds=600)
    return longest


def time_many_folders(old: old_servers.Dovecot, count: int, latency_ms: int) -> float:
    """The lock-out of a user with unchanged folders, whose old server is far away."""
    user = "folders@example.org"
    old.add_user(user)
    client = old.imap(user)
    for number in range(count):
        client.create(f"F{number}")
        client.append(f"F{number}", None, None, b"Subject: one\r\n\r\ntext\r\n")
    with (
        Relay(("127.0.0.1", old.port("imap_tls"))) as proxy,
        tempfile.TemporaryDirectory() as folder,
        Server(pathlib.Path(folder), old.settings() | {"move.imap": f"imaps://127.0.0.1:{proxy.port}"}) as new,
    ):
        proxy.delay_s = latency_ms / 1000
        new.start()
        new.add_domain("example.org")
        new.add_user(user)
        return time_lock_out(new, user)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--mails", type=int, default=100_000)
    parser.add_argument("--compared", type=int, default=5000)
    parser.add_argument("--folders", type=int, default=200)
    parser.add_argument("--latency-ms", type=int, default=20)
    options = parser.parse_args()
    with (
        old_servers.running(old_servers.Dovecot) as old,
        tempfile.TemporaryDirectory() as folder,
        Server(pathlib.Path(folder), old.settings()) as new,
    ):
        new.start()
        new.add_domain("example.org")
        for user in ("moved@example.org", "synced@example.org"):
            add_user(old, new, user, options.compared, is_small=False)
        seconds = time_mbsync(old, new, "synced@example.org")
        print(
            f"mbsync: {new.folders('synced@example.org')['INBOX']['messages']} messages in {seconds:.1f} s", flush=True
        )
        began = time.monotonic()
        added = new.ctl_json("move", "moved@example.org", seconds=3600)["counts"]["added"]
        print(f"move: {added} messages in {time.monotonic() - began:.1f} s, with UIDLs and the switch", flush=True)
        add_user(old, new, "large@example.org", options.mails, is_small=True)
        print(f"{options.mails} messages: locked out for {time_lock_out(new, 'large@example.org'):.1f} s")
        seconds = time_many_folders(old, options.folders, options.latency_ms)
        print(f"{options.folders} folders at {options.latency_ms} ms: locked out for {seconds:.1f} s (target: 5 s)")


if __name__ == "__main__":
    main()
