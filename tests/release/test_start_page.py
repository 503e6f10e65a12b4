"""The commands of docs/start/one-server.md, under real systemd."""

import re
import shutil

import pytest
from nspawn import booted
from selenium.webdriver import Keys

from support.browser import chromium
from support.debian import inside
from support.name_server import NameServer
from support.packages import ROOT, packages_of
from support.patience import until
from support.pebble import Pebble

pytestmark = [pytest.mark.full, pytest.mark.timeout(3600)]

HOST, ALICE, PASSWORD = "mail.example.org", "alice@example.org", "a long password"
# Not the address that the web server connects from.
CLIENT = "127.0.0.77"
CURL = f"curl -sS --fail --cacert /root/authority.pem --interface {CLIENT}"
RENEW = "systemctl start holdfast-certificate"


def commands_of(step):
    section = re.search(
        rf"^## {step}\. .*?^## ",
        (ROOT / "docs/start/one-server.md").read_text(),
        re.S | re.M,
    )[0]
    return "\n".join(re.findall(r"^    (.*)", section, re.M))


@pytest.fixture
def world(system, tmp_path):
    """Downloads what the page installs, and yields the name server and the certificate authority."""
    system.apt("install systemd systemd-sysv dbus ca-certificates")
    system.write("/etc/apt/apt.conf.d/no-recommends", 'APT::Get::Assume-Yes "true";\n')
    webmail = " ".join(
        re.findall(
            r"^\t?apt-get install (.*)", (ROOT / "etc/webmail/set-up").read_text(), re.M
        )
    )
    system.run(
        f"apt-get -d install /root/holdfast.deb; apt-get -d install {webmail}",
        online=True,
    )
    system.path("/usr/sbin/policy-rc.d").unlink()
    system.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    system.write("/etc/hosts", "127.0.0.1 localhost mail\n")
    with inside(system.network):
        names = NameServer(strips=True)
        pebble = Pebble(tmp_path / "pebble", names, http_port=80)
        names.port = 53
        with names, pebble:
            shutil.copy(
                pebble.ca_file,
                system.path("/usr/local/share/ca-certificates/pebble.crt"),
            )
            system.run("update-ca-certificates")
            system.write("/root/authority.pem", pebble.root())
            yield names, pebble


def publish(machine, world, said):
    names, pebble = world
    machine.run("cat >>/etc/holdfast/acme.ini", pebble.options())
    records = [
        line.replace(" IN ", " ", 1) for line in said.splitlines() if " IN " in line
    ]
    names.add(f"{HOST}. A 127.0.0.1", f"1.0.0.127.in-addr.arpa. PTR {HOST}.", *records)
    machine.wait_for(
        f"{RENEW}; {CURL} https://mta-sts.example.org/.well-known/mta-sts.txt"
    )


def send_from_roundcube(password, subject):
    with chromium(1200, HOST) as browser:
        browser.implicitly_wait(60)
        browser.get(f"http://{HOST}/")
        browser.find_element("id", "rcmloginuser").send_keys(
            ALICE, Keys.TAB, password, Keys.ENTER
        )
        browser.find_element("id", "messagelist")
        browser.get(
            f"https://{HOST}/?_task=mail&_action=compose&_to={ALICE}&_subject={subject}&_body=Hello"
        )
        browser.find_element("css selector", "button.send").click()
        assert until(lambda: subject in browser.find_element("id", "messagelist").text)


def assert_the_limits_see_the_client(machine):
    machine.run(f"""
        {CURL} -L --user '{ALICE}:{PASSWORD}' https://{HOST}/.well-known/jmap | grep 'https://{HOST}/jmap'
        ! {CURL} -L --user {ALICE}:wrong -H 'X-Forwarded-For: 127.0.0.99' https://{HOST}/.well-known/jmap
        token=$({CURL} -c jar https://{HOST}/ | grep -oP 'name="_token" value="\\K\\w+')
        ! {CURL} -b jar -d "_token=$token&_task=login&_action=login&_user={ALICE}&_pass=wrong" https://{HOST}/""")
    for protocol in ("jmap", "imap"):
        machine.wait_for(
            f"journalctl -u holdfast | grep failed | grep -i {protocol} | grep peer={CLIENT}"
        )
    forged = "-H 'X-Forwarded-For: 127.0.0.99' https://127.0.0.1:8444/jmap/session"
    machine.run(f"curl -sk --noproxy '*' --user forger@example.org:wrong {forged}")
    machine.wait_for("journalctl -u holdfast | grep forger@example.org | grep -w peer=127.0.0.1")


def test_from_a_bare_machine_to_webmail_and_a_restore(system, world):
    with booted(system) as machine:
        publish(machine, world, machine.run(commands_of(1)))
        machine.run(commands_of(2))
        app_password = re.search(
            r"hfa-[a-z0-9-]+", machine.run(commands_of(3), PASSWORD)
        )[0]
        machine.run(commands_of(5))
    with booted(system) as machine:
        send_from_roundcube(PASSWORD, "First")
        send_from_roundcube(app_password, "Second")
        assert_the_limits_see_the_client(machine)
        machine.run(f"head -c 5M /dev/zero >file; {CURL} -F attachment=@file https://{HOST}/")
        machine.run(f"cd /etc/nginx/conf.d; echo 'typo;' >z.conf; ! {commands_of(5)}; rm z.conf")

        world[0].add("autoconfig.bakery.example. A 127.0.0.1")
        machine.run(f"holdfastctl domain add bakery.example; {RENEW}")
        for domain in ("example.org", "bakery.example"):
            machine.wait_for(
                f"{CURL} https://autoconfig.{domain}/mail/config-v1.1.xml | grep {HOST}"
            )
        machine.run(
            "systemd-analyze security --threshold=40 holdfast-certificate.service"
        )
        machine.wait_for("holdfastctl health")

        machine.run(
            f"holdfastctl backup run; {commands_of(5)} --remove; systemctl stop holdfast"
        )
        machine.run(
            "rm -r /var/lib/holdfast/* /etc/rspamd/local.d/classifier-bayes.conf"
        )
        machine.run(commands_of(6))
        assert system.path("/etc/rspamd/local.d/classifier-bayes.conf").exists()
        assert "First" in machine.run(
            f"{CURL} --user '{ALICE}:{PASSWORD}' 'imaps://{HOST}/INBOX;MAILINDEX=1'"
        )
        machine.run(f"{CURL} https://{HOST}/mail/config-v1.1.xml")
        machine.run(commands_of(7))
        machine.wait_for("holdfastctl health")


@pytest.fixture
def released(fresh, system):
    shutil.copy(
        packages_of(fresh, "b26c796b")["holdfast"], system.path("/root/released.deb")
    )


@pytest.mark.parametrize("fresh", ["bookworm"], indirect=True)
def test_an_upgrade_from_the_last_release(system, released, world):
    install, set_up = commands_of(1).split("\n", 1)
    with booted(system) as machine:
        publish(
            machine, world, machine.run(f"apt-get install ./released.deb\n{set_up}")
        )
        machine.run(commands_of(3), PASSWORD)
        machine.run(commands_of(5))
        send_from_roundcube(PASSWORD, "Before")
        assert "0.9.0" in machine.run("holdfastctl nodes")

        machine.run(install)
        machine.wait_for("holdfastctl nodes >nodes && ! grep -F 0.9.0 nodes")
        assert "Before" in machine.run(f"{CURL} --user '{ALICE}:{PASSWORD}' 'imaps://{HOST}/INBOX;MAILINDEX=1'")
        send_from_roundcube(PASSWORD, "Upgraded")
        machine.run(
            f"{RENEW}; {CURL} https://mta-sts.example.org/.well-known/mta-sts.txt"
        )
