"""Times the commands with which Thunderbird first downloads a folder: see bench/run first-sync."""

import argparse
import statistics
import time

import set_ups
from clients import SETTINGS, summary
from line_client import LineClient
from mail_text import Text
from processes import await_quiet
from support.relay import Relay
from support.server import PASSWORD, Server

USER = "user@example.org"
FIELDS = (
    "From To Cc Bcc Subject Date Message-ID Priority X-Priority References Newsgroups In-Reply-To Content-Type Reply-To"
)
# Thunderbird downloads bodies in groups of about 2 MB.
GROUP_MAILS = 100
S3_PORT = 9000


def log_in(server: Server) -> LineClient:
    client = LineClient(server.port("imap"))
    client.imap(f"LOGIN {USER} {PASSWORD}".encode())
    return client


def fill(server: Server, count: int) -> None:
    server.add_user(USER)
    client, text = log_in(server), Text()
    for start in range(0, count, 50):
        mails = (text.mail(USER) for _ in range(min(50, count - start)))
        client.imap(b" ".join([b"APPEND INBOX", *(b"{%d+}\r\n%s" % (len(mail), mail) for mail in mails)]))
    client.close()
    await_quiet(server.process.pid)


def phases(count: int) -> dict[str, list[str]]:
    groups = (f"{first}:{min(first + GROUP_MAILS - 1, count)}" for first in range(1, count + 1, GROUP_MAILS))
    return {
        "Folders and flags": ['LIST "" "*"', "SELECT INBOX", "UID FETCH 1:* (FLAGS)"],
        "Headers": [f"UID FETCH 1:{count} (UID RFC822.SIZE FLAGS BODY.PEEK[HEADER.FIELDS ({FIELDS})])"],
        "Bodies": [f"UID FETCH {group} (UID RFC822.SIZE BODY.PEEK[])" for group in groups],
    }


def sync(server: Server, count: int) -> dict[str, tuple[float, float]]:
    """The milliseconds and the S3 requests of each phase."""
    server.restart()
    client, spent = log_in(server), {}
    for name, commands in phases(count).items():
        requests, begun = server.metric("s3_requests_total"), time.monotonic()
        lines = [line for command in commands for line in client.imap(command.encode())]
        spent[name] = (time.monotonic() - begun) * 1000, server.metric("s3_requests_total") - requests
        assert sum(b" FETCH (" in line for line in lines) == count
    client.close()
    return spent


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--cassandra", action="store_true")
    parser.add_argument("--mails", type=int, default=5000)
    parser.add_argument("--s3-ms", type=float, default=20, help="added to each request")
    parser.add_argument("--runs", type=int, default=3)
    options = parser.parse_args()
    with (
        set_ups.over_cassandra(SETTINGS) if options.cassandra else set_ups.embedded(SETTINGS) as set_up,
        Relay(("127.0.0.1", S3_PORT)) as proxy,
    ):
        server = set_up.servers[0]
        fill(server, options.mails)
        if options.cassandra:
            server.settings["s3.endpoint"] = f"http://127.0.0.1:{proxy.port}"
            proxy.delay_s = options.s3_ms / 1000
        runs = [sync(server, options.mails) for _ in range(options.runs)]
        print(f"Holdfast had at most {server.peak_kib() // 1024} MiB in the last run.\n")
    print("| Phase | ms | S3 requests |\n|---|---|---|")
    for name in runs[0]:
        requests = statistics.median(run[name][1] for run in runs)
        print(f"| {name} | {summary([run[name][0] for run in runs])} | {requests:,.0f} |")


if __name__ == "__main__":
    main()
