"""Writes the frozen stores with the release in HOLDFAST_BUILD. With names as arguments, it writes only those."""

import contextlib
import json
import pathlib
import sys
import tarfile
import tempfile
import time
import types

from jobs.migrate.imported_company import run as run_import
from support import claims, old_servers
from support.backups import ALICE, BOB, key_file
from support.bucket import Bucket
from support.copies import COLLECTS
from support.engines import Cassandra
from support.everything import ok
from support.jmap import Jmap
from support.jmap_sending import draft, identity_of, send, settled
from support.large_mail import in_base64, multipart, part
from support.nodes import PATIENT_DATABASE, engine_settings
from support.patience import until
from support.postgresql import PostgreSQL
from support.probes import mail
from support.provider import Customer
from support.sending import message, queued, submit
from support.server import Server
from support.sieve import put_script
from support.slapd import Slapd
from support.smtp_peer import Remote
from support.undoing import act
from upgrade import dumps, sample_site
from upgrade.frozen import STORES

# The stores are from the past, so a test that depends on the date fails at once.
WRITTEN_AT = 1767268800  # 2026-01-01 12:00 UTC
PACKED = ("recorded.json", "data", "backup", "keys", "rules.yaml", "dump.sql", "dump.cql")
QUARANTINE = "- {name: hold, stage: data, if: {body: doubtful}, then: {store: quarantine}}\n"
WRITERS = {}


def store(name, level):
    """Registers a writer. It gets a server that has not started, and returns what its tests must know."""

    def register(write):
        WRITERS[name] = level, write
        return write

    return register


def begin(server, settings=None):
    (server.folder / "rules.yaml").write_text(QUARANTINE)
    server.settings |= {"rules.file": server.folder / "rules.yaml", "search.index": "none"} | (settings or {})
    server.start().add_domain("example.org")
    for user in ALICE, BOB:
        server.add_user(user)


@contextlib.contextmanager
def with_bucket(server, settings):
    """Yields the bucket and the record, to which it adds the objects at the end."""
    recorded = {}
    with Bucket(server.folder) as bucket:
        begin(server, bucket.settings | settings)
        yield bucket, recorded
        server.settle().stop()
    recorded["objects"] = {key: (body.decode("latin-1"), fields) for key, (body, fields) in bucket.objects.items()}


def long_mail(subject, size, word="plain"):
    return message(subject, body=f"A {word} line.\r\n" * (size // (len(word) + 10)))


# ---- The sample site ----


def write_site(server):
    with Remote() as relay:
        recorded = sample_site.fill(server, server.settings["tests.feature_level"], relay)
    server.kill()
    return recorded


def write_dump(server, database, dump):
    with database.keyspace() as name:
        server.settings |= engine_settings(database, name) | PATIENT_DATABASE
        server.write_configuration()
        server.ctl("--config", server.config, "schema", "create", seconds=300)
        recorded = write_site(server)
        dump(database, name, server.folder)
    return recorded


@store("postgresql-2", 2)
@store("postgresql-8", 8)
@store("postgresql-9", 9)
def write_postgresql(server):
    with PostgreSQL() as database:
        return write_dump(server, database, dumps.dump_postgresql)


@store("cassandra-1", 1)
@store("cassandra-8", 8)
@store("cassandra-9", 9)
def write_cassandra(server):
    claims.take_engines()
    cluster = Cassandra()
    try:
        cluster.up()
        return write_dump(server, cluster, dumps.dump_cassandra)
    finally:
        cluster.down()


WRITERS |= {f"level-{level}": (level, write_site) for level in range(1, 10)}


# ---- Stores for single tests ----


@store("submission-document", 1)
def write_submission_document(server):
    begin(server, {"content.store": "file", "content.compression": "none"})
    user = Jmap(server, ALICE)
    email = draft(user, BOB)
    settled(user, first := send(user, email))
    early = user.call("EmailSubmission/get")["state"]
    old = [send(user, email) for _ in range(20)]
    for one in old:
        settled(user, one)
    return {"email": email, "first": first, "early": early, "old": old, "listed": user.call("EmailSubmission/get")}


@store("documents-in-files", 1)
def write_documents_in_files(server):
    begin(server, {"content.store": "file", "content.compression": "zstd"})
    put_script(server, 'require "fileinto"; fileinto "Archive";')
    server.deliver(mail("doubtful"), to=BOB)
    user = Jmap(server, ALICE)
    email = draft(user, BOB)
    settled(user, send(user, email))
    return {"email": email, "identity": identity_of(user)}


@store("no-journal", 1)
def write_changes_without_a_journal(server):
    begin(server)
    for subject in "flagged", "deleted":
        server.deliver(message(subject))
    with server.imap() as client:
        act(client, "INBOX", "flagged", "STORE", "+FLAGS", r"(\Flagged)")
        act(client, "INBOX", "deleted", "DELETE")


@store("no-ldap-binding", 1)
def write_an_ldap_account_without_a_binding(server):
    with Slapd(server.folder / "slapd") as slapd:
        begin(server, slapd.settings())
        address, _ = slapd.user()
        server.deliver(message("private"), address)
        server.settle().stop()
    return {"address": address}


@store("no-part-map", 2)
def write_mail_without_a_part_map(server):
    """The attachment counts from 0 to 56 again and again."""
    begin(server, {"content.compression": "zstd"})
    attachment = part("application/pdf", in_base64(bytes(range(57)) * 50_000), "base64")
    with server.imap() as client:
        ok(client.append("INBOX", None, None, multipart(part("text/plain", b"The plans."), attachment)))


@store("no-store-record", 4)
def write_encrypted_mail_without_a_record(server):
    begin(server, {"content.key_file": key_file(server.folder / "keys")})
    server.deliver(message())
    assert server.ctl_json("store", "status")["keys"] == []


@store("no-tenant-ids", 5)
def write_records_without_tenant_ids(server):
    """Two tenants have a deferred mail each, and the first is suspended."""
    with Remote() as relay:
        relay.replies["*"] = "450 4.2.0 Later"
        begin(
            server,
            {
                "outbound.hold": "no",
                "outbound.relay": relay.address,
                "queue.retry_min": "4 h",
                "queue.retry_max": "4 h",
            },
        )
        tenants = {kind: Customer(server, kind).join() for kind in ("suspended", "active")}
        for kind, tenant in tenants.items():
            with server.submission(tenant.boss) as client:
                client.sendmail(tenant.boss, f"{kind}@example.net", message(author=tenant.boss))
        until(lambda: [row["state"] for row in queued(server)] == ["deferred"] * 2)
        server.ctl("tenant", "suspend", tenants["suspended"].name)
    return {
        kind: {key: getattr(one, key) for key in ("name", "domain", "boss", "clerk", "token")}
        for kind, one in tenants.items()
    }


@store("files-without-ids", 6)
def write_files_without_ids(server):
    """Bob's mail has another size than Alice's message, quarantined mail and upload."""
    begin(server, {"content.store": "file"})
    files = {}

    def record(kind):
        [files[kind]] = {str(path.relative_to(server.data)) for path in server.settle().data.glob("content/*/*/*")} - {
            *files.values()
        }

    server.deliver(long_mail("secret", 610_000), to=BOB)
    record("secret")
    server.deliver(mine := long_mail("mine", 600_000))
    record("message")
    server.deliver(long_mail("held", 600_000, "doubtful"))
    record("quarantined")
    upload = Jmap(server, ALICE).upload(long_mail("file", 600_000))["blobId"]
    record("upload")
    return {"files": files, "upload": upload, "message": mine.decode()}


@store("bucket-without-ids", 6)
def write_a_bucket_without_ids_or_a_token(server):
    with with_bucket(server, COLLECTS) as (_, recorded):
        server.deliver(message())
        server.ctl("check")
    return recorded


@store("deleted-after-a-wrong-clock", 6)
def write_deletions_after_a_wrong_clock(server):
    """One mail was deleted and restored, one was purged, and one is in the vault."""

    def delete(subject):
        with server.imap() as client:
            act(client, "INBOX", subject, "DELETE")
        server.settle()

    with with_bucket(server, COLLECTS) as (bucket, recorded):
        with server.reloaded({"tests.clock_ahead": "365 d"}):
            server.ctl("folder", "add", ALICE, "Meanwhile")
        for subject in "mistake", "secret", "evidence":
            server.deliver(message(subject))
        delete("mistake")
        server.ctl("vault", "restore", ALICE, "--all")
        delete("secret")
        server.ctl("vault", "purge", ALICE, "--all")
        until(lambda: len(bucket.content()) == 3)
        delete("evidence")
    return recorded


@store("imported-rights", 6)
def write_imported_rights_without_a_record(server):
    """The owner shares a folder with two users, who have each other's name on the old server."""
    server.settings["search.index"] = "none"
    server.start().add_domain(domain := "frozen.example")
    owner, first, second, _ = users = [f"user{number}@{domain}" for number in range(4)]
    (names := server.folder / "names.csv").write_text(f"old,new\n{owner},{owner}\n{first},{second}\n{second},{first}\n")
    with old_servers.running(old_servers.Dovecot) as old:
        for user in users:
            server.add_user(user)
            old.add_user(user)
        with old.imap(owner) as client:
            ok(client.create("Salaries"))
            for user in first, second:
                ok(client.setacl("Salaries", user, "lr"))
        for user, folder in (owner, "Salaries"), *((user, "INBOX") for user in users):
            old.doveadm("mailbox", "update", "-u", user, "--uid-validity", "1", folder)
        source, options = (
            types.SimpleNamespace(port=old.port("imap")),
            ("--master", old_servers.MASTER, "--users", names),
        )
        status, said = run_import(server, domain, source, *options, secret=old_servers.MASTER_PASSWORD)
        assert status == 0, said
    return {"domain": domain, "users": users}


@store("no-checksums-in-rows", 7)
def write_content_without_checksums_in_rows(server):
    settings = {"content.compression": "none", "content.inline_max": 0, "outbound.hold": "yes"}
    with with_bucket(server, settings) as (_, recorded):
        server.deliver(message("ordinary"), BOB)
        with server.smtp() as client:
            client.sendmail("sender@example.net", BOB, message(author="sender@example.net", body="doubtful\r\n"))
        submit(server, "far@example.net", content := long_mail("too large for a row", 300_000) + b"The last line.\r\n")
        recorded |= {"queued": content.decode(), "upload": Jmap(server, ALICE).upload(sample_site.UPLOAD)["blobId"]}
        put_script(server, 'require "fileinto"; fileinto "Archive"; # first')
    return recorded


# ---- Packing ----


def anonymous(entry):
    """The server keeps some times as those of files, so the files have the store's date too."""
    entry.uid = entry.gid = 0
    entry.mtime = WRITTEN_AT
    entry.uname = entry.gname = ""
    return None if pathlib.Path(entry.name).name.startswith("LOG") else entry


def freeze(name):
    level, write = WRITERS[name]
    with tempfile.TemporaryDirectory() as folder, Server(folder, {"tests.feature_level": level}) as server:
        server.use_clock().set_error(WRITTEN_AT - int(time.time()))
        recorded = write(server) or {}
        if server.is_running():
            server.settle().stop()
        recorded["written_at"] = int(sample_site.wall_clock(server))
        (server.folder / "recorded.json").write_text(json.dumps(recorded))

        left_out = ("data", "backup") if "engine.kind" in server.settings else ()
        with tarfile.open(STORES / f"{name}.tar.xz", "w:xz", preset=9) as archive:
            for member in PACKED:
                if (server.folder / member).exists() and member not in left_out:
                    archive.add(server.folder / member, member, filter=anonymous)


if __name__ == "__main__":
    for name in sys.argv[1:] or WRITERS:
        freeze(name)
