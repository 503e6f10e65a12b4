"""A record belongs to the tenant that it had when it was written, whoever has its domain now."""

import pytest

from support import control
from support.backups import back_up, backing_up
from support.patience import until
from support.provider import Customer, count, outsider, running_provider, send, send_as_stranger, until_received
from support.sending import message, send_with
from support.server import PASSWORD
from support.smtp_peer import Peer
from upgrade.frozen import thaw

RULES = "- {name: suspect, stage: data, if: {recipient: 'suspect*'}, then: {store: quarantine}}\n"
RULES += "- {name: doubtful, stage: data, if: {final_recipient: 'doubtful*'}, then: {store: quarantine}}\n"
RULES += "- {name: unsent, stage: result, if: {recipient: 'unsent*'}, then: {store: unsent}}\n"
RULES += "- {name: bounced, stage: result, if: {recipient: 'bounced*', result: bounced}, then: {store: unsent}}\n"
RULES += "- {name: closed, stage: rcpt, if: {recipient: 'boss+closed*'}, then: reject}\n"


@pytest.fixture(scope="module")
def shared_provider(tmp_path_factory):
    folder = tmp_path_factory.mktemp("provider")
    (folder / "rules.yaml").write_text(RULES)
    with running_provider(folder, backing_up(folder) | {"rules.file": folder / "rules.yaml"}) as server:
        yield server


class FrozenCustomer(Customer):
    def __init__(self, server, recorded):
        vars(self).update(recorded, server=server)


@pytest.fixture
def upgraded(bare_server):
    """Feature level 5 has logged and queued a mail of the tenants `suspended` and `active`, without their ids."""
    server = bare_server
    recorded = thaw(server, "no-tenant-ids")
    (server.folder / "admin.token").write_text("0123456789abcdef" * 2)
    with Peer() as server.receiver:
        server.settings |= {"admin.listen": f"127.0.0.1:{server.port('admin')}", "outbound.hold": "no"}
        server.settings |= {"admin.token_file": server.folder / "admin.token"}
        server.settings |= {"outbound.relay": f"127.0.0.1:{server.receiver.port}"}
        for kind in "suspended", "active":
            setattr(server, kind, FrozenCustomer(server, recorded[kind]))
        yield server.start()


def log_of(customer):
    return customer.do("GET", "/v1/mail-log")["events"]


def until_logged(server, recipient, outcome):
    path = f"/v1/mail-log?recipient={recipient}"
    until(lambda: outcome in [one["outcome"] for one in control.get(server.data, path)["events"]])


def hand_over(server, old, new):
    server.ctl("tenant", "release", old.name, old.domain)
    server.ctl("tenant", "add", new.name, old.domain, "--take-over", "--keep-access")


def remove_domain(server, customer):
    for user in customer.boss, customer.clerk:
        server.ctl("user", "remove", user)
    server.ctl("domain", "remove", customer.domain)


def test_naming_an_outside_domain_shows_nobody_elses_mail(provider):
    server = provider
    shop, nosy = Customer(server, "shop").join(), Customer(server, "nosy").join()
    far = outsider()
    assert not send(server, shop.boss, f"early{far}")
    server.ctl("tenant", "add", nosy.name, far.partition("@")[2], "--elsewhere")
    server.ctl("forward", "set", shop.clerk, f"home{far}")
    assert not send(server, shop.boss, f"late{far}")
    send_as_stranger(server, shop.clerk)
    server.ctl("domain", "sending-limit", shop.domain, "1")
    assert send(server, shop.boss, f"refused{far}")
    for name, outcome in (("early", "sent"), ("late", "sent"), ("home", "sent"), ("refused", "deferred")):
        until_logged(server, name + far, outcome)
    assert log_of(nosy) == [] and log_of(shop)

    # What arrives here for that domain is the tenant's.
    server.add_user(far)
    send_as_stranger(server, far)
    until(lambda: [one["target"] for one in log_of(nosy)] == [far])


def test_the_next_owner_of_a_removed_domain_sees_neither_log_nor_queue(provider):
    server = provider
    shop, firm = Customer(server, "shop").join(), Customer(server, "firm").join()
    server.receiver.script["RCPT"] = "450 4.2.0 Later"
    assert not send(server, shop.boss, far := outsider())
    until_logged(server, far, "delayed")
    assert log_of(shop) and shop.queued()
    remove_domain(server, shop)
    server.ctl("tenant", "add", firm.name, shop.domain)
    assert log_of(firm) == [] and firm.queued() == []


def test_queued_mail_stays_with_its_tenant_after_a_transfer(provider, shop, firm):
    provider.receiver.script["RCPT"] = "450 4.2.0 Later"
    assert not send(provider, shop.boss, far := outsider())
    until_logged(provider, far, "delayed")
    hand_over(provider, shop, firm)
    assert log_of(firm) == [] and firm.queued() == []

    provider.ctl("tenant", "suspend", shop.name)
    until(lambda: far in provider.ctl("queue", "list", "--state", "held").stdout)
    provider.receiver.script.clear()
    provider.ctl("tenant", "suspend", firm.name)
    provider.ctl("tenant", "resume", shop.name)
    until_received(provider, far)
    until_logged(provider, far, "sent")
    assert log_of(firm) == []


def test_the_quarantine_follows_neither_a_domain_nor_its_name(provider, shop, firm):
    def quarantined(customer, user):
        return customer.do("GET", f"/v1/users/{user}/quarantine")["mails"]

    far = "suspect" + outsider()
    provider.ctl("tenant", "add", firm.name, far.partition("@")[2], "--elsewhere")
    provider.add_user(far)
    assert not send(provider, shop.boss, far)
    send_as_stranger(provider, suspect := shop.alias("suspect", shop.boss))
    assert quarantined(shop, shop.boss)
    hand_over(provider, shop, firm)
    firm.do("PUT", f"/v1/aliases/{suspect}", {"targets": [firm.boss]})
    assert quarantined(firm, far) == [] and quarantined(firm, firm.boss) == []


def kept(server, repository, query):
    return control.get(server.data, f"/v1/repositories/{repository}/mails?{query}")["mails"]


def give_address_to(server, old, new):
    server.ctl("tenant", "remove", old.name, "--everything")
    server.ctl("tenant", "add", new.name, old.domain)
    server.add_user(old.boss)


def test_a_former_customers_mail_is_kept_instead_of_returned_to_the_next_owner(provider, shop, firm):
    provider.receiver.script["RCPT"] = "450 4.2.0 Later"
    assert not send(provider, shop.boss, far := outsider())
    until_logged(provider, far, "delayed")
    give_address_to(provider, shop, firm)
    provider.ctl("queue", "bounce", "--recipient", far)
    until(lambda: count(provider, shop.boss) or kept(provider, "undeliverable", f"recipient={far}"))
    assert count(provider, shop.boss) == 0

    # Sending it again would make it the next owner's.
    [mail] = kept(provider, "undeliverable", f"recipient={far}")
    for verb in "release", "reprocess":
        assert "another tenant" in provider.ctl("repository", verb, "undeliverable", mail["id"], check=False).stderr

    assert not send(provider, shop.boss, own := outsider())
    until_logged(provider, own, "delayed")
    provider.ctl("queue", "bounce", "--recipient", own)
    until(lambda: count(provider, shop.boss) == 1)


def test_the_next_owners_lockdown_does_not_reach_earlier_queued_mail(provider, shop, firm):
    provider.receiver.script["RCPT"] = "450 4.2.0 Later"
    assert not send(provider, shop.boss, far := outsider())
    provider.ctl("forward", "set", shop.boss, home := outsider())
    send_as_stranger(provider, shop.boss)
    for address in far, home:
        until_logged(provider, address, "delayed")
    hand_over(provider, shop, firm)

    firm.do("POST", f"/v1/users/{shop.boss}/lockdown", {})
    for verb in "bounce", "delete":
        assert firm.do("POST", f"/v1/queue/{verb}", {"all": True})["recipients"] == 0
    deferred = provider.ctl("queue", "list", "--state", "deferred").stdout
    assert far in deferred and home in deferred


def test_quarantined_mail_is_not_released_to_the_next_owner(provider, shop, firm):
    send_as_stranger(provider, suspect := shop.alias("suspect", shop.boss), sender := outsider())
    give_address_to(provider, shop, firm)
    firm.do("PUT", f"/v1/aliases/{suspect}", {"targets": [shop.boss]})
    [mail] = kept(provider, "quarantine", f"sender={sender}")
    for verb in "release", "reprocess":
        assert "another tenant" in provider.ctl("repository", verb, "quarantine", mail["id"], check=False).stderr
    assert count(provider, shop.boss) == 0 and kept(provider, "quarantine", f"sender={sender}") == [mail]


@pytest.mark.parametrize("is_reprocessed", [False, True])
def test_mail_held_for_a_target_is_not_released_through_the_next_owner(provider, shop, firm, is_reprocessed):
    """The next owner would find the mail in its log, and send it under its own limits."""
    send_as_stranger(provider, shop.alias("desk", shop.boss, "doubtful" + outsider()), sender := outsider())
    provider.ctl("tenant", "remove", shop.name, "--everything")
    if is_reprocessed:
        [first] = kept(provider, "quarantine", f"sender={sender}")
        provider.ctl("repository", "reprocess", "quarantine", first["id"])
    provider.ctl("tenant", "add", firm.name, shop.domain)

    [mail] = kept(provider, "quarantine", f"sender={sender}")
    assert "another tenant" in provider.ctl("repository", "release", "quarantine", mail["id"], check=False).stderr
    assert kept(provider, "quarantine", f"sender={sender}") == [mail]
    assert sender not in str(firm.do("GET", "/v1/mail-log"))


def test_a_forward_that_is_kept_after_a_transfer_is_not_the_next_owners(provider, shop, firm):
    provider.receiver.script["RCPT"] = "450 4.2.0 Later"
    send_as_stranger(provider, shop.alias("desk", far := "bounced" + outsider()))
    until_logged(provider, far, "delayed")
    hand_over(provider, shop, firm)
    provider.ctl("queue", "bounce", "--recipient", far)
    [mail] = until(lambda: kept(provider, "unsent", f"recipient={far}"))
    assert "another tenant" in provider.ctl("repository", "release", "unsent", mail["id"], check=False).stderr


def test_a_kept_forward_is_not_sent_from_the_next_owners_domain(provider, shop, firm):
    """Its sender is an SRS address in that domain, so a bounce would appear in the next owner's log."""
    provider.receiver.script["RCPT"] = "550 5.1.1 Unknown"
    send_as_stranger(provider, shop.alias("desk", far := "unsent" + outsider()))
    [mail] = until(lambda: kept(provider, "unsent", f"recipient={far}"))
    assert mail["sender"].startswith("SRS0=") and mail["sender"].endswith(shop.domain)
    give_address_to(provider, shop, firm)
    assert "another tenant" in provider.ctl("repository", "release", "unsent", mail["id"], check=False).stderr


def test_a_redirect_of_a_former_customers_mail_is_not_returned_to_the_next_owner(provider, shop, firm):
    provider.receiver.script["RCPT"] = "450 4.2.0 Later"
    firm.script(f'redirect "{(far := outsider())}";')
    assert not send(provider, shop.boss, firm.boss, options=["HOLDFOR=2"])
    provider.ctl("queue", "hold", "--sender", shop.boss)
    give_address_to(provider, shop, firm)
    provider.ctl("queue", "release", "--sender", shop.boss)
    until_logged(provider, far, "delayed")
    provider.ctl("queue", "bounce", "--recipient", far)
    until(lambda: count(provider, shop.boss) or kept(provider, "undeliverable", f"recipient={far}"))
    assert count(provider, shop.boss) == 0


def test_the_operators_users_keep_their_mail_when_they_become_a_tenant(provider):
    own = Customer(provider, "own")
    provider.receiver.script["RCPT"] = "450 4.2.0 Later"
    provider.add_user(suspect := own.at("suspect"))
    send_as_stranger(provider, suspect, sender := outsider())
    assert not send(provider, own.boss, far := outsider())
    until_logged(provider, far, "delayed")
    own.join()

    provider.ctl("queue", "bounce", "--recipient", far)
    until(lambda: count(provider, own.boss) == 1)
    [mail] = kept(provider, "quarantine", f"sender={sender}")
    provider.ctl("repository", "release", "quarantine", mail["id"])
    assert count(provider, suspect) == 1


@pytest.mark.parametrize("was_operators", [True, False])
def test_only_the_forward_of_the_operators_user_is_released_after_a_transfer(provider, firm, was_operators):
    own = Customer(provider, "own")
    if not was_operators:
        own.join()
    provider.ctl("forward", "set", own.boss, own.clerk, far := "doubtful" + outsider())
    send_as_stranger(provider, own.boss, sender := outsider())
    if was_operators:
        own.join()
        release(provider, "quarantine", sender)
        until_received(provider, far)
    else:
        hand_over(provider, own, firm)
        assert_stays(provider, "quarantine", sender)


def test_the_redirect_of_a_released_forward_is_not_returned_to_the_next_owner(provider, shop, firm):
    """The forward's SRS sender is in a domain that has not changed hands."""
    third, fourth = Customer(provider, "third").join(), Customer(provider, "fourth").join()
    provider.receiver.script["RCPT"] = "550 5.1.1 Unknown"
    fourth.script(f'redirect "{(far := outsider())}";')
    target = fourth.alias("unsent", fourth.boss)
    provider.ctl("domain", "hosted", fourth.domain, "elsewhere")
    assert not send(provider, shop.boss, third.alias("desk", target))
    [mail] = until(lambda: kept(provider, "unsent", f"recipient={target}"))
    provider.ctl("domain", "hosted", fourth.domain, "here")
    give_address_to(provider, shop, firm)

    provider.ctl("repository", "release", "unsent", mail["id"])
    until(lambda: count(provider, shop.boss) or kept(provider, "undeliverable", f"recipient={far}"))
    assert count(provider, shop.boss) == 0


@pytest.mark.parametrize("way", ["a new user", "a user of another domain", "a colleague", "an alias", "a catch-all"])
def test_the_mail_of_the_operators_former_user_is_not_released_to_a_tenant(provider, firm, way):
    own = Customer(provider, "own")
    provider.add_user(suspect := own.at("suspect"))
    send_as_stranger(provider, suspect, sender := outsider())
    provider.ctl("user", "remove", suspect)
    provider.ctl("tenant", "add", firm.name, own.domain, "--take-over")
    if way == "a new user":
        provider.add_user(suspect)
    elif way in ("an alias", "a catch-all"):
        own.alias("suspect" if way == "an alias" else "*", own.boss)
    else:
        provider.ctl("user", "rename", own.boss if way == "a colleague" else firm.boss, suspect)

    [mail] = kept(provider, "quarantine", f"sender={sender}")
    assert "another tenant" in provider.ctl("repository", "release", "quarantine", mail["id"], check=False).stderr


def test_an_alias_does_not_release_mail_to_its_targets_next_owner(provider, shop, firm):
    suspect = Customer(provider, "own").alias("suspect", shop.boss)
    for _ in range(2):
        send_as_stranger(provider, suspect)
    first, second = kept(provider, "quarantine", f"recipient={suspect}")
    provider.ctl("repository", "release", "quarantine", first["id"])
    until(lambda: count(provider, shop.boss) == 1)

    give_address_to(provider, shop, firm)
    for verb in "release", "reprocess":
        assert "another tenant" in provider.ctl("repository", verb, "quarantine", second["id"], check=False).stderr
    assert count(provider, shop.boss) == 0


def change_hands(server, old, new, way):
    if way == "removal":
        give_address_to(server, old, new)
    else:
        hand_over(server, old, new)


def assert_stays(server, repository, sender):
    [mail] = kept(server, repository, f"sender={sender}")
    for verb in "release", "reprocess":
        assert "another tenant" in server.ctl("repository", verb, repository, mail["id"], check=False).stderr
    assert kept(server, repository, f"sender={sender}") == [mail]


@pytest.mark.parametrize("way", ["removal", "transfer"])
@pytest.mark.parametrize("kind", ["an old user", "an outsider"])
def test_a_release_does_not_follow_the_next_owners_alias(provider, shop, firm, way, kind):
    suspect = Customer(provider, "third").join().alias("suspect", desk := shop.alias("desk", shop.clerk))
    send_as_stranger(provider, suspect, early := outsider())
    change_hands(provider, shop, firm, way)
    target = firm.boss if kind == "an old user" else outsider()
    firm.do("PUT", f"/v1/aliases/{desk}", {"targets": [target]})
    assert_stays(provider, "quarantine", early)
    assert early not in str(log_of(firm))

    send_as_stranger(provider, suspect, late := outsider())
    provider.ctl("repository", "release", "quarantine", kept(provider, "quarantine", f"sender={late}")[0]["id"])
    if kind == "an old user":
        until(lambda: count(provider, target) == 1)
    else:
        until_received(provider, target)


def release(server, repository, sender):
    [mail] = until(lambda: kept(server, repository, f"sender={sender}"))
    server.ctl("repository", "release", repository, mail["id"])


def test_an_alias_does_not_release_mail_to_a_mailbox_that_was_transferred(provider, shop, firm):
    send_as_stranger(provider, Customer(provider, "own").alias("suspect", shop.boss), sender := outsider())
    assert shop.do("GET", f"/v1/users/{shop.boss}/quarantine")["mails"]
    hand_over(provider, shop, firm)
    assert_stays(provider, "quarantine", sender)
    assert firm.do("GET", f"/v1/users/{shop.boss}/quarantine")["mails"] == []


def test_an_alias_does_not_release_mail_to_a_next_owner_elsewhere(provider, shop, firm):
    send_as_stranger(provider, Customer(provider, "own").alias("suspect", shop.boss), sender := outsider())
    provider.ctl("tenant", "remove", shop.name, "--everything")
    provider.ctl("tenant", "add", firm.name, shop.domain, "--elsewhere")
    assert_stays(provider, "quarantine", sender)


def test_mail_is_released_to_a_domain_that_its_sender_has_added(provider, shop):
    assert not send(provider, shop.boss, suspect := "suspect" + outsider())
    provider.ctl("tenant", "add", shop.name, suspect.partition("@")[2])
    provider.add_user(suspect)
    release(provider, "quarantine", shop.boss)
    until(lambda: count(provider, suspect) == 1)


def test_mail_without_a_sender_is_not_released_for_the_next_owner_of_its_login(provider, shop, firm):
    with provider.submission(shop.boss) as client:
        send_with(client, far := "suspect" + outsider(), message(author=shop.boss), "")
    give_address_to(provider, shop, firm)
    [mail] = kept(provider, "quarantine", f"recipient={far}")
    assert "another tenant" in provider.ctl("repository", "release", "quarantine", mail["id"], check=False).stderr


@pytest.mark.parametrize("repository", ["quarantine", "unsent"])
def test_a_forward_is_not_released_if_its_bounce_would_reach_the_next_owner(provider, shop, firm, repository):
    third = Customer(provider, "third").join()
    provider.receiver.script["RCPT"] = "550 5.1.1 Unknown"
    alias = third.alias("suspect" if repository == "quarantine" else "desk", far := "unsent" + outsider())
    assert not send(provider, shop.boss, alias)
    [mail] = until(lambda: kept(provider, repository, f"recipient={alias if repository == 'quarantine' else far}"))
    give_address_to(provider, shop, firm)
    assert "another tenant" in provider.ctl("repository", "release", repository, mail["id"], check=False).stderr


def test_mail_for_a_domain_elsewhere_is_not_released_to_its_next_owner(provider, shop, firm):
    third = Customer(provider, "third").join()
    provider.ctl("domain", "hosted", shop.domain, "elsewhere")
    assert not send(provider, third.boss, suspect := shop.at("suspect"))
    give_address_to(provider, shop, firm)
    provider.add_user(suspect)
    assert_stays(provider, "quarantine", third.boss)


def test_a_forward_that_a_domain_elsewhere_has_refused_can_be_released(provider, shop, firm):
    provider.ctl("domain", "hosted", firm.domain, "elsewhere")
    provider.receiver.script["RCPT"] = "550 5.1.1 Unknown"
    send_as_stranger(provider, desk := shop.alias("desk", firm.boss), sender := outsider())
    until(lambda: kept(provider, "refused-forwards", f"sender={sender}"))
    shop.do("PUT", f"/v1/aliases/{desk}", {"targets": [shop.clerk]})
    release(provider, "refused-forwards", sender)
    until(lambda: count(provider, shop.clerk) == 1)


@pytest.mark.parametrize("has_changed", [False, True])
@pytest.mark.parametrize("way", ["redirect", "second redirect", "notify"])
def test_a_script_does_not_pass_released_mail_to_the_next_owner(provider, shop, firm, way, has_changed):
    third, fourth = Customer(provider, "third").join(), Customer(provider, "fourth").join()
    last = fourth if way == "second redirect" else third
    notify = f'require "enotify"; notify "mailto:{shop.boss}";'
    if way == "second redirect":
        third.script(f'redirect "{fourth.boss}";')
    last.script(notify if way == "notify" else f'redirect "{shop.boss}";')
    send_as_stranger(provider, third.alias("suspect", third.boss), sender := outsider())
    if has_changed:
        give_address_to(provider, shop, firm)

    release(provider, "quarantine", sender)
    until(lambda: count(provider, last.boss if has_changed else shop.boss))
    if has_changed:
        until(lambda: not third.queued() and not fourth.queued())
        assert count(provider, shop.boss) == 0 and log_of(firm) == []


@pytest.mark.parametrize("way", ["removal", "transfer"])
def test_mail_that_is_stored_again_keeps_the_time_of_its_arrival(provider, shop, firm, way):
    """Its last copy is newer than the next owner's domain and users."""
    desk = shop.alias("desk", shop.clerk, "doubtful" + outsider())
    send_as_stranger(provider, Customer(provider, "third").join().alias("chain", desk), sender := outsider())
    change_hands(provider, shop, firm, way)
    firm.do("PUT", f"/v1/aliases/{desk}", {"targets": [shop.boss]})

    provider.receiver.script["RCPT"] = "550 5.1.1 Unknown"
    for verb in "reprocess", "release":
        [mail] = kept(provider, "quarantine", f"sender={sender}")
        provider.ctl("repository", verb, "quarantine", mail["id"])
    until(lambda: kept(provider, "refused-forwards", f"sender={sender}"))
    assert_stays(provider, "refused-forwards", sender)
    assert count(provider, shop.boss) == 0 and sender not in str(log_of(firm))


@pytest.mark.parametrize("repository", ["undeliverable", "unsent"])
def test_a_copy_from_the_queue_is_not_taken_for_the_next_owners(provider, firm, repository):
    """The copy is newer than the next owner's accounts, although the mail is older."""
    own = Customer(provider, "own")
    to = own.clerk if repository == "undeliverable" else "unsent" + outsider()
    assert not send(provider, own.boss, to, options=["HOLDFOR=3600"])
    remove_domain(provider, own)
    provider.ctl("tenant", "add", firm.name, own.domain)
    for user in own.boss, own.clerk:
        provider.add_user(user)
    provider.ctl("queue", "bounce", "--recipient", to)

    [mail] = until(lambda: kept(provider, repository, f"recipient={to}"))
    assert "another tenant" in provider.ctl("repository", "release", repository, mail["id"], check=False).stderr


def test_a_former_customers_mail_is_released_unseen_by_the_next_owner(provider, shop, firm):
    other = Customer(provider, "other").join()
    provider.add_user(suspect := other.at("suspect"))
    assert not send(provider, shop.boss, suspect)
    give_address_to(provider, shop, firm)
    [mail] = kept(provider, "quarantine", f"recipient={suspect}")
    provider.ctl("repository", "release", "quarantine", mail["id"])
    until(lambda: len(control.get(provider.data, f"/v1/mail-log?recipient={suspect}")["events"]) > 1)
    assert count(provider, suspect) == 1 and suspect not in str(log_of(firm))


def test_a_refusal_is_its_tenants_also_before_the_tenant_is_cached(provider, shop):
    with provider.smtp() as client:
        client.ehlo("mx.example.net")
        client.mail(outsider())
        assert client.rcpt(shop.boss)[0] == 250
        # This empties the cache of tenants. All else that the refusal needs stays cached.
        provider.ctl("tenant", "limit", shop.name, "--users", "9")
        assert client.rcpt(shop.at("boss+closed"))[0] == 550
    until(lambda: [one["recipient"] for one in log_of(shop)] == [shop.at("boss+closed")])


def test_a_name_that_is_used_again_is_another_tenant(provider, shop):
    send_as_stranger(provider, shop.boss)
    until(lambda: log_of(shop))
    provider.ctl("tenant", "release", shop.name, shop.domain)
    provider.ctl("tenant", "remove", shop.name)
    assert log_of(shop.join()) == []


def test_entries_without_ids_become_the_operators(upgraded):
    shop, far = upgraded.suspended, "suspended@example.net"
    until_logged(upgraded, far, "delayed")
    assert log_of(shop) == []
    upgraded.skip_time(5 * 3600)
    until(lambda: [row["state"] for row in shop.queued()] == ["held"])
    upgraded.ctl("tenant", "resume", shop.name)
    until_received(upgraded, far)


def test_the_next_owner_of_a_removed_domain_sees_no_records_without_ids(upgraded):
    shop, firm = upgraded.active, Customer(upgraded, "firm").join()
    assert shop.queued()
    remove_domain(upgraded, shop)
    upgraded.ctl("tenant", "add", firm.name, shop.domain)
    assert log_of(firm) == [] and firm.queued() == []


def test_a_restore_does_not_cross_tenants_unless_it_is_told_to(provider, shop, firm):
    send_as_stranger(provider, shop.boss)
    back_up(provider)
    provider.ctl("restore-account", shop.boss, "--to", shop.clerk)
    assert count(provider, shop.clerk) == 1

    def is_refused(*options):
        done = provider.ctl("restore-account", shop.boss, *options, check=False)
        return done.returncode and "--other-tenant" in done.stdout + done.stderr

    assert is_refused("--to", firm.boss) and count(provider, firm.boss) == 0
    remove_domain(provider, shop)
    provider.ctl("tenant", "add", firm.name, shop.domain)
    assert is_refused() and firm.ask("GET", f"/v1/users/{shop.boss}")[0] == 404
    firm.do("POST", "/v1/users", {"address": shop.boss, "password": PASSWORD})
    assert is_refused("--to", shop.boss)
    provider.ctl("restore-account", shop.boss, "--to", shop.boss, "--other-tenant")
    assert count(provider, shop.boss) == 1


def test_a_restore_knows_the_tenant_after_the_last_one_has_left(tmp_path):
    with running_provider(tmp_path, backing_up(tmp_path)) as server:
        shop, own = Customer(server, "shop").join(), Customer(server, "own")
        send_as_stranger(server, shop.boss)
        back_up(server)
        server.ctl("tenant", "remove", shop.name, "--everything")
        done = server.ctl("restore-account", shop.boss, "--to", own.boss, check=False)
        assert "--other-tenant" in done.stdout + done.stderr and count(server, own.boss) == 0
        server.ctl("restore-account", own.clerk, "--to", own.boss)
