"""Each route of the search and of a domain's diagnosis and rotation, as each role, tenant and user."""

import types

import pytest

from support import control
from support.console import basic, call
from support.provider import Customer, count
from support.sending import message
from support.tasks import end_of

DOMAIN, SECOND = "ranks.away.test", "second.away.test"
ROOT, CHIEF, CLERK = (f"{name}@{DOMAIN}" for name in ("root", "chief", "clerk"))
SEARCHES = "/v1/mail-searches"
TOKENS = {
    "operator": ["admin"],
    "tenant": ["admin", "--tenant", "ranks"],
    "domain": ["admin", "0", DOMAIN],
    "second domain": ["admin", "0", SECOND],
    "operate": ["operate"],
    "tenant's operate": ["operate", "--tenant", "ranks"],
    "read": ["read"],
}
# The callers who may use the search of each maker.
RANKS = {"operator": {"operator"}, "tenant": {"operator", "tenant"}, "domain": {"operator", "tenant", "domain"}}


@pytest.fixture(scope="module")
def site(provider):
    """ROOT administers the server, and CHIEF the tenant."""
    provider.ctl("tenant", "add", "ranks", DOMAIN, SECOND)
    for domain in DOMAIN, SECOND:
        provider.ctl("domain", "hosted", domain, "here")
    provider.ctl("dkim", "generate", DOMAIN, "--algorithm", "ed25519")
    for user in ROOT, CHIEF, CLERK:
        provider.add_user(user)
        provider.deliver(message("Secret", "ann@example.net"), to=user)
    control.succeed(provider.data, "PUT", f"/v1/tenants/ranks/administrators/{CHIEF}")

    tokens = {name: provider.ctl_json("token", "create", name, *rest)["token"] for name, rest in TOKENS.items()}
    tokens["other tenant"] = Customer(provider, "firm").join().token
    callers = {name: ("admin", f"Bearer {token}") for name, token in tokens.items()}
    callers |= {"nobody": ("admin", None), "user": ("self_service", basic(CLERK))}

    def ask(caller, *request):
        listener, authorization = callers[caller]
        return call(provider.port(listener), authorization, *request)

    def run(caller, path, body=None):
        status, started = ask(caller, "POST", path, body)
        assert status == 201, started
        return f"{SEARCHES}/{started['search']}", end_of(provider, started["id"])

    def admitted(*request):
        statuses = {caller: ask(caller, *request)[0] for caller in callers}
        assert all(status < 300 or status in (401, 403, 404) for status in statuses.values()), statuses
        return {caller for caller, status in statuses.items() if status < 300}

    return types.SimpleNamespace(ask=ask, run=run, admitted=admitted)


def search_as(site, caller, term="subject:secret", scope=DOMAIN):
    return site.run(caller, SEARCHES, {"scope": scope, "terms": [term], "deleted": True})


def owners(site, caller, url):
    return {hit["address"] for hit in site.ask(caller, "GET", f"{url}/hits")[1]["hits"]}


def test_who_may_search_where(site):
    for scope, callers in {
        "all": RANKS["operator"],
        "tenant:ranks": RANKS["tenant"],
        DOMAIN: RANKS["domain"],
        "example.org": RANKS["operator"],
    }.items():
        assert site.admitted("POST", SEARCHES, {"scope": scope, "terms": ["subject:absent"]}) == callers, scope


def test_who_may_rotate_and_diagnose(site):
    assert site.admitted("POST", f"/v1/domains/{DOMAIN}/dkim-rotation") == RANKS["domain"]
    assert site.admitted("GET", f"/v1/domains/{DOMAIN}/diagnosis") == RANKS["domain"] | {"operate", "tenant's operate"}


@pytest.mark.parametrize("maker", RANKS)
def test_a_search_is_only_for_those_who_could_make_it(provider, site, maker):
    url, task = search_as(site, maker)
    [hit] = [hit["id"] for hit in site.ask(maker, "GET", f"{url}/hits")[1]["hits"] if hit["address"] == CLERK]
    paths = control.get(provider.data, "/openapi.json")["paths"]
    routes = [(method.upper(), path) for path in paths if "{search}" in path for method in paths[path]]
    assert len(routes) == 7
    for method, path in routes:
        filled = path.format(search=url.split("/")[-1], hit=hit, task=task["id"])
        assert site.admitted(method, filled) == RANKS[maker], path
        provider.settle()
    assert count(provider, CLERK) == 1

    listers = site.admitted("GET", SEARCHES)
    assert listers == RANKS["domain"] | {"second domain", "other tenant"}
    assert {one for one in listers if url.split("/")[-1] in str(site.ask(one, "GET", SEARCHES))} == RANKS[maker]
    assert site.admitted("GET", f"/v1/tasks/{task['id']}") == {"operator", "operate", "read"}


@pytest.mark.parametrize(
    ("caller", "users"), [("operator", {ROOT, CHIEF, CLERK}), ("tenant", {CHIEF, CLERK}), ("domain", {CLERK})]
)
def test_a_higher_administrator_is_not_searched(site, caller, users):
    url, task = search_as(site, caller)
    assert (owners(site, "operator", url), task["counts"]["withheld"]) == (users, 3 - len(users))
    assert site.ask(caller, "GET", url)[1]["complete"] == (caller == "operator")
    url, _ = search_as(site, caller, "subject:absent")
    assert site.run(caller, f"{url}/recall")[1]["counts"]["unsearched"] == 3 - len(users)


def test_a_hit_closes_when_its_user_is_promoted(provider, site):
    provider.add_user(riser := f"riser@{DOMAIN}")
    provider.deliver(message("Promotion", "ann@example.net"), to=riser)
    url, _ = search_as(site, "domain", "subject:promotion")
    [hit] = site.ask("domain", "GET", f"{url}/hits")[1]["hits"]
    control.succeed(provider.data, "PUT", f"/v1/tenants/ranks/administrators/{riser}")

    assert site.ask("domain", "GET", f"{url}/hits")[1] == {"hits": [], "next": None, "withheld": 1}
    assert site.admitted("GET", f"{url}/hits/{hit['id']}") == RANKS["tenant"]
    assert (site.run("domain", f"{url}/recall")[1]["counts"]["refused"], count(provider, riser)) == (1, 1)
    site.run("tenant", f"{url}/recall")
    assert (site.run("domain", f"{url}/put-back")[1]["counts"]["refused"], count(provider, riser)) == (1, 0)


def test_the_next_owner_of_a_domain_gets_no_earlier_search_or_removed_user(provider, shop, firm):
    for user in shop.boss, shop.clerk:
        provider.deliver(message("Before", "ann@example.net"), to=user)
    provider.ctl("user", "remove", shop.clerk)
    body = {"scope": shop.domain, "terms": ["subject:before"], "deleted": True}
    provider.settle()
    earlier = shop.do("POST", SEARCHES, body)
    assert end_of(provider, earlier["id"])["counts"]["hits"] == 2

    control.succeed(provider.data, "DELETE", f"/v1/tenants/{shop.name}/domains/{shop.domain}")
    provider.ctl("tenant", "add", firm.name, shop.domain, "--take-over")
    for customer in shop, firm:
        assert customer.ask("GET", f"{SEARCHES}/{earlier['search']}")[0] == 403
    later = firm.do("POST", SEARCHES, body)
    end_of(provider, later["id"])
    assert [hit["address"] for hit in firm.do("GET", f"{SEARCHES}/{later['search']}/hits")["hits"]] == [shop.boss]
