"""Routes that are open to a tenant, with one argument that reaches beyond it."""

import base64

from support import control
from support.console import call


def test_one_argument_is_enough_for_a_refusal(provider, shop, firm):
    provider.ctl("tenant", "limit", shop.name, "--message-cap", "100")
    sheet = {"file": base64.b64encode(f"address,password\n{shop.at('new')},a long password\n".encode()).decode()}
    # The request, and the part of its body that is within the tenant's rights and beyond them.
    for method, path, body, name, within, beyond in (
        ("POST", "queue/delete", {}, "submitted_by", shop.name, firm.name),
        ("POST", f"user-sheet?domain={shop.domain}", sheet, "create_domains", False, True),
        ("PUT", f"users/{shop.boss}/quota", {"bytes": 1000}, "count", 100, 101),
    ):
        assert shop.ask(method, f"/v1/{path}", body | {name: beyond})[0] == 403, path
        shop.do(method, f"/v1/{path}", body | {name: within})
    assert [shop.ask("GET", f"/v1/queue/mails?submitted_by={one.name}")[0] for one in (shop, firm)] == [200, 403]


def test_a_leavers_mail_goes_to_no_other_tenant(provider, shop, firm):
    body = {"new_mail": "refuse", "colleague": firm.boss}
    status, text = control.request(provider.data, "POST", f"/v1/users/{shop.clerk}/leave", body)
    assert status == 422 and "of the same domain" in text


def test_a_domain_named_all_is_not_the_whole_server(provider):
    provider.add_domain("all")
    token = provider.ctl_json("token", "create", "all", "admin", "0", "all")["token"]
    assert call(provider.port("admin"), f"Bearer {token}", "GET", "/v1/retention/all")[0] == 403
