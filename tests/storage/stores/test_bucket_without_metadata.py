"""A bucket that was copied without its metadata serves all that it has, and nothing that differs from the rows."""

import contextlib
import re
import types

import pytest

from support.backups import ALICE, BOB, back_up, backing_up, new_server, noise, offline, with_users
from support.findings import QUICK_PROBES, findings, wait_for_finding
from support.growing import as_fallback
from support.jmap import Jmap
from support.limited_bucket import LimitedBucket
from support.patience import until
from support.sending import QUICK_RETRIES, inbox, message
from support.sieve import put_script
from support.smtp_peer import Peer
from upgrade.frozen import thaw

RULES = "- {name: hold, stage: data, if: {body: doubtful}, then: {store: quarantine}}"
SCRIPT = 'require "fileinto"; fileinto "Archive"; # first'
QUEUED = noise("too large for a row", 300_000)
UPLOAD = b"the bytes of an upload"
SETTINGS = QUICK_PROBES | QUICK_RETRIES | {"content.cache": 0, "content.inline_max": 0, "s3.tries": 1}
PLAIN = {"content.compression": "none"}


def relaying_to(relay):
    return {"outbound.relay": f"127.0.0.1:{relay.port}", "outbound.hold": "yes"}


@contextlib.contextmanager
def copied(folder, settings):
    """It has one object of each kind, whose keys are in `keys`."""
    (folder / "rules.yaml").write_text(RULES)
    with Peer() as relay, LimitedBucket(folder) as bucket:
        more = relaying_to(relay) | {"rules.file": folder / "rules.yaml"}
        with with_users(folder / "site", bucket.settings | SETTINGS | more | settings) as site:
            site.bucket, site.relay, site.queued, site.keys = bucket, relay, QUEUED, types.SimpleNamespace()

            def note(kind):
                site.settle()
                [key] = bucket.content() - set(vars(site.keys).values())
                setattr(site.keys, kind, key)

            site.deliver(message("ordinary"), BOB)
            note("message")
            with site.smtp() as client:
                client.sendmail("sender@example.net", BOB, message(author="sender@example.net", body="doubtful\r\n"))
            note("quarantined")
            with site.submission() as client:
                client.sendmail(ALICE, "far@example.net", QUEUED)
            note("queued")
            site.upload = Jmap(site, ALICE).upload(UPLOAD)["blobId"]
            note("upload")
            put_script(site, SCRIPT)
            site.stop()
            site.keys.scripts = bucket.content() - set(vars(site.keys).values())

            bucket.drop_metadata()
            yield site.start()


@contextlib.contextmanager
def older_copied(folder, settings):
    """Feature level 7 has stored the same kinds of objects, and no checksums in their rows."""
    with (
        Peer() as relay,
        LimitedBucket(folder) as bucket,
        new_server(folder / "site", bucket.settings | SETTINGS | relaying_to(relay) | settings) as site,
    ):
        recorded = thaw(site, "no-checksums-in-rows", bucket)
        site.bucket, site.relay, site.queued, site.upload = (
            bucket,
            relay,
            recorded["queued"].encode(),
            recorded["upload"],
        )
        bucket.drop_metadata()
        yield site.start()


def script_is_read(site):
    done = site.ctl("sieve", "get", ALICE, "main", check=False)
    assert done.returncode or SCRIPT in done.stdout
    return not done.returncode


def quarantine_is_released(site):
    [id] = set(re.findall(r"[0-9a-f-]{36}", site.ctl("repository", "list", "quarantine").stdout))
    return not site.ctl("repository", "release", "quarantine", id, check=False).returncode


def upload_is_read(site):
    reply = Jmap(site, ALICE).try_download(site.upload)
    assert reply.status >= 500 or reply.body == UPLOAD
    return reply.status == 200


def queue_is_sent(site):
    site.settings["outbound.hold"] = "no"
    site.restart().ctl("queue", "release", "--all")
    until(lambda: site.relay.mails or "queue-content-unreadable" in site.log_text(), shows=site.log_text)
    return any(content.endswith(site.queued.partition(b"\r\n\r\n")[2]) for _, content in site.relay.mails)


def message_is_read(site):
    with site.imap(BOB) as client:
        client.select()
        return client.fetch("1", "(BODY.PEEK[])")[0] == "OK"


READERS = [script_is_read, quarantine_is_released, upload_is_read, message_is_read, queue_is_sent]


def spoil(site, change):
    for key in site.bucket.content():
        body, fields = site.bucket.objects[key]
        site.bucket.objects[key] = change(body), fields


def flip_late_bit(body):
    """A script with another comment is still well-formed."""
    at = body.index(b"first") if b"# first" in body else len(body) - 5
    return body[:at] + bytes([body[at] ^ 1]) + body[at + 1 :]


@pytest.mark.parametrize(
    ("copy", "settings"), [(copied, {}), (copied, PLAIN), (older_copied, PLAIN)], ids=["zstd", "plain", "older"]
)
def test_every_kind_of_content_is_served(tmp_path, copy, settings):
    with copy(tmp_path, settings) as site:
        counts = site.ctl_json("check")["counts"]
        assert counts["content_lost"] == counts["suspect"] == 0
        assert [reader.__name__ for reader in READERS if not reader(site)] == []
        site.deliver(message("filed"))
        assert [mail["Subject"] for mail in inbox(site, folder="Archive")] == ["filed"]


def test_a_changed_bit_is_noticed_in_every_kind(tmp_path):
    with copied(tmp_path, PLAIN) as site:
        spoil(site, flip_late_bit)
        assert [reader.__name__ for reader in READERS if reader(site)] == []
        assert not site.relay.mails


@pytest.mark.parametrize("length", [0, -3], ids=["empty", "cut short"])
def test_older_content_is_served_only_at_its_size(tmp_path, length):
    with older_copied(tmp_path, PLAIN) as site:
        spoil(site, lambda body: body[:length])
        assert site.ctl("sieve", "list", ALICE, check=False).returncode
        assert [reader.__name__ for reader in READERS if reader(site)] == []
        assert not site.relay.mails


@pytest.mark.embedded("it moves the content to the embedded store")
@pytest.mark.parametrize("copy", [older_copied, pytest.param(copied, marks=pytest.mark.full)])
def test_a_move_takes_held_content_along(tmp_path, copy):
    with copy(tmp_path, PLAIN) as site:
        others = {name: value for name, value in site.settings.items() if name not in site.bucket.settings}
        site.settings = others | as_fallback(site.bucket.settings)
        assert site.restart().ctl_json("store", "move-content")["counts"]["failed"] == 0
        site.settings = others
        assert script_is_read(site.restart()) and quarantine_is_released(site) and queue_is_sent(site)


@pytest.mark.embedded("the restored server shares the test's bucket")
def test_a_restore_records_the_checksums_again(tmp_path):
    with copied(tmp_path, PLAIN | backing_up(tmp_path)) as site:
        back_up(site)
    with LimitedBucket(tmp_path) as bucket, new_server(tmp_path / "new", site.settings | bucket.settings) as new:
        new.bucket = bucket
        offline(new, "restore")
        bucket.drop_metadata()
        assert script_is_read(new.start())
        spoil(new, flip_late_bit)
        assert not script_is_read(new)


def test_the_marker_ends_the_finding_of_an_outage(tmp_path):
    with LimitedBucket(tmp_path) as bucket, with_users(tmp_path / "site", bucket.settings | SETTINGS) as site:
        bucket.drop_metadata()
        bucket.fails = lambda method, _key: method == "PUT"
        with site.imap() as client:
            assert {client.append("INBOX", None, None, QUEUED)[0] for _ in range(3)} == {"NO"}
        wait_for_finding(site, "writes to the object store fail")
        bucket.heal()
        until(lambda: not findings(site), shows=lambda: findings(site))


def test_compression_is_the_default(tmp_path):
    with LimitedBucket(tmp_path) as bucket, new_server(tmp_path / "site", bucket.settings) as site:
        written = site.configuration
        site.configuration = lambda: {name: value for name, value in written().items() if name != "content.compression"}
        site.start().add_domain("example.org")
        site.add_user(ALICE)
        site.deliver(message(body="the same line\r\n" * 10_000))
        assert bucket.size() < 10_000
