"""The facts that decide access and that a node caches from LDAP or an OpenID provider.

Each is tried with its service unreachable, after a restart, and beyond its cache's time. The facts that come from the
store are in src/programs/runtime/security_facts_test.c.
"""

import contextlib
import dataclasses
import time
from collections.abc import Callable

import pytest
from oidc import running_provider
from test_oidc import attempt, settings_for

from support.logins import fresh_user
from support.patience import until
from support.server import Server
from support.slapd import Slapd, login, rcpt

HOLDS, ABSENT, UNKNOWN = "holds", "absent", "unknown"
MINUTE, DAY = 60, 86400


@dataclasses.dataclass
class Fact:
    server: Server
    ask: Callable
    end: Callable
    outage: Callable
    fresh: int  # seconds for which the node may miss the fact's end
    tolerated: int  # seconds for which the cache stands in for the service


@contextlib.contextmanager
def started(folder, settings):
    with Server(folder, settings | {"auth.failure_delay": "0"}) as server:
        server.use_clock()
        server.start()
        server.add_domain("example.org")
        yield server


@contextlib.contextmanager
def over_ldap(folder):
    (folder / "slapd").mkdir()
    settings = {"ldap.cache_time": "5 min", "auth.login_cache": "5 min"}
    with Slapd(folder / "slapd") as slapd, started(folder, slapd.settings() | settings) as server:
        yield server, slapd, *slapd.user()


@contextlib.contextmanager
def an_ldap_password(folder):
    answers = {"OK": HOLDS, "AUTHENTICATIONFAILED": ABSENT, "UNAVAILABLE": UNKNOWN}
    with over_ldap(folder) as (server, slapd, user, dn):
        yield Fact(
            server,
            ask=lambda: answers[login(server, user)],
            end=lambda: slapd.replace(dn, userPassword="new"),
            outage=slapd.stopped,
            fresh=5 * MINUTE,
            tolerated=5 * MINUTE,
        )


@contextlib.contextmanager
def an_ldap_user(folder):
    answers = {2: HOLDS, 5: ABSENT, 4: UNKNOWN}
    with over_ldap(folder) as (server, slapd, user, dn):
        yield Fact(
            server,
            ask=lambda: answers[rcpt(server, user) // 100],
            end=lambda: slapd.delete(dn),
            outage=slapd.stopped,
            fresh=5 * MINUTE,
            tolerated=5 * MINUTE,
        )


@contextlib.contextmanager
def a_providers_key(folder):
    answers = {"ok": HOLDS, "wrong": ABSENT, "temporary": UNKNOWN}
    with running_provider(folder / "provider.log") as provider, started(folder, settings_for(provider)) as server:
        token = provider.token(fresh_user(server), alg="ES256", overrides={"exp": int(time.time()) + 3 * DAY})
        yield Fact(
            server,
            ask=lambda: answers[attempt(server, token)],
            end=lambda: provider.do("rotate"),
            outage=lambda: provider.failing("down"),
            fresh=15 * MINUTE,
            tolerated=15 * MINUTE + DAY,
        )


@pytest.mark.parametrize("kind", [an_ldap_password, an_ldap_user, a_providers_key])
def test_a_cached_fact_is_never_guessed_and_ends_in_time(tmp_path, kind):
    with kind(tmp_path) as fact:
        server = fact.server
        assert fact.ask() == HOLDS
        with fact.outage():
            server.clock.skip(fact.tolerated - 2 * MINUTE)
            assert fact.ask() == HOLDS
            server.clock.skip(3 * MINUTE)
            assert fact.ask() == UNKNOWN
        until(lambda: fact.ask() == HOLDS)

        with fact.outage():
            server.restart()
            assert fact.ask() == UNKNOWN
        until(lambda: fact.ask() == HOLDS)

        fact.end()
        server.clock.skip(fact.fresh + 1)
        assert fact.ask() == ABSENT
