"""Times the import of a domain from a distant stand-in, and its repetition: see bench/run domain-import."""

import argparse
import dataclasses
import json
import pathlib
import tempfile
import time

from mail_text import Text
from rounds import flush
from support import hosted
from support.name_server import NameServer
from support.new_server import NewServer
from support.server import PASSWORD

DOMAIN = "example.org"
BODIES = 2000
FOLDERS = ("INBOX", "INBOX", "Sent", "Archive", "Work")


@dataclasses.dataclass(eq=False)
class Letter:
    """Like hosted.Mail, but it shares its body with others, so that the stand-in stays small."""

    id: int
    body: bytes
    flags: str = ""
    date: str = "01-Mar-2024 12:00:00 +0000"

    @property
    def content(self) -> bytes:
        return f"X-Number: {self.id}\r\n".encode() + self.body


def company(users: list[str], messages: int) -> dict[str, dict[str, hosted.Folder]]:
    text = Text()
    bodies = [text.mail(users[0]) for _ in range(BODIES)]
    folders = {user: {name: hosted.Folder() for name in FOLDERS} for user in users}
    for number in range(messages):
        letter = Letter(number, bodies[number % BODIES])
        folders[users[number % len(users)]][FOLDERS[number // len(users) % len(FOLDERS)]].add(letter)
    return folders


def run(server: NewServer, source: hosted.Service, users: pathlib.Path, title: str) -> None:
    words = ("import", "domain", DOMAIN, "127.0.0.1", "--clear", "--port", str(source.port), "--master", hosted.MASTER)
    began, cpu = time.monotonic(), server.cpu_seconds()
    done = server.ctl(*words, "--users", users, text=PASSWORD + "\n", as_json=True, seconds=3600)
    counts = json.loads(done.stdout)["counts"]
    seconds = time.monotonic() - began
    flush(server)
    print(
        f"{title}: {seconds:.0f} s, {server.cpu_seconds() - cpu:.0f} s of CPU time, "
        f"{counts['added']} of {counts['messages']} messages added ({counts['bytes'] / 2**20:.0f} MiB), "
        f"peak memory {server.peak_kib() / 1024:.0f} MiB"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--users", type=int, default=300)
    parser.add_argument("--messages", type=int, default=100_000, help="of all users together")
    parser.add_argument("--latency", type=float, default=50, help="of a round trip, in milliseconds")
    parser.add_argument("--memory", default="512 MiB", help="memory.limit")
    options = parser.parse_args()
    users = [f"user{number}@{DOMAIN}" for number in range(options.users)]
    with (
        tempfile.TemporaryDirectory() as name,
        NameServer() as names,
        hosted.Service(company(users, options.messages), latency=options.latency / 1000) as source,
        NewServer(pathlib.Path(name), names, {"memory.limit": options.memory}) as server,
    ):
        server.init()
        server.start()
        server.ctl("user", "import", "-", text="".join(f"{user}:{{SHA256}}{'A' * 43}=\n" for user in users))
        listed = pathlib.Path(name) / "users.csv"
        listed.write_text("\n".join(users))
        run(server, source, listed, "First import")
        run(server, source, listed, "Repeated")


if __name__ == "__main__":
    main()
