"""A change to a user on one node applies at once to logins that another node has cached."""

from support import control
from support.logins import fresh_user, log_in
from support.nodes import nodes_over


def test_a_cached_login_ends_on_every_node(tmp_path, database):
    changes = [
        ("PUT", "/password", {"password": "another one"}),
        ("PUT", "/enabled", {"enabled": False}),
        ("POST", "/rename", {"to": "renamed@example.org"}),
        ("DELETE", "", None),
    ]
    quick = {"auth__failure_delay": "1 ms", "auth__failure_delay_max": "1 ms"}
    quick["accounts__former_address_logs_in"] = "no"  # so that a rename ends the login
    with database.keyspace() as keyspace, nodes_over(tmp_path, database, keyspace, **quick) as nodes:
        one, other = nodes.servers
        for hits, (method, path, body) in enumerate(changes, 1):
            user = fresh_user(one)
            assert [log_in(other, user) for _ in range(2)] == ["ok", "ok"]
            assert other.metric("login_cache_hits_total") == hits
            control.succeed(one.data, method, f"/v1/users/{user}{path}", body)
            assert log_in(other, user) == "wrong"

        made = one.ctl_json("app-password", "create", "alice@example.org", "phone")
        assert log_in(other, "alice@example.org", made["password"]) == "ok"
        one.ctl("app-password", "revoke", "alice@example.org", made["id"])
        assert log_in(other, "alice@example.org", made["password"]) == "wrong"
