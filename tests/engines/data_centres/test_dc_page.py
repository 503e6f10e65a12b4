"""The card about the data centres on the administrator's page."""

import pytest

from support.page import TOKEN, browser, sign_in, text_of, until  # noqa: F401
from support.probes import send

pytestmark = [pytest.mark.full, pytest.mark.timeout(900)]


def test_the_page_shows_a_cut_and_the_mail_in_one_data_centre(browser, centres, tmp_path):  # noqa: F811
    token = tmp_path / "token"
    token.write_text(TOKEN)
    server = centres.one
    server.settings |= {"admin.listen": f"127.0.0.1:{server.port('admin')}", "admin.token_file": token}
    server.restart()
    users = [centres.add_user(home) for home in ("dc1", "dc2")]
    sign_in(browser, server)
    browser.execute_script("location.hash = '#storage'")

    def shows(*texts):
        until(browser, lambda: all(text in text_of(browser, ".cards") for text in texts), 120)

    shows("0 messages in one only", "dc1 (this one): in, 1 node", "dc2: in, 1 node")
    centres.cut()
    for user in users:
        send(server, user, "during the cut")
    shows("2 messages in one only", "dc2: in, does not answer", "Users and domains cannot be changed now.")
    centres.heal()
    shows("0 messages in one only", "Replication lag: 0 s.")
