"""Health judges what becomes of mail: it is quiet in an untidy world, and reports what is this server's fault."""

import contextlib
import os
import random
import re
import subprocess

import pytest

from operation.site import ALICE, QUICK, health, logs_in, receives, running, submits
from operation.test_notices import Monitor, notices
from storage.postgresql.test_second_node import initialised
from support import certificates
from support.disks import small_disk
from support.findings import findings, wait_for_finding, wait_until_healthy
from support.name_server import NameServer
from support.new_server import NewServer
from support.patience import until
from support.postgresql import connection_to
from support.sending import submit
from support.server import Server
from support.smtp_peer import CUT, Peer

LIVE, DEAD = ([f"live{n}.example.net" for n in range(7)], [f"dead{n}.example.net" for n in range(6)])
RECORDS = [*(f"{name}. A 127.0.0.1" for name in LIVE), *(f"{name}. A 127.0.0.2" for name in DEAD)]


@pytest.fixture(scope="module")
def names():
    with NameServer(RECORDS, bogus=["broken.test"]) as server:
        yield server


@contextlib.contextmanager
def sending(folder, names, settings=None):
    with Peer() as peer:
        quick = {"outbound.mx_port": peer.port, "queue.retry_min": "200 ms", "queue.retry_max": "400 ms"}
        with running(folder, names, quick | (settings or {})) as server:
            yield server, peer


def send_and_await_result(server, to):
    assert submits(server, to)
    until(lambda: re.search(f"queue-result .*recipient={to} ", server.log_text()), every=0.02)


def test_an_untidy_world_is_no_finding(tmp_path, names):
    rules = tmp_path / "rules.yaml"
    rules.write_text("- {name: real, stage: mail, if: {listener: smtp, sender_resolves: no}, then: {reject: forged}}\n")
    with sending(tmp_path, names, {"queue.overdue_after": "1 ms", "rules.file": rules}) as (server, peer):
        server.ctl("vacation", "set", ALICE, "--subject", "Away", "--text", "Back on Monday")
        for domain in DEAD:
            assert receives(server, sender=f"offers@{domain}")
            assert not receives(server, sender="offers@broken.test")
            assert not receives(server, sender=f"offers@{domain}", to="nobody@example.org")
        assert not any(logs_in(server, "wrong") for _ in range(3))
        for name, reply in (
            ("typo", "550 5.1.1 Bad address"),
            ("plain", "550 No such user"),
            ("grey", "450 4.7.1 Later"),
        ):
            peer.script["RCPT"] = reply
            for domain in LIVE[:6]:
                send_and_await_result(server, f"{name}@{domain}")
        for domain in [*(f"typo{n}.example.net" for n in range(6)), DEAD[0]]:
            send_and_await_result(server, f"buyer@{domain}")
        until(lambda: server.metric("queue_overdue") >= 7)
        assert not findings(server)
        until(lambda: server.ctl_json("overview")["last_day"]["bounced"] == 18)


@pytest.mark.parametrize(
    "reply", ["550 Your address is listed", pytest.param("550 5.7.1 Listed", marks=pytest.mark.full)]
)
def test_a_block_list_is_an_outage_although_one_domain_accepts(tmp_path, names, reply):
    with sending(tmp_path, names) as (server, peer):
        peer.script["RCPT"] = lambda line: None if LIVE[6] in line else reply
        for number, domain in enumerate([*LIVE[:3], LIVE[6], *LIVE[3:]]):
            send_and_await_result(server, f"buyer{number}@{domain}")
        until(
            lambda: any("(6 of the last 8): " + reply in text for text in findings(server)),
            shows=lambda: health(server),
        )
        assert health(server)["outages"] == 1


def test_deferrals_that_outlast_greylisting_are_an_outage_but_one_mail_to_dead_domains_is_not(tmp_path, names):
    with sending(tmp_path, names) as (server, peer):
        submit(server, [f"buyer@{domain}" for domain in DEAD])
        until(lambda: all(f"recipient=buyer@{domain} result=" in server.log_text() for domain in DEAD))
        peer.script["RCPT"] = "450 4.7.25 Cannot find your hostname"
        for domain in LIVE[:6]:
            send_and_await_result(server, f"buyer@{domain}")
        assert not findings(server)
        server.settings["tests.clock_ahead"] = "1 h"
        server.restart()
        wait_for_finding(server, "Cannot find your hostname")


@pytest.mark.parametrize("reply", ["454 4.7.1 Relay access denied", "530 5.7.0 Authentication required", CUT])
def test_a_relay_that_turns_three_mails_away_is_an_outage(tmp_path, names, reply):
    with Peer() as relay, running(tmp_path, names, {"outbound.relay": f"127.0.0.1:{relay.port}"}) as server:
        relay.script["RCPT"] = reply
        for number in range(3):
            send_and_await_result(server, f"buyer{number}@{LIVE[0]}")
        wait_for_finding(server, "cannot leave this server or its relay")


@pytest.mark.parametrize("offers_tls", [False, True])
def test_a_relay_without_verified_tls_is_reported_after_one_mail(tmp_path, names, offers_tls):
    with Peer(certificates=offers_tls and certificates.make(tmp_path / "untrusted", "relay.example")) as relay:
        settings = {"outbound.relay": f"127.0.0.1:{relay.port}", "outbound.relay_tls": "starttls"}
        with sending(tmp_path, names, settings) as (server, _):
            send_and_await_result(server, f"buyer@{LIVE[0]}")
            wait_for_finding(server, "The route requires verified TLS")


def test_a_hosted_domain_that_moves_away_is_only_a_warning(tmp_path):
    own = ["mail.example.org. A 192.0.2.1", "example.org. MX 10 mail.example.org."]
    with NameServer([*own, "customer.example. MX 10 mail.example.org."]) as names:
        with running(tmp_path, names, {"health.dns_interval": "200 ms"}) as server:
            server.add_domain("customer.example")
            seen = server.data / "DNS_SEEN"
            until(lambda: seen.exists() and "mx customer.example" in seen.read_text())
            names.set(own)
            wait_for_finding(server, "customer.example: There is no MX record")
            assert not health(server).get("outages")


def test_only_an_outage_stops_the_ping(tmp_path, names):
    rules = tmp_path / "rules.yaml"
    rules.write_text(
        "- {name: listed, stage: rcpt, if: {listener: smtp, dnsbl: [broken.test]}, then: {reject: listed}}\n"
    )
    with Monitor() as monitor:
        settings = {"health.ping_url": f"http://127.0.0.1:{monitor.server_port}/", "health.mail_interval": "100 ms"}
        settings |= {"rules.file": rules, "queue.overdue_after": "1 ms"}
        with sending(tmp_path, names, settings) as (server, _):
            send_and_await_result(server, f"buyer@{DEAD[0]}")
            server.ctl("queue", "hold", "--all")
            wait_for_finding(server, "overdue")
            pings = len(monitor.paths)
            until(lambda: len(monitor.paths) > pings + 2)
            assert not any(receives(server) for _ in range(3))
            wait_for_finding(server, "incoming mail is deferred through our own fault (3 of the last 4)")
            assert server.metric("health_outages") == 1
            pings = len(monitor.paths)
            with pytest.raises(AssertionError):
                until(lambda: len(monitor.paths) > pings + 1, 0.5)


def test_a_dns_record_that_was_right_and_has_gone(tmp_path):
    address = "mail.example.org. A 192.0.2.1"
    with NameServer([address, "example.org. MX 10 mail.example.org."]) as names:
        with running(tmp_path, names, {"health.dns_interval": "200 ms"}) as server:
            server.add_domain("unpublished.example")
            until((server.data / "DNS_SEEN").exists)
            assert not findings(server)
            assert (
                "192.0.2.1 is not one of this machine"
                in server.ctl("domain", "dns", "example.org", "--check", check=False).stdout
            )
            server.stop()
            names.set([address])
            wait_for_finding(server.start(), "example.org: There is no MX record")
            assert health(server)["outages"] == len(findings(server)) == 1
            names.add("example.org. MX 10 mail.example.org.")
            wait_until_healthy(server)


@pytest.mark.full
def test_a_changed_resolv_conf_needs_no_restart(tmp_path):
    old, new = (f"127.53.{random.randrange(256)}.{number}" for number in (1, 2))
    conf = tmp_path / "resolv.conf"
    conf.write_text(f"nameserver {old}\n")
    prefix = ["unshare", "--mount", "sh", "-c", f'mount --bind {conf} /etc/resolv.conf && exec "$@"', "sh"]
    with NameServer(at=(old, 53)), NameServer(['_dmarc.example.org. TXT "v=DMARC1; p=none"'], at=(new, 53)):
        with Server(tmp_path, {"dns.resolvers": "", "dns.trust_anchor": "off", "domains": "example.org"}) as server:
            server.start(prefix=prefix)

            def check():
                return server.ctl("domain", "dns", "example.org", "--check", check=False).stdout

            assert "There is no DMARC record" in check()
            conf.write_text(f"nameserver {new}\n")
            until(lambda: "The policy is none" in check(), 20)


@pytest.mark.full
def test_few_inodes_and_an_unusable_key_are_warnings(tmp_path, names):
    with small_disk(tmp_path / "disk", 4096) as disk, running(disk, names, {"tls.check_interval": "100 ms"}) as server:
        key = server.folder / "tls/privkey.pem"
        good = key.read_bytes()
        key.write_text("no key\n")
        wait_for_finding(server, "or the next start will fail")
        key.write_bytes(good)
        wait_until_healthy(server)
        for number in range(1000):
            (disk / str(number)).touch()
        used = os.statvfs(disk).f_files - os.statvfs(disk).f_ffree
        subprocess.run(["mount", "-o", f"remount,nr_inodes={used + 30}", disk], check=True)
        wait_for_finding(server, "running out of inodes")
        assert "outages" not in health(server)


@pytest.mark.full
def test_the_journal_gets_priorities_and_the_overview_full_mailboxes(tmp_path, names):
    with NewServer(tmp_path, names, QUICK) as server:
        server.init()
        assert "thresholds: [80, 95]" in server.config.read_text()
        server.log.touch()
        server.start(prefix=[f"JOURNAL_STREAM={server.log.stat().st_dev}:{server.log.stat().st_ino}"]).add_user(ALICE)
        until(lambda: re.search(r"^<6>\S+ info +ready", server.log_text(), re.M))
        server.ctl("user", "quota", ALICE, "10", "0")
        receives(server)
        until(lambda: server.ctl_json("overview")["last_day"]["full"])


@contextlib.contextmanager
def two_nodes(folder, names, postgresql, *settings):
    with postgresql.keyspace() as database, contextlib.ExitStack() as stack:
        nodes = []
        for number, own in enumerate(settings, 1):
            nodes.append(stack.enter_context(initialised(folder, names, connection_to(database, postgresql), number)))
            nodes[-1].settings |= own
            nodes[-1].start()
        nodes[0].add_user(ALICE)
        yield nodes


@pytest.mark.full
def test_a_shared_cause_is_one_mail_until_its_teller_stops(tmp_path, names, postgresql):
    settings = {"server.operator": ALICE, "health.mail_interval": "500 ms", "health.notify_after": "2 s"}
    with two_nodes(tmp_path, names, postgresql, settings, settings) as nodes:

        def told(node):
            # A mail about another finding repeats those that are still open.
            return [one for one in notices(node) if "backup.required" in one.get_payload().split("still open:")[0]]

        for node in nodes:
            wait_for_finding(node, "backup.required")
        [notice] = until(lambda: told(nodes[0]))
        with pytest.raises(AssertionError):
            until(lambda: len(told(nodes[0])) > 1, 3)
        teller, other = nodes if notice["Subject"].startswith("mail1") else nodes[::-1]
        teller.stop()
        until(lambda: len(told(other)) == 2, every=1)


@pytest.mark.full
def test_a_front_node_reports_that_no_worker_is_left(tmp_path, names, postgresql):
    with two_nodes(tmp_path, names, postgresql, {"node.role": "front"}, {"node.role": "worker"}) as (front, worker):
        worker.kill()
        until(lambda: "no worker is running" in str(findings(front)), every=1)
        worker.start()
        until(lambda: "no worker is running" not in str(findings(front)), every=1)
