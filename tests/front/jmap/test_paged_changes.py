"""A list of changes is computed once for all of its pages."""

import pytest

from support.jmap_mail import message, ok

LISTS = "catalog_change_lists_total"


def pages(user, kind, state):
    while True:
        page = user.call(f"{kind}/changes", sinceState=state, maxChanges=3)
        yield page
        if not page["hasMoreChanges"]:
            return
        state = page["newState"]


def created(some_pages):
    return sorted(one for page in some_pages for one in page["created"])


@pytest.mark.parametrize("kind", ["Email", "Thread", "Mailbox"])
def test_all_pages_come_from_one_list(both, kind):
    state = both.state(kind)
    for number in range(20):
        ok(both.imap.create(f"f{number}"))
        ok(both.imap.append("INBOX", None, None, message(f"topic {number}")))
    whole = created([both.call(f"{kind}/changes", sinceState=state)])
    before = both.server.metric(LISTS)
    assert created(pages(both, kind, state)) == whole and len(whole) == 20
    assert both.server.metric(LISTS) == before + 1


def test_more_clients_than_kept_lists_page_while_mail_changes(both):
    states, emails = [], []
    for _ in range(6):
        states.append(both.state())
        emails += [both.append() for _ in range(4)]
    clients = [pages(both, "Email", state) for state in states]
    seen = [[next(client)] for client in clients]
    both.on("INBOX", emails[-1], "STORE", "+FLAGS", "(\\Deleted)")
    late = both.append()
    for number, (client, its_pages) in enumerate(zip(clients, seen, strict=True)):
        its_pages += client
        assert created(its_pages) == sorted([*emails[number * 4 :], late])
        assert [one for page in its_pages for one in page["destroyed"]] == emails[-1:]
