"""The child processes of a server or driver."""

import contextlib
import os
import pathlib
import signal
import socketserver
import threading

SPAWNER, DNS, TLS, HTTPS = "holdfast-spawn", "holdfast-dns", "holdfast-tls", "holdfast-https"


def descendants(owner, name=None):
    """The living processes below that of a server or driver."""
    processes = {}
    for path in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            head, _, rest = path.read_text().rpartition(") ")
            if rest[0] != "Z":
                processes[int(path.parent.name)] = head.partition("(")[2], int(rest.split()[1])
    children = {pid for pid, (_, parent) in processes.items() if parent == owner.process.pid}
    found = children | {pid for pid, (_, parent) in processes.items() if parent in children}
    return [pid for pid in found if name in (None, processes[pid][0])]


def send_signal(owner, name, number=signal.SIGKILL):
    for pid in descendants(owner, name):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def open_site(site, **more):
    site.start(**more)
    site.add_domain("example.org")
    site.add_user("alice@example.org")


@contextlib.contextmanager
def forwarding(names, may_pass):
    """Puts a resolver in front of the name server, which asks `may_pass` about each query."""

    class Forwarder(socketserver.BaseRequestHandler):
        def handle(self):
            query, listener = self.request
            if may_pass(query):
                listener.sendto(names.ask(query), self.client_address)

    with socketserver.UDPServer(("127.0.0.1", 0), Forwarder) as forwarder:
        threading.Thread(target=forwarder.serve_forever, args=(0.01,), daemon=True).start()
        changed = {"dns.resolvers": f"127.0.0.1:{forwarder.server_address[1]}", "dns.trust_anchor": "off"}
        names.settings = lambda: changed
        yield
        forwarder.shutdown()
