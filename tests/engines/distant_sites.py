"""Puts the test cluster's hosts into separate sites, by redirecting the connections between them to a slow relay."""

import asyncio
import contextlib
import subprocess
import sys

SITES = (1, 2, 3)
PORTS = (7000, 9042)
ONE_WAY_S = 0.005
GROUP = 47100  # of the relay; plus its number, of a site's Holdfast node
OFFSET = 22000  # from a port to the relay's


@contextlib.contextmanager
def distant_sites():
    """Cassandra's open connections are reset, so that they come back through the relay."""
    own = ", ".join(f"127.0.0.{site} . 127.0.0.{site}" for site in SITES)
    rules = ["add table ip sites", "add chain ip sites out { type nat hook output priority -100; }"]
    rules.append(f"add rule ip sites out meta skgid {GROUP} accept")
    rules.append("add chain ip sites direct { type filter hook output priority 0; }")
    direct = f"meta skgid != {GROUP} tcp dport 7000 ip saddr . ip daddr != {{ {own} }}"
    rules.append(f"add rule ip sites direct {direct} reject with tcp reset")
    for here, there in ((a, f"127.0.0.{b}") for a in SITES for b in SITES if a != b):
        for source, port in zip((f"ip saddr 127.0.0.{here}", f"meta skgid {GROUP + here}"), PORTS, strict=True):
            rules.append(
                f"add rule ip sites out {source} ip daddr {there} tcp dport {port} dnat to {there}:{port + OFFSET}"
            )

    with subprocess.Popen([sys.executable, "-P", __file__], group=GROUP, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.readline() == b"ready\n"
            subprocess.run(["nft", "-f", "-"], input="\n".join(rules), text=True, check=True)
            yield
        finally:
            process.kill()
            subprocess.run(["nft", "delete table ip sites"], check=True)


async def pass_on(source, sink):
    later = asyncio.get_running_loop().call_later
    with contextlib.suppress(OSError):
        while data := await source.read(1 << 16):
            later(ONE_WAY_S, sink.write, data)
    later(ONE_WAY_S, sink.close)


async def relay(reader, writer):
    host, port = writer.get_extra_info("sockname")
    source = writer.get_extra_info("peername")[0], 0
    try:
        far_reader, far_writer = await asyncio.open_connection(host, port - OFFSET, local_addr=source)
    except OSError:
        writer.close()
        return
    await asyncio.gather(pass_on(reader, far_writer), pass_on(far_reader, writer))


async def main():
    for port in PORTS:
        await asyncio.start_server(relay, [f"127.0.0.{site}" for site in SITES], port + OFFSET)
    print("ready", flush=True)
    await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(main())
