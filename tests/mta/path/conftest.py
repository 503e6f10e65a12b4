"""`site` is one server for the whole folder, with rules, a milter, a script of the administrator and a relay."""

import pytest

from support.milter import Milter
from support.ruled import Ruled
from support.sending import QUICK_RETRIES, sending_to
from support.smtp_peer import Remote

BEFORE = 'require "fileinto"; if exists "X-Suspect" { fileinto "Archive"; stop; }'


@pytest.fixture(scope="package")
def shared_site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    (folder / "before.sieve").write_text(BEFORE)
    with Remote() as remote, Milter() as milter:
        settings = {"milter.servers": milter.address, "sieve.before": folder / "before.sieve", **QUICK_RETRIES}
        with Ruled(folder, sending_to(remote, **settings)) as server:
            server.remote, server.milter = remote, milter
            yield server.begin()


@pytest.fixture
def site(shared_site):
    shared_site.use("")
    shared_site.milter.reset()
    shared_site.remote.replies.clear()
    shared_site.remote.mails.clear()
    return shared_site
