"""A tenant arrives, is limited and suspended, and leaves."""

import imaplib
import socket
import ssl

import pytest

from support import certificates, control, slapd
from support.backups import assert_sound, back_up, backing_up, restored, with_users
from support.clock import Clock
from support.jmap import basic, fetch
from support.patience import until
from support.provider import (
    Customer,
    count,
    outsider,
    received,
    running_provider,
    send,
    send_as_stranger,
    until_received,
)
from support.sending import inbox, statuses
from support.server import PASSWORD


def refusal(server, *command):
    done = server.ctl(*command, check=False)
    assert done.returncode
    return done.stderr


def test_a_token_follows_the_domains_of_its_tenant(provider, shop, firm):
    second = f"second.{shop.domain}"
    provider.ctl("tenant", "add", shop.name, second.upper())
    shop.do("POST", "/v1/users", {"address": f"new@{second}", "password": PASSWORD})
    assert not send(provider, f"new@{second}", shop.boss, sender=shop.alias("desk", f"new@{second}"))
    until(lambda: shop.shown()["bytes"] == provider.folders(shop.boss)["INBOX"]["bytes"])
    assert shop.shown() in provider.ctl_json("tenant", "list")["tenants"] and shop.shown()["users"] == 3
    assert [one["name"] for one in shop.do("GET", "/v1/domains?contains=SECOND")["domains"]] == [second]
    assert "release it first" in refusal(provider, "tenant", "add", firm.name, second)
    assert "name must have" in refusal(provider, "tenant", "add", "A B", "new.test")
    assert "still has domains" in refusal(provider, "tenant", "remove", shop.name)

    for domain in second, shop.domain:
        provider.ctl("tenant", "release", shop.name, domain)
    assert shop.do("GET", "/v1/users")["users"] == [] and shop.ask("GET", "/v1/tokens")[0] == 403
    provider.ctl("tenant", "remove", shop.name)
    provider.ctl("tenant", "add", shop.name, second, "--take-over")
    assert shop.ask("GET", "/v1/users")[0] == 401


@pytest.mark.embedded("it counts the embedded engine's writes")
def test_a_repeated_domain_is_written_once(server):
    server.settle()
    before = server.metric("engine_write_seconds_count")
    server.ctl("tenant", "add", "shop", *["shop.test", "SHOP.test"] * 50)
    assert 0 < server.metric("engine_write_seconds_count") - before < 50
    assert server.ctl_json("tenant", "show", "shop")["domains"] == ["shop.test"]


def test_targets_in_a_tenant_that_leaves_stay(provider, shop, firm):
    desk = firm.alias("desk", firm.boss)
    aliases = [shop.alias("invoices", firm.boss), shop.alias("tax", shop.clerk, desk)]
    provider.ctl("forward", "set", shop.clerk, firm.clerk, shop.clerk)
    for user in firm.boss, firm.clerk:
        provider.ctl("user", "remove", user)
    assert send(provider, shop.boss, aliases[0]).startswith("550 5.1.1")
    assert not send(provider, shop.boss, aliases[1])
    # The clerk keeps the mail that the forward cannot deliver, so only the alias is reported.
    assert [set(statuses(report)) for report in inbox(provider, shop.boss, 1)] == [{desk}]
    assert len(inbox(provider, shop.clerk, 1)) == 1

    provider.ctl("domain", "remove", firm.domain)
    provider.ctl("tenant", "remove", firm.name)
    assert not send(provider, shop.boss, *aliases)
    until_received(provider, firm.boss, firm.clerk, desk)


def test_the_limit_of_users(provider, shop):
    provider.ctl("tenant", "limit", shop.name, "--users", "3")
    assert shop.ask("PUT", f"/v1/tenants/{shop.name}/limits", {"max_users": 0})[0] == 403
    added = [shop.ask("POST", "/v1/users", {"address": shop.at(name), "password": PASSWORD})[0] for name in "ab"]
    assert added == [201, 507]
    provider.ctl("tenant", "limit", shop.name, "--users", "1")
    shop.do("POST", f"/v1/users/{shop.boss}/delete-data")
    assert shop.shown()["users"] == 3


def test_the_targets_of_an_alias_count_against_the_tenant_that_submits(provider, shop, firm):
    provider.ctl("tenant", "limit", shop.name, "--recipients", "5")
    readers = shop.alias("readers", outsider(), outsider(), firm.boss, shop.clerk)
    send_as_stranger(provider, readers)
    assert not send(provider, firm.boss, readers)
    assert shop.shown()["sent_today"] == 0
    assert not send(provider, shop.boss, readers)
    assert "limit of 5 outside recipients" in send(provider, shop.clerk, readers)
    assert shop.do("GET", f"/v1/users/{shop.clerk}/sending-limit")["sent_today"] == 0

    # A script does not get around it, also if the queue runs the script.
    shop.script(f'redirect "{readers}";')
    assert not send(provider, shop.clerk, shop.boss, [shop.boss, outsider(), outsider()])
    assert len(inbox(provider, shop.boss, 2)) == 2
    assert shop.shown()["sent_today"] == 5 and "daily limit" in shop.shown()["problems"][0]


def test_the_limit_of_a_login_is_a_problem_of_its_tenant(provider, shop):
    provider.ctl("domain", "sending-limit", shop.domain, "1")
    assert send(provider, shop.boss, shop.clerk, shop.clerk).startswith("451")
    assert shop.boss in shop.shown()["problems"][0] and shop.boss not in str(provider.ctl_json("health"))


def test_a_suspended_tenant_receives_but_its_mail_is_held(provider, shop, firm):
    waiting, forwarded, redirected, listed, kept = (outsider() for _ in range(5))
    provider.receiver.script["RCPT"] = "450 4.2.0 Later"
    assert not send(provider, shop.boss, waiting, kept)
    until(lambda: [row["state"] for row in shop.queued()] == ["deferred"] * 2)
    provider.receiver.script.clear()
    provider.ctl("queue", "hold", "--recipient", kept)
    provider.ctl("forward", "set", shop.clerk, forwarded, firm.boss, shop.clerk)
    shop.script(f'redirect "{redirected}"; redirect "{firm.clerk}"; keep;')
    session = provider.imap(shop.boss)

    provider.ctl("tenant", "suspend", shop.name)
    with pytest.raises((imaplib.IMAP4.abort, OSError)):
        until(lambda: not session.noop(), 10)
    with pytest.raises(imaplib.IMAP4.error):
        provider.imap(shop.boss)
    assert fetch(provider, "GET", "/jmap/session", headers={"Authorization": basic(shop.boss)}).status == 401
    assert shop.ask("POST", f"/v1/tenants/{shop.name}/resume")[0] == 403
    assert "suspended" in str(shop.ask("POST", f"/v1/users/{shop.boss}/test-mail", {"to": outsider()}))
    for to in shop.boss, shop.clerk, shop.alias("list", listed):
        send_as_stranger(provider, to)
    held = dict.fromkeys([waiting, forwarded, redirected, listed, kept, firm.boss, firm.clerk], "held")
    until(lambda: [row["state"] for row in shop.queued()] == list(held.values()), 20, shows=shop.queued)
    provider.restart().ctl("queue", "flush", "--all")
    provider.settle()
    assert [count(provider, user) for user in (shop.boss, shop.clerk, firm.boss, firm.clerk)] == [1, 1, 0, 0]
    assert not held.keys() & received(provider)

    # The manual's selection of spam leaves out the mail of strangers.
    own = provider.ctl("queue", "list", "--submitted-by", shop.name).stdout
    assert {address for address in held if address in own} == {waiting, kept}

    provider.ctl("tenant", "resume", shop.name)
    until_received(provider, waiting, forwarded, redirected, listed)
    assert inbox(provider, firm.boss, 1) and inbox(provider, firm.clerk, 1) and inbox(provider, shop.boss)
    until(lambda: [row["recipient"] for row in shop.queued()] == [kept])


def test_a_suspension_ends_the_sessions_of_every_page_of_users(tmp_path):
    """A page has 1,000 users, so the first session is on the first page and the others are on the second."""
    users = [f"u{number:04}@shop.example" for number in range(1002)]
    with with_users(tmp_path / "server", {"search.index": "none", "tasks.rate": 0}) as server:
        server.ctl("tenant", "add", "shop", "shop.example")
        server.ctl("user", "import", "-", text="".join(f"{user}:{{PLAIN}}secret\n" for user in users))
        sessions = [server.imap(user, "secret") for user in users[999:]]

        server.ctl("tenant", "suspend", "shop")
        for session in sessions:
            with pytest.raises((imaplib.IMAP4.abort, OSError)):
                session.noop()


def test_a_domain_cannot_leave_a_suspension(provider, shop):
    provider.ctl("tenant", "add", shop.name, spare := f"spare.{shop.domain}")
    provider.ctl("tenant", "suspend", shop.name)
    for command in ("tenant", "release", shop.name, spare), ("domain", "remove", spare):
        assert "resume the tenant first" in provider.ctl(*command, check=False).stderr
    provider.ctl("tenant", "resume", shop.name)
    provider.ctl("domain", "remove", spare)


def test_only_the_operator_moves_an_ldap_account_to_another_tenant(tmp_path):
    with slapd.Slapd(tmp_path / "slapd") as ldap, slapd.serving(tmp_path, ldap) as server:
        old, dn = ldap.user()
        server.deliver(b"Subject: Private\r\n\r\nHello\r\n", to=old)
        server.ctl("tenant", "add", "shop", "shop.example")
        ldap.replace(dn, mail=(new := "heir@shop.example"))
        assert slapd.rcpt(server, new) == 451 and slapd.login(server, new) != "OK"

        server.ctl("user", "rename", old, new)
        assert slapd.login(server, new) == "OK" and slapd.count(server, new) == 1


@pytest.mark.parametrize("measure", ["disable", "lockdown"])
def test_a_tenant_cannot_undo_what_the_provider_did_to_a_user(provider, shop, measure):
    user = f"/v1/users/{shop.boss}"
    control.succeed(provider.data, "POST", f"{user}/{measure}", {"preview": False})
    for request in (
        ("POST", f"{user}/enable"),
        ("PUT", f"{user}/enabled", {"enabled": True}),
        ("POST", f"{user}/rename", {"to": shop.at("other")}),
        ("POST", f"/v1/users/{shop.clerk}/rename", {"to": shop.boss, "replace_unused": True}),
        ("POST", f"{user}/delete-data"),
        ("DELETE", user),
    ):
        assert shop.ask(*request)[0] == 403, request
    provider.ctl("user", "enable", shop.boss)
    shop.do("POST", f"{user}/disable")
    shop.do("POST", f"{user}/enable")


def test_mail_to_a_domain_that_is_hosted_elsewhere_follows_its_mx(provider, shop, firm):
    provider.ctl("domain", "hosted", firm.domain, "elsewhere")
    assert firm.ask("PUT", f"/v1/domains/{firm.domain}/hosted", {"hosted": "here"})[0] == 403
    assert not send(provider, shop.boss, firm.boss, firm.at("unknown"), shop.alias("tax", firm.clerk))
    until_received(provider, firm.boss, firm.at("unknown"), firm.clerk)
    assert "hosted elsewhere" in send(provider, firm.boss, shop.boss)
    send_as_stranger(provider, firm.boss)
    send_as_stranger(provider, shop.boss, sender=firm.boss)
    assert [count(provider, user) for user in (firm.boss, firm.clerk, shop.boss)] == [1, 0, 1]
    provider.ctl("domain", "hosted", firm.domain, "here")
    assert not send(provider, firm.boss, shop.boss)


def test_an_mx_that_leads_here_means_local_delivery(provider, shop):
    provider.ctl("domain", "add", "new.home.test", "--elsewhere")
    provider.add_user("boss@new.home.test")
    assert provider.ctl_json("domain", "show", "new.home.test")["elsewhere"]
    assert not send(provider, shop.boss, ["boss@new.home.test", "unknown@new.home.test"])
    assert len(inbox(provider, "boss@new.home.test", 1)) == 1
    [report] = inbox(provider, shop.boss, 1)
    assert {to: block["Status"] for to, block in statuses(report).items()} == {"unknown@new.home.test": "5.1.1"}


def test_a_certificate_is_a_problem_of_its_tenant(provider, shop, tmp_path):
    """The last domains are beyond those whose keys are read at once. The certificates have three hours left."""
    name = f"autoconfig.{shop.domain}"
    past = Clock(tmp_path)
    past.set_error(-45 * 3600)
    filler, own = (certificates.make(tmp_path / one, one, past.prefix) for one in ("filler.test", name))
    others = [f"a{number}.test" for number in range(50)]
    provider.ctl("tenant", "add", "others", *others)
    for domain in *others, shop.domain, "z.test":
        folder, source = provider.folder / "tls/domains" / domain, own if domain == shop.domain else filler
        folder.mkdir(parents=True)
        (folder / "privkey.pem").symlink_to(source / "key.pem")
        (folder / "fullchain.pem").symlink_to(source / "certificate.pem")
    (provider.folder / "tls/renewal-failed").write_text(f"{name}\n")
    provider.ctl("certificate", "reload")

    context = ssl.create_default_context(cafile=own / "ca.pem")
    with (
        socket.create_connection(("127.0.0.1", provider.port("imap_tls"))) as plain,
        context.wrap_socket(plain, server_hostname=name.upper()) as client,
    ):
        assert client.recv(4) == b"* OK"
    failed, expires = shop.shown()["problems"]
    assert f"{name} failed" in failed and f"{shop.domain} expires soon" in expires
    health = str(provider.ctl_json("health"))
    assert "z.test expires soon" in health and shop.domain not in health and "a certificate expires" not in health


@pytest.mark.full
def test_many_domains_get_certificates_and_tokens(tmp_path):
    with running_provider(tmp_path, {"mailauth.dns_timeout": "1 s"}) as server:
        shop = Customer(server, "shop", "home.test").join()
        server.ctl("tenant", "add", shop.name, *(f"d{number}.home.test" for number in range(500)))
        names = [one for one in server.ctl_json("certificate")["names"] if one["name"].endswith("home.test")]
        assert len(names) > 500 and {one["dns"] for one in names} == {"ok"}
        for _ in range(1000):
            control.succeed(server.data, "POST", "/v1/tokens", {"name": "more", "role": "read"})
        assert shop.join().shown()["users"] == 2


def test_a_backup_keeps_a_tenant_suspended(tmp_path):
    with with_users(tmp_path / "old", backing_up(tmp_path)) as server:
        server.ctl("tenant", "add", "shop", "example.org", "--take-over")
        server.ctl("tenant", "suspend", "shop")
        back_up(server)
    with restored(tmp_path / "new", backing_up(tmp_path)) as server:
        [tenant] = server.ctl_json("tenant", "list")["tenants"]
        assert (tenant["domains"], tenant["users"], tenant["suspended"]) == (["example.org"], 2, True)
        with pytest.raises(imaplib.IMAP4.error):
            server.imap()
        assert_sound(server)
