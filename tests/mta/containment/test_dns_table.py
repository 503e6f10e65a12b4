"""Each use of DNS but the routing of outgoing mail. A lookup that fails is never taken for an answer."""

import concurrent.futures
import ipaddress
import smtplib
import socket

import pytest

from support.dkim_counterparts import Dkimpy, Key
from support.faulty_resolver import FAILURES, FaultyResolver
from support.name_server import NameServer, txt
from support.ruled import Ruled
from support.sending import message
from support.sources import callers_of, names_in
from support.transport import Client

ABSENCES = ["NXDOMAIN", "an empty answer"]
REJECT = '_dmarc.{domain}. TXT "v=DMARC1; p=reject"'
KEY = "s._domainkey.{domain}. TXT {key}"
KEY_ALIAS = "s._domainkey.{domain}. CNAME key.{parent}."
POINTER, HOST = "{pointer}. PTR {domain}.", "{domain}. A {client}"
OTHER_HOST, OTHER_MX = "other.{parent}. A {client}", "mx.{parent}. MX 1 other.{parent}."


def spf(terms, name="{domain}"):
    return f'{name}. TXT "v=spf1 {terms}"'


# The condition of a rule that rejects, the reply if all records exist, and the records. The lookup of the first record
# gets the fault. Without that record, the reply is the opposite. Each row has a domain and a client address of its own.
INCOMING = {
    "SPF": ("", 250, spf("+all"), REJECT),
    "SPF a": ("", 250, OTHER_HOST, spf("a:other.{parent} -all"), REJECT),
    "SPF a, IPv6": ("", 250, "other.{parent}. AAAA {client}", spf("a:other.{parent} -all"), REJECT),
    "SPF exists": ("", 250, OTHER_HOST, spf("exists:other.{parent} -all"), REJECT),
    "SPF mx": ("", 250, OTHER_MX, OTHER_HOST, spf("mx:mx.{parent} -all"), REJECT),
    "SPF mx host": ("", 250, OTHER_HOST, OTHER_MX, spf("mx:mx.{parent} -all"), REJECT),
    "SPF include": ("", 250, spf("+all", "other.{parent}"), spf("include:other.{parent} -all"), REJECT),
    "SPF redirect": ("", 250, spf("+all", "other.{parent}"), spf("redirect=other.{parent}"), REJECT),
    "DKIM": ("", 250, KEY, REJECT),
    "DKIM behind a CNAME": ("", 250, "key.{parent}. TXT {key}", KEY_ALIAS, REJECT),
    "DMARC": ("", 550, REJECT),
    "DMARC of the parent": ("", 550, REJECT.replace("domain", "parent")),
    "DMARC np": ("", 250, HOST, '_dmarc.{parent}. TXT "v=DMARC1; p=none; np=reject"'),
    "client list": ("dnsbl: list.test", 550, "{reversed}.list.test. A 127.0.0.2"),
    "sender list": ("sender_dnsbl: list.test", 550, "{domain}.list.test. A 127.0.0.2"),
    "link list": ("uribl: list.test", 550, "{parent}.list.test. A 127.0.0.2"),
    "pointer": ("reverse_dns: no", 250, POINTER, HOST),
    "pointer's host": ("reverse_dns: no", 250, HOST, POINTER),
    "pointer's host, IPv6": ("reverse_dns: no", 250, "{domain}. AAAA {client}", POINTER),
    "HELO pointer": ("helo_is_reverse: no", 250, POINTER, HOST),
    "HELO A": ("helo_resolves: no", 250, HOST),
    "HELO AAAA": ("helo_resolves: no", 250, "{domain}. AAAA ::1"),
    "sender MX": ("sender_resolves: no", 250, "{domain}. MX 1 other.{parent}."),
    "sender A": ("sender_resolves: no", 250, HOST),
    "signer": ("not: {dkim_domain: '*.test'}", 250, KEY),
    "SPF result": ("spf: none", 250, spf("+all")),
    "DKIM result": ("dkim: [none, fail, permerror]", 250, KEY),
    "DMARC result": ("dmarc: none", 250, '_dmarc.{domain}. TXT "v=DMARC1; p=none"'),
}
# The records that `domain dns --check` reads, by their purpose.
PUBLISHED = {
    "mx": "example.org. MX 10 mail.example.org.",
    "spf": spf("ip4:192.0.2.25 -all", "example.org"),
    "dkim": "s._domainkey.example.org. TXT {key}",
    "dmarc": '_dmarc.example.org. TXT "v=DMARC1; p=reject"',
}
CALLERS = {
    "INCOMING": "mta/mailauth/dmarc mta/mailauth/dns_budget mta/mailauth/reverse_name mta/mailauth/signature "
    "mta/mailauth/spf mta/rules/conditions_dns",
    "PUBLISHED": "mta/mailauth/domain_dns",
    "the MTA-STS policy": "mta/transport/sts",
    "test_outgoing_tables.py": "mta/transport/hosts mta/transport/policy",
    "test_system_resolver.py": "front/jmap/push/service wire/dns/system wire/milter/link wire/remote/remote",
    "no row, because it finds only a listener or a Cassandra host": "net/endpoint wire/cql/cql_node",
    "no row, because after a failure the store's library looks the name up, and reports that": "base/host",
}


def test_every_use_has_a_row():
    assert callers_of("dns_lookup|getaddrinfo") == set(" ".join(CALLERS.values()).split())
    conditions = {row[0].removeprefix("not: {").partition(":")[0] for row in INCOMING.values() if row[0]}
    assert conditions == names_in("src/mta/rules/conditions_dns.c", r'\{"(\w+)", AT_')


def lookup_of(record):
    name, kind, _ = record.split(None, 2)
    return name.rstrip("."), kind


def zone(records, chosen, fault):
    if fault not in ABSENCES:
        return records
    kept = [record for record in records if record not in chosen]
    return kept + [f"{record.split()[0]} HINFO a b" for record in chosen if fault == "an empty answer"]


class Sender:
    def __init__(self, number, name, key, dkimpy):
        condition, self.usual, *records = INCOMING[name]
        parent = f"sender{number}.test"
        self.name, self.domain, self.client = name, f"mail.{parent}", f"93.0.2.{number}"
        if "IPv6" in name:
            self.client = f"2a00::{number}"
        self.pointer = ipaddress.ip_address(self.client).reverse_pointer
        values = vars(self) | {"parent": parent, "reversed": f"{number}.2.0.93", "key": txt(key.record)}
        self.records = [record.format(**values) for record in records]
        self.rule = (
            condition
            and f"- {{name: r{number}, stage: data, if: {{sender: a@{self.domain}, {condition}}}, then: reject}}"
        )

        self.mail = message(author=f"a@{self.domain}", body=f"http://{parent}/\r\n")
        if KEY in records or KEY_ALIAS in records:
            self.mail = dkimpy.sign(self.mail, key, self.domain)

    def expected(self, fault):
        if fault in FAILURES:
            # The result is then temperror, which those rules do not name.
            return 250 if self.name in ("SPF result", "DKIM result") else 451
        if fault == "none" or (self.name, fault) == ("DMARC np", "an empty answer"):
            return self.usual
        return 550 if self.usual == 250 else 250

    def send(self, server, user):
        """A PROXY header names the client, because the reverse zone of loopback is never validated."""
        client = smtplib.SMTP(local_hostname=self.domain)
        client.sock = socket.create_connection(("127.0.0.1", server.port("smtp")))
        ends = f"TCP6 {self.client} ::1" if ":" in self.client else f"TCP4 {self.client} 127.0.0.1"
        client.send(f"PROXY {ends} 4711 25\r\n")
        assert client.getreply()[0] == 220
        return int(server.send(user, self.mail, f"a@{self.domain}", self.domain, client)[:3])


@pytest.fixture(scope="module")
def key():
    return Key()


@pytest.fixture(scope="module")
def senders(key):
    with Dkimpy() as dkimpy:
        return [Sender(number, name, key, dkimpy) for number, name in enumerate(INCOMING, 1)]


@pytest.mark.parametrize("fault", ["none", *ABSENCES, *FAILURES])
def test_incoming_mail(tmp_path, senders, fault):
    chosen = [one.records[0] for one in senders]
    with (
        NameServer(zone([record for one in senders for record in one.records], chosen, fault)) as names,
        FaultyResolver(names, fault, map(lookup_of, chosen)) as resolver,
        Ruled(
            tmp_path, resolver.settings() | {"net.proxies": "127.0.0.1"}, "\n".join(one.rule for one in senders)
        ) as server,
        concurrent.futures.ThreadPoolExecutor(len(senders) if fault == "silence" else 1) as pool,
    ):
        [user] = server.begin().users(1)
        replies = dict(pool.map(lambda one: (one.name, one.send(server, user)), senders))
    assert replies == {one.name: one.expected(fault) for one in senders}
    assert fault in ABSENCES or resolver.hits == resolver.lookups


@pytest.mark.parametrize("fault", ["none", *ABSENCES, *FAILURES])
def test_the_check_of_a_domain(tmp_path, key, fault):
    chosen = [record.format(key=txt(key.record)) for record in PUBLISHED.values()]
    settings = {"dkim.key_for_new_domains": "no"} | ({"dns.timeout": "300 ms"} if fault == "silence" else {})
    with (
        NameServer(zone([*chosen, "mail.example.org. A 192.0.2.25"], chosen, fault)) as names,
        FaultyResolver(names, fault, map(lookup_of, chosen)) as resolver,
        Ruled(tmp_path, resolver.settings() | settings) as server,
    ):
        server.begin().ctl("dkim", "import", "example.org", "s", "-", text=key.pem.decode())
        records = server.api("GET", "/v1/domains/example.org/dns/check")["records"]
    status = "lookup_failed" if fault in FAILURES else "missing" if fault in ABSENCES else "ok"
    assert {record["purpose"]: record["status"] for record in records} == dict.fromkeys(PUBLISHED, status)


@pytest.mark.parametrize("fault", [*ABSENCES, *FAILURES])
@pytest.mark.parametrize("name", ["_mta-sts", pytest.param("mta-sts", marks=pytest.mark.full)])
def test_a_known_policy_outlasts_the_fault(tmp_path, names, peer, good, web, name, fault):
    outbound = {"ca_file": good / "ca.pem", "mx_port": peer.port, "mta_sts_port": web.server_port}
    with (
        FaultyResolver(names, fault, []) as resolver,
        Client(tmp_path, resolver, mta_sts_allow_private="yes", **outbound) as client,
    ):
        assert client.send()["tls"] == "mta-sts"

        # A new id makes the client look for the policy's host again.
        records = [record.replace("id=1", "id=2") for record in names.records]
        [chosen] = [record for record in records if record.startswith(name)]
        names.set(zone(records, [chosen], fault))
        resolver.lookups = {lookup_of(chosen)}
        assert client.send()["tls"] == "mta-sts" and resolver.hits
