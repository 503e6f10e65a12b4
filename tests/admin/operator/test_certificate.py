"""The scripts that get and install certificates, with Debian's certbot and Pebble."""

import contextlib
import os
import pathlib
import shutil
import socket
import ssl
import subprocess
import time

import pytest

from support.name_server import NameServer
from support.new_server import NewServer
from support.patience import until
from support.pebble import Pebble, self_signed
from support.server import HOLDFASTCTL, needs

pytestmark = pytest.mark.full

ETC = pathlib.Path(__file__).resolve().parents[3] / "etc"
HOST = "mail.example.org"


@pytest.fixture
def names():
    with NameServer() as running:
        yield running


@pytest.fixture
def node(tmp_path, names):
    with NewServer(tmp_path, names, {"tls.check_interval": "100 ms"}) as server:
        server.init()
        yield server.start()


def run(node, script, *arguments, **variables):
    """The server notices new files by itself, so systemctl is replaced by one that finds no service."""
    (node.folder / "systemctl").write_text("#!/bin/sh\nexit 3\n")
    (node.folder / "systemctl").chmod(0o755)
    variables |= {"CONFIGURATION_DIRECTORY": node.folder, "STATE_DIRECTORY": node.folder / "acme"}
    variables["PATH"] = f"{node.folder}:{HOLDFASTCTL.parent}:{os.defpath}"
    return subprocess.run([ETC / script, *arguments], env=variables, capture_output=True, text=True)


@contextlib.contextmanager
def authority(node, names, **options):
    needs("certbot")
    with Pebble(node.folder / "pebble", names, **options) as pebble:
        with (node.folder / "acme.ini").open("a") as file:
            file.write(pebble.options())
        yield pebble, lambda *words: run(node, "get-certificate", *words, REQUESTS_CA_BUNDLE=pebble.ca_file)


def trusted(node):
    return {row["name"] for row in node.ctl_json("certificate")["names"] if row["certificate"] == "ok"}


def served(node):
    return ssl.get_server_certificate(("127.0.0.1", node.port("imap_tls")))


def test_the_certificate_follows_dns(node, names):
    with authority(node, names) as (pebble, get):
        assert "Waiting for an A or AAAA record" in get("--timer").stdout
        names.add(f"{HOST}. A 127.0.0.1", "mta-sts.example.org. A 127.0.0.1", "autoconfig.example.org. A 127.0.0.9")
        done = get("--timer")
        assert done.returncode == 0, done.stdout + done.stderr
        until(lambda: trusted(node) == {HOST, "mta-sts.example.org"})
        context = ssl.create_default_context(cadata=pebble.root())
        with context.wrap_socket(socket.create_connection(("127.0.0.1", node.port("imap_tls"))), server_hostname=HOST):
            assert (node.folder / "tls/privkey.pem").stat().st_mode & 0o777 == 0o640
        assert (get("--timer").stdout, node.ctl_json("health")["findings"]) == ("", [])

        node.add_domain("second.test")
        names.add("autoconfig.second.test. A 127.0.0.1")
        before = served(node)
        with socket.create_server(("", pebble.http_port), family=socket.AF_INET6, dualstack_ipv6=True):
            assert get("--timer").returncode == 1
        assert "less than 1 h ago" in get("--timer").stdout and served(node) == before
        assert get().returncode == 0
        until(lambda: trusted(node) == {HOST, "mta-sts.example.org", "autoconfig.second.test"})


def test_a_refused_name_costs_no_other_its_certificate(node, names):
    good = {HOST, "mta-sts.example.org", "autoconfig.second.test"}
    names.add(*(f"{name}. A 127.0.0.1" for name in [*good, "autoconfig.example.org"]))
    node.add_domain("second.test")
    with NameServer([f"{name}. A 127.0.0.1" for name in good]) as public, authority(node, public) as (_, get):
        assert get().returncode == 1
        until(lambda: trusted(node) == good)
        assert "for autoconfig.example.org failed" in node.ctl("health", check=False).stdout
        public.add("autoconfig.example.org. A 127.0.0.1")
        node.ctl("domain", "remove", "second.test")
        assert get().returncode == 0
        assert node.ctl_json("health")["findings"] == [] and not (node.folder / "tls/domains/second.test").exists()


def served_key(node):
    return subprocess.check_output(["openssl", "x509", "-noout", "-pubkey"], input=served(node), text=True)


def test_it_is_renewed_before_it_expires_and_keeps_its_key(node, names):
    names.add(f"{HOST}. A 127.0.0.1")
    key = served_key(node)
    with authority(node, names, lifetime_s=6) as (_, get):
        assert get("--timer").returncode == 0
        until(lambda: node.ctl_json("certificate")["names"][0]["certificate"] == "expiring")
        first = served(node)
        assert get("--timer").returncode == 0
        until(lambda: served(node) != first)
    assert served_key(node) == key


def test_a_certificate_that_could_not_be_installed_is_not_requested_again(node, names):
    names.add(f"{HOST}. A 127.0.0.1")
    (node.folder / "tls/fullchain.pem.new/fullchain.pem").mkdir(parents=True)
    with authority(node, names) as (_, get):
        assert get().returncode == 1
        issued = (node.folder / "acme/own/holdfast/fullchain.pem").read_text()
        shutil.rmtree(node.folder / "tls/fullchain.pem.new")
        assert get().returncode == 0 and (node.folder / "tls/fullchain.pem").read_text() == issued


@pytest.mark.parametrize("is_running", [True, False])
def test_a_second_certificate_leaves_the_main_one_alone(node, tmp_path, is_running):
    main = node.folder / "tls/fullchain.pem"
    before = main.read_text()
    if not is_running:
        node.stop()
    done = run(node, "certbot-hook", RENEWED_LINEAGE=self_signed(tmp_path / "second", "autoconfig.example.org"))
    assert "tls.more_certificates" in done.stdout and main.read_text() == before
    assert (node.folder / "tls/second/privkey.pem").exists()
    assert run(node, "certbot-hook", RENEWED_LINEAGE=self_signed(tmp_path / "own", HOST)).returncode == 0
    assert main.read_text() == (tmp_path / "own/fullchain.pem").read_text()


def install_aged(node, covered, days_left):
    """Serves a certificate that lasts 90 days from an authority of its own."""
    dates = [time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + (days_left - n) * 86400)) for n in (90, 0)]
    folder = self_signed(node.folder / f"authority{days_left}", "authority")
    (folder / "index").touch()
    (folder / "ca.cnf").write_text(
        "[ca]\ndefault_ca=own\n[own]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\ndefault_md=sha256\n"
        "copy_extensions=copy\npolicy=any\n[any]\ncommonName=supplied\n"
    )
    script = f"""openssl req -new -key ../tls/privkey.pem -subj /CN={HOST} -out request \
            -addext subjectAltName={",".join(f"DNS:{name}" for name in covered)}
        openssl ca -batch -notext -config ca.cnf -cert fullchain.pem -keyfile privkey.pem -in request \
            -startdate {dates[0]} -enddate {dates[1]} -out new.pem
        mv new.pem ../tls/fullchain.pem"""
    before = served(node)
    subprocess.run(["sh", "-ec", script], cwd=folder, check=True, capture_output=True)
    until(lambda: served(node) != before)


@pytest.mark.parametrize("shared_address", ["127.0.0.1", "127.0.0.9"])
def test_a_failed_renewal_keeps_the_shared_name_until_the_certificate_expires(node, names, shared_address):
    shared = "imap.example.org"
    names.add(f"{HOST}. A 127.0.0.1", f"{shared}. A {shared_address}")
    node.settings["autoconfig.host"] = shared
    node.restart()
    install_aged(node, [HOST, shared], 25)
    old = (node.folder / "tls/fullchain.pem").read_text()
    with NameServer([f"{HOST}. A 127.0.0.1"]) as public, authority(node, public) as (_, get):
        assert get().returncode == 1 and (node.folder / "tls/fullchain.pem").read_text() == old
        assert shared in node.ctl("health", check=False).stdout
        install_aged(node, [HOST, shared], -1)
        assert get().returncode == 1
        until(lambda: trusted(node) == {HOST})


def test_a_renewal_can_be_forced_with_the_same_or_a_new_key(node, names):
    names.add(f"{HOST}. A 127.0.0.1")
    key = served_key(node)
    with authority(node, names) as (_, get):
        for options, keeps_key in ([], True), (["--force"], True), (["--new-key"], False):
            before = served(node)
            assert get(*options).returncode == 0
            until(lambda before=before: served(node) != before)
            assert (served_key(node) == key) == keeps_key and HOST in trusted(node)
        assert get("--froce").returncode == 64


def test_the_wait_after_a_failure_doubles_up_to_a_day(node, names):
    names.add(f"{HOST}. A 127.0.0.1")
    (node.folder / "certbot").write_text("#!/bin/sh\nexit 1\n")
    (node.folder / "certbot").chmod(0o755)
    for hours in 1, 2, 4, 8, 16, 24, 24:
        assert run(node, "get-certificate", "--timer").returncode == 1
        for margin in 300, -300:
            failed_at = time.time() - hours * 3600 + margin
            os.utime(node.folder / "acme/failures/holdfast", (failed_at, failed_at))
            assert margin < 0 or f"less than {hours} h ago" in run(node, "get-certificate", "--timer").stdout


def test_the_hook_knows_a_stopped_server_whose_certificate_has_no_common_name(node, tmp_path):
    node.stop()
    tls = node.folder / "tls"
    request = ["openssl", "req", "-x509", "-key", tls / "privkey.pem", "-out", tls / "fullchain.pem", "-subj", "/O=x"]
    subprocess.run([*request, "-addext", f"subjectAltName=DNS:{HOST}"], check=True)
    before = (tls / "fullchain.pem").read_text()
    done = run(node, "certbot-hook", RENEWED_LINEAGE=self_signed(tmp_path / "second", "autoconfig.example.org"))
    assert done.returncode == 0 and (tls / "fullchain.pem").read_text() == before
