"""The brake holds the mail of a login that sends like a thief, and of nobody else."""

import smtplib

import pytest

from support.advice import follow
from support.patience import until
from support.ruled import Ruled
from support.sending import QUICK_RETRIES, message, queued, send_with, sending_to
from support.server import PASSWORD
from support.smtp_peer import Remote

UNKNOWN = "550 5.1.1 No such user"


def addresses(count, name):
    return [f"{name}{number}@far.test" for number in range(count)]


def submit(site, user, to):
    with site.submission(user) as client:
        send_with(client, to, message(author=user), user)


def write_to_dead(site, user, dead):
    site.remote.replies.update(dict.fromkeys(dead, UNKNOWN))
    submit(site, user, dead)
    until(lambda: not queued(site, f"&login={user}"))


def is_held(site, user):
    return site.ctl_json("user", "brake", user)["held"]


def states(site, user):
    return [row["state"] for row in queued(site.settle(), f"&login={user}")]


def test_unknown_recipients_hold_a_logins_mail_until_its_release(site):
    user, colleague = site.users(2)
    write_to_dead(site, user, addresses(40, "dead"))
    submit(site, user, ["next@far.test", colleague])
    submit(site, colleague, "innocent@far.test")
    until(lambda: site.counts(colleague) == [1] and site.remote.recipients() == ["innocent@far.test"])
    site.restart()
    until(lambda: states(site, user) == ["held"])
    [finding] = site.ctl_json("health")["findings"]
    assert user in finding and "did not exist" in finding and "user release" in finding

    follow(site, "the brake", "user release", ADDRESS=user)
    until(lambda: "next@far.test" in site.remote.recipients())
    write_to_dead(site, user, addresses(40, "gone"))
    assert not is_held(site, user) and site.ctl_json("health")["findings"] == []


@pytest.mark.parametrize("command", ["lockdown", "remove"])
def test_the_thiefs_mail_stays_held_when_the_brake_ends_with_the_login(site, command):
    [user] = site.users(1)
    write_to_dead(site, user, addresses(40, "dead"))
    submit(site, user, "victim@far.test")
    if command == "lockdown":
        follow(site, "the brake", "user lockdown", ADDRESS=user)
    else:
        site.ctl("user", "remove", user)
    site.ctl("queue", "flush", "--all")
    assert states(site, user) == ["held"] and not site.remote.mails
    assert site.ctl_json("health")["findings"] == []
    site.ctl("queue", "delete", "--login", user)
    until(lambda: not queued(site))


def test_honest_logins_are_not_held(site):
    newsletter, application, careful, program, member, forwarder = users = site.users(6)
    site.ctl("user", "sending-limit", newsletter, "5000")
    site.ctl("user", "send-as", application, "example.org")
    for user in newsletter, application:
        write_to_dead(site, user, addresses(40, "dead"))

    for name in "live", "more":
        submit(site, careful, addresses(60, name))
    until(lambda: not queued(site))
    write_to_dead(site, careful, addresses(35, "dead"))
    for _ in range(2):
        write_to_dead(site, program, addresses(20, "dead"))

    site.ctl("alias", "set", "old-club@example.org", *addresses(40, "dead"))
    site.ctl("forward", "set", forwarder, "old-club@example.org")
    submit(site, member, "old-club@example.org")
    assert site.send(forwarder, sender="ann@honest.test").startswith("250")
    until(lambda: not queued(site))
    assert not [user for user in users if is_held(site, user)]
    site.ctl("repository", "delete", "refused-forwards", "--all")


def test_much_mail_from_a_new_network_is_held_but_little_is_not(tmp_path):
    with Remote() as remote, Ruled(tmp_path, sending_to(remote, **QUICK_RETRIES)) as site:
        site.use_clock()
        user, newcomer = site.begin().users(2)

        def send_from(network, login, count):
            address = ("127.0.0.1", site.port("submission"))
            with smtplib.SMTP(*address, source_address=(f"127.0.{network}.1", 0)) as client:
                client.starttls(context=site.tls_context())
                client.login(login, PASSWORD)
                for first in range(0, count, 100):
                    send_with(client, addresses(min(count - first, 100), "a"), message(author=login), login)

        send_from(1, user, 1)
        site.settle().skip_time(3 * 86400)
        send_from(1, user, 200)
        send_from(2, newcomer, 200)
        send_from(2, user, 100)
        until(lambda: not queued(site))
        assert not is_held(site, user) and not is_held(site, newcomer)

        send_from(3, user, 100)
        until(lambda: states(site, user) == ["held"] * 100)
        assert "new network" in site.ctl_json("user", "brake", user)["reason"]
