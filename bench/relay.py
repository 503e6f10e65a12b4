"""Relay rate beside Postfix, and memory and latency with many deferred messages: see bench/run relay."""

import argparse
import contextlib
import pathlib
import re
import subprocess
import tempfile
import time
from collections.abc import Iterator

from processes import await_port, cpu_seconds
from support import certificates
from support.name_server import counterpart, free_port
from support.patience import until
from support.postfix import Postfix
from support.remote import Remote
from support.sending import message, send_with
from support.server import Server
from support.smtp_peer import Peer

SESSIONS = 20
BYTES = 4096
BATCH = 5000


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


def measure(name: str, port: int, pid: int, counts: pathlib.Path, seconds: int) -> tuple[float, float]:
    """Messages per second, and the CPU time for one in µs. The time runs until the sink has every message."""
    begun, cpu, sent = time.monotonic(), cpu_seconds(pid), 0
    while time.monotonic() < begun + seconds:
        send(port, BATCH, "user@example.net")
        sent += BATCH
    until(lambda: received(counts) >= sent, 1800)
    rate, cost = sent / (time.monotonic() - begun), (cpu_seconds(pid) - cpu) / sent * 1e6
    print(f"{name}: {rate:.0f} messages per second, {cost:.0f} µs of CPU each", flush=True)
    return rate, cost


def holdfast(folder: pathlib.Path, relay: str, more: dict[str, str] | None = None) -> Server:
    folder.mkdir()
    (folder / "routes").write_text("- name: dead\n  recipients: dead.example\n  relay: 127.0.0.1:9\n")
    settings = {"outbound.enabled": "yes", "outbound.networks": "127.0.0.1", "outbound.relay": relay}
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


def compare(folder: pathlib.Path, seconds: int) -> list[tuple[float, float]]:
    port, counts = free_port(), folder / "counts"
    with sink(port, counts), holdfast(folder / "relay", f"127.0.0.1:{port}") as server:
        ours = measure("Holdfast", server.port("smtp"), server.process.pid, counts, seconds)
    with sink(port, counts), Postfix({"example.net": port}, in_flow_delay="0") as postfix:
        return [ours, measure("Postfix", postfix.port, postfix.process.pid, counts, seconds)]


def measure_tls(name: str, port: int, pid: int, peer: Peer, count: int) -> None:
    def relay(count: int) -> None:
        goal = len(peer.mails) + count
        send(port, count, "user@example.net")
        until(lambda: len(peer.mails) >= goal, 1800)

    relay(SESSIONS)  # starts the processes and loads the CA certificates
    cpu, connections = cpu_seconds(pid), len(peer.clients)
    relay(count)
    cost = (cpu_seconds(pid) - cpu) / count * 1e6
    assert not peer.plain_mails
    print(f"{name}: {cost:.0f} µs of CPU for each message, {len(peer.clients) - connections} connections", flush=True)


def compare_over_tls(folder: pathlib.Path, count: int) -> None:
    """The CPU time includes the child processes."""
    (folder / "peer").mkdir()
    with Peer(certificates=certificates.make(folder / "peer", "sink.example.net")) as peer:
        for name, idle in (("Holdfast", "5 s"), ("Holdfast without idle connections", "0 s")):
            more = {"outbound.relay_tls": "opportunistic", "outbound.idle_timeout": idle}
            with holdfast(folder / name, f"127.0.0.1:{peer.port}", more) as server:
                measure_tls(name, server.port("smtp"), server.process.pid, peer, count)
        with Postfix({"example.net": peer.port}, in_flow_delay="0", smtp_tls_security_level="may") as postfix:
            measure_tls("Postfix", postfix.port, postfix.process.pid, peer, count)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--seconds", type=int, default=60)
    parser.add_argument("--deferred", type=int, default=1_000_000)
    parser.add_argument("--tls", type=int, default=2000, help="messages that are relayed over TLS")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        if options.seconds:
            compare(folder, options.seconds)
        if options.tls:
            compare_over_tls(folder, options.tls)
        if options.deferred:
            measure_deferred(folder / "deferred", options.deferred)


if __name__ == "__main__":
    main()
