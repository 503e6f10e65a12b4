"""A negative entry of an ACL takes access away by gaining rights, so an undo treats it the other way round."""

import pytest

from support.everything import ok
from support.undoing import Account


@pytest.fixture
def denial(account):
    """The name of the negative entry of a guest with whom the folder Team is shared."""
    guest = Account(account.server).address
    account.add("Team", "salaries")
    ok(account.desk.setacl("Team", guest, "lrs"))
    return f"-{guest}"


@pytest.mark.parametrize("before", ["", "s"])
def test_an_undo_lifts_a_negative_right_only_with_a_confirmation(account, denial, before):
    if before:
        ok(account.desk.setacl("Team", denial, before))
    account.mark()
    ok(account.phone.setacl("Team", denial, "rs"))
    code = account.preview()["grant_code"]

    assert account.undo() == {"withheld": 1} and set(account.rights("Team", denial)) == set("rs")
    account.undo(grant_code=code)
    assert account.rights("Team", denial) == before


def test_an_undo_brings_a_negative_right_back_without_a_confirmation(account, denial):
    ok(account.desk.setacl("Team", denial, "r"))
    account.mark()
    ok(account.phone.deleteacl("Team", denial))
    assert not account.preview()["grant_code"]
    assert account.undo() == {"rights": 1} and account.rights("Team", denial) == "r"
