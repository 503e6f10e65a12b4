"""Runs the nemesis scenarios and writes their report. tools/consistency-report starts it."""

import argparse
import collections
import json
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable

from fault_timeline import CENTRES, SERVICES, Summary, draw, summarise
from launch import measured_version
from nemesis import history, over_postgresql, two_servers
from nemesis.checker import report
from nemesis.data_centres import SCENARIOS, SETTINGS, TwoCentres
from support.centres import Centres
from support.engines import Cassandra
from support.nodes import nodes_over
from support.postgresql import Pair
from support.server import BUILD

ROOT = pathlib.Path(__file__).parents[1]
PAGE = (ROOT / "bench/consistency_report.template").read_text()
TWO_SERVERS = (ROOT / "bench/consistency_two_servers.template").read_text()
UPKEEP = (ROOT / "bench/consistency_upkeep.template").read_text()


def describe_setup(cluster: Cassandra, load: float) -> str:
    with cluster.session() as session:
        version = session.execute("SELECT release_version FROM system.local").one().release_version
    return (
        f"{describe_build()}, Cassandra {version} and Paxos {cluster.paxos}, on "
        f"{os.cpu_count()} cores ({platform.machine()}). The load average over the last five minutes was {load:.0f}."
    )


def describe_build() -> str:
    options = {o["name"]: o["value"] for o in json.loads((BUILD / "meson-info/intro-buildoptions.json").read_text())}
    build = "a release build" if options["buildtype"] == "release" else "a build with sanitizers or debugging"
    return f"Measured with {measured_version()} in {build}"


def result_row(summary: Summary) -> str:
    faults = collections.Counter(name for _, name, _ in summary.faults)
    cells = [summary.name, f"{summary.end - summary.begin:.0f} s"]
    cells.append(", ".join(f"{name} ({count})" for name, count in faults.items()))
    cells += [f"{count:,}" for count in (summary.outcomes.total(), summary.outcomes["ok"], summary.violations)]
    return f"| {' | '.join(cells)} |"


def page(summaries: list[Summary], postgresql: list[str], options: argparse.Namespace, setup: str) -> str:
    columns = [(service, centre) for service in SERVICES for centre in CENTRES]
    outages = [
        f"| {summary.name} | " + " | ".join(f"{summary.longest_outage(*column):.1f} s" for column in columns) + " |"
        for summary in summaries
    ]
    return PAGE.format(
        seconds=options.seconds,
        seed=options.seed,
        setup=setup,
        postgresql="\n".join(postgresql),
        results="\n".join(map(result_row, summaries)),
        services=" | ".join(f"{service} in {centre}" for service, centre in columns),
        rules="---|" * len(columns),
        outages="\n".join(outages),
    )


def run_scenario(centres: Centres, name: str, options: argparse.Namespace) -> Summary:
    folder = centres.folder / name
    folder.mkdir()
    centres.start_both(**SETTINGS)
    centres.restore()
    world = TwoCentres(centres, folder, options.seed, name)
    violations = world.run(options.seconds)
    print(f"{name}: {len(violations)} violations in {world.path}\n{report(violations)}", flush=True)
    return summarise(name, world.path, len(violations))


def run_postgresql(folder: pathlib.Path, mode: str, options: argparse.Namespace) -> tuple[str, int]:
    """The table's row, and the number of violations."""
    folder.mkdir()
    with (
        Pair(mode == "synchronous") as pair,
        pair.keyspace() as database,
        nodes_over(folder, pair, database, **over_postgresql.SETTINGS) as nodes,
    ):
        world = over_postgresql.OverPostgreSQL(pair, nodes.servers, folder, options.seed)
        violations = world.run(options.seconds)
    print(f"{mode}: {len(violations)} violations in {world.path}\n{report(violations)}", flush=True)
    notes = [json.loads(line).get("what", "") for line in world.path.read_text().splitlines()]
    faults = collections.Counter(
        re.sub(r" \d$", "", note) for note in notes if re.match("kill|SIGSTOP|cut|promote", note)
    )
    outcomes = collections.Counter(operation.outcome for operation in history.load(world.path))
    named = ", ".join(f"{name} ({count})" for name, count in faults.items())
    return f"| {mode} | {named} | {outcomes.total():,} | {outcomes['ok']:,} | {len(violations)} |", len(violations)


def run_two_servers(folder: pathlib.Path, options: argparse.Namespace) -> tuple[str, bool]:
    """The page's section, and whether a promise was broken."""
    build = describe_build()
    with two_servers.built_from_guide(folder) as (site, nodes):
        world = two_servers.TwoServers(site, nodes, folder, options.seed, options.down_seconds)
        violations = world.run(0)
    print(f"two servers: {len(violations)} violations in {world.path}\n{report(violations)}", flush=True)
    outcomes = collections.Counter(operation.outcome for operation in history.load(world.path))
    pauses = world.pauses()
    section = TWO_SERVERS.format(
        setup=f"{build}, on {os.cpu_count()} cores with a load average of {os.getloadavg()[2]:.0f}",
        faults="\n".join(f"| {what} | {host} | {seconds:.0f} s |" for what, host, seconds in pauses),
        operations=outcomes.total(),
        succeeded=outcomes["ok"],
        violations=len(violations),
        accepted=sum(sender.acknowledged for sender in world.senders),
        runs=world.synchroniser.acknowledged,
    )
    return section, bool(violations) or any(seconds >= two_servers.BOUND_S for _, _, seconds in pauses)


def upkeep_section(results: set[pathlib.Path]) -> str:
    rows = []
    for result in (json.loads(path.read_text()) for path in results):
        checked = "I8 to I10, and no reuse of a UID" if result["loses_mail"] else "I1 to I10"
        counts = " | ".join(f"{count:,}" for count in result["counts"])
        rows.append(f"| {result['name']} | {checked} | {counts} |")
    return UPKEEP.format(setup=describe_build(), rows="\n".join(sorted(rows)))


def run_upkeep(folder: pathlib.Path, _options: argparse.Namespace) -> tuple[str, bool]:
    """The page's section, and whether a test has failed."""
    command = [sys.executable, "-m", "pytest", f"--basetemp={folder}", "tests/upkeep"]
    has_failed = subprocess.run(command, cwd=ROOT, check=False).returncode != 0
    section = upkeep_section({path.resolve() for path in folder.glob("*/result.json")})
    return section + ("\n**A test has failed, so its row may be missing.**\n" if has_failed else ""), has_failed


def run_nemesis(folder: pathlib.Path, options: argparse.Namespace) -> tuple[str, bool]:
    """The start of the page, and whether a promise was broken. It also writes the plot."""
    postgresql = dict(run_postgresql(folder / mode, mode, options) for mode in ("synchronous", "asynchronous"))

    cluster = Cassandra()
    try:
        cluster.up(3, 2, hints=False)
        with Centres(folder, cluster) as centres:
            summaries = [run_scenario(centres, name, options) for name in SCENARIOS]
        setup = describe_setup(cluster, os.getloadavg()[1])
    finally:
        cluster.down()

    (options.output / "consistency-report.svg").write_text(draw(summaries))
    has_failed = any(summary.violations for summary in summaries) or any(postgresql.values())
    return page(summaries, list(postgresql), options, setup), has_failed


def replace_sections(path: pathlib.Path, new: str) -> None:
    text = path.read_text()
    for section in re.split(r"\n(?=## )", new):
        heading = re.escape(section.partition("\n")[0])
        found = re.search(rf"(?ms)^{heading}\n.*?(?=\n^## )", text)
        assert found, f"{path} lacks the section {heading}"
        text = text[: found.start()] + section + text[found.end() :]
    path.write_text(text)


PARTS: dict[str, Callable[[pathlib.Path, argparse.Namespace], tuple[str, bool]]]
PARTS = {"nemesis": run_nemesis, "two-servers": run_two_servers, "upkeep": run_upkeep}


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/consistency-report", description=__doc__)
    parser.add_argument("--seconds", type=int, default=60, help="the least duration of each scenario")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--down-seconds", type=int, default=600, help="how long one of the two servers stays off")
    only = parser.add_mutually_exclusive_group()
    for name in PARTS:
        only.add_argument(f"--only-{name}", dest="only", action="store_const", const=name, help="write only that part")
    parser.add_argument("--output", type=pathlib.Path, default=ROOT / "docs", help="the folder for the report")
    options = parser.parse_args()

    path = options.output / "consistency-report.md"
    options.output.mkdir(parents=True, exist_ok=True)
    if not path.exists():
        shutil.copy(ROOT / "docs" / path.name, path)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="consistency-report-"))
    print(f"Histories and logs stay in {folder}", flush=True)

    failures = 0
    for name in [options.only] if options.only else PARTS:
        (folder / name).mkdir()
        text, has_failed = PARTS[name](folder / name, options)
        replace_sections(path, text)
        failures += has_failed
    return int(failures > 0)


if __name__ == "__main__":
    sys.exit(main())
