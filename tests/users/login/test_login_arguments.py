"""The forms of LOGIN that are outside the grammar, but that Dovecot accepts."""

import pytest

from support.logins import fresh_user
from support.raw import Raw


@pytest.mark.parametrize(
    ("password", "form"),
    [
        ("a%b*c\\d]", "{} a%b*c\\d]"),
        ("top$secret", '{} "top\\$secret"'),
        ("topsecret", '"{}""topsecret"'),
        ("topsecret", " {}  topsecret "),
    ],
)
def test_a_password_that_a_script_did_not_quote_properly(shared_server, password, form):
    user = fresh_user(shared_server)
    shared_server.ctl("user", "password", user, text=password + "\n")
    with Raw(shared_server.port("imap")) as client:
        client.send(f"a LOGIN {form.format(user)} more\r\nb LOGIN {form.format(user)}\r\n")
        assert [client.line()[:4] for _ in "ab"] == ["a BA", "b OK"]
