"""The requests of the sizing page's peak hour, scaled to a million mailboxes: see bench/run peak-hour.

Three nodes run over one node each of Cassandra, OpenSearch and RabbitMQ. Each delivery and login goes to a random
node. The nodes' clock skips five minutes at a time. The hours before the measured one have the same changes, so that
the sweep and the index have their steady load. What the nodes do without any account is subtracted. No list comes from
a cache. The polls for IDLE and the collection of expired mail are not included. Content is in Cassandra, because S3
refuses a clock that skips.
"""

import argparse
import collections
import concurrent.futures
import imaplib
import json
import random
import sys
import time
import urllib.request

import reference
from mail_text import Text
from quiet_accounts import HEADER_FIELDS
from reference import PASSWORD, Reading, Run
from support.engines import PATIENT_BUS, OpenSearch
from support.nodes import PATIENT_CASSANDRA, is_live
from support.patience import until

# For a mailbox and day. Half of the flag changes are those that precede a deletion.
CHANGES = {"deliver": 40, "login": 50, "flag": 20, "delete": 20, "search": 2}
READS = {"poll": 500, "list": 20, "body": 40}
FLAGS = [r"\Seen", r"\Answered", r"\Flagged"]
STEPS = 12
# Timers skip only this much in a step: enough for a sweep, and too little to end a connection to RabbitMQ.
TIMER_SECONDS = 31
PEAK_SHARE = 1 / 8
METRICS = [
    "cassandra_requests_total",
    "opensearch_requests_total",
    "bus_connects_total",
    "bus_published_total",
    "bus_received_total",
    "commits_total",
    "swept_accounts_total",
    "index_documents_total",
]


class Site:
    def __init__(self, run: Run) -> None:
        self.run, self.servers = run, run.servers
        self.users = [f"user{number}@example.org" for number in range(run.options.users)]
        self.sessions: dict[str, imaplib.IMAP4] = {}
        self.wall_ahead = 0
        self.text = Text()
        self.clock = self.servers[0].use_clock()
        for server in self.servers[1:]:
            server.use_clock(self.clock)

    def read(self) -> Reading:
        counts = {name: sum(server.metric(name) for server in self.servers) for name in METRICS}
        cpu = {f"{name} CPU seconds": self.run.cpu_seconds(pid) for name, pid in reference.store_pids().items()}
        return counts | cpu | {"time": time.monotonic()}

    def since(self, before: Reading) -> Reading:
        return {name: value - before[name] for name, value in self.read().items()}

    def act(self, user: str, actions: list[str]) -> None:
        commands = {
            "flag": [f"STORE {random.randint(1, 20)} FLAGS.SILENT ({random.choice(FLAGS)})"],
            "delete": [r"STORE 1 +FLAGS.SILENT (\Deleted)", "EXPUNGE"],
            "search": [f"SEARCH TEXT {self.text.words[300]}"],
            "poll": ["NOOP"],
            "list": [f"FETCH 1:29 {HEADER_FIELDS}"],
            "body": ["FETCH * (BODY.PEEK[])"],
        }
        for action in actions:
            if action == "deliver":
                random.choice(self.servers).deliver(self.text.mail(user), to=user)
            elif action == "login":
                if user in self.sessions:
                    self.sessions[user].logout()
                self.sessions[user] = imaplib.IMAP4("127.0.0.1", random.choice(self.servers).port("imap"))
                self.sessions[user].login(user, PASSWORD)
                assert self.sessions[user].select("INBOX")[0] == "OK"
            for command in commands.get(action, []):
                assert self.sessions[user].xatom(*command.split(" ", 1))[0] == "OK", command

    def rest(self) -> None:
        time.sleep(0.7)
        until(lambda: not any(server.metric("index_accounts_waiting") for server in self.servers), 600)

    def hour(self, daily: dict[str, int], steps: int = STEPS) -> Reading:
        before = self.read()
        for _ in range(steps):
            work = collections.defaultdict(list)
            for action, count in daily.items():
                each, rest = divmod(round(count * PEAK_SHARE / steps * len(self.users)), len(self.users))
                for user in self.users * each + random.sample(self.users, rest):
                    work[user].append(action)
            with concurrent.futures.ThreadPoolExecutor(8) as pool:
                list(pool.map(self.act, work, [random.sample(one, len(one)) for one in work.values()]))
            self.rest()
            self.wall_ahead += 3600 // steps - TIMER_SECONDS
            self.clock.set_error(self.wall_ahead)
            self.clock.skip(TIMER_SECONDS)
            self.rest()
            until(lambda: all(map(is_live, self.servers)))
        print(f"An hour took {time.monotonic() - before['time']:.0f} s.", file=sys.stderr, flush=True)
        return self.since(before)

    def measure(self, hours: int) -> None:
        time.sleep(10)  # until the nodes know each other
        self.clock.skip(7200)  # past the first run of the periodic tasks
        time.sleep(10)
        empty = self.hour({})
        before = self.read()
        time.sleep(10)
        idle = self.since(before)

        self.run.provision()
        self.run.spread_batches()
        for user in self.users:
            self.act(user, ["login"])
        for _ in range(hours):
            self.hour(CHANGES, steps=3)
        spent = self.hour(CHANGES | READS)

        longer = (spent.pop("time") - empty["time"]) / idle["time"]
        print("| | Counted | Without accounts | A second, for a million mailboxes |\n|---|---|---|---|")
        for name, value in spent.items():
            fixed = empty[name] + idle[name] * longer
            print(f"| {name} | {value:,.0f} | {fixed:,.0f} | {(value - fixed) / len(self.users) / 3600 * 1e6:,.0f} |")
        with urllib.request.urlopen(f"{OpenSearch.URL}/_stats/store,docs") as response:
            index = json.load(response)["_all"]["primaries"]
        print(f"The index takes {index['store']['size_in_bytes'] / index['docs']['count']:,.0f} bytes for a message.")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--users", type=int, default=480, help="a multiple of 48 gives exact shares")
    parser.add_argument("--hours", type=int, default=3, help="before the measured one")
    parser.add_argument("--hosts", type=int, default=1, help="of Cassandra; from 4 on, there are more than replicas")
    options = parser.parse_args()
    settings = PATIENT_CASSANDRA | PATIENT_BUS | {"content.summary_cache": "0", "content.store": "cassandra"}
    settings |= {"bus.heartbeat": "600 s", "outbound.enabled": "no", "opensearch.refresh_interval": "100 ms"}
    settings |= {"search.threads": "8", "usage.delay": "30 s", "consistency.attempt_timeout": "60 s"}
    settings |= {"cassandra.request_timeout": "60 s"}
    arguments = ["cluster", "--nodes=3", f"--users={options.users}", "--folders=15", "--mails=40"]
    arguments += [f"--hosts={options.hosts}", *(f"--set={name}={value}" for name, value in settings.items())]
    with reference.started(reference.parse_options(arguments)) as run:
        assert run.cluster
        run.cluster.set_patient(True)
        Site(run).measure(options.hours)
    return 1 if run.errors else 0


if __name__ == "__main__":
    sys.exit(main())
