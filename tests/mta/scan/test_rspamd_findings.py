"""Health reports an rspamd that responds, but lacks its classifier or its blocklists."""

import pytest

from support.name_server import NameServer
from support.patience import until
from support.rspamd import PASSWORD, Rspamd
from support.scanned import Scanned, mail

# The label is too long for a query, so the lookup fails without leaving this host.
UNRESOLVABLE = "r" * 64 + ".invalid"
# rspamd's own module, with two symbols of its packaged lists and one of the operator's.
BLOCKLISTS = """
modules { path = "/usr/share/rspamd/plugins/rbl.lua"; }
rbl { rbls { DBL {
  rbl = "list.example.org"; checks = ["urls"]; ignore_defaults = true; exclude_local = false; disable_monitoring = true;
  returncodes { OWN_BLOCKED = "127.0.1.2"; DBL_BLOCKED_OPENRESOLVER = "127.255.255.254"; URIBL_BLOCKED = "127.0.0.1"; }
} } }
group "lists" { symbols { OWN_BLOCKED { weight = 1; } } }
"""
REFUSAL = "a blocklist refuses rspamd's DNS resolver"


def move_to_junk(server, user, body):
    server.send(user, mail(body=body + "\r\n"))
    with server.imap(user) as client:
        client.select("INBOX")
        assert client.uid("MOVE", "*", "Junk")[0] == "OK"


def test_lessons_wait_for_an_rspamd_that_started_without_redis(tmp_path):
    rspamd = Rspamd(redis_host=UNRESOLVABLE)
    (tmp_path / "password").write_text(PASSWORD)
    settings = {"rspamd.learn_url": rspamd.learn_url, "rspamd.password_file": tmp_path / "password"}
    with Scanned(tmp_path, settings | {"consumer.retry_most": "1 s", "consumer.tries": "4"}) as server:
        user = server.begin().user()
        with rspamd:
            # rspamd declines the first, which must not block the second although Redis is still empty.
            move_to_junk(server, user, "Short")
            move_to_junk(server, user, " ".join(f"word{number}" for number in range(40)))
            until(lambda: "rspamd lists no statfiles" in server.findings())
            until(lambda: rspamd.log.read_text().count("loaded message") > 5)
            assert "mail-learned" not in server.log_text()

        rspamd.redis_host = "127.0.0.1"
        with rspamd:
            until(lambda: server.log_text().count("mail-learned") == 2)
            assert rspamd.learned() == 1
            assert "rspamd" not in server.findings()


@pytest.fixture(scope="module")
def blocklists():
    records = ["listed.net.list.example.org. A 127.0.1.2", "public.net.list.example.org. A 127.255.255.254"]
    records += ["busy.net.list.example.org. A 127.0.0.1"]
    with NameServer(records) as names, Rspamd(dns_port=names.port, more_configuration=BLOCKLISTS) as rspamd:
        yield names.settings() | {"rspamd.url": rspamd.url}


def findings_after_link(server, domain):
    user = server.user()
    assert server.send(user, mail(body=f"See http://{domain}/\r\n")).startswith("250")
    return server.findings()


def test_a_refused_resolver_is_reported_for_a_day(tmp_path, blocklists):
    with Scanned(tmp_path, blocklists) as server:
        server.use_clock()
        assert REFUSAL not in findings_after_link(server.begin(), "listed.net")
        assert "DBL_BLOCKED_OPENRESOLVER" in findings_after_link(server, "public.net")
        assert "URIBL_BLOCKED" in findings_after_link(server, "busy.net")
        assert REFUSAL in findings_after_link(server, "other.net")
        server.skip_time(86401)
        assert REFUSAL not in server.findings()


def test_the_operator_can_accept_a_refused_resolver(tmp_path, blocklists):
    with Scanned(tmp_path, blocklists | {"rspamd.report_blocked_resolver": "no"}) as server:
        assert REFUSAL not in findings_after_link(server.begin(), "public.net")
