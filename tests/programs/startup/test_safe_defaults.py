"""The safe defaults, and the finding about an unchecked port 25."""

import resource
import smtplib

import pytest

MAIL = b"Subject: Offer\r\n\r\ntext\r\n"


def test_drop_lists_apply_unless_a_rule_tests_them(server, tmp_path):
    server.ctl("drop-list", "add", "spam.example", "alice@example.org")
    for rules in ("", "- {name: all, stage: rcpt, then: accept}"):
        with pytest.raises(smtplib.SMTPRecipientsRefused):
            server.deliver(MAIL, sender="offers@spam.example")
        server.deliver(MAIL, "bob@example.org", "offers@spam.example")
        (tmp_path / "rules").write_text(rules or "[]")
        server.settings["rules.file"] = tmp_path / "rules"
        assert "reloaded" in server.reload()
    with pytest.raises(smtplib.SMTPRecipientsRefused):
        server.deliver(MAIL, sender="offers@spam.example")
    (tmp_path / "rules").write_text("- {name: mine, stage: data, if: {drop_list: yes}, then: junk}")
    server.reload()
    server.deliver(MAIL, sender="offers@spam.example")
    assert server.folders("alice@example.org")["Junk"]["messages"] == 1


@pytest.mark.embedded("its network namespace has no way to a database")
def test_health_reports_a_public_port_25_without_checks(bare_server):
    server = bare_server
    server.settings = {"smtp.listen": "0.0.0.0:25", "user": "root", "smtp.mx_checks": "no"}
    server.start(prefix=["unshare", "--net", "--map-root-user", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"])
    assert "port 25 is public" in server.ctl("health", check=False).stdout
    with server.reloaded({"smtp.mx_checks": "yes"}):
        assert "port 25" not in server.ctl("health", check=False).stdout
        health = server.ctl_json("health")
        assert "no filter" in health["spam"] and not any("filter" in finding for finding in health["findings"])
    with server.reloaded({"smtp.gateways": "192.0.2.25"}):
        assert "spam" not in server.ctl_json("health")


def test_no_core_dump_can_be_written(server):
    assert resource.prlimit(server.process.pid, resource.RLIMIT_CORE) in [(0, 0), (1, 1)]
