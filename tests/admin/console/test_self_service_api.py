"""What a user can and cannot do on the self-service listener."""

import re
import time
import uuid

from support.console import admin, basic, call
from support.page import TOKEN
from support.server import PASSWORD
from support.vault import expunge

WITHOUT_LOGIN = {"POST /v1/forgot-password", "POST /v1/link/open", "POST /v1/link/redeem"}
OFFERED = {
    *WITHOUT_LOGIN,
    "GET /v1/caller",
    *(f"{method} /v1/users/{{address}}/recovery-address" for method in ("GET", "PUT", "DELETE")),
    "PUT /v1/users/{address}/password",
    "GET /v1/users/{address}",
    "GET /v1/users/{address}/quarantine",
    "POST /v1/users/{address}/quarantine/{mail}/release",
    *(f"GET /v1/users/{{address}}/{name}" for name in ("drop-list", "allow-list", "scheduled", "throwaways")),
    *(f"{method} /v1/users/{{address}}/drop-list/{{sender}}" for method in ("PUT", "DELETE")),
    *(f"{method} /v1/users/{{address}}/allow-list/{{sender}}" for method in ("PUT", "DELETE")),
    "DELETE /v1/users/{address}/scheduled/{mail}",
    "POST /v1/users/{address}/throwaways",
    "DELETE /v1/users/{address}/throwaways/{throwaway}",
    "GET /v1/users/{address}/summary",
    *(f"{method} /v1/users/{{address}}/totp" for method in ("GET", "POST", "PUT", "DELETE")),
    "POST /v1/users/{address}/totp/recovery-codes",
    "POST /v1/users/{address}/phones",
    "GET /v1/users/{address}/app-passwords",
    "POST /v1/users/{address}/app-passwords",
    "DELETE /v1/users/{address}/app-passwords/{app_password}",
    "GET /v1/users/{address}/vacation",
    "PUT /v1/users/{address}/vacation",
    "GET /v1/users/{address}/forward",
    "PUT /v1/users/{address}/forward",
    "DELETE /v1/users/{address}/forward",
    "GET /v1/users/{account}/journal",
    "GET /v1/users/{address}/undo",
    "POST /v1/users/{address}/undo",
    "GET /v1/users/{address}/undo/{task}",
    "GET /v1/users/{account}/vault",
    "POST /v1/users/{account}/vault/{message}/restore",
}


def ask(site, authorization, *request):
    return call(site.port("self_service"), authorization, *request)


def every_route(site):
    paths = admin(site, "GET", "/openapi.json")["paths"]
    routes = {f"{method.upper()} {path}" for path, methods in paths.items() for method in methods}
    assert len(routes) > 100 and routes > OFFERED
    return sorted(routes - {"GET /health"})


def request_for(route, account):
    method, path = route.split()
    path = re.sub(r"\{(address|account)\}", account, path).replace("{domain}", "example.org")
    return method, re.sub(r"\{\w+\}", str(uuid.uuid4()), path), None if method in ("GET", "DELETE") else {}


def test_a_user_reaches_only_the_listed_routes(site, user):
    answers = {route: ask(site, basic(user), *request_for(route, user)) for route in every_route(site)}
    assert {
        route for route, (_, answer) in answers.items() if answer == b"" or answer.get("detail") != "no such path"
    } == OFFERED
    assert not {answers[route][0] for route in OFFERED} & {401, 403}
    assert set(answers["GET /v1/caller"][1]["routes"]) == OFFERED


def test_the_console_and_the_routes_of_james_are_not_served(site, user):
    for path in ("/index.html", "/app.js", "/users.js", "/healthcheck", "/users", "/domains", f"/vacation/{user}"):
        for authorization in (None, basic(user), f"Bearer {TOKEN}"):
            assert ask(site, authorization, "GET", path)[0] == 404, path
    assert b"self_service.js" in ask(site, None, "GET", "/")[1]


def test_a_user_reaches_no_other_account(site, user, new_user):
    other = new_user()
    ids = [admin(site, "GET", f"/v1/users/{one}")["account"] for one in (user, other)]
    for account in (other, "nobody@example.org", *ids):
        for route in OFFERED - WITHOUT_LOGIN - {"GET /v1/caller"}:
            assert ask(site, basic(user), *request_for(route, account))[0] == 403, (route, account)


def test_the_admin_listener_accepts_no_user(site, user):
    statuses = {
        route: call(site.port("admin"), basic(user), *request_for(route, user))[0] for route in every_route(site)
    }
    open_routes = {"GET /ready", "GET /openapi.json", "GET /v1/sign-in"}
    assert {route for route, status in statuses.items() if status != 401} == open_routes | WITHOUT_LOGIN
    assert {statuses[route] for route in WITHOUT_LOGIN} == {403}


def test_only_the_password_logs_in(site, user, new_user):
    url = f"/v1/users/{user}"
    app_password = admin(site, "POST", f"{url}/app-passwords", {"name": "phone"})["password"]
    token = admin(site, "POST", f"{url}/tokens", {"name": "phone"})["token"]
    delegate = new_user()
    admin(site, "PUT", f"{url}/delegates/{delegate}")
    site.imap(user, app_password).logout()
    site.imap(f'"{user}*{delegate}"').logout()
    refused = [
        basic(user, app_password),
        basic(user, token),
        f"Bearer {token}",
        basic(f"{user}*{delegate}"),
        f"Bearer {TOKEN}",
    ]
    malformed = [
        None,
        "Basic",
        "Basic !",
        "Basic Og==",
        basic(user, ""),
        basic(user, PASSWORD + "\0"),
        basic(user, "x" * 3000),
    ]
    for authorization in refused + malformed:
        assert ask(site, authorization, "PUT", f"{url}/password", {"password": "taken over"})[0] == 401, authorization
        assert ask(site, authorization, "POST", f"{url}/app-passwords", {"name": "more"})[0] == 401, authorization
    assert ask(site, basic(user.upper()), "GET", "/v1/caller")[1]["name"] == user
    admin(site, "PUT", f"{url}/enabled", {"enabled": False})
    assert ask(site, basic(user), "GET", "/v1/caller")[0] == 401


def test_the_fields_of_administrators_are_refused(site, user, new_user):
    other = new_user()
    site.deliver("Subject: gone\r\n\r\nx\r\n", to=user)
    with site.imap(user) as client:
        expunge(client)
    [message] = ask(site, basic(user), "GET", f"/v1/users/{user}/vault")[1]["messages"]
    restore = f"/v1/users/{user}/vault/{message['id']}/restore"
    assert ask(site, basic(user), "POST", restore, {"mailbox": "INBOX", "to": other})[0] == 403
    assert ask(site, basic(other), "POST", restore.replace(user, other), {"mailbox": "INBOX"})[0] == 404
    assert admin(site, "GET", f"/v1/users/{other}")["used"]["count"] == 0
    assert ask(site, basic(user), "PUT", f"/v1/users/{user}/password", {"password_hash": "{PLAIN}x"})[0] == 403


def test_a_new_password_ends_the_old_one_and_is_logged(site, user):
    assert ask(site, basic(user), "PUT", f"/v1/users/{user}/password", {"password": "né:w secret"})[0] == 204
    assert ask(site, basic(user), "GET", "/v1/caller")[0] == 401
    assert ask(site, basic(user, "né:w secret"), "GET", "/v1/caller")[0] == 200
    [line] = [line for line in site.log_text().splitlines() if f"/v1/users/{user}/password" in line]
    assert "admin-change" in line and f"by={user}" in line.replace('"', "")
    assert "w secret" not in site.log_text()


def test_wrong_passwords_are_logged_and_delayed(bare_server):
    server = bare_server
    server.settings = {
        "admin.self_service_listen": f"127.0.0.1:{server.port('self_service')}",
        "auth.failure_delay": "100 ms",
    }
    server.start()
    for least in (0.1, 0.2, 0.4):
        begun = time.monotonic()
        assert ask(server, basic("nobody@example.org"), "GET", "/v1/caller")[0] == 401
        assert time.monotonic() - begun >= least
    assert len(re.findall(r"login-failed.*self-service", server.log_text())) == 3


def test_a_token_learns_exactly_the_routes_of_its_role(site, domain):
    def routes(**fields):
        token = admin(site, "POST", "/v1/tokens", {"name": "test", **fields})["token"]
        return set(call(site.port("admin"), f"Bearer {token}", "GET", "/v1/caller")[1]["routes"])

    read, operate, whole = (routes(role=role) for role in ("read", "operate", "admin"))
    only_for_users = {*WITHOUT_LOGIN, "PUT /v1/users/{address}/recovery-address"}
    assert read < operate < whole == {*every_route(site), "GET /health"} - only_for_users
    assert all(route.startswith("GET ") for route in read)
    own = routes(role="admin", domain=domain)
    assert "POST /v1/users" in own and not own & {"GET /v1/overview", "POST /v1/domains", "POST /v1/tokens"}
