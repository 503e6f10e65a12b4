"""LDAP bindings, delegations and the parts of destroyed Emails, written on one node and read on another."""

import pytest

from support.jmap import Jmap
from support.nodes import nodes_over
from support.patience import until
from support.slapd import Slapd, count, rcpt

pytestmark = pytest.mark.full
MAIL = b"Subject: Hello\r\n\r\nHello\r\n"


def test_another_node_follows_an_entry_a_delegation_and_a_destroyed_email(tmp_path, cassandra, keyspace):
    (tmp_path / "slapd").mkdir()
    with Slapd(tmp_path / "slapd") as slapd, nodes_over(tmp_path, cassandra, keyspace, **slapd.settings()) as nodes:
        one, other = nodes.servers
        until(lambda: all(server.metric("feature_level_enabled") >= 2 for server in nodes.servers))
        old, dn = slapd.user()
        new = f"new.{old}"
        one.deliver(MAIL, to=old)
        one.ctl("delegate", "grant", old, "bob@example.org")
        slapd.replace(dn, mail=new)
        assert [count(other, new), rcpt(one, old)] == [1, 550]

        owner, bob = Jmap(one, new), Jmap(other, "bob@example.org")
        assert bob.read_session()["accounts"][owner.account]["name"] == new
        [email] = bob.call("Email/get", accountId=owner.account, properties=["blobId"])["list"]
        owner.call("Email/set", destroy=[email["id"]])
        assert bob.download(email["blobId"], owner.account).endswith(MAIL)
        one.ctl("delegate", "revoke", new, "bob@example.org")
        assert bob.try_download(email["blobId"], owner.account).status == 404

        slapd.delete(dn)
        slapd.user(mail=new)
        assert rcpt(one, new) // 100 == 4
        other.ctl("user", "use-ldap", new)
        assert rcpt(one, new) == 250
