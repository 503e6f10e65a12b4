"""A node starts without a content key only if it has read all mail without it."""

import os

import pytest

from support.backups import ALICE, with_users
from support.copies import SENDS, queue_mail
from support.probes import mail, view

SAMPLE = 1000


@pytest.fixture
def site(tmp_path):
    keys = {name: f"{name} {os.urandom(32).hex()}\n" for name in ("kept", "dropped")}

    def start_with(*names):
        if site.is_running():
            site.settle().stop()
        (tmp_path / "keys").write_text("".join(keys[name] for name in names))
        return site.start()

    (tmp_path / "keys").write_text(keys["kept"])
    with with_users(tmp_path / "site", SENDS | {"content.key_file": tmp_path / "keys"}) as site:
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
