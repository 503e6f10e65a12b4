"""Every file that a setting names is read by --check, and a CA file decides whom a client trusts."""

import pathlib
import re
import subprocess

import pytest

from support import certificates
from support.patience import until
from support.receiver import Receiver
from support.server import HOLDFASTD

REFERENCE = (pathlib.Path(__file__).parents[3] / "docs/reference/settings.md").read_text()
TYPES = dict(re.findall(r"^\| `([\w.]+)` \| (text|file) \|", REFERENCE, re.M))
NEEDS = {"outbound.relay_password_file": "outbound.relay: 127.0.0.1:9\noutbound.relay_user: ann\n"}


def test_a_setting_that_is_named_like_a_file_has_that_type():
    named = {name: kind for name, kind in TYPES.items() if re.search(r"[._](file|ca|crl)$", name)}
    assert len(named) > 30 and set(named.values()) == {"file"}, named


@pytest.mark.parametrize("name", [name for name, kind in TYPES.items() if kind == "file"])
def test_a_missing_file_fails_the_check(tmp_path, name):
    config = tmp_path / "holdfast.conf"
    config.write_text(f"user: root\ndata: {tmp_path}/d\n{name}: {tmp_path}/missing\n{NEEDS.get(name, '')}")
    done = subprocess.run([HOLDFASTD, "--config", config, "--check"], capture_output=True, text=True)
    assert done.returncode == 78 and name in done.stderr, done.stderr


def test_a_ca_file_replaces_the_systems_authorities(bare_server):
    folder, key = bare_server.folder, b"a key that both know"
    own, system = (certificates.make(folder / name, "hooks.example") for name in ("own", "system"))
    hashed = subprocess.check_output(["openssl", "x509", "-noout", "-hash", "-in", system / "ca.pem"], text=True)
    (system / f"{hashed.strip()}.0").symlink_to("ca.pem")
    private, public = Receiver(key, own), Receiver(key, system)
    (folder / "key").write_bytes(key)
    (folder / "hooks").write_text(f"a {private.url}/ {folder}/key delivered\nb {public.url}/ {folder}/key delivered\n")
    bare_server.settings = {
        "domains": "example.org",
        "webhook.hooks": folder / "hooks",
        "webhook.ca_file": own / "ca.pem",
        "webhook.timeout": "1 min",
        "consumer.tries": 1,
    }
    bare_server.start(prefix=["unshare", "-m", "sh", "-ec", 'mount --bind "$0" /etc/ssl/certs; exec "$@"', system])
    bare_server.add_user("alice@example.org")
    bare_server.deliver("Subject: one\r\n\r\nhello\r\n")
    until(lambda: private.events and (public.events or bare_server.ctl_json("dead-letter", "list")["dead_letters"]))
    assert not public.events
    private.close()
    public.close()
