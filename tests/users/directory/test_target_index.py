"""The aliases of one user are found through an index, which is filled after an upgrade or a restore."""

from support.backups import ALICE, BOB, back_up, backing_up, restored, with_users
from support.patience import until

OTHERS = 1200


def add_aliases(server):
    """The user's own come last in the order of names, beyond what a scan for identities reads."""
    lines = "".join(f"other{number}@example.org {BOB}\n" for number in range(OTHERS))
    server.ctl("alias", "import", "-", text=f"{lines}sales@example.org {ALICE}\nzone@example.org sales@example.org\n")


def has_identities(server):
    offered = server.ctl("identity", "list", ALICE).stdout
    return "sales@example.org" in offered and "zone@example.org" in offered


def test_aliases_are_found_after_an_upgrade_and_a_restore(tmp_path):
    with with_users(tmp_path / "site", backing_up(tmp_path) | {"tests.feature_level": 8}) as server:
        add_aliases(server)
        assert not has_identities(server)
        del server.settings["tests.feature_level"]
        server.restart()
        until(lambda: has_identities(server))
        back_up(server)
    with restored(tmp_path / "new", server.settings) as new:
        until(lambda: has_identities(new))


def test_a_summary_finds_targets_in_an_alias_domain_and_ignores_former_ones(server):
    server.add_domain("other.example")
    server.ctl("alias", "set", "former@example.org", ALICE)
    server.ctl("alias", "set", "former@example.org", BOB)
    server.ctl("domain-alias", "set", "other.example", "example.org")
    server.ctl("alias", "set", "team@example.org", "Alice@other.example", BOB)
    summary = server.settle().ctl("user", "summary", ALICE).stdout
    assert "team@example.org" in summary and "former@example.org" not in summary
