"""hashes.txt was made by the class Algorithm of James 3.8.1."""

import pathlib

import pytest

from support.slapd import login

HASHES = (pathlib.Path(__file__).parents[2] / "corpora/james/hashes.txt").read_text()
PASSWORD = "Grüße € secret"


@pytest.mark.settings({"auth.failure_delay": "0"})
def test_each_algorithm_and_mode_takes_only_its_password(server):
    server.ctl("user", "import", "-", text=HASHES)
    assert len(HASHES.splitlines()) == 13
    for line in HASHES.splitlines():
        user = line.partition(":")[0]
        assert [login(server, user, text) for text in (PASSWORD[:-1], PASSWORD)] == ["AUTHENTICATIONFAILED", "OK"], line


def test_a_damaged_hash_is_refused(server):
    line = HASHES.splitlines()[0]
    wrong = ("PBKDF2-999999999/plain", "PBKDF2-0", "PBKDF2/pepper", "ROT13", "")
    for text in (line[:-40], line.rpartition("$")[0], *(line.replace("PBKDF2/plain", name) for name in wrong)):
        done = server.ctl("user", "import", "-", text=text + "\n", check=False)
        assert "cannot be used" in done.stdout + done.stderr, text
