"""What a provider sets for a tenant holds in the other data centre, during a cut and after a failover."""

import imaplib

import pytest

from support.centres import eventually
from support.probes import ok, send, wait_for_texts

pytestmark = [pytest.mark.full, pytest.mark.timeout(2400)]
SHOP, FIRM = "boss@shop.example", "boss@firm.example"


def assert_suspended(server):
    with pytest.raises(imaplib.IMAP4.error) as refusal:
        server.imap(SHOP)
    assert "UNAVAILABLE" not in str(refusal.value)


def assert_apart(server):
    with server.imap(FIRM) as client:
        assert b"shop.example" not in b"".join(ok(client.list()))
        assert client.select(f'"Other Users/{SHOP}/INBOX"', readonly=True)[0] == "NO"


def test_tenants_stay_apart_and_suspended(centres):
    centres.start_both(imap__acl_within_domain="no")
    one, two = centres.servers
    for server, user in (one, SHOP), (two, FIRM):
        server.add_domain(user.partition("@")[2])
        server.add_user(user)
    with one.imap(SHOP) as client:
        ok(client.setacl("INBOX", FIRM, "lr"))
    with two.imap(FIRM) as client:
        ok(client.select(f'"Other Users/{SHOP}/INBOX"', readonly=True))

    for name in "shop", "firm":
        one.ctl("tenant", "add", name, f"{name}.example", "--take-over")
    one.ctl("tenant", "limit", "firm", "--users", "1")
    one.ctl("tenant", "suspend", "shop")
    eventually(lambda: assert_apart(two))
    assert_suspended(two)
    assert "limit of 1 users" in two.ctl("user", "add", "clerk@firm.example", text="a password\n", check=False).stderr

    # A tenant cannot be changed without a majority, and its mail still arrives.
    centres.cut()
    assert two.ctl("tenant", "resume", "shop", check=False).returncode != 0
    two.ctl("dc", "failover", "dc1", "--to", "dc2")
    send(two, SHOP, "while suspended")
    assert_suspended(two)
    assert_apart(two)

    centres.restore()
    two.ctl("tenant", "resume", "shop")
    wait_for_texts(one, SHOP, ["while suspended"])
