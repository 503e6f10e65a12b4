"""Two installations on one bucket and prefix never delete each other's mail."""

import contextlib

import pytest

from engines.test_s3 import refusal_to_start
from support.engines import S3
from support.findings import QUICK_PROBES, findings, old_blob_id, run_task, wait_for_finding, wait_until_healthy
from support.nodes import PATIENT_CASSANDRA, Nodes
from support.patience import until
from support.server import Server


@pytest.fixture
def prefix(s3, tmp_path):
    return f"{tmp_path.name}/"


@pytest.fixture
def install(tmp_path, prefix):
    """Makes a server with rows of its own on the test's prefix."""
    with contextlib.ExitStack() as servers:

        def make(name):
            folder = tmp_path / name
            folder.mkdir()
            return servers.enter_context(Server(folder, {**S3.settings(folder, prefix), **QUICK_PROBES}))

        yield make


def with_mail(s3, server):
    server.start()
    until(lambda: markers(s3, server.settings["s3.prefix"]))
    server.add_domain("example.org")
    server.add_user("alice@example.org")
    server.deliver("Subject: one\r\n\r\ntext\r\n")
    return server


def markers(s3, prefix):
    return s3.keys(prefix + "installation/")


def as_before_markers(s3, prefix, server):
    server.stop()
    for key in markers(s3, prefix):
        s3.remove(key)


def given_orphan(s3, prefix):
    blob = old_blob_id()
    key = f"{prefix}{blob.hex[30:]}/{blob}"
    s3.put(key, b"mail")
    return key


@pytest.mark.parametrize("is_marked", [True, False])
def test_a_second_installation_does_not_start(s3, prefix, install, is_marked):
    first = with_mail(s3, install("first"))
    if not is_marked:
        as_before_markers(s3, prefix, first)
    before = s3.keys(prefix)
    assert "belong to another installation" in refusal_to_start(install("second"))
    assert s3.keys(prefix) == before


def test_an_unmarked_store_is_adopted_and_its_orphans_are_collected(s3, prefix, install):
    server = with_mail(s3, install("first"))
    marked = markers(s3, prefix)
    as_before_markers(s3, prefix, server)
    server.start()
    until(lambda: markers(s3, prefix) == marked)
    given_orphan(s3, prefix)
    assert server.ctl_json("blobs", "tidy")["left"] == 1
    wait_until_healthy(server)


def test_an_adopted_store_with_unknown_objects_is_not_collected(s3, prefix, install):
    server = with_mail(s3, install("first"))
    as_before_markers(s3, prefix, server)
    given_orphan(s3, prefix)
    server.start()
    wait_for_finding(server, "may hold another installation's mail")
    assert server.ctl_json("blobs", "tidy", check=False)["left"] == 0
    assert run_task(server, "tidy-force")["counts"]["left"] == 1
    wait_until_healthy(server)


def test_another_marker_stops_all_collection(s3, prefix, install):
    server = with_mail(s3, install("first"))
    other = f"{prefix}installation/{old_blob_id()}"
    s3.put(other, b"")
    given_orphan(s3, prefix)
    server.restart()
    wait_for_finding(server, other)
    assert server.ctl_json("blobs", "tidy", check=False)["left"] == 0
    assert run_task(server, "tidy-force")["counts"]["left"] == 0
    s3.remove(other)
    wait_until_healthy(server)
    assert server.ctl_json("blobs", "tidy")["left"] == 1


def test_an_installation_that_starts_during_an_outage_is_checked_later(s3, prefix, install):
    with_mail(s3, install("first")).stop()
    given_orphan(s3, prefix)
    s3.kill()
    second = install("second").start()
    wait_for_finding(second, "object store is unavailable")
    s3.start()
    wait_for_finding(second, "belong to another installation")
    assert second.ctl_json("blobs", "tidy", check=False)["left"] == 0
    assert len(markers(s3, prefix)) == 1


def test_nodes_that_start_together_write_one_marker(cassandra_3, keyspace, s3, prefix, tmp_path):
    with Nodes(tmp_path, cassandra_3, keyspace) as nodes:
        servers = [nodes.new(**S3.settings(tmp_path, prefix), **PATIENT_CASSANDRA).start(wait=False) for _ in range(3)]
        for server in servers:
            server.wait_until_ready(60)
        until(lambda: markers(s3, prefix))
        assert len(markers(s3, prefix)) == 1
        assert not [finding for server in servers for finding in findings(server) if "installation" in finding]


def test_a_copied_bucket_is_adopted_and_an_empty_one_is_not(s3, prefix, install):
    server = with_mail(s3, install("first"))
    server.settle().stop()
    server.settings["s3.prefix"] = f"copy-{prefix}"
    assert "s3.prefix" in refusal_to_start(server)
    for key in set(s3.keys(prefix)) - set(markers(s3, prefix)):
        s3.put(f"copy-{key}", s3.get(key))
    assert server.start().ctl_json("store", "status")["content"] == [f"bucket holdfast/copy-{prefix}"]

    server.stop()
    for key in s3.keys(f"copy-{prefix}"):  # as at another endpoint
        s3.remove(key)
    assert "is not in bucket" in refusal_to_start(server)
    server.ctl("--config", server.config, "store", "accept-loss")
    server.start()
