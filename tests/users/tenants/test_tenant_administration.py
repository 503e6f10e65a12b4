"""A customer runs its own mail, within the terms that the provider has set."""

import imaplib
import json
import re
import smtplib

import pytest

from support import control, totp
from support.console import basic, call
from support.jmap import fetch
from support.on_demand import ROOT
from support.patience import until
from support.provider import (
    RISKY_SOURCE,
    Customer,
    outsider,
    received,
    running_provider,
    send,
    send_as_stranger,
    until_received,
)
from support.server import PASSWORD

GUIDE = (ROOT / "docs/guides/providers.md").read_text()
GIB = 1 << 30


def two_step_codes(server, user):
    """Turns on two-step login, and returns the recovery codes."""
    path = f"/v1/users/{user}/totp"
    offer = json.loads(control.succeed(server.data, "POST", path))
    control.succeed(server.data, "PUT", path, {"key": offer["key"], "code": totp.code(offer["secret"])})
    return iter(json.loads(control.succeed(server.data, "POST", f"{path}/recovery-codes"))["codes"])


def test_an_administrator_signs_in_for_the_tenant_alone(provider, shop, firm):
    def ask(path, user=shop.boss, has_code=True):
        return call(provider.port("admin"), basic(user), "GET", path, code=has_code and next(codes))

    codes = two_step_codes(provider, shop.boss)
    assert ask("/v1/caller", has_code=False)[0] == 401
    assert provider.ctl("tenant", "add-admin", shop.name, firm.boss, check=False).returncode
    assert shop.ask("PUT", f"/v1/tenants/{shop.name}/administrators/{shop.boss}")[0] == 403
    provider.ctl("tenant", "add-admin", shop.name, shop.boss)
    assert shop.shown()["administrators"] == [shop.boss]

    assert ask("/v1/caller", has_code=False)[0] == 401 and ask("/v1/caller", shop.clerk)[0] == 401
    assert ask("/v1/caller")[1]["routes"] == shop.do("GET", "/v1/caller")["routes"]
    assert [one["address"] for one in ask("/v1/users")[1]["users"]] == [shop.boss, shop.clerk]
    assert ask(f"/v1/users/{firm.boss}")[0] == 403

    token = provider.ctl_json("token", "create", "desk", "admin", "0", shop.domain)["token"]
    for user, status in (shop.boss, 403), (shop.clerk, 204):
        path = f"/v1/users/{user}/password"
        assert call(provider.port("admin"), f"Bearer {token}", "PUT", path, {"password": PASSWORD})[0] == status

    provider.ctl("tenant", "add-admin", shop.name, shop.clerk)
    assert "two-step" in ask("/v1/caller", shop.clerk, has_code=False)[1]["detail"]
    offer = shop.do("POST", totp_path := f"/v1/users/{shop.clerk}/totp")
    shop.do("PUT", totp_path, {"key": offer["key"], "code": totp.code(offer["secret"])})
    first, second, *_ = shop.do("POST", f"{totp_path}/recovery-codes")["codes"]
    assert shop.ask("POST", f"{totp_path}/confirm", {"code": totp.code(offer["secret"])})[0] == 403
    assert call(provider.port("admin"), basic(shop.clerk), "GET", "/v1/caller", code=first)[0] == 403
    provider.ctl("totp", "confirm", shop.clerk, totp.code(offer["secret"]))
    assert call(provider.port("admin"), basic(shop.clerk), "GET", "/v1/caller", code=second)[0] == 200
    provider.ctl("tenant", "remove-admin", shop.name, shop.clerk)
    assert ask("/v1/caller", shop.clerk, has_code=False)[0] == 401

    # The right does not follow the domain.
    provider.ctl("tenant", "add-admin", firm.name, firm.boss)
    provider.ctl("tenant", "release", shop.name, shop.domain)
    provider.ctl("tenant", "add", firm.name, shop.domain, "--take-over", "--keep-access")
    assert ask("/v1/caller")[0] == 401 and shop.shown()["administrators"] == []


def test_the_guides_rule_admits_only_customers_from_outside(tmp_path):
    (tmp_path / "rules.yaml").write_text(re.search(r"(?s)- name: only-customers.*?(?=```)", GUIDE)[0])
    settings = {"rules.file": tmp_path / "rules.yaml", "admin.users": "ann@example.org"}
    with running_provider(tmp_path, settings) as server:
        shop = Customer(server, "shop").join()
        server.add_user("ann@example.org")
        server.ctl("tenant", "add-admin", shop.name, shop.boss)
        for user, status in (shop.boss, 200), ("ann@example.org", 401):
            code = next(two_step_codes(server, user))
            assert call(server.port("admin"), basic(user), "GET", "/v1/caller", code=code)[0] == status
        assert shop.ask("GET", "/v1/caller")[0] == 401


def test_a_tenant_decides_on_the_mail_that_it_has_held_and_on_no_other(provider, shop, firm):
    good, spam, providers, taken_over, firms = (outsider() for _ in range(5))
    provider.receiver.script["RCPT"] = "450 4.2.0 Later"
    assert not send(provider, shop.clerk, good, spam, providers, taken_over) and not send(provider, firm.boss, firms)
    until(lambda: [row["state"] for row in shop.queued() + firm.queued()] == ["deferred"] * 5)
    provider.ctl("queue", "hold", "--recipient", providers)
    for customer, user in (shop, shop.clerk), (firm, firm.boss):
        customer.do("POST", f"/v1/users/{user}/lockdown", {"preview": False})
    provider.ctl("queue", "hold", "--recipient", taken_over)
    provider.receiver.script.clear()
    shop.do("POST", f"/v1/users/{shop.clerk}/enable")

    assert {row["recipient"] for row in shop.queued() if row.get("held_by_tenant")} == {good, spam}
    assert shop.ask("POST", "/v1/queue/hold", {"all": True})[0] == 403
    assert shop.do("POST", "/v1/queue/delete", {"id": firm.queued()[0]["id"]})["recipients"] == 0
    assert shop.do("POST", "/v1/queue/delete", {"recipient": spam})["recipients"] == 1
    assert shop.do("POST", "/v1/queue/release", {"all": True})["recipients"] == 1
    until_received(provider, good)
    until(lambda: {row["recipient"] for row in shop.queued() + firm.queued()} == {providers, taken_over, firms})


def test_the_guide_removes_a_suspended_tenants_spam_and_no_forwarded_mail(provider, shop, firm):
    provider.ctl("tenant", "add", shop.name, second := f"bücher.{shop.domain}")
    provider.add_user(f"udo@{second}")
    provider.receiver.script["RCPT"] = "450 4.2.0 Later"
    spam, forwarded = outsider(), outsider()
    with provider.submission(shop.boss) as client:
        for sender in shop.boss, "", shop.alias("desk", shop.boss):
            client.sendmail(sender, spam, f"From: {shop.boss}\r\n\r\nBuy\r\n")
    with provider.submission(udo := f"udo@{second.encode('idna').decode()}") as client:
        client.sendmail(f"udo@{second}", spam, f"From: {udo}\r\n\r\nBuy\r\n", ["SMTPUTF8"])
    send_as_stranger(provider, forward := shop.alias("list", forwarded))
    assert not send(provider, firm.boss, forward)
    until(lambda: [row["state"] for row in shop.queued()] == ["deferred"] * 6)

    provider.ctl("tenant", "suspend", shop.name)
    [command] = re.findall(r"(?m)^    holdfastctl (queue delete .*)", GUIDE)
    assert "4 recipients" in provider.ctl(*command.replace("shop", shop.name).split()).stdout
    provider.receiver.script.clear()
    provider.ctl("tenant", "resume", shop.name)
    until(lambda: received(provider).count(forwarded) == 2 and not shop.queued())
    assert spam not in received(provider)


def test_a_suspension_is_told_to_those_who_have_the_password(provider, shop):
    def refusals(password):
        said = []
        for log_in in provider.imap, provider.submission:
            with pytest.raises((imaplib.IMAP4.error, smtplib.SMTPException)) as refusal:
                log_in(shop.boss, password)
            said.append(str(refusal.value))
        said.append(
            str(fetch(provider, "GET", "/jmap/session", headers={"Authorization": basic(shop.boss, password)}).body)
        )
        return ["suspended" in text for text in said]

    provider.ctl("tenant", "suspend", shop.name)
    assert refusals(PASSWORD) == [True] * 3 and refusals("a guess") == [False] * 3
    assert shop.do("GET", "/v1/caller")["suspended"]


def test_a_quota_cap_binds_every_domain_and_a_rename(provider, shop):
    def grant(user, size):
        return shop.ask("PUT", f"/v1/users/{user}/quota", {"bytes": size, "count": 0})[0]

    provider.ctl("tenant", "limit", shop.name, "--quota-cap", "5G")
    provider.ctl("quota", "cap", shop.domain, "2G", "0")
    provider.ctl("tenant", "add", shop.name, second := f"second.{shop.domain}")
    assert (
        shop.do("POST", "/v1/users", {"address": (kim := f"kim@{second}"), "password": PASSWORD})["quota"]["bytes"]
        == 5 * GIB
    )
    assert [grant(kim, 6 * GIB), grant(kim, 4 * GIB), grant(shop.boss, 4 * GIB)] == [403, 204, 403]
    assert shop.ask("POST", f"/v1/users/{kim}/rename", {"to": shop.at("kim")})[0] == 403

    # A user without a quota gets the cap.
    provider.add_user(lee := f"lee@{second}")
    assert shop.ask("POST", f"/v1/users/{lee}/rename", {"to": shop.boss})[0] == 409
    assert shop.do("GET", f"/v1/users/{lee}")["quota"]["bytes"] == 0
    shop.do("POST", f"/v1/users/{lee}/rename", {"to": shop.at("lee")})
    assert shop.do("GET", f"/v1/users/{shop.at('lee')}")["quota"]["bytes"] == 2 * GIB

    # The quota of an unused user who is replaced comes before the cap.
    for address in f"max@{second}", shop.at("max"):
        provider.add_user(address)
    assert grant(shop.at("max"), GIB) == 204
    shop.do("POST", f"/v1/users/max@{second}/rename", {"to": shop.at("max"), "replace_unused": True})
    assert shop.do("GET", f"/v1/users/{shop.at('max')}")["quota"]["bytes"] == GIB


def test_a_route_binds_every_domain_and_the_forwards(provider, shop):
    def source_of(work):
        work(far := outsider())
        until_received(provider, far)
        return sources[far]

    sources = {}
    provider.receiver.script["RCPT"] = lambda line: sources.update(
        {re.search("<(.*?)>", line)[1]: provider.receiver.clients[-1]}
    )
    assert source_of(lambda far: send(provider, shop.boss, far)) != RISKY_SOURCE
    assert "no route" in provider.ctl("tenant", "limit", shop.name, "--route", "nowhere", check=False).stderr
    provider.ctl("tenant", "limit", shop.name, "--route", "risky")
    provider.ctl("tenant", "add", shop.name, second := f"second.{shop.domain}")
    provider.add_user(f"kim@{second}")
    assert source_of(lambda far: send(provider, f"kim@{second}", far)) == RISKY_SOURCE
    assert source_of(lambda far: send_as_stranger(provider, shop.alias("out", far))) == RISKY_SOURCE
    provider.ctl("tenant", "limit", shop.name, "--route", "")
    assert shop.shown()["route"] is None


def test_the_spf_record_has_the_source_address_of_the_tenants_route(provider, shop):
    def spf():
        records = shop.do("GET", f"/v1/domains/{shop.domain}/dns")["records"]
        return next(record["value"] for record in records if record["purpose"] == "spf")

    assert RISKY_SOURCE not in spf()
    provider.ctl("tenant", "limit", shop.name, "--route", "risky")
    assert spf().count(f"ip4:{RISKY_SOURCE}") == 1
