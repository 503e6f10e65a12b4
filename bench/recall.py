"""How long it takes to recall one mail from many mailboxes, on the embedded store: see bench/run recall."""

import argparse
import concurrent.futures
import pathlib
import sys
import tempfile
import time
from typing import Any

from support import control
from support.server import PASSWORD, Server

MAIL = "From: bank@example.net\r\nSubject: Your invoice\r\n\r\nClick here.\r\n"


def measure(server: Server, count: int) -> None:
    def add(number: int) -> None:
        address = f"user{number}@example.org"
        control.succeed(server.data, "POST", "/v1/users", {"address": address, "password": PASSWORD})
        server.deliver(MAIL, to=address)

    def timed(*words: str) -> dict[str, Any]:
        server.settle(600)
        start = time.monotonic()
        answer: dict[str, Any] = server.ctl_json("mail", *words, seconds=600)
        print(f"{words[0]:10} {time.monotonic() - start:6.1f} s")
        return answer

    server.add_domain("example.org")
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(add, range(count)))
    search = timed("search", "example.org", "from:bank@example.net", "--deleted")["search"]
    assert timed("recall", search)["counts"]["recalled"] == count
    assert timed("put-back", search)["counts"]["put_back"] == count


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--users", type=int, default=1000)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, Server(pathlib.Path(folder)) as server:
        measure(server.start(), options.users)
    return 0


if __name__ == "__main__":
    sys.exit(main())
