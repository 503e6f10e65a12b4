"""Each use of the system's resolver. A host that it does not find is an outage, which ends when it finds the host."""

import os
import socket

import pytest

from support import certificates
from support.faulty_resolver import FaultyResolver
from support.jmap import Jmap
from support.logins import log_in, logged
from support.milter import Milter
from support.name_server import NameServer
from support.patience import until
from support.ruled import Ruled
from support.smtp_peer import Peer
from support.tls_endpoint import Endpoint

pytestmark = pytest.mark.ci

HOST = "service.test"
# The C library does not validate, so it requires no proof.
FAULTS = ["SERVFAIL", "NXDOMAIN without a proof"]
FAULTS += [pytest.param(fault, marks=pytest.mark.full) for fault in ("silence", "an empty answer without a proof")]


@pytest.fixture(scope="module")
def zone():
    with NameServer([f"{HOST}. A 127.0.0.1"]) as server:
        yield server


@pytest.fixture(params=FAULTS)
def resolver(zone, request):
    """resolv.conf cannot name a port, so each process takes a loopback address of its own."""
    address = socket.inet_ntoa((0x7F800000 + os.getpid()).to_bytes(4, "big"))
    with FaultyResolver(zone, request.param, [(HOST, "A"), (HOST, "AAAA")], (address, 53)) as made:
        yield made


class Site(Ruled):
    """Its C library asks only this resolver."""

    def __init__(self, folder, resolver, settings):
        super().__init__(folder, settings)
        (folder / "resolv.conf").write_text(f"nameserver {resolver.server_address[0]}\noptions timeout:1 attempts:1\n")
        (folder / "nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files dns\n")

    def start(self, wait=True):
        mount = 'for name in resolv.conf nsswitch.conf; do mount --bind "$0/$name" "/etc/$name"; done; exec "$@"'
        return super().start(wait, ["unshare", "--mount", "sh", "-ec", mount, self.folder])


def test_mail_waits_for_its_relay(tmp_path, resolver):
    with Peer() as relay:
        outbound = {"outbound.relay": f"{HOST}:{relay.port}", "outbound.relay_tls": "none", "outbound.hold": "no"}
        with Site(tmp_path, resolver, outbound | {"dns.resolvers": "", "dns.trust_anchor": "off"}) as site:
            [user] = site.begin().users(1)
            site.api("POST", f"/v1/users/{user}/test-mail", {"to": "far@example.net"})
            status = "4.4.4" if "proof" in resolver.fault else "4.4.3"
            until(lambda: status in str(site.api("GET", "/v1/queue/mails")), shows=site.log_text)

            resolver.lookups = set()
            until(lambda: site.ctl("queue", "flush", "--all") and relay.mails, shows=site.log_text)
            assert site.counts(user) == [0]


def test_mail_does_not_bypass_its_milter(tmp_path, resolver):
    with Milter() as milter:
        with Site(tmp_path, resolver, {"milter.servers": milter.address.replace("127.0.0.1", HOST)}) as site:
            [user] = site.begin().users(1)
            assert site.send(user).startswith("451") and site.counts(user) == [0] and resolver.hits

            resolver.lookups = set()
            until(lambda: site.send(user).startswith("250"))


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return certificates.make(tmp_path_factory.mktemp("authority"), HOST)


def test_a_login_at_the_old_server_and_a_push_fail_temporarily(tmp_path, resolver, authority):
    keys = authority / "certificate.pem", authority / "key.pem"
    (tmp_path / "secret").write_text("secret\n")
    with Endpoint("imaps", HOST, *keys) as old, Endpoint("https", HOST, *keys) as push:
        settings = {"move.imap": old.url, "move.mail_host": old.address, "move.ca_file": authority / "ca.pem"}
        settings |= {"move.master_user": "master", "move.master_password_file": tmp_path / "secret"}
        settings |= {"jmap.push_ca_file": authority / "ca.pem", "jmap.push_allow_private": "yes"}
        with Site(tmp_path, resolver, settings) as site:
            moving, user = site.begin().users(2)
            site.ctl("move", "mark", moving)
            assert log_in(site, moving) == "temporary" and resolver.hits

            client, subscription = Jmap(site, user), {"deviceClientId": "phone", "url": push.url + "/a"}
            client.call("PushSubscription/set", create={"a": subscription})
            assert "cannot resolve" in until(lambda: logged(site, "jmap-push-failed"))[0]
            assert client.call("PushSubscription/get")["list"] and not old.received + push.received

            resolver.lookups = set()
            client.call("PushSubscription/set", create={"b": subscription | {"url": push.url + "/b"}})
            until(lambda: log_in(site, moving) and any(old.received) and any(push.received), shows=site.log_text)
