"""The short recipes of "Beside other software" work as they stand."""

import imaplib
import os
import pathlib
import re
import shlex
import smtplib
import subprocess

import pytest

from support.patience import until
from support.sending import inbox, incoming, message, send_with, sending_to
from support.server import PASSWORD, counterpart, needs
from support.smtp_peer import Remote

ROOT = pathlib.Path(__file__).parents[3]
GUIDE = (ROOT / "docs/guides/neighbours.md").read_text()
ALICE = "alice@example.org"


def section(title):
    return GUIDE.partition(f"\n## {title}\n")[2].partition("\n## ")[0]


def blocks(title):
    return re.findall(r"^```\w+\n(.*?)^```", section(title), re.M | re.S)


def commands(title):
    return [shlex.split(line) for line in re.findall(r"^    holdfastctl (.*)", section(title), re.M)]


def test_generated_aliases(server, tmp_path):
    [[*words, _]] = commands("Generated aliases")
    (tmp_path / "virtual").write_text(f"board@example.org {ALICE}\n")
    assert "1 changed" in server.ctl(*words, tmp_path / "virtual").stdout
    server.deliver(incoming(), "board@example.org")
    assert len(inbox(server, count=1)) == 1


def test_an_application(server):
    for words in commands("An application"):
        server.ctl(*words, text=PASSWORD)
    with server.submission("tickets@example.org") as client:
        send_with(client, ALICE, message(author="help@example.org"), "help@example.org")
    assert inbox(server, count=1)[0]["From"] == "help@example.org"


def test_a_scanner_without_a_login(bare_server):
    [(name, key, address)] = re.findall(r"(\w+):\n  (\w+): (\S+)", blocks("A scanner")[0])
    with Remote() as remote:
        bare_server.settings = sending_to(remote) | {f"{name}.{key}": address.replace("192.0.2.", "127.0.0.")}
        bare_server.start().add_domain("example.org")
        port = bare_server.port("smtp")
        with smtplib.SMTP("127.0.0.1", port, "scanner", source_address=("127.0.0.44", 0)) as client:
            send_with(client, "ann@far.test", message(author="scan@example.org"), "scan@example.org")
        with smtplib.SMTP("127.0.0.1", port, "scanner", source_address=("127.0.0.45", 0)) as client:
            with pytest.raises(smtplib.SMTPResponseException):
                send_with(client, "ann@far.test", message(author="scan@example.org"), "scan@example.org")
        until(lambda: remote.mails)


@pytest.mark.clients
def test_fetchmail_passes_mail_to_a_program_and_keeps_what_it_refuses(server, tmp_path):
    tickets, box, is_up = "tickets@example.org", tmp_path / "box", tmp_path / "up"
    server.add_user(tickets)
    control = blocks("A program that reads mail")[0].replace('"PASSWORD"', f'"{PASSWORD}"')
    control = control.replace("mail.example.org", f"localhost service {server.port('imap_tls')}")
    control = re.sub(r'mda ".*"', f'mda "cat >>{box} && test -e {is_up}"', control)
    (tmp_path / ".fetchmailrc").write_text(control)
    (tmp_path / ".fetchmailrc").chmod(0o600)
    environment = os.environ | {"FETCHMAILHOME": str(tmp_path), "HOME": str(tmp_path)}
    command = [needs("fetchmail"), "-f", tmp_path / ".fetchmailrc", "--daemon", "1", "--nodetach"]
    command += ["--pidfile", tmp_path / "pid", "--sslcertfile", server.folder / "certificate.pem"]

    server.deliver(incoming("First"), tickets)
    with subprocess.Popen(command, env=environment) as fetchmail:
        try:
            until(lambda: box.exists() and "First" in box.read_text())
            assert len(inbox(server, tickets)) == 1
            is_up.touch()
            server.deliver(incoming("Second"), tickets)
            until(lambda: "Second" in box.read_text() and not server.folders(tickets)["INBOX"]["messages"])
        finally:
            fetchmail.terminate()


def test_an_address_that_discards(server, tmp_path):
    (tmp_path / "rules.yaml").write_text(blocks("An address that discards")[0])
    server.settings["rules.file"] = tmp_path / "rules.yaml"
    server.restart().add_user("discard@example.org")
    server.ctl("alias", "set", "noreply@example.org", "discard@example.org")
    with server.smtp() as client:
        send_with(client, ["noreply@example.org", ALICE], incoming(), "ann@example.net")
    assert len(inbox(server, count=1)) == 1 and not inbox(server, "discard@example.org")


@pytest.mark.full
@pytest.mark.settings({"auth.failure_delay": "0"})
def test_fail2ban_finds_the_client_and_not_what_it_claims(server, tmp_path):
    (tmp_path / "holdfast.conf").write_text(blocks("fail2ban")[0])
    for name in ALICE, '"x login-failed protocol=imap peer=192.0.2.9 "':
        with server.imap(None) as client, pytest.raises(imaplib.IMAP4.error):
            client.login(name, "a wrong password")
    (tmp_path / "lines").write_text(server.log_text())
    command = [
        *counterpart("fail2ban", "fail2ban-regex"),
        "--out",
        "ip",
        tmp_path / "lines",
        tmp_path / "holdfast.conf",
    ]
    assert subprocess.check_output(command, text=True).split() == ["127.0.0.1"] * 2


def test_the_table_of_postfix_names_only_settings_that_exist():
    table = (ROOT / "docs/reference/postfix-equivalents.md").read_text()
    known = (ROOT / "docs/reference/settings.md").read_text()
    names = set(re.findall(r"`([a-z]+\.[a-z_]+)`", table)) - {"main.cf"}
    assert len(names) > 20 and {name for name in names if f"`{name}`" not in known} == set()
