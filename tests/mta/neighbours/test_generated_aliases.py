"""`alias sync` makes a domain's aliases equal to a file's, and a damaged file changes nothing."""

import json

import pytest

from support.provider import Customer, count, running_provider, send_as_stranger


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with running_provider(tmp_path_factory.mktemp("provider")) as server:
        yield server


@pytest.fixture
def club(provider):
    return Customer(provider, "club")


def sync(club, text, *options, check=True):
    return club.server.ctl("alias", "sync", club.domain, "-", *options, text=text, check=check, as_json=check)


def changes(club, text, *options):
    report = json.loads(sync(club, text, *options).stdout)
    return [(one["action"], one["address"].partition("@")[0]) for one in report["changes"]]


def aliases(club):
    listed = club.server.ctl_json("alias", "list", club.domain)["aliases"]
    return {one["address"].partition("@")[0]: one["targets"] for one in listed}


def test_mail_follows_the_file(provider, club):
    first = "board: boss, Ann+x@Far.away.test\nold: boss\n"
    assert changes(club, first) == [("add", "board"), ("add", "old")]
    provider.ctl("alias", "policy", club.at("board"), "--no-send-as")
    before = aliases(club)

    second = f"BOARD@{club.domain.upper()}  clerk+board, {club.clerk}\r\n{club.boss} {club.boss}\r\nx@example.org y\r\n"
    assert changes(club, second, "--dry-run") == [("change", "board"), ("remove", "old")]
    assert aliases(club) == before == {"board": [club.boss, "Ann+x@far.away.test"], "old": [club.boss]}
    assert changes(club, second) == [("change", "board"), ("remove", "old")]
    assert changes(club, second) == []

    send_as_stranger(provider, club.at("board"))
    provider.settle()
    assert (count(provider, club.boss), count(provider, club.clerk)) == (0, 1)
    assert provider.ctl_json("alias", "policy", club.at("board"))["send_as"] is False
    assert provider.ctl("alias", "show", "x@example.org", check=False).returncode


def test_what_the_generator_does_not_know_is_kept(provider, club):
    club.alias("abuse", club.boss)
    provider.ctl("forward", "copy", club.boss, "boss@far.away.test")
    provider.ctl("user", "rename", club.clerk, club.at("treasurer"))
    assert changes(club, "@" + club.domain + " boss\n") == [("add", "*")]
    assert set(aliases(club)) == {"*", "abuse", "clerk"}
    assert "boss@far.away.test" in provider.ctl("forward", "show", club.boss).stdout


def test_two_aliases_can_swap_their_direction(club):
    sync(club, "a: b\nb: boss\n")
    assert changes(club, "b: a\na: clerk\n") == [("change", "a"), ("change", "b")]


def test_every_page_of_stored_aliases_is_compared(club):
    """A page has 500 aliases, so a499 ends the first and a500 begins the second."""
    lines = [f"a{number:03}: boss\n" for number in range(503)]
    sync(club, "".join(lines))
    second = "".join([*lines[:499], "a501: clerk\n", lines[502]])
    assert changes(club, second) == [("change", "a501"), ("remove", "a499"), ("remove", "a500")]


def test_a_damaged_file_changes_nothing(club):
    sync(club, "a: boss\nb: clerk\n")
    before = aliases(club)
    for text, reason in [
        ("", "no entries"),
        ("# generated\n", "no entries"),
        ("x@example.org boss\n", "has no alias of"),
        ("a: clerk\nb: cle", "newline"),
        ("a: clerk\nb:\n", "line 2"),
        ("a: clerk\nb: boss, |/bin/true\n", "line 2"),
        ("a: clerk\nb: no@such@address\n", "line 2"),
        ("a: clerk\nb: @example.org\n", "line 2"),
        ("a: clerk\nb+x: boss\n", "line 2"),
        ("a: clerk\nb@mistyped.test boss\n", "line 2"),
        (f"a: clerk\n{club.at('A')} boss\n", "line 1 has this name"),
        ("a: clerk\nb: c\nc: boss, b\n", "leads back"),
        ("a: clerk\nb: " + ", ".join(f"m{number}" for number in range(1001)) + "\n", "more than 1000"),
    ]:
        done = sync(club, text, "--force", check=False)
        assert done.returncode and reason in done.stderr and "nothing was changed" in done.stderr, text
        assert aliases(club) == before


@pytest.mark.parametrize(("total", "removed", "needs_force"), [(6, 5, False), (59, 6, True), (60, 6, False)])
def test_many_removals_need_force(club, total, removed, needs_force):
    lines = [f"list{number}: boss\n" for number in range(total)]
    sync(club, "".join(lines))
    shorter = "".join(lines[removed:])
    assert json.loads(sync(club, shorter, "--dry-run").stdout)["needs_force"] == needs_force
    assert bool(sync(club, shorter, check=False).returncode) == needs_force
    assert len(aliases(club)) == (total if needs_force else total - removed)
    sync(club, shorter, "--force")
    assert len(aliases(club)) == total - removed


def test_an_error_message_with_an_address_removes_nothing(club):
    sync(club, "a: boss\nabuse: boss\n")
    done = sync(club, "Unavailable please contact admin@corp.example\n", check=False)
    assert done.returncode and "--force" in done.stderr and len(aliases(club)) == 2


def test_the_postmasters_line_is_skipped_and_a_users_line_names_the_way(club):
    club.server.add_user(f"postmaster@{club.domain}")
    report = json.loads(sync(club, f"postmaster {club.boss}\nteam {club.boss}\n").stdout)
    assert f"postmaster@{club.domain}" in report["kept"] and len(report["changes"]) == 1
    assert "forward set" in sync(club, f"{club.boss} {club.boss}, ann@far.test\nteam boss\n", check=False).stderr


def test_a_domain_with_an_inner_server_gets_no_catch_all(site):
    def preview(text):
        return site.ctl("alias", "sync", "example.org", "-", "--dry-run", text=text, check=False)

    table = "desk operator\nann@lists.example.org bob@lists.example.org\n"
    assert preview(table).returncode == 0
    assert "inner server" in preview(table + "@example.org operator\n").stderr


@pytest.mark.parametrize("table", ["info: boss\n", "info: boss\n@{} boss\n"])
def test_an_error_message_changes_nothing(club, table):
    sync(club, table.format(club.domain))
    before = aliases(club)
    assert "no line leads to" in sync(club, "Error: connection refused\n", check=False).stderr
    assert aliases(club) == before


def test_a_line_that_would_do_harm_is_skipped_and_reported(club):
    sync(club, "typo: boss\nsql:  boss\ntrash: boss\nvia: boss\ngone: boss\n")
    table = "typo: bsos\nsql:  NULL\ntrash: /dev/null\nvia: gone\nboss: clerk\nnew: clerk\nlater: nobody\n"
    skipped = json.loads(sync(club, table).stdout)["skipped"]
    assert sorted(one["line"] for one in skipped) == [1, 2, 3, 4, 5]
    untouched = dict.fromkeys(["typo", "sql", "trash", "via"], [club.boss])
    assert aliases(club) == untouched | {"new": [club.clerk], "later": [club.at("nobody")]}
    assert "Line 1 is skipped" in sync(club, table, check=False).stderr
