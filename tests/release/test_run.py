"""./run builds and starts a working server."""

import http.client
import pathlib
import re
import signal
import smtplib
import subprocess
import time

import pytest

from support.patience import until
from support.server import OFFSETS, free_port_base, is_free
from support.smtp_peer import Remote

ROOT = pathlib.Path(__file__).parent.parent.parent


class Run:
    """./run on a directory and ports of its own."""

    def __init__(self, data, *options):
        self.base = free_port_base()
        self.data = data
        self.log = data.with_suffix(".log")
        with self.log.open("wb") as log:
            command = [ROOT / "run", "--data", data, "--port-base", str(self.base), *options]
            self.process = subprocess.Popen(command, stdout=log, stderr=log)

    def wait_until_ready(self, seconds):
        started = time.monotonic()
        while time.monotonic() - started < seconds:
            if re.search(r"^ready$.*Ctrl-C", self.log.read_text(), re.M | re.S):
                return time.monotonic() - started
            assert self.process.poll() is None, self.log.read_text()
            time.sleep(0.02)
        raise TimeoutError(self.log.read_text())

    def stop(self, seconds=30):
        self.process.send_signal(signal.SIGTERM)
        assert self.process.wait(seconds) == 0, self.log.read_text()


@pytest.mark.timeout(1200)
def test_run_gives_a_working_server_and_starts_again_without_building(tmp_path):
    first = Run(tmp_path / "var")
    first.wait_until_ready(1100)
    port = first.base + OFFSETS["smtp"]
    said = first.log.read_text()
    assert str(port) in said and "bob@example.org" in said
    commands = said[said.index("  printf") : said.index("Show the server")]
    shown = subprocess.run(["bash", "-ec", commands], capture_output=True, text=True, timeout=60, check=True)
    assert "How are you?" in shown.stdout
    first.stop()

    config = tmp_path / "var/holdfast.conf"
    assert "compatibility_level" not in config.read_text()
    config.write_text("compatibility_level: 8\n")
    again = Run(tmp_path / "var")
    again.wait_until_ready(60)
    assert "\ncompatibility_level: 8\n" in config.read_text()
    assert "Compiling" not in again.log.read_text()
    token = (tmp_path / "var/admin-token").read_text()
    client = http.client.HTTPConnection("127.0.0.1", again.base + OFFSETS["admin"])
    client.request("GET", "/v1/users", headers={"Authorization": f"Bearer {token}"})
    assert b"alice@example.org" in client.getresponse().read()
    again.stop()


@pytest.mark.timeout(1200)
def test_a_second_run_on_the_same_data_is_refused_and_writes_nothing(tmp_path):
    first = Run(tmp_path / "var")
    first.wait_until_ready(1100)
    before = {path: path.read_bytes() for path in (tmp_path / "var").iterdir() if path.suffix in (".conf", ".pem")}
    (tmp_path / "var.log").rename(tmp_path / "first.log")
    first.log = tmp_path / "first.log"
    second = Run(tmp_path / "var")
    assert second.process.wait(30) == 1
    said = second.log.read_text()
    assert said.count("\n") == 1 and f"a server is already running on {tmp_path}/var" in said
    assert before == {path: path.read_bytes() for path in before}
    first.stop()


def test_run_notices_a_server_that_another_hand_started(bare_server):
    bare_server.start()
    second = Run(bare_server.data)
    assert second.process.wait(600) == 1
    said = second.log.read_text()
    assert said.count("\n") == 1 and "already" in said
    assert not (bare_server.data / "holdfast.conf").exists()
    assert bare_server.ctl("ready").returncode == 0


@pytest.mark.timeout(1200)
def test_outbound_mail_is_held_until_a_relay_is_named(tmp_path):
    first = Run(tmp_path / "var")
    first.wait_until_ready(1100)
    with smtplib.SMTP("127.0.0.1", first.base + OFFSETS["submission"]) as client:
        client.login("alice@example.org", "holdfast")
        client.sendmail("alice@example.org", "x@example.net", "From: alice@example.org\r\n\r\nHello\r\n")
    said = first.log.read_text()
    assert "held in the queue" in said
    command = re.search(r"^  (.* queue list)$", said, re.M)[1].split()
    assert re.search(r"x@example.net +held", subprocess.check_output(command, cwd=ROOT, text=True))
    first.stop()

    with Remote() as remote:
        again = Run(tmp_path / "var", "--relay", remote.address)
        again.wait_until_ready(60)
        until(lambda: remote.mails)
        again.stop()
    assert remote.mails[0].content.startswith(b"DKIM-Signature:") and b"d=example.org" in remote.mails[0].content


def follow_the_two_node_example(run):
    said = run.log.read_text()
    [nodes] = re.findall(r"^List the nodes:  (.*) nodes$", said, re.M)
    until(lambda: subprocess.run([*nodes.split(), "health"], cwd=ROOT).returncode == 0, every=1)
    before = said[said.index("  printf") : said.index("Show the server")]
    after = said[said.index("  kill -9") : said.index("List the nodes")]
    assert "How are you?" in subprocess.check_output(["bash", "-ec", before], text=True, timeout=60)
    shown = subprocess.check_output(["bash", "-ec", after], text=True, timeout=60)
    assert "Node 1 is down." in shown and "How are you?" in shown
    assert is_free(run.base + OFFSETS["smtp"])


@pytest.mark.timeout(1200)
def test_two_nodes_over_postgresql_serve_mail_after_one_is_killed_and_start_again(tmp_path):
    for _ in range(2):
        run = Run(tmp_path / "var", "--postgres")
        try:
            run.wait_until_ready(1100)
            follow_the_two_node_example(run)
        finally:
            run.stop(120)
        assert is_free(run.base + 432)


@pytest.mark.full
@pytest.mark.timeout(2400)
def test_the_cluster_serves_mail_after_a_node_is_killed(tmp_path):
    cluster = Run(tmp_path / "var", "--cluster")
    try:
        cluster.wait_until_ready(2000)
        follow_the_two_node_example(cluster)
        metrics = [ROOT / "build/src/holdfastctl", "--data", tmp_path / "var/node2", "metrics"]
        used = r"^holdfast_(?:bus_connected|s3_requests_total|opensearch_requests_total) [1-9]"
        until(lambda: len(re.findall(used, subprocess.check_output(metrics, text=True), re.M)) == 3)
    finally:
        cluster.stop(180)
    assert all(is_free(port) for port in (9042, 9000, 9200, 5781, cluster.base + 1000 + OFFSETS["smtp"]))
