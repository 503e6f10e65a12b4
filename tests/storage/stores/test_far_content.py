"""Which requests FETCH and reclaim make of an S3 store, and when. What real stores do is in engines/test_s3.py."""

import base64
import http.server
import random
import re
import smtplib
import ssl
import threading
import urllib.parse

import pytest

from support import certificates
from support.findings import QUICK_PROBES, old_blob_id, wait_for_finding, wait_until_healthy
from support.patience import until
from support.server import Server

AT_ONCE = 4


class Objects(http.server.BaseHTTPRequestHandler):
    """Answers a get only when as many wait as the store's `company` wants."""

    def answer(self, status, content=b"", digest=""):
        self.send_response(status)
        self.send_header("Content-Length", str(len(content)))
        self.send_header("x-amz-meta-sha256", digest)
        if digest:
            self.send_header("ETag", '"etag"')
        self.end_headers()
        self.wfile.write(content)

    def do_PUT(self):
        content = self.rfile.read(int(self.headers["Content-Length"]))
        digest = self.headers["x-amz-meta-sha256"]
        if self.server.put_refusal:
            return self.answer(*self.server.put_refusal)
        if "/installation/" in self.path:
            self.server.markers.add(self.path.removeprefix("/mail/"))
        else:
            self.server.objects[self.path] = content, digest
        return self.answer(200, digest=digest)

    def answer_query(self):
        store = self.server
        query = urllib.parse.parse_qs(self.path.partition("?")[2], keep_blank_values=True)
        if store.is_revoked:
            return self.answer(403, b"<Error><Code>InvalidAccessKeyId</Code></Error>")
        if "versioning" in query:
            return self.answer(200, b"<VersioningConfiguration>%s</VersioningConfiguration>" % store.versioning)
        if "uploads" in query:
            upload = "<Upload><Key>{}</Key><UploadId>u</UploadId><Initiated>2020-01-01T00:00:00Z</Initiated></Upload>"
            items = "".join(map(upload.format, list(store.uploads)))
            return self.answer(200, f"<ListMultipartUploadsResult>{items}</ListMultipartUploadsResult>".encode())
        keys = sorted(store.markers) if query.get("prefix") == ["content/installation/"] else []
        items = "".join(f"<Contents><Key>{key}</Key></Contents>" for key in keys)
        return self.answer(200, f"<ListBucketResult>{items}</ListBucketResult>".encode())

    def do_GET(self):
        if "?" in self.path:
            return self.answer_query()
        self.server.gets.append(self.path)
        try:
            self.server.company.wait(50)
        except threading.BrokenBarrierError:
            return self.answer(403)
        if self.path not in self.server.objects:
            return self.answer(404, b"<Error><Code>NoSuchKey</Code></Error>")
        if "Range" in self.headers and not self.server.objects[self.path][0]:
            return self.answer(416)
        return self.answer(200, *self.server.objects[self.path])

    def do_POST(self):
        keys = re.findall("<Key>(.*?)</Key>", self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.server.removals.append(len(keys))
        if self.server.refusal:
            return self.answer(*self.server.refusal)
        for key in keys:
            self.server.objects.pop(f"/mail/{key}", None)
        return self.answer(200, b"<DeleteResult></DeleteResult>")

    def do_DELETE(self):
        if "?uploadId=" in self.path:
            self.server.uploads.discard(self.path.removeprefix("/mail/").partition("?")[0])
            self.answer(204)
            return
        if "/installation/" in self.path:
            self.server.markers.discard(self.path.removeprefix("/mail/"))
        else:
            self.server.removals.append(1)
            self.server.objects.pop(self.path, None)
        self.answer(204)

    def log_message(self, *arguments):
        pass


@pytest.fixture
def store(tmp_path):
    """With TLS, by an authority of its own."""
    certificates.make(tmp_path / "store", "store.example")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "store/certificate.pem", tmp_path / "store/key.pem")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Objects) as store:
        store.socket = context.wrap_socket(store.socket, server_side=True)
        store.objects, store.gets, store.company = {}, [], threading.Barrier(1)
        store.removals, store.refusal = [], None
        store.markers, store.uploads = set(), set()
        store.put_refusal, store.is_revoked, store.versioning = None, False, b""
        threading.Thread(target=store.serve_forever, args=(0.05,)).start()
        yield store
        store.shutdown()


@pytest.fixture
def far(store, tmp_path):
    (tmp_path / "secret").write_text("secret")
    settings = {
        "content.store": "s3",
        "s3.bucket": "mail",
        "s3.access_key": "key",
        "s3.secret_file": tmp_path / "secret",
        "s3.endpoint": f"https://127.0.0.1:{store.server_port}",
        "s3.ca_file": tmp_path / "store/ca.pem",
        "s3.connect_timeout": "1 min",
        "s3.stall_timeout": "1 min",
        "s3.parallel": str(AT_ONCE),
        "content.compression": "zstd",
        "content.watch_rate": "0",
        "search.index": "none",
        **QUICK_PROBES,
    }
    with Server(tmp_path, settings) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        yield server


def given_mail_that_is_not_in_memory(server, count):
    texts = [f"line of mail {number}\r\n" * 2000 for number in range(count)]
    for text in texts:
        server.deliver("Subject: far\r\n\r\n" + text)
    server.restart()
    return texts


def literals(answers):
    return [part[1].decode() for part in answers if isinstance(part, tuple)]


def test_a_fetch_of_many_gets_several_at_once_and_each_once(far, store):
    texts = given_mail_that_is_not_in_memory(far, 5 * AT_ONCE)
    store.company = threading.Barrier(AT_ONCE)
    with far.imap() as client:
        client.select("INBOX")
        assert client.fetch("1:*", "(FLAGS ENVELOPE)")[0] == "OK" and not store.gets
        for _ in range(2):
            assert literals(client.fetch("1:*", "(BODY.PEEK[TEXT])")[1]) == texts
    assert sorted(store.gets) == sorted(store.objects)


def test_one_that_is_gone_hides_none_that_was_asked_for_with_it(far, store):
    texts = given_mail_that_is_not_in_memory(far, 3)
    del store.objects[list(store.objects)[1]]
    with far.imap() as client:
        client.select("INBOX")
        kind, said = client.fetch("1:*", "(BODY.PEEK[TEXT])")
        assert kind == "NO" and b"CORRUPTION" in said[0]
        assert literals(client.response("FETCH")[1]) == texts[::2]


def test_no_part_of_a_damaged_object_is_shown(far, store):
    text = base64.encodebytes(random.Random(1).randbytes(600_000)).decode().replace("\n", "\r\n")
    far.deliver("Subject: far\r\n\r\n" + text)
    ((path, (content, digest)),) = store.objects.items()
    with far.imap() as client:
        client.select("INBOX")
        assert literals(client.fetch("1", "(BODY.PEEK[]<1000.100>)")[1])[0] in text
    for damaged in b"?" + content[1:], b"":
        store.objects[path] = damaged, digest
        far.restart()  # the cache has the sound start
        with far.imap() as client:
            client.select("INBOX")
            kind, said = client.fetch("1", "(BODY.PEEK[]<1000.100>)")
            assert kind == "NO" and b"CORRUPTION" in said[0]


@pytest.mark.parametrize(
    "refusal", [None, (200, b"<DeleteResult><Error><Code>AccessDenied</Code></Error></DeleteResult>")]
)
def test_reclaim_removes_many_at_once_or_else_each_by_itself(far, store, refusal):
    count = 17  # more than the candidates have shards
    store.refusal = refusal
    with far.imap() as client:
        for _ in range(count):
            client.append("INBOX", "(\\Deleted)", None, b"Subject: far\r\n\r\n")
        client.select("INBOX")
        client.expunge()
    far.ctl("vault", "purge", "alice@example.org", "--all")
    far.settings |= {"content.reclaim_interval": "100 ms", "content.purge_after": "0 s", "s3.tries": "1"}
    far.restart()
    until(lambda: not store.objects)
    assert max(store.removals) > 1
    assert refusal or sum(store.removals) == count


@pytest.mark.parametrize("body", [b"", b"<Error><Code>InternalError</Code></Error>"])
def test_a_200_without_proof_is_not_acknowledged(far, store, body):
    store.put_refusal = 200, body
    with pytest.raises(smtplib.SMTPDataError) as refused:
        far.deliver("Subject: far\r\n\r\n")
    assert refused.value.smtp_code == 451
    wait_for_finding(far, "writes to the object store fail")
    store.put_refusal = None
    wait_until_healthy(far)


def test_a_revoked_key_is_a_finding_on_an_idle_server(far, store):
    store.is_revoked = True
    wait_for_finding(far, "InvalidAccessKeyId")
    far.ctl("ready")
    store.is_revoked = False
    wait_until_healthy(far)


def test_a_versioned_bucket_is_a_finding_unless_it_is_allowed(far, store):
    store.versioning = b"<Status>Enabled</Status>"
    far.restart()
    wait_for_finding(far, "bucket is versioned")
    assert "bucket-versioned" in far.log_text()
    far.settings["s3.allow_versioning"] = "yes"
    far.restart()
    asked = far.metric("s3_requests_total")
    until(lambda: far.metric("s3_requests_total") > asked + 6)
    wait_until_healthy(far)


def test_unfinished_uploads_are_aborted_only_in_a_store_of_our_own(far, store):
    other = f"content/installation/{old_blob_id()}"
    store.markers.add(other)
    store.uploads |= {f"content/00/{old_blob_id()}", "content/of-another-program"}
    far.settings |= {"content.reclaim_interval": "100 ms", "health.probe_interval": "1 h"}
    far.restart()
    asked = far.metric("s3_requests_total")
    until(lambda: far.metric("s3_requests_total") > asked + 8)
    assert len(store.uploads) == 2
    store.markers.remove(other)
    until(lambda: store.uploads == {"content/of-another-program"}, 30)
