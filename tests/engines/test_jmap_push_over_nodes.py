"""A change that one node commits reaches the push clients of another, and so does a revocation."""

from support import certificates
from support.jmap import Jmap, fetch
from support.jmap_push import Events, PushService, Socket, deliver
from support.nodes import nodes_over

ALICE = "alice@example.org"
VAPID = "urn:ietf:params:jmap:webpush-vapid"


def test_push_and_revocation_cross_nodes(database, tmp_path):
    authority = certificates.make(tmp_path / "authority", "localhost")
    settings = {"jmap__push_allow_private": "yes", "jmap__push_ca_file": authority / "ca.pem"}
    with (
        database.keyspace() as keyspace,
        nodes_over(tmp_path, database, keyspace, **settings) as nodes,
        PushService(authority) as service,
    ):
        one, other = nodes.servers
        token = other.ctl_json("user-token", "create", ALICE, "phone")
        user, by_token = Jmap(one, ALICE), Jmap(one, ALICE, token=token["token"])
        assert Jmap(other, ALICE).session["capabilities"][VAPID] == user.session["capabilities"][VAPID]
        service.subscribe(user, types=["Email"])
        with Events(by_token, types="Email") as events, Socket(by_token) as socket:
            socket.send("WebSocketPushEnable", dataTypes=["Email"])
            socket.echo()
            deliver(user, other)
            heard = [events.changed(), socket.receive()["changed"], service.message()["changed"]]
            assert heard == [{user.account: {"Email": user.call("Email/get", ids=[])["state"]}}] * 3
            other.ctl("user-token", "revoke", ALICE, token["id"])
            assert events.is_revoked()
            assert socket.is_revoked()
        other.ctl("user", "password", ALICE, text="another one\n")
        for revoked in (user, by_token):
            assert fetch(one, "GET", "/jmap/session", headers={"Authorization": revoked.authorization}).status == 401
