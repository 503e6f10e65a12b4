"""The checker for two data centres grants its exceptions, and nothing beyond them."""

import pytest

from nemesis.checker_across_centres import check
from nemesis.test_checker import ALICE, Story

OLD, NEW = 7, 9


def broken(story):
    """Without I10 and the counts, which these short stories do not end with."""
    return {violation.invariant for violation in check(story.operations)} - {"I10"}


def cut(story, begin, end, **arguments):
    return story.add("cut", begin=begin, end=end, account="", homes={ALICE: 1}, **arguments)


@pytest.mark.parametrize(
    "node, begin, expected", [(2, 15, set()), (1, 15, {"I1"}), (2, 25, {"I1"})], ids=["copy", "home", "after"]
)
def test_only_a_copy_may_lack_mail_of_the_cut(node, begin, expected):
    story = cut(Story().append("a", 1), 10, 20).append("b", 2, begin=12)
    assert broken(story.list((1, "a"), uidnext=2, node=node, begin=begin)) == expected


@pytest.mark.parametrize("stale_imap", [True, False])
def test_a_client_that_changes_sides_sees_no_older_mailbox_unless_that_is_allowed(stale_imap):
    story = cut(Story().append("a", 1), 10, 20, stale_imap=stale_imap).append("b", 2, begin=12)
    story.list((1, "a"), (2, "b"), uidnext=3, node=1, begin=14).list((1, "a"), uidnext=2, node=2, begin=16)
    assert bool(broken(story)) != stale_imap


def test_a_copy_has_the_mail_from_before_the_cut():
    story = cut(Story().append("a", 1), 10, 20)
    assert broken(story.list(uidnext=1, node=2, begin=15)) == {"I1"}


@pytest.mark.parametrize("result, begin, expected", [({"queued": True}, 5, set()), ({}, 5, {"I1"})])
def test_only_queued_mail_may_be_late(result, begin, expected):
    story = Story().deliver("a", result=result).list(begin=begin, uidnext=1)
    assert broken(story.add("healed", begin=10, result={"seconds": 1}, final=True, bound=60)) == expected


def test_queued_mail_must_arrive():
    story = Story().deliver("a", result={"queued": True}).add("healed", result={"seconds": 1}, final=True, bound=60)
    assert broken(story.list(final=True)) == {"I1"}


def failover():
    """dc1 has accepted "late" after dc2 took over."""
    story = cut(Story().append("a", 1), 10, 30).add("failover", begin=12, account="", accounts=[ALICE])
    return story.append("late", 2, begin=15)


def ends_with(story, *entries, uidvalidity=NEW):
    return story.list(*entries, uidvalidity=uidvalidity, node=2, begin=40, final=True)


def test_late_mail_is_invisible_until_it_is_merged():
    story = failover().list((1, "a"), uidnext=2, uidvalidity=NEW, node=2, begin=20)
    assert not broken(ends_with(story, (1, "a"), (2, "late")))


def test_late_mail_must_be_merged():
    assert broken(ends_with(failover(), (1, "a"))) == {"I1"}


def test_replicated_mail_must_not_wait_for_the_merge():
    story = failover().list(uidnext=1, uidvalidity=NEW, node=2, begin=20)
    assert broken(ends_with(story, (1, "a"), (2, "late"))) == {"I1"}


def test_a_mailbox_that_is_first_read_after_the_failover_has_the_new_uidvalidity():
    story = ends_with(failover(), (1, "a"), (2, "late"))
    assert not broken(story.list(mailbox="Work", uidnext=1, uidvalidity=NEW + 1, node=2, begin=41, final=True))


def test_a_merge_must_not_duplicate():
    assert broken(ends_with(failover(), (1, "a"), (2, "late"), (3, "a"))) == {"I2"}


def test_a_delivery_that_was_retried_in_the_cut_may_appear_twice():
    story = failover().deliver("b", "unknown", begin=16).deliver("b", begin=17, node=2)
    assert not broken(ends_with(story, (1, "a"), (2, "b"), (3, "late"), (4, "b")))


def test_a_late_expunge_may_be_dropped():
    story = failover().expunge(1, uidvalidity=OLD, begin=17)
    assert not broken(ends_with(story, (1, "a"), (2, "late")))


def test_a_uid_must_not_be_reused_under_the_old_uidvalidity():
    story = failover().list((1, "a"), (2, "other"), uidvalidity=OLD, node=2, begin=20)
    assert "I3" in broken(ends_with(story, (1, "a"), (2, "late")))


def test_uidvalidity_changes_once_and_only_in_the_failover():
    everything = (1, "a"), (2, "late")
    assert "I3" in broken(ends_with(failover().list((1, "a"), uidvalidity=NEW, begin=5), *everything))
    assert "I3" in broken(ends_with(failover().list((1, "a"), uidvalidity=8, node=2, begin=20), *everything))
    assert "I3" in broken(ends_with(failover(), *everything, uidvalidity=OLD))


@pytest.mark.parametrize("token, expected", [("a", set()), ("late", {"I3"})])
def test_a_uidl_may_outlive_the_failover_but_names_one_mail(token, expected):
    story = failover()
    for begin, shown in ((5, "a"), (35, token)):
        story.add("pop", begin=begin, result={"entries": [[1, shown]], "uidls": ["7.1"], "uidvalidity": OLD})
    assert broken(ends_with(story, (1, "a"), (2, "late"))) == expected
