"""Each way to get a message out, while the content store fails, lacks its object or has other bytes.

The result is the message or an error, and the message once the store is well again. The interruption checker has the
operations that change something."""

import contextlib
import imaplib
import itertools
import json
import poplib
import zipfile

import pytest

from support import control
from support.backups import ALICE, BOB, backing_up, key_file, noise, with_users
from support.bucket import Bucket
from support.jmap import Jmap
from support.patience import until
from support.sending import QUICK_RETRIES
from support.server import PASSWORD, QUICK_TOKEN, Server
from support.smtp_peer import Peer
from support.sources import callers_of
from support.tasks import end_of, run_task
from support.vault import expunge, fetch_all, listed
from upgrade.frozen import thaw

pytestmark = pytest.mark.embedded("it has a content store of its own")

MAIL, OTHER = noise("first", 3000), noise("other", 3000)
LINE = MAIL.splitlines()[-2]
NUMBERS = itertools.count()
FAULTS = ["fails", "lacks it", "a flipped bit", "cut short", "another's bytes and no checksum", "another's object"]
SETTINGS = {"content.cache": 0, "s3.tries": 1, "search.small_account": 100}


def without_id(body, fields):
    """As it is stored below feature level 7."""
    return body, {name: value for name, value in fields.items() if name != "x-amz-meta-id"}


@contextlib.contextmanager
def faulty(site, fault):
    """A task waits for the end of an outage, so that lasts for two requests."""
    if site.is_running():
        site.settle()
    objects, key = site.bucket.objects, site.keys[0]
    body, fields = sound = objects[key]
    flipped = body[:999] + bytes([body[999] ^ 1]) + body[1000:]
    if fault == "fails":
        failures = itertools.count()
        site.bucket.fails = lambda _, asked: asked == key and next(failures) < 2
    elif fault == "lacks it":
        del objects[key]
    else:
        objects[key] = {
            "a flipped bit": (flipped, fields),
            "cut short": (body[:999], fields),
            "another's bytes and no checksum": (objects[site.keys[1]][0], {}),
            "another's object": objects[site.keys[1]],
            "another's object without its id": without_id(*objects[site.keys[1]]),
            "a longer object": without_id(*objects[site.keys[2]]),
        }[fault]
    try:
        yield
    finally:
        objects[key] = sound
        site.bucket.heal()


def new_messages(site):
    """Markers and probes are smaller."""
    return [key for key, (body, _) in list(site.bucket.objects.items()) if len(body) > 999 and key not in site.keys]


@contextlib.contextmanager
def running(folder, more):
    settings = SETTINGS | backing_up(folder) | {"export.directory": folder} | more
    with Bucket(folder) as bucket, with_users(folder / "server", bucket.settings | settings) as server:
        server.bucket, server.keys = bucket, []
        for user, content in ((ALICE, MAIL), (BOB, OTHER), (BOB, noise("longer", 3000))):
            with server.imap(user) as client:
                assert client.append("INBOX", None, None, content)[0] == "OK"
            server.keys += new_messages(server)
        yield server.settle()


@pytest.fixture(scope="module", params=[pytest.param("zstd", marks=pytest.mark.full), "none"])
def site(tmp_path_factory, request):
    """Without compression, no second checksum can hide the absence of the first."""
    with running(tmp_path_factory.mktemp("content"), {"content.compression": request.param}) as server:
        yield server


# ---- The ways. Each returns what the user has got, or None after an error. ----


def fetch(site, item="BODY.PEEK[]", user=ALICE, folder="INBOX"):
    with contextlib.suppress(imaplib.IMAP4.abort), site.imap(user) as client:
        client.select(folder)
        status, data = client.fetch("*", f"({item})")
        return str(data).encode() if status == "OK" else None


def catenate(site):
    with site.imap() as client:
        status, _ = client.xatom("APPEND", 'Sent CATENATE (URL "/INBOX/;UID=1")')
    return (fetch(site, folder="Sent") or b"") if status == "OK" else None


def pop3(site, command):
    with contextlib.closing(site.pop3()) as client, contextlib.suppress(poplib.error_proto):
        return b"".join(command(client)[1])


def jmap(site, method):
    client = Jmap(site, ALICE)
    [id] = client.call("Email/query", filter={"inMailbox": client.mailbox("INBOX")})["ids"]
    if method == "download":
        reply = client.try_download("B" + id[1:])
        return reply.body if reply.status < 500 else None
    name, result, _ = client.first_response(method, {"ids": [id], "fetchAllBodyValues": True})
    return json.dumps(result).encode() if name != "error" else None


def export(site, kind):
    folder = site.folder / f"export{next(NUMBERS)}"
    folder.mkdir()
    if site.ctl("export", kind, ALICE, folder / "out", "--folder", "INBOX", check=False).returncode:
        return None
    return b"".join(path.read_bytes() for path in folder.rglob("*") if path.is_file())


def succeeds(site, path, body=None):
    task = end_of(site, json.loads(control.succeed(site.data, "POST", f"/v1/{path}", body))["id"])
    return task["state"] == "done" and not task["counts"].get("failed")


def export_by_imap(site):
    site.add_user(user := f"user{next(NUMBERS)}@example.org")
    remote = {"host": "127.0.0.1", "port": site.port("imap"), "security": "clear", "user": user, "password": PASSWORD}
    return (
        (fetch(site, user=user) or b"")
        if succeeds(site, f"users/{ALICE}/exports", remote | {"mailboxes": ["INBOX"]})
        else None
    )


def archive(site):
    before = set(site.folder.parent.glob("*.zip"))
    if not succeeds(site, f"users/{ALICE}/archive"):
        return None
    [path] = set(site.folder.parent.glob("*.zip")) - before
    with zipfile.ZipFile(path) as made:
        return b"".join(made.read(name) for name in made.namelist())


def search_and_export(site):
    done = site.ctl("mail", "search", "all", f"text:{LINE.decode()}", as_json=True, check=False)
    path = site.folder.parent / f"hits{next(NUMBERS)}.zip"
    if site.ctl("mail", "export", json.loads(done.stdout)["search"], str(path), check=False).returncode:
        return None
    with zipfile.ZipFile(path) as made:
        content = b"".join(made.read(name) for name in made.namelist() if name.endswith(".eml"))
    path.unlink()
    return content


def download_hit(site):
    if not hasattr(site, "hit"):
        found = site.ctl_json("mail", "search", "all", "subject:first", check=False)
        [hit] = [hit["id"] for hit in found["messages"] if (hit["address"], hit["mailbox"]) == (ALICE, "INBOX")][:1]
        site.hit = f"/v1/mail-searches/{found['search']}/hits/{hit}"
    status, text = control.request(site.data, "GET", site.hit)
    return text.encode() if status == 200 else None


def backup(site):
    if not succeeds(site, "backup", {"full": True}):
        return None
    site.add_user(user := f"user{next(NUMBERS)}@example.org")
    if site.ctl("restore-account", ALICE, "--folder", "INBOX", "--to", user, "--into", "Back", check=False).returncode:
        return None
    return fetch(site, user=user, folder="Back/INBOX") or b""


# The file that reads the content, and the way.
WAYS = {
    "FETCH": ("front/imap/cmd/imap_fetch_write", fetch),
    "FETCH a range": ("", lambda site: fetch(site, "BODY.PEEK[TEXT]<2000.2000>")),
    "FETCH BINARY": ("", lambda site: fetch(site, "BINARY.PEEK[1]")),
    "CATENATE": ("front/imap/cmd/imap_catenate", catenate),
    "RETR": ("mail/maildrop/listing", lambda site: pop3(site, lambda client: client.retr(1))),
    "TOP": ("", lambda site: pop3(site, lambda client: client.top(1, 99))),
    "download": ("front/jmap/blob/blob", lambda site: jmap(site, "download")),
    "Email/get": ("front/jmap/message/stored", lambda site: jmap(site, "Email/get")),
    "export maildir": ("admin/users/admin_messages", lambda site: export(site, "maildir")),
    "export mbox": ("", lambda site: export(site, "mbox")),
    "export imap": ("jobs/migrate/imap/export", export_by_imap),
    "archive": ("jobs/task/archive_kind", archive),
    "mail search": ("jobs/recall/scan", search_and_export),
    "mail export": ("mail/vault/recall", download_hit),
    "backup": ("jobs/backup/indexer", backup),
}
WITHOUT_ROW = {
    "is part of the way backup": "jobs/backup/restore_account",
    "has a test below": "jobs/task/move_content_kind mail/repair/repair_mailbox mta/queue/items search/query/match",
    "belongs to an operation of the interruption checker": "front/jmap/mail/email_set front/jmap/submission/mdn "
    "front/jmap/submission/email_submission jobs/migrate/imap/compare "
    "jobs/migrate/move/mirror_folder jobs/task/sieve_kind mail/gc/audit mail/repair/repair_vault mail/repair/summaries "
    "jobs/migrate/message_change",
    "see test_encryption.py": "jobs/backup/restore",
    "see test_misplaced_files.py": "mta/repository/read",
    "requires a second engine; see test_store_copy.py": "jobs/copy/procedure jobs/copy/source",
    "gives no message to a user": "admin/mail/admin_trace events/consumer/webhook_calendar "
    "front/jmap/mail/email_filter jobs/backup/unused_store jobs/migrate/imap/pop3_uidls mta/scan/learn "
    "programs/holdfastd/mail_probe programs/runtime/content programs/runtime/store_check "
    "search/indexer/attachments search/query/sort_keys",
}


def test_every_reader_has_a_row():
    callers = callers_of(r"blob_read\w*|held_content_read|message_content\w*")
    readers = {name for name in callers if not name.startswith(("storage/", "mail/store/"))}
    assert readers - {file for file, _ in WAYS.values()} - set(" ".join(WITHOUT_ROW.values()).split()) == set()


@pytest.mark.parametrize("way", WAYS)
def test_it_gives_the_message_or_an_error(site, way):
    get = WAYS[way][1]
    for fault in [*FAULTS, "a longer object"]:
        with faulty(site, fault):
            got = get(site)
        assert got is None or (fault == "fails" and LINE in got), fault
    assert LINE in get(site)


def test_a_search_warns_of_a_damaged_message_and_fails_in_an_outage(site):
    with site.imap() as client:
        client.select()
        for fault in FAULTS:
            with faulty(site, fault):
                assert client.search(None, "BODY", LINE.decode())[0] == ("NO" if fault == "fails" else "OK")
                assert fault == "fails" or client.response("CORRUPTION")[1] != [None]
        assert client.search(None, "BODY", LINE.decode()) == ("OK", [b"1"])


@pytest.mark.parametrize("fault", [*FAULTS, "another's object without its id"])
def test_a_check_finds_damage_and_takes_no_outage_for_it(site, fault):
    with faulty(site, fault):
        assert bool(run_task(site, "content", ALICE)["findings"]) == (fault != "fails")


def test_an_object_of_another_size_is_neither_cached_nor_restored(tmp_path):
    with running(tmp_path, {"content.cache": "1 MiB"}) as site:
        with faulty(site.restart(), "a longer object"):
            assert fetch(site) is None
        assert LINE in fetch(site)

        with site.imap() as client:
            expunge(client)
        until(lambda: listed(site))
        with faulty(site.restart(), "a longer object"):
            assert "recorded size" in str(site.ctl("vault", "restore", ALICE, "--all", check=False))
            assert listed(site) and not site.folders(ALICE)["INBOX"]["messages"]
            assert run_task(site, "content", ALICE)["findings"]


def test_an_encrypted_object_is_bound_to_its_name(tmp_path):
    with running(tmp_path, {"content.key_file": key_file(tmp_path / "key")}) as site:
        with faulty(site, "another's object without its id"):
            assert fetch(site) is None


def test_objects_name_their_id(tmp_path):
    with running(tmp_path, {}) as site:
        key = site.keys[0]
        assert site.bucket.objects[key][1]["x-amz-meta-id"] == key[-36:]
        assert LINE in fetch(site)


def test_an_object_without_an_id_is_served(tmp_path):
    with Bucket(tmp_path) as bucket, Server(tmp_path, bucket.settings) as site:
        thaw(site, "bucket-without-ids", bucket)
        [key] = bucket.content()
        assert "x-amz-meta-id" not in bucket.objects[key][1]
        [mail] = fetch_all(site.start().imap()).values()
        assert mail.endswith(b"How are you?\r\n")


@pytest.mark.parametrize("fault", FAULTS)
def test_the_queue_keeps_what_it_cannot_read(tmp_path, fault):
    with Peer() as relay:
        outbound = {"outbound.relay": f"127.0.0.1:{relay.port}", "outbound.hold": "yes"}
        with running(tmp_path, outbound | QUICK_RETRIES) as site:
            with site.submission() as client:
                client.sendmail(ALICE, "far@example.net", MAIL + noise("too large for a row", 300_000))
            [site.keys[0]] = new_messages(site.settle())
            site.stop()
            site.settings["outbound.hold"] = "no"

            with faulty(site, fault):
                site.start().ctl("queue", "release", "--all")
                until(lambda: relay.mails or "queue-content-unreadable" in site.log_text(), shows=site.log_text)
                assert fault == "fails" or not relay.mails
            until(lambda: site.ctl("queue", "flush", "--all") and relay.mails, shows=site.log_text)
    assert LINE.decode() in str(relay.mails)


def leave_bucket(site):
    site.settings = {name.replace("s3.", "fallback_s3."): value for name, value in site.bucket.settings.items()}
    site.settings |= {"content.store": "rocksdb", "content.fallback_store": "s3"} | QUICK_TOKEN
    return site.restart()


@pytest.mark.parametrize("kind", [pytest.param("move-content", marks=pytest.mark.full), "empty-fallback"])
@pytest.mark.parametrize("fault", FAULTS)
def test_a_move_reports_what_the_old_store_does_not_give(tmp_path, kind, fault):
    with running(tmp_path, {}) as site:
        with faulty(leave_bucket(site), fault):
            assert succeeds(site, "tasks", {"kind": kind}) == (fault == "fails")
            assert fault in ("fails", "lacks it") or site.keys[0] in site.bucket.objects

        assert succeeds(site, "tasks", {"kind": kind})
        del site.settings["content.fallback_store"]
        assert LINE in fetch(site.restart())


@pytest.mark.parametrize("fault", ["loses", "changes"])
def test_a_move_keeps_what_the_new_store_does_not_keep(tmp_path, fault):
    with Bucket(tmp_path) as bucket, with_users(tmp_path / "server", {}) as site:
        site.deliver(MAIL)
        site.settings = bucket.settings | SETTINGS | QUICK_TOKEN | {"content.fallback_store": "database"}
        site.restart()
        spoilt = []

        def spoil(key, body):
            if len(body) < 999 or spoilt:
                return body
            spoilt.append(key)
            return None if fault == "loses" else body[::-1]

        bucket.keeps = spoil
        assert succeeds(site, "tasks", {"kind": "empty-fallback"}) == (fault == "loses")
        assert spoilt and LINE in fetch(site)
        assert bool(run_task(site, "content", ALICE)["findings"]) == (fault == "changes")

        assert succeeds(site, "tasks", {"kind": "empty-fallback"})
        del site.settings["content.fallback_store"]
        assert LINE in fetch(site.restart())


def test_a_bucket_without_our_marker_is_not_emptied(tmp_path):
    with running(tmp_path, {}) as site:
        leave_bucket(site).settle()
        site.bucket.keeps = lambda key, body: None
        site.bucket.objects = {key: site.bucket.objects[key] for key in site.keys}
        assert "not marked as this installation's" in site.ctl("store", "empty-fallback", check=False).stdout
        assert site.bucket.content() >= set(site.keys)
