"""A disk that turns read-only under a running server."""

import concurrent.futures

import pytest

from support.backups import ALICE, noise
from support.disks import ext4_disk
from support.server import Server

pytestmark = pytest.mark.embedded("it breaks the store's disk")


@pytest.mark.full
def test_the_server_ends_with_status_74(tmp_path):
    with ext4_disk(tmp_path / "data") as make_read_only, Server(tmp_path) as server:
        server.start().add_domain("example.org")
        server.add_user(ALICE)
        server.deliver(noise("before", 100))
        make_read_only()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            sent = [pool.submit(server.deliver, noise(f"n{number}", 100)) for number in range(8)]
        assert all(job.exception() for job in sent)
        assert server.process.wait(60) == 74, server.log_text()
        with pytest.raises(RuntimeError, match="ended with 74"):
            server.start()
