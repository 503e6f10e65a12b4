"""Which requests FETCH and reclaim make of an S3 store, and when. What real stores do is in engines/test_s3.py."""

import base64
import http.server
import random
import re
import ssl
import threading

import pytest

from support import certificates
from support.patience import until
from support.server import Server

AT_ONCE = 4


class Objects(http.server.BaseHTTPRequestHandler):
    """Answers a get only when as many wait as the store's `company` wants."""

    def answer(self, status, content=b"", digest=""):
        self.send_response(status)
        self.send_header("Content-Length", str(len(content)))
        self.send_header("x-amz-meta-sha256", digest)
        self.end_headers()
        self.wfile.write(content)

    def do_PUT(self):
        content = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.objects[self.path] = content, self.headers["x-amz-meta-sha256"]
        self.answer(200)

    def do_GET(self):
        if "?" in self.path:
            return self.answer(200, b"<ListBucketResult></ListBucketResult>")
        self.server.gets.append(self.path)
        try:
            self.server.company.wait(20)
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
        "s3.parallel": str(AT_ONCE),
        "content.compression": "zstd",
        "content.watch_rate": "0",
        "search.index": "none",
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
            kind, said = client.fetch("1", "(BODY.PEEK[]<1000.100>)")
            assert kind == "NO" and b"CORRUPTION" in said[0]


@pytest.mark.parametrize("refusal", [None, (200, b"<DeleteResult><Error><Code>AccessDenied</Code></Error></DeleteResult>")])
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
