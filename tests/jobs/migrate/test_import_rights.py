"""After an import from Dovecot, a folder is shared with those whom its owner has chosen, and with nobody else."""

import types

import pytest
from imported_company import add_company, report, run

from support import importing, old_servers
from support.everything import ok
from support.server import Server
from upgrade.frozen import thaw


@pytest.fixture(scope="module")
def dovecot():
    with old_servers.running(old_servers.Dovecot) as made:
        yield made


@pytest.fixture(scope="module")
def target(tmp_path_factory):
    with Server(tmp_path_factory.mktemp("target"), {"imap.acl_anyone": "yes"}) as made:
        yield made.start()


class Company:
    """The owner keeps the name. The next two users have each other's, and the last is new."""

    def __init__(self, server, old, existing=None):
        self.server, self.old = server, old
        self.domain, self.users = existing or add_company(server, 4)
        self.owner, first, second, _ = self.users
        self.file = server.folder / "names.csv"
        self.file.write_text(f"old,new\n{self.owner},{self.owner}\n{first},{second}\n{second},{first}\n")
        for user in self.users:
            old.add_user(user)

    def share(self, rights, owner=None):
        with self.old.imap(owner or self.owner) as client:
            client.create("Salaries")
            for name, letters in rights.items():
                ok(client.setacl("Salaries", name, letters) if letters else client.deleteacl("Salaries", name))

    def revoke_here(self, name):
        with self.server.imap(self.owner) as client:
            ok(client.deleteacl("Salaries", name))

    def run(self, *options):
        """The reasons in the owner's report."""
        source = types.SimpleNamespace(port=self.old.port("imap"))
        options += "--master", old_servers.MASTER, "--users", self.file
        status, said = run(self.server, self.domain, source, *options, secret=old_servers.MASTER_PASSWORD)
        findings = report(self.server, self.domain)[1][self.owner]["findings"]
        reasons = [one["reason"] for one in findings if one["result"] != "note"]
        assert status == bool(reasons), said
        return reasons

    def rights(self, owner=None):
        with self.server.imap(owner or self.owner) as client:
            words = ok(client.getacl("Salaries"))[0].decode().replace('"', "").split()[3:]
        return dict(zip(words[::2], words[1::2], strict=True))


def test_names_are_translated_and_a_namesake_gets_nothing(target, dovecot):
    company = Company(target, dovecot)
    _, first, second, newcomer = company.users
    company.share({first: "lr", newcomer: "lr"})
    company.share({second: "lrs"}, owner=first)
    [reason] = company.run()
    assert newcomer in reason and "in doubt" in reason
    assert company.rights() == {second: "lr"} and company.rights(second) == {first: "lrs"}

    company.file.write_text(f"{company.owner}\n{newcomer}\n")
    assert company.run() == [] and company.rights() == {second: "lr", newcomer: "lr"}


def test_a_single_import_gives_nothing_to_a_user_with_another_old_name(target, dovecot):
    company = Company(target, dovecot)
    owner, first, second, newcomer = company.users
    company.share({first: "lr", newcomer: "lr"})
    importing.run(target, first, dovecot.port("imap"), "--clear", name=second)
    shown = importing.run(target, owner, dovecot.port("imap"), "--clear", name=owner)
    assert f"is {second} at the source" in str(shown["findings"]) and company.rights() == {}


def test_a_denial_that_is_in_doubt_opens_the_folder_to_no_group(target, dovecot):
    company = Company(target, dovecot)
    target.ctl("alias", "set", f"staff@{company.domain}", *company.users[1:])
    company.share({"$staff": "lr", "-stranger": "r"})
    assert len(company.run()) == 2 and company.rights() == {}
    company.share({"-stranger": ""})
    assert company.run() == [] and list(company.rights().values()) == ["lr"]


def test_only_the_sources_changes_are_applied(target, dovecot):
    company = Company(target, dovecot)
    _, first, second, _ = company.users
    company.share({first: "lr", second: "lrs"})
    assert company.run() == company.run("--compare") == []

    company.revoke_here(second)
    company.share({second: "lrw"})
    assert company.run() == [] and company.rights() == {first: "lrw"}
    company.share({second: ""})
    assert len(company.run("--compare")) == 2
    assert company.run() == [] and company.rights() == {}


def test_a_revoked_right_stays_revoked_after_its_name_was_in_doubt(target, dovecot):
    company = Company(target, dovecot)
    owner, first, second, newcomer = company.users
    company.share({first: "lrs"})
    assert company.run() == []
    with target.imap(owner) as client:
        ok(client.setacl("Salaries", second, "-r"))

    target.ctl("import", "forget", second)
    company.file.write_text(f"{owner},{owner}\n{newcomer},{second}\n")
    for _ in range(2):
        assert "in doubt" in company.run()[0] and company.rights() == {}

    target.ctl("import", "forget", second)
    company.file.write_text(f"{owner},{owner}\n{first},{second}\n")
    assert company.run() == [] and company.rights() == {second: "ls"}


def test_a_single_import_shares_with_a_namesake_only_after_that_users_import(target, dovecot):
    company = Company(target, dovecot)
    owner, first, _, newcomer = company.users
    company.share({first: "lr", newcomer: "lr"})
    importing.run(target, first, dovecot.port("imap"), "--clear", name=first)
    shown = importing.run(target, owner, dovecot.port("imap"), "--clear", name=owner)
    [reason] = [line for line in shown["findings"] if "no imported user has it" in line]
    assert newcomer in reason and shown["counts"]["failed"] == 1 and company.rights() == {first: "lr"}

    importing.run(target, newcomer, dovecot.port("imap"), "--clear", name=newcomer)
    assert importing.counts(importing.run(target, owner, dovecot.port("imap"), "--clear", name=owner), "failed") == (0,)
    assert company.rights() == {first: "lr", newcomer: "lr"}


def test_rights_without_a_record_are_only_reported(bare_server, dovecot):
    """Feature level 6 has imported these rights from a server whose folders had the UIDVALIDITY 1."""
    recorded = thaw(bare_server, "imported-rights")
    company = Company(bare_server.start(), dovecot, (recorded["domain"], recorded["users"]))
    owner, first, second, _ = company.users
    company.share({first: "lr", second: "lr"})
    for user, folder in (owner, "Salaries"), *((user, "INBOX") for user in company.users):
        dovecot.doveadm("mailbox", "update", "-u", user, "--uid-validity", "1", folder)

    company.revoke_here(second)
    company.share({second: ""})
    for _ in range(2):
        assert len(company.run()) == 2 and company.rights() == {first: "lr"}

    company.share({first: "", second: "lr"})
    assert company.run() == []
    company.share({second: ""})
    assert company.run() == [] and company.rights() == {}
