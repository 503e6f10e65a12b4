"""A command that exits with 0 has given a true answer, and a slip in a list of networks trusts no stranger."""

import subprocess

import pytest

from support.server import HOLDFASTCTL, HOLDFASTD

ALICE = "alice@example.org"


@pytest.mark.parametrize("command", [["find-mail"], ["vault", "list", ALICE], ["journal", ALICE]], ids=str)
def test_an_empty_period_is_refused(shared_server, command):
    for since, until in ("today", "today"), ("2027-01-02", "2027-01-01"), ("1h", "2h"):
        done = shared_server.ctl(*command, "--since", since, "--until", until, check=False)
        assert done.returncode == 64 and "--until tomorrow" in done.stderr
    shared_server.ctl(*command, "--since", "today", "--until", "tomorrow")


@pytest.mark.alarms
@pytest.mark.embedded("it removes the content's files")
@pytest.mark.settings({"content.store": "file"})
def test_check_fails_when_mail_is_lost(server):
    server.deliver("Subject: Hello\r\n\r\ntext\r\n")
    server.ctl("check")
    for path in server.data.glob("content/*/*/*"):
        path.unlink()
    done = server.restart().ctl("check", check=False)
    assert done.returncode == 1 and "content lost 1" in done.stdout
    assert server.ctl("blobs", "audit", check=False).returncode == 1
    for kind in "content", "audit":
        assert server.ctl("task", "await", server.ctl_json("task", "submit", kind)["id"], check=False).returncode == 1


def test_a_list_that_cannot_be_written_fails(shared_server):
    with open("/dev/full", "w") as full:
        command = [HOLDFASTCTL, "--data", shared_server.data, "user", "list"]
        done = subprocess.run(command, stdout=full, stderr=subprocess.PIPE, text=True, timeout=60)
    assert done.returncode == 1 and "cannot be written" in done.stderr


def test_config_invents_no_values(bare_server):
    done = bare_server.ctl("config", "backup.directory", check=False)
    assert done.returncode == 69 and "--config" in done.stderr and not done.stdout


@pytest.mark.parametrize("name", ["outbound.networks", "smtp.gateways", "net.proxies", "auth.webmail_hosts"])
def test_a_network_that_covers_much_of_the_internet_is_refused(bare_server, name):
    def check(network):
        bare_server.settings = {name: network}
        bare_server.write_configuration()
        command = [HOLDFASTD, "--config", bare_server.config, "--data", bare_server.data, "--check"]
        return subprocess.run(command, capture_output=True, text=True, timeout=60)

    for network in "192.0.2.1/3", "0.0.0.0/0", "::/0", "2001:db8::1/12", "::/64", "::ffff:0:0/96", "fc00::/6":
        assert f'"{network}" would trust much of the Internet' in check(f"192.0.2.1, {network}").stderr
    done = check("192.168.1.10/24, 10.0.0.0/8, fc00::/7, fe80::/10, 2001:db8::/32, ::1")
    assert done.returncode == 0, done.stderr
