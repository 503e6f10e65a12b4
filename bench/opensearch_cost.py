"""OpenSearch's CPU time for a real mail: see bench/run opensearch-cost.

A server with the configuration of init gets mail of the SpamAssassin corpus at a steady rate, a full batch for one
account after another. With --beside, two builds take turns with the same mail, each in an index of its own. CPU time
counts until all is indexed and merged, without the JVM's compiler threads. A round before those warms the JVM.
"""

import argparse
import contextlib
import itertools
import json
import os
import pathlib
import random
import statistics
import tempfile
import time
import urllib.request
from unittest import mock

import real_mail
from processes import clocks_ms
from support import claims
from support.engines import PATIENT_OPENSEARCH, OpenSearch
from support.name_server import NameServer
from support.new_server import NewServer
from support.patience import until
from support.server import BUILD

BATCH = 16
NUMBERS = itertools.count()
USERS = [f"user{number}@example.org" for number in range(50)]
ENGINES = pathlib.Path(os.environ.get("HOLDFAST_ENGINES", pathlib.Path(__file__).parents[1] / "build-engines"))


def opensearch_ms() -> float:
    pid = int((ENGINES / "opensearch/pid").read_text().split()[0])
    total = float(clocks_ms([pid])[pid])
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(OSError):  # the thread has ended
            if "Compiler" in (task / "comm").read_text():
                total -= int((task / "schedstat").read_text().split()[0]) / 1e6
    return total


def is_merging() -> bool:
    time.sleep(0.5)  # asking costs CPU time too
    with urllib.request.urlopen(f"{OpenSearch.URL}/_stats/merge") as response:
        return bool(json.load(response)["_all"]["total"]["merges"]["current"])


def start(stack: contextlib.ExitStack, build: pathlib.Path, name: str) -> NewServer:
    folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
    server: NewServer = stack.enter_context(NewServer(folder, stack.enter_context(NameServer())))
    server.init()
    server.settings |= PATIENT_OPENSEARCH | {
        "lmtp.listen": f"127.0.0.1:{server.port('lmtp')}",
        "search.index": "opensearch",
        "opensearch.hosts": OpenSearch.URL,
        "opensearch.name": name,
        "opensearch.replicas": 0,
    }

    with mock.patch("support.server.HOLDFASTD", build / "src/holdfastd"):
        server.start()
    for user in USERS:
        server.add_user(user)
    return server


def cost_ms(server: NewServer, mails: list[bytes], rate: float) -> float:
    # The server would take an identical mail for a repeated delivery.
    mails = [b"X-Number: %d\r\n%s" % (next(NUMBERS), mail) for mail in mails]
    earlier = server.metric("index_documents_total")
    before, began = opensearch_ms(), time.monotonic()
    for at in range(0, len(mails), BATCH):
        time.sleep(max(0, began + at / rate - time.monotonic()))
        real_mail.deliver(server.port("lmtp"), USERS[at // BATCH % len(USERS)], mails[at : at + BATCH])

    until(lambda: not server.metric("index_accounts_waiting"), 600)
    until(lambda: not is_merging(), 600)
    spent = opensearch_ms() - before
    indexed = int(server.metric("index_documents_total") - earlier)
    if indexed != len(mails):
        print(f"{server.settings['opensearch.name']} indexed {indexed} of {len(mails)} mails.", server.alarms())
    return spent / indexed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--beside", type=pathlib.Path, help="another build directory")
    parser.add_argument("--rates", type=int, nargs="+", default=[80, 16], help="mails a second")
    parser.add_argument("--seconds", type=int, default=32, help="of a turn")
    parser.add_argument("--rounds", type=int, default=4)
    options = parser.parse_args()

    corpus, generator = real_mail.load(), random.Random(1)
    builds = [BUILD, *([options.beside] if options.beside else [])]
    os.environ.setdefault("HOLDFAST_OPENSEARCH_HEAP", "1g")
    os.environ.setdefault("HOLDFAST_OPENSEARCH_JVM", "-XX:TieredStopAtLevel=4 -XX:-UseDynamicNumberOfCompilerThreads")
    claims.take_engines()

    with contextlib.ExitStack() as stack:
        stack.callback(OpenSearch().down)
        OpenSearch().up()
        servers = [start(stack, build, f"build{number}") for number, build in enumerate(builds)]
        for server in servers:
            cost_ms(server, corpus[: BATCH * len(USERS)], 1000)

        for rate in options.rates:
            ratios = []
            for number in range(options.rounds):
                mails = generator.choices(corpus, k=rate * options.seconds // BATCH * BATCH)
                order = -1 if number % 2 else 1  # the JVM may still be getting faster
                costs = [cost_ms(server, mails, rate) for server in servers[::order]][::order]
                ratios.append(costs[0] / costs[-1])
                print(f"{rate} mails a second:", " beside ".join(f"{cost:.2f} ms" for cost in costs), flush=True)
            if options.beside:
                print(f"The median ratio is {statistics.median(ratios):.2f}.")


if __name__ == "__main__":
    main()
