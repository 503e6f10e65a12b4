"""A node starts without a content key only if it has read all mail without it. From feature level 9, which
encrypts rows too, only `store retire-key` drops a key."""

import os

import pytest

from support.backups import ALICE, with_users
from support.copies import SENDS, queue_mail
from support.probes import mail, view

SAMPLE = 1000


@pytest.fixture
def site(tmp_path, request):
    keys = {name: f"{name} {os.urandom(32).hex()}\n" for name in ("kept", "dropped")}

    def start_with(*names):
        if site.is_running():
            site.settle().stop()
        (tmp_path / "keys").write_text("".join(keys[name] for name in names))
        return site.start()

    (tmp_path / "keys").write_text(keys["kept"])
    settings = {"content.key_file": tmp_path / "keys", "tests.feature_level": getattr(request, "param", 8)}
    with with_users(tmp_path / "site", SENDS | settings) as site:
        site.start_with = start_with
        yield site


def assert_refused_without_the_key(site):
    with pytest.raises(RuntimeError, match="set content.key_file to a file with the key dropped"):
        site.start_with("kept")


def test_a_key_is_dropped_if_no_mail_has_it(site):
    site.deliver(mail("old"))
    site.start_with("dropped", "kept")
    assert view(site.start_with("kept"), ALICE).texts == ["old"]

    site.start_with("dropped", "kept").deliver(mail("new"))
    assert_refused_without_the_key(site)


def test_a_key_stays_if_there_is_more_mail_than_the_sample_reads(site):
    with site.lmtp() as client:
        for number in range(SAMPLE):
            client.sendmail("sender@example.net", [ALICE], mail(str(number)))
    site.start_with("dropped", "kept").deliver(mail("beyond the sample"))
    assert_refused_without_the_key(site)


def test_a_key_stays_while_mail_is_queued(site):
    """The sample does not read the envelopes, which may be encrypted with it."""
    queue_mail(site)
    site.start_with("dropped", "kept")
    assert_refused_without_the_key(site)


@pytest.mark.parametrize("site", [9], indirect=True)
def test_a_key_that_may_have_encrypted_a_row_stays(site):
    site.start_with("dropped", "kept").ctl("dkim", "generate", "example.org")
    assert_refused_without_the_key(site)
