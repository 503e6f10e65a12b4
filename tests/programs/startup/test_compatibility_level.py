"""compatibility_level chooses defaults, and nothing else."""

import smtplib
import subprocess

import pytest

from support import init_settings
from support.sending import inbox, message, submit
from support.server import HOLDFASTD

SETTING = "submission.always_check_header"


def check(server, **settings):
    server.base_settings = init_settings.of_level_1()
    server.settings = settings
    server.write_configuration()
    command = [HOLDFASTD, "--config", server.config, "--data", server.data, "--check"]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)


def test_check_shows_what_would_change(bare_server):
    assert f'{SETTING}: "no" to "yes"' in check(bare_server).stdout
    assert SETTING not in check(bare_server, **{SETTING: "no"}).stdout
    assert "would change" not in check(bare_server, compatibility_level=8).stdout
    too_high = check(bare_server, compatibility_level=9)
    assert too_high.returncode == 78 and "compatibility_level" in too_high.stderr


@pytest.mark.settings({"compatibility_level": 1, "outbound.enabled": "no"})
def test_the_level_chooses_a_default_that_can_be_overridden(server):
    forged = message(author="bob@example.org")
    submit(server, "bob@example.org", forged)
    server.settings["compatibility_level"] = 2
    assert "compatibility_level" in server.reload()
    submit(server, "bob@example.org", forged)
    with pytest.raises(smtplib.SMTPResponseException, match="From header"):
        submit(server.restart(), "bob@example.org", forged)
    submit(server, "bob@example.org", message(fields="Bcc: bob@example.org\r\n"))
    assert "Bcc" not in inbox(server, "bob@example.org")[-1]
    with server.reloaded({SETTING: "no"}):
        submit(server, "bob@example.org", forged)
