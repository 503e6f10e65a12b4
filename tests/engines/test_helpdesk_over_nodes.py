"""What one node records or counts, another shows and enforces."""

import smtplib

import pytest

from support import control, totp
from support.logins import fresh_user, log_in
from support.nodes import nodes_over
from support.patience import until
from support.reports import attached, report
from support.sending import message, send_with

pytestmark = pytest.mark.full


def test_the_helpdesk_and_the_daily_limit_span_the_nodes(tmp_path, database):
    settings = {"outbound__enabled": "yes", "outbound__hold": "yes"}
    with database.keyspace() as keyspace, nodes_over(tmp_path, database, keyspace, **settings) as nodes:
        one, other = nodes.servers
        until(lambda: all(node.metric("feature_level_enabled") >= 4 for node in nodes.servers))
        user = fresh_user(one)
        one.add_user("postmaster@example.org")
        one.deliver(message("First"), user)
        other.deliver(message("Second"), user)
        one.deliver(attached(report("dmarc")), "postmaster@example.org")
        until(lambda: control.get(other.data, "/v1/overview")["last_day"]["received"] == 3)
        until(lambda: control.get(other.data, "/v1/domains/example.org/reports")["reports"] == 1)
        found = other.ctl_json("find-mail", "--recipient", user)["events"]
        assert [(event["subject"], event["text"]) for event in found] == [
            ("Second", "Filed in INBOX"),
            ("First", "Filed in INBOX"),
        ]

        one.ctl("user", "sending-limit", user, "3")
        with one.submission(user) as client:
            send_with(client, ["a@far.test", "b@far.test"], message(author=user), user)
        until(lambda: control.get(other.data, f"/v1/users/{user}/sending-limit")["sent_today"] == 2)
        with other.submission(user) as client, pytest.raises(smtplib.SMTPResponseException, match="451"):
            send_with(client, ["c@far.test", "d@far.test"], message(author=user), user)
        until(lambda: control.get(other.data, f"/v1/users/{user}/summary")["logins"])

        offer = one.ctl_json("totp", "offer", user)
        control.succeed(
            one.data, "PUT", f"/v1/users/{user}/totp", {"key": offer["key"], "code": totp.code(offer["secret"])}
        )
        assert log_in(other, user) == "wrong"
        assert other.ctl_json("user", "disable", user)["held_recipients"] == 2
        one.ctl("user", "remove", user)
