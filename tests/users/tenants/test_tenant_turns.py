"""One tenant's load does not make the others wait. The tests look at the order; bench/tenants.py measures the time."""

import threading

import pytest

from support.patience import until
from support.provider import (
    RISKY_SOURCE,
    Customer,
    count,
    outsider,
    received,
    running_provider,
    send,
    send_as_stranger,
    until_received,
)
from support.sending import message, transact


def test_tenants_take_turns_and_a_priority_orders_only_their_own_mail(provider, shop, firm):
    far, gate = outsider("narrow.away.test"), threading.Event()
    provider.receiver.script["END"] = lambda _: gate.wait(120) and None
    assert not send(provider, shop.boss, f"first{far}")
    until_received(provider, f"first{far}")
    assert not send(provider, shop.boss, *[f"news{far}"] * 3)
    assert not send(provider, firm.boss, *[f"firm{far}"] * 2)
    assert not send(provider, shop.clerk, *[f"urgent{far}"] * 3, options=["MT-PRIORITY=9"])
    gate.set()

    def order():
        return [to.removesuffix(far) for to in received(provider) if to.endswith(far)]

    until(lambda: len(order()) == 9)
    assert order() == ["first", "urgent", "firm", "urgent", "firm", "urgent", "news", "news", "news"]


@pytest.mark.full
def test_a_blocked_route_stops_no_other_and_is_a_finding(provider, firm):
    risky, far, receiver = Customer(provider, "shop", "risky.test").join(), outsider(), provider.receiver
    receiver.script["GREETING"] = lambda _: receiver.clients[-1] == RISKY_SOURCE and "554 5.7.1 This address is listed"
    assert not send(provider, risky.boss, *[far] * 10)
    until(lambda: [row["state"] for row in risky.queued()] == ["deferred"] * 10)
    assert not send(provider, firm.boss, far)
    until_received(provider, far)
    assert "blocks the route risky" in str(provider.ctl_json("health"))

    receiver.script.clear()
    provider.ctl("queue", "flush", "--login", risky.boss)
    until(lambda: not risky.queued())
    assert "blocks the route" not in str(provider.ctl_json("health"))


def test_a_route_keeps_its_rate_which_also_covers_vacation_replies(provider, firm):
    slow, far = Customer(provider, "shop", "slow.test").join(), outsider()
    slow.script('require "vacation"; vacation "Away";')
    assert not send(provider, slow.boss, far, far)
    send_as_stranger(provider, slow.boss, sender=far)
    assert not send(provider, firm.boss, f"one{far}", f"two{far}")
    until_received(provider, far, f"one{far}", f"two{far}")
    until(lambda: len(slow.queued()) <= 2)
    assert sorted(row["sender"] for row in slow.queued()) == ["", slow.boss]


def test_a_421_for_one_tenant_pauses_no_other(tmp_path):
    """With this setting, the pause is 48 seconds."""
    with running_provider(tmp_path, {"queue.retry_min": "4 h", "queue.retry_max": "4 h"}) as server:
        shop, firm, far = Customer(server, "shop").join(), Customer(server, "firm").join(), outsider()
        server.receiver.script["MAIL"] = lambda line: shop.domain in line and "421 4.7.28 Too much from this sender"
        assert not send(server, shop.boss, far)
        until(lambda: shop.queued()[0]["attempts"])
        assert not send(server, shop.boss, far, far)
        assert not send(server, firm.boss, f"one{far}", f"two{far}")
        until_received(server, f"one{far}", f"two{far}")

        # This mail takes the places of another destination, and then finds that the same host serves it.
        other = outsider()
        assert not send(server, shop.boss, other, other, other)
        server.settle()
        assert not send(server, firm.boss, f"three{other}")
        until_received(server, f"three{other}")
        assert sum(row["attempts"] for row in shop.queued()) == 1


def test_mail_to_a_large_group_is_queued(provider, shop):
    members = [shop.at(f"member{number}") for number in range(101)]
    for member in members:
        provider.add_user(member)
    with provider.submission(shop.boss) as client:
        assert b" queued as " in transact(client, shop.alias("all", *members), message(author=shop.boss), shop.boss)
    until(lambda: all(count(provider, member) == 1 for member in members))


@pytest.mark.full
def test_a_group_above_the_limit_is_explained(provider, shop):
    parts = [shop.alias(f"part{part}", *(shop.at(f"m{part}.{n}") for n in range(1000))) for part in range(10)]
    assert send(provider, shop.boss, shop.alias("all", *parts)).startswith("451 4.5.3 The group is too large")


@pytest.mark.full
@pytest.mark.settings({"activity.mail_log": "yes"})
def test_one_sender_does_not_fill_the_mail_log(server):
    for sender, attempts in ("loud@example.net", 5100), ("quiet@example.net", 1):
        with server.lmtp() as client:
            client.ehlo()
            client.mail(sender)
            assert all(client.rcpt("nobody@example.org")[0] == 550 for _ in range(attempts))
    found = server.settle().ctl("find-mail", "--sender", "quiet")
    assert "quiet@example.net" in found.stdout and "incomplete" in found.stderr
