"""Runs the nemesis scenarios for two data centres and writes their report. tools/consistency-report starts it."""

import argparse
import collections
import json
import os
import pathlib
import platform
import subprocess
import sys
import tempfile

from fault_timeline import CENTRES, SERVICES, Summary, draw, summarise
from nemesis.checker import report
from nemesis.data_centres import SCENARIOS, SETTINGS, TwoCentres
from support.centres import Centres
from support.engines import Cassandra
from support.server import BUILD

ROOT = pathlib.Path(__file__).parents[1]
PAGE = """# Consistency report

Holdfast under faults in two data centres. This command, run as root on Debian 12, writes this page:

    tools/consistency-report --seconds {seconds} --seed {seed}

{setup}

## Results

| Scenario | Duration | Faults and orders | Operations | Succeeded | Violations |
|---|---|---|---|---|---|
{results}

The longest outage is the longest time without a successful operation, for clients that stay in one data centre and
share one account. It includes their pauses between operations. IMAP neither reads nor changes an account from the far
side of a cut, so that outage lasts as long as the cut, or until a failover.

| Scenario | {services} |
|---|{rules}
{outages}

![Successful operations and faults over time](consistency-report.svg)

## Method

Each data centre has three Cassandra nodes and one Holdfast node with the `multi-dc` preset, at compatibility level 2.
All run on one machine, with no added latency. Hinted handoff is off, and content is in Cassandra. A cut drops packets between the two data
centres' Cassandra nodes, and between each Holdfast node and the other side's Cassandra nodes.

Twelve IMAP, LMTP and POP3 clients use three accounts. They deliver, append, flag, copy, move, expunge, search and
synchronise with QRESYNC. Afterwards every mailbox is read on both nodes. A checker verifies the history of requests and
responses against [ten invariants](../tests/nemesis/README.md), with only the exceptions listed there. The seed fixes
the order of faults but not their timing, so figures differ between runs.

| Scenario | What happens | What it checks besides messages and flags |
|---|---|---|
| crashes | Single Cassandra and Holdfast nodes are killed and paused, while accounts move between the data centres. | Counters, quota, search results, POP3 UIDLs and each account's home |
| cuts | The link is cut for 20 to 35 s at a time, and accounts move between the cuts. | The same; that the queue empties; and that an IMAP client that changes sides never sees an older mailbox |
| failover | During a cut, dc1 is failed over while it keeps writing. It returns, merges, is repaired and rejoins. | The same, with counters checked only at the end; and that UIDVALIDITY changes once |

## What these runs do not cover

No client in them changes a Sieve script, an ACL, a credential or a user, or uses JMAP. The simulation
(`simulation --failover`) checks documents, records, app passwords, passwords and new users under random faults, and
`tests/engines/data_centres/test_dc_stored.py` checks one cut and one failover with them on real Cassandra.

No run destroys a data centre. Acknowledged mail is lost if one is destroyed while it alone has that mail. A moved message
can also be lost then: see [When mail can be lost](guides/data-centres.md#when-mail-can-be-lost).
"""


def describe_setup(cluster: Cassandra, load: float) -> str:
    with cluster.session() as session:
        version = session.execute("SELECT release_version FROM system.local").one().release_version
    commit = subprocess.check_output(["git", "rev-parse", "--short", "HEAD"], cwd=ROOT, text=True).strip()
    options = {o["name"]: o["value"] for o in json.loads((BUILD / "meson-info/intro-buildoptions.json").read_text())}
    build = "a release build" if options["buildtype"] == "release" else "a build with sanitizers or debugging"
    return (
        f"Measured at commit {commit} with {build}, Cassandra {version} and Paxos {cluster.paxos}, on "
        f"{os.cpu_count()} cores ({platform.machine()}). The load average over the last five minutes was {load:.0f}."
    )


def result_row(summary: Summary) -> str:
    faults = collections.Counter(name for _, name, _ in summary.faults)
    cells = [summary.name, f"{summary.end - summary.begin:.0f} s"]
    cells.append(", ".join(f"{name} ({count})" for name, count in faults.items()))
    cells += [f"{count:,}" for count in (summary.outcomes.total(), summary.outcomes["ok"], summary.violations)]
    return f"| {' | '.join(cells)} |"


def page(summaries: list[Summary], setup: str, options: argparse.Namespace) -> str:
    columns = [(service, centre) for service in SERVICES for centre in CENTRES]
    outages = [
        f"| {summary.name} | " + " | ".join(f"{summary.longest_outage(*column):.1f} s" for column in columns) + " |"
        for summary in summaries
    ]
    return PAGE.format(
        seconds=options.seconds,
        seed=options.seed,
        setup=setup,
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


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/consistency-report", description=__doc__)
    parser.add_argument("--seconds", type=int, default=60, help="the least duration of each scenario")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--output", type=pathlib.Path, default=ROOT / "docs", help="the folder for the report")
    options = parser.parse_args()
    options.output.mkdir(parents=True, exist_ok=True)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="consistency-report-"))
    print(f"Histories and logs stay in {folder}", flush=True)
    cluster = Cassandra()
    try:
        cluster.up(3, 2, hints=False)
        with Centres(folder, cluster) as centres:
            summaries = [run_scenario(centres, name, options) for name in SCENARIOS]
        setup = describe_setup(cluster, os.getloadavg()[1])
    finally:
        cluster.down()
    (options.output / "consistency-report.md").write_text(page(summaries, setup, options))
    (options.output / "consistency-report.svg").write_text(draw(summaries))
    return int(any(summary.violations for summary in summaries))


if __name__ == "__main__":
    sys.exit(main())
