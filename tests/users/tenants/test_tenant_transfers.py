"""What a transfer or a rename ends, and what stays with the former tenant."""

import imaplib

import pytest

from support.console import call
from support.logins import log_in
from support.patience import until
from support.provider import count, log_in_for, send_as_stranger
from support.server import PASSWORD
from support.tasks import end_of


def is_open(client):
    try:
        return client.noop()[0] == "OK"
    except (imaplib.IMAP4.abort, OSError):
        return False


def test_a_transfer_ends_the_sessions_of_users_and_delegates(provider, shop, firm):
    domain = f"outlet-{shop.domain}"
    owner = f"ann@{domain}"
    provider.ctl("tenant", "add", shop.name, domain)
    provider.add_user(owner)
    shop.do("PUT", f"/v1/users/{owner}/delegates/{shop.boss}")
    bystander, acting = provider.imap(shop.clerk), log_in_for(provider, shop.boss, owner)
    provider.ctl("tenant", "add", shop.name, shop.domain, domain)
    assert provider.ctl("tenant", "release", firm.name, domain, check=False).returncode and is_open(acting)

    adding = ("add", firm.name, domain, "--take-over", "--keep-access")
    for words in [("release", shop.name, domain)] * 2 + [adding] * 2:
        sessions = [provider.imap(owner), provider.imap(shop.boss)]
        provider.ctl("tenant", *words, check=False)
        assert not any(map(is_open, [acting, *sessions])), words
    assert is_open(bystander)
    with pytest.raises(imaplib.IMAP4.error):
        log_in_for(provider, shop.boss, owner)


def test_the_former_tenant_keeps_no_way_into_a_domain_that_passes_to_another(provider, shop, firm):
    def expiry_rules():
        return [line for line in provider.ctl("retention", "list").stdout.splitlines() if shop.domain in line]

    phone = shop.do("POST", f"/v1/users/{shop.clerk}/app-passwords", {"name": "phone"})["password"]
    provider.ctl("forward", "set", shop.clerk, shop.boss)
    for scope in shop.domain, shop.clerk:
        provider.ctl("retention", "expire", scope, "INBOX", "30")
    provider.ctl("user", "disable", shop.boss)

    # Neither the operator nor the same tenant is a new customer.
    provider.ctl("tenant", "release", shop.name, shop.domain)
    provider.ctl("tenant", "add", shop.name, shop.domain, "--take-over")
    provider.ctl("tenant", "release", shop.name, shop.domain)
    assert log_in(provider, shop.clerk, phone) == "ok" and len(expiry_rules()) == 2

    assert "locked down (users: 2)" in provider.ctl("tenant", "add", firm.name, shop.domain, "--take-over").stderr
    firm.do("POST", f"/v1/users/{shop.clerk}/enable")
    assert firm.ask("POST", f"/v1/users/{shop.boss}/enable")[0] == 403
    assert log_in(provider, shop.clerk) == log_in(provider, shop.clerk, phone) == "wrong"
    send_as_stranger(provider, shop.clerk)
    assert (count(provider, shop.clerk), count(provider, shop.boss), expiry_rules()) == (1, 0, [])

    firm.do("PUT", f"/v1/users/{shop.clerk}/password", {"password": f"new {PASSWORD}"})
    provider.ctl("tenant", "add", firm.name, shop.domain, "--take-over")
    assert log_in(provider, shop.clerk, f"new {PASSWORD}") == "ok"


def test_the_next_tenants_mail_does_not_go_to_the_former_tenants_outside_addresses(provider, shop, firm):
    far = "former@example.net"
    provider.ctl("alias", "set", shop.at("*"), far)
    provider.ctl("alias", "set", shop.at("sales"), shop.clerk, far)
    provider.ctl("pattern", "set", shop.domain, "inv-.*", far)
    provider.ctl("tenant", "release", shop.name, shop.domain)
    assert "tenant-link-ended" in provider.ctl("tenant", "add", firm.name, shop.domain, "--take-over").stderr
    for name in "anybody", "sales", "inv-7":
        assert far not in provider.ctl("address", "resolve", shop.at(name)).stdout
    assert firm.do("GET", f"/v1/aliases/{shop.at('sales')}")["targets"] == [shop.clerk]


def test_a_repeated_rename_ends_them_too(provider, shop):
    shop.do("PUT", f"/v1/users/{shop.boss}/delegates/{shop.clerk}")
    for name, status in (shop.boss, 204), (shop.at("chief"), 404):
        sessions = [provider.imap(name), provider.imap(shop.clerk)]
        assert shop.ask("POST", f"/v1/users/{shop.at('typo')}/rename", {"to": name})[0] == 404
        assert all(map(is_open, sessions))
        assert shop.ask("POST", f"/v1/users/{shop.boss}/rename", {"to": shop.at("chief")})[0] == status
        assert not any(map(is_open, sessions))


def test_a_removed_users_mail_stays_with_the_tenant_of_the_removal(provider, shop, firm):
    def status_for(domain):
        token = provider.ctl_json("token", "create", "one", "admin", "1", domain)["token"]
        return call(provider.port("admin"), f"Bearer {token}", "GET", f"{url}/vault")[0]

    provider.ctl("tenant", "add", shop.name, f"outlet-{shop.domain}")
    send_as_stranger(provider, shop.clerk)
    url = "/v1/users/" + shop.do("DELETE", f"/v1/users/{shop.clerk}")["account"]
    until(lambda: shop.do("GET", f"{url}/vault")["messages"])
    [mail] = shop.do("GET", f"{url}/vault")["messages"]
    assert [status_for(one) for one in (shop.domain, f"outlet-{shop.domain}", firm.domain)] == [200, 403, 403]
    assert shop.ask("DELETE", f"{url}/vault/{mail['id']}")[0] == shop.ask("POST", f"{url}/purge-vault")[0] == 403
    assert shop.ask("POST", f"{url}/restore-vault", {"to": firm.boss})[0] == 403
    end_of(provider, shop.do("POST", f"{url}/restore-vault", {"to": shop.boss})["id"])
    assert count(provider, shop.boss) == 1

    provider.ctl("tenant", "release", shop.name, shop.domain)
    provider.ctl("tenant", "add", firm.name, shop.domain, "--take-over", "--keep-access")
    provider.add_user(shop.clerk)
    assert [shop.ask("GET", f"{url}/vault")[0], firm.ask("GET", f"{url}/vault")[0]] == [200, 403]
    assert status_for(shop.domain) == 403


def test_a_repeated_user_import_names_only_its_own_user(provider, shop):
    rows = f"address,name,password\n{shop.boss},Boss,{PASSWORD}\n{shop.clerk},Newcomer,another {PASSWORD}\n"
    shop.do("GET", f"/v1/users/{shop.boss}/identities")
    provider.ctl("user", "import", "-", text=rows)
    for user, name in (shop.boss, "Boss"), (shop.clerk, ""):
        assert [one["name"] for one in shop.do("GET", f"/v1/users/{user}/identities")["identities"]] == [name]
