"""holdfastctl config, and the search of holdfastctl help."""

import json
import re

import pytest


def lines(server, *words):
    return server.ctl("--config", server.config, "config", *words).stdout.splitlines()


def test_changed_settings_have_their_sources(bare_server):
    server = bare_server
    server.settings |= {"memory.limit": "256 MiB", "smtp.max_hops": 7}
    server.start(prefix=["env", "HOLDFAST__SMTP__MAX_HOPS=9"])
    number = server.config.read_text().splitlines().index('  limit: "256 MiB"') + 1
    assert set(lines(server)) >= {
        f'memory.limit: "256 MiB"  # {server.config}:{number}',
        'smtp.max_hops: "9"  # HOLDFAST__SMTP__MAX_HOPS',
        f'data: "{server.data}"  # from the command line',
    }
    assert not any(line.startswith(("smtp.mx_checks", "sieve.quota", "rocksdb.cache")) for line in lines(server))
    assert lines(server, "rocksdb.cache")[0] == 'rocksdb.cache: "16 MiB"  # from memory.limit'
    first, *description = lines(server, "smtp.mx_checks")
    assert first == 'smtp.mx_checks: "yes"  # default' and all(line[0] == " " for line in description)
    assert 'sieve.quota: "1 MiB"  # default' in lines(server, "QUOTA")
    assert server.ctl("config", "hemlock", check=False).returncode == 1

    server.stop()
    done = server.ctl("--config", server.config, "config")
    assert 'smtp.max_hops: "7"' in done.stdout and "cannot see the service's environment" in done.stderr


def test_it_shows_what_waits(server):
    def waiting():
        return [re.sub(r"  # \S+", "", line) for line in lines(server) if "waits for" in line]

    server.settings |= {"net.reactors": 3, "sieve.quota": "2 MiB"}
    server.write_configuration()
    restart = 'net.reactors: "2" "3" waits for a restart'
    assert waiting() == [restart, 'sieve.quota: "1 MiB" "2 MiB" waits for a reload']
    server.reload()
    assert waiting() == [restart]

    server.config.write_text("nonsense: 1\n")
    done = server.ctl("config")
    assert 'unknown setting "nonsense"' in done.stderr and 'sieve.quota: "2 MiB"' in done.stdout


def test_secrets_are_hidden(shared_server):
    server = shared_server
    for name, value, shown in [
        ("postgresql.connection", "host=a password=hemlock user=b", "host=a password=(hidden) user=b"),
        ("postgresql.connection", r"sslpassword = 'a\' hemlock' user=b", "sslpassword =(hidden) user=b"),
        ("postgresql.connection", "postgresql://u:a@,/hemlock@host/db", "postgresql://(hidden)@host/db"),
        ("postgresql.connection", "postgresql://host/db?%70assword=hemlock", "postgresql://host/db?(hidden)"),
        ("opensearch.hosts", "http://u:hemlock@a, http://hemlock@b", "http://(hidden)@a, http://(hidden)@b"),
        ("rspamd.url", "http://u:hemlock?@a", "http://(hidden)"),
        ("health.ping_url", "https://ping.test/hemlock", "(hidden)"),
        ("outbound.relay", "u@example.org:hemlock@relay.test:587", "(hidden)"),
        ("postgresql.connection", 'Password="a hemlock"hemlock user=b', "(hidden)"),
        ("postgresql.connection", "passwd=hemlock user=b;Pwd=hemlock", "(hidden)"),
        ("redis.address", "hemlock@localhost:6379", "(hidden)"),
        ("outbound.relay", "a.test:587, [b.test]:587 u:hemlock", "(hidden)"),
        ("outbound.relay", "a.test:587, b.test:587", "a.test:587, b.test:587"),
        ("outbound.relay", "a.test:587:user:hemlock", "(hidden)"),
        ("bus.hosts", "a.test:hemlock", "(hidden)"),
        ("redis.address", "a.test:6379,hemlock", "(hidden)"),
        ("rspamd.url", "-u me:hemlock http://a.test", "(hidden)"),
        ("rspamd.url", "a.test:11333", "a.test:11333"),
        ("jmap.cors_origins", "https://a.test, *", "https://a.test, *"),
        ("s3.endpoint", "https://a.test AKIA hemlock", "(hidden)"),
        ("ldap.urls", "ldap://a.test , ldap://b.test cn=a hemlock", "(hidden)"),
        ("ldap.urls", "ldap://a.test ,  ldap://b.test", "ldap://a.test ,  ldap://b.test"),
        ("bus.hosts", "[::1]:5672, [::1], fe80::1, 192.0.2.1", "[::1]:5672, [::1], fe80::1, 192.0.2.1"),
        ("postgresql.connection", "host=a password=two hemlock", "(hidden)"),
        ("webhook.hooks", "https://chat.test/services/hemlock", "(hidden)"),
        ("s3.credentials_file", "AKIA:hemlock", "(hidden)"),
        ("tls.key", "-----BEGIN PRIVATE KEY----- hemlock", "(hidden)"),
        ("outbound.relay_user", "hemlock", "(hidden)"),
        ("outbound.relay_password_file", "hemlock", "(hidden)"),
        ("outbound.relay_password_file", "/missing/password", "/missing/password"),
        ("imap.admin_contact", "mailto:help@example.org", "mailto:help@example.org"),
        ("quota_warning.text", "Ask: help@example.org", "Ask: help@example.org"),
    ]:
        server.config.write_text("{}:\n  {}: {}\n".format(*name.split("."), json.dumps(value)))
        assert server.ctl_json("config", name)["settings"][0]["pending"] == shown
        stopped = server.ctl("--socket", server.folder / "none", "--config", server.config, "config")
        assert shown in stopped.stdout and "hemlock" not in stopped.stdout


@pytest.mark.parametrize(
    ("word", "found"),
    [
        ("password", ["holdfastctl user password", "password.min_length"]),
        ("SPAM", ["rspamd.url"]),
        ("attachment size", ["smtp.max_message"]),
        ("rotate token", ["holdfastctl token create", "admin.token_file"]),
    ],
)
def test_help_searches_commands_and_settings(bare_server, word, found):
    said = bare_server.ctl("help", *word.split()).stdout
    assert all(text in said for text in found)
    assert bare_server.ctl("help", "hemlock", check=False).returncode == 64


def test_without_a_server_the_file_in_the_data_directory_is_read(bare_server):
    bare_server.data.mkdir(exist_ok=True)
    (bare_server.data / "holdfast.conf").write_text("smtp:\n  max_hops: 7\n")
    assert 'smtp.max_hops: "7"' in bare_server.ctl("config").stdout
