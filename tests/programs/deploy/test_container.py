"""The single server of deploy/single/compose.yaml, as the guide sets it up."""

import http.client
import imaplib
import json
import shutil
import smtplib
import socket
import ssl
import subprocess

import pytest
from container import ADDRESS, PROJECT, ROOT, SERVICE, Container

from support.debian import checked, inside, loopback_only
from support.name_server import NameServer
from support.patience import until
from support.pebble import Pebble, self_signed
from support.rspamd import Rspamd
from support.server import counterpart

pytestmark = pytest.mark.full

ALICE, PASSWORD, HOST = "alice@example.org", "a long password", "mail.example.org"
PHOTO = f"From: {ALICE}\r\nSubject: Photo\r\n\r\n" + ("x" * 70 + "\r\n") * 3000
ANY_CERTIFICATE = ssl._create_unverified_context()


@pytest.fixture
def site():
    with loopback_only() as network, inside(network), NameServer(strips=True, at=("127.0.0.11", 53)) as names:
        yield network, names


def send(container):
    with smtplib.SMTP_SSL(*container.published(465), "client.example.org", context=ANY_CERTIFICATE) as client:
        client.login(ALICE, PASSWORD)
        client.sendmail(ALICE, [ALICE], PHOTO)


def inbox(container):
    with imaplib.IMAP4_SSL(*container.published(993), ssl_context=ANY_CERTIFICATE) as client:
        client.login(ALICE, PASSWORD)
        return int(client.select()[1][0])


def findings(container):
    return json.loads(container.run("holdfastctl", "--json", "health").stdout)["findings"]


@pytest.mark.parametrize("user", [None, "1000"])
def test_it_is_well_and_comes_back_from_the_backup_volume(tmp_path, site, user):
    with Container(tmp_path, site[0], user) as container, Rspamd() as rspamd:
        container.variables |= {"HOLDFAST__RSPAMD__URL": rspamd.url, "HOLDFAST__RSPAMD__LEARN_URL": ""}
        container.start().ctl("user", "add", ALICE, typed=PASSWORD)
        saved = container.mail / "etc/postmaster-password"
        password = saved.read_text().strip()
        assert saved.stat().st_mode & 0o777 == 0o600 and password not in container.log.read_text()
        with imaplib.IMAP4_SSL(*container.published(993), ssl_context=ANY_CERTIFICATE) as client:
            client.login("postmaster@example.org", password)
        send(container)
        until(lambda: inbox(container) == 1)
        console = http.client.HTTPConnection(*container.published(8080))
        token = (container.mail / "etc/admin-token").read_text().strip()
        console.request("GET", "/v1/users", headers={"Authorization": f"Bearer {token}", "Host": "127.0.0.1:8080"})
        assert ALICE in console.getresponse().read().decode()
        console.close()
        container.ctl("backup", "run")
        assert findings(container) == [] and container.stop() == 0

        checked(["find", container.mail, "-mindepth", "1", "-delete"])
        container.launch()
        until((container.mail / "data").exists, every=0.001)
        container.process.kill()
        container.process.wait()
        done = container.run("start-container")
        assert done.returncode == 78 and "holdfastctl restore" in done.stderr
        container.ctl("restore")
        assert inbox(container.start()) == 1
        container.ctl("backup", "run", "--take-over")
        assert findings(container) == []


def test_the_configuration_can_be_edited_saved_and_put_back(tmp_path, site):
    install = "cd /var/lib/holdfast/etc && cat >edited && holdfastd --config edited --check && mv edited holdfast.conf"
    with Container(tmp_path, site[0]) as container:
        said = container.start().log.read_text()
        assert "Wrote /var/lib/holdfast/etc/holdfast.conf.\n" in said and "and A and PTR records" in said
        assert "conf.new" not in said and "AAAA" not in said

        file = container.mail / "etc/holdfast.conf"
        edited = file.read_text().replace("[80, 95]", "[70]")
        assert container.run("sh", "-c", install, typed=edited).returncode == 0
        assert container.run("sh", "-c", install, typed="mistake: yes\n").returncode == 78
        saved = container.run("tar", "-C", "/var/lib/holdfast", "-c", "etc").stdout
        container.ctl("backup", "run")
        container.stop()

        checked(["find", container.mail, "-mindepth", "1", "-delete"])
        assert container.run("start-container").returncode == 78
        assert container.run("tar", "-C", "/var/lib/holdfast", "-x", typed=saved).returncode == 0
        container.ctl("restore")
        container.start()
        assert "[70]" in file.read_text()


@pytest.mark.parametrize("user", [None, "1000"])
def test_a_new_machine_comes_back_from_the_two_archives(tmp_path, site, user):
    with Container(tmp_path / "old", site[0], user) as old:
        old.variables |= {"HOLDFAST__RSPAMD__URL": "", "HOLDFAST__RSPAMD__LEARN_URL": ""}
        old.start().ctl("user", "add", ALICE, typed=PASSWORD)
        send(old)
        until(lambda: inbox(old) == 1)
        old.ctl("backup", "run")
        etc = subprocess.check_output(old.command("tar", "-C", "/var/lib/holdfast", "-c", "etc"))
        backup = subprocess.check_output(old.command("tar", "-C", "/var/backups/holdfast", "-c", "."))
        assert old.stop() == 0

    with Container(tmp_path / "new", site[0], user) as new:
        new.variables = old.variables
        unpack = new.command("tar", "-C", "/var/backups/holdfast", "-x", "--strip-components=1")
        subprocess.run(unpack, input=backup, check=True)
        subprocess.run(new.command("tar", "-C", "/var/lib/holdfast", "-x"), input=etc, check=True)
        new.ctl("restore")
        assert inbox(new.start()) == 1
        new.ctl("backup", "run", "--take-over")
        assert findings(new) == []


def test_a_mount_that_it_cannot_write_names_the_remedy(tmp_path, site):
    with Container(tmp_path, site[0], "1000:1000") as container:
        done = container.run("start-container")
        assert done.returncode == 78 and "chown -R 1000:1000" in done.stderr
        checked(["chown", "-R", "1000:1000", container.mail, container.backup])
        container.start()


def test_it_stops_during_the_first_start_and_has_saved_the_password(tmp_path, site):
    with Container(tmp_path, site[0]) as container:
        container.launch()
        until((container.mail / "data").exists, every=0.001)
        assert container.stop() == 0
        password = (container.mail / "etc/postmaster-password").read_text().strip()
        assert password not in container.log.read_text()
        with imaplib.IMAP4_SSL(*container.start().published(993), ssl_context=ANY_CERTIFICATE) as client:
            client.login("postmaster@example.org", password)


def is_trusted(container, **authority):
    with socket.create_connection(container.published(993)) as connection:
        try:
            ssl.create_default_context(**authority).wrap_socket(connection, server_hostname=HOST).close()
        except ssl.SSLCertVerificationError:
            return False
    return True


def test_it_gets_its_certificate_by_itself(tmp_path, site):
    network, names = site
    with Container(tmp_path, network, "1000") as container:
        container.start().stop()
        names.add(f"{HOST}. A {ADDRESS}")
        with Pebble(tmp_path / "pebble", names, http_port=container.published(80)[1]) as pebble:
            with (container.mail / "etc/acme.ini").open("a") as file:
                file.write(pebble.options())
            shutil.copy(pebble.ca_file, container.mail / "authority.pem")
            container.variables["REQUESTS_CA_BUNDLE"] = "/var/lib/holdfast/authority.pem"
            container.variables["HOLDFAST__TLS__CHECK_INTERVAL"] = "100 ms"
            container.start()
            until(lambda: is_trusted(container, cadata=pebble.root()), every=0.5)


def test_a_mounted_certificate_is_served_and_no_other_is_asked_for(tmp_path, site):
    with Container(tmp_path, site[0]) as container:
        mounted = self_signed(tmp_path / "image/etc/tls", HOST)
        checked(["chown", "-R", "2525", mounted])
        container.variables["HOLDFAST__TLS__CERTIFICATE"] = "/etc/tls/fullchain.pem"
        container.variables["HOLDFAST__TLS__KEY"] = "/etc/tls/privkey.pem"
        assert is_trusted(container.start(), cafile=mounted / "fullchain.pem")
        assert not (container.mail / "etc/acme.ini").exists()


def test_the_compose_file_is_valid_and_keeps_the_console_and_the_backup_safe():
    command = [ROOT / "build-deploy/bin/docker-compose", "--file", ROOT / "deploy/single/compose.yaml", "config"]
    checked(command, env={"MAIL_DOMAIN": "example.org", "MAIL_HOST": HOST})
    assert [line for line in SERVICE["ports"] if "8080" in line] == ["127.0.0.1:8080:8080"]
    assert PROJECT["volumes"]["backup"]["external"]
    assert all(service["logging"]["options"]["max-size"] for service in PROJECT["services"].values())


def test_rspamd_reads_its_files(tmp_path):
    shutil.copytree(ROOT / "deploy/single/rspamd", tmp_path / "local.d")
    command = [*counterpart("rspamd", "rspamadm"), f"--var=LOCAL_CONFDIR={tmp_path}", "configdump", "--json"]
    read = json.loads(subprocess.check_output(command))
    workers = {kind: settings for worker in read["worker"] for kind, settings in worker.items()}
    assert (workers["normal"]["bind_socket"], workers["controller"]["bind_socket"]) == ("*:11333", "*:11334")
    assert "172.16.0.0/12" in workers["controller"]["secure_ip"]
    redis, resolver = (PROJECT["services"][name]["networks"]["filter"] for name in ("redis", "resolver"))
    assert read["classifier"]["bayes"]["servers"] == redis["ipv4_address"]
    assert read["options"]["dns"]["nameserver"] == [resolver["ipv4_address"]]
