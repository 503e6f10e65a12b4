"""Runs the loads of client_loads.py against Holdfast and Dovecot in turn: see bench/run clients."""

import argparse
import contextlib
import functools
import pathlib
import re
import statistics
import tempfile
from collections.abc import Iterator
from typing import TypeAlias

import single_mails
from client_loads import CONNECTIONS, FOLDER_MAILS, POP3_MAILS, USERS, Load, loads, run_load
from dovecot import Dovecot
from line_client import LineClient
from mail_text import Text
from rounds import Turns, median_ratio, settle, take_turns
from support.patience import until
from support.server import PASSWORD, Server, free_port_base

# The tests' cheap password hashes go back to the defaults. The limits on one client are lifted, as for Dovecot.
SETTINGS = {
    "log.level": "warning",
    "password.memory": "19 MiB",
    "password.rounds": "2",
    "session.commands_per_second": 1000000,
    "net.max_connections_per_address": 20000,
    "domains": "example.org",
}
DOVECOT = """
protocols = imap lmtp pop3
auth_cache_size = 10M
service pop3-login {{
  service_count = 0
  process_min_avail = 2
  inet_listener pop3 {{
    port = {pop3}
  }}
  inet_listener pop3s {{
    port = 0
  }}
}}
service imap {{
  service_count = 0
}}
service pop3 {{
  service_count = 0
}}
"""

AnyServer: TypeAlias = Server | Dovecot


def add_users(server: Server, users: int = USERS) -> None:
    for number in range(users):
        server.add_user(f"user{number}@example.org")
        server.add_user(f"to{number}@example.org")


def fill(server: AnyServer, users: int = USERS) -> None:
    text = Text()
    for number in range(users):
        user = f"user{number}@example.org"
        client = LineClient(server.port("imap"))
        client.imap(f"LOGIN {user} {PASSWORD}".encode())
        folders = {"INBOX": POP3_MAILS, "read": FOLDER_MAILS} | (
            {"mixed": FOLDER_MAILS} if number < CONNECTIONS else {}
        )
        for folder, count in folders.items():
            if folder != "INBOX":
                client.imap(f"CREATE {folder}".encode())
            mails = [b"{%d+}\r\n%s" % (len(mail), mail) for mail in (text.mail(user) for _ in range(count))]
            for start in range(0, count, 50):
                client.imap(b" ".join([b"APPEND", folder.encode(), *mails[start : start + 50]]))
        client.close()
    settle(server)


@contextlib.contextmanager
def holdfast(folder: pathlib.Path, has_index: bool = True, users: int = USERS) -> Iterator[Server]:
    is_new = not folder.exists()
    folder.mkdir(exist_ok=True)
    with Server(folder, SETTINGS if has_index else SETTINGS | {"search.index": "none"}).start() as server:
        server.name = "Holdfast"
        if is_new:
            add_users(server, users)
            fill(server, users)
        yield server


@contextlib.contextmanager
def dovecot(folder: pathlib.Path, password: str, users: int = USERS) -> Iterator[Dovecot]:
    is_new = not folder.exists()
    server = Dovecot(folder, free_port_base())
    server.password = password
    server.more = DOVECOT.format(pop3=server.port("pop3"))
    server.start()
    try:
        if is_new:
            fill(server, users)
        yield server
    finally:
        server.stop()


def summary(values: list[float]) -> str:
    return f"{statistics.median(values):,.0f} ({min(values):,.0f} to {max(values):,.0f})"


def await_word_tables(server: Server, load: Load, corpus: pathlib.Path) -> None:
    def are_built() -> bool:
        run_load(load, server.port(load.service), 1, corpus)
        return bool(server.settle().metric("index_rebuilds_total") >= min(CONNECTIONS, load.users))

    if server.settings.get("search.index") != "none":
        until(are_built, 120)


def compare(
    servers: list[AnyServer], options: argparse.Namespace, folder: pathlib.Path, users: int
) -> Iterator[tuple[str, list[Turns]]]:
    """Holdfast is the first server."""
    text, corpus = Text(), folder / "corpus"
    corpus.write_bytes(text.corpus.encode())
    if re.search(options.match, single_mails.NAME):
        yield single_mails.NAME, take_turns([(one, single_mails.prepare(one)) for one in servers], options.runs)

    # Searches come last, because an account that searches regularly gets a word table, which makes changes dearer.
    for load in sorted(loads(text), key=lambda load: load.name.startswith("SEARCH BODY")):
        if not re.search(options.match, load.name):
            continue
        load.users = users
        works = [functools.partial(run_load, load, one.port(load.service), options.seconds, corpus) for one in servers]
        for work in works:
            work()  # warms the caches
        if load.name.startswith("SEARCH BODY") and not options.keep:
            await_word_tables(servers[0], load, corpus)
        yield load.name, take_turns(list(zip(servers, works, strict=True)), options.runs)


def measure(servers: list[AnyServer], options: argparse.Namespace, folder: pathlib.Path) -> None:
    titles = [f"{server.name}, {unit}" for unit in ("per second", "CPU µs") for server in servers]
    titles += ["CPU ratio"] * (len(servers) - 1) + ["Other work, cores"]
    print("| Operation | " + " | ".join(titles) + " |\n" + "|---" * (len(titles) + 1) + "|", flush=True)
    for name, results in compare(servers, options, folder, options.users):
        cells = [summary(one.rates) if any(one.rates) else "Paced" for one in results]
        cells += [summary(one.cpu_us) for one in results]
        cells += [f"{median_ratio(results[0].cpu_us, other.cpu_us):.2f}" for other in results[1:]]
        print(f"| {name} | {' | '.join(cells)} | {results[0].other_cores:.2f} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--match", default="", help="only the rows whose name matches")
    parser.add_argument("--runs", type=int, default=9, help="rounds")
    parser.add_argument("--seconds", type=float, default=1, help="of a server's turn")
    parser.add_argument("--users", type=int, default=USERS)
    parser.add_argument("--only", choices=["holdfast"], help="leave Dovecot out")
    parser.add_argument("--plain", action="store_true", help="Dovecot has plain passwords")
    parser.add_argument("--no-index", action="store_true", help="Holdfast has no text index, like Dovecot")
    parser.add_argument("--keep", type=pathlib.Path, help="a folder for the mailboxes, which a later run reuses")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        folder = options.keep or pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")))
        folder.mkdir(exist_ok=True)
        folder.chmod(0o755)
        ours = stack.enter_context(holdfast(folder / "holdfast", not options.no_index, options.users))
        servers: list[AnyServer] = [ours]
        if not options.only:
            password_hash = re.search(r"\$argon2id\$[^:\"\s]+", ours.ctl("user", "export").stdout)
            assert password_hash
            password = "{PLAIN}" + PASSWORD if options.plain else "{ARGON2ID}" + password_hash[0]
            servers.append(stack.enter_context(dovecot(folder / "dovecot", password, options.users)))
        measure(servers, options, folder)
        print(f"\nHoldfast has {ours.memory_kib() // 1024} MiB, and had at most {ours.peak_kib() // 1024}.")


if __name__ == "__main__":
    main()
