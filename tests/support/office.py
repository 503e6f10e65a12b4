"""A server with both web pages, a quarantine rule and a relay, for the tests of what the pages do."""

import pytest

from support.page import TOKEN
from support.patience import until
from support.ruled import Ruled
from support.sending import message, send_with, sending_to
from support.smtp_peer import Remote

RULES = "- {name: programs, stage: data, if: {header: X-Hold}, then: {store: review}}"


@pytest.fixture(scope="module")
def relay():
    """It defers all mail, unless a test changes its replies."""
    with Remote() as remote:
        remote.replies["*"] = "450 4.2.0 Later"
        yield remote


@pytest.fixture(scope="module")
def office(tmp_path_factory, relay):
    folder = tmp_path_factory.mktemp("office")
    (folder / "token").write_text(TOKEN)
    with Ruled(folder, sending_to(relay), RULES) as server:
        server.settings |= {
            "admin.listen": f"127.0.0.1:{server.port('admin')}",
            "admin.self_service_listen": f"127.0.0.1:{server.port('self_service')}",
            "admin.token_file": folder / "token",
            "auth.failure_delay": "0",
        }
        yield server.begin()


def queue_mail(server, sender, subject="Hello", to="x@example.net", body="text\r\n"):
    """Returns its id, after its first attempt."""
    with server.submission(sender) as client:
        name = send_with(client, to, message(subject, sender, body), sender)
    until(lambda: server.api("GET", f"/v1/queue/mails/{name}")["recipients"][0]["attempts"])
    return name


def subjects(server, user, folder="INBOX"):
    """As IMAP shows them."""
    with server.imap(user) as client:
        if client.select(folder)[1] == [b"0"]:
            return []
        fetched = client.fetch("1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])")[1]
    return sorted(item[1].decode().strip().removeprefix("Subject: ") for item in fetched if isinstance(item, tuple))
