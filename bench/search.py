"""One mailbox, indexed and searched: see bench/search. What a search finds is held against the mails themselves."""

import argparse
import contextlib
import json
import os
import pathlib
import random
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request

from dovecot import Dovecot
from line_client import LineClient
from processes import cpu_seconds, memory_kib
from support.server import Server, counterpart, free_port_base

TREE = pathlib.Path(__file__).resolve().parents[1]
ADDRESS = "alice@example.org"
WORDS = 20000
AT_ONCE = 100  # mails in one APPEND
# Which words are asked for, by how often they come: word n comes half as often as word n/2. Those that are in many mails
# take longest, and fewer of them are asked for: one for so many searches.
ASKED = {"seldom": (WORDS // 2, WORDS, 1), "sometimes": (WORDS // 50, WORDS // 10, 1), "often": (0, 20, 20)}


def say(text):
    print(text, file=sys.stderr, flush=True)


# ---- the mail ----


def make_vocabulary(chance):
    words = {}
    while len(words) < WORDS:
        length = 1 + len(words) // 5000 + chance.randrange(3)
        word = "".join(chance.choice("bcdfghklmnprstvw") + chance.choice("aeiou") for _ in range(length))
        words[word + chance.choice("bdgklmnprst")] = None
    return list(words)


class Mails:
    """The same mails each time, and what they hold of what will be asked."""

    def __init__(self, count, words, searches):
        self.count = count
        self.words = words  # of one body
        self.searches = searches
        self.vocabulary = make_vocabulary(random.Random(1))
        self.asked = {name: self.choose(first, last, searches // share) for name, (first, last, share) in ASKED.items()}
        wanted = {word for words in self.asked.values() for word in words}
        # A text is found within words too.
        self.holders = {word: {other for other in self.vocabulary if word in other} for word in wanted}
        self.hits = {word: 0 for word in wanted}
        self.bytes = 0

    def choose(self, first, last, count):
        count = min(max(count, 1), last - first)
        return [self.vocabulary[first + (last - first) * n // count] for n in range(count)]

    def make(self):
        """Counts them the first time."""
        counts = not self.bytes
        chance = random.Random(2)
        weights = [1 / (n + 1) for n in range(WORDS)]
        sums = [0.0]
        for weight in weights:
            sums.append(sums[-1] + weight)
        for number in range(self.count):
            words = chance.choices(self.vocabulary, cum_weights=sums[1:], k=self.words)
            lines = [" ".join(words[at : at + 12]) for at in range(0, self.words, 12)]
            subject = " ".join(chance.choices(self.vocabulary, k=5))
            mail = (
                f"From: Sender <sender{number % 500}@example.net>\r\nTo: {ADDRESS}\r\nSubject: {subject}\r\n"
                f"Message-ID: <{number}@example.net>\r\n\r\n" + "\r\n".join(lines) + "\r\n"
            ).encode()
            if counts:
                self.bytes += len(mail)
                self.count_hits(set(words))
            yield mail

    def count_hits(self, words):
        for word, holders in self.holders.items():
            self.hits[word] += not holders.isdisjoint(words)


def sign_in(server):
    client = LineClient(server.port("imap"))
    client.imap(f"LOGIN {ADDRESS} holdfast".encode())
    return client


def fill(server, mails):
    client = sign_in(server)
    together = []

    def send():
        literals = b"".join(b" {%d+}\r\n%s" % (len(mail), mail) for mail in together)
        client.imap(b"APPEND INBOX" + literals)
        together.clear()

    for mail in mails.make():
        together.append(mail)
        if len(together) == AT_ONCE:
            send()
    if together:
        send()
    client.close()


def is_indexed(server, count):
    """By what is counted anyway: to ask for the state of a large index holds it up."""
    return server.metric("index_places_total") >= count and not server.metric("index_accounts_waiting")


def of_all(server, measure):
    return sum(measure(pid) for pid in server.pids())


def bytes_below(folder):
    return sum(path.stat().st_blocks * 512 for path in pathlib.Path(folder).rglob("*") if path.is_file())


# ---- the servers: filled without an index, then indexed at once ----


class Contender:
    def pids(self):
        """Of the processes whose cost counts, with those that came of them."""
        return [self.process.pid]

    def surroundings(self):
        """What has to run while it does."""
        return contextlib.nullcontext()


class Holdfast(Contender, Server):
    def __init__(self, folder, has_words):
        super().__init__(folder, {"search.rate": "0", "search.fuzzy": "yes" if has_words else "no"})
        self.name = "Holdfast, with words" if has_words else "Holdfast, without words"
        self.has_words = has_words

    def prepare(self, mails):
        self.settings["search.index"] = "none"
        self.start()
        self.add_domain("example.org")
        self.add_user(ADDRESS)
        fill(self, mails)
        self.stop()

    def index(self, mails):
        """CPU seconds of it. One more mail tells the indexer of the account."""
        del self.settings["search.index"]
        self.start()
        before = of_all(self, cpu_seconds)
        self.deliver(b"Subject: last\r\n\r\nhello\r\n", to=ADDRESS)
        while not is_indexed(self, mails.count + 1):
            assert self.metric("index_failures_total") < 10, self.log_text()
            time.sleep(0.5)
        return of_all(self, cpu_seconds) - before

    def index_bytes(self):
        return bytes_below(self.data / "index")


class WithOpenSearch(Holdfast):
    """The tests' OpenSearch, with its data in this folder, more memory, and Java's optimising compiler."""

    SCRIPT = TREE / "tests/engines/opensearch/server"
    URL = "http://127.0.0.1:9200"
    JAVA = {"HOLDFAST_OPENSEARCH_HEAP": "1g", "HOLDFAST_OPENSEARCH_JVM": "-XX:TieredStopAtLevel=4"}

    def __init__(self, folder):
        super().__init__(folder, True)
        self.name = "Holdfast with OpenSearch"
        self.everywhere.update({"search.index": "opensearch", "opensearch.hosts": self.URL, "opensearch.replicas": "0"})
        self.engine_folder = self.folder.resolve() / "opensearch"

    def install(self):
        subprocess.run([self.SCRIPT, "install"], stdout=sys.stderr, check=True)
        installed = pathlib.Path(os.environ.get("HOLDFAST_ENGINES", TREE / "build-engines")).resolve()
        self.engine_folder.mkdir(exist_ok=True)
        (self.engine_folder / "lib").unlink(missing_ok=True)
        (self.engine_folder / "lib").symlink_to(installed / "opensearch/lib")

    def engine(self, verb):
        environment = {**self.JAVA, **os.environ, "HOLDFAST_ENGINES": str(self.engine_folder.parent)}
        subprocess.run([self.SCRIPT, verb], env=environment, stdout=sys.stderr, check=True)

    @contextlib.contextmanager
    def surroundings(self):
        self.install()
        try:
            self.engine("up")
            yield
        finally:
            self.engine("down")

    def pids(self):
        return [*super().pids(), int((self.engine_folder / "pid").read_text().split()[0])]

    def ask(self, method, path):
        with urllib.request.urlopen(urllib.request.Request(self.URL + path, method=method), timeout=600) as answer:
            return json.load(answer)

    def index_bytes(self):
        """Segments that were merged into others stay until a flush."""
        self.ask("POST", "/_flush")
        return self.ask("GET", "/_stats/store")["_all"]["primaries"]["store"]["size_in_bytes"]


class Xapian(Contender, Dovecot):
    has_words = False
    more = """
mail_plugins = fts fts_xapian
plugin {
  fts = xapian
  fts_xapian = partial=3 full=20
  fts_autoindex = no
  fts_enforced = yes
  %s
}
service indexer-worker {
  vsz_limit = 0
}
"""

    def __init__(self, folder, bodies_only):
        super().__init__(folder, free_port_base())
        self.name = "Dovecot with fts-xapian"
        if bodies_only:
            self.name += ", bodies only"
        self.more = self.more % ("fts_header_excludes = *" if bodies_only else "")

    def prepare(self, mails):
        self.start("never")
        fill(self, mails)

    def index(self, mails):
        self.stop()
        self.start()
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        subprocess.run([*counterpart("dovecot", "doveadm"), "-c", self.folder / "dovecot.conf", "index", "-u", ADDRESS, "INBOX"], check=True)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime

    def index_bytes(self):
        return sum(bytes_below(folder) for folder in (self.folder / "mail").rglob("xapian-indexes"))


SERVERS = {
    "fuzzy": lambda folder: Holdfast(folder, True),
    "plain": lambda folder: Holdfast(folder, False),
    "opensearch": WithOpenSearch,
    "dovecot": lambda folder: Xapian(folder, False),
    "dovecot-bodies": lambda folder: Xapian(folder, True),
}


# ---- what is measured ----


def search(client, key):
    """Hits, and milliseconds."""
    started = time.monotonic()
    lines = client.imap(b"SEARCH " + key.encode())
    spent = 1000 * (time.monotonic() - started)
    (found,) = [line for line in lines if line.startswith(b"* SEARCH")]
    return len(found.split()) - 2, spent


def measure_searches(server, mails):
    results = {}
    client = sign_in(server)
    started = time.monotonic()
    client.imap(b"SELECT INBOX")
    search(client, "BODY zyzzyvas")
    results["SELECT and the first search after a start, ms"] = f"{1000 * (time.monotonic() - started):,.0f}"
    for name, words in mails.asked.items():
        before = of_all(server, cpu_seconds)
        answers = [search(client, f"BODY {word}") for word in words]
        cpu_ms = 1000 * (of_all(server, cpu_seconds) - before) / len(words)
        times = sorted(spent for _, spent in answers)
        wrong = sum(hits != mails.hits[word] for (hits, _), word in zip(answers, words))
        hits = statistics.mean(mails.hits[word] for word in words)
        label = f"BODY, a word {name}: {hits:,.0f} of {mails.count:,} have it"
        results[f"{label}, p50 / p95, ms (CPU)"] = f"{times[len(times) // 2]:,.1f} / {times[len(times) * 95 // 100]:,.1f} ({cpu_ms:,.1f})"
        results[f"{label}: wrong answers of {len(words)}"] = f"{wrong}"
    if server.has_words:
        misspelt = [word[:-2] + word[-1] + word[-2] for word in mails.asked["seldom"]]
        times = sorted(search(client, f"FUZZY BODY {word}")[1] for word in misspelt)
        results["FUZZY BODY, a seldom word misspelt, p50 / p95, ms"] = f"{times[len(times) // 2]:,.1f} / {times[len(times) * 95 // 100]:,.1f}"
    if isinstance(server, Holdfast):
        scans = server.metric('search_texts_total{path="scan"}')
        results["searches that the index did not answer"] = f"{scans:.0f}"
    results["memory after the searches, MiB"] = f"{of_all(server, memory_kib) / 1024:,.0f}"
    client.close()
    return results


def fill_and_index(server, mails):
    say(f"{server.name}: filling")
    server.prepare(mails)
    say(f"{server.name}: indexing")
    started = time.monotonic()
    cpu_s = server.index(mails)
    seconds = time.monotonic() - started
    return {
        "indexed, mails/s": f"{mails.count / seconds:,.0f}",
        "indexed, mails by CPU second": f"{mails.count / cpu_s:,.0f}",
        "index, bytes a mail": f"{server.index_bytes() / mails.count:,.0f}",
        "index, of the mails' size": f"{server.index_bytes() / mails.bytes:.2f}",
    }


def search_after_a_start(server, mails):
    say(f"{server.name}: searching")
    server.start()
    return measure_searches(server, mails)


def run_step(step, server, mails):
    with server.surroundings():
        try:
            return step(server, mails)
        finally:
            if server.process and server.process.poll() is None:
                server.stop()


def print_table(mails, columns):
    rows = dict.fromkeys(name for results in columns.values() for name in results)
    print(f"{mails.count:,} mails of {mails.bytes // mails.count:,} bytes; load {os.getloadavg()[0]:.1f}\n")
    print(f"| | {' | '.join(columns)} |")
    print("|---|" + "---|" * len(columns))
    for row in rows:
        print(f"| {row} | {' | '.join(results.get(row, '') for results in columns.values())} |")


class Kept:
    """What a run leaves in its folder for the next: the servers' data, what the mails hold, and what was measured."""

    def __init__(self, folder):
        self.folder = folder
        self.file = folder / "results.json"
        self.all = json.loads(self.file.read_text()) if self.file.exists() else {"mails": None, "servers": {}}

    def mails(self, asked):
        if self.all["mails"] is None:
            return Mails(asked.mails, asked.words, asked.searches)
        counted = self.all["mails"]
        mails = Mails(counted["count"], counted["words"], counted["searches"])
        mails.hits, mails.bytes = counted["hits"], counted["bytes"]
        return mails

    def results(self, name):
        return self.all["servers"].get(name, {})

    def put(self, mails, name, results):
        self.all["mails"] = {key: getattr(mails, key) for key in ("count", "words", "searches", "hits", "bytes")}
        self.all["servers"].setdefault(name, {}).update(results)
        self.file.write_text(json.dumps(self.all, indent=1))
        say(f"{name}: {results}")


def measure(kept, asked):
    mails = kept.mails(asked)
    columns = {}
    for name in asked.only.split(","):
        folder = kept.folder / name
        folder.mkdir(exist_ok=True)
        server = SERVERS[name](folder)
        if not kept.results(name):
            kept.put(mails, name, run_step(fill_and_index, server, mails))
        if not asked.fill:
            kept.put(mails, name, run_step(search_after_a_start, server, mails))
        columns[server.name] = kept.results(name)
        if not asked.keep:
            shutil.rmtree(folder)
    print_table(mails, columns)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--mails", type=int, default=100000)
    parser.add_argument("--words", type=int, default=300, help="in the body of each mail")
    parser.add_argument("--searches", type=int, default=200)
    parser.add_argument("--only", default="fuzzy,plain,dovecot")
    parser.add_argument("--keep", type=pathlib.Path, help="a folder for the mailboxes and the results, where a later run goes on")
    parser.add_argument("--fill", action="store_true", help="make the mailboxes and their indexes only")
    asked = parser.parse_args()
    folder = asked.keep or pathlib.Path(tempfile.mkdtemp(prefix="holdfast-bench-", dir="/var/tmp"))
    folder.mkdir(parents=True, exist_ok=True)
    folder.chmod(0o755)  # Dovecot reads its mail as another user
    try:
        measure(Kept(folder), asked)
    finally:
        if not asked.keep:
            shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
