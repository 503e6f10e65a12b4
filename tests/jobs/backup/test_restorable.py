"""Health is well only if the backup restores, and stays bounded."""

import os

import pytest

from support.advice import finding_with, follow, until_ended
from support.backups import (
    ALICE,
    ONLY_LAST,
    back_up,
    backing_up,
    flip_bit,
    new_server,
    noise,
    offline,
    refusal_of_run,
    restored,
    runs,
    verify,
    with_users,
)
from support.bucket import Bucket, Request
from support.findings import findings
from support.probes import mail, view
from support.vault import expunge, fetch_all


class RentedRequest(Request):
    """Like S3, it goes on listing a thawed object in its archive class."""

    def listing(self):
        listing = super().listing()
        for key, name in self.server.classes.items():
            listing = listing.replace(f"<Key>{key}</Key>", f"<Key>{key}</Key><StorageClass>{name}</StorageClass>")
        return listing

    def do_GET(self):
        if not self.query and self.key in self.server.frozen:
            return self.answer(403, b"<Error><Code>InvalidObjectState</Code></Error>")
        return super().do_GET()

    def do_DELETE(self):
        if not self.server.may_delete:
            return self.answer(403, b"<Error><Code>AccessDenied</Code></Error>")
        return super().do_DELETE()


@pytest.fixture
def bucket(tmp_path):
    with Bucket(tmp_path) as bucket:
        bucket.RequestHandlerClass = RentedRequest
        bucket.classes, bucket.frozen, bucket.may_delete = {}, set(), True
        own = {name.replace("s3.", "backup.s3_"): value for name, value in bucket.settings.items() if "s3." in name}
        own["backup.s3_prefix"] = ""
        bucket.settings = own | {"backup.interval": "0", "backup.max_age": "30 d", "backup.pack_size": 4096}
        yield bucket


def deliver_packs(server, count=4):
    """Each mail fills a pack. Returns the INBOX."""
    for number in range(count):
        server.deliver(noise(str(number), 40_000))
    return fetch_all(server.imap())


def mail_packs(bucket):
    return {key for key, (body, _) in bucket.objects.items() if key.startswith("packs/") and len(body) > 15_000}


def settled_findings(server):
    return str(findings(server.settle()))


def test_archived_packs_are_reported_until_a_full_run_replaces_them(tmp_path, bucket):
    with with_users(tmp_path / "site", bucket.settings | {"backup.verify_period": "0"}) as site:
        deliver_packs(site)
        back_up(site)
        packs = sorted(mail_packs(bucket))
        bucket.classes = dict(zip(packs, ["GLACIER_IR", "STANDARD_IA", "INTELLIGENT_TIERING"], strict=False))
        back_up(site)
        assert "backup" not in settled_findings(site)

        bucket.classes |= {packs[0]: "GLACIER", packs[3]: "DEEP_ARCHIVE"}
        bucket.frozen = {packs[0], packs[3]}
        back_up(site)
        assert "2 packs" in finding_with(site.restart(), "archive class")
        follow(site, "archive class", "backup run --full")
        until_ended(site, "backup")
        assert verify(site)["messages"] == 4


def test_a_run_copies_the_data_of_an_archived_object_that_it_needs_again(tmp_path, bucket):
    with with_users(tmp_path / "site", bucket.settings | {"backup.verify_period": "1 ms"}) as site:
        deliver_packs(site)
        back_up(site)
        bucket.frozen = {key for key in bucket.objects if "packs" in key}
        assert back_up(site)["damaged_packs"] and verify(site)["messages"] == 4


def test_an_archived_run_is_thawed_and_not_given_up(tmp_path, bucket):
    with with_users(tmp_path / "site", bucket.settings) as site:
        deliver_packs(site)
        back_up(site)
        bucket.classes, bucket.frozen = dict.fromkeys(bucket.objects, "GLACIER"), set(bucket.objects)
        back_up(site)
        assert "--remove" not in finding_with(site, "run 1 is in an archive class")

        bucket.frozen = set()
        follow(site, "archive class", "backup prune")
        until_ended(site, "backup")
        assert runs(site) == [1, 2]


@pytest.mark.parametrize("frozen", ["mail", "copies/packs", "copies/runs", "copy of a lost manifest"])
def test_a_restore_stops_at_an_archived_object_and_goes_on_after_the_thaw(tmp_path, bucket, frozen):
    with with_users(tmp_path / "site", bucket.settings) as site:
        inbox = deliver_packs(site)
        back_up(site)
        if frozen == "copy of a lost manifest":
            [manifest] = (key for key in bucket.objects if key.startswith("manifests/"))
            del bucket.objects[manifest]
            frozen = "copies/manifests"
        keys = mail_packs(bucket) if frozen == "mail" else {key for key in bucket.objects if key.startswith(frozen)}
        bucket.classes, bucket.frozen = dict.fromkeys(keys, "GLACIER"), keys

        objects = set(bucket.objects)
        assert "thaw" in offline(site, "backup", "verify", check=False).stderr and set(bucket.objects) == objects
        if frozen == "mail":
            expunge(site.imap())
            stopped = site.ctl("restore-account", ALICE, check=False)
            assert stopped.returncode and "thaw" in stopped.stdout + stopped.stderr

    with new_server(tmp_path / "new", bucket.settings) as new:
        stopped = offline(new, "restore", check=False)
        assert stopped.returncode and "thaw" in stopped.stderr and "was restored" not in stopped.stderr
        bucket.frozen = set()
        offline(new, "restore")
        assert fetch_all(new.start().imap()) == inbox


def test_damage_in_a_sample_is_reported_until_all_packs_have_been_read(tmp_path):
    with with_users(tmp_path / "site", backing_up(tmp_path, backup__pack_size=4096)) as site:
        deliver_packs(site)
        back_up(site)
        first, second, *_ = (path for path in (tmp_path / "backup/packs").iterdir() if path.stat().st_size > 15_000)

        # The run notices the wrong size, and reads little else.
        site.settings["backup.verify_period"] = "0"
        first.write_bytes(b"")
        flip_bit(second)
        assert back_up(site.restart())["damaged_packs"] == 1
        assert back_up(site)["damaged_packs"] == 0
        assert follow(site.settle(), "only a sample", "backup verify", check=False).returncode == 1
        assert "only a sample" not in settled_findings(site.restart())

        follow(site, "verify has found damage", "backup run")
        assert "backup" not in settled_findings(site) and verify(site)["messages"] == 4


def test_a_key_that_may_not_delete_is_reported(tmp_path, bucket):
    only_last = {name.replace("__", "."): value for name, value in ONLY_LAST.items()}
    with with_users(tmp_path / "site", bucket.settings | only_last) as site:
        site.deliver(mail("kept"))
        bucket.may_delete = False
        back_up(site)
        assert "backup" not in settled_findings(site)
        back_up(site)
        assert "AccessDenied" in finding_with(site, "cannot be removed") and runs(site) == [1, 2]

        bucket.may_delete = True
        follow(site, "cannot be removed", "backup prune")
        until_ended(site, "backup")
        assert runs(site) == [2] and verify(site)["messages"] == 1


def test_the_runs_of_another_store_are_reported_once_the_rule_would_not_keep_them(tmp_path):
    settings = backing_up(tmp_path, **ONLY_LAST) | {"backup.keep_last": 2}
    with with_users(tmp_path / "other", settings) as other:
        back_up(other)
    with with_users(tmp_path / "site", settings) as site:
        site.deliver(mail("kept"))
        assert "another installation" in refusal_of_run(site)
        follow(site, "another installation", "backup run --take-over")
        assert "backup" not in settled_findings(site)

        back_up(site)
        assert finding_with(site, "not this installation's").endswith(": 1")
        follow(site, "not this installation's", "backup prune --remove", N=1)
        until_ended(site, "backup")
        assert runs(site) == [2, 3]
    with restored(tmp_path / "new", settings) as new:
        assert view(new, ALICE).texts == ["kept"]
        follow(new, "was restored from run 3", "backup run --take-over")
        until_ended(new, "backup")


def test_health_names_only_those_runs_of_another_store_that_are_overdue(tmp_path):
    settings = backing_up(tmp_path, **ONLY_LAST) | {"backup.keep_last": 3}
    with with_users(tmp_path / "other", settings) as other:
        for _ in range(3):
            back_up(other)
    with with_users(tmp_path / "site", settings) as site:
        back_up(site, take_over=True)
        finding = finding_with(site, "not this installation's")
        assert finding.endswith(": 1") and "mail that it lacks" in finding


@pytest.mark.parametrize(("harm", "words"), [(flip_bit, "may be another"), (os.unlink, "has packs but no run")])
def test_a_take_over_resumes_the_runs_beside_what_cannot_be_read(tmp_path, harm, words):
    with with_users(tmp_path / "other", backing_up(tmp_path)) as other:
        back_up(other)
    for manifest in list((tmp_path / "backup").rglob("*.complete")):
        harm(manifest)
    with with_users(tmp_path / "site", backing_up(tmp_path)) as site:
        site.deliver(mail("kept"))
        follow(site, words, "backup run --take-over")
        until_ended(site, words)
        assert verify(site)["messages"] == 1
