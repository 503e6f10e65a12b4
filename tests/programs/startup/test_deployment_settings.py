"""Settings from the environment, listed domains, TLS policy, published documents and the operator's metrics."""

import imaplib
import os
import socket
import ssl
import subprocess
from xml.etree import ElementTree

import pytest

from support import certificates
from support.findings import findings
from support.jmap import fetch
from support.patience import until
from support.server import HOLDFASTD, Server


@pytest.fixture(scope="module")
def deployed(tmp_path_factory):
    folder = tmp_path_factory.mktemp("deployed")
    server = Server(folder)
    server.clients = certificates.make(folder / "clients", "client")
    server.settings = {
        "domains": "example.org, Bücher.example",
        "smtp.max_message": "1 MiB",
        "tls.client_ports": server.port("imap_tls"),
        "tls.client_ca": server.clients / "ca.pem",
        "tls.ciphers": "ECDHE-ECDSA-CHACHA20-POLY1305",
        "tls.ciphersuites": "TLS_AES_128_GCM_SHA256",
        "mta_sts.mode": "enforce",
        "mta_sts.mx": "mail.example.org, *.Example.net",
        "health.probe_interval": "100 ms",
        "health.probe_address": "probe@example.org",
        "server.operator": "probe@example.org",
        "health.mail_interval": "100 ms",
    }
    with server:
        yield server.start(prefix=["env", "HOLDFAST__SMTP__MAX_MESSAGE=2M\n", "HOLDFAST_PORT=tcp://10.0.0.1:25"])


def test_a_variable_overrides_the_file(deployed):
    with deployed.smtp() as client:
        client.ehlo()
        assert client.esmtp_features["size"] == str(2 << 20)


@pytest.mark.parametrize(
    ("variables", "message"),
    [
        ({"IMAP__LISTENS": "x"}, 'HOLDFAST__IMAP__LISTENS: unknown setting "imap.listens"'),
        ({"SMTP__MAX_MESSAGE": "big"}, "HOLDFAST__SMTP__MAX_MESSAGE: "),
        ({"DOMAINS": "a b"}, "HOLDFAST__DOMAINS: a b: "),
        ({"NODE__ROLE": "front"}, "HOLDFAST__NODE__ROLE: front and worker require engine.kind: cassandra"),
        ({"TLS__CIPHERS": "ROT13"}, "HOLDFAST__TLS__CIPHERS: names no cipher"),
        ({"TLS__GROUPS": "P-1"}, "HOLDFAST__TLS__GROUPS: names a group"),
        ({"TLS__CLIENT_PORTS": "993"}, "HOLDFAST__TLS__CLIENT_PORTS: requires tls.certificate"),
        ({"MTA_STS__MODE": "enforce", "MTA_STS__MX": "a\nmx: b"}, "HOLDFAST__MTA_STS__MX: "),
    ],
)
def test_an_error_names_the_variable(tmp_path, variables, message):
    (tmp_path / "holdfast.conf").write_text(f"data: {tmp_path}/data\n")
    environment = os.environ | {f"HOLDFAST__{name}": value for name, value in variables.items()}
    command = [HOLDFASTD, "--config", tmp_path / "holdfast.conf", "--check"]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 78
    assert done.stderr.startswith(message)


def test_listed_domains_are_created_and_never_removed(deployed):
    deployed.settings["domains"] = "example.org, example.net"
    assert "reloaded" in deployed.reload()
    names = [domain["name"] for domain in deployed.ctl_json("domain", "list")["domains"]]
    assert names == ["example.net", "example.org", "xn--bcher-kva.example"]


def greeting(server, listener, context, session=None):
    with socket.create_connection(("127.0.0.1", server.port(listener)), 30) as plain:
        with context.wrap_socket(plain, session=session) as client:
            return client.recv(100), client.cipher()[0], client.session


def test_a_port_requires_a_client_certificate(deployed, tmp_path):
    trusted, stranger, anonymous = (deployed.tls_context() for _ in range(3))
    trusted.load_cert_chain(deployed.clients / "certificate.pem", deployed.clients / "key.pem")
    stranger.load_cert_chain(certificates.make(tmp_path, "client") / "certificate.pem", tmp_path / "key.pem")
    with imaplib.IMAP4_SSL("127.0.0.1", deployed.port("imap_tls"), ssl_context=trusted) as client:
        assert client.noop()[0] == "OK"
    text, _, session = greeting(deployed, "pop3_tls", anonymous)
    assert text.startswith(b"+OK")
    for context, resumed in ((stranger, None), (anonymous, None), (anonymous, session)):
        with pytest.raises((ssl.SSLError, ConnectionError)):
            greeting(deployed, "imap_tls", context, resumed)


def test_a_revoked_certificate_is_refused_after_a_reload_even_with_a_session(tmp_path):
    clients = certificates.make(tmp_path / "clients", "client")
    settings = {"tls.client_ca": clients / "ca.pem", "tls.client_crl": certificates.write_revocation_list(clients)}
    with Server(tmp_path, settings) as server:
        server.settings["tls.client_ports"] = server.port("imap_tls")
        context = server.start().tls_context()
        context.load_cert_chain(clients / "certificate.pem", clients / "key.pem")
        text, _, session = greeting(server, "imap_tls", context)
        assert text.startswith(b"* OK")
        certificates.write_revocation_list(clients, "certificate.pem")
        assert "reloaded" in server.reload()
        for resumed in (None, session):
            with pytest.raises((ssl.SSLError, ConnectionError)):
                greeting(server, "imap_tls", context, resumed)


def test_the_configured_ciphers_are_used(deployed):
    context = deployed.tls_context()
    assert greeting(deployed, "pop3_tls", context)[1] == "TLS_AES_128_GCM_SHA256"
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    assert greeting(deployed, "pop3_tls", context)[1] == "ECDHE-ECDSA-CHACHA20-POLY1305"


@pytest.mark.parametrize("path", ["/mail/config-v1.1.xml", "/.well-known/autoconfig/mail/config-v1.1.xml"])
def test_autoconfig_lists_the_listeners(deployed, path):
    provider = ElementTree.fromstring(fetch(deployed, "GET", path + "?emailaddress=a%40example.org").body)[0]
    assert [(one.get("type"), *(field.text for field in one[:3])) for one in provider if one.get("type")] == [
        (kind, "mail.example.org", str(deployed.port(listener + suffix)), security)
        for kind, listener in (("imap", "imap"), ("pop3", "pop3"), ("smtp", "submission"))
        for suffix, security in (("_tls", "SSL"), ("", "STARTTLS"))
    ]


def test_the_mta_sts_policy_is_served(deployed):
    reply = fetch(deployed, "GET", "/.well-known/mta-sts.txt")
    assert (reply.headers["Content-Type"], reply.body) == (
        "text/plain",
        b"version: STSv1\r\nmode: enforce\r\nmx: mail.example.org\r\nmx: *.example.net\r\nmax_age: 604800\r\n",
    )


def has_backup_age(server):
    return any(line.startswith("holdfast_backup_age_seconds ") for line in server.metric_lines())


def test_free_space_and_backup_age_are_measured(deployed, tmp_path):
    disk = os.statvfs(deployed.data)
    assert 0 < deployed.metric("disk_free_bytes") < deployed.metric("disk_size_bytes") == disk.f_blocks * disk.f_frsize
    assert not has_backup_age(deployed)
    deployed.ctl("backup", tmp_path / "backup")
    until(lambda: has_backup_age(deployed))
    assert deployed.metric("backup_age_seconds") < 600


def test_the_mail_probe_reports_a_failure_and_leaves_no_mail(deployed):
    until(lambda: any("mail-to-self" in line for line in findings(deployed)))
    deployed.add_user("probe@example.org")
    until(lambda: findings(deployed) == [])
    until(lambda: deployed.metric("mail_probe_age_seconds") == 0)
    until(lambda: not any(folder["messages"] for folder in deployed.folders("probe@example.org").values()))
