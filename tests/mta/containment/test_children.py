"""The confined children that talk to strangers' servers: what they hold, and what their failure costs."""

import contextlib
import os
import pathlib
import random
import signal
import sys
import threading
import uuid

import pytest
from children import DNS, HTTPS, SPAWNER, TLS, descendants, forwarding, open_site, send_signal

from support import under_unit
from support.patience import until
from support.sending import message, queued, submit
from support.server import BUILD
from support.smtp_peer import STALL
from support.transport import Client

WITHOUT_SECCOMP = """
import ctypes, errno, os, sys
library = ctypes.CDLL("libseccomp.so.2")
library.seccomp_init.restype = ctypes.c_void_p
context = ctypes.c_void_p(library.seccomp_init(ctypes.c_uint32(0x7FFF0000)))
call = library.seccomp_syscall_resolve_name(b"seccomp")
assert library.seccomp_rule_add(context, ctypes.c_uint32(0x50000 | errno.ENOSYS), call, 0) == 0
assert library.seccomp_load(context) == 0
os.execv(sys.argv[1], sys.argv[1:])
"""


def test_a_tls_child_that_dies_never_leads_to_plain_text(client, peer):
    def kill_after_the_handshake(_):
        if peer.commands[-2:-1] == ["STARTTLS"]:
            send_signal(client, TLS)
            return STALL
        return None

    peer.script["EHLO"] = kill_after_the_handshake
    answer = client.send()
    assert answer["outcome"] == "deferred" and TLS in answer["reply"]

    peer.script = {"DATA": lambda _: send_signal(client, TLS)}
    assert client.send(is_retry=True)["outcome"] == "deferred"
    assert not peer.mails and len(peer.clients) == 2

    peer.script = {}
    assert client.send()["tls"] == "opportunistic"


def test_a_tls_child_that_hangs_never_leads_to_plain_text(client, peer):
    peer.script["EHLO"] = lambda _: send_signal(client, TLS, signal.SIGSTOP)
    answer = client.send()
    assert answer["outcome"] == "deferred" and "does not respond" in answer["reply"] and len(peer.clients) == 1
    until(lambda: not descendants(client, TLS))


def test_a_peer_that_hangs_is_told_from_a_child_that_does(client, peer):
    peer.script["EHLO"] = lambda _: STALL if peer.commands[-2:-1] == ["STARTTLS"] else None
    assert client.send()["tls"] == "none"


def test_idle_children_and_the_spawner_are_replaced(client, peer):
    for name in (TLS, DNS, SPAWNER):
        assert client.send()["tls"] == "opportunistic"
        # The spawner's children end after it, and a lookup that reaches a dying child defers the mail.
        dying = descendants(client, None if name == SPAWNER else name)
        assert dying
        send_signal(client, name)
        until(lambda dying=dying: not any(map(is_alive, dying)))
    assert client.send()["tls"] == "opportunistic" and len(peer.mails) == 4


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP], ids=["dies", "hangs"])
def test_a_failed_dns_child_is_never_a_missing_record(tmp_path, names, peer, number):
    changed = names.settings() | {"dns.timeout": "2 s"}
    names.settings = lambda: changed
    with Client(tmp_path, names, mx_port=peer.port) as client:
        assert client.send()["outcome"] == "delivered"
        send_signal(client, DNS, signal.SIGSTOP)
        timer = threading.Timer(0.5, send_signal, (client, DNS, number))
        timer.start()
        answer = client.send()
        timer.join()
        assert answer["outcome"] == "deferred" and "DNS lookup" in answer["reply"]
        until(lambda: client.send()["outcome"] == "delivered")


def test_a_failed_https_child_does_not_end_a_policy(tmp_path, names, peer, good, web):
    peer.certificates = None
    outbound = {"mx_port": peer.port, "ca_file": good / "ca.pem", "mta_sts_port": web.server_port}
    with Client(tmp_path, names, mta_sts_allow_private="yes", **outbound) as client:
        web.before_reply = lambda: send_signal(client, HTTPS)
        answer = client.send()
        assert answer["outcome"] == "deferred" and HTTPS in answer["reply"]

        web.before_reply = lambda: None
        assert "MTA-STS requires" in client.send()["reply"] and not peer.mails


def test_a_dns_child_that_fails_for_one_address_family_does_not_end_a_policy(tmp_path, names, peer, good, web):
    """The policy host is reachable only by IPv4, and the child dies while it asks for that address."""
    names.add("mta-sts.example.net. AAAA ::1")
    peer.certificates = None
    outbound = {"mx_port": peer.port, "ca_file": good / "ca.pem", "mta_sts_port": web.server_port}
    kills = []

    def may_pass(query):
        if kills or b"\x07mta-sts\x07example\x03net\0\0\x01" not in query.lower():
            return True
        kills.append(query)
        send_signal(client, DNS)
        return False

    with forwarding(names, may_pass), Client(tmp_path, names, mta_sts_allow_private="yes", **outbound) as client:
        answer = client.send()
    assert kills and answer["outcome"] == "deferred" and not peer.mails


def test_children_are_killed_under_load(site, peer):
    open_site(site)
    chooser, subjects = random.Random(1), {f"mail {number}" for number in range(60)}
    for number, subject in enumerate(sorted(subjects)):
        submit(site, "bob@example.net", message(subject))
        if number % 2:
            send_signal(site, chooser.choice([TLS, TLS, TLS, DNS, HTTPS, SPAWNER]))
    until(lambda: "child processes keep failing" in site.ctl("health", check=False).stdout or send_more(site))

    until(lambda: not queued(site))
    arrived = {content.partition(b"Subject: ")[2].partition(b"\r")[0].decode() for _, content in peer.mails}
    assert subjects <= arrived and not peer.plain_mails
    assert site.folders("alice@example.org")["INBOX"]["messages"] == 0


def send_more(site):
    submit(site, "bob@example.net", message("more"))
    send_signal(site, SPAWNER)


def memory_of(pid):
    """The pages that it has written. Those of a sanitizer's shadow are too many, and hold no data."""
    with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
        for line in pathlib.Path(f"/proc/{pid}/maps").read_text().splitlines():
            start, end = (int(address, 16) for address in line.split()[0].split("-"))
            if line.split()[1].startswith("rw") and end - start < 2**28:
                yield os.pread(memory.fileno(), end - start, start)


def holds(pid, texts):
    """Each is hexadecimal, and may be in memory as text or as bytes."""
    return {
        text for region in memory_of(pid) for text in texts if text.encode() in region or bytes.fromhex(text) in region
    }


@pytest.mark.ci  # reading another process's memory needs root
def test_a_child_has_no_secret_and_no_mail_but_its_own(site, peer, web, monkeypatch):
    stored, sent, variable, password = (uuid.uuid4().hex for _ in range(4))
    monkeypatch.setenv("SOME_SECRET", variable)
    (site.folder / "content.keys").write_text(f"first {os.urandom(32).hex()}\n")
    site.settings["content.key_file"] = site.folder / "content.keys"
    open_site(site)
    site.deliver(message(stored).decode())
    site.add_user("bob@example.org", password)
    key = (site.folder / "content.keys").read_text().split()[1]
    secrets, seen = {stored, variable, password, key}, {}

    def look():
        for name in (SPAWNER, DNS, TLS, HTTPS):
            for pid in descendants(site, name):
                files = {os.readlink(path).partition(":")[0] for path in pathlib.Path(f"/proc/{pid}/fd").iterdir()}
                status = pathlib.Path(f"/proc/{pid}/status").read_text()
                seen[name] = holds(pid, secrets | {sent})
                assert name == SPAWNER or (files <= {"socket", "pipe", str(site.log)} and "Seccomp:\t2" in status)

    web.before_reply = look
    submit(site, "bob@example.net", message(sent))
    until(lambda: peer.mails)
    look()
    assert seen == {SPAWNER: set(), DNS: set(), HTTPS: set(), TLS: seen[TLS] & {sent}}
    assert {variable, key} <= holds(site.process.pid, secrets)


def test_signals_for_the_whole_service_leave_the_children_to_the_server(site, peer):
    open_site(site)
    peer.script["END"] = lambda _: send_signal(site, None, signal.SIGTERM)
    submit(site, "bob@example.net")
    until(lambda: not queued(site))
    assert len(peer.mails) == 1

    children = descendants(site)
    site.kill()
    until(lambda: not any(is_alive(pid) for pid in children))


def is_alive(pid):
    with contextlib.suppress(OSError):
        return ") Z " not in pathlib.Path(f"/proc/{pid}/stat").read_text()
    return False


def test_without_seccomp_mail_flows_and_health_says_so(site, peer):
    open_site(site, prefix=[sys.executable, "-c", WITHOUT_SECCOMP])
    submit(site, "bob@example.net")
    until(lambda: peer.mails)
    assert "are not confined" in site.ctl("health", check=False).stdout


@pytest.mark.ci  # under_unit.py starts systemd-analyze
def test_the_children_work_with_the_calls_that_the_unit_leaves(site, peer, monkeypatch):
    monkeypatch.setenv("ASAN_OPTIONS", "detect_leaks=0")  # it traces the process, which the unit forbids
    open_site(site, prefix=[sys.executable, under_unit.__file__, BUILD / "etc/holdfast.service"])
    submit(site, "bob@example.net")
    until(lambda: peer.mails)
    assert not peer.plain_mails and site.metric("child_process_failures_total") == 0
    assert "confined" not in site.ctl("health", check=False).stdout
