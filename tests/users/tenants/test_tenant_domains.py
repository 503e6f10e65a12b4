"""Domains come to a tenant and leave it, and a tenant leaves with all that it has."""

import shlex

import pytest

from support import control
from support.patience import until
from support.provider import Customer, count, outsider, running_provider, send, send_as_stranger, until_received
from support.server import PASSWORD


def refusal(server, *command):
    done = server.ctl(*command, check=False)
    assert done.returncode
    return done.stderr


def test_the_providers_own_domains_need_an_option(provider):
    used = Customer(provider, "used")
    for domain, reason in (
        ("MAIL.example.org", "server's name"),
        ("example.org", "server.operator"),
        (used.domain, "users"),
    ):
        said = refusal(provider, "tenant", "add", "sly", "harmless.test", domain, "--elsewhere")
        assert reason in said and "--take-over" in said
    assert "no tenant" in refusal(provider, "tenant", "show", "sly")
    assert "elsewhere" not in provider.ctl_json("domain", "show", "example.org")
    provider.ctl("tenant", "add", used.join().name, used.domain)


def test_a_domain_with_addresses_but_no_users_needs_the_option(provider):
    for name in "aliases", "patterns", "twin", "original", "empty":
        provider.add_domain(f"{name}.test")
    provider.ctl("alias", "set", "*@aliases.test", outsider())
    provider.ctl("pattern", "set", "patterns.test", "ticket-.*", outsider())
    provider.ctl("domain-alias", "set", "twin.test", "original.test")
    for name in "aliases", "patterns", "twin", "original":
        assert "--take-over" in refusal(provider, "tenant", "add", "newco", f"{name}.test", "--elsewhere")
    provider.ctl("tenant", "add", "newco", "empty.test")


def test_a_release_says_what_stays_in_force(provider, shop):
    said = provider.ctl("tenant", "release", shop.name, shop.domain).stderr
    assert "keep their passwords" in said and "until the domain goes to another tenant" in said


def test_a_domain_that_leaves_loses_its_links_and_says_how_to_recreate_them(provider, shop, firm):
    sold, twin = f"sold.{shop.domain}", f"twin.{shop.domain}"
    provider.ctl("tenant", "add", shop.name, sold, twin)
    provider.add_user(kim := f"kim@{sold}")
    for command in (
        ("domain-alias", "set", twin, sold),
        ("alias", "set", f"*@{sold}", shop.boss),
        ("alias", "set", f"o'neil@{sold}", kim, shop.boss, firm.boss),
        ("alias", "set", shop.at("closed"), kim),
        ("alias", "policy", shop.at("closed"), "--writers", "members", "--no-send-as"),
        ("alias", "set", shop.at("own"), shop.boss),
        ("pattern", "set", shop.domain, "ticket-(.*)", f"$1@{sold}"),
        ("forward", "set", shop.clerk, kim),
    ):
        provider.ctl(*command)

    def links():
        paths = [f"/v1/{kind}?domain={one}" for kind in ("aliases", "forwards") for one in (shop.domain, sold)]
        paths += [f"/v1/domains/{twin}/alias", f"/v1/domains/{shop.domain}/patterns"]
        return [
            text for status, text in (control.request(provider.data, "GET", path) for path in paths) if status == 200
        ]

    before = links()
    printed = provider.ctl("tenant", "release", shop.name, sold).stdout
    left = {
        one["address"]: one["targets"]
        for one in control.get(provider.data, "/v1/aliases")["aliases"]
        if shop.domain in one["address"]
    }
    assert left == {shop.at("own"): [shop.boss], f"o'neil@{sold}": [kim, firm.boss]}
    assert kim not in links()[2] and "ticket" not in links()[-1] and len(links()) == len(before) - 1
    send_as_stranger(provider, shop.clerk)
    assert (count(provider, shop.clerk), count(provider, kim)) == (1, 0)

    for line in printed.splitlines()[1:]:
        provider.ctl(*shlex.split(line)[1:])
    assert links() == before


def test_a_removed_domain_loses_its_links_and_a_refused_alias_does_not_keep_it(provider, shop):
    provider.ctl("tenant", "add", shop.name, old := f"old.{shop.domain}")
    shop.alias("*", f"orders@{old}")
    assert shop.ask("PUT", f"/v1/aliases/bad@{old}", {"targets": ["error:550 5.1.1 No", shop.boss]})[0] == 422
    assert f"alias set '*@{shop.domain}' orders@{old}" in provider.ctl("domain", "remove", old).stdout
    assert shop.do("GET", "/v1/aliases")["aliases"] == []


@pytest.mark.parametrize("path", ["/v1/domains/{domain}", "/v1/tenants/{tenant}/domains/{domain}"])
def test_a_program_that_does_not_ask_for_the_ended_links_gets_204(provider, shop, path):
    provider.ctl("tenant", "add", shop.name, old := f"old.{shop.domain}")
    shop.alias("*", f"orders@{old}")
    assert control.request(provider.data, "DELETE", path.format(tenant=shop.name, domain=old)) == (204, "")
    assert shop.do("GET", "/v1/aliases")["aliases"] == []


def test_a_tenant_is_told_when_its_mx_has_come_to_lead_here(tmp_path):
    with running_provider(tmp_path, {"health.dns_interval": "1 s"}) as server:
        server.ctl("tenant", "add", "shop", "a.test", "shop.home.test", "z.test", "--elsewhere")

        def problems():
            return server.ctl_json("tenant", "list")["tenants"][0]["problems"]

        [problem] = until(problems)
        assert "domain hosted shop.home.test here" in problem
        server.ctl("domain", "hosted", "shop.home.test", "here")
        until(lambda: not problems())


def test_a_claimed_domain_takes_no_mail_of_other_tenants(provider, shop, firm):
    claimed, bank = "claimed.test", "bank@claimed.test"
    provider.names.add("claimed.test. MX 10 other.example.net.", "other.example.net. A 127.0.0.9")
    said = provider.ctl("tenant", "add", shop.name, claimed, "new.home.test", "unused.test").stderr
    assert f"domain hosted {claimed} here" in said and "other.example.net" in said and "home.test" not in said
    for domain in "new.home.test", "unused.test":
        assert "elsewhere" not in provider.ctl_json("domain", "show", domain)
    provider.names.add("site.test. A 127.0.0.9", "known.test. MX 10 other.example.net.")
    provider.add_domain("known.test")
    assert "domain hosted site.test here" in provider.ctl("tenant", "add", shop.name, "site.test").stderr
    assert "known.test stays hosted here" in provider.ctl("tenant", "add", shop.name, "known.test").stderr
    provider.ctl("alias", "set", f"*@{claimed}", shop.boss)
    assert not send(provider, firm.boss, bank)
    until(lambda: bank in provider.ctl("queue", "list").stdout)
    assert count(provider, shop.boss) == 0


def test_a_tenant_leaves_with_all_that_it_has(provider, shop, firm):
    provider.ctl("tenant", "add", shop.name, second := f"a.{shop.domain}", third := f"z.{shop.domain}")
    provider.ctl("domain-alias", "set", third, shop.domain)
    provider.add_user(f"kim@{second}")
    provider.ctl("forward", "set", shop.clerk, outsider())
    shop.alias("out", outsider())
    firm.alias("partner", shop.boss)

    assert "still has domains" in refusal(provider, "tenant", "remove", shop.name)
    assert refusal(provider, "tenant", "remove", shop.name, "--dry-run")
    plan = provider.ctl("tenant", "remove", shop.name, "--everything", "--dry-run").stdout
    assert "users: 3" in plan and "aliases: 1" in plan and third in plan and "Nothing was changed" in plan
    assert shop.shown()["users"] == 3

    for scope in shop.clerk, third, "all":
        control.succeed(provider.data, "PUT", f"/v1/retention/{scope}/hold")
        assert "legal hold" in refusal(provider, "tenant", "remove", shop.name, "--everything")
        assert shop.shown()["users"] == 3
        control.succeed(provider.data, "DELETE", f"/v1/retention/{scope}/hold")

    assert "Done." in provider.ctl("tenant", "remove", shop.name, "--everything").stdout
    for kind in "tenants", "domains", "users", "aliases", "tokens":
        assert (shop.name in control.succeed(provider.data, "GET", f"/v1/{kind}")) == (kind == "aliases")
    assert "no tenant" in refusal(provider, "tenant", "remove", shop.name, "--everything")
    assert firm.shown()["users"] == 2 and not send(provider, firm.boss, firm.at("partner"))
    until_received(provider, shop.boss)


def test_the_removal_of_a_suspended_tenant_sends_no_held_mail(provider, shop):
    assert not send(provider, shop.boss, outsider(), options=["HOLDFOR=600"])
    provider.ctl("tenant", "suspend", shop.name)
    assert "queued mail" in refusal(provider, "tenant", "remove", shop.name, "--everything")
    provider.ctl("queue", "delete", "--submitted-by", shop.name)
    provider.ctl("tenant", "remove", shop.name, "--everything")
    provider.ctl("tenant", "add", shop.name, shop.domain)
    provider.add_user(shop.boss, PASSWORD)
    provider.imap(shop.boss).logout()
