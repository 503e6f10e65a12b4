"""A router that announces itself as the name server has a link-local address."""

import pathlib
import subprocess
import sys

import pytest

# It runs in a network namespace of its own. Only an answer from the resolver makes the mail fail for good.
SEND = """
import pathlib, socket, sys, threading, types
from support import empty_dns, transport
listener = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
listener.bind(("fe80::53", 53, 0, socket.if_nametoindex("lo")))
threading.Thread(target=empty_dns.answer, args=[listener], daemon=True).start()
names = types.SimpleNamespace(settings=lambda: {"dns.resolvers": sys.argv[2], "dns.trust_anchor": "off"})
with transport.Client(pathlib.Path(sys.argv[1]), names) as client:
    print(client.send()["status"])
"""


@pytest.mark.parametrize(
    ("line", "setting"),
    [("fe80::53%lo # the router", ""), ("fe80::53%1", ""), ("::1", "fe80::53%lo"), ("::1", "[fe80::53%lo]:53")],
)
def test_the_interface_is_kept(tmp_path, line, setting):
    (tmp_path / "conf").write_text(f"nameserver {line}\n")
    steps = f"ip link set lo up; ip address add fe80::53/64 dev lo nodad; mount --bind {tmp_path}/conf /etc/resolv.conf"
    command = ["unshare", "--net", "--mount", "sh", "-ec", f'{steps}; exec "$@"', "sh", sys.executable, "-c", SEND]
    said = subprocess.check_output([*command, tmp_path, setting], cwd=pathlib.Path(__file__).parents[2], text=True)
    assert said == "5.1.2\n"
