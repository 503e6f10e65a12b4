"""The validating resolver against a real name server."""

import contextlib
import json
import select
import socket
import subprocess
import threading
import time

import pytest

from support.name_server import NameServer, txt
from support.on_demand import built
from support.patience import until

A, PTR, MX, TXT, AAAA = 1, 12, 15, 16, 28
DRIVER = built("src/test_dns_driver")
RECORDS = [
    "example.test. MX 10 mx.example.test.",
    "null.test. MX 0 .",
    "mx.example.test. A 127.0.0.1",
    "mx.example.test. AAAA ::1",
    "www.example.test. CNAME mx.example.test.",
    "example.test. TXT " + txt("x" * 3000),
    "1.0.0.127.in-addr.arpa. PTR mx.example.test.",
    "plain.test. A 127.0.0.2",
    "broken.test. A 127.0.0.3",
]


@pytest.fixture
def names():
    with NameServer(RECORDS, unsigned=["plain.test"], bogus=["broken.test"]) as server:
        yield server


@contextlib.contextmanager
def resolver(settings):
    arguments = [f"{name}={value}" for name, value in settings.items()]
    with subprocess.Popen([DRIVER, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:

        def ask(*words):
            print(*words, file=process.stdin, flush=True)
            return json.loads(process.stdout.readline())

        yield ask
    assert process.returncode == 0


def data(answer):
    return [bytes.fromhex(record[1]) for record in answer["records"]]


def test_records_of_each_type(names):
    with resolver(names.settings()) as ask:
        assert ask(MX, "example.test")["records"] == [[10, b"mx.example.test".hex()]]
        assert data(ask(MX, "null.test")) == [b""]
        assert data(ask(AAAA, "mx.example.test")) == [bytes(15) + b"\1"]
        assert data(ask(TXT, "example.test")) == [b"x" * 3000]
        assert data(ask(PTR, "1.0.0.127.in-addr.arpa")) == [b"mx.example.test"]
        alias = ask(A, "www.example.test")
        assert (data(alias), alias["name"], alias["secure"]) == ([b"\x7f\0\0\1"], "mx.example.test", True)
        assert ask(A, "example.test") == {"records": [], "exists": True, "secure": True, "name": "example.test"}
        assert ask(A, "none.test") == {"records": [], "exists": False, "secure": True, "name": "none.test"}
        for name in ("a..test", "x" * 64 + ".test", "a\\046b.test", "ü.test"):
            assert ask(A, name)["kind"] == "invalid"


def test_a_change_shows_at_once(names):
    with resolver(names.settings()) as ask:
        for last in range(2, 5):
            assert not ask(A, f"new{last}.test")["exists"]
            names.add(f"new{last}.test. A 127.0.0.1")
            assert ask(A, f"new{last}.test")["exists"]
            names.replace("mx.example.test", "A", f"127.0.0.{last}")
            assert data(ask(A, "mx.example.test")) == [bytes([127, 0, 0, last])]


def test_a_bogus_domain_fails_without_a_health_finding(names):
    with resolver(names.settings()) as ask:
        plain = ask(A, "plain.test")
        assert (data(plain), plain["secure"]) == ([b"\x7f\0\0\2"], False)
        for _ in range(10):
            assert ask(A, "broken.test")["kind"] == "unavailable"
            assert ask("health") == []
    with resolver(names.settings() | {"dns.trust_anchor": "off"}) as ask:
        assert data(ask(A, "broken.test")) == [b"\x7f\0\0\3"]
        assert not ask(A, "mx.example.test")["secure"]


def test_a_dead_resolver_is_a_health_finding_until_it_is_back(names):
    with resolver(names.settings() | {"dns.timeout": "500 ms"}) as ask:
        names.stop()
        assert ask(MX, "example.test")["kind"] in ("timeout", "unavailable")
        until(lambda: ask("health"))
        names.start()
        until(lambda: not ask("health"))
        until(lambda: "records" in ask(MX, "example.test"))


def relay_datagrams(front, port, delay, done):
    """Passes each query to the name server after `delay[0]` seconds, until `done` is set."""

    def answer(query, client, seconds):
        time.sleep(seconds)
        with socket.socket(type=socket.SOCK_DGRAM) as back, contextlib.suppress(OSError):
            back.settimeout(60)
            back.sendto(query, ("127.0.0.1", port))
            front.sendto(back.recv(65535), client)

    while not done.is_set():
        if select.select([front], [], [], 0.02)[0]:
            threading.Thread(target=answer, args=(*front.recvfrom(65535), delay[0]), daemon=True).start()


@pytest.mark.full
def test_a_slow_answer_after_quick_ones_is_waited_for(names):
    with socket.socket(type=socket.SOCK_DGRAM) as front:
        front.bind(("127.0.0.1", 0))
        delay, done = [0], threading.Event()
        relay = threading.Thread(target=relay_datagrams, args=(front, names.port, delay, done), daemon=True)
        relay.start()
        settings = {"dns.resolvers": f"127.0.0.1:{front.getsockname()[1]}", "dns.trust_anchor": "off"}
        with resolver(settings | {"dns.timeout": "2 min"}) as ask:
            for _ in range(20):
                assert ask(A, "mx.example.test")["exists"]
            delay[0] = 2
            assert data(ask(MX, "example.test")) == [b"mx.example.test"]
        done.set()
        relay.join()


def test_a_wrong_trust_anchor_is_a_health_finding(names, tmp_path):
    (tmp_path / "anchor").write_text(f". IN DS 1 13 2 {'0' * 64}\n")
    with resolver(names.settings() | {"dns.trust_anchor": tmp_path / "anchor"}) as ask:
        assert "bogus" in ask(MX, "example.test")["error"]
        until(lambda: ask("health"))


@pytest.mark.parametrize(
    "setting",
    ["dns.resolvers=name.test", "dns.resolvers=127.0.0.1:0", "dns.trust_anchor=/none", f"dns.trust_anchor={__file__}"],
    ids=["name", "port", "missing", "garbage"],
)
def test_a_bad_setting_is_named(setting):
    done = subprocess.run([DRIVER, "dns.resolvers=127.0.0.1:1", setting], input="", capture_output=True, text=True)
    assert done.returncode == 1
    assert done.stderr.startswith(setting.split("=")[0] + ": ")
