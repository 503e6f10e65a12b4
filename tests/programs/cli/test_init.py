"""`holdfastctl init` sets up a server that works."""

import getpass
import pathlib
import re
import subprocess

import pytest

from support.name_server import NameServer
from support.patience import until
from support.server import HOLDFASTCTL, HOLDFASTD, OFFSETS, Server

SAMPLE = subprocess.run([HOLDFASTD, "--sample"], capture_output=True, text=True, check=True).stdout
RELEASED = sorted(pathlib.Path(__file__).with_name("released_init").glob("*.conf"))


def init(server, *arguments, resolver="127.0.0.1:9"):
    command = [HOLDFASTCTL, "--config", server.config, "--data", server.data, "init", "--user", getpass.getuser()]
    timeout = "100 ms" if resolver.endswith(":9") else "1 min"
    variables = ["env", f"HOLDFAST__DNS__RESOLVERS={resolver}", f"HOLDFAST__DNS__TIMEOUT={timeout}"]
    return subprocess.run([*variables, *command, *arguments], capture_output=True, text=True, timeout=120, check=False)


def start_on_loopback(server):
    """With the file that init wrote; variables move its listeners to the test's ports."""
    listeners = {
        name: "HOLDFAST__" + name.upper().replace("_TLS", "") + "__LISTEN" + ("_TLS" if "_tls" in name else "")
        for name in OFFSETS
        if not name.startswith(("webmail", "self_service"))
    }
    variables = [f"{variable}=127.0.0.1:{server.port(name)}" for name, variable in listeners.items()]
    variables.append(f"HOLDFAST__ADMIN__SELF_SERVICE_LISTEN_TLS=127.0.0.1:{server.port('self_service_tls')}")
    server.write_configuration = lambda: None
    server.start(prefix=["env", *variables, "HOLDFAST__DNS__RESOLVERS=127.0.0.1:9"])


def test_the_postmaster_can_send_and_read_mail(tmp_path):
    with Server(tmp_path) as server:
        server.config.write_text(SAMPLE)
        done = init(server, "Example.ORG", "mail.example.org")
        assert done.returncode == 0, done.stderr
        password = re.search(r"postmaster@example.org with the password (\S+)", done.stdout)[1]
        start_on_loopback(server)
        assert server.ctl("domain", "dns", "example.org").stdout.partition("; Optional")[0] in done.stdout
        assert "v=DKIM1" in done.stdout
        with server.submission("postmaster@example.org", password) as client:
            client.sendmail("postmaster@example.org", "postmaster@example.org", "Subject: first\r\n\r\nHello\r\n")
        with server.imap("postmaster@example.org", password, tls=True) as client:
            assert client.select("INBOX")[1] == [b"1"]
        written = server.config.read_text()
        assert init(server, "example.net", "mail.example.net", "--force").returncode != 0, "the server is running"
        server.stop()
        assert "already has settings" in init(server, "example.org", "mx.example.org").stderr
        assert server.config.read_text() == written
        again = init(server, "example.org", "mail.example.org", "--force")
        assert "postmaster@example.org exists and is unchanged" in again.stdout
        assert re.findall("v=DKIM1.*", again.stdout) == re.findall("v=DKIM1.*", done.stdout)
        assert (tmp_path / "holdfast.conf.old").read_text() == written
        assert {(tmp_path / name).stat().st_mode & 0o777 for name in ("admin-token", "tls/privkey.pem")} == {0o640}


@pytest.mark.full
@pytest.mark.parametrize("released", RELEASED, ids=lambda path: path.stem)
def test_the_file_of_each_release_starts_or_says_what_to_do(tmp_path, released):
    with Server(tmp_path) as server:
        password = re.search(r"with the password (\S+)", init(server, "example.org", "mail.example.org").stdout)[1]
        text = released.read_text().replace('"holdfast"', getpass.getuser()).replace("/etc/holdfast", str(tmp_path))
        text = text.replace("/var/lib/holdfast", str(server.data)).replace("/var/backups/holdfast", f"{tmp_path}/runs")
        server.config.write_text(text)

        if older := re.search(r"compatibility_level: [1-7]", text):
            with pytest.raises(RuntimeError, match=r"conf:2: compatibility_level .* set it to 8 and keep the line"):
                start_on_loopback(server)
            server.config.write_text(text.replace(older[0], "compatibility_level: 8"))

        start_on_loopback(server)
        postmaster = "postmaster@example.org"
        with server.submission(postmaster, password) as client:
            client.sendmail(postmaster, postmaster, "Subject: first\r\n\r\nHello\r\n")
        with server.imap(postmaster, password, tls=True) as client:
            assert client.select("INBOX")[1] == [b"1"]


@pytest.mark.parametrize(
    ("line", "levels"),
    [("compatibility_level: 8", ["8"]), ("compatibility_level: 5", ["8"]), ("#compatibility_level: 1", [])],
)
def test_only_a_replaced_file_passes_a_level_on(tmp_path, line, levels):
    with Server(tmp_path) as server:
        server.config.write_text(f"{line}\ndomains: example.org\n")
        done = init(server, "example.org", "mail.example.org", "--force")
        assert done.returncode == 0, done.stderr
        assert re.findall(r"compatibility_level: (.*)", server.config.read_text()) == levels


@pytest.mark.parametrize("arguments", [["example.org"], ["a@example.org", "mail.example.org"], ["example.org", "a b"]])
def test_wrong_arguments_create_nothing(tmp_path, arguments):
    with Server(tmp_path) as server:
        before = set(tmp_path.iterdir())  # with S3, the file of its secret
        assert init(server, *arguments).returncode != 0
        assert set(tmp_path.iterdir()) == before


@pytest.mark.parametrize("strips", [False, True])
def test_validation_is_turned_off_only_behind_a_resolver_that_strips_dnssec(tmp_path, strips):
    server = Server(tmp_path)
    with NameServer(strips=strips) as names:
        done = init(server, "example.org", "mail.example.org", resolver=names.settings()["dns.resolvers"])
    assert done.returncode == 0 and "could not be tested" not in done.stdout
    assert ("trust_anchor: off" in server.config.read_text(), "DANE" in done.stdout) == (strips, strips)


def test_health_names_such_a_resolver_before_any_mail_is_sent(bare_server):
    with NameServer(strips=True) as names:
        bare_server.settings = names.settings() | {"outbound.enabled": "yes"}
        bare_server.start()
        until(lambda: "strips DNSSEC" in str(bare_server.ctl_json("health")["findings"]))
