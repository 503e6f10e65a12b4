"""`holding` stores all mail in the repository that its X-Hold field names."""

import pytest

from support.scanned import holding_server
from support.sending import sending_to
from support.smtp_peer import Remote


@pytest.fixture(scope="module")
def holding(tmp_path_factory):
    with Remote() as remote, holding_server(tmp_path_factory.mktemp("holding"), sending_to(remote)) as server:
        server.remote = remote
        yield server.begin()
