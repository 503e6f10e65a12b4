"""Email/query and Thread/get on a small fixed account."""

import pytest

from support.jmap_mail import Both, message, ok

ATTACHMENT = (
    "--b\r\n\r\ntext\r\n--b\r\nContent-Type: application/pdf\r\nContent-Disposition: attachment\r\n\r\nPDF\r\n--b--"
)


@pytest.fixture(scope="module")
def account(jmap_server):
    """The Emails a to e arrive in this order. a, c and d are one thread."""
    jmap_server.add_user("queries@example.org")
    user = Both(jmap_server, "queries@example.org")
    mails = [
        (
            message(
                "Plan",
                "red green",
                Message_ID="<a@x>",
                From="Zoe <a@x.example>",
                To="m@x.example",
                Date="5 Jan 2019 00:00 +0000",
            ),
            "INBOX",
            "\\Seen",
        ),
        (
            message(
                "=?utf-8?q?=C3=84pfel?=",
                "green red " * 100,
                From="bob@x.example",
                Cc="Carl <c@x.example>",
                X_Tag="One Two",
                Date="4 Jan 2019 00:00 +0000",
            ),
            "INBOX",
            "\\Flagged",
        ),
        (
            message("Re: Plan", "blue", In_Reply_To="<a@x>", To="b@x.example", Bcc="hidden@x.example"),
            "Sent",
            "\\Seen \\Flagged",
        ),
        (
            message("Re: Plan", ATTACHMENT, In_Reply_To="<a@x>", Content_Type="multipart/mixed; boundary=b"),
            "INBOX",
            "\\Seen Work",
        ),
        (message("Zebra", "don't", Received="from green.example"), "Trash", ""),
    ]
    user.ids = {
        name: user.append(*mail, day=day) for day, (name, mail) in enumerate(zip("abcde", mails, strict=True), 1)
    }
    return user


def letters(account, **arguments):
    names = {email: name for name, email in account.ids.items()}
    return "".join(names[email] for email in account.query(**arguments))


@pytest.mark.parametrize(
    ("condition", "expected"),
    [
        ({}, "edcba"),
        ({"before": "2020-01-03T12:00:00Z"}, "ba"),
        ({"after": "2020-01-03T12:00:00.000Z"}, "edc"),
        ({"minSize": 1000}, "b"),
        ({"maxSize": 1000}, "edca"),
        ({"hasKeyword": "WORK"}, "d"),
        ({"notKeyword": "$seen"}, "eb"),
        ({"allInThreadHaveKeyword": "$flagged"}, "b"),
        ({"someInThreadHaveKeyword": "$flagged"}, "dcba"),
        ({"noneInThreadHaveKeyword": "work"}, "eb"),
        ({"hasAttachment": True}, "d"),
        ({"hasAttachment": False}, "ecba"),
        ({"text": "GREEN red"}, "ba"),
        ({"text": '"green red" carl'}, "b"),
        ({"text": "green"}, "ba"),
        ({"text": "don't"}, "e"),
        ({"text": " "}, "edcba"),
        ({"from": "zoe"}, "a"),
        ({"to": "b@x"}, "c"),
        ({"cc": "carl"}, "b"),
        ({"bcc": "hidden"}, "c"),
        ({"subject": "äPFEL"}, "b"),
        ({"body": "plan"}, ""),
        ({"header": ["x-tag"]}, "b"),
        ({"header": ["X-Tag", "three"]}, ""),
        ({"inMailbox": "x"}, ""),
        ({"operator": "NOT", "conditions": [{"subject": "plan"}, {"minSize": 1000}]}, "e"),
        ({"operator": "OR", "conditions": [{"body": "blue"}, {"subject": "plan", "hasKeyword": "work"}]}, "dc"),
        ({"operator": "OR", "conditions": []}, ""),
    ],
)
def test_filters(account, condition, expected):
    assert letters(account, filter=condition) == expected


def test_mailbox_filters_and_totals(account):
    inbox, trash = account.mailbox("INBOX"), account.mailbox("Trash")
    assert letters(account, filter={"inMailbox": inbox}) == "dba"
    assert letters(account, filter={"inMailboxOtherThan": [inbox, trash]}) == "c"
    nothing = {"operator": "AND", "conditions": [{"inMailbox": inbox}, {"operator": "OR", "conditions": []}]}
    for condition, collapses, total in (
        ({"inMailbox": inbox}, False, 3),
        ({"inMailbox": inbox}, True, 2),
        (None, True, 3),
        (nothing, False, 0),
    ):
        assert (
            account.call("Email/query", filter=condition, collapseThreads=collapses, limit=1, calculateTotal=True)[
                "total"
            ]
            == total
        )


@pytest.mark.parametrize(
    ("comparator", "expected"),
    [
        ({"property": "receivedAt"}, "abcde"),
        ({"property": "sentAt"}, "bacde"),
        ({"property": "subject"}, "bdcae"),
        ({"property": "subject", "isAscending": False}, "edcab"),
        ({"property": "from"}, "edcba"),
        ({"property": "to"}, "edbca"),
        ({"property": "size", "isAscending": False}, "bdcae"),
        ({"property": "hasKeyword", "keyword": "$flagged", "isAscending": False}, "cbeda"),
        ({"property": "allInThreadHaveKeyword", "keyword": "$seen"}, "ebdca"),
        ({"property": "someInThreadHaveKeyword", "keyword": "work", "isAscending": False}, "dcaeb"),
    ],
)
def test_sorts(account, comparator, expected):
    assert letters(account, sort=[comparator]) == expected


def test_a_sort_over_several_folders_and_blocks_of_keys_follows_changes(both):
    """The keys are stored in blocks of 512 UIDs."""
    both.append_many(510)
    ok(both.imap.select("INBOX"))
    ok(both.imap.store("1:*", "+FLAGS.SILENT", "\\Deleted"))
    ok(both.imap.expunge())
    ok(both.imap.create("Other"))

    def add(day, folder):
        return both.append(message(f"Day {9 - day}", Date=f"0{day} Jan 2020 12:00:00 +0000"), folder)

    def check():
        expected = [ids[day] for day in sorted(ids)]
        assert both.query(sort=[{"property": "sentAt"}]) == expected
        assert both.query(sort=[{"property": "subject"}]) == expected[::-1]

    ids = {day: add(day, folder) for day, folder in [(5, "INBOX"), (2, "Other"), (1, "INBOX"), (7, "INBOX")]}
    check()
    ids |= {day: add(day, folder) for day, folder in [(3, "INBOX"), (6, "Other")]}
    both.on("INBOX", ids[5], "MOVE", "Other")
    check()


def test_windows_and_collapsed_threads(account):
    assert letters(account, position=1, limit=2) == "dc"
    assert letters(account, position=-2) == "ba" and letters(account, position=-9, limit=1) == "e"
    assert letters(account, position=9) == letters(account, limit=0) == ""
    assert letters(account, anchor=account.ids["c"], anchorOffset=-1, position=4, limit=2) == "dc"
    assert letters(account, collapseThreads=True) == "edb"
    assert letters(account, collapseThreads=True, sort=[{"property": "sentAt"}]) == "bae"


def test_a_thread_lists_its_emails_oldest_first_under_imaps_id(account):
    thread = account.email(account.ids["d"])["threadId"]
    got = account.call("Thread/get", ids=[thread, "x"])
    assert got["list"] == [{"id": thread, "emailIds": [account.ids[name] for name in "acd"]}] and got["notFound"] == [
        "x"
    ]
    account.imap.select("Sent")
    assert f"THREADID ({thread})".encode() in account.imap.fetch("1", "(THREADID)")[1][0]


def test_a_small_folder_in_a_large_account(both):
    later, earlier = both.append(folder="Sent", day=2), both.append(folder="Sent", day=1)
    for _ in range(100):
        both.imap.append("Trash", None, None, message())
    both.on("Sent", later, "COPY", "Sent")
    assert both.query(filter={"inMailbox": both.mailbox("Sent")}) == [later, earlier]


def test_too_many_query_changes(both):
    state = both.call("Email/query")["queryState"]
    emails = [both.append(day=day) for day in (2, 1)]
    assert both.error("Email/queryChanges", sinceQueryState=state, maxChanges=1)["type"] == "tooManyChanges"
    changes = both.call("Email/queryChanges", sinceQueryState=state)
    assert (changes["removed"], changes["added"]) == (
        [],
        [{"id": email, "index": index} for index, email in enumerate(emails)],
    )
