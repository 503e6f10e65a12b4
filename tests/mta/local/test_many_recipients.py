"""A small mail to many recipients is uploaded once."""

import pytest

from support.jmap_mail import message, ok
from support.sieve import put_script
from support.watched_bucket import server_with_bucket

USERS = [f"user{number}@example.org" for number in range(10)]
BODY = "A line of text.\r\n" * 400


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    settings = {"content.compression": "none", "content.inline_max": "4 KiB"}
    with server_with_bucket(tmp_path_factory.mktemp("many"), settings) as server:
        for user in USERS:
            server.add_user(user)
        yield server


def newest(server, user):
    with server.imap(user) as client:
        client.select("INBOX")
        return ok(client.fetch("*", "(BODY.PEEK[])"))[0][1]


def uploads(server, users=USERS, body=BODY):
    before, mail = server.bucket.content(), message(body=body)
    with server.smtp() as client:
        assert not client.sendmail("ann@example.net", users, mail)
    server.settle()

    for user in users:
        stored = newest(server, user)
        assert stored.endswith(mail) and f"Delivered-To: {user}".encode() in stored
    return len(server.bucket.content() - before)


def test_ten_recipients_share_and_nine_do_not(site):
    assert uploads(site) == 1
    assert uploads(site, USERS[:9]) == 9


def test_inline_mail_stays_out_of_the_bucket(site):
    assert uploads(site, body="Short") == 0


@pytest.mark.parametrize("setting", [("share_min", "0"), ("share_min", "32 KiB"), ("share_recipients", "0")])
def test_the_operators_setting_holds(site, setting):
    with site.reloaded({f"content.{setting[0]}": setting[1]}):
        assert uploads(site) == 10
    assert uploads(site) == 1


def test_deduplication_keeps_its_threshold(site):
    with site.reloaded({"content.deduplicate": "yes"}):
        assert [uploads(site), uploads(site)] == [1, 1]


def test_a_script_edits_only_its_own_copy(site):
    put_script(site, 'require "editheader"; addheader "X-Mine" "yes";\r\n', USERS[0])
    assert uploads(site) == 2
    assert [user for user in USERS if b"X-Mine" in newest(site, user)] == USERS[:1]
    put_script(site, "keep;\r\n", USERS[0])


def test_sharing_can_be_turned_off(tmp_path):
    with server_with_bucket(tmp_path, {"content.share_recipients": 0}) as server:
        for user in USERS:
            server.add_user(user)
        assert uploads(server) == 10
