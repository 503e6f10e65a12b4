"""A gateway's mail is checked against the client that its Received fields name."""

import pytest

from support.milter import Milter
from support.neighbours import CAROL, FORGER, GATEWAY, NETWORK, STRANGER, connect, new_site, received_from
from support.patience import until
from support.sending import message


def through(site, fields, to, sender=CAROL, author=CAROL, source=GATEWAY):
    return site.arrive(source, to, fields.encode() + message(author=author), sender)


def test_only_what_the_gateway_wrote_counts(site):
    [user] = site.users(1)
    honest = received_from(STRANGER)
    assert through(site, received_from(GATEWAY) + honest, user).startswith("250")
    assert f"smtp.remote-ip={STRANGER}" in site.last(user)["Authentication-Results"]
    assert through(site, honest, user, source=FORGER).startswith("550 5.7.26")
    for top in (received_from(FORGER), received_from(FORGER, f"[{GATEWAY}]"), "Received: from gw by gw\r\n"):
        assert through(site, top + honest, user).startswith("550 5.7.26")


def test_the_mail_log_names_the_gateways_client(site):
    [user] = site.users(1)
    assert [through(site, received_from(client), user)[0] for client in (STRANGER, FORGER)] == ["2", "5"]
    until(lambda: len(site.ctl_json("find-mail", "--recipient", user)["events"]) == 2)
    events = site.ctl_json("find-mail", "--recipient", user)["events"]
    assert {event["client_address"] for event in events} == {STRANGER, FORGER}


def test_a_bounce_is_checked_by_the_helo_name_that_the_gateway_saw(site):
    [user] = site.users(1)
    assert through(site, received_from(STRANGER), user, "", "daemon@mx.example.net").startswith("250")
    assert through(site, received_from(STRANGER, "other.test"), user, "", "daemon@mx.example.net").startswith("550")


def test_without_a_readable_field_spf_is_none(site):
    [user] = site.users(1)
    assert through(site, "", user, author="ann@far.test").startswith("250")
    assert "spf=none" in site.last(user)["Authentication-Results"]
    assert through(site, "", user, user, "ann@far.test").startswith("550 5.7.26")


def test_the_address_that_is_found_gains_no_trust(site):
    [user] = site.users(1)
    assert through(site, received_from(NETWORK), user, user, user).startswith("550 5.7.26")
    site.use_one("data", f"client: {NETWORK}, trusted: no")
    assert through(site, received_from(NETWORK), user, "ann@far.test", "ann@far.test").startswith("550")


def test_a_gateway_is_not_limited_as_one_stranger(site):
    [user] = site.users(1)
    for stage, condition, action in [
        ("rcpt", "", "greylist"),
        ("mail", "rate_over: {per: client, messages: 1, period: 1 h}", "defer"),
        ("mail", "spf: fail", "reject"),
    ]:
        site.use_one(stage, condition, action)
        assert [through(site, received_from(STRANGER), user)[:3] for _ in range(2)] == ["250", "250"], action
    site.use_one("data", "rate_over: {per: client, messages: 1, period: 1 h}", "defer")
    clients = ["198.51.100.1", "198.51.100.2", "198.51.100.1"]
    replies = [through(site, received_from(client), user, "a@far.test", "a@far.test")[0] for client in clients]
    assert replies == ["2", "2", "4"]


def test_refusals_do_not_end_a_gateways_session(site):
    [user] = site.users(1)
    with connect(site.port("smtp"), GATEWAY) as client:
        client.ehlo()
        for _ in range(25):
            assert [client.mail(CAROL)[0], client.rcpt("dave@far.test")[0], client.rcpt(user)[0]] == [250, 550, 250]
            assert client.data(received_from(FORGER).encode() + message(author=CAROL))[0] == 550


@pytest.mark.parametrize(
    ("gateways", "reason"),
    [(NETWORK, "overlaps"), ("127.0.0.0/24", "overlaps"), (f"::ffff:{NETWORK}", "overlaps"), ("gw.test", "not an IP")],
)
def test_a_gateway_cannot_be_a_trusted_network(site, gateways, reason):
    before, site.settings = site.settings, site.settings | {"smtp.gateways": gateways}
    said, site.settings = site.reload(), before
    assert "reload-failed" in said and "smtp.gateways" in said and reason in said


def test_filters_see_the_gateways_client(tmp_path):
    with Milter() as milter, new_site(tmp_path) as site:
        site.settings |= {"smtp.gateways": GATEWAY, "milter.servers": milter.address}
        [user] = site.begin().users(1)
        assert through(site, received_from(STRANGER, "first.example.net"), user).startswith("250")
        assert STRANGER.encode() in milter.sent("C")[-1] and b"first.example.net" in milter.sent("H")[-1]


@pytest.mark.parametrize("field", ["by gw.example.org (Postfix, from userid 115) id 9E", "(qmail 12 invoked by uid 8)"])
def test_a_field_without_a_client_is_skipped(site, field):
    [user] = site.users(1)
    top = f"Received: {field}; 4 Jan 2027 10:00 +0000\r\n"
    assert [through(site, top + received_from(client), user)[:3] for client in (STRANGER, FORGER)] == ["250", "550"]
