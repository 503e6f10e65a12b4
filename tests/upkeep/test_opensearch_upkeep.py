"""The guide's procedures for a cluster of three OpenSearch hosts, with one replica."""

import concurrent.futures
import contextlib
import json
import shlex
import subprocess
import threading

import pytest

from support import engines
from support.patience import until
from support.postgresql import new_address
from upkeep.guide import procedure, two_nodes, under_load
from upkeep.ring import STATE, java

pytestmark = [pytest.mark.soak, pytest.mark.timeout(1800)]


class Host:
    unit = "opensearch"

    def __init__(self, folder, address, members):
        self.folder, self.url, self.process = folder / address, f"http://{address}:9200", None
        settings = {
            "node.name": address,
            "network.host": address,
            "http.type": "netty4",
            "transport.type": "netty4",
            "discovery.seed_hosts": members,
            "cluster.initial_cluster_manager_nodes": members,
            "cluster.routing.allocation.disk.threshold_enabled": False,
        }
        (self.folder / "config").mkdir(parents=True)
        (self.folder / "config/opensearch.yml").write_text(json.dumps(settings, indent=1))

    def launch(self):
        jars = max((STATE / "opensearch").glob("lib-2*[0-9]"))
        command = [*java(), "-Xmx384m", "-cp", f"{jars}/classes:{jars}/*", "Launcher", self.folder]
        with (self.folder / "log").open("a") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, cwd=self.folder)

    def has_members(self, count):
        assert self.process.poll() is None, (self.folder / "log").read_text()
        command = ["curl", "--noproxy", "*", "--fail", f"{self.url}/_cluster/health?wait_for_nodes={count}"]
        return subprocess.run(command, capture_output=True, check=False).returncode == 0

    def start(self):
        self.launch()
        until(lambda: self.has_members(3), 300, every=1)

    def stop(self):
        self.process.terminate()
        self.process.wait()

    def kill(self):
        self.process.kill()
        self.process.wait()

    def type(self, command):
        subprocess.run([*shlex.split(command.replace("URL", self.url)), "--noproxy", "*"], check=True)


@pytest.fixture
def hosts(tmp_path):
    engines.run("opensearch/server", "install")
    members = [new_address() for _ in range(3)]
    made = [Host(tmp_path, address, members) for address in members]
    with contextlib.ExitStack() as stack:
        for host in made:
            host.launch()
            stack.callback(host.kill)
        until(lambda: all(host.has_members(3) for host in made), 300, every=1)
        yield made


def deliver_and_search(servers):
    """Every second message has the word."""
    with servers[1].imap() as client:
        count = int(client.select("INBOX")[1][0]) + 1
        servers[0].deliver(f"Subject: {count}\r\n\r\n{'needle' if count % 2 else 'haystack'}\r\n")
        client.select("INBOX")
        assert list(map(int, client.search(None, "BODY", "needle")[1][0].split())) == list(range(1, count + 1, 2))


@contextlib.contextmanager
def searching(servers):
    is_done = threading.Event()

    def repeat():
        while not is_done.wait(0.5):
            deliver_and_search(servers)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        searches = pool.submit(repeat)
        try:
            yield
        finally:
            is_done.set()
        searches.result()


def wait_until_index_answers(servers):
    def reads_no_message():
        before = servers[1].metric("search_content_reads_total")
        with servers[1].imap() as client:
            assert int(client.select("INBOX")[1][0]) > 10
            assert client.search(None, "BODY", "absent")[1] == [b""]
        return servers[1].metric("search_content_reads_total") == before

    until(reads_no_message, every=1)


def test_a_rolling_restart_and_the_loss_of_a_host(hosts, postgresql, tmp_path):
    def work():
        with procedure("Losing an OpenSearch host") as after_loss:
            with searching(servers):
                for host in hosts:
                    with procedure("Restarting OpenSearch") as step:
                        step(host)
                        step(host)
                hosts.pop(0).kill()
                until(lambda: hosts[0].has_members(2))
                after_loss(hosts[0])
            for server in servers:
                server.settings["opensearch.hosts"] = " ".join(host.url for host in hosts)
            after_loss(*servers)
        deliver_and_search(servers)
        wait_until_index_answers(servers)

    settings = {"search.index": "opensearch", "search.batch": 1}
    settings |= {"opensearch.hosts": " ".join(host.url for host in hosts), "opensearch.replicas": 1}
    with two_nodes(tmp_path, postgresql, settings) as servers:
        under_load("OpenSearch: a rolling restart and the loss of a host, with exact searches", servers, tmp_path, work)
