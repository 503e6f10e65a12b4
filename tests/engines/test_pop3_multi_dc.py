"""The pop3-multi-dc preset on two data centres of one Cassandra node each, with hints disabled."""

import contextlib
import poplib
import smtplib
import types

import pytest

from support import control
from support.cql_proxy import PASS, CqlProxy, Fault, is_lwt, is_serial_read
from support.engines import run
from support.nodes import Nodes
from support.patience import until

pytestmark = pytest.mark.full

PROFILE = {
    "consistency__preset": "pop3-multi-dc",
    "quota_warning__thresholds": "",
    "imap__listen": "",
    "imap__listen_tls": "",
    "jmap__listen": "",
    "jmap__listen_tls": "",
    "usage__delay": "200 ms",
    "content__reclaim_interval": "3 s",
}
VIA = {"127.0.0.1": "127.0.1.1", "127.0.0.2": "127.0.1.2"}
# The task list, the feature gate and the queue's leases run on timers, whether or not there is mail.
TIMERS = (".task ", ".upgrade ", ".node ", ".queue_shard ")


class ProfileNodes(Nodes):
    def new(self, datacentre=1, **settings):
        return super().new(datacentre, **{**PROFILE, **settings})


def is_serial(request):
    return is_lwt(request) or is_serial_read(request)


def mail(name, lines=1):
    return f"Received: by test id {name}\r\nSubject: {name}\r\n\r\n".encode() + (b"x" * 98 + b"\r\n") * lines


def read_all(server, user):
    """{subject: UIDL}, after retrieving every message."""
    found = {}
    with contextlib.closing(server.pop3(user)) as client:
        for line in client.uidl()[1]:
            number, uidl = line.decode().split()
            [subject] = [text[9:].decode() for text in client.retr(number)[1] if text.startswith(b"Subject: ")]
            assert subject not in found
            found[subject] = uidl
    return found


def delete(server, user, uidl):
    client = server.pop3(user)
    [number] = [line.split()[0].decode() for line in client.uidl()[1] if line.split()[1].decode() == uidl]
    client.dele(number)
    client.quit()


@pytest.fixture(scope="module")
def sites(cluster, tmp_path_factory):
    """`one` in dc1, whose requests pass through `proxy`, and `two` in dc2."""
    cluster.up(1, 2)
    for node in (1, 2):
        run("cassandra/cluster", "nodetool", node, "disablehandoff")
    folder = tmp_path_factory.mktemp("pop3")
    with cluster.keyspace() as keyspace, CqlProxy(VIA) as proxy, ProfileNodes(folder, cluster, keyspace) as nodes:
        one = nodes.start(
            cassandra__contact_points="127.0.1.1",
            cassandra__address_map=", ".join(f"{node}={via}:9042" for node, via in VIA.items()),
        )
        two = nodes.start(2)
        one.add_domain("example.org")
        yield types.SimpleNamespace(one=one, two=two, proxy=proxy, nodes=nodes, cluster=cluster)
    for node in (1, 2):
        run("cassandra/cluster", "nodetool", node, "enablehandoff")


def add_user(sites, address):
    """Adds it in dc2, so that `one` has nothing cached."""
    until(lambda: control.request(sites.two.data, "GET", f"/v1/domains/{address.partition('@')[2]}")[0] == 200)
    sites.two.add_user(address)
    until(lambda: sites.one.ctl("user", "quota", address, "0", "0", check=False).returncode == 0)
    return address


def test_the_mail_path_has_no_lightweight_transaction(sites):
    user, one, requests = add_user(sites, "counted@example.org"), sites.one, []
    one.ctl("user", "quota", user, "0", "10")
    large = mail("large", 15000)
    recorder = sites.proxy.add(Fault(PASS, match=requests.append))
    one.deliver(mail("lmtp"), user)
    one.deliver(mail("lmtp"), user)
    with one.smtp() as client:
        client.sendmail("sender@example.net", [user], large)
    with one.submission(user) as client:
        client.sendmail(user, [user], f"From: {user}\r\nSubject: submitted\r\n\r\ntext\r\n")
    listed = read_all(one, user)
    with contextlib.closing(one.pop3(user)) as client:
        content = b"\r\n".join(client.retr(2)[1]) + b"\r\n"
        assert content.endswith(large)
        assert client.list(2).split()[2] == str(len(content)).encode()
        assert client.top(1, 0)[1][-2] == b"Subject: lmtp"
    delete(one, user, listed.pop("large"))
    until(lambda: any(server.metric("maildrop_deletes_replicated_total") for server in (one, sites.two)))
    sites.proxy.remove(recorder)

    assert list(listed) == ["lmtp", "submitted"]
    assert read_all(sites.two, user) == listed
    texts = [" ".join(request.statements) for request in requests]
    listing = [text for text in texts if ".maildrop_message " in text]
    # In this table a delete is a marker that expires.
    assert {(text.split()[0], "AND TTL" in text) for text in listing} >= {
        ("INSERT", False),
        ("SELECT", False),
        ("INSERT", True),
    }
    serial = [text for request, text in zip(requests, texts, strict=True) if is_serial(request)]
    assert [text for text in serial if not any(table in text for table in TIMERS)] == []


def test_quota_usage_and_removal(sites):
    one = sites.one
    one.add_domain("example.com")
    user = add_user(sites, "limited@example.com")
    one.ctl("user", "quota", user, "0", "2")
    one.deliver(mail("a"), user)
    one.deliver(mail("b"), user)
    with pytest.raises(smtplib.SMTPRecipientsRefused, match="Mailbox full"):
        one.deliver(mail("c"), user)
    assert sites.two.ctl_json("user", "show", user)["used"]["count"] == 2

    def usage():
        return [row["messages"] for row in sites.two.ctl_json("usage")["domains"] if row["domain"] == "example.com"]

    until(lambda: usage() == [2])
    before = sites.two.ctl_json("audit")["live"]
    one.ctl("user", "remove", user)
    assert usage() == [0]
    until(lambda: sites.two.ctl_json("audit")["live"] <= before - 2)
    with pytest.raises(poplib.error_proto, match="AUTH"):
        one.pop3(user)
    one.add_user(user)
    assert read_all(one, user) == {}


def test_tasks_find_nothing_and_unsupported_requests_are_refused(sites):
    user, one = add_user(sites, "tasks@example.org"), sites.one
    one.deliver(mail("kept"), user)
    for kind in ("check", "repair", "scrub", "tidy", "reconcile"):
        task = one.ctl_json("task", "await", one.ctl_json("task", "submit", kind)["id"])
        assert task["findings"] == [], task
        assert not any(task["counts"].get(name) for name in ("failed", "orphaned", "suspect", "left")), task
    assert list(read_all(one, user)) == ["kept"]
    for method, path, body in [
        ("GET", f"/v1/users/{user}/folders", None),
        ("POST", f"/v1/users/{user}/folders", {"path": "Work"}),
        ("GET", f"/v1/users/{user}/vault", None),
        ("GET", f"/v1/users/{user}/imports", None),
        ("POST", "/v1/tasks", {"kind": "recount"}),
    ]:
        status, text = control.request(one.data, method, path, body)
        assert status == 422, text
        assert "pop3-multi-dc" in text


def test_the_keyspace_keeps_its_profile(sites, tmp_path):
    def assert_refused(server, words):
        with pytest.raises(RuntimeError, match=words):
            server.start()
        assert words in server.ctl("--config", server.config, "schema", "create", check=False).stderr

    assert_refused(sites.nodes.new(consistency__preset="multi-dc"), "created with consistency.preset")
    with sites.cluster.keyspace() as keyspace, Nodes(tmp_path, sites.cluster, keyspace) as nodes:
        assert_refused(nodes.new(**PROFILE), "created without consistency.preset")


def unreplicated(server):
    return sum(centre["unreplicated_messages"] for centre in server.ctl_json("dc", "status")["data_centers"])


def test_both_data_centres_serve_during_a_cut_and_converge(sites):
    user, one, two = add_user(sites, "cut@example.org"), sites.one, sites.two
    one.deliver(mail("a"), user)
    two.deliver(mail("b"), user)
    before = read_all(one, user)
    assert read_all(two, user) == before
    sites.cluster.partition("dc1", "dc2")
    try:
        one.deliver(mail("c", 15000), user)
        two.deliver(mail("d"), user)
        delete(one, user, before["a"])
        delete(two, user, before["b"])
        in_one, in_two = read_all(one, user), read_all(two, user)
        until(lambda: unreplicated(one) >= 1)
    finally:
        sites.cluster.make_whole()
    assert (sorted(in_one), sorted(in_two)) == (["b", "c"], ["a", "d"])
    for server in (one, two):
        until(lambda server=server: read_all(server, user) == {"c": in_one["c"], "d": in_two["d"]})

    # Only a second cut shows that each side has the content in its own replicas.
    until(lambda: unreplicated(one) == unreplicated(two) == 0)
    sites.cluster.partition("dc1", "dc2")
    try:
        for server in (one, two):
            server.restart()
            until(lambda server=server: server.ctl_json("dc", "status")["cut"])
            assert sorted(read_all(server, user)) == ["c", "d"]
    finally:
        sites.cluster.make_whole()
