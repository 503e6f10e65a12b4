"""The walls between tenants, for mail and accounts that have a history: a rename, a hold or a restore."""

from support.patience import until
from support.provider import count, outsider, received, send, until_received
from support.sending import message
from support.vault import expunge


def test_a_restore_follows_a_renamed_account_only_within_its_tenant(provider, shop, firm):
    for user in shop.boss, shop.clerk:
        with provider.imap(user, tls=True) as client:
            client.append("INBOX", None, None, message("secret of the shop"))
    provider.ctl("backup", "run")
    for user in shop.boss, shop.clerk:
        expunge(provider.imap(user, tls=True))
    provider.ctl("user", "rename", shop.boss, shop.at("owner"))
    provider.ctl("user", "rename", shop.clerk, firm.at("hired"))

    provider.ctl("restore-account", shop.boss)
    assert count(provider, shop.at("owner")) == 1
    for name in shop.clerk, firm.at("hired"):
        refused = provider.ctl("restore-account", name, check=False)
        assert refused.returncode and "--other-tenant" in refused.stdout + refused.stderr
        assert count(provider, firm.at("hired")) == 0

    provider.ctl("restore-account", shop.clerk, "--other-tenant")
    assert count(provider, firm.at("hired")) == 1


def queue_deferred(provider, shop, recipients):
    provider.receiver.script["RCPT"] = "450 4.2.0 Later"
    assert not send(provider, shop.clerk, recipients)
    until(lambda: [row["state"] for row in shop.queued()] == ["deferred"] * len(recipients))


def assert_the_tenant_cannot_end_the_hold(provider, shop, recipient):
    shop.do("POST", f"/v1/users/{shop.clerk}/lockdown", {"preview": False})
    provider.receiver.script.clear()
    shop.do("POST", f"/v1/users/{shop.clerk}/enable")
    for action in "release", "delete":
        assert shop.do("POST", f"/v1/queue/{action}", {"all": True})["recipients"] == 0
    [row] = (row for row in shop.queued() if row["recipient"] == recipient)
    assert row["state"] == "held" and not row.get("held_by_tenant") and recipient not in received(provider)

    provider.ctl("queue", "release", "--recipient", recipient)
    until_received(provider, recipient)


def test_a_tenants_hold_does_not_take_over_the_operators_hold_of_one_recipient(provider, shop):
    held = outsider()
    queue_deferred(provider, shop, [held, held.replace("reader", "other")])
    provider.ctl("queue", "hold", "--recipient", held)
    assert_the_tenant_cannot_end_the_hold(provider, shop, held)


def test_a_tenants_hold_does_not_take_over_the_hold_after_a_restore(provider, shop):
    held = outsider()
    queue_deferred(provider, shop, [held])
    provider.stop()
    provider.ctl("--config", provider.config, "uidvalidity", "renew", "--offline", provider.data)
    provider.start()
    assert_the_tenant_cannot_end_the_hold(provider, shop, held)
