"""A bucket with a quota, with versions, or with a limit on connections."""

import concurrent.futures
import re
import shutil

import pytest

from support.backups import ALICE, BOB, back_up, backing_up, new_server, noise, with_users
from support.copies import COLLECTS, await_periods, purge_inbox
from support.far_stores import literals
from support.findings import QUICK_PROBES, findings, wait_for_finding, wait_until_healthy
from support.jmap import Jmap
from support.limited_bucket import LimitedBucket
from support.patience import until
from support.sending import inbox, message
from support.vault import expunge


@pytest.fixture
def bucket(tmp_path):
    with LimitedBucket(tmp_path) as bucket:
        yield bucket


def takes_mail(site):
    with site.imap() as client:
        return client.append("INBOX", None, None, noise("new", 9000))[0] == "OK"


def advised_command(site):
    wait_for_finding(site, "refuses the store's token")
    [finding] = [finding for finding in findings(site) if "refuses the store's token" in finding]
    assert "quota" in finding and "XMinioAdminBucketQuotaExceeded" in finding
    return re.search("`holdfastctl (.*?)`", finding)[1].split()


def test_the_advice_makes_room_in_a_full_bucket(tmp_path, bucket):
    with with_users(tmp_path / "site", bucket.settings | COLLECTS) as site:
        site.deliver(noise("kept", 9000), BOB)
        kept = bucket.content()
        site.deliver(noise("purged", 90_000))
        await_periods(bucket)
        bucket.quota = bucket.size()
        assert not takes_mail(site.restart())

        command = advised_command(site)
        assert "nothing was removed" in site.ctl(*command).stdout
        purge_inbox(site)
        assert site.settle() and bucket.size() == bucket.quota

        until(lambda: site.ctl(*command) and bucket.content() == kept)
        assert takes_mail(site) and len(inbox(site, BOB)) == 1
        wait_until_healthy(site)


@pytest.mark.embedded("it skips time")
def test_that_run_leaves_orphans_and_does_not_end_the_wait(tmp_path, bucket):
    with with_users(tmp_path / "site", bucket.settings | COLLECTS) as site:
        site.use_clock()
        Jmap(site, ALICE).upload(b"no row will refer to this")
        unowned = bucket.content()
        site.deliver(noise("purged", 9000))
        bucket.quota = 0
        purge_inbox(site.restart())
        site.skip_time(2 * 86400)
        site.ctl("clock", "accept")

        assert site.ctl_json(*advised_command(site))["counts"] == {"removed": 1}
        site.skip_time(60)
        assert bucket.content() == unowned
        bucket.quota = None
        until(lambda: not bucket.content())


@pytest.mark.embedded("it copies the data directory")
def test_that_run_removes_nothing_on_a_clone_or_under_a_checkpoint(tmp_path, bucket):
    with with_users(tmp_path / "site", bucket.settings | COLLECTS) as site:
        site.deliver(noise("needed", 9000))
        site.stop()
        with new_server(tmp_path / "clone", site.settings | {"tests.token_period": "1 h"}) as clone:
            shutil.copytree(site.data, clone.data)
            purge_inbox(clone.start())
            clone.settle()
            site.start()
            await_periods(bucket)
            site.stop()
            assert "no clone uses it" in str(clone.ctl("gc", "--only-copy", check=False))
        assert len(inbox(site.start())) == 1

        site.settings["tests.token_period"] = "1 h"
        checkpoint = site.restart().ctl_json("checkpoint", "take")["id"]
        purge_inbox(site)
        task = site.ctl_json("task", "submit", "gc-only-copy")["id"]
        until(lambda: "a checkpoint is held" in site.ctl("task", "show", task).stdout + site.log_text())
        assert bucket.content()
        site.ctl("checkpoint", "drop", checkpoint)
        until(lambda: not bucket.content())


@pytest.mark.embedded("it skips time")
def test_that_run_does_not_go_on_when_other_copies_may_be_running_again(tmp_path, bucket):
    with with_users(tmp_path / "site", bucket.settings | COLLECTS | {"tests.token_period": "1 h"}) as site:
        site.use_clock()
        site.deliver(noise("purged", 9000))
        checkpoint = site.restart().ctl_json("checkpoint", "take")["id"]
        purge_inbox(site)
        task = site.ctl_json("task", "submit", "gc-only-copy")["id"]
        until(lambda: "a checkpoint is held" in site.ctl("task", "show", task).stdout + site.log_text())
        site.clock.skip(660)
        site.ctl("checkpoint", "drop", checkpoint)
        until(lambda: "ten minutes" in site.ctl("task", "show", task, check=False).stdout)
        assert bucket.content()


def test_restore_account_says_when_a_damaged_object_cannot_be_replaced_yet(tmp_path, bucket):
    settings = bucket.settings | backing_up(tmp_path) | {"tests.token_period": "1 h"}
    with with_users(tmp_path / "site", settings) as site:
        site.deliver(noise("deleted", 9000))
        expunge(site.imap())
        back_up(site)
        [key] = bucket.content()
        body, fields = bucket.objects[key]
        bucket.objects[key] = body[:-1] + bytes([body[-1] ^ 1]), fields
        done = site.restart().ctl("restore-account", ALICE, check=False)
        assert done.returncode == 1 and "repeat the command later" in done.stdout


def test_tokens_are_deleted_by_version_where_the_key_may(tmp_path, bucket):
    def tokens():
        return [key for key in list(bucket.objects) if key.startswith("content/installation/token_")]

    bucket.is_versioned = True
    with with_users(tmp_path / "site", bucket.settings | COLLECTS) as site:
        await_periods(bucket)
        assert 0 < len(tokens()) <= 2 and not bucket.delete_markers

        bucket.may_delete_versions = False
        await_periods(bucket)
        assert 0 < len(tokens()) <= 2 and bucket.delete_markers and not findings(site)


def test_the_probe_does_not_list_the_markers(tmp_path, bucket):
    with with_users(tmp_path / "site", bucket.settings | QUICK_PROBES):
        until(lambda: bucket.listed.count("content/probe/") > 3)
        bucket.listed = []
        until(lambda: len(bucket.listed) > 4)
        assert set(bucket.listed) == {"content/probe/"}


@pytest.mark.embedded("it skips time")
def test_a_server_that_restarts_often_still_collects(tmp_path, bucket):
    """Each run of the server lasts half the interval, and begins with the token's wait."""
    settings = {"content.purge_after": "0 s", "content.inline_max": 0}
    with with_users(tmp_path / "site", bucket.settings | settings) as site:
        site.use_clock()
        site.deliver(message())
        purge_inbox(site)
        site.skip_time(1800)
        assert bucket.content()
        site.restart().settle()
        site.skip_time(1700)

        site.restart().settle()
        for _ in range(3):
            assert bucket.content()
            site.skip_time(301)
        for _ in range(2):
            site.skip_time(301)
        assert not bucket.content()


def test_downloads_share_a_bounded_number_of_connections(tmp_path, bucket):
    users = [f"user{number}@example.org" for number in range(8)]
    with with_users(tmp_path / "site", bucket.settings | {"search.index": "none", "content.inline_max": 0}) as site:

        def fill(user):
            site.add_user(user)
            with site.imap(user) as client:
                for number in range(50):
                    client.append("INBOX", None, None, message(f"{user} {number}"))

        def download(user):
            with site.imap(user) as client:
                client.select()
                return len(literals(client.fetch("1:*", "(BODY.PEEK[])")))

        with concurrent.futures.ThreadPoolExecutor(len(users)) as pool:
            list(pool.map(fill, users))
            site.restart()
            bucket.read_seconds, bucket.most_connections = 0.05, 0
            downloads = pool.map(download, users)
            site.deliver(message())
            assert set(downloads) == {50}

        assert 50 <= bucket.most_connections <= 220
        until(lambda: len(bucket.connections) <= 100, shows=lambda: len(bucket.connections))
