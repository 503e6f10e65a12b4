"""Email/query with collapsed threads, then Email/get of the first 50: see bench/run first-screen."""

import argparse
import concurrent.futures
import contextlib
import email.utils
import functools
import http.client
import json
import statistics
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass

from line_client import LineClient
from rounds import Running, Turns, median_ratio, settle, take_turns
from support.cyrus import USING, Cyrus
from support.jmap import Jmap, basic
from support.server import PASSWORD, Server

SCREEN = 50
THREAD = 3  # messages in each
BATCH = 100
PROPERTIES = "threadId mailboxIds keywords size receivedAt from to subject sentAt preview hasAttachment".split()
TEXT = "Lorem ipsum dolor sit amet, consectetur adipiscing elit, sed do eiusmod.\r\n" * 25


@dataclass
class Target:
    name: str
    port: int
    path: str
    user: str
    request: bytes


def literal(number: int) -> bytes:
    """The arguments of APPEND for one message. A minute passes between messages."""
    first, moment = number - number % THREAD, 1_600_000_000 + 60 * number
    reply = f"In-Reply-To: <{first}@example.net>\r\nReferences: <{first}@example.net>\r\n" if number > first else ""
    content = (
        f"From: Sender {number % 100} <sender{number % 100}@example.net>\r\nTo: Alice <alice@example.org>\r\n"
        f"Subject: {'Re: ' if reply else ''}Topic {first}\r\nDate: {email.utils.formatdate(moment)}\r\n"
        f"Message-ID: <{number}@example.net>\r\n{reply}\r\nMessage {number}\r\n{TEXT}"
    )
    received = time.strftime("%d-%b-%Y %H:%M:%S +0000", time.gmtime(moment))
    return f' "{received}" {{{len(content)}+}}\r\n{content}'.encode()


def fill(port: int, user: str, count: int) -> None:
    client = LineClient(port)
    client.imap(f"LOGIN {user} {PASSWORD}".encode())
    for first in range(0, count, BATCH):
        client.imap(b"APPEND INBOX" + b"".join(map(literal, range(first, min(first + BATCH, count)))))
    client.close()


def screen_request(account: str, inbox: str) -> bytes:
    query = {
        "accountId": account,
        "filter": {"inMailbox": inbox},
        "sort": [{"property": "receivedAt", "isAscending": False}],
        "collapseThreads": True,
        "limit": SCREEN,
    }
    ids = {"resultOf": "q", "name": "Email/query", "path": "/ids"}
    get = {"accountId": account, "#ids": ids, "properties": PROPERTIES}
    return json.dumps({"using": USING, "methodCalls": [["Email/query", query, "q"], ["Email/get", get, "g"]]}).encode()


def post(connection: http.client.HTTPConnection, target: Target) -> bytes:
    headers = {"Authorization": basic(target.user), "Content-Type": "application/json"}
    connection.request("POST", target.path, target.request, headers)
    body = connection.getresponse().read()
    if body.count(b'"preview"') != SCREEN:
        raise RuntimeError(f"{target.name} did not return {SCREEN} Emails: {body[:500]!r}")
    return body


def check_screen(target: Target, count: int) -> None:
    """Requires the newest message of each of the newest threads."""
    body = post(http.client.HTTPConnection("127.0.0.1", target.port), target)
    shown = {int(one["preview"].split()[1]) for one in json.loads(body)["methodResponses"][1][1]["list"]}
    newest = [number for number in range(count - SCREEN * THREAD, count - 1) if (number + 1) % THREAD == 0]
    if shown != set([*newest, count - 1][-SCREEN:]):
        raise RuntimeError(f"{target.name} shows other messages: {sorted(shown)}")


def run_client(target: Target, seconds: float) -> int:
    connection = http.client.HTTPConnection("127.0.0.1", target.port)
    end, done = time.monotonic() + seconds, 0
    while time.monotonic() < end:
        post(connection, target)
        done += 1
    return done


def run_clients(target: Target, options: argparse.Namespace) -> tuple[int, float]:
    begun = time.monotonic()
    with concurrent.futures.ProcessPoolExecutor(options.clients) as pool:
        done = sum(pool.map(run_client, [target] * options.clients, [options.seconds] * options.clients))
    return done, done / (time.monotonic() - begun)


def measure(servers: list[tuple[Running, Target]], count: int, options: argparse.Namespace) -> list[Turns]:
    for _, target in servers:
        check_screen(target, count)
    loads = [(server, functools.partial(run_clients, target, options)) for server, target in servers]
    results = take_turns(loads, options.runs)
    for (_, target), turns in zip(servers, results, strict=True):
        rate, cost = statistics.median(turns.rates), statistics.median(turns.cpu_us) / 1e3
        print(f"{target.name}, {count} messages: {rate:.0f} screens per second, {cost:.2f} ms of CPU each", flush=True)
    return results


@contextlib.contextmanager
def holdfast(count: int) -> Iterator[tuple[Running, Target]]:
    address, settings = "alice@example.org", {"log.level": "warning", "search.rate": 0}
    with tempfile.TemporaryDirectory() as folder, Server(folder, settings).start() as server:
        server.add_domain("example.org")
        server.add_user(address)
        fill(server.port("imap"), address, count)
        user = Jmap(server, address)
        settle(server)
        server.restart()
        begun = time.monotonic()
        request = screen_request(user.account, user.mailbox("INBOX"))
        print(
            f"Holdfast, {count} messages: the first request after a start took {time.monotonic() - begun:.2f} s, "
            f"and the catalog has {server.metric('catalog_cache_bytes') / 2**20:.0f} MiB",
            flush=True,
        )
        yield server, Target("Holdfast", server.port("jmap"), "/jmap/api", address, request)


def compare(count: int, options: argparse.Namespace) -> list[Turns]:
    with holdfast(count) as ours, Cyrus() as cyrus:
        fill(cyrus.port("imap"), "alice", count)
        [inbox] = cyrus.call("alice", "Mailbox/query", filter={"role": "inbox"})["ids"]
        request = screen_request("alice", inbox)
        target = Target("Cyrus", cyrus.port("jmap"), "/jmap/", "alice", request)
        return measure([ours, (cyrus, target)], count, options)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--small", type=int, default=10_000, help=f"at least {SCREEN * THREAD}")
    parser.add_argument("--large", type=int, default=1_000_000, help="for Holdfast only")
    parser.add_argument("--seconds", type=float, default=2, help="of a server's turn")
    parser.add_argument("--runs", type=int, default=9, help="rounds")
    parser.add_argument("--clients", type=int, default=4)
    options = parser.parse_args()
    ours, theirs = compare(options.small, options)
    print(f"Holdfast takes {median_ratio(ours.cpu_us, theirs.cpu_us):.2f} of Cyrus's CPU time")
    with holdfast(options.large) as large:
        measure([large], options.large, options)


if __name__ == "__main__":
    main()
