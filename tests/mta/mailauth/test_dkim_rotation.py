"""A new DKIM key signs only when DNS has it."""

import pytest

from support.name_server import NameServer, txt

DOMAIN = "example.org"
DAY = 86400


@pytest.fixture
def names():
    with NameServer() as running:
        yield running


@pytest.fixture
def node(bare_server, names):
    bare_server.settings |= names.settings()
    bare_server.settings |= {"dkim.key_for_new_domains": "no", "health.dns_interval": "1 h", "dns.timeout": "1 s"}
    bare_server.use_clock()
    bare_server.start().add_domain(DOMAIN)
    bare_server.ctl("dkim", "generate", DOMAIN, "--algorithm", "ed25519", "--selector", "old")
    return bare_server


def keys(node):
    return node.ctl_json("dkim", "list", DOMAIN)["keys"]


def active(node):
    return [key["selector"] for key in keys(node) if key["state"] == "active"]


def publish(names, *published):
    names.set([f"{key['record_name']}. TXT {txt(key['record_value'])}" for key in published])


def test_a_key_is_activated_after_a_whole_day_in_dns(node, names):
    node.ctl("dkim", "generate", DOMAIN, "--algorithm", "ed25519", "--selector", "manual")
    printed = [node.ctl("dkim", "rotate", DOMAIN).stdout for _ in range(2)]
    [new] = [key for key in keys(node) if key.get("rotating")]
    assert printed[0] == printed[1] and new["record_value"] in printed[0] and new["algorithm"] == "ed25519"

    # A record that disappears begins its day again.
    for published, seconds in (([], 3600), (keys(node), 3600), ([], DAY), (keys(node), 3600), (keys(node), DAY - 3600)):
        publish(names, *published)
        node.skip_time(seconds)
        assert active(node) == ["old"]
    node.skip_time(7200)
    assert active(node) == [new["selector"]] and "dkim-key-activated" in node.log_text()
    node.skip_time(DAY)
    assert {key["selector"]: key["state"] for key in keys(node)}["manual"] == "pending"


def test_activate_refuses_only_what_dns_is_known_to_lack(node, names):
    for selector in "one", "two":
        node.ctl("dkim", "generate", DOMAIN, "--algorithm", "ed25519", "--selector", selector)
    node.ctl("dkim", "rotate", DOMAIN)
    _, old, one, _ = keys(node)
    for published, reason in (([], "not published"), ([one | {"record_value": old["record_value"]}], "different key")):
        publish(names, *published)
        assert reason in node.ctl("dkim", "activate", DOMAIN, "one", check=False).stderr
    assert active(node) == ["old"]

    publish(names, one)
    node.ctl("dkim", "activate", DOMAIN, "one")
    assert not any(key.get("rotating") for key in keys(node))
    assert "not published" in node.ctl("dkim", "activate", DOMAIN, "old", check=False).stderr
    node.ctl("dkim", "activate", DOMAIN, "old", "--force")
    names.stop()
    assert "not checked" in node.ctl("dkim", "activate", DOMAIN, "two").stderr
    assert active(node) == ["two"]
