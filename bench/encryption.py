"""The server's CPU time with a content key, as a multiple of that without one: see bench/run encryption."""

import argparse
import collections.abc
import contextlib
import imaplib
import pathlib
import random
import statistics
import sys
import tempfile

from support.backups import ALICE, key_file, with_users
from support.server import Server

ROUNDS = 5
TARGETS = {"delivery": 1.1, "FETCH": 1.1, "mixed": 1.1, "SEARCH": 1.25}
WORDS = [random.Random(number).randbytes(4).hex() for number in range(5000)]


def mail(number: int) -> str:
    chance = random.Random(number)
    lines = (" ".join(chance.choices(WORDS, k=8)) for _ in range(chance.choice((30, 100, 600))))
    header = f"From: a{number % 50}@example.net\r\nSubject: Mail {number}\r\nMessage-ID: <{number}@example.net>\r\n"
    return header + "\r\n" + "\r\n".join(lines) + "\r\n"


def loads(server: Server, client: imaplib.IMAP4, mails: list[str]) -> dict[str, collections.abc.Callable[[], object]]:
    def deliver() -> None:
        with server.lmtp() as lmtp:
            for content in mails:
                lmtp.sendmail("sender@example.net", ALICE, content)

    def mix() -> None:
        for number, content in enumerate(mails, 1):
            client.append("INBOX", None, None, content.encode())
            client.fetch(str(number), "(ENVELOPE BODY.PEEK[])")
            client.store(str(number), "+FLAGS" if number % 2 else "-FLAGS", r"(\Flagged)")

    return {
        "delivery": deliver,
        "FETCH": lambda: (client.select(), client.fetch("1:*", "(BODY.PEEK[])")),
        "mixed": mix,
        "SEARCH": lambda: [client.search(None, "BODY", f'"{WORDS[at]} {WORDS[at + 1]}"') for at in range(100)],
    }


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mails", type=int, default=400, help="for each load in each round")
    count = parser.parse_args().mails
    ratios: dict[str, list[float]] = {name: [] for name in TARGETS}
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        settings: tuple[dict[str, object], ...] = ({}, {"content.key_file": key_file(folder / "keys")})
        servers = [stack.enter_context(with_users(folder / str(at), one)) for at, one in enumerate(settings)]
        clients = [stack.enter_context(server.imap()) for server in servers]
        for turn in range(ROUNDS):
            mails = [mail(turn * count + number) for number in range(count)]
            for name in TARGETS:
                seconds = []
                for server, client in zip(servers, clients, strict=True):
                    before = server.settle().cpu_seconds()
                    loads(server, client, mails)[name]()
                    seconds.append(server.settle().cpu_seconds() - before)
                ratios[name].append(seconds[1] / seconds[0])
    for name, target in TARGETS.items():
        print(f"{name:10} {statistics.median(ratios[name]):.2f} (target {target})")
    return 0


if __name__ == "__main__":
    sys.exit(main())
