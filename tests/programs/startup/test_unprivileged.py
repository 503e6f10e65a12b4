"""What only root may use is reported by --check, and stops a server that root starts for another user."""

import pathlib
import shutil
import subprocess
import tempfile

import pytest

import support.server
from support import certificates
from support.server import Server

pytestmark = pytest.mark.ci


@pytest.fixture
def folder():
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        pathlib.Path(name).chmod(0o755)
        yield pathlib.Path(name)


def assert_refused(server, reason):
    server.start(wait=False)
    assert server.process.wait(60) != 0 and reason in server.log_text()

    command = [support.server.HOLDFASTD, "--check", "--config", server.config, "--data", server.data]
    said = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stderr
    assert reason in said, said


def test_the_user_must_be_able_to_execute_the_program(folder, monkeypatch):
    program = pathlib.Path(shutil.copy(support.server.HOLDFASTD, folder))
    program.chmod(0o700)
    monkeypatch.setattr(support.server, "HOLDFASTD", program)
    with Server(folder, {"user": "nobody"}) as server:
        assert_refused(server, "may not execute")


def test_the_user_must_be_able_to_read_the_authorities(folder, tmp_path):
    authorities = pathlib.Path(shutil.copy(certificates.make(tmp_path, "mx.example.net") / "ca.pem", folder))
    authorities.chmod(0o600)
    with Server(folder, {"user": "nobody", "outbound.enabled": "yes", "outbound.ca_file": authorities}) as server:
        assert_refused(server, "outbound.ca_file")


def test_an_open_control_socket_still_admits_no_other_user(folder):
    with Server(folder) as server:
        server.start()
        for path in (server.data, server.data / "control"):
            path.chmod(0o777)
        command = [
            "curl",
            "-qs",
            "--noproxy",
            "*",
            "--unix-socket",
            server.data / "control",
            "http://localhost/v1/users",
        ]
        assert b'"users"' in subprocess.check_output(command)
        assert b"access denied" in subprocess.check_output(command, user="nobody")
