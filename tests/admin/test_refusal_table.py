"""Requests with exactly one flaw. Each row names the reason, because a later check might refuse them too."""

import pytest

from support import control

ROWS = [
    ("must not contain +detail", "POST", "users", {"address": "free+tag@example.org", "password": "long enough"}),
    ("no such pattern", "DELETE", "domains/example.org/patterns?pattern=absent", None),
]


@pytest.mark.parametrize(("reason", "method", "path", "body"), ROWS, ids=[row[0] for row in ROWS])
def test_it_is_refused_for_its_reason(shared_server, reason, method, path, body):
    status, text = control.request(shared_server.data, method, f"/v1/{path}", body)
    assert status // 100 == 4 and reason in text


def test_a_folder_cannot_move_below_itself(shared_server):
    with shared_server.imap() as client:
        client.create("Work")
        assert "below itself" in str(client.rename("Work", "Work/Old"))
        assert client.rename("Work", "Workshop/Old")[0] == "OK"
