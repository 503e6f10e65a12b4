"""A bucket without markers is searched beyond the first page of its objects."""

import uuid

import pytest

from support.backups import ALICE, with_users
from support.bucket import Bucket
from support.findings import QUICK_PROBES, wait_for_finding
from support.large_mail import Imap
from support.patience import until

PAGE = 256
UNVERIFIED = "content/installation/unverified"


@pytest.fixture
def bucket(tmp_path):
    with Bucket(tmp_path) as bucket:
        yield bucket


@pytest.fixture
def owner(tmp_path, bucket):
    settings = bucket.settings | QUICK_PROBES | {"content.inline_max": 0, "search.index": "none"}
    with with_users(tmp_path / "owner", settings) as server:
        yield server


def fill_and_unmark(server, bucket, count):
    """Leaves the server stopped, and returns the keys of its mail in the order of a listing."""
    with Imap(server.port("imap"), ALICE) as client:
        client.append([b"Subject: %d\r\n\r\n" % number for number in range(count)])
    server.stop()
    bucket.objects = {key: bucket.objects[key] for key in sorted(bucket.content())}
    assert len(bucket.objects) == count
    return list(bucket.objects)


def add_unknown_object(bucket, key, distance):
    """Adds an object that is listed just before or after `key`, and returns its key."""
    folder, name = key.rsplit("/", 1)
    # The last byte of an id is its folder.
    unknown = f"{folder}/{uuid.UUID(int=uuid.UUID(name).int + distance * 256)}"
    bucket.objects[unknown] = b"mail", {}
    return unknown


def test_a_bucket_is_adopted_for_an_object_on_the_second_page(owner, bucket):
    [key] = fill_and_unmark(owner, bucket, 1)
    for distance in range(-PAGE, 0):
        add_unknown_object(bucket, key, distance)
    assert "content-store-adopted" in owner.start().log_text()


def test_an_unknown_object_on_the_second_page_keeps_a_bucket_unverified(owner, bucket):
    keys = fill_and_unmark(owner, bucket, PAGE + 1)
    unknown = add_unknown_object(bucket, keys[PAGE - 1], 1)
    wait_for_finding(owner.start(), f"no row refers to object {unknown.split('/')[-1]}")
    assert UNVERIFIED in bucket.objects

    del bucket.objects[unknown]
    until(lambda: UNVERIFIED not in bucket.objects)
