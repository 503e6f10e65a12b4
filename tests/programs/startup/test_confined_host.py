"""A server in a container has no /tmp to write to, a low soft limit on files, and no terminal."""

import pathlib
import re
import subprocess

from support import certificates
from support.server import HOLDFASTD

LARGE_MAIL = b"Subject: Photo\r\n\r\n" + (b"x" * 70 + b"\r\n") * 3000


def deliver_large_mail(server):
    server.add_domain("example.org")
    server.add_user("alice@example.org")
    server.deliver(LARGE_MAIL)
    assert server.folders("alice@example.org")["INBOX"]["messages"] == 1


def test_large_mail_needs_only_the_data_directory(bare_server):
    script = f'mount --bind {bare_server.folder} {bare_server.folder} && mount --rbind /tmp /tmp && '
    script += 'mount -o remount,bind,ro /tmp && exec "$@"'
    bare_server.start(prefix=["unshare", "--mount", "sh", "-c", script, "sh"])
    deliver_large_mail(bare_server)


def test_an_unusable_spool_directory_is_reported_before_any_large_mail(bare_server):
    spool = bare_server.folder / "spool"
    bare_server.settings = {"session.spool_directory": str(spool)}
    bare_server.start()
    assert "mail above 64 KiB is deferred" in bare_server.log_text()
    assert str(spool) in bare_server.ctl("health", check=False).stdout
    spool.mkdir()
    assert str(spool) not in bare_server.ctl("health", check=False).stdout
    deliver_large_mail(bare_server)


def test_the_soft_limit_on_files_is_raised_and_a_low_hard_limit_is_reported(bare_server):
    bare_server.start(prefix=["prlimit", "--nofile=1024:4096"])
    limits = pathlib.Path(f"/proc/{bare_server.process.pid}/limits").read_text()
    assert re.search(r"Max open files +4096 +4096", limits), limits
    assert "may open only 4096 files" in bare_server.log_text()


def test_a_key_with_a_passphrase_is_refused_without_a_prompt(tmp_path):
    folder = certificates.make(tmp_path / "tls", "mail.example.org")
    protect = ["openssl", "pkey", "-in", folder / "key.pem", "-aes256", "-passout", "pass:secret"]
    (tmp_path / "key.pem").write_bytes(subprocess.check_output(protect))
    config = tmp_path / "holdfast.conf"
    config.write_text(
        f"user: root\ndata: {tmp_path}/d\ntls.certificate: {folder}/certificate.pem\ntls.key: {tmp_path}/key.pem\n"
    )
    done = subprocess.run([HOLDFASTD, "--config", config, "--check"], input="secret\n", capture_output=True, text=True)
    assert done.returncode == 78 and "has a passphrase; remove it" in done.stderr, done.stderr
    assert "Enter PEM" not in done.stderr
