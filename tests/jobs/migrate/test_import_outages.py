"""An import recognises an outage by what fails, whatever the source calls it."""

import itertools

import pytest
from imported_company import MASTER, add_company, counts, report, start

from support import hosted, importing
from support.hosted import Folder, Reply, Service, letters
from support.server import Server
from support.tasks import end_of


@pytest.fixture(scope="module")
def target(tmp_path_factory):
    with Server(tmp_path_factory.mktemp("target")) as made:
        yield made.start()


class Failing(Service):
    """Once a user has left INBOX, it refuses so many of the commands that contain `word`. A login counts as one."""

    def __init__(self, users, word, refusals):
        super().__init__({user: {name: Folder(letters(name, 2)) for name in ("INBOX", "J", "K")} for user in users})
        self.word, self.refusals, self.numbers, self.has_begun = word, refusals, itertools.count(), False

    def check(self, session, command):
        self.has_begun |= command.startswith('EXAMINE "J')
        if self.has_begun and self.word in command and next(self.numbers) < self.refusals:
            raise Reply("NO Server Unavailable. 15")

    def check_login(self, user):
        self.check(None, "LOGIN")


@pytest.mark.parametrize(
    ("word", "refusals"), [("", 1), ("", 16), ("LOGIN", 1), ("LOGIN", 8), ("LIST", 8), ("EXAMINE", 16), ("BODY", 30)]
)
def test_an_outage_fails_nothing(target, word, refusals):
    domain, users = add_company(target, 3)
    with Failing(users, word, refusals) as source:
        shown = end_of(target, start(target, domain, source, **MASTER, at_once=1))
    assert counts(shown, "users_done", "added", "failed") == (3, 18, 0), report(target, domain)


def test_the_import_of_one_user_waits_too(target):
    _, (ann,) = add_company(target, 1)
    with Failing([ann], "", 4) as source:
        assert counts(importing.run(target, ann, source.port, "--clear", name=ann), "added", "failed") == (6, 0)


@pytest.mark.parametrize("word", ["", "EXAMINE", "BODY"])
def test_an_outage_that_lasts_is_given_up(target, word):
    domain, users = add_company(target, 2)
    with Failing(users, word, 10**9) as source, target.reloaded({"import.give_up": "300 ms"}):
        end_of(target, start(target, domain, source, **MASTER, at_once=1))
    assert all(user["counts"]["failed"] for user in report(target, domain)[1].values())


def test_one_refused_user_or_folder_is_no_outage(target):
    domain, (ann, bob) = add_company(target, 2)

    def refuse(session, command):
        if session.name:
            source.users.pop(bob, None)
        if command.startswith('EXAMINE "K') or (session.name == "J" and "BODY" in command):
            raise hosted.Reply("NO System Error (Failure)")

    with Failing([ann, bob], "", 0) as source:
        source.before = refuse
        shown = end_of(target, start(target, domain, source, **MASTER, at_once=1))
    assert counts(shown, "users_done", "users_failed", "added", "failed") == (1, 1, 2, 4)
