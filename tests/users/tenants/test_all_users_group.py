"""A group whose members are all users of its domain."""

import smtplib

import pytest

from support.provider import count, send, send_as_stranger


def test_it_reaches_present_users_and_is_closed_to_others(provider, shop, firm):
    group = shop.alias("all", f"users:@{shop.domain.upper()}")
    provider.add_user(late := shop.at("late"))
    provider.add_user(leaver := shop.at("leaver"))
    shop.do("POST", f"/v1/users/{leaver}/leave", {"new_mail": "keep"})
    assert not send(provider, shop.clerk, group)
    provider.settle()
    assert [count(provider, user) for user in (shop.boss, shop.clerk, late, leaver, firm.boss)] == [1, 1, 1, 0, 0]

    assert send(provider, firm.boss, group).startswith("550 5.7.2")
    with pytest.raises(smtplib.SMTPResponseException, match="not allowed to write"):
        send_as_stranger(provider, group)
    assert send(provider, shop.clerk, shop.boss, sender=group).startswith("55")

    shop.do("PUT", f"/v1/aliases/{group}/policy", {"writers": "anyone"})
    shop.alias("all", f"users:@{shop.domain}", firm.boss)
    send_as_stranger(provider, group)
    provider.ctl("alias", "remove-member", group, f"users:@{shop.domain}")
    assert shop.do("GET", f"/v1/aliases/{group}")["targets"] == [firm.boss]
    provider.ctl("alias", "add-member", group, f"users:@{shop.domain}")
    assert shop.do("GET", f"/v1/aliases/{group}")["writers"] == "members"


def test_only_an_alias_of_that_domain_has_all_its_users(shop, firm):
    status, refusal = shop.ask("PUT", f"/v1/aliases/{shop.at('all')}", {"targets": [f"users:@{firm.domain}"]})
    assert status == 422 and "its own domain" in refusal["detail"]
    assert shop.ask("PUT", f"/v1/users/{shop.boss}/forward", {"targets": [f"users:@{shop.domain}"]})[0] == 422


def test_a_folder_can_be_shared_with_it(provider, shop):
    group = shop.alias("all", f"users:@{shop.domain}")
    with provider.imap(shop.boss) as client:
        assert client.setacl("Archive", f"${group}", "lr")[0] == "OK"
    provider.add_user(late := shop.at("late"))
    with provider.imap(late) as client:
        assert client.select(f'"Other Users/{shop.boss}/Archive"', readonly=True)[0] == "OK"


@pytest.mark.parametrize("line", ["", "all boss\n"])
def test_alias_sync_leaves_it_alone(provider, shop, line):
    group = shop.alias("all", f"users:@{shop.domain}")
    assert "1 kept" in provider.ctl("alias", "sync", shop.domain, "-", text=f"{line}info boss\n", check=False).stdout
    assert shop.do("GET", f"/v1/aliases/{group}")["targets"] == [f"users:@{shop.domain}"]
    assert shop.do("GET", f"/v1/aliases/{shop.at('info')}")["targets"] == [shop.boss]
