"""A removed setting is ignored if it has today's value, and is refused by name otherwise."""

import os
import subprocess

import pytest

from support.removed_settings import REMOVED
from support.server import HOLDFASTD

EX_CONFIG = 78


def check(server, variables=None):
    server.write_configuration()
    command = [HOLDFASTD, "--config", server.config, "--data", server.data, "--check"]
    environment = os.environ | (variables or {})
    return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60, check=False)


@pytest.mark.settings({name: today for name, (today, _) in REMOVED.items()})
def test_a_server_starts_and_reloads_with_todays_values_and_does_not_mention_them(server):
    assert "reloaded" in server.reload()
    done = check(server)
    assert done.returncode == 0, done.stderr
    said = done.stdout + done.stderr + server.log_text() + server.ctl("health", check=False).stdout
    assert [name for name in REMOVED if name in said] == []


@pytest.mark.parametrize("name", REMOVED)
def test_another_value_is_refused_with_advice(bare_server, name):
    today, former = REMOVED[name]
    bare_server.settings = {name: former}
    done = check(bare_server)
    lines = bare_server.config.read_text().splitlines()
    line = [text.strip() for text in lines].index(f'{name.rpartition(".")[2]}: "{former}"') + 1
    assert done.returncode == EX_CONFIG
    assert f"{bare_server.config}:{line}: {name} is no longer a setting, and can only be {today}. " in done.stderr
    assert f"set it to {today}" in done.stderr.lower()


@pytest.mark.parametrize(
    ("name", "value", "is_accepted"),
    [
        ("rules.drop_lists", "True", True),
        ("net.require_web_ports", "off", True),
        ("net.require_web_ports", "never", False),
        ("net.require_web_ports", "", False),
        ("compatibility_level", "1", False),
        ("compatibility_level", "9", False),
        ("compatibility_level", "eight", False),
    ],
)
def test_the_value_is_parsed(bare_server, name, value, is_accepted):
    bare_server.settings = {name: value}
    done = check(bare_server)
    assert (done.returncode, name in done.stderr) == ((0, False) if is_accepted else (EX_CONFIG, True))


def test_a_list_is_refused(tmp_path):
    (config := tmp_path / "holdfast.conf").write_text("compatibility_level: [8]\n")
    done = subprocess.run([HOLDFASTD, "--config", config, "--check"], capture_output=True, text=True, check=False)
    assert done.returncode == EX_CONFIG and "compatibility_level is no longer a setting" in done.stderr


@pytest.mark.parametrize("name", ["compatibility_level", "rules.drop_lists"])
def test_a_variable_is_treated_like_a_line(bare_server, name):
    today, former = REMOVED[name]
    variable = "HOLDFAST__" + name.upper().replace(".", "__")
    assert check(bare_server, {variable: today}).returncode == 0
    done = check(bare_server, {variable: former})
    assert done.returncode == EX_CONFIG and f"{variable}: {name} is no longer a setting" in done.stderr


@pytest.mark.alarms
def test_a_reload_and_a_start_refuse_another_value(server):
    server.settings |= {"rules.drop_lists": "no", "smtp.max_hops": 7}
    said = server.reload()
    assert "reload-failed" in said and "rules.drop_lists is no longer a setting" in said
    assert server.ctl_json("config", "smtp.max_hops")["settings"][0]["value"] != "7"
    server.stop()
    with pytest.raises(RuntimeError, match=f"ended with {EX_CONFIG}"):
        server.start()
