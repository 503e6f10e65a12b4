"""Each lookup and step of outgoing mail, with each way in which it can go nearly right."""

import itertools
import threading

import pytest

from support import certificates
from support.faulty_resolver import FAILURES, FaultyResolver
from support.name_server import NameServer
from support.smtp_peer import CUT, Peer
from support.transport import Client

MX = "mx.example.net"
RECORDS = [f"example.net. MX 10 {MX}.", f"{MX}. A 127.0.0.1"]
# A domain with only an IPv6 address, and a signed alias of an unsigned host.
RECORDS += ["six.test. AAAA ::1"]
RECORDS += ["alias.test. MX 10 mx.alias.test.", "mx.alias.test. CNAME mx.plain.test.", "mx.plain.test. A 127.0.0.1"]
RECORDS += ["invalid.test. MX 10 a*b.example.net."]
# The recipient's domain, and the lookup that fails. policy_test.c has the CNAME.
LOOKUPS = {
    "MX": ("example.net", "example.net", "MX"),
    "A": ("example.net", MX, "A"),
    "TLSA": ("example.net", f"_PORT._tcp.{MX}", "TLSA"),
    "AAAA without MX": ("six.test", "six.test", "AAAA"),
    "TLSA of an alias": ("alias.test", "_PORT._tcp.mx.alias.test", "TLSA"),
}
STEPS = ["GREETING", "EHLO", "MAIL", "RCPT", "DATA", "END"]
# The peer's extensions, and the step. For binary mail, END is the reply to BDAT.
TRANSACTIONS = [
    (offer, step)
    for offer, step in itertools.product(["", "PIPELINING", "PIPELINING CHUNKING BINARYMIME"], STEPS)
    if "CHUNKING" not in offer or step in ("MAIL", "RCPT", "END")
]


@pytest.fixture(scope="module")
def names():
    with NameServer(RECORDS, unsigned=["plain.test"]) as server:
        yield server


# ---- Lookups ----


def lookup_cases():
    """Silence takes seconds, and reaches the caller as the other failures do."""
    for row, fault in itertools.product(LOOKUPS, FAILURES):
        is_slow_variation = fault == "silence" and row not in ("MX", "A", "TLSA")
        yield pytest.param(row, fault, marks=[pytest.mark.full] * is_slow_variation)


@pytest.mark.parametrize(("row", "fault"), list(lookup_cases()))
def test_a_failed_lookup_defers(tmp_path, names, row, fault):
    domain, name, kind = LOOKUPS[row]
    with Peer() as peer:
        name = name.replace("PORT", str(peer.port))
        with (
            FaultyResolver(names, fault, [(name, kind)]) as faulty,
            Client(tmp_path, faulty, mx_port=peer.port) as client,
        ):
            answer = client.send(f"bob@{domain}")
    assert faulty.hits and answer["outcome"] == "deferred" and not peer.mails


def test_an_invalid_mx_host_is_not_taken_for_a_loop(tmp_path, names):
    with Client(tmp_path, names) as client:
        answer = client.send("bob@invalid.test")
    assert answer["outcome"] == "deferred" and "names a valid host" in str(answer)


# ---- Steps of a transaction ----


@pytest.mark.parametrize("reply", ["451 4.3.0 later", "554 5.7.1 never"])
@pytest.mark.parametrize(("offer", "step"), TRANSACTIONS)
def test_a_refusal_at_each_step(tmp_path, names, step, reply, offer):
    script = {step: reply} | ({"HELO": reply} if step == "EHLO" else {})
    with (
        Peer(extensions=offer.split(), **script) as peer,
        Client(tmp_path, names, mx_port=peer.port) as client,
    ):
        answer = client.send(is_binary="BINARYMIME" in offer)

    # Before MAIL, a refusal says nothing about the mail.
    is_final = reply[0] == "5" and step not in ("GREETING", "EHLO")
    assert (answer["outcome"], answer["may_have_arrived"]) == ("failed" if is_final else "deferred", False)


@pytest.mark.parametrize(("offer", "step"), TRANSACTIONS)
def test_a_surplus_reply_is_never_taken_for_an_acceptance(tmp_path, names, step, offer):
    usual = {"GREETING": "220 peer", "EHLO": "250 peer", "DATA": "354 go", "END": "451 4.3.0 later"}
    script = {"END": usual["END"], step: usual.get(step, "250 ok") + "\r\n250 surplus"}
    with (
        Peer(extensions=offer.split(), **script) as peer,
        Client(tmp_path, names, mx_port=peer.port) as client,
    ):
        assert [client.send()["outcome"] for _ in range(2)] == ["deferred"] * 2


@pytest.mark.parametrize("step", STEPS)
def test_a_late_reply_does_not_count_for_the_next_mail(tmp_path, names, step):
    is_over = threading.Event()
    with (
        Peer(**{step: lambda _: is_over.wait(60) and None}) as peer,
        Client(tmp_path, names, mx_port=peer.port, command_timeout="1 s", data_timeout="1 s") as client,
    ):
        assert client.send()["outcome"] == "deferred"
        peer.script = {"END": "451 4.3.0 later"}
        is_over.set()
        assert client.send()["outcome"] == "deferred" and len(peer.clients) == 2


@pytest.mark.parametrize("offer", ["", "CHUNKING BINARYMIME"])
@pytest.mark.parametrize("reply", ["214 help", "220 ready", "221 2.0.0 closing", "354 go on"])
def test_a_reply_to_the_data_that_accepts_nothing_leaves_it_uncertain(tmp_path, names, offer, reply):
    with Peer(extensions=offer.split(), END=reply) as peer, Client(tmp_path, names, mx_port=peer.port) as client:
        answer = client.send(is_binary=bool(offer))
    assert (answer["outcome"], answer["may_have_arrived"]) == ("deferred", True)


@pytest.mark.parametrize("step", ["STARTTLS", "AUTH"])
def test_a_relay_gets_no_mail_after_a_wrong_reply_to_tls_or_the_login(tmp_path, names, step):
    """The second relay is down, and must not hide the first one's reason."""
    authority = certificates.make(tmp_path / "authority", MX)
    (tmp_path / "password").write_text("secret\n")
    login = {"relay_user": "me", "relay_password_file": tmp_path / "password", "ca_file": authority / "ca.pem"}
    with (
        Peer(extensions=["AUTH PLAIN"], certificates=authority) as peer,
        Client(tmp_path, names, relay=f"127.0.0.1:{peer.port}, 127.0.0.2:{peer.port}", **login) as client,
    ):
        for reply in CUT, "250 nearly", "454 4.7.0 later", "554 5.7.1 never":
            peer.script[step] = reply
            answer = client.send()
            assert answer["outcome"] == "deferred" and not peer.mails
            assert (f"No reply to {step}" if reply == CUT else reply) in str(answer)

        peer.script.clear()
        assert client.send()["outcome"] == "delivered"


@pytest.mark.parametrize("step", ["MAIL", "RCPT"])
def test_a_reused_connection_that_ends_before_the_data_is_replaced(tmp_path, names, step):
    with Peer() as peer, Client(tmp_path, names, mx_port=peer.port, idle_timeout="5 min") as client:
        assert client.send()["outcome"] == "delivered"
        peer.script[step] = lambda _: CUT if len(peer.clients) == 1 else None
        assert client.send()["outcome"] == "delivered" and len(peer.mails) == 2


@pytest.mark.parametrize(("local", "sent"), [('"a b"', '"a b"'), ('a b"', r'"a b\""'), ('"a b', r'"\"a b"')])
def test_a_local_part_that_is_nearly_quoted_is_quoted(tmp_path, names, local, sent):
    with Peer() as peer, Client(tmp_path, names, mx_port=peer.port) as client:
        client.send(f"{local}@example.net")
    assert f"RCPT TO:<{sent}@example.net>" in "".join(peer.commands)
