"""The server's CPU time for each operation at two sizes, and the ratio: see bench/run scaling."""

import argparse
import functools
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from line_client import LineClient
from processes import running_ms
from rounds import flush
from support.large_mail import bytes_read
from support.server import Server

REST_SECONDS = 0.005  # a thread's time is added to its process's clock when it stops running
USER = "alice@example.org"
GROWTH = 10
TARGET = 15
NOISE_MS = 20  # the ratio of shorter times says nothing
SINGLE_EXPUNGES = 200
BATCH = 100
THREAD_SIZE = 5
GROUP_SIZE = 10
SETTINGS: dict[str, object] = {"session.commands_per_second": 1000000, "search.rate": 0}

Operations = Iterator[tuple[str, Callable[[], object]]]


class Cost(NamedTuple):
    reply_ms: float  # until the last reply
    total_ms: float  # until background work has finished
    read_mb: float  # from files


def log_in(server: Server) -> LineClient:
    client = LineClient(server.port("imap"))
    client.imap(f"LOGIN {USER} holdfast".encode())
    return client


def run(client: LineClient, commands: Iterable[str]) -> None:
    for command in commands:
        client.imap(command.encode())


def imap(client: LineClient, *commands: str) -> Callable[[], None]:
    return functools.partial(run, client, commands)


def mail(number: int) -> bytes:
    """Subjects and dates are scattered, and each message of a thread replies to those before it."""
    first = number - number % THREAD_SIZE
    scattered = first * 2654435761 % 2**32
    date = time.strftime("%d %b %Y %H:%M:%S +0000", time.gmtime(1500000000 + scattered // 16 + number - first))
    references = "".join(f" <{earlier}@example.net>" for earlier in range(first, number))
    reply = f"References:{references}\r\nSubject: Re:" if references else "Subject:"
    return (
        f"From: sender{scattered % 1000}@example.net\r\nDate: {date}\r\nMessage-ID: <{number}@example.net>\r\n"
        f"{reply} Notes on topic {scattered}\r\n\r\nText\r\n"
    ).encode()


def append(client: LineClient, folder: str, count: int) -> None:
    for first in range(0, count, BATCH):
        mails = map(mail, range(first, min(first + BATCH, count)))
        client.imap(f"APPEND {folder}".encode() + b"".join(b" {%d+}\r\n%s" % (len(one), one) for one in mails))


def append_to_each(client: LineClient, folders: list[str]) -> None:
    for folder in folders:
        append(client, folder, 1)


def folder_operations(server: Server, count: int) -> Operations:
    client = log_in(server)
    names = [f"group{n // GROUP_SIZE}" + (f"/folder{n}" if n % GROUP_SIZE else "") for n in range(count)]
    yield "CREATE of each folder", imap(client, *(f"CREATE tree/{name}" for name in names))
    yield "APPEND to each folder", functools.partial(append_to_each, client, [f"tree/{name}" for name in names])
    yield "STATUS of each folder", imap(client, *(f"STATUS tree/{name} (MESSAGES UNSEEN UIDNEXT)" for name in names))
    yield "LIST-STATUS", imap(client, 'LIST "" * RETURN (STATUS (MESSAGES UNSEEN UIDNEXT RECENT))')
    yield "SELECT of each folder", imap(client, *(f"SELECT tree/{name}" for name in names), "UNSELECT")
    yield "RENAME of the tree", imap(client, "RENAME tree moved")
    yield "RENAME of each group", imap(client, *(f"RENAME moved/{name} tree/{name}" for name in names[::GROUP_SIZE]))
    yield "DELETE of each folder", imap(client, *(f"DELETE tree/{name}" for name in reversed(names)))
    client.close()


def select_after_restart(server: Server) -> LineClient:
    server.restart()
    client = log_in(server)
    client.imap(b"SELECT INBOX")
    return client


def message_operations(server: Server, count: int) -> Operations:
    client = log_in(server)
    run(client, ["CREATE copied", "CREATE moved"])
    yield "APPEND", functools.partial(append, client, "INBOX", count)
    client.close()
    client = select_after_restart(server)
    yield "first SORT", imap(client, "UID SORT (SUBJECT DATE) UTF-8 ALL")
    yield "second SORT", imap(client, "UID SORT (SUBJECT DATE) UTF-8 ALL")
    client.close()
    client = select_after_restart(server)
    yield "SORT after a restart", imap(client, "UID SORT (SUBJECT DATE) UTF-8 ALL")
    yield "first THREAD", imap(client, "UID THREAD REFERENCES UTF-8 ALL")
    one = [r"STORE 1 +FLAGS.SILENT (\Deleted)", "EXPUNGE"]
    append(client, "INBOX", SINGLE_EXPUNGES)
    yield f"STORE and EXPUNGE of one message, {SINGLE_EXPUNGES} times", imap(client, *one * SINGLE_EXPUNGES)
    yield "COPY", imap(client, "COPY 1:* copied")
    yield "MOVE", imap(client, "MOVE 1:* moved")
    client.imap(b"SELECT moved")
    yield "STORE", imap(client, r"STORE 1:* +FLAGS.SILENT (\Deleted)")
    yield "EXPUNGE", imap(client, "EXPUNGE")
    yield "DELETE of the folder", imap(client, "DELETE copied")
    yield "vault list --limit 5", lambda: server.ctl("vault", "list", USER, "--limit", "5")
    client.close()
    server.restart()
    yield "vault purge --all", lambda: server.ctl("vault", "purge", USER, "--all", seconds=7200)


def cost_of(server: Server, action: Callable[[], object]) -> Cost:
    pid = server.process.pid
    flush(server)
    before, read = running_ms(pid), bytes_read(pid)
    action()
    time.sleep(REST_SECONDS)
    replied = running_ms(pid)
    flush(server)
    return Cost(replied - before, running_ms(pid) - before, (bytes_read(pid) - read) / 1e6)


def measure(operations: Callable[[Server, int], Operations], size: int) -> dict[str, Cost]:
    with tempfile.TemporaryDirectory(prefix="holdfast-scaling-") as folder, Server(folder, SETTINGS) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user(USER)
        return {name: cost_of(server, action) for name, action in operations(server, size)}


def medians(runs: list[dict[str, Cost]]) -> dict[str, Cost]:
    return {name: Cost(*map(statistics.median, zip(*(one[name] for one in runs), strict=True))) for name in runs[0]}


def compare(unit: str, operations: Callable[[Server, int], Operations], size: int, runs: int) -> bool:
    """Prints one table. Returns whether every operation meets the target."""
    rounds = [[measure(operations, count) for count in (size, GROWTH * size)] for _ in range(runs)]
    small, large = (medians([pair[at] for pair in rounds]) for at in (0, 1))
    print(f"\n| CPU ms (until the reply) | {size:,} {unit} | {GROWTH * size:,} {unit} | Ratio | MB read |")
    print("|---" * 5 + "|")
    all_meet = True
    for name, cost in large.items():
        ratio = statistics.median(more[name].total_ms / fewer[name].total_ms for fewer, more in rounds)
        meets = ratio <= TARGET or cost.total_ms < NOISE_MS
        all_meet &= meets
        cells = " | ".join(f"{one.total_ms:,.0f} ({one.reply_ms:,.0f})" for one in (small[name], cost))
        read = f"{small[name].read_mb:,.1f} and {cost.read_mb:,.1f}"
        print(f"| {name} | {cells} | {ratio:.1f}{'' if meets else f', above {TARGET}'} | {read} |", flush=True)
    return all_meet


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--folders", type=int, default=500)
    parser.add_argument("--messages", type=int, default=10000)
    parser.add_argument("--runs", type=int, default=1)
    parser.add_argument("--memory", help="memory.limit; a large cache hides repeated reads", default="512 MiB")
    options = parser.parse_args()
    SETTINGS["memory.limit"] = options.memory
    parts = [("folders", folder_operations, options.folders), ("messages", message_operations, options.messages)]
    results = [compare(unit, operations, size, options.runs) for unit, operations, size in parts if size]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
