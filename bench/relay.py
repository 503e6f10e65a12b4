"""Relay rate beside Postfix, and memory and latency with many deferred messages: see bench/run relay."""

import argparse
import contextlib
import functools
import pathlib
import re
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator

from processes import await_port
from rounds import Turns, median_ratio, take_turns
from support import certificates
from support.name_server import counterpart, free_port
from support.patience import until
from support.postfix import Postfix
from support.sending import message, send_with
from support.server import Server
from support.smtp_peer import Peer, Remote

SESSIONS = 20
BYTES = 4096
BATCH = 500


def send(port: int, count: int, recipient: str) -> None:
    options = ["-d", "-s", str(SESSIONS), "-m", str(count), "-l", str(BYTES), "-M", "client.example.org"]
    command = ["smtp-source", *options, "-f", "app@example.org", "-t", recipient, f"127.0.0.1:{port}"]
    subprocess.run(command, env=counterpart("postfix")[1], check=True)


@contextlib.contextmanager
def sink(port: int, counts: pathlib.Path) -> Iterator[None]:
    command = ["smtp-sink", "-c", "-u", "nobody", "-h", "sink.example.net", f"127.0.0.1:{port}", "500"]
    with counts.open("w") as out, subprocess.Popen(command, env=counterpart("postfix")[1], stdout=out) as process:
        try:
            await_port(port)
            yield
        finally:
            process.terminate()


def received(counts: pathlib.Path) -> int:
    with counts.open("rb") as file:
        file.seek(max(0, counts.stat().st_size - 200))
        found = re.findall(rb"mesg=(\d+)\r", file.read())
    return int(found[-1]) if found else 0


def relay_for(port: int, counts: pathlib.Path, seconds: float) -> tuple[int, float]:
    """The number of messages, and their rate until the sink has them all."""
    begun, before, sent = time.monotonic(), received(counts), 0
    while time.monotonic() < begun + seconds:
        send(port, BATCH, "user@example.net")
        sent += BATCH
    until(lambda: received(counts) >= before + sent, 1800)
    return sent, sent / (time.monotonic() - begun)


def report(names: list[str], results: list[Turns]) -> None:
    """Postfix comes last."""
    for name, turns in zip(names, results, strict=True):
        rate, cost = statistics.median(turns.rates), statistics.median(turns.cpu_us)
        ratio = median_ratio(turns.cpu_us, results[-1].cpu_us)
        print(f"{name}: {rate:.0f} messages per second, {cost:.0f} µs of CPU each, {ratio:.2f} of Postfix's")


def holdfast(folder: pathlib.Path, relay: str, more: dict[str, str] | None = None) -> Server:
    folder.mkdir()
    (folder / "routes").write_text("- name: dead\n  recipients: dead.example\n  relay: 127.0.0.1:9\n")
    settings = {"outbound.networks": "127.0.0.1", "outbound.relay": relay}
    settings |= more or {}
    return Server(folder, {**settings, "outbound.routes_file": folder / "routes", "log.level": "warning"}).start()


def measure_deferred(folder: pathlib.Path, count: int) -> None:
    with Remote() as remote, holdfast(folder, remote.address) as server:
        before = server.memory_kib()
        send(server.port("smtp"), count, "user@dead.example")
        until(lambda: server.metric('queue_results_total{result="deferred"}') >= count, 1800)
        grown = (server.memory_kib() - before) // 1024
        slowest = 0.0
        with server.smtp() as client:
            for number in range(20):
                begun = time.monotonic()
                send_with(client, "user@example.net", message())
                while len(remote.mails) <= number:
                    time.sleep(0.001)
                slowest = max(slowest, time.monotonic() - begun)
        print(f"{count} deferred: {grown} MiB more memory; slowest of 20 fresh messages: {slowest * 1000:.0f} ms")


def compare(folder: pathlib.Path, seconds: float, rounds: int) -> list[Turns]:
    port, counts = free_port(), folder / "counts"
    with (
        sink(port, counts),
        holdfast(folder / "relay", f"127.0.0.1:{port}") as server,
        Postfix({"example.net": port}, in_flow_delay="0") as postfix,
    ):
        ports = [(server, server.port("smtp")), (postfix, postfix.port)]
        return take_turns([(one, functools.partial(relay_for, at, counts, seconds)) for one, at in ports], rounds)


def relay_over_tls(port: int, peer: Peer, count: int) -> tuple[int, float]:
    begun, goal = time.monotonic(), len(peer.mails) + count
    send(port, count, "user@example.net")
    until(lambda: len(peer.mails) >= goal, 1800)
    assert not peer.plain_mails
    return count, count / (time.monotonic() - begun)


def compare_over_tls(folder: pathlib.Path, count: int, rounds: int) -> None:
    """The CPU time includes the child processes."""
    (folder / "peer").mkdir()
    idle_timeouts, ports = {"Holdfast": "5 s", "Holdfast without idle connections": "0 s"}, []
    with contextlib.ExitStack() as stack:
        peer = stack.enter_context(Peer(certificates=certificates.make(folder / "peer", "sink.example.net")))
        for name, idle in idle_timeouts.items():
            more = {"outbound.relay_tls": "opportunistic", "outbound.idle_timeout": idle}
            server = stack.enter_context(holdfast(folder / name, f"127.0.0.1:{peer.port}", more))
            ports.append((server, server.port("smtp")))
        postfix = Postfix({"example.net": peer.port}, in_flow_delay="0", smtp_tls_security_level="may")
        ports.append((stack.enter_context(postfix), postfix.port))

        for _, port in ports:
            relay_over_tls(port, peer, SESSIONS)  # starts the processes and loads the CA certificates
        loads = [(one, functools.partial(relay_over_tls, port, peer, count)) for one, port in ports]
        report([*idle_timeouts, "Postfix"], take_turns(loads, rounds))


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--seconds", type=float, default=5, help="of a server's turn")
    parser.add_argument("--runs", type=int, default=5, help="rounds")
    parser.add_argument("--deferred", type=int, default=1_000_000)
    parser.add_argument("--tls", type=int, default=500, help="messages that a turn relays over TLS")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        if options.seconds:
            report(["Holdfast", "Postfix"], compare(folder, options.seconds, options.runs))
        if options.tls:
            compare_over_tls(folder, options.tls, options.runs)
        if options.deferred:
            measure_deferred(folder / "deferred", options.deferred)


if __name__ == "__main__":
    main()
