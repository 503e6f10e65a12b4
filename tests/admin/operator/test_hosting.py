"""A new server with customers' domains, local programs and a web server beside it."""

import contextlib
import socket
import subprocess

import pytest

from support.name_server import NameServer
from support.new_server import NewServer
from support.patience import until
from support.server import HOLDFASTCTL

OPERATOR, CUSTOMER = "operator@example.org", "owner@bakery.example"
RECORDS = ["mail.example.org. A 127.0.1.1", "example.org. MX 10 mail.example.org."]


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """Another program has its HTTPS port, and one domain's certificate is damaged."""
    settings = {
        "outbound.networks": "127.0.0.25",
        "net.web_servers": "127.0.0.1",
        "auth.failure_delay": "0",
    }
    with (
        NameServer(RECORDS) as names,
        NewServer(tmp_path_factory.mktemp("hosting"), names, settings) as server,
    ):
        server.init()
        assert "operator: postmaster@example.org" in server.config.read_text()
        server.settings["server.operator"] = OPERATOR
        (server.folder / "tls/domains/a.test").mkdir(parents=True)
        (server.folder / "tls/domains/a.test/fullchain.pem").write_text("damaged")
        (server.folder / "sendmail").symlink_to(HOLDFASTCTL)
        with socket.create_server(("127.0.0.1", server.port("jmap_tls"))):
            server.start()
        for domain in ("bakery.example", "empty.example"):
            server.add_domain(domain)
        for user in (OPERATOR, CUSTOMER):
            server.add_user(user)
        server.ctl("alias", "set", "*@bakery.example", CUSTOMER)
        yield server


def sendmail(node, text, *arguments):
    command = [
        *node.environment(),
        node.folder / "sendmail",
        "-C",
        node.config,
        *arguments,
    ]
    return subprocess.check_output(command, input=text, text=True)


def counts(node):
    found = []
    for user in (OPERATOR, CUSTOMER):
        with node.imap(user) as client:
            found.append(int(client.select()[1][0]))
    return found


@contextlib.contextmanager
def one_mail_for_the_operator(node):
    operator, customer = counts(node)
    yield
    assert until(lambda: counts(node) == [operator + 1, customer])


def test_web_troubles_are_findings_and_stop_no_mail(node):
    said = node.ctl("health", check=False).stdout
    assert (
        f"127.0.0.1:{node.port('jmap_tls')}" in said and "a.test/fullchain.pem" in said
    )


@pytest.mark.parametrize(
    "to",
    ["root", "root@example.org", "Root@Mail.example.org", "postmaster@empty.example"],
)
def test_the_operator_gets_the_machines_mail(node, to):
    with one_mail_for_the_operator(node):
        sendmail(node, f"Subject: For {to}\n\n", to)


def test_a_resent_message_goes_only_to_its_new_recipients(node):
    with one_mail_for_the_operator(node):
        sendmail(node, f"To: {CUSTOMER}\nResent-To: {OPERATOR}\n\ntext\n", "-t")


def test_sendmail_speaks_smtp_and_lists_the_queue(node):
    script = f"EHLO localhost\nMAIL FROM:<{CUSTOMER}>\nRCPT TO:<{OPERATOR}>\nDATA\nSubject: Order\n\ntext\n.\nQUIT\n"
    with one_mail_for_the_operator(node):
        assert sendmail(node, script, "-bs").splitlines()[-1].startswith("221")
    assert sendmail(node, "", "-bp") == node.ctl("queue", "list").stdout


def test_the_hosts_file_is_no_public_record(node):
    assert (
        "/etc/hosts"
        in node.ctl("domain", "dns", "example.org", "--check", check=False).stdout
    )


@pytest.mark.full
def test_every_domains_names_are_listed(node):
    for number in range(40):
        node.add_domain(f"d{number}.example")
    assert len(node.ctl_json("certificate")["names"]) == 1 + 3 * 43
