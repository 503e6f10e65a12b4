"""`site` is one server for the whole folder, with both web listeners and a relay."""

import pytest

from support.name_server import NameServer
from support.ruled import Ruled
from support.sending import QUICK_RETRIES, sending_to
from support.smtp_peer import Remote

RULES = """
- {name: no-lottery, stage: mail, if: {sender: "*@lottery.test"}, then: reject}
- {name: junk, stage: data, if: {header: X-Junk}, then: junk}
- {name: held, stage: data, if: {header: X-Hold}, then: {store: quarantine}}
- {name: no-virus, stage: data, if: {header: X-Virus}, then: reject}
"""


@pytest.fixture(scope="package")
def shared_site(tmp_path_factory):
    with NameServer() as names, Remote() as remote:
        settings = sending_to(remote, **QUICK_RETRIES, **names.settings())
        with Ruled(tmp_path_factory.mktemp("site"), settings, RULES) as server:
            server.settings |= {
                "admin.listen": f"127.0.0.1:{server.port('admin')}",
                "admin.self_service_listen": f"127.0.0.1:{server.port('self_service')}",
                "admin.self_service_listen_tls": f"127.0.0.1:{server.port('self_service_tls')}",
                "admin.users": "Boss@example.org, chief@example.org",
                "auth.failure_delay": "0",
                "dkim.key_for_new_domains": "no",
            }
            server.remote = remote
            yield server.begin()


@pytest.fixture
def site(shared_site):
    shared_site.remote.replies.clear()
    shared_site.remote.mails.clear()
    return shared_site
