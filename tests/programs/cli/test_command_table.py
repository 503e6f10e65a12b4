"""holdfastctl keeps what release 0a08e81 sends and prints, and obeys or refuses each option."""

import concurrent.futures
import contextlib
import os
import pty
import subprocess

import pytest
from command_recorder import MODES, outcome, record, response_to, rows, stand_in

from support.server import HOLDFASTCTL


@pytest.mark.full
@pytest.mark.parametrize("mode", MODES)
def test_released_command_lines_do_the_same(mode):
    differences = []
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        runs = list(pool.map(lambda row: record(HOLDFASTCTL, row[0], mode), rows()))
    for (line, requests, *outcomes), (sent, done) in zip(rows(), runs, strict=True):
        # The release listed the whole vault at once.
        requests = requests.replace("/vault | ", "/vault?after=start&limit=5000 | ")
        if (
            outcome(done) != outcomes[MODES.index(mode)]
            or (mode != "refused" and sent != requests)
            or "Sanitizer" in done.stderr
        ):
            differences.append(f"{line}: {sent} {outcome(done)} {done.stderr}, not {requests} {outcomes}")
        # Without a backup to read, these exit with 64 too.
        if line.startswith(("backup", "restore ", "restore-account scripts")):
            assert "usage:" not in done.stderr, line
    assert len(rows()) > 300
    assert not differences, "\n".join(differences)


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("vault purge a@d --all --to b@d", "--to is not an option"),
        ("vault purge a@d --all --folder ''", "--folder requires a value"),
        ("vault purge a@d --all --since 20260131", "is not a time"),
        ("vault purge a@d ID --since 2h", "usage:"),
        ("dead-letter delete ID --domain d", "usage:"),
        ("alias set a@d b@d --dry-run", "--dry-run is not an option"),
        ("queue delete --sender a --sender b", "only once"),
        ("queue delete --all=no", "takes no value"),
        ("import imap h u a@d --starttls --clear", "cannot be combined"),
        ("backup list out --full", "--full is not an option"),
        ("vault list a@d --snice 2h", "did you mean --since?"),
        ("move lsit d", 'did you mean "move list"?'),
    ],
)
def test_what_cannot_be_obeyed_is_refused_before_any_request(line, said):
    sent, done = record(HOLDFASTCTL, line)
    assert (sent, done.returncode) == ("", 64)
    assert said in done.stderr


@pytest.mark.parametrize("command", ["journal a@d", "undo a@d --dry-run", "vault list a@d", "find-mail"])
def test_times_are_spelled_alike(command):
    sent, _ = record(HOLDFASTCTL, f"{command} --since 2020-01-31T01:00 --until 2h")
    assert "since_us=1580432400000000&until_us=now-2h" in sent


@pytest.mark.parametrize(("level", "letters"), [("read", "lrs"), ("write", "lrswite"), ("full", "lrswipkxtea")])
def test_rights_have_names(shared_server, level, letters):
    shared_server.ctl("folder", "add", "bob@example.org", level)
    shared_server.ctl("acl", "set", "bob@example.org", level, "alice@example.org", level)
    entries = shared_server.ctl_json("acl", "list", "bob@example.org", level)["entries"]
    shared_server.ctl("folder", "remove", "bob@example.org", level)
    assert {"identifier": "alice@example.org", "rights": letters} in entries


def on_terminal(data, *words):
    here, there = pty.openpty()
    code = subprocess.run([HOLDFASTCTL, "--data", data, *words], stdout=there, stderr=there, timeout=60).returncode
    os.close(there)
    shown = b""
    with open(here, "rb", buffering=0) as terminal, contextlib.suppress(OSError):  # EIO is the end.
        while part := terminal.read(4096):
            shown += part
    return code, shown.decode()


def test_a_terminal_gets_sentences(shared_server):
    assert on_terminal(shared_server.data, "domain", "add", "said.example")[1].endswith(
        "Added the domain said.example. `holdfastctl domain dns said.example` shows the DNS records "
        "that bring its mail here.\r\n"
    )
    assert "Removed" not in on_terminal(shared_server.data, "domain", "remove", "said.example", "--json")[1]
    code, shown = on_terminal(shared_server.data, "check", "alice@example.org")
    assert code == 0 and "The check task finished" in shown and "cancelling" not in shown


def test_a_terminal_gets_progress_and_the_current_error():
    running = {"kind": "backup", "state": "running", "counts": {"accounts": 3, "failed": 0}, "error": "disk full\x1b]"}
    states = iter([running, running, running | {"state": "failed"}])
    with stand_in(
        lambda method, path, first: next(states) if "/tasks/" in path else response_to(method, path, first)
    ) as server:
        code, shown = on_terminal(server.folder, "backup", "run")
    assert code == 1
    assert shown.count("Current error: disk full") == 1 and "\x1b]" not in shown
    assert "running (accounts: 3)" in shown and "The backup task failed (accounts: 3)." in shown
