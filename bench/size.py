"""What requests cost in a store of real size, beside Dovecot. Prints the tables of docs/performance.md."""

import argparse
import contextlib
import dataclasses
import functools
import pathlib
import re
import shutil
import socket
import statistics
import tempfile
import threading
import time
from collections.abc import Callable, Iterator

import set_ups
import size_mail
from dovecot import Dovecot
from mail_text import Text
from processes import clocks_ms, memory_kib, tree
from rounds import flush, median_ratio, other_seconds, settle
from size_mail import ARCHIVE, FILES, FOLDERS, SMALL, STAFF
from support.engines import Cassandra
from support.jmap import Jmap
from support.large_mail import Imap, bytes_read
from support.nodes import PATIENT_DATABASE
from support.patience import until
from support.server import Server, free_port_base

REST_SECONDS = 0.002  # a thread's time is added to its process's clock when it stops running
PIECE = 384 * 1024
BODIES = "FETCH of 250 bodies"
DOVECOT_ZSTD = "mail_plugins = zlib\nplugin {\n  zlib_save = zstd\n  zlib_save_level = 1\n}\n"
FIRST_EVER = ", first ever"  # such a sort stores its keys
SETTINGS = {
    "memory.limit": "512 MiB",
    "search.rate": 0,
    # The scrub would be counted towards whatever runs beside it.
    "content.watch_rate": 0,
    "search.watch_rate": 0,
    "log.level": "warning",
}
REQUESTS = re.compile(r"holdfast_(postgresql|s3)_requests_total\b")


@dataclasses.dataclass
class Cost:
    cpu_ms: float
    read_mb: float
    grown_mib: float
    requests: float


Rounds = list[list[Cost]]


def loopback_bytes() -> int:
    return int(pathlib.Path("/proc/net/dev").read_text().split("lo:")[1].split()[0])


class Subject:
    """One server, and what its rows have cost in each round: the first time after a restart, and the second."""

    def __init__(self, server: Server | Dovecot, options: argparse.Namespace, cluster: Cassandra | None = None) -> None:
        self.server, self.options, self.cluster = server, options, cluster
        self.costs: dict[str, Rounds] = {}
        self.peak_mib = 0.0

    def client(self, user: str, folder: str | None = "INBOX") -> Imap:
        return Imap(self.server.port("imap"), user, folder)

    def memory_mib(self, begins: bool = False) -> float:
        if isinstance(self.server, Dovecot):
            return float(memory_kib(self.server.process.pid) / 1024)
        self.peak_mib = max(self.peak_mib, self.server.peak_kib() / 1024)
        return float(self.server.peak_kib(begins) / 1024)

    def bytes_moved(self) -> int:
        """From files; with a remote store, all that crosses loopback, the response included."""
        return bytes_read(self.server.process.pid) if self.options.engine == "embedded" else loopback_bytes()

    def requests(self) -> float:
        lines = self.server.metric_lines() if isinstance(self.server, Server) else []
        count = sum(float(line.split()[-1]) for line in lines if REQUESTS.match(line))
        if self.cluster:
            with self.cluster.session() as session:
                clients = session.execute("SELECT driver_name, request_count FROM system_views.clients")
                count += sum(row.request_count for row in clients if row.driver_name == "Holdfast")
        return count

    def begins(self, name: str) -> bool:
        if not re.search(self.options.match, name):
            return False
        self.memory_mib()
        self.server.stop()
        self.server.start()
        return True

    def measure(
        self, name: str, work: Callable[[], object], runs: int = 2, divisor: int = 1, writes: bool = False
    ) -> None:
        costs = []
        for _ in range(runs):
            flush(self.server)
            pids, memory, requests = tree(self.server.process.pid), self.memory_mib(True), self.requests()
            moved, clocks = self.bytes_moved(), clocks_ms(pids)
            work()
            time.sleep(REST_SECONDS)
            # Settling takes milliseconds itself, which would drown a short read. Reads leave no work behind.
            if writes:
                flush(self.server)
            cpu_ms = sum(now - clocks[pid] for pid, now in clocks_ms(clocks).items())
            read, requests = (self.bytes_moved() - moved) / divisor, (self.requests() - requests) / divisor
            costs.append(Cost(cpu_ms / divisor, read / 1e6, self.memory_mib() - memory, requests))
            print(type(self.server).__name__, name, costs[-1], flush=True)
        self.costs.setdefault(name, []).append(costs)


def after_restart(
    subjects: list[Subject], name: str, user: str, folder: str, commands: list[str], divisor: int = 1
) -> None:
    writes = name.endswith(FIRST_EVER)
    for subject in subjects:
        if subject.begins(name):
            with subject.client(user, folder) as client:
                subject.measure(name, lambda: [len(client(command)) for command in commands], 2, divisor, writes)


def slow_downloads(subject: Subject) -> None:
    def begin_all() -> None:
        for client in crowd:
            client.send("FETCH 1 BODY.PEEK[]")
        for client in crowd:
            client.socket.recv(1, socket.MSG_PEEK)
        settle(subject.server)

    if subject.begins(name := "40 stalled downloads of a 25 MB mail"):
        with contextlib.ExitStack() as stack:
            crowd = [stack.enter_context(subject.client(FILES, "Large")) for _ in range(40)]
            subject.measure(name, begin_all, 1)


def resynchronise(subject: Subject) -> None:
    if subject.begins(name := "QRESYNC of that folder, unchanged"):
        with subject.client(ARCHIVE, None) as client:
            client("ENABLE QRESYNC")
            state = dict(re.findall(r"\[(\w+) (\d+)\]", client("SELECT INBOX").decode()))
            command = f"SELECT INBOX (QRESYNC ({state['UIDVALIDITY']} {state['HIGHESTMODSEQ']}))"
            subject.measure(name, lambda: client(command))


def body_searches(subject: Subject) -> None:
    """A few searches make an account get its word table, so the first row turns that off."""
    commands = [f"SEARCH BODY {word}" for word in Text().words[20:420:40]]

    def search() -> None:
        with subject.client(SMALL) as client:
            for command in commands * 3:
                client(command)

    for state, fuzzy in (("without", "no"), ("with", "yes")):
        name = f"SEARCH BODY in 250 texts of 19 KB, {state} the word table"
        if not re.search(subject.options.match, name):
            continue
        if isinstance(subject.server, Dovecot) or subject.options.engine != "embedded":
            after_restart([subject], name, SMALL, "INBOX", commands, len(commands))
            continue
        # The setting would rebuild every index of the large store.
        large = subject.server
        with set_ups.embedded(settings_of(subject.options) | {"search.fuzzy": fuzzy}) as small:
            subject.server = small.servers[0]
            add_users(subject.server)
            with subject.client(SMALL) as client:
                client.append(size_mail.texts())
            settle(subject.server)
            crowd = [threading.Thread(target=search) for _ in range(16 if fuzzy == "yes" else 0)]
            for thread in crowd:
                thread.start()
            for thread in crowd:
                thread.join()
            after_restart([subject], name, SMALL, "INBOX", commands, len(commands))
        subject.server = large


def reads(subjects: list[Subject], options: argparse.Namespace, archived: int) -> None:
    turns = subjects * options.runs
    pieces = [f"FETCH 1 BODY.PEEK[2]<{at}.{PIECE}>" for at in range(0, int(size_mail.LARGE_BYTES), PIECE)]
    for subject in turns:
        slow_downloads(subject)
    after_restart(turns, "Its structure and text part", FILES, "Large", ["FETCH 1 (BODYSTRUCTURE BODY.PEEK[1])"])
    after_restart(turns, "64 KiB of its attachment", FILES, "Large", ["FETCH 1 BODY.PEEK[2]<9000000.65536>"])
    after_restart(turns, "Its attachment in pieces of 384 KiB", FILES, "Large", pieces)
    after_restart(turns, BODIES, SMALL, "INBOX", ["FETCH 1:* BODY.PEEK[]"])

    for kind in ("THREAD REFERENCES", "SORT (DATE)", "SORT (SUBJECT)"):
        for who, when in ((subjects, FIRST_EVER), (turns, "")):
            after_restart(who, f"{kind} of {archived:,}{when}", ARCHIVE, "INBOX", [f"UID {kind} UTF-8 ALL"])
    for subject in turns:
        resynchronise(subject)

    megabytes = size_mail.FILES_BYTES * options.scale / 1e6
    after_restart(turns, f"SEARCH TEXT VAT in {megabytes:.0f} MB", FILES, "INBOX", ["SEARCH TEXT VAT"])
    for subject in turns:
        body_searches(subject)


def compressed_downloads(subjects: list[Subject], options: argparse.Namespace) -> None:
    """A second Dovecot stores the same 250 mails with zstd, as Holdfast does."""
    name, theirs = f"{BODIES}, beside a Dovecot that compresses", subjects[-1]
    if not isinstance(plain := theirs.server, Dovecot) or not re.search(options.match, name):
        return
    with tempfile.TemporaryDirectory(dir=plain.folder.parent) as folder:
        theirs.server = Dovecot(folder, free_port_base(), "mdbox")
        theirs.server.more = DOVECOT_ZSTD
        theirs.server.start_for_filling()
        try:
            with theirs.client(SMALL) as client:
                client.append(mails := size_mail.texts())
            stored = sum(path.stat().st_size for path in pathlib.Path(folder).rglob("m.*"))
            assert 0 < stored < 0.8 * sum(map(len, mails)), "Dovecot has not compressed the mail"
            after_restart(subjects * options.runs, name, SMALL, "INBOX", ["FETCH 1:* BODY.PEEK[]"])
        finally:
            theirs.server.stop()
            theirs.server = plain


def search_all_folders(subject: Subject, server: Server) -> None:
    count = int(size_mail.FOLDER_COUNT * subject.options.scale)
    if subject.begins(name := f"JMAP search in {count:,} folders after a rename"):
        with subject.client(FOLDERS) as client:
            client("RENAME Clients Customers")
            client("RENAME Customers Clients")
        jmap = Jmap(server, FOLDERS)
        subject.measure(name, lambda: jmap.call("Email/query", filter={"text": "prices include"}))


def changes(subjects: list[Subject], count: int) -> None:
    """They use up half of the archive, so they have only one round."""
    if not all(subject.begins("MOVE, STORE, EXPUNGE") for subject in subjects):
        return
    folder = f"Old{time.time_ns()}"
    steps = {
        f"MOVE of {count:,}": (f"CREATE {folder}", f"MOVE 1:{count} {folder}"),
        f"STORE of {count:,}": (f"SELECT {folder}", "STORE 1:* +FLAGS.SILENT (\\Deleted)"),
        f"EXPUNGE of {count:,}": ("NOOP", "EXPUNGE"),
    }
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(subject.client(ARCHIVE)) for subject in subjects]
        for name, (preparation, command) in steps.items():
            for subject, client in zip(subjects, clients, strict=True):
                client(preparation)
                subject.measure(name, functools.partial(client, command), 1, writes=True)

    for subject in subjects:
        parts = (dataclasses.astuple(subject.costs[name][0][0]) for name in steps)
        subject.costs["Those three together"] = [[Cost(*map(sum, zip(*parts, strict=True)))]]


def back_up(subject: Subject, server: Server) -> None:
    if "backup.directory" in server.settings and re.search(subject.options.match, name := "Backup after one new mail"):
        server.ctl("backup", "run", seconds=7200)
        subject.begins(name)
        server.deliver(b"Subject: One more\r\n\r\n", ARCHIVE)
        subject.measure(name, lambda: server.ctl("backup", "run", seconds=7200), 1, writes=True)


def collect(subject: Subject, server: Server, count: int) -> None:
    """Purged mail is collected like expired mail, but without the grace period."""

    def work() -> None:
        # reload() waits for a log line of the level info.
        server.settings |= {"content.purge_after": "0 ms", "content.reclaim_interval": "1 s", "log.level": "info"}
        server.reload()
        until(lambda: server.metric("blobs_removed_total") >= count, 7200, every=1)

    if subject.begins(name := "Collecting those"):
        subject.measure(name, work, 1, writes=True)


def run(subjects: list[Subject], options: argparse.Namespace) -> None:
    """Holdfast comes first, if it takes part."""
    ours, server, archived = subjects[0], subjects[0].server, int(size_mail.ARCHIVED * options.scale)
    reads(subjects, options, archived)
    compressed_downloads(subjects, options)
    if isinstance(server, Server) and not options.no_staff:
        search_all_folders(ours, server)
        back_up(ours, server)
    changes(subjects, archived // 2)
    if isinstance(server, Server) and ours.begins(name := "Purging those from the vault"):
        ours.measure(name, lambda: server.ctl("vault", "purge", ARCHIVE, "--all", seconds=7200), 1, writes=True)
        if "Those three together" in ours.costs:
            collect(ours, server, archived // 2)


def settings_of(options: argparse.Namespace) -> dict[str, object]:
    return SETTINGS | ({"content.compression": options.compression} if options.compression else {})


def add_users(server: Server) -> None:
    server.add_domain("example.org")
    for user in (ARCHIVE, FILES, FOLDERS, SMALL, *STAFF):
        server.add_user(user)


def fill_once(subject: Subject) -> None:
    """Dovecot's accounts do not affect each other, so it gets only those that are measured."""
    server = subject.server
    note = server.folder / "filled"
    if not note.exists():
        if isinstance(server, Server):
            add_users(server)
        has_staff = isinstance(server, Server) and not subject.options.no_staff
        count, size = size_mail.fill(server.port("imap"), subject.options.scale, has_staff)
        settle(subject.server)
        disk = sum(path.stat().st_size for path in server.folder.rglob("*") if path.is_file())
        used = f"on disk {disk / 1e9:.2f} GB, {subject.memory_mib():.0f} MiB of memory"
        note.write_text(f"{count:,} messages, {size / 1e9:.2f} GB, {used}")
    print(type(server).__name__, "was filled with", note.read_text(), flush=True)


@contextlib.contextmanager
def holdfast(folder: pathlib.Path, options: argparse.Namespace) -> Iterator[Subject]:
    if options.engine == "embedded":
        folder.mkdir(exist_ok=True)
        backups = {"backup.directory": folder / "backup", "backup.interval": "0 ms"}
        with Server(folder, settings_of(options) | backups).start() as server:
            yield Subject(server, options)
    else:
        with getattr(set_ups, f"over_{options.engine}")(settings_of(options) | PATIENT_DATABASE) as set_up:
            yield Subject(set_up.servers[0], options, set_up.cluster)


def figure(value: float) -> str:
    return f"{value:,.0f}" if value >= 10 else f"{max(value, 0):.1f}"


def print_table(ours: dict[str, Rounds], theirs: dict[str, Rounds]) -> None:
    def both(rounds: Rounds) -> str:
        return " / ".join(figure(statistics.median(one.cpu_ms for one in run)) for run in zip(*rounds, strict=True))

    def cold(rounds: Rounds, field: str = "cpu_ms") -> list[float]:
        return [getattr(costs[0], field) for costs in rounds]

    print("| | CPU ms, cold / warm | Dovecot | Ratio, cold | MB read | MiB more memory | Requests |")
    print("|---" * 7 + "|")
    for name, rounds in ours.items():
        ratio = f"{median_ratio(cold(rounds), cold(theirs[name])):.2f}" if name in theirs else ""
        read, grown, requests = (statistics.median(cold(rounds, one)) for one in ("read_mb", "grown_mib", "requests"))
        cells = both(rounds), both(theirs.get(name, [])), ratio, figure(read), figure(grown), f"{requests:,.0f}"
        print(f"| {name} | {' | '.join(cells)} |")


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/run size")
    parser.add_argument("--scale", type=float, default=1, help="1 is about 6 GB in 260,000 messages")
    parser.add_argument("--engine", choices=("embedded", "postgresql", "cassandra"), default="embedded")
    parser.add_argument("--compression", choices=("zstd", "none"), help="instead of init's")
    parser.add_argument("--runs", type=int, default=3, help="rounds of each row that can be repeated")
    parser.add_argument("--no-staff", action="store_true", help="only the three accounts that Dovecot gets too")
    parser.add_argument("--only", choices=("holdfast", "dovecot"))
    parser.add_argument("--match", default="", help="a regular expression for the rows")
    parser.add_argument("--keep", type=pathlib.Path, help="a folder for the stores; MOVE changes them")
    options = parser.parse_args()
    folder = options.keep or pathlib.Path(tempfile.mkdtemp(dir="/var/tmp"))
    folder.mkdir(exist_ok=True)
    folder.chmod(0o755)
    subjects = []
    with contextlib.ExitStack() as stack:
        if not options.keep:
            stack.callback(shutil.rmtree, folder)
        if options.only != "dovecot":
            subjects.append(stack.enter_context(holdfast(folder / "holdfast", options)))
        if options.engine == "embedded" and options.only != "holdfast":
            dovecot = Dovecot(folder / "dovecot", free_port_base(), "mdbox")
            dovecot.more = "default_vsz_limit = 2G\n"
            dovecot.start_for_filling()
            stack.callback(dovecot.stop)
            subjects.append(Subject(dovecot, options))
        for subject in subjects:
            fill_once(subject)

        first, begun, others = subjects[0], time.monotonic(), other_seconds()
        try:
            run(subjects, options)
        except AssertionError:
            print((first.server.folder / "log").read_text(errors="replace")[-4000:])
            raise
        if options.only != "dovecot":
            print_table(first.costs, subjects[1].costs if subjects[1:] else {})
            print(f"Holdfast's peak resident memory: {first.peak_mib:.0f} MiB")
        print(f"Other work took {(other_seconds() - others) / (time.monotonic() - begun):.2f} cores.")


if __name__ == "__main__":
    main()
