"""Unpacks the stores that freeze.py has written with the writers of a release."""

import json
import pathlib
import tarfile
import time

from support.engine_limits import require_embedded
from support.growing import refusal

STORES = pathlib.Path(__file__).parent / "stores"
# This is later than every heartbeat in a store, and earlier than every expiry.
AGE_S = 3600


def unpack(server, name):
    """Fills the server's folder and sets its clock back. Returns what the writer has recorded."""
    with tarfile.open(STORES / f"{name}.tar.xz") as archive:
        archive.extractall(server.folder, filter="tar")
    recorded = json.loads((server.folder / "recorded.json").read_text())
    set_clock_back(server.use_clock(), recorded)
    return recorded


def set_clock_back(clock, recorded):
    clock.set_error(recorded["written_at"] + AGE_S - int(time.time()))


def thaw(server, name, bucket=None):
    """Gives an embedded store to a server that has not started, and the store's objects to the bucket."""
    require_embedded("the frozen store is RocksDB's")
    recorded = unpack(server, name)
    for key, (body, fields) in recorded.get("objects", {}).items():
        bucket.objects[key] = body.encode("latin-1"), fields
    return recorded


def upgrade_stopped_cluster(server):
    """The store is older than feature level 8, and the node that wrote it is still registered."""
    assert "--nodes-stopped" in refusal(server)
    server.ctl("--config", server.config, "schema", "create", "--nodes-stopped", seconds=300)
