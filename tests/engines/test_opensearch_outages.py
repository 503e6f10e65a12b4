"""Removals, the write alias, failover and resharding while OpenSearch fails or is changed."""

import contextlib
import http.client
import http.server
import json
import threading

import pytest

from support.engines import PATIENT_OPENSEARCH
from support.findings import QUICK_PROBES, findings, run_task, wait_for_finding, wait_until_healthy
from support.mailbox import Mailbox
from support.patience import timed, until
from support.relay import Relay
from support.searching import fill, mail, wait_for_index
from support.server import Server

URL = "http://127.0.0.1:9200"


def send(method, path, body=None, kind="application/json"):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", 9200, timeout=60)) as connection:
        connection.request(method, path, body, {"Content-Type": kind})
        response = connection.getresponse()
        return response.status, response.read()


def request(method, path, body=None):
    status, answer = send(method, path, body and json.dumps(body))
    assert status < 300, answer
    return json.loads(answer)


class HttpRelay(http.server.BaseHTTPRequestHandler):
    """Passes requests to OpenSearch, unless the server's `refuses(path, body)` says to answer 503."""

    def relay(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.server.refuses(self.path, body):
            self.server.refused += 1
            status, answer = 503, b"{}"
        else:
            status, answer = send(self.command, self.path, body, self.headers.get("Content-Type", "application/json"))
        with contextlib.suppress(ConnectionError):
            self.send_response(status)
            self.send_header("Content-Length", str(len(answer)))
            self.end_headers()
            self.wfile.write(answer)

    do_GET = do_PUT = do_POST = do_DELETE = relay

    def log_message(self, *arguments):
        pass


@pytest.fixture
def relay(opensearch_engine):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), HttpRelay) as relay:
        relay.refuses, relay.refused = lambda path, body: False, 0
        relay.url = f"http://127.0.0.1:{relay.server_port}"
        threading.Thread(target=relay.serve_forever, args=(0.05,)).start()
        yield relay
        relay.shutdown()


@contextlib.contextmanager
def indexed(folder, name, hosts, timeouts=PATIENT_OPENSEARCH):
    """A mailbox with 12 indexed messages."""
    settings = {"search.index": "opensearch", "opensearch.hosts": hosts, "opensearch.name": name, **timeouts}
    settings["search.batch"] = 1  # a single change must cause the request that fails
    with Server(folder, {**settings, "opensearch.replicas": "0", **QUICK_PROBES}) as server:
        server.start()
        server.add_domain("example.org")
        mailbox = Mailbox(server, "alice@example.org")
        fill(mailbox)
        wait_for_index(mailbox)
        yield mailbox


def documents(name):
    request("POST", f"/{name}-write/_refresh")
    return request("POST", f"/{name}-write/_count", {"query": {"exists": {"field": "uid"}}})["count"]


def indexes(name):
    return set(request("GET", f"/{name}-*/_alias"))


@pytest.mark.parametrize("what", ["folder", "user", "rebuild"])
@pytest.mark.full
def test_a_failed_removal_is_finished_after_a_restart(relay, tmp_path, what):
    name = f"removed-{what}"
    with indexed(tmp_path, name, relay.url) as mailbox:
        server = mailbox.server
        client = server.imap()
        client.create("Old")
        client.select("INBOX")
        client.copy("1:5", "Old")
        until(lambda: documents(name) == 17)
        wait_for_index(mailbox)
        relay.refuses = lambda path, body: "_delete_by_query" in path
        if what == "folder":
            client.delete("Old")
        client.logout()
        if what == "user":
            server.ctl("user", "remove", mailbox.address)
        elif what == "rebuild":
            server.ctl("task", "submit", "reindex", mailbox.address)
        until(lambda: relay.refused >= 6, 20)
        server.stop()
        relay.refuses = lambda path, body: False
        server.start()
        until(lambda: documents(name) == {"folder": 12, "user": 0, "rebuild": 17}[what], 40)


def test_a_folder_that_was_never_covered_leaves_no_documents(relay, tmp_path):
    def refuses_after_bulk(path, body):
        bulks.append("_bulk" in path)
        return any(bulks) and "if_seq_no" in path

    bulks = []
    with indexed(tmp_path, "uncovered", relay.url) as mailbox, mailbox.server.imap() as client:
        relay.refuses = refuses_after_bulk
        client.create("Old")
        client.append("Old", None, None, mail(1))
        until(lambda: relay.refused >= 5)
        assert documents("uncovered") == 13
        client.delete("Old")
        relay.refuses = lambda path, body: False
        until(lambda: documents("uncovered") == 12)


def test_a_bulk_of_deletes_creates_no_index(relay, tmp_path):
    def deletes_the_index_first(path, body):
        if b'{"delete"' in body and not deleted.is_set():
            request("DELETE", f"/{indexes('deleted').pop()}")
            deleted.set()
        return False

    deleted = threading.Event()
    with indexed(tmp_path, "deleted", relay.url) as mailbox, mailbox.server.imap() as client:
        relay.refuses = deletes_the_index_first
        client.select("INBOX")
        client.store("1", "+FLAGS", "\\Deleted")
        client.expunge()
        assert deleted.wait(90)
        until(lambda: send("GET", "/_alias/deleted-write")[0] == 200 and documents("deleted") == 11)
        assert "opensearch-alias-was-index" not in mailbox.server.log_text()


def test_an_index_under_the_name_of_the_alias_is_reported_and_removed(opensearch_engine, tmp_path):
    with indexed(tmp_path, "impostor", URL) as mailbox:
        request("DELETE", f"/{indexes('impostor').pop()}")
        request("PUT", "/impostor-write")
        wait_for_finding(mailbox.server, "under the name of the write alias")
        mailbox.server.deliver(mail(13))
        until(lambda: send("GET", "/_alias/impostor-write")[0] == 200 and documents("impostor") == 13)
        wait_until_healthy(mailbox.server)


@pytest.mark.full
def test_a_hung_host_is_failed_over_and_reported(opensearch_engine, tmp_path):
    with (
        Relay(("127.0.0.1", 9200)) as proxy,
        indexed(tmp_path, "hung", f"http://127.0.0.1:{proxy.port} {URL}", {}) as mailbox,
    ):
        proxy.delay_s = 60
        mailbox.server.deliver(mail(13))
        until(lambda: documents("hung") == 13, 30)
        wait_for_finding(mailbox.server, f"127.0.0.1:{proxy.port}")
        assert timed(findings, mailbox.server)[1] < 3
        mailbox.server.ctl("ready")
        proxy.delay_s = 0
        wait_until_healthy(mailbox.server)


@pytest.mark.full
def test_reindex_moves_to_the_configured_number_of_shards(opensearch_engine, tmp_path):
    with indexed(tmp_path, "sharded", URL) as mailbox:
        for shards in "3", "3", "1":
            mailbox.server.settings["opensearch.shards"] = shards
            mailbox.server.restart()
            run_task(mailbox.server, "reindex")
            (settings,) = request("GET", "/sharded-*/_settings").values()
            assert settings["settings"]["index"]["number_of_shards"] == shards
            until(lambda: documents("sharded") == 12)
