"""Mail reaches OpenSearch in batches, and in requests that it accepts."""

import http.client
import http.server
import threading
import uuid

import pytest

from engines.test_opensearch import SETTINGS, URL, request
from support.engines import PATIENT_OPENSEARCH
from support.searching import varied_lines
from support.server import Server

ALICE = "alice@example.org"
LIMIT = 100_000


class Limiter(http.server.BaseHTTPRequestHandler):
    """A proxy with a low http.max_content_length."""

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, answer = 413, b""
        if len(body) <= LIMIT:
            link = http.client.HTTPConnection(URL.removeprefix("http://"))
            link.request(self.command, self.path, body, {"Content-Type": "application/json"})
            response = link.getresponse()
            status, answer = response.status, response.read()
            link.close()
        self.send_response(status)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    do_GET = do_PUT = do_POST = do_DELETE = forward  # noqa: N815


@pytest.fixture
def batched(opensearch_engine, tmp_path):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Limiter) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        own = {"opensearch.hosts": f"http://127.0.0.1:{proxy.server_port}", "opensearch.name": uuid.uuid4().hex}
        more = {"domains": "example.org", "search.threads": 2, "search.batch": 16}
        with Server(tmp_path, SETTINGS | PATIENT_OPENSEARCH | own | more) as server:
            server.use_clock()
            server.start().add_user(ALICE)
            server.skip_time(1)
            yield server
        proxy.shutdown()


def deliver(server, count, lines=1):
    for _ in range(count):
        server.deliver("Subject: one\r\n\r\na telescope\r\n" + varied_lines(lines), to=ALICE)


def indexed(server):
    server.skip_time(1)
    return request("GET", f"/{server.settings['opensearch.name']}-write/_count?q=uid:*")["count"]


def found(server):
    with server.imap(ALICE) as client:
        client.select("INBOX")
        return len(client.search(None, "BODY", "elescop")[1][0].split())


@pytest.mark.full
def test_a_batch_a_search_a_purge_and_a_day_each_bring_the_index_up_to_date(batched):
    deliver(batched, 15)
    assert indexed(batched) == 0
    deliver(batched, 1)
    assert indexed(batched) == 16
    deliver(batched, 2)
    assert (indexed(batched), found(batched), indexed(batched)) == (16, 18, 18)

    with batched.imap(ALICE) as client:
        client.select("INBOX")
        client.store("1", "+FLAGS", r"(\Deleted)")
        client.expunge()
    assert indexed(batched) == 18
    batched.ctl("vault", "purge", ALICE, "--all")
    assert indexed(batched) == 17

    deliver(batched, 1)
    batched.kill()
    batched.clock.skip(3600)
    batched.start()
    assert indexed(batched) == 17
    for _ in range(5):
        batched.skip_time(4 * 3600)
    assert indexed(batched) == 18


def test_too_large_a_bulk_is_divided_and_too_large_a_message_is_left_out(batched):
    deliver(batched, 1, lines=20_000)
    deliver(batched, 15, lines=1000)
    assert (indexed(batched), found(batched)) == (16, 16)
    assert batched.metric("index_refused_total") == 1
