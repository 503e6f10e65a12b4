"""The guide's procedures for OpenSearch: on three hosts with one replica, and on one with the security plugin."""

import concurrent.futures
import contextlib
import json
import re
import shlex
import shutil
import subprocess
import threading

import pytest

from support import certificates, engines
from support.findings import wait_for_finding, wait_until_healthy
from support.patience import until
from support.postgresql import new_address
from upkeep.guide import GUIDE, changing_the_ca, procedure, two_nodes, under_load
from upkeep.ring import STATE, java

pytestmark = [pytest.mark.soak, pytest.mark.timeout(1800)]


class Host:
    unit = "opensearch"
    libraries = plugins = curl_options = ()

    def __init__(self, folder, address, members):
        self.folder, self.url, self.process = folder / address, f"http://{address}:9200", None
        self.size = len(members)
        self.settings = {
            "node.name": address,
            "network.host": address,
            "http.type": "netty4",
            "transport.type": "netty4",
            "discovery.seed_hosts": members,
            "cluster.initial_cluster_manager_nodes": members,
            "cluster.routing.allocation.disk.threshold_enabled": False,
        }
        (self.folder / "config").mkdir(parents=True)

    def launch(self):
        (self.folder / "config/opensearch.yml").write_text(json.dumps(self.settings, indent=1))
        jars = max((STATE / "opensearch").glob("lib-2*[0-9]"))
        path = ":".join([f"{jars}/classes", *(f"{folder}/*" for folder in (jars, *self.libraries))])
        command = [*java(), "-Xmx384m", "-cp", path, "Launcher", self.folder, *self.plugins]
        with (self.folder / "log").open("a") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, cwd=self.folder)

    def has_members(self, count):
        assert self.process.poll() is None, (self.folder / "log").read_text()
        return self.request("GET", f"_cluster/health?wait_for_nodes={count}").returncode == 0

    def request(self, method, path, *options):
        command = ["curl", "--noproxy", "*", "--fail-with-body", *self.curl_options, "-X", method, *options]
        return subprocess.run([*command, f"{self.url}/{path}"], capture_output=True, check=False)

    def start(self):
        self.launch()
        until(lambda: self.has_members(self.size), 300, every=1)

    def stop(self):
        self.process.terminate()
        self.process.wait()

    def kill(self):
        self.process.kill()
        self.process.wait()

    def type(self, command):
        subprocess.run([*shlex.split(command.replace("URL", self.url)), "--noproxy", "*"], check=True)


class SecureHost(Host):
    """Has the security plugin, with the users of its sample configuration."""

    libraries = (STATE / "opensearch/security",)
    plugins = ("org.opensearch.security.OpenSearchSecurityPlugin",)

    def __init__(self, folder, address):
        super().__init__(folder, address, [address])
        self.address, self.url = address, f"https://{address}:9200"
        shutil.copytree(self.libraries[0] / "config", self.folder / "config/opensearch-security")
        del self.settings["http.type"], self.settings["transport.type"]

        own = {"allow_default_init_securityindex": True, "restapi.roles_enabled": ["all_access"]}
        own |= {"ssl.http.enabled": True, "ssl.transport.enforce_hostname_verification": False}
        for layer in "http", "transport":
            for kind, name in ("cert", "certificate"), ("key", "key"), ("trustedcas", "ca"):
                own[f"ssl.{layer}.pem{kind}_filepath"] = f"{name}.pem"
        self.settings |= {f"plugins.security.{name}": value for name, value in own.items()}
        self.curl_options = ["--cacert", self.folder / "config/ca.pem", "--user", "admin:admin"]

    def install_certificate(self, authority):
        for name in "ca.pem", "key.pem":
            shutil.copy(authority / name, self.folder / "config")
        (self.folder / "config/certificate.pem").write_bytes(certificates.sign(authority, f"IP:{self.address}"))

    def set_up_user(self, password):
        """Sends the requests of the search guide, which create the role and the user, or change its password."""
        guide = GUIDE.with_name("search.md").read_text()
        requests = re.findall(r"^    PUT (_plugins/\S+)\n(.+?)\n\n", guide, re.M | re.S)
        assert len(requests) == 2
        for path, body in requests:
            done = self.request("PUT", path, "--json", body.replace("…", password))
            assert done.returncode == 0, done.stdout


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


def test_a_new_password_and_ca(postgresql, tmp_path):
    old, new = (certificates.make(tmp_path / name, "search.example") for name in ("old", "new"))
    trusted = shutil.copy(old / "ca.pem", tmp_path / "ca.pem")
    secret = tmp_path / "secret"
    secret.write_text("Quartz-Lantern-41\n")

    def work():
        with searching(servers):
            with procedure("Changing a password") as step:
                host.set_up_user("Copper-Meadow-73")
                wait_for_finding(servers[0], "401")
                secret.write_text("Copper-Meadow-73\n")
                step(*servers)
            for server in servers:
                wait_until_healthy(server)
            with changing_the_ca(servers, trusted, new):
                host.stop()
                host.install_certificate(new)
                host.start()
        deliver_and_search(servers)
        wait_until_index_answers(servers)

    engines.run("opensearch/server", "install-security")
    host = SecureHost(tmp_path, new_address())
    host.install_certificate(old)
    settings = {"search.index": "opensearch", "search.batch": 1, "opensearch.hosts": host.url, "opensearch.replicas": 0}
    settings |= {"opensearch.user": "holdfast", "opensearch.password_file": secret, "opensearch.ca_file": trusted}
    with contextlib.ExitStack() as stack:
        stack.callback(host.kill)
        host.start()
        host.set_up_user(secret.read_text().strip())
        servers = stack.enter_context(two_nodes(tmp_path, postgresql, settings))
        for _ in range(11):
            deliver_and_search(servers)
        under_load("OpenSearch: a new password and CA, with exact searches", servers, tmp_path, work)

        # The guide's role must also allow a new index, and the removal of the old one.
        servers[0].ctl("reindex", "all", seconds=300)
        wait_until_index_answers(servers)
        for server in servers:
            wait_until_healthy(server)
