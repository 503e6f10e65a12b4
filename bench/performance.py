"""Writes docs/performance.md and its chart: see bench/run performance."""

import argparse
import contextlib
import dataclasses
import html
import math
import os
import pathlib
import platform
import statistics
import sys
import tempfile

import clients
import first_screen
import real_mail
import relay
from client_loads import CONNECTIONS
from dovecot import Dovecot
from launch import measured_version
from rounds import Turns, Work, median_ratio, take_turns
from support.server import PASSWORD, Server, free_port_base

ROOT = pathlib.Path(__file__).parents[1]
SCREEN_MAILS = 3000
OTHER_CORES_MAX = 0.15
UNPUBLISHED = ROOT / "build-bench"
COLOURS = {"Dovecot": "#2b6cb0", "Cyrus": "#2f855a", "Postfix": "#b7791f"}


@dataclasses.dataclass
class Row:
    name: str
    peer: str
    ours: Turns
    theirs: Turns

    @property
    def ratio(self) -> float:
        return median_ratio(self.ours.cpu_us, self.theirs.cpu_us)

    def __str__(self) -> str:
        columns = self.ours.rates, self.theirs.rates, self.ours.cpu_us, self.theirs.cpu_us
        figures = (f"{statistics.median(values):,.0f}" if any(values) else "Paced" for values in columns)
        return f"| {self.name} | {self.peer} | {' | '.join(figures)} | {self.ratio:.2f} |"


def against_dovecot(folder: pathlib.Path, options: argparse.Namespace) -> list[Row]:
    every_load, rows = argparse.Namespace(**vars(options), match="", keep=None), []
    with (
        clients.holdfast(folder / "holdfast", users=CONNECTIONS) as ours,
        clients.dovecot(folder / "dovecot", "{PLAIN}" + PASSWORD, CONNECTIONS) as theirs,
    ):
        for name, results in clients.compare([ours, theirs], every_load, folder, CONNECTIONS):
            rows.append(Row(name, "Dovecot", *results))
            print(rows[-1], f"other work: {results[0].other_cores:.2f} cores", flush=True)
    return rows


def against_others(folder: pathlib.Path, options: argparse.Namespace) -> list[Row]:
    screens = first_screen.compare(SCREEN_MAILS, argparse.Namespace(**vars(options), clients=4))
    relayed = relay.compare(folder, options.seconds, options.runs)
    return [Row("JMAP first screen", "Cyrus", *screens), Row("Relaying", "Postfix", *relayed)]


def deliveries(port: int, mails: list[bytes], rounds: int) -> Work:
    """Each round gets an even sample of the mails."""
    samples = (mails[first::rounds] for first in range(rounds))

    def deliver_next() -> tuple[int, float]:
        real_mail.deliver(port, real_mail.USER, sample := next(samples))
        return len(sample), 0

    return deliver_next


def after_restart(server: Server | Dovecot) -> dict[str, float]:
    if isinstance(server, Server):
        server.ctl("compact", seconds=600)
    server.stop()
    disk = real_mail.disk_mib(server.data if isinstance(server, Server) else server.folder / "mail")
    server.start()
    return {"Disk after compaction, MiB": disk, **real_mail.measure_reads(server, server.port("imap"), real_mail.USER)}


def real_mail_table(folder: pathlib.Path, mails: list[bytes], rounds: int) -> tuple[str, float]:
    """Also returns the cores that other work took."""
    servers = [Server(folder / index, clients.SETTINGS | {"search.index": index}) for index in ("auto", "none")]
    servers.append(Dovecot(folder / "real", free_port_base()))
    with contextlib.ExitStack() as stack:
        for server in servers:
            server.folder.mkdir()
            server.start()
            stack.callback(server.stop)
            server.add_user(real_mail.USER)
        results = take_turns([(one, deliveries(one.port("lmtp"), mails, rounds)) for one in servers], rounds)
        columns = [
            {"CPU per delivery, µs": statistics.median(turns.cpu_us)} | after_restart(server)
            for server, turns in zip(servers, results, strict=True)
        ]

    lines = (f"| {name} | {' | '.join(f'{one[name]:,.0f}' for one in columns)} |" for name in columns[0])
    return "\n".join(lines), results[0].other_cores


def draw(rows: list[Row]) -> str:
    """Bars from 1, on a logarithmic axis."""
    left, step, bottom = 330, 24, 40 + 24 * len(rows)

    def place(ratio: float) -> float:
        return left + 60 * math.log2(min(max(ratio, 0.5), 64))

    parts = ['<rect width="100%" height="100%" fill="white"/>']
    parts.append(
        '<text x="10" y="20" font-weight="bold">CPU time of the other server, as a multiple of Holdfast\'s</text>'
    )
    for tick in (1, 2, 4, 8, 16, 32, 64):
        parts.append(f'<path d="M{place(tick):.0f} 34V{bottom}" stroke="#ddd"/>')
        parts.append(f'<text x="{place(tick):.0f}" y="{bottom + 16}" text-anchor="middle">{tick}</text>')
    for number, row in enumerate(rows):
        ratio, top = 1 / row.ratio, 40 + step * number
        begin, end = sorted((left, place(ratio)))
        parts.append(f'<text x="10" y="{top + 13}">{html.escape(row.name)}</text>')
        parts.append(
            f'<rect x="{begin:.0f}" y="{top}" width="{end - begin:.0f}" height="17" fill="{COLOURS[row.peer]}"/>'
        )
        parts.append(f'<text x="{end + 6:.0f}" y="{top + 13}">{ratio:.1f} ({row.peer})</text>')
    size = f'viewBox="0 0 800 {bottom + 26}" width="800" font-family="sans-serif" font-size="13"'
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" {size}>', *parts, "</svg>\n"])


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/run performance")
    parser.add_argument("--seconds", type=float, default=1, help="of a server's turn")
    parser.add_argument("--runs", type=int, default=5, help="rounds")
    parser.add_argument("--output", type=pathlib.Path, default=ROOT / "docs")
    parser.add_argument("--only-real-mail", action="store_true", help="prints that table, and writes nothing")
    options = parser.parse_args()
    mails = real_mail.load()
    with tempfile.TemporaryDirectory(dir="/var/tmp") as name:
        folder = pathlib.Path(name)
        folder.chmod(0o755)
        table, other_cores = real_mail_table(folder, mails, options.runs)
        print(table, flush=True)
        if options.only_real_mail:
            return
        rows = against_dovecot(folder, options) + against_others(folder, options)

    other_cores = max(other_cores, *(row.ours.other_cores for row in rows))
    page = (ROOT / "bench/performance.template").read_text()
    page = page.format(
        **vars(options),
        version=measured_version(),
        cores=os.cpu_count(),
        machine=platform.machine(),
        other_cores=other_cores,
        operations="\n".join(map(str, rows)),
        mails=len(mails),
        mib=sum(map(len, mails)) / 2**20,
        real_mail=table,
    )
    above, _, rest = (ROOT / "docs/performance.md").read_text().partition(page.splitlines()[0])
    below = "".join(rest.partition("\n## ")[1:])
    is_disturbed = other_cores > OTHER_CORES_MAX
    output = UNPUBLISHED if is_disturbed else options.output
    (output / "performance.md").write_text(above + page + below)
    (output / "performance.svg").write_text(draw(rows))
    if is_disturbed:
        sys.exit(f"Not published, because other work took up to {other_cores:.2f} cores. The page is in {output}.")


if __name__ == "__main__":
    main()
