"""`holdfastd --check` finds what would stop the start, and changes nothing."""

import pathlib
import socket
import subprocess

import pytest

from support.server import HOLDFASTD

SAVED = pathlib.Path(__file__).parents[2] / "corpora/saved"


def check(folder, settings):
    values = {"user": "root", "data": "DIR/data", **settings}
    file = folder / "holdfast.conf"
    file.write_text("".join(f'{name}: "{value}"\n' for name, value in values.items()).replace("DIR", str(folder)))
    before = sorted(folder.rglob("*"))
    done = subprocess.run([HOLDFASTD, "--config", file, "--check"], capture_output=True, text=True, timeout=30)
    assert sorted(folder.rglob("*")) == before
    return done.returncode, done.stderr.replace(str(folder), "DIR").splitlines()


@pytest.mark.parametrize("options", [["--check"], []])
def test_one_port_twice_names_both_settings(tmp_path, options):
    command = [HOLDFASTD, "--config", SAVED / "one-port-twice.conf", "--data", tmp_path / "data", *options]
    done = subprocess.run(command, capture_output=True, text=True, timeout=30)
    assert done.returncode == 78
    assert ":5: pop3.listen: 127.0.0.1:2143 is already used by imap.listen" in done.stderr


SELF_SIGNED = {"tls.self_sign": "true", "tls.certificate": "DIR/new.pem", "tls.key": "DIR/new.key"}


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"smtp.listen": "0.0.0.0:25", "admin.listen": "127.0.0.1:25"}, "already used by smtp.listen (0.0.0.0:25)"),
        ({"imap.listen": "[::]:143, [::1]:143"}, "already used by imap.listen"),
        ({"imap.listen": "192.0.2.1:143"}, "imap.listen: 192.0.2.1:143 is not an address of this host"),
        ({"data": ""}, "data: the data directory must not be empty"),
        ({"data": "DIR/text"}, "data: cannot use the directory DIR/text: Not a directory"),
        ({"data": "DIR/none/data"}, "data: cannot create DIR/none/data"),
        ({"data": "DIR/" + "x" * 100}, "too long for the control socket"),
        ({"data": "DIR/newer"}, "written by a newer Holdfast"),
        ({"data": "DIR/restored"}, "did not finish"),
        pytest.param(
            {"data": "DIR/private/data", "user": "nobody"},
            "the user nobody cannot use the directory DIR/private",
            marks=pytest.mark.ci,
        ),
        ({"tls.certificate": "DIR/text", "tls.key": "DIR/text"}, "DIR/text is not in PEM format"),
        ({**SELF_SIGNED, "tls.certificate": "DIR/none/new.pem"}, "tls.certificate: cannot create DIR/none/new.pem"),
        ({**SELF_SIGNED, "tls.key": "DIR/text"}, "tls.key: DIR/text is not in PEM format"),
        ({"cassandra.tls_ca": "DIR/text"}, "cassandra.tls_ca: DIR/text is not in PEM format"),
        ({"admin.token_file": "DIR/text"}, "admin.token_file: the token in DIR/text is shorter than 16"),
        ({"auth.default_domain": "@example.org"}, 'auth.default_domain: "@example.org" is not a domain name'),
        ({"imap.listen": "unix:DIR/imap"}, "only lmtp.listen takes a Unix socket"),
        ({"lmtp.listen": "unix:lmtp"}, "must be absolute"),
        ({"lmtp.listen": "DIR/text"}, "DIR/text exists and is not a socket"),
        ({"lmtp.listen": "DIR/none/lmtp"}, "lmtp.listen: cannot create DIR/none/lmtp"),
        ({"lmtp.listen": "DIR/lmtp, unix:DIR/lmtp"}, "already used by lmtp.listen"),
        ({"lmtp.socket_mode": "432"}, 'lmtp.socket_mode: "432" is not an octal mode'),
        ({"lmtp.socket_group": "no-such-group"}, 'the group "no-such-group" does not exist'),
    ],
)
def test_what_would_stop_the_start_is_an_error(tmp_path_factory, settings, message):
    folder = tmp_path_factory.mktemp("c")
    (folder / "text").write_text("short\n")
    for name in ("newer", "restored", "private"):
        (folder / name).mkdir(0o700)
    (folder / "newer/FORMAT").write_text("999\n")
    (folder / "restored/RENEWAL_PENDING").touch()
    code, [line] = check(folder, settings)
    assert code == 78
    assert message in line


def test_files_in_a_data_directory_that_will_be_created_are_no_error(tmp_path_factory):
    inside = {"tls.certificate": "DIR/data/new.pem", "tls.key": "DIR/data/new.key", "lmtp.listen": "DIR/data/lmtp"}
    assert check(tmp_path_factory.mktemp("c"), {**SELF_SIGNED, **inside}) == (0, [])


def test_a_port_of_another_program_is_a_warning(tmp_path_factory):
    with socket.create_server(("127.0.0.1", 0)) as other:
        address = f"127.0.0.1:{other.getsockname()[1]}"
        code, [line] = check(tmp_path_factory.mktemp("c"), {"smtp.listen": address})
    assert code == 0
    assert line.startswith(f"warning: smtp.listen: another program listens on {address}")


def test_the_ports_of_the_running_server_are_no_warning(server):
    command = [HOLDFASTD, "--config", server.config, "--data", server.data, "--check"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=30)
    assert (done.returncode, done.stderr) == (0, "")
