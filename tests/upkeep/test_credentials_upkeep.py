"""The guide's procedures for new credentials and a new CA, on S3 and RabbitMQ."""

import contextlib
import shutil
import subprocess

import pytest

from support import certificates, claims, engines
from support.findings import findings, wait_for_finding, wait_until_healthy
from support.name_server import free_port
from support.nodes import is_live
from support.patience import until
from support.server import is_free
from upkeep.guide import changing_the_ca, procedure, two_nodes, under_load
from upkeep.ring import STATE

pytestmark = [pytest.mark.soak, pytest.mark.timeout(1200)]


class Gateway:
    """Versity's S3 gateway, with TLS and with users."""

    def __init__(self, folder):
        engines.run("s3/server", "install", environment={"HOLDFAST_S3": "versitygw"})
        self.folder, self.port, self.process = folder, free_port(), None
        self.url = f"https://127.0.0.1:{self.port}"
        self.program = [STATE / "s3-versitygw/bin/versitygw", "--access", "root", "--secret", "root-secret"]
        (folder / "data/mail").mkdir(parents=True)

    def start(self, authority):
        options = ["--port", f"127.0.0.1:{self.port}", "--keep-alive", "--quiet", "--iam-dir", self.folder]
        options += ["--cert", authority / "certificate.pem", "--key", authority / "key.pem"]
        self.process = subprocess.Popen([*self.program, *options, "posix", self.folder / "data"])
        self.trust = {"SSL_CERT_FILE": authority / "ca.pem"}
        until(lambda: not is_free(self.port))

    def close(self):
        self.process.kill()
        self.process.wait()

    def admin(self, command):
        login = ["--access", "root", "--secret", "root-secret", "--endpoint-url", self.url]
        subprocess.run([self.program[0], "admin", *login, *command.split()], env=self.trust, check=True)


@pytest.fixture
def secret(tmp_path):
    (tmp_path / "secret").write_text("first\n")
    return tmp_path / "secret"


def test_s3(postgresql, secret, tmp_path):
    old, new = (certificates.make(tmp_path / name, "s3.example") for name in ("old", "new"))
    trusted = shutil.copy(old / "ca.pem", tmp_path / "ca.pem")

    def work():
        with procedure("Changing an S3 key pair") as step:
            gateway.admin("create-user --access two --secret second --role admin")
            secret.write_text("second\n")
            for server in servers:
                wait_for_finding(server, "the old key pair stays in use")
                server.deliver("Subject: between\r\n\r\n")
                server.settings["s3.access_key"] = "two"
            step(*servers)
            until(lambda: not any(map(findings, servers)), every=1)
            gateway.admin("delete-user --access one")
        with changing_the_ca(servers, trusted, new):
            gateway.close()
            gateway.start(new)

    with contextlib.closing(Gateway(tmp_path / "s3")) as gateway:
        gateway.start(old)
        gateway.admin("create-user --access one --secret first --role admin")
        settings = {"content.store": "s3", "content.inline_max": 0, "s3.endpoint": gateway.url, "s3.bucket": "mail"}
        settings |= {"s3.access_key": "one", "s3.secret_file": secret, "s3.ca_file": trusted}
        with two_nodes(tmp_path, postgresql, settings) as servers:
            under_load("S3: a new key pair and CA", servers, tmp_path, work)


@pytest.fixture
def broker(tmp_path):
    claims.take_engines()
    made = engines.RabbitMQ(tmp_path / "broker")
    made.up()
    yield made
    made.down()


def test_rabbitmq(broker, postgresql, secret, tmp_path):
    new = certificates.make(tmp_path / "new", "broker.example")
    trusted = shutil.copy(broker.ca, tmp_path / "ca.pem")
    broker.do("ctl", 1, "change_password", "guest", "first")

    def work():
        with procedure("Changing a password") as step:
            broker.do("ctl", 1, "change_password", "guest", "second")
            wait_for_finding(servers[0], "ACCESS_REFUSED")
            secret.write_text("second\n")
            step(*servers)
        with changing_the_ca(servers, trusted, new):
            broker.do("stop")
            until(lambda: not any(map(is_live, servers)), every=1)
            shutil.copytree(new, broker.folder, dirs_exist_ok=True)
            broker.start()
        until(lambda: all(map(is_live, servers)), every=1)

    settings = {"bus.hosts": broker.TLS_HOST, "bus.tls": "yes", "bus.tls_ca": trusted, "bus.password_file": secret}
    with two_nodes(tmp_path, postgresql, settings | engines.PATIENT_BUS) as servers:
        under_load("RabbitMQ: a new password and CA", servers, tmp_path, work)
        wait_until_healthy(servers[0])
