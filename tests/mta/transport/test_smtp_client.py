"""MX selection and the SMTP dialogue, against scripted peers."""

import signal
import threading

import pytest

from support.name_server import NameServer
from support.smtp_peer import CUT, ENDLESS, EXTENSIONS, STALL, Peer
from support.transport import MAIL, Client

CHUNKING = (*EXTENSIONS, "CHUNKING", "BINARYMIME", "MT-PRIORITY")
RECORDS = [
    *(f"{name}. MX 10 mx1.example.net." for name in ("example.net", "two.test", "xn--bcher-kva.test")),
    "two.test. MX 20 mx2.example.net.",
    "mx1.example.net. A 127.0.0.1",
    "mx2.example.net. A 127.0.0.2",
    "null.test. MX 0 .",
    "empty.test. TXT nothing",
    "six.test. AAAA ::1",
    "loop.test. MX 5 mail.example.org.",
    "loop.test. MX 10 mx1.example.net.",
]


@pytest.fixture(scope="module")
def names():
    with NameServer(RECORDS, bogus=["bogus.test"]) as server:
        yield server


@pytest.fixture
def peer():
    with Peer() as made:
        yield made


@pytest.fixture
def client(tmp_path, names, peer):
    with Client(tmp_path, names, mx_port=peer.port, idle_timeout="5 min") as made:
        yield made


def test_destinations(client, peer):
    expected = {
        "example.net": "2.0.0",
        "bücher.test": "2.0.0",
        "mx1.example.net": "2.0.0",
        "[127.0.0.1]": "2.0.0",
        "null.test": "5.1.10",
        "none.test": "5.1.2",
        "empty.test": "5.1.2",
        "loop.test": "5.4.6",
        "bogus.test": "4.4.3",
        "mx2.example.net": "4.4.1",
        "example.net>\r\nRSET": "5.1.3",
    }
    for domain, status in expected.items():
        result = client.send(f"bob@{domain}")
        assert (result["status"], result["is_down"]) == (status, status[0] == "4"), domain
    assert peer.mails[1] == (["bob@xn--bcher-kva.test"], MAIL)
    assert len(peer.mails) == 4
    with Peer("::1", peer.port):
        assert client.send("bob@six.test")["peer"] == f"six.test[::1]:{peer.port}"


def test_mixed_replies_and_greylisting(client, peer):
    peer.script["RCPT"] = lambda line: {"g": "450 4.7.1 later", "u": "550 5.1.1 no\x1b"}.get(line[9])
    with Peer("127.0.0.2", peer.port) as second:
        results = client.send_all(["a@two.test", "g@two.test", "u@two.test"])
    assert [result["reply"] for result in results] == ["250 2.0.0 ok", "250 2.0.0 ok", "550 5.1.1 no\\u001b"]
    assert (peer.mails, second.mails) == ([(["a@two.test"], MAIL)], [(["g@two.test"], MAIL)])
    assert client.send("g@example.net")["outcome"] == "deferred"
    assert len(peer.mails) == 1


@pytest.mark.parametrize("fault", [CUT, ENDLESS, "421 4.3.2 bye", "nonsense"])
@pytest.mark.parametrize("step", ["GREETING", "EHLO", "MAIL", "RCPT", "DATA", "END"])
def test_a_fault_at_each_step(client, peer, step, fault):
    peer.script[step] = fault
    is_unsure = step == "END" and not fault.startswith("421")
    result = client.send()
    assert (result["outcome"], result["may_have_arrived"]) == ("deferred", is_unsure)
    assert result["is_down"] == (step in ("GREETING", "EHLO"))
    with Peer("127.0.0.2", peer.port) as second:
        client.send("bob@two.test")
    assert len(second.mails) == (not is_unsure)


@pytest.mark.parametrize("step", ["RCPT", "END"])
def test_untidy_replies(client, peer, step):
    for reply in ("250OK", "250 ok\r\n", "250-stored\r\n\r\n251 and passed on"):
        peer.script[step] = reply
        assert client.send()["outcome"] == "delivered", reply
    assert len(peer.mails) == 3


def test_a_stalled_peer_times_out_or_is_cancelled(tmp_path, names, peer):
    with Client(tmp_path, names, mx_port=peer.port, data_timeout="200 ms") as client:
        peer.script["END"] = STALL
        result = client.send()
        assert "timed out" in result["reply"] and result["may_have_arrived"]
        assert peer.stalled.wait(60)
        peer.script["RCPT"] = STALL
        peer.stalled.clear()
        threading.Thread(target=lambda: peer.stalled.wait(60) and client.process.send_signal(signal.SIGUSR1)).start()
        assert "shutting down" in client.send()["reply"]


def test_a_connection_is_reused_and_replaced_when_dead(client, peer):
    assert [client.send()["outcome"] for _ in range(3)] == ["delivered"] * 3
    assert len(peer.clients) == 1
    peer.script["MAIL"] = lambda _: CUT if len(peer.clients) == 1 else None
    assert client.send()["outcome"] == "delivered"
    assert (len(peer.clients), len(peer.mails)) == (2, 4)


def test_too_many_recipients(client, peer):
    def limit(_):
        last = max(at for at, line in enumerate(peer.commands) if line.startswith("MAIL"))
        return "452 4.5.3 too many" if len(peer.commands) - last > 301 else None

    peer.script["RCPT"] = limit
    to = [f"user{number}@example.net" for number in range(700)]
    assert {result["outcome"] for result in client.send_all(to)} == {"delivered"}
    assert [mail[0] for mail in peer.mails] == [to[:300], to[300:600], to[600:]]


@pytest.mark.parametrize("extensions", [EXTENSIONS, CHUNKING], ids=["plain", "chunking"])
def test_data(client, peer, extensions):
    peer.extensions = extensions
    assert client.send(abandons=True)["outcome"] == "deferred"
    client.send(content=b"a\n.\nb\r.\rc\r\n.", added_header="X: y\r\n")
    client.send(content=MAIL * 100000)
    assert [mail[1] for mail in peer.mails] == [b"X: y\r\na\r\n.\r\nb . c\r\n.\r\n", MAIL * 100000]


def test_binary_data(client, peer):
    peer.extensions = CHUNKING
    assert client.send(is_binary=True, abandons=True)["outcome"] == "deferred"
    client.send(content=b"\0\n.\r" * 100000, added_header="X: y\n", is_binary=True)
    assert [mail[1] for mail in peer.mails] == [b"X: y\r\n" + b"\0\n.\r" * 100000]


def test_parameters_are_passed_on(client, peer):
    peer.extensions = CHUNKING
    dsn = {"ret": "HDRS", "envid": "e1", "notify": "SUCCESS", "orcpt": "rfc822;o@example.net"}
    assert client.send("ü@example.net", content=b"\0\n", is_binary=True, priority=-3, **dsn)["peer_takes_dsn"]
    assert peer.commands[1:3] == [
        "MAIL FROM:<alice@example.org> SIZE=2 BODY=BINARYMIME SMTPUTF8 MT-PRIORITY=-3 RET=HDRS ENVID=e1",
        "RCPT TO:<ü@example.net> NOTIFY=SUCCESS ORCPT=rfc822;o@example.net",
    ]
    assert peer.mails[0][1] == b"\0\n"


def test_a_peer_without_extensions(client, peer):
    peer.script["EHLO"] = "502 what"
    results = client.send_all(["a b@example.net", "ü@example.net"], is_utf8=True, ret="FULL")
    assert [result["status"] for result in results] == ["2.0.0", "5.6.7"]
    assert peer.commands[1:4] == [
        "HELO mail.example.org",
        "MAIL FROM:<alice@example.org>",
        'RCPT TO:<"a b"@example.net>',
    ]
    assert client.send(content=b"\r\n\xff\r\n")["outcome"] == "delivered"
    assert peer.mails[-1][1] == b"\r\n\xff\r\n" and not any("BODY" in line for line in peer.commands)
    assert "BINARYMIME" in client.send(content=b"\0", is_binary=True)["reply"]
    assert client.send(content="Subject: ü\r\n\r\n".encode(), is_utf8=True)["status"] == "5.6.9"


def test_the_size_limit(client, peer):
    peer.extensions = ["SIZE 10"]
    assert client.send()["status"] == "5.3.4"
