"""Domains, aliases, quotas, the queue, tasks and tokens in the console, and what each role is offered."""

from support.console import MARKUP, admin
from support.name_server import NameServer
from support.page import TOKEN, sign_in
from support.patience import until as wait_until


def test_a_domain_with_its_keys_and_lists(console, site):
    url = "/v1/domains/fresh.example"
    console.open("domains")
    console.do("add-domain", name="Fresh.Example")
    console.shows("v=spf1")
    console.press("tab-dkim")
    for key in admin(site, "GET", f"{url}/dkim")["keys"]:
        console.do(f"retire-{key['selector']}")
        console.do(f"delete-{key['selector']}")
    for selector in ("one", "two"):
        console.do("generate-key", algorithm="ed25519", selector=selector)
    console.look("dkim")
    console.submit("activate-two")
    console.shows("not published", "dialog")
    console.press("dialog-close")
    console.do("activate-two", force=True)
    console.do("delete-one")
    console.do("retire-two")
    assert [(key["selector"], key["state"]) for key in admin(site, "GET", f"{url}/dkim")["keys"]] == [
        ("two", "retired")
    ]
    console.press("tab-quotas")
    console.do("set-quota", size="1")
    console.do("set-cap", messages="7")
    assert (admin(site, "GET", url)["quota"]["bytes"], admin(site, "GET", f"{url}/quota-cap")["count"]) == (1048576, 7)
    console.press("tab-addresses")
    console.do("add-pattern", pattern="a.+", target="b@example.org")
    console.do("remove-pattern-a.+")
    console.shows("There are no patterns")
    console.do("set-alias", target="example.org")
    assert admin(site, "GET", f"{url}/alias")["target"] == "example.org"
    console.do("remove-alias")
    console.press("tab-rules")
    console.do("add-sender", sender="bad@example.net")
    console.do("add-dlp", name="card", expression="[0-9]{16}", explanation=MARKUP)
    console.do("edit-dlp-card", sender=True)
    [pattern] = admin(site, "GET", f"{url}/dlp")["patterns"]
    assert (pattern["explanation"], pattern["content"], pattern["sender"]) == (MARKUP, True, True)
    console.look("rules")
    console.do("remove-dlp-card")
    console.do("remove-sender-bad@example.net")
    console.shows("No sender is denied")
    console.do("remove-domain", typed="fresh.example")
    console.lacks("fresh.example")


def test_dns_status(page, bare_server):
    server = bare_server
    (server.folder / "token").write_text(TOKEN)
    with NameServer(["mail.example.org A 127.0.0.1", "1.0.0.127.in-addr.arpa. PTR mail.example.org."]) as names:
        listener = {"admin.listen": f"127.0.0.1:{server.port('admin')}", "admin.token_file": server.folder / "token"}
        server.settings = {"domains": "example.org, example.net", **listener, **names.settings()}
        server.settings["dkim.key_for_new_domains"] = "no"
        server.start()
        admin(server, "POST", "/v1/domains/example.org/dkim", {})
        records = admin(server, "GET", "/v1/domains/example.org/dns")["records"]
        names.add(*(record["zone_line"].replace(" IN ", " ", 1) for record in records if record["purpose"] != "dmarc"))
        sign_in(page.browser, server)
        page.open("domains")
        page.lacks("checking")
        assert page.texts("tbody tr:last-child .state") == ["DMARC missing"]
        assert "no DKIM key" in page.text("tbody tr:first-child")
        page.look("domains")
        page.open("domains/example.org")
        page.lacks("checking")
        assert page.texts("tbody .state") == ["ok", "ok", "ok", "missing", "ok"]
        page.look("dns")


def test_aliases(console, site, user, domain):
    alias = f"team@{domain}"
    console.open(f"aliases?contains={domain}")
    console.do("add-alias", address=alias, targets=f"{user}, far@example.net")
    console.submit("add-alias", address=alias, targets="other@example.net")
    console.shows("exists already", "dialog")
    console.press("dialog-close")
    assert len(admin(site, "GET", f"/v1/aliases/{alias}")["targets"]) == 2
    console.look("aliases")
    console.do(f"edit-{alias}", targets=user)
    console.do("resolve", address=alias)
    assert user in console.text("dialog") and "far@" not in console.text("dialog")
    console.press("dialog-close")
    console.do(f"remove-{alias}")
    console.shows("No alias was found")


def test_quotas_and_the_global_drop_list(console, site, user):
    admin(site, "PUT", f"/v1/users/{user}/quota", {"bytes": 0, "count": 2})
    site.deliver("Subject: one\r\n\r\nx\r\n", to=user)
    wait_until(lambda: any(one["percent"] == 50 for one in admin(site, "GET", "/v1/quota-use")["users"]))
    console.open("quotas")
    assert user in console.text("tbody tr") and "50%" in console.text("tbody tr")
    console.do("set-default-quota", size="2048")
    assert admin(site, "GET", "/v1/quota")["quota"]["bytes"] == 2**31
    console.look("quotas")
    console.do("set-default-quota", size="")
    console.do("expire-all")
    console.shows("done", "dialog")
    console.open("drop-list")
    console.do("add-sender", sender="junk.example")
    assert admin(site, "GET", "/v1/drop-list")["senders"][0]["sender"] == "junk.example"


def test_the_queue_deletes_only_what_matches(console, site, user):
    for name in ("one", "two"):
        admin(site, "POST", f"/v1/users/{user}/test-mail", {"to": f"x@{name}.example"})
    console.open(f"queue?sender={user}")
    console.look("queue")
    console.fill("queue", recipient="one.example")
    console.press("queue-filter")
    console.lacks("x@two.example")
    console.do("delete-all")
    assert [one["recipient"] for one in admin(site, "GET", f"/v1/queue/mails?sender={user}")["recipients"]] == [
        "x@two.example"
    ]


def test_a_task_shows_progress_and_is_cancelled(console, site, user):
    for _ in range(30):
        site.deliver("Subject: one\r\n\r\nx\r\n", to=user)
    console.open("tasks")
    console.do("start-task", kind="recount", subject=user)
    console.shows("done", "tbody tr")
    slow = admin(site, "POST", "/v1/tasks", {"kind": "solve", "subject": user, "rate": 1})["id"]
    console.shows("running", "tbody tr")
    assert console.all("tbody tr:first-child progress")
    console.look("tasks")
    console.do(f"cancel-{slow}")
    console.shows("cancelled", "tbody tr")


def test_data_centres_of_an_embedded_server(console):
    console.open("data-centres")
    console.shows("mail.example.org")
    assert "one data centre" in console.text() and not console.all("main button")
    console.look("data-centres")


def test_a_domain_token_sees_its_domain_until_it_is_revoked(console, site, user, domain, new_user):
    own = new_user(domain)
    console.open("tokens")
    console.do("create-token", name=MARKUP, role="admin", domain=domain)
    token = console.secret()
    console.look("tokens")
    sign_in(console.browser, site, token=token)
    assert console.texts("#nav a") == [
        *("Users", "Domains", "Aliases", "Quotas"),
        *("Find a mail", "Search and recall", "Deleted mail"),
    ]
    assert console.texts("tbody a") == [own]
    console.look("domain-token")
    for view in (
        "aliases",
        "quotas",
        "find",
        "vault",
        "domains",
        *(f"users/{own}/{tab}" for tab in ("folders", "access", "vault")),
    ):
        console.open(view)
        assert not console.all("main > .problem") and "example.org" not in console.text(), view
    console.open(f"domains/{domain}/quotas")
    assert not console.all("main button")
    console.open(f"users/{user}")
    console.shows("restricted")
    [made] = (one for one in admin(site, "GET", "/v1/tokens")["tokens"] if one["name"] == MARKUP)
    sign_in(console.browser, site)
    console.open("tokens")
    console.browser.execute_script("sessionStorage.setItem('holdfast-token', arguments[0])", token)
    console.do(f"revoke-{made['id']}")
    console.browser.refresh()
    console.shows("unknown or has expired", "#said")


def test_read_and_operate_tokens_are_offered_only_what_they_may_do(page, site, user):
    admin(site, "POST", f"/v1/users/{user}/test-mail", {"to": "x@example.net"})
    tabs = [f"users/{user}/{tab}" for tab in ("account", "folders", "delivery", "identities", "access")]
    tabs += [f"domains/example.org/{tab}" for tab in ("dkim", "quotas", "addresses", "rules")]
    offered = {}
    for role in ("read", "operate"):
        sign_in(page.browser, site, token=admin(site, "POST", "/v1/tokens", {"name": role, "role": role})["token"])
        sections = [link.get_attribute("hash")[1:] for link in page.all("#nav a")]
        assert not {"tokens", "vault"} & set(sections) and ("repositories" in sections) == (role == "operate")
        offered[role] = set()
        for view in [*(one for one in sections if one not in ("overview", "storage")), *tabs]:
            page.open(view)
            assert not page.all("main > .problem"), view
            offered[role] |= set(page.texts("main button[type=button]"))
    assert offered["read"] == {"Resolve an address"}
    assert offered["operate"] - offered["read"] - {"Flush", "Hold", "Cancel"} == {
        "Flush all",
        "Hold all",
        "Release all",
        "Release",
        "Repair",
        "Start a task",
    }


def test_tenants_and_the_search_for_domains(console, site):
    console.open("tenants")
    console.do("add-tenant", name="bakery", domains="bread.example, cake.example")
    console.do("limits-bakery", max_users="5")
    console.shows("0 of 5")
    console.do("suspend-bakery")
    console.shows("suspended")
    console.look("tenants")
    console.press("resume-bakery")
    console.lacks("suspended", "main table")
    console.open("domains?contains=cake")
    console.shows("cake.example")
    console.lacks("bread.example")
    console.open("domains/cake.example")
    console.do("set-hosted")
    assert admin(site, "GET", "/v1/domains/cake.example")["elsewhere"]

    for domain in "bread.example", "cake.example":
        admin(site, "DELETE", f"/v1/domains/{domain}")
    console.open("tenants")
    console.do("remove-bakery")
    console.shows("There are no tenants")
