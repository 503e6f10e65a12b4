"""What `holdfastd --check` accepts and refuses with consistency.preset: pop3-multi-dc."""

import subprocess

import pytest

from support.server import HOLDFASTD, Server

pytestmark = pytest.mark.embedded("it only checks the settings of its own engine")

PROFILE = {
    "engine.kind": "cassandra",
    "consistency.preset": "pop3-multi-dc",
    "consistency.data_centre": "dc1",
    "cassandra.contact_points": "127.0.0.1",
    "cassandra.replication": "dc1=3, dc2=3",
    "imap.listen": "",
    "imap.listen_tls": "",
    "jmap.listen": "",
    "jmap.listen_tls": "",
    "quota_warning.thresholds": "",
}


def check(folder, settings):
    server = Server(folder, {**PROFILE, **settings})
    server.everywhere = {}
    server.write_configuration()
    command = [HOLDFASTD, "--config", server.config, "--data", server.data, "--check"]
    return subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)


@pytest.mark.parametrize("settings", [{}, {"content.vault": "no", "search.index": "none"}])
def test_the_defaults_are_accepted(tmp_path, settings):
    done = check(tmp_path, settings)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize(
    ("setting", "value", "reason"),
    [
        ("imap.listen", "127.0.0.1:1143", "IMAP needs UIDs"),
        ("jmap.listen", "127.0.0.1:1088", "JMAP needs folders"),
        ("imap.listen_tls", "127.0.0.1:1993", "IMAP needs UIDs"),
        ("search.index", "opensearch", "POP3 cannot search"),
        ("content.vault", "yes", "no record of deleted mail"),
        ("quota_warning.thresholds", "80", "change log"),
        ("webhook.hooks", "hooks", "change log"),
        ("rspamd.learn_url", "http://127.0.0.1:11334", "no Junk folder"),
        ("engine.kind", "rocksdb", "requires engine.kind: cassandra"),
    ],
)
def test_an_unsupported_feature_is_refused_with_the_reason(tmp_path, setting, value, reason):
    done = check(tmp_path, {setting: value})
    assert done.returncode != 0
    assert setting in done.stderr
    assert reason in done.stderr
