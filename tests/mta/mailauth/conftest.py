"""Fixtures for sender authentication: our driver, the counterparts, and keys."""

import base64
import re
import types

import pytest

from support.dkim_counterparts import Dkimpy, Key
from support.mailauth_driver import Driver
from support.on_demand import built
from support.server import BUILD


@pytest.fixture(scope="module")
def driver():
    built("src/test_mailauth_driver")
    with Driver(BUILD) as running:
        yield running


@pytest.fixture(scope="module")
def dkimpy():
    with Dkimpy() as running:
        yield running


@pytest.fixture(scope="session")
def keys():
    return {"rsa": Key(), "ed25519": Key("ed25519")}


@pytest.fixture
def check(driver):
    """Checks a message as mail.example.org, the MX of example.org. `txt` maps names to one value or a list."""

    def run(content, txt=None, records=(), sender="", client="192.0.2.1", helo="client.test", delay_ms=0, **settings):
        lists = {name: value if isinstance(value, list) else [value] for name, value in (txt or {}).items()}
        records = [*records, *((name, "TXT", value) for name, values in lists.items() for value in values)]
        fields = {"server_name": "mail.example.org", "local_domains": "example.org", "delay_ms": delay_ms}
        fields["settings"] = {f"mailauth.{name}": value for name, value in settings.items()}
        response = driver.ask("check", records, content, sender=sender, client=client, helo=helo, **fields)
        verdict = types.SimpleNamespace(**response)
        verdict.content = base64.b64decode(verdict.content)
        verdict.outcome = verdict.reply[:10] if verdict.action == "refuse" else verdict.action
        for method in ("spf", "dkim", "dmarc", "arc"):
            setattr(verdict, method, " ".join(re.findall(rf"\t{method}=(\w+)", verdict.field)))
        return verdict

    return run
