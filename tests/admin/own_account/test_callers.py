"""Each route for links and for a user's own settings, as each role, tenant and user."""

import pytest

from support.console import basic, call

ROLES = ["read", "operate", "admin"]
NOBODY = None
# The least role of an administrator, whether the user may call it, and the body.
ROUTES = {
    "POST invitations": ("admin", False, {"address": "{address}"}),
    "DELETE users/{address}/invitation": ("admin", False, None),
    "GET domains/{domain}/two-step": ("read", False, None),
    "PUT domains/{domain}/two-step": ("admin", False, {"required": False}),
    "GET users/{address}/recovery-address": ("operate", True, None),
    "PUT users/{address}/recovery-address": (NOBODY, True, {"address": "private@example.net"}),
    "DELETE users/{address}/recovery-address": ("admin", True, None),
    "GET users/{address}/drop-list": ("read", True, None),
    "PUT users/{address}/drop-list/example.net": ("admin", True, None),
    "DELETE users/{address}/drop-list/example.net": ("admin", True, None),
    "GET users/{address}/allow-list": ("read", True, None),
    "PUT users/{address}/allow-list/example.net": ("admin", True, None),
    "DELETE users/{address}/allow-list/example.net": ("admin", True, None),
    "PUT domains/{domain}/drop-list/example.net": ("admin", False, None),
    "POST users/{address}/quarantine/{id}/release": ("admin", True, None),
    "GET users/{address}/scheduled": ("operate", True, None),
    "DELETE users/{address}/scheduled/{id}": ("admin", True, None),
    "GET users/{address}/throwaways": ("read", True, None),
    "POST users/{address}/throwaways": ("admin", True, {"note": "shop"}),
    "DELETE users/{address}/throwaways/none@example.org": ("admin", True, None),
}


@pytest.fixture(scope="module")
def cast(site):
    (tenant, domain), (other_tenant, other_domain) = site.tenant(), site.tenant()
    scopes = [{}, {"tenant": tenant}, {"domain": domain}, {"tenant": other_tenant}, {"domain": other_domain}]
    tokens = [(role, at < 3, site.token(role, **scope)) for role in ROLES for at, scope in enumerate(scopes)]
    return tokens, site.user(domain), [site.user(domain), site.user(other_domain)]


@pytest.mark.parametrize("route", ROUTES)
def test_only_its_callers_get_in(site, cast, route):
    tokens, user, others = cast
    least, is_the_users, body = ROUTES[route]
    names = {"address": user, "domain": user.partition("@")[2], "id": "01900000-0000-7000-8000-000000000000"}
    method, path = route.format(**names).split()
    body = body and {name: value.format(**names) if isinstance(value, str) else value for name, value in body.items()}

    def gets_in(listener, authorization):
        status, answer = call(site.port(listener), authorization, method, f"/v1/{path}", body)
        assert status < 300 or status in (401, 403, 404), answer
        return status < 300 or (status == 404 and answer["detail"] != "no such path")

    for role, covers_user, token in tokens:
        expected = covers_user and least is not NOBODY and ROLES.index(role) >= ROLES.index(least)
        assert gets_in("admin", f"Bearer {token['token']}") == expected, (role, covers_user)
        assert not gets_in("self_service", f"Bearer {token['token']}")
    assert gets_in("self_service", basic(user)) == is_the_users
    assert not any(gets_in("self_service", who) for who in (None, *map(basic, others)))
    assert not any(gets_in("admin", who) for who in (None, basic(user)))


@pytest.mark.parametrize("path", ["forgot-password", "link/open", "link/redeem"])
def test_the_routes_without_a_login_are_not_on_the_admin_listener(site, cast, path):
    for authorization in (None, *(f"Bearer {token['token']}" for _, _, token in cast[0])):
        status, answer = call(site.port("admin"), authorization, "POST", f"/v1/{path}", {})
        assert status == 403 and "only the self-service listener" in answer["detail"]
