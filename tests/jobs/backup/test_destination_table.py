"""Each object that a run writes, at a destination that acknowledges it and then lacks it or has other bytes.

test_damaged_objects.py has the table for a restore."""

import json
import re

import pytest

from support import control
from support.backups import ALICE, BOB, back_up, noise, offline, refusal_of_run, start_run, verify, with_users
from support.bucket import Bucket, Request
from support.tasks import end_of

FAULTS = {
    "loses": lambda body: None,
    "cuts": lambda body: body[:-1],
    "changes": lambda body: body[:-1] + bytes([body[-1] ^ 1]),
}
# Each kind of object, and the faults that fail the run. It does not read its new packs or its copies back.
OBJECTS = {
    "plan": (r"runs/.*\.plan", FAULTS),
    "the first tables' segment": (r"runs/.*\.000\.0+", FAULTS),
    "the accounts' first segment": (r"runs/.*\.001\.0+", FAULTS),
    "the accounts' last segment": (r"runs/.*\.001\.0+1", FAULTS),
    "the last tables' segment": (r"runs/.*\.002\.0+", FAULTS),
    "pack": ("packs/.*", ["loses", "cuts"]),
    "manifest": ("manifests/.*", ["cuts", "changes"]),
    **{f"copy of {kind}": (rf"copies/{kind}\..*", []) for kind in ("runs", "packs", "manifests")},
}
# A segment ends after 32 packs.
MESSAGES_EACH = 17


def is_of(kind, key):
    return re.fullmatch(f"backup/{OBJECTS[kind][0]}", key)


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    folder = tmp_path_factory.mktemp("destination")
    with Bucket(folder) as bucket:
        settings = {f"backup.s3_{name[3:]}": value for name, value in bucket.settings.items() if name[:3] == "s3."}
        with with_users(folder / "server", settings | {"backup.interval": 0, "backup.pack_size": "4 KiB"}) as server:
            server.add_user("carol@example.org")
            for number in range(MESSAGES_EACH):
                for user in (ALICE, BOB, "carol@example.org"):
                    server.deliver(noise(f"{number} for {user}", 9000), to=user)
            yield server, bucket


@pytest.fixture
def site(running):
    server, bucket = running
    server.settle()
    bucket.objects.clear()
    bucket.heal()
    return running


def test_every_object_has_a_row(site):
    server, bucket = site
    back_up(server, take_over=True)
    assert [key for key in bucket.objects if not any(is_of(kind, key) for kind in OBJECTS)] == []


def test_a_run_repeats_each_request_that_fails(site):
    server, bucket = site
    waiting = set(OBJECTS)

    def fails(method, key):
        kinds = {kind for kind in waiting if method == "PUT" and is_of(kind, key)}
        waiting.difference_update(kinds)
        return bool(kinds)

    bucket.fails = fails
    back_up(server, take_over=True)
    assert not waiting and verify(server)["messages"] == 3 * MESSAGES_EACH


@pytest.mark.parametrize("fault", ["loses", pytest.param("cuts", marks=pytest.mark.full), "changes"])
@pytest.mark.parametrize("kind", OBJECTS)
def test_the_run_or_its_verification_notices(site, kind, fault):
    (server, bucket), spoilt = site, []

    def spoil(key, body):
        if spoilt or not is_of(kind, key):
            return body
        spoilt.append(key)
        return FAULTS[fault](body)

    bucket.keeps = spoil
    task = end_of(server, start_run(server, take_over=True))
    assert spoilt and (task["state"] == "failed") == (fault in OBJECTS[kind][1]), task
    if (kind, fault) == ("manifest", "loses"):
        assert verify(server)["messages"] == 3 * MESSAGES_EACH
    elif task["state"] == "done":
        done = offline(server, "backup", "verify", check=False)
        assert done.returncode == 1 and spoilt[0].removeprefix("backup/") in done.stderr


def test_pruning_removes_nothing_if_the_runs_vanish_from_the_listing(site, monkeypatch):
    server, bucket = site
    back_up(server, take_over=True)
    back_up(server)
    packs, whole = {key for key in bucket.objects if "packs" in key}, Request.listing

    def listing(request):
        """The removal of the first run comes between the survey and the search for unused packs."""
        if "manifests" in request.query.get("prefix", "") and not any(
            "/manifests/00000001" in key for key in list(bucket.objects)
        ):
            request.query["prefix"] = "nothing"
        return whole(request)

    monkeypatch.setattr(Request, "listing", listing)
    task = json.loads(control.succeed(server.data, "POST", "/v1/backup/prune", {"remove": 1}))["id"]
    assert end_of(server, task)["state"] == "failed" and packs <= bucket.objects.keys()


def test_a_run_does_not_take_the_number_of_one_that_has_overtaken_it(site):
    server, bucket = site
    back_up(server, take_over=True)
    other = {key: value for key, value in bucket.objects.items() if "manifests" in key}
    bucket.objects.clear()

    def overtake(key, body):
        if is_of("the last tables' segment", key):
            bucket.objects.update(other)
        return body

    bucket.keeps = overtake
    assert "another run has been written" in refusal_of_run(server, take_over=True)


def test_after_a_failed_take_over_neither_server_loses_its_last_run(site, tmp_path):
    server, bucket = site
    back_up(server, take_over=True)
    settings = {name: value for name, value in server.settings.items() if name.startswith("backup.")}
    with with_users(tmp_path / "other", settings) as other:
        back_up(other, take_over=True)
    bucket.keeps = lambda key, body: None if is_of("the first tables' segment", key) else body
    refusal_of_run(server, take_over=True)

    saved = set(bucket.objects)
    for number, reason in (1, "run 1 is the last one"), (2, "run 2 is the last one"), (3, "has no run 3"):
        task = json.loads(control.succeed(server.data, "POST", "/v1/backup/prune", {"remove": number}))["id"]
        assert reason in end_of(server, task)["error"] and set(bucket.objects) == saved
