"""`site` is one server for the whole folder, with a name server and a relay."""

import pytest

from support.name_server import NameServer, txt
from support.ruled import Ruled
from support.sending import QUICK_RETRIES, sending_to
from support.smtp_peer import Remote

RECORDS = {"victim.test": "v=spf1 -all", "honest.test": "v=spf1 ip4:127.0.0.1 -all"}
RULES = "- {name: junk, stage: data, if: {header: X-Junk}, then: junk}"


@pytest.fixture(scope="package")
def shared_site(tmp_path_factory):
    with NameServer([f"{name}. TXT {txt(text)}" for name, text in RECORDS.items()]) as names, Remote() as remote:
        settings = sending_to(remote, **QUICK_RETRIES, **names.settings())
        with Ruled(tmp_path_factory.mktemp("site"), settings, RULES) as server:
            server.remote = remote
            remote.extensions.append("DSN")
            yield server.begin()


@pytest.fixture
def site(shared_site):
    shared_site.remote.replies.clear()
    shared_site.remote.mails.clear()
    return shared_site
