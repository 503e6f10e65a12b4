"""Starting, stopping, reloading; one process for each directory; the number of its format."""

import base64
import contextlib
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl
import struct
import subprocess

import pytest

from support import certificates
from support.clock import Clock
from support.patience import until
from support.server import HOLDFASTD, Server


def test_a_second_server_on_the_same_data_is_refused(server, tmp_path):
    second = Server(tmp_path)
    second.log = tmp_path / "second.log"
    second.start(wait=False)
    assert second.process.wait(30) != 0
    assert "another holdfastd is running on" in second.log_text()
    assert server.ctl("ready").returncode == 0


def test_data_of_a_newer_holdfast_is_refused(bare_server):
    bare_server.start()
    bare_server.stop()
    (bare_server.data / "FORMAT").write_text("999\n")
    bare_server.start(wait=False)
    assert bare_server.process.wait(30) == 78
    assert "was written by a newer Holdfast" in bare_server.log_text()


@pytest.mark.settings({"session.shutdown_grace": "10 min"})  # longer than stop() waits
def test_a_clean_stop_ends_at_once_and_a_start_finds_everything(server):
    server.deliver("Subject: kept\r\n\r\nbody\r\n")
    server.stop()
    server.start()
    assert server.folders("alice@example.org")["INBOX"]["messages"] == 1


def test_content_is_found_wherever_it_was_put(bare_server):
    """Large mail is in files whatever is set, small mail where content.store said when it came."""
    small, large = ("Subject: filed\r\n\r\n" + "".join(f"{os.urandom(32).hex()}\r\n" for _ in range(lines)) for lines in (4, 42000))
    bare_server.start()
    bare_server.add_domain("example.org")
    bare_server.add_user("alice@example.org")
    for store, files in (("rocksdb", 1), ("file", 3), ("rocksdb", 4)):
        bare_server.settings = {"content.store": store}
        bare_server.kill()
        bare_server.start()
        bare_server.deliver(small)
        bare_server.deliver(large)
        assert sum(path.is_file() for path in (bare_server.data / "content").rglob("*")) == files
    with bare_server.imap() as client:
        client.select()
        assert [item[1].split(b"\r\n\r\n", 1)[1] for item in client.fetch("1:*", "(BODY.PEEK[])")[1][::2]] == [
            content.split("\r\n\r\n", 1)[1].encode() for content in (small, large) * 3
        ]


def test_what_a_full_mailbox_does_not_take_is_not_written(server):
    """Else a client that tries again and again fills the disk."""
    server.ctl("user", "quota", "alice@example.org", "100000", "0")
    with server.imap() as client:
        assert client.append("INBOX", None, None, b"Subject: large\r\n\r\n" + base64.encodebytes(os.urandom(400_000)))[0] == "NO"
    assert not any(path.is_file() for path in (server.data / "content").rglob("*"))


def test_sigint_stops_like_sigterm(server):
    server.process.send_signal(signal.SIGINT)
    assert server.process.wait(30) == 0
    server.start()


def test_a_reload_takes_up_what_may_change_and_names_the_rest(server):
    server.settings = {"log.level": "debug", "net.reactors": "3"}
    said = server.reload()
    assert "reloaded" in said and "net.reactors" in said


@pytest.mark.alarms
def test_a_reload_of_a_broken_file_changes_nothing(server):
    server.settings = {"log.level": "loud"}
    assert "reload-failed" in server.reload()
    assert server.ctl("ready").returncode == 0


def certificate(server):
    """What it shows to who asks."""
    with socket.create_connection(("127.0.0.1", server.port("imap_tls"))) as plain:
        with server.tls_context().wrap_socket(plain) as secure:
            return secure.getpeercert(binary_form=True)


def renew(server, days, days_ago=0):
    clock = Clock(server.folder)
    clock.set_error(-days_ago * 86400)
    subprocess.run(
        clock.prefix
        + ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]
        + ["-subj", "/CN=new", "-days", str(days), "-keyout", server.folder / "key.pem"]
        + ["-addext", "subjectAltName=DNS:mail.example.org", "-out", server.folder / "certificate.pem"],
        check=True,
        capture_output=True,
    )


def findings(server):
    return server.ctl_json("health")["findings"]


def test_a_reload_takes_up_a_new_certificate_and_tells_when_it_ends(server):
    before = certificate(server)
    assert findings(server) == []
    renew(server, 6)
    server.reload()
    assert findings(server) == []
    renew(server, 90, days_ago=88)
    server.reload()
    assert certificate(server) != before
    assert any(finding.startswith("a certificate expires on ") for finding in findings(server))
    assert server.ctl("health", check=False).returncode == 1
    renew(server, 90)
    server.reload()
    assert findings(server) == []


@pytest.mark.alarms
def test_a_reload_without_a_certificate_leaves_the_old_one_and_is_a_finding(server):
    renew(server, 90, days_ago=88)
    server.reload()
    before = certificate(server)
    server.settings = {"tls.certificate": "", "tls.key": "", "log.level": "debug"}
    assert "reload-failed" in server.reload()
    assert certificate(server) == before
    assert any("the last reload failed" in finding for finding in findings(server))
    told = server.ctl("health", check=False).stdout
    assert len(findings(server)) == 2 and all(f"{finding}\n" in told for finding in findings(server))
    server.deliver("Subject: x\r\n\r\n")
    assert " debug " not in server.log_text()  # nothing else was changed either
    server.settings = {}
    server.reload()
    assert len(findings(server)) == 1


BALANCER = "127.0.0.2"


def through_balancer(server, name, header):
    client = socket.create_connection(("127.0.0.1", server.port(name)), 60, source_address=(BALANCER, 0))
    client.sendall(header)
    return client


def peers(server):
    return {session["peer"] for session in server.ctl_json("session", "list")["sessions"]}


@pytest.mark.alarms
def test_a_load_balancer_says_who_the_client_is(server):
    server.settings = {
        "net.proxies": f"192.0.2.1, {BALANCER}",
        "admin.listen": f"127.0.0.1:{server.port('admin')}",
    }
    server.restart()
    line = b"PROXY TCP4 203.0.113.7 198.51.100.1 4711 143\r\n"
    binary = b"\r\n\r\n\0\r\nQUIT\n\x21\x21" + struct.pack(">H", 36)
    binary += socket.inet_pton(socket.AF_INET6, "2001:db8::7") + bytes(16) + struct.pack(">HH", 4711, 993)
    with (
        through_balancer(server, "imap", line) as plain,
        server.tls_context().wrap_socket(through_balancer(server, "imap_tls", binary)) as secured,
    ):
        assert plain.recv(1000).startswith(b"* OK") and secured.recv(1000).startswith(b"* OK")
        assert peers(server) == {"203.0.113.7", "2001:db8::7"}
        # The balancer is on this machine, the client is not.
        plain.sendall(b"a LOGIN alice@example.org holdfast\r\n")
        assert b"PRIVACYREQUIRED" in plain.recv(1000)
    with through_balancer(server, "imap", b"a NOOP\r\n") as silent, contextlib.suppress(ConnectionResetError):
        assert silent.recv(1000) == b""
    assert "proxy-header-missing" in server.log_text()
    with through_balancer(server, "admin", b"GET /ready HTTP/1.0\r\n\r\n") as asks:
        assert b" 200 " in asks.recv(1000)
    with server.imap() as direct:
        assert direct.noop()[0] == "OK"


def test_a_balancer_is_named_by_its_network_and_may_split_the_header(server):
    server.settings = {"net.proxies": "127.0.0.2/31"}
    server.restart()
    binary = b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c" + socket.inet_aton("203.0.113.7") + bytes(8)
    for header in (b"PROXY TCP4 203.0.113.7 198.51.100.1 4711 143\r\n", binary):
        for cut in (3, 14, len(header) - 1):
            with through_balancer(server, "imap", header[:cut]) as client, client.makefile("rb") as lines:
                # A later connection is served only after the first part has been read.
                server.imap(None).logout()
                client.sendall(header[cut:] + b"a NOOP\r\n")
                assert lines.readline().startswith(b"* OK") and lines.readline().startswith(b"a OK")
                assert "203.0.113.7" in peers(server)


@pytest.mark.alarms
def test_a_renewed_certificate_is_served_without_a_signal(server, tmp_path):
    server.settings = {"tls.check_interval": "50 ms"}
    server.restart()
    renewed = certificates.make(tmp_path / "renewed", "mail.example.org")

    def served():
        return ssl.get_server_certificate(("127.0.0.1", server.port("imap_tls")))

    old = served()
    os.replace(renewed / "key.pem", server.folder / "key.pem")
    until(lambda: "certificate-not-renewed" in server.log_text())
    assert served() == old
    os.replace(renewed / "certificate.pem", server.folder / "certificate.pem")
    until(lambda: served() == (server.folder / "certificate.pem").read_text())


@pytest.mark.parametrize("user", [None, "nobody"])
@pytest.mark.ci
def test_as_root_it_becomes_the_user_it_is_told_or_refuses(tmp_path, user):
    assert os.geteuid() == 0, "this test needs root to start the server as root"
    folder = pathlib.Path("/tmp") / f"holdfast-user-{os.getpid()}"
    folder.mkdir()
    folder.chmod(0o755)
    try:
        with Server(folder) as made:
            made.settings = {"user": user or ""}
            made.start(wait=False)
            if not user:
                assert made.process.wait(30) == 78
                assert 'the setting "user" is not set' in made.log_text()
                return
            made.wait_until_ready()
            made.stop()
            # A start that fails leaves nothing that the next one may not read.
            shutil.rmtree(made.data)
            for name in ("certificate.pem", "key.pem"):
                (folder / name).unlink()
            with socket.create_server(("127.0.0.1", made.port("pop3"))):
                made.start(wait=False)
                assert made.process.wait(30) != 0
            made.start()
            status = pathlib.Path(f"/proc/{made.process.pid}/status").read_text()
            assert re.search(r"^Uid:\s+(?!0)(\d+)\s+\1\s+\1\s+\1$", status, re.M)
            # It will read them again.
            before = certificate(made)
            renew(made, 90)
            shutil.chown(folder / "key.pem", user)
            assert "reloaded" in made.reload() and certificate(made) != before
            made.stop()
            shutil.chown(folder / "key.pem", "root")
            check = subprocess.run(
                [HOLDFASTD, "--config", made.config, "--check"], capture_output=True, text=True, timeout=30
            )
            assert check.returncode == 78 and "key.pem cannot be read by nobody: Permission denied" in check.stderr
    finally:
        shutil.rmtree(folder)
