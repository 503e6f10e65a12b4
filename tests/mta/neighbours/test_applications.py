"""A login can send as any address of named domains, and mail from a trusted network is signed for the right one."""

import re
import smtplib

import pytest

from support.patience import until
from support.provider import Customer, outsider, running_provider, send, send_as_stranger, until_received
from support.sending import message, send_with
from support.sieve import put_script

TRUSTED = "127.0.0.31"


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with running_provider(tmp_path_factory.mktemp("provider"), {"outbound.networks": TRUSTED}) as server:
        yield server


def may_send(server, login, sender):
    return send(server, login, outsider(), sender=sender) is None


def granted(server):
    """A login, and two domains that it may send for."""
    own, other = Customer(server, "own"), Customer(server, "other")
    server.ctl("user", "send-as", own.clerk, own.domain, other.domain.upper())
    assert may_send(server, own.clerk, other.boss)
    return own, other


def test_the_right_covers_the_named_domains_and_no_mail(provider):
    own, other = granted(provider)
    assert provider.ctl_json("user", "send-as", own.clerk) == {"domains": [own.domain, other.domain]}
    assert may_send(provider, own.clerk, own.at("No-Reply+7"))
    assert not may_send(provider, own.boss, other.boss)
    for sender in "x@example.org", f"x@sub.{own.domain}", f"x@x{own.domain}", f"x@{own.domain}.away.test", "root":
        assert not may_send(provider, own.clerk, sender), sender
    with provider.submission(own.clerk) as client, pytest.raises(smtplib.SMTPResponseException, match="From header"):
        send_with(client, outsider(), message(author=f"{other.boss}, x@example.org"), other.boss)
    with provider.imap(own.clerk) as client:
        assert not [line for line in client.list()[1] if b"boss" in line]

    provider.ctl("user", "sending-limit", own.clerk, "1")
    assert send(provider, own.clerk, outsider(), sender=other.boss).startswith("4")


def test_a_script_does_not_have_the_right(provider):
    own, other = granted(provider)
    put_script(provider, f'require "enotify"; notify :from "{other.boss}" "mailto:{(told := outsider())}";', own.clerk)
    send_as_stranger(provider, own.clerk)
    until_received(provider, told)
    assert other.boss.encode() not in content_for(provider, told)


def there_and_back(server, customer):
    customer.join()
    server.ctl("tenant", "release", customer.name, customer.domain)


def made_again(server, customer):
    for user in customer.boss, customer.clerk:
        server.ctl("user", "remove", user)
    server.ctl("domain", "remove", customer.domain)
    server.add_domain(customer.domain)


def user_made_again(server, customer):
    server.ctl("user", "remove", customer.clerk)
    server.add_user(customer.clerk)


ENDINGS = {
    "cleared": lambda server, own, other: server.ctl("user", "send-as", own.clerk, "--clear"),
    "the domain joins a tenant": lambda server, own, other: other.join(),
    "the domain returns": lambda server, own, other: there_and_back(server, other),
    "the domain is made again": lambda server, own, other: made_again(server, other),
    "the domain is elsewhere": lambda server, own, other: server.ctl("domain", "hosted", other.domain, "elsewhere"),
    "the login joins a tenant": lambda server, own, other: own.join(),
    "the login returns": lambda server, own, other: there_and_back(server, own),
    "the login is made again": lambda server, own, other: user_made_again(server, own),
    "the login gets a new account": lambda server, own, other: server.ctl("user", "delete-data", own.clerk),
}


@pytest.mark.parametrize("ending", ENDINGS)
def test_the_right_ends(provider, ending):
    own, other = granted(provider)
    ENDINGS[ending](provider, own, other)
    assert may_send(provider, own.clerk, own.clerk)
    assert not may_send(provider, own.clerk, other.at("billing"))


@pytest.mark.parametrize("changes_hands", [False, True])
def test_held_mail_is_not_signed_with_the_key_of_the_domains_next_owner(provider, changes_hands, monkeypatch):
    own, to = Customer(provider, "own").join(), outsider()
    domain = f"second-{own.domain}"
    provider.ctl("tenant", "add", own.name, domain)
    provider.ctl("user", "send-as", own.clerk, domain)
    with monkeypatch.context() as patch:
        patch.setitem(provider.receiver.script, "RCPT", lambda line: "451 4.3.0 Later" if to in line else None)
        assert send(provider, own.clerk, to, sender=f"boss@{domain}") is None
        until(lambda: "Later" in provider.ctl("find-mail", "--recipient", to).stdout)
    if changes_hands:
        provider.ctl("tenant", "release", own.name, domain)
        provider.ctl("domain", "remove", domain)
        provider.ctl("tenant", "add", f"next-{own.name}", domain)
    provider.ctl("dkim", "generate", domain, "--algorithm", "ed25519")
    provider.ctl("queue", "flush", "--recipient", to)
    until_received(provider, to)
    assert (b"DKIM-Signature" in content_for(provider, to)) != changes_hands


def test_a_leaver_a_renamed_and_a_disabled_login_lose_the_right(provider):
    own, other = granted(provider)
    provider.ctl("user", "rename", own.clerk, own.at("heir"))
    assert not may_send(provider, own.at("heir"), other.boss)

    provider.ctl("user", "send-as", own.boss, other.domain)
    with provider.submission(own.boss) as client, pytest.raises((smtplib.SMTPException, OSError)):
        provider.ctl("user", "disable", own.boss)
        send_with(client, outsider(), message(author=other.boss), other.boss)
    assert f"the right to send for {other.domain}" in provider.ctl("user", "leave", own.boss).stdout
    assert provider.ctl_json("user", "send-as", own.boss) == {"domains": []}


def test_only_the_operator_grants_it_and_only_within_a_tenant(provider):
    shop, firm = Customer(provider, "shop").join(), Customer(provider, "firm").join()
    for domain in firm.domain, "example.org":
        assert "different tenants" in provider.ctl("user", "send-as", shop.clerk, domain, check=False).stderr
    assert shop.ask("PUT", f"/v1/users/{shop.clerk}/send-as", {"domains": [shop.domain]})[0] == 403
    provider.ctl("user", "send-as", shop.clerk, shop.domain)
    assert may_send(provider, shop.clerk, shop.boss) and not may_send(provider, shop.clerk, firm.boss)


def test_the_administrator_of_one_domain_cannot_take_the_login(provider):
    own, _ = granted(provider)
    own.token = provider.ctl_json("token", "create", own.name, "admin", "1", own.domain)["token"]
    password = {"password": "another password"}
    assert own.ask("PUT", f"/v1/users/{own.clerk}/password", password)[0] == 403
    assert own.ask("PUT", f"/v1/users/{own.boss}/password", password)[0] < 300
    assert own.do("GET", f"/v1/users/{own.clerk}/send-as") == {"domains": [own.domain]}


def content_for(server, recipient):
    return next(content for recipients, content in server.receiver.mails if recipient in recipients)


def signer(server, sender, author, is_list, to=None, source=TRUSTED):
    """Sends through port 25, and returns the domain that has signed."""
    reader = outsider()
    if to:
        server.ctl("alias", "set", to, reader)
    with smtplib.SMTP("127.0.0.1", server.port("smtp"), "app.test", source_address=(source, 0)) as client:
        send_with(client, to or reader, message(author=author, fields="List-Id: <x.test>\r\n" * is_list), sender)
    until_received(server, reader)
    return " ".join(re.findall(r"\sd=([^;]+);", content_for(server, reader).decode()))


def test_mail_from_a_trusted_network_is_signed_for_the_right_domain(provider):
    site, shop, away = Customer(provider, "site").domain, Customer(provider, "shop").join().domain, "gone.away.test"
    provider.ctl("domain", "add", away)
    provider.ctl("domain", "add", f"keyless.{site}")
    for domain in site, shop, away:
        provider.ctl("dkim", "generate", domain, "--algorithm", "ed25519")
    provider.ctl("domain", "hosted", away, "elsewhere")

    stranger = outsider()
    for sender, author, is_list, expected in [
        (f"www@web.{site}", f"www@a.Web.{site}", False, site),
        ("", f"daemon@inner.{site}", False, site),
        (f"www@web.{site}", f"www@x{site}", False, ""),
        (f"www@web.{site}", f"www@a.keyless.{site}", False, ""),
        (f"www@web.{site}", f"www@web.{site}, {stranger}", True, ""),
        (f"www@web.{away}", f"www@web.{away}", False, ""),
        (f"www@web.{site}", stranger, False, ""),
        (f"bounces@lists.{site}", stranger, True, site),
        (f"bounces@lists.{shop}", stranger, True, shop),
        (f"bounces@lists.{away}", stranger, True, ""),
        (stranger, stranger, True, ""),
        (f"bounces@lists.{site}", f"ann@keyless.{site}", True, ""),
        (f"bounces@lists.{site}", f"ann@{site}", True, site),
        # These would cross from the operator to a tenant, or back.
        (f"bounces@lists.{site}", f"ann@{shop}", True, ""),
        (f"bounces@lists.{shop}", f"ann@{site}", True, ""),
        (f"www@web.{site}", f"www@web.{shop}", False, ""),
        # The operator's web server sends for a customer's own domain.
        (f"www@web.{site}", f"www@{shop}", False, shop),
    ]:
        assert signer(provider, sender, author, is_list) == expected, (sender, author, is_list)

    assert signer(provider, f"bounces@lists.{site}", stranger, True, to=f"forward@{site}") == ""
    assert signer(provider, stranger, stranger, True, to=f"forward@{site}", source="127.0.0.32") == ""


def test_a_setting_limits_signing_to_the_from_domain(tmp_path):
    with running_provider(tmp_path, {"outbound.networks": TRUSTED, "dkim.sign_subdomains_and_lists": "no"}) as server:
        site = Customer(server, "site").domain
        server.ctl("dkim", "generate", site, "--algorithm", "ed25519")
        assert signer(server, f"www@{site}", f"www@{site}", False) == site
        assert signer(server, f"www@{site}", f"www@web.{site}", False) == ""
        assert signer(server, f"www@{site}", outsider(), True) == ""
