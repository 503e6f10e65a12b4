"""Work on many mails does not wait for the bucket once for each, and makes no more requests for that."""

import base64
import json

import pytest

from support import control
from support.backups import back_up, backing_up
from support.bucket import Bucket, Request
from support.far_stores import LETTERS, PAGE, PIECE, DistantRelay, Loads, letter, literals
from support.large_mail import large_mail
from support.server import Server

# Probes and markers.
BACKGROUND_REQUESTS = 15


class RefusingRequest(Request):
    def answer(self, status, body=b"", fields=()):
        """A refused PUT is stored nevertheless, as when only its answer is lost."""
        if self.key in self.server.content() and next(self.server.refusals, False):
            status, body, fields = 500, b"", ()
        super().answer(status, body, fields)


@pytest.fixture(scope="module")
def loads(tmp_path_factory):
    folder = tmp_path_factory.mktemp("distant")
    with Bucket(folder) as bucket:
        bucket.RequestHandlerClass, bucket.refusals = RefusingRequest, iter(())
        relay = DistantRelay(*bucket.server_address)
        settings = bucket.settings | backing_up(folder, s3__endpoint=f"http://127.0.0.1:{relay.port}", s3__tries=1)
        with Server(folder, settings | {"tasks.scrub_interval": 0, "s3.parallel": 50}) as server:
            made = Loads(server.start(), {relay: 0.1}, PAGE, PAGE)
            made.bucket = bucket
            yield made


ONCE = "first_lines search bodies snippets fetch single_fetches pop3 indexing export file_import vault_search"
TWICE = "check imap_import restore_account vault_restore"


@pytest.mark.full
@pytest.mark.parametrize("name", f"{ONCE} {TWICE}".split())
def test_requests_run_side_by_side(loads, name):
    getattr(loads, name)()
    assert loads.cost.chain < PAGE * 0.8
    assert PAGE <= loads.cost.requests <= PAGE * (1 + (name in TWICE.split())) + BACKGROUND_REQUESTS


def test_a_backup_reads_more_than_eight_mails_at_once(loads):
    loads.full_backup()
    assert loads.cost.chain < loads.cost.requests / 8


def test_a_backup_repeats_the_early_reads_that_failed(loads):
    with loads.cold():
        loads.bucket.refusals = iter([True, False, True])
        back_up(loads.server, full=True)
    assert "early-request-failed" in loads.server.log_text()


def test_consecutive_pieces_share_their_requests(loads):
    loads.pieces()
    assert loads.cost.chain <= 10


@pytest.fixture(scope="module")
def large(loads):
    """A user, the user's only mail, and its key in the bucket."""
    mail, before = large_mail(2_000_000), loads.bucket.content()
    user = loads.fill("large@example.org", [mail])
    (key,) = loads.bucket.content() - before
    return user, mail, key


def piece(client, at, length=PIECE, item="BODY.PEEK[]"):
    return literals(client.fetch("1", f"({item}<{at}.{length}>)"))[0]


@pytest.mark.parametrize("length", [50_001, 384 * 1024])
@pytest.mark.parametrize("item", ["BODY.PEEK[TEXT]", "BINARY.PEEK[2]"])
def test_pieces_of_any_size_add_up_to_their_section(loads, large, item, length):
    with loads.cold(), loads.selected(large[0]) as client:
        (whole,) = literals(client.fetch("1", f"({item})"))
        assert b"".join(piece(client, at, length, item) for at in range(0, len(whole), length)) == whole
    assert loads.cost.requests < 25


def test_scattered_pieces_cause_no_further_reads(loads, large):
    user, mail, _ = large
    with loads.cold(), loads.selected(user) as client:
        for at in (number * PIECE for number in (10, 11, 11, 11, 20, 21, 30, 5)):
            assert piece(client, at) == mail[at : at + PIECE]
    assert loads.server.metric("content_cache_bytes") < 2 * PIECE


def test_pieces_before_damage_are_served_with_one_failed_window(loads, large):
    user, mail, key = large
    whole = loads.bucket.objects[key]
    damaged = bytearray(whole[0])
    damaged[13 * PIECE] ^= 1
    loads.bucket.objects[key] = bytes(damaged), whole[1]
    with loads.cold(), loads.selected(user) as client:
        for at in range(0, 12 * PIECE, PIECE):
            assert piece(client, at) == mail[at : at + PIECE]
    loads.bucket.objects[key] = whole
    assert loads.cost.requests < 20


def test_mail_that_is_opened_here_and_there_causes_no_further_reads(loads):
    with loads.cold(), loads.selected(LETTERS) as client:
        for number in (30, 10, 11, 12, 12, 12, 40, 20):
            assert literals(client.fetch(str(number), "(BODY.PEEK[])")) == [loads.letters[number - 1]]
    assert loads.server.metric("content_cache_bytes") < 7 * len(letter(0))


def test_a_check_neither_fills_nor_trusts_the_cache(loads):
    before = loads.bucket.content()
    user = loads.fill("checked@example.org", loads.letters[:5])
    loads.command("check", user)
    assert loads.server.metric("content_cache_bytes") == 0

    assert loads.contents(user) == loads.letters[:5]
    key = sorted(loads.bucket.content() - before)[2]
    lost = loads.bucket.objects.pop(key)
    assert loads.server.ctl("check", user, check=False).returncode == 1
    loads.bucket.objects[key] = lost
    assert loads.server.log_text().count(" content-lost ") == 1


def test_mail_that_was_not_read_ahead_is_read_in_its_turn(loads):
    with loads.cold():
        loads.bucket.refusals = iter([True, False, True])
        assert loads.contents(LETTERS) == loads.letters
    assert "early-request-failed" in loads.server.log_text()


def import_mbox(loads, user, mails):
    path = loads.server.folder / user / "INBOX"
    path.parent.mkdir()
    path.write_bytes(b"".join(b"From a@example.net Mon Jan  1 00:00:00 2024\r\n%s\r\n" % mail for mail in mails))
    loads.server.ctl("import", "mbox", path.parent, loads.fill(user, []), "--manifest", f"{path.parent}.json")
    with loads.cold():
        assert loads.contents(user) == mails


def test_a_failed_upload_is_repeated_and_equal_mails_have_one_each(loads):
    before = loads.bucket.content()
    loads.bucket.refusals = iter([True])
    import_mbox(loads, "refused@example.org", [letter(1), letter(2), letter(1), letter(3)])
    assert len(loads.bucket.content() - before) == 5


def test_an_import_works_if_its_batches_are_too_large_for_the_server(loads):
    loads.server.settings["admin.max_message"] = "1 MiB"
    loads.server.restart()
    import_mbox(loads, "limited@example.org", loads.papers[:12])


@pytest.mark.parametrize(("limit", "uploads"), [(1, 0), (2, 2)])
def test_a_batch_follows_the_quota_and_the_memory_limit(loads, limit, uploads):
    loads.server.settings["memory.limit"] = "1 GiB"
    loads.server.restart()
    user, before = loads.fill(f"quota{limit}@example.org", []), loads.bucket.content()
    loads.server.ctl("user", "quota", user, "1G", str(limit))
    body = {"contents": [base64.b64encode(mail).decode() for mail in loads.letters[:2]]}
    answer = control.succeed(loads.server.data, "POST", f"/v1/users/{user}/imports/uploads", body)
    assert json.loads(answer) == {"wanted_bytes": 2 << 20}
    assert len(loads.bucket.content() - before) == uploads


@pytest.mark.parametrize(("contents", "status"), [(["?"], 422), ([""], 400), (["bWFpbA=="] * 51, 422)])
def test_bad_uploads_are_refused(loads, contents, status):
    path = f"/v1/users/{LETTERS}/imports/uploads"
    assert control.request(loads.server.data, "POST", path, {"contents": contents})[0] == status
