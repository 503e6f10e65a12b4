"""What `init` sets up beside the server, and how mail programs and cron find it."""

import base64
import contextlib
import http.client
import json
import os
import pathlib
import plistlib
import re
import socket
import subprocess
import tempfile
import urllib.request
import xml.etree.ElementTree as ET

import pytest

from support import control
from support.name_server import NameServer
from support.new_server import NewServer
from support.patience import until
from support.sending import inbox
from support.server import HOLDFASTCTL, HOLDFASTD, Server, needs
from support.smtp_peer import Remote

ALICE = "alice@example.org"


@pytest.fixture(scope="module")
def names():
    with NameServer(["mail.example.org. A 192.0.2.25"]) as running:
        yield running


@pytest.fixture(scope="module")
def node(tmp_path_factory, names):
    with NewServer(tmp_path_factory.mktemp("new"), names, {"health.probe_interval": "200 ms"}) as server:
        server.said = server.init()
        server.start().add_user(ALICE)
        yield server


def fetch(node, listener, path, body=None):
    url = f"https://127.0.0.1:{node.port(listener)}{path}"
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=node.tls_context())
    )
    with opener.open(urllib.request.Request(url, body, {"Content-Type": "text/xml"})) as response:
        return response.read()


def test_the_printed_records_and_the_ptr_record_pass_the_check(node, names):
    records = [line.replace(" IN ", " ", 1) for line in node.said.splitlines() if " IN " in line]
    assert f"_imaps._tcp.example.org. SRV 0 1 {node.port('imap_tls')} mail.example.org." in records
    assert len([line for line in records if "rua=mailto:postmaster@example.org" in line]) == 2
    names.add(*records)
    done = node.ctl("domain", "dns", "example.org", "--check", check=False)
    assert done.returncode == 1 and re.findall(r"^missing +(\w+)", done.stdout, re.M) == ["ptr"]
    names.add("25.2.0.192.in-addr.arpa. PTR mail.example.org.")
    node.ctl("domain", "dns", "example.org", "--check")
    assert [row["dns"] for row in node.ctl_json("certificate")["names"]] == ["ok"] * 4
    assert node.ctl_json("alias", "show", "abuse@example.org")["accounts"] == 1
    node.add_domain("second.test")
    assert node.ctl_json("domain", "dns", "second.test")["signs"]


def test_the_first_backup_is_made_unasked(node):
    until(lambda: control.get(node.data, "/v1/overview")["backup_age_s"] is not None)
    assert f"{node.data}-backup" in node.said
    assert [run["state"] for run in node.ctl_json("--config", node.config, "backup", "list")["runs"]] == ["complete"]


def test_outlook_and_apple_get_the_settings(node):
    for address, login in ((ALICE, ALICE), ("a&amp;<b", None)):
        request = f"<Autodiscover><Request><EMailAddress>{address}</EMailAddress></Request></Autodiscover>"
        response = ET.fromstring(fetch(node, "jmap_tls", "/Autodiscover/Autodiscover.xml", request.encode()))
        found = [
            [protocol.findtext("{*}" + name) for name in ("Type", "Port", "LoginName")]
            for protocol in response.findall(".//{*}Protocol")
        ]
        assert found == [["IMAP", str(node.port("imap_tls")), login], ["SMTP", str(node.port("submission_tls")), login]]
    with pytest.raises(OSError):
        fetch(node, "jmap_tls", "/autodiscover/autodiscover.xml", b" " * 100_000)
    for listener in ("jmap_tls", "self_service_tls"):
        [account] = plistlib.loads(fetch(node, listener, "/mail/apple.mobileconfig"))["PayloadContent"]
        assert account["IncomingMailServerHostName"] == "mail.example.org" and account["OutgoingMailServerUseSSL"]


def get(node, listener, path, **headers):
    connection = http.client.HTTPSConnection("127.0.0.1", node.port(listener), context=node.tls_context())
    with contextlib.closing(connection):
        connection.request("GET", path, headers=headers)
        response = connection.getresponse()
        return response.status, response.headers, response.read()


def test_the_provider_id_is_a_host_name(node):
    provider = ET.fromstring(fetch(node, "jmap_tls", "/mail/config-v1.1.xml")).find("emailProvider")
    assert (provider.get("id"), provider.findtext("domain")) == ("mail.example.org", "%EMAILDOMAIN%")


def test_autodiscover_json_names_the_xml_service(node):
    for path in (f"/autodiscover/autodiscover.json/v1.0/{ALICE}?", f"/Autodiscover/Autodiscover.json?Email={ALICE}&"):
        answer = json.loads(get(node, "jmap_tls", path + "Protocol=Autodiscoverv1", Host="mail.example.org")[2])
        assert answer == {"Protocol": "AutodiscoverV1", "Url": "https://mail.example.org/autodiscover/autodiscover.xml"}
        for query in ("Protocol=ActiveSync", ""):
            status, _, body = get(node, "jmap_tls", path + query)
            assert (status, json.loads(body)["ErrorCode"]) == (400, "InvalidProtocol")


def test_the_servers_address_leads_to_the_self_service_page(node):
    status, headers, _ = get(node, "jmap_tls", "/")
    assert (status, headers["Location"]) == (302, f"https://mail.example.org:{node.port('self_service_tls')}/")


def test_a_phones_profile_needs_the_cookie(node):
    def profile(login):
        return get(node, "self_service_tls", "/mail.mobileconfig", Cookie=f"holdfast-phone={login}")

    address = "r&d<é>@example.org"
    _, headers, body = profile("secret." + base64.urlsafe_b64encode(address.encode()).decode().rstrip("="))
    assert (headers["Content-Type"], headers["Cache-Control"]) == ("application/x-apple-aspen-config", "no-store")
    [account] = plistlib.loads(body)["PayloadContent"]
    assert (account["EmailAddress"], account["IncomingPassword"]) == (address, "secret")
    assert {profile(login)[0] for login in ("", "secret", "secret.", "secret.AAAA", "secret.!")} == {410}
    assert get(node, "self_service_tls", "/mail.mobileconfig")[0] == 410


@pytest.mark.full
def test_the_qr_code_in_the_terminal_carries_an_app_password(node, tmp_path):
    lines = re.findall(r"\x1b\[30;107m(.*)\x1b\[0m", node.ctl("user", "phone", ALICE).stdout)
    rows = [
        " ".join(str(int(one in dark)) for one in line for _ in range(4)) for line in lines for dark in ("▀█", "▄█")
    ]
    picture = tmp_path / "code.pbm"
    picture.write_text(f"P1 {4 * len(lines[0])} {4 * len(rows)}\n" + "".join(f"{row}\n" * 4 for row in rows))
    url = subprocess.check_output([needs("zbarimg"), "--quiet", "--raw", "--nodbus", picture], text=True)
    assert url.startswith(f"https://mail.example.org:{node.port('self_service_tls')}/phone.html#")
    node.imap(ALICE, url.partition("#")[2].partition(".")[0], tls=True).logout()


def test_init_connects_rspamd_and_names_who_has_a_port(tmp_path, names):
    (tmp_path / "rspamd/local.d").mkdir(parents=True)
    for name in ("rspamd", "redis-server", "systemctl"):
        (tmp_path / "rspamd" / name).write_text(f'#!/bin/sh\necho "{name} $*"\n')
        (tmp_path / "rspamd" / name).chmod(0o755)
    server = NewServer(tmp_path, names)
    with socket.create_server(("127.0.0.1", server.port("smtp"))), open("/proc/self/comm") as own_name:
        said = server.init("--no-acme", path=tmp_path / "rspamd")
        assert f"{own_name.read().strip()} listens on port {server.port('smtp')}" in said
    assert "systemctl try-restart rspamd" in said and not (server.folder / "acme.ini").exists()
    assert "127.0.0.1" in (tmp_path / "rspamd/local.d/classifier-bayes.conf").read_text()
    rspamd = r"rspamd:\n  url: .*11333\n  clients: untrusted\n  learn_url: .*11334\n"
    assert re.search(rspamd, server.config.read_text())


@pytest.mark.alarms
def test_health_reports_a_certificate_for_another_name(server):
    server.settings["server.name"] = "renamed.example.org"
    server.restart()
    assert "no certificate covers renamed.example.org" in server.ctl_json("health")["findings"][0]


@pytest.mark.parametrize(("name", "warning"), [("holdfast.conf", "holdfast.conf"), ("secret", "ldap.password_file")])
def test_check_reads_files_as_the_servers_user(name, warning):
    as_root = [] if os.geteuid() == 0 else ["sudo", "-n"]
    with tempfile.TemporaryDirectory() as folder:
        top = pathlib.Path(folder)
        top.chmod(0o755)
        (top / "secret").write_text("secret\n")
        ldap = f"{{urls: ldaps://127.0.0.1:9, base: dc=test, bind_dn: cn=a, password_file: {top}/secret}}"
        (top / "holdfast.conf").write_text(f"user: nobody\nldap: {ldap}\n")
        (top / name).chmod(0o600)
        command = [*as_root, HOLDFASTD, "--config", top / "holdfast.conf", "--check"]
        done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0 and re.search(f"started as nobody.*{warning}.*denied", done.stderr)


def test_sendmail_takes_what_cron_and_scripts_give_it(tmp_path):
    (tmp_path / "sendmail").symlink_to(HOLDFASTCTL)
    with Remote() as remote, Server(tmp_path, {"outbound.enabled": "yes", "outbound.relay": remote.address}) as server:
        server.settings |= {"domains": "example.org", "outbound.networks": "127.0.0.25"}
        server.start().add_user("postmaster@example.org")

        def sendmail(text, *arguments):
            command = [tmp_path / "sendmail", "-C", server.config, *arguments]
            return subprocess.run(command, input=text, capture_output=True, text=True)

        cron = "From: root (Cron Daemon)\nTo: root\nSubject: Cron\n\n.\n..dots\nend"
        assert sendmail(cron, "-FCronDaemon", "-i", "-B8BITMIME", "-oem", "root").returncode == 0
        assert sendmail("No header\n.\nNot sent\n", "www-data").returncode == 0
        first, second = inbox(server, "postmaster@example.org", 2)
        assert first.get_content().splitlines() == [".", "..dots", "end"] and first["From"].addresses[0].domain
        assert second.get_content().splitlines() == ["No header"] and second["Date"] and second["From"]
        script = "To: Ann <ann@far.test>,\n bob@far.test\nBcc: eve@far.test\nSubject: Hi\n\nHello\n"
        assert sendmail(script, "-t", "-f", "app@example.org").returncode == 0
        until(lambda: remote.recipients() == ["ann@far.test", "bob@far.test", "eve@far.test"])
        assert remote.mails[0].sender == "app@example.org" and b"Bcc" not in remote.mails[0].content
        partly = sendmail("Subject: x\n\n", "nobody@example.org", "root")
        assert partly.returncode == 69 and "Unknown recipient" in partly.stderr
        assert len(inbox(server, "postmaster@example.org")) == 3
        assert [sendmail("", *words).returncode for words in ([], ["-bd"], ["-t"], ["-bi"])] == [64, 64, 65, 0]
        with server.smtp() as client:
            assert [client.ehlo()[0], client.mail("")[0], client.rcpt("ann@far.test")[0]] == [250, 250, 550]


def test_a_new_server_compresses_and_plans_its_memory(node):
    assert node.ctl_json("config", "content.compression")["settings"][0]["value"] == "zstd"
    assert node.metric("memory_limit_bytes") >= 128 << 20
