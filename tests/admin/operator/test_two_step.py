"""TOTP on the web pages, and what it means for mail programs."""

import base64
import concurrent.futures
import http.client
import json
import re

from support import totp
from support.console import basic
from support.logins import Client, log_in
from support.scram import Scram
from support.server import PASSWORD


def ask(port, authorization, code, method="GET", path="/v1/caller", body=None):
    """The status, the header Holdfast-Code and the body."""
    headers = {"Authorization": authorization, "Content-Type": "application/json", "Holdfast-Code": code}
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    connection.request(method, path, None if body is None else json.dumps(body), headers)
    with connection.getresponse() as response:
        answer = response.status, response.headers["Holdfast-Code"], json.loads(response.read() or "null")
    connection.close()
    return answer


def scram_login(site, user):
    scram = Scram(user, PASSWORD)
    with site.reloaded({"password.offer_scram": "yes"}), Client(site, "imap") as client:
        return client.authenticate("SCRAM-SHA-256", scram.step(), scram.step, scram.step)


def enrol(site, user):
    """The secret, the code that was used, and a pass."""
    port, path = site.port("self_service"), f"/v1/users/{user}/totp"
    offer = ask(port, basic(user), "", "POST", path)[2]
    assert (
        ask(port, basic(user), "", "PUT", path, {"key": offer["key"], "code": totp.code(offer["secret"], 5)})[0] == 422
    )
    code = totp.code(offer["secret"])
    status, given, _ = ask(port, basic(user), "", "PUT", path, {"key": offer["key"], "code": code})
    assert status == 204
    return offer["secret"], code, given


def test_the_reference_agrees_with_the_rfc():
    assert totp.code(base64.b32encode(b"12345678901234567890"), now=1111111109) == "081804"


def test_the_page_needs_a_code_and_mail_programs_an_app_password(site):
    user, other = site.users(2)
    port, session = site.port("self_service"), site.imap(user)
    secret, used, first_pass = enrol(site, user)
    assert session.readline().startswith(b"* BYE")
    assert ask(port, basic(user), "")[:2] == ask(port, basic(user), used)[:2] == (401, "required")
    assert ask(port, basic(user), "", "DELETE", f"/v1/users/{user}/totp")[0] == 401
    fresh = totp.code(secret, 1)
    assert ask(port, basic(user, "wrong"), fresh)[:2] == (401, None)
    status, second_pass, _ = ask(port, basic(user), fresh)
    assert status == 200 and ask(port, basic(user), fresh)[0] == 401
    assert ask(port, basic(user), first_pass)[0] == ask(port, basic(user), second_pass)[0] == 200
    assert ask(port, basic(user), "9" + second_pass)[0] == ask(port, basic(user), enrol(site, other)[2])[0] == 401

    assert log_in(site, user) == scram_login(site, user) == "wrong"
    assert ask(site.port("jmap"), basic(user), "", path="/jmap/session")[0] == 401
    made = ask(port, basic(user), second_pass, "POST", f"/v1/users/{user}/app-passwords", {"name": "phone"})[2]
    site.imap(user, made["password"]).logout()
    site.ctl("totp", "disable", user)
    assert scram_login(site, user) == "ok" and ask(port, basic(user), "")[0] == 200


def test_a_recovery_code_works_once(site):
    [user] = site.users(1)
    port = site.port("self_service")

    def status(code):
        return ask(port, basic(user), code)[0]

    assert "turn on two-step" in site.ctl("totp", "recovery-codes", user, check=False).stderr
    _, used, _ = enrol(site, user)
    replaced = re.findall(r"\w{4}(?:-\w{4}){3}", site.ctl("totp", "recovery-codes", user).stdout)
    codes = site.ctl_json("totp", "recovery-codes", user)["codes"]
    assert len({*replaced, *codes}) == 20 and status(replaced[0]) == 401
    assert ask(port, basic(user, "wrong"), codes[0])[0] == 401
    assert status(ask(port, basic(user), codes[0].lower().replace("-", " "))[1]) == 200
    assert status(codes[0]) == status(used) == 401
    assert site.ctl_json("totp", "show", user)["recovery_codes_left"] == 9
    assert [status(code) for code in [*codes[1:], codes[-1]]] == [200] * 9 + [401]
    codes = site.ctl_json("totp", "recovery-codes", user)["codes"]
    site.ctl("totp", "disable", user)
    assert site.ctl_json("totp", "show", user)["recovery_codes_left"] == 0
    enrol(site, user)
    assert [status(code) for code in codes[:6]] == [401] * 5 + [429]


def test_codes_cannot_be_guessed(site):
    [user] = site.users(1)
    port = site.port("self_service")
    secret, _, given = enrol(site, user)
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        statuses = pool.map(lambda step: ask(port, basic(user), totp.code(secret, step))[0], range(10, 22))
    assert sorted(statuses) == [401] * 5 + [429] * 7
    assert ask(port, basic(user), totp.code(secret, 1))[0] == 429
    assert ask(port, basic(user), given)[0] == 200


def test_only_a_listed_user_with_totp_enters_the_console(site):
    [user], boss, port = site.users(1), "boss@example.org", site.port("admin")
    site.add_user(boss)
    assert ask(port, basic(boss), "")[0] == 403
    assert ask(port, basic(user), enrol(site, user)[2])[0] == 401
    secret, _, given = enrol(site, boss)
    assert ask(port, basic(boss), "")[0] == 401

    # The password was enough to enrol, so the key counts only once an administrator has seen one of its codes.
    status, _, problem = ask(port, basic(boss), given)
    assert status == 403 and "not confirmed" in problem["detail"]
    path, fresh = f"/v1/users/{boss}/totp/confirm", {"code": totp.code(secret, 1)}
    assert ask(site.port("self_service"), basic(boss), given, "POST", path, fresh)[0] == 404
    assert "code is wrong" in site.ctl("totp", "confirm", boss, totp.code(secret, 9), check=False).stderr
    assert not site.ctl_json("totp", "show", boss)["confirmed"]
    site.ctl("totp", "confirm", boss, fresh["code"])

    status, given, caller = ask(port, basic(boss), fresh["code"])
    assert (status, caller["name"], caller["role"]) == (200, boss, "admin")
    assert ask(port, basic(boss), given, path="/v1/tokens")[0] == 200
    site.ctl("totp", "disable", boss)
    given = enrol(site, boss)[2]
    assert ask(port, basic(boss), given)[0] == 403
    site.ctl("user", "disable", boss)
    assert ask(port, basic(boss), given)[0] == 401
    site.api("DELETE", f"/v1/users/{boss}")
    site.add_user(boss)
    assert ask(port, basic(boss), given)[0] == 403


def test_a_domains_administrator_cannot_become_the_servers(site):
    [user], port = site.users(1), site.port("admin")
    token = site.api("POST", "/v1/tokens", {"name": "desk", "role": "admin", "domain": "example.org"})["token"]
    password = {"password": "another password"}

    def status(method, path, body=None):
        return ask(port, f"Bearer {token}", "", method, f"/v1/users{path}", body)[0]

    assert status("POST", "", {"address": "Chief@example.org"} | password) == 403
    assert status("POST", f"/{user}/rename", {"to": "chief@example.org"}) == 403
    site.add_user("chief@example.org")
    assert status("PUT", "/CHIEF@example.org/password", password) == status("DELETE", "/chief@example.org/totp") == 403
    assert status("PUT", "/chief+x@example.org/password", password) in (403, 404)
    assert (status("GET", "/chief@example.org"), status("PUT", f"/{user}/password", password)) == (200, 204)


def test_keys_from_before_the_upgrade_count_and_an_administrator_cannot_enrol_during_it(bare_server):
    listed, promoted = "ann@example.org", "bob@example.org"
    port, page = bare_server.port("admin"), bare_server.port("self_service")
    bare_server.settings |= {"tests.feature_level": 8, "admin.users": listed}
    bare_server.settings |= {"admin.listen": f"127.0.0.1:{port}", "admin.self_service_listen": f"127.0.0.1:{page}"}
    bare_server.start().add_domain("example.org")
    bare_server.add_user(listed)
    bare_server.add_user(promoted)

    path = f"/v1/users/{listed}/totp"
    offer = ask(page, basic(listed), "", "POST", path)[2]
    body = {"key": offer["key"], "code": totp.code(offer["secret"])}
    status, _, problem = ask(page, basic(listed), "", "PUT", path, body)
    assert status == 403 and "until all nodes are upgraded" in problem["detail"]

    given = enrol(bare_server, promoted)[2]
    del bare_server.settings["tests.feature_level"]
    bare_server.settings["admin.users"] = promoted
    bare_server.restart()
    assert ask(port, basic(promoted), given)[0] == 200
