"""A child that fails before it has written to its peer is at fault itself, so TLS is never lowered for it."""

import pathlib
import re
import socket
import socketserver
import struct
import subprocess
import threading

import pytest
from children import HTTPS, TLS, open_site

from support.patience import until
from support.sending import submit
from support.server import HOLDFASTD
from support.transport import Client

NO_PROTOCOLS = "openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]\nProtocol = -ALL\n"
OTHER_CURL = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
static int (*perform)(void *);
__attribute__((constructor)) static void find(void) { perform = dlsym(RTLD_NEXT, "curl_easy_perform"); }
int curl_easy_perform(void *easy) { return CALL >= 0 ? perform(easy) : 27; }
"""


def use_curl_that_needs(call, folder, monkeypatch):
    """The children get no LD_PRELOAD, so this library stands in front of a renamed copy of libcurl."""
    real = re.search(r"libcurl.so.4 => (\S+)", subprocess.check_output(["ldd", HOLDFASTD], text=True))[1]
    (folder / "libreal.so.4").write_bytes(pathlib.Path(real).read_bytes().replace(b"libcurl.so.4\0", b"libreal.so.4\0"))
    (folder / "versions").write_text("CURL_OPENSSL_4 { global: curl_*; };")
    command = "cc -shared -fPIC -o libcurl.so.4 -Wl,--version-script=versions,--no-as-needed libreal.so.4 -xc -"
    subprocess.run([*command.split(), f"-DCALL={call}"], input=OTHER_CURL, text=True, cwd=folder, check=True)
    monkeypatch.setenv("LD_LIBRARY_PATH", str(folder))


@pytest.mark.parametrize(
    ("call", "reason"), [("eventfd(0, 0)", "MTA-STS requires"), ("epoll_create1(0)", f"{HTTPS} cannot begin")]
)
def test_a_policy_holds_with_another_libcurl(site, peer, monkeypatch, call, reason):
    peer.certificates = None
    use_curl_that_needs(call, site.folder, monkeypatch)
    open_site(site)
    submit(site, "bob@example.net")
    until(lambda: peer.mails or site.log_text().count("queue-result") >= 3)
    assert not peer.mails and reason in site.log_text()
    assert ("child processes keep failing" in site.ctl("health", check=False).stdout) == (HTTPS in reason)


@pytest.mark.parametrize("child", [TLS, HTTPS])
def test_a_library_that_cannot_begin_a_handshake_defers(tmp_path, names, peer, web, monkeypatch, child):
    (tmp_path / "openssl.cnf").write_text(NO_PROTOCOLS)
    monkeypatch.setenv("OPENSSL_CONF", str(tmp_path / "openssl.cnf"))
    outbound = {"mx_port": peer.port, "mta_sts_port": web.server_port, "mta_sts": "yes" if child == HTTPS else "no"}
    with Client(tmp_path, names, mta_sts_allow_private="yes", **outbound) as client:
        answer = client.send(is_retry=True)
    assert answer["outcome"] == "deferred" and f"{child} cannot begin" in answer["reply"] and not peer.mails


@pytest.mark.usefixtures("web")
@pytest.mark.parametrize("habit", ["resets", "closes", "babbles", "is silent"])
def test_an_odd_policy_host_delays_no_mail(tmp_path, names, peer, habit):
    class Odd(socketserver.BaseRequestHandler):
        def handle(self):
            if habit == "resets":
                self.request.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            if habit == "babbles":
                self.request.sendall(b"SSH-2.0-OpenSSH\r\n")
            while habit in ("babbles", "is silent") and self.request.recv(4096):
                pass
            self.request.close()

    with socketserver.TCPServer(("127.0.0.1", 0), Odd) as host:
        threading.Thread(target=host.handle_request, daemon=True).start()
        outbound = {"mx_port": peer.port, "mta_sts_port": host.server_address[1], "connect_timeout": "2 s"}
        with Client(tmp_path, names, mta_sts_allow_private="yes", **outbound) as client:
            answer = client.send()
    assert answer["outcome"] == "delivered", answer
