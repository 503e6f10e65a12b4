"""The tests run with the settings of `init`, so `./run` and Compose may differ from those only for a reason."""

import pathlib
import re

import pytest
import yaml

from support import init_settings

ROOT = pathlib.Path(__file__).resolve().parents[3]
MAY_DIFFER = {
    "mta_sts.mode": "It needs a public name on port 443.",
    "server.name": "Each has its own.",
}


def of_run():
    text = re.search(r"^# Written by ./run .*?(?=^END)", (ROOT / "run").read_text(), re.DOTALL | re.MULTILINE)[0]
    return re.sub(r"(?m)^ *\$\w+$", "", text)


@pytest.mark.parametrize("text", [of_run(), (ROOT / "deploy/compose.conf").read_text()], ids=["run", "compose"])
def test_it_has_the_settings_of_init(text):
    config = yaml.load(text, yaml.BaseLoader)

    def value_of(name):
        section, _, key = name.partition(".")
        value = config.get(section, {}).get(key) if key else config.get(section)
        return ", ".join(value) if isinstance(value, list) else value

    wanted = {name: value for name, value in init_settings.written_by().items() if name not in MAY_DIFFER}
    assert {name: value_of(name) for name in wanted} == wanted


def test_compose_keeps_the_level_for_running_containers_of_the_last_release():
    assert yaml.safe_load((ROOT / "deploy/compose.conf").read_text())["compatibility_level"] == 8
