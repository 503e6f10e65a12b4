"""The guide "Two servers", with Debian's Patroni and etcd on three hosts."""

import os
import re
import shutil
import smtplib

import pytest

from nemesis.checker import report
from nemesis.clients import mail
from nemesis.two_servers import BOUND_S, SYNCED, TwoServers, built_from_guide, follow_guide, roles, wait_until_whole
from support.findings import findings, wait_for_finding
from support.patience import until

pytestmark = pytest.mark.full

DOWN_S = int(os.environ.get("HOLDFAST_DOWN_SECONDS", "600"))


@pytest.mark.nemesis
@pytest.mark.timeout(DOWN_S + 3600)
def test_any_one_host_may_fail(tmp_path):
    with built_from_guide(tmp_path) as (site, nodes):
        world = TwoServers(site, nodes, tmp_path, 1, DOWN_S)
        violations = world.run(0)
    print(*world.pauses(), sep="\n")
    assert not violations, f"history {world.path}\n{report(violations)}"
    assert max(seconds for _, _, seconds in world.pauses()) < BOUND_S


def deliver(node, token):
    def is_accepted():
        try:
            with smtplib.LMTP(node.address, node.port("lmtp"), "test.example", timeout=60) as client:
                return client.sendmail("", SYNCED, mail(token, 100)) == {}
        except OSError:
            return False

    until(is_accepted, every=1)


def inbox(node):
    """The UIDVALIDITY and the subjects."""
    with node.imap() as client:
        client.select("INBOX")
        headers = b"".join(part[1] for part in client.fetch("1:*", "(BODY.PEEK[HEADER])")[1] if isinstance(part, tuple))
        return client.response("UIDVALIDITY")[1], re.findall(r"Subject: (\S+)", headers.decode())


@pytest.mark.timeout(1800)
def test_a_machine_is_replaced_and_a_promotion_forced(tmp_path):
    with built_from_guide(tmp_path) as (site, nodes):
        one, two = nodes
        wait_until_whole(site, nodes)
        for node in nodes:
            until(
                lambda node=node: ["no backup" in text for text in findings(node)] == [True],
                shows=lambda: findings(one),
            )
        deliver(two, "first")
        validity, _ = inbox(one)

        two.host.switch_off()
        two.host.erase()
        deliver(one, "second")
        wait_for_finding(one, "without a synchronous standby")
        two.host.switch_on()
        follow_guide(site, "Replacing", "mail1")
        follow_guide(site, r"1\. ", "mail2")
        shutil.copy(one.host.home / "mail2.tar", two.host.home)
        for heading in ("Replacing", r"[45]\. "):
            follow_guide(site, heading, "mail2")
        two.admit_clients()
        assert wait_until_whole(site, nodes)["Leader"] is one.host
        assert inbox(two) == (validity, ["first", "second"])

        two.host.switch_off()
        deliver(one, "lost")
        one.host.switch_off()
        two.host.switch_on()
        until(lambda: "i am not the healthiest node" in (two.host.folder / "var/log/patroni.log").read_text(), every=2)
        assert "Leader" not in roles(site)
        follow_guide(site, "Forcing")
        deliver(two, "third")
        renewed, subjects = inbox(two)
        assert renewed != validity and subjects == ["first", "second", "third"]
