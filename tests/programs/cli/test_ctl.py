"""holdfastctl as somebody types it: options, faults, exit codes, and its manual page."""

import os
import pathlib
import pty
import re
import shutil
import subprocess

import pytest

from support.server import HOLDFASTCTL

ROOT = pathlib.Path(__file__).parents[3]


def run(*arguments, **more):
    return subprocess.run([HOLDFASTCTL, *arguments], capture_output=True, text=True, timeout=30, **more)


def test_options_stand_anywhere_and_the_settings_say_where_the_data_is(shared_server):
    data = shared_server.data
    for arguments in (["--json", "domain", "list", "--data", data], ["domain", f"--data={data}", "list", "--json"]):
        assert '"domains"' in run(*arguments).stdout
    settings = shared_server.folder / "named.conf"
    settings.write_text(f"data: {data}\n")
    assert run("domain", "list", "--config", settings).returncode == 0


@pytest.mark.parametrize(
    ("arguments", "code", "said"),
    [
        (["user", "add"], 64, "usage: holdfastctl user add ADDRESS"),
        (["alias", "list", "a", "b"], 64, "usage: holdfastctl alias list [DOMAIN]"),
        (["nonsense"], 64, 'holdfastctl: unknown command "nonsense"'),
        (["--nonsense", "status"], 64, 'holdfastctl: unknown option "--nonsense"'),
        (["status", "--data"], 64, "holdfastctl: --data requires a value"),
        (["status", "--data", "/nonexistent"], 69, "holdfastctl: no server is running: /nonexistent/control"),
        (["backup", "DIR/backup", "--data", "/nonexistent"], 69, "holdfastctl: no server is running"),
        (["backup", "DIR/none/backup", "--data", "/nonexistent"], 1, "holdfastctl: cannot create "),
        (["import", "mbox", "DIR/none", "a@example.org", "--manifest", "DIR/m"], 66, "holdfastctl: cannot read "),
        (["status", "--config", "/nonexistent"], 78, "/nonexistent"),
    ],
)
def test_a_fault_is_told_in_a_line_and_by_the_exit_code(tmp_path, arguments, code, said):
    done = run(*[argument.replace("DIR", str(tmp_path)) for argument in arguments])
    assert done.returncode == code
    assert done.stderr.startswith(said) and done.stderr.count("\n") == 1


@pytest.mark.ci
def test_who_may_not_use_the_socket_is_told_so(shared_server):
    assert os.geteuid() == 0, "this test needs root to become another user"
    shared_server.folder.chmod(0o755)
    done = subprocess.run(
        [shutil.which("setpriv"), "--reuid=65534", "--clear-groups", HOLDFASTCTL, "--data", shared_server.data, "status"],
        capture_output=True,
        text=True,
        timeout=30,
    )
    assert done.returncode == 69 and "only root and the server's user may use" in done.stderr


@pytest.mark.parametrize(("second", "code"), [("a secret", 0), ("a sceret", 64)])
def test_a_password_that_is_typed_is_typed_twice(shared_server, second, code):
    here, there = pty.openpty()
    command = [HOLDFASTCTL, "--data", shared_server.data, "user", "add", f"typed{code}@example.org"]
    with subprocess.Popen(command, stdin=there, stderr=subprocess.PIPE) as typing:
        for question, typed in ((b"Password: ", "a secret"), (b"\nAgain: ", second)):
            assert typing.stderr.read(len(question)) == question
            os.write(here, f"{typed}\n".encode())
        said = typing.stderr.read()
        assert typing.wait(30) == code
    assert (b"passwords do not match" in said) == (code != 0)
    os.close(here)
    os.close(there)


def test_an_alias_tells_how_many_it_leads_to(shared_server):
    set_one = shared_server.ctl("alias", "set", "later@example.org", "nobody-yet@example.org")
    assert re.search(r"^accounts\s+0$", set_one.stdout, re.M)
    set_one = shared_server.ctl("alias", "set", "now@example.org", "alice@example.org", "later@example.org")
    assert re.search(r"^accounts\s+1$", set_one.stdout, re.M)


def test_lists_within_an_answer_are_printed(shared_server):
    said = shared_server.ctl("overview").stdout
    assert re.search(r"^nodes\.1\.name\s+mail\.example\.org$", said, re.M) and "(null)" not in said


def test_a_folder_that_was_added_is_subscribed_to(shared_server):
    shared_server.ctl("folder", "add", "alice@example.org", "Added")
    assert shared_server.folders("alice@example.org")["Added"]["subscribed"] is True


def test_the_manual_has_every_command():
    page = (ROOT / "docs/man/holdfastctl.8.scd").read_text(encoding="utf-8")
    described = set()
    for line in page.splitlines():
        if not line.startswith("*"):
            continue
        noun = ""
        for bold in re.findall(r"\*([a-z][a-z -]*)\*", line):
            noun = bold.split()[0] if " " in bold or not noun else noun
            described |= {bold, f"{noun} {bold}"}
    wanted = set(re.findall(r"^holdfastctl ([a-z-]+(?: [a-z][a-z-]*(?= |$))?)", run("help", "all").stdout, re.M))
    assert len(wanted) > 50 and wanted - described == set()
