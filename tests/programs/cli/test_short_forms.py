"""Commands take the short forms that people type."""

import json
import time

from support.patience import until
from support.sending import incoming

ALICE = "alice@example.org"


def test_one_limit_of_a_quota_leaves_the_other(server):
    def quota(*words):
        server.ctl("user", "quota", ALICE, *words)
        return server.ctl_json("user", "show", ALICE)["quota"]

    assert quota("1M", "50") == {"bytes": 1 << 20, "count": 50}
    assert quota("2M") == {"bytes": 2 << 20, "count": 50}
    assert quota("--messages", "70") == {"bytes": 2 << 20, "count": 70}
    assert server.ctl("user", "quota", ALICE, check=False).returncode == 64


def test_today_and_yesterday_are_local_days(server, monkeypatch):
    def found(*words):
        return "Dated" in json.dumps(server.ctl_json("find-mail", *words))

    # It is about noon in this zone, so the day does not change during the test.
    monkeypatch.setenv("TZ", f"NOON{time.gmtime().tm_hour - 12:+}")
    server.deliver(incoming("Dated"))
    until(lambda: found("--since", "today"))
    assert found("--since", " Yesterday ", "--until", "tomorrow") and not found("--since", "tomorrow")
    assert not found("--until", "today") and not found("--since", "yesterday", "--until", "today")
