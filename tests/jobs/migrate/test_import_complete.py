"""An import, a comparison or a move that succeeds has accounted for every message of the source."""

import itertools
import re

import pytest

from support import certificates, hosted, importing
from support.hosted import Exchange, Folder, Gmail, Mail, Reply, Service, Yahoo, gmail_folders, letters, named, subjects
from support.importing import counts
from support.server import PASSWORD, Server

HER = "her@example.net"
serial = itertools.count()


@pytest.fixture(scope="module")
def old(tmp_path_factory):
    """The server that users are moved from."""
    folder = certificates.make(tmp_path_factory.mktemp("old"), "old.example.org")
    (folder / "master").write_text(PASSWORD + "\n")
    with Yahoo({}, certificates=folder) as service:
        service.settings = {
            "outbound.enabled": "yes",
            "move.imap": f"imaps://127.0.0.1:{service.port}",
            "move.pop3": "none",
            "move.managesieve": "none",
            "move.mail_host": f"127.0.0.1:{service.port}",
            "move.ca_file": folder / "ca.pem",
            "move.master_user": hosted.MASTER,
            "move.master_password_file": folder / "master",
        }
        yield service


@pytest.fixture(scope="module")
def target(tmp_path_factory, old):
    with Server(tmp_path_factory.mktemp("target"), {"import.give_up": "300 ms"} | old.settings) as made:
        made.start()
        made.add_domain("example.org")
        yield made


@pytest.fixture
def user(target):
    address = f"user{next(serial)}@example.org"
    target.add_user(address)
    return address


def run(target, user, source, *options):
    """Every message that the task has seen must have exactly one outcome."""
    shown = importing.run(target, user, source.port, "--clear", *options)
    outcomes = ("added", "there_already", "updated", "moved", "left_out", "failed")
    if shown["state"] == "done" and "--compare" not in options:
        assert shown["counts"]["messages"] == sum(shown["counts"].get(name, 0) for name in outcomes), shown
    shown["status"] = target.ctl("task", "await", shown["id"], check=False).returncode
    return shown


@pytest.mark.parametrize(("field", "value", "what"), [("subject", "Latter", "content"), ("seconds", 1001, "date")])
def test_a_comparison_finds_one_other_byte_or_second(target, user, field, value, what):
    mail = Mail("Letter", seconds=1000)
    with Service({HER: {"INBOX": Folder([mail])}}) as source:
        assert run(target, user, source)["status"] == 0
        setattr(mail, field, value)
        shown = run(target, user, source, "--compare")
    assert (shown["status"], shown["findings"]) == (1, [f"INBOX UID 1: the {what} differs"])
    assert subjects(target, user) == {"INBOX": named(Mail("Letter"))}


def test_yahoo_shows_all_its_mail(target, user):
    mails = letters("Letter", 130)
    with Yahoo({HER: {"INBOX": Folder(mails)}}) as source:
        assert counts(run(target, user, source), "added", "failed") == (130, 0)
        assert counts(run(target, user, source, "--compare"), "messages", "differences") == (130, 0)
    assert subjects(target, user) == {"INBOX": named(*mails)}


def test_a_new_connection_to_yahoo_still_shows_old_mail(target, user):
    cuts = [Reply("* BYE Server shutting down")]

    def cut(_, command):
        if "BODY" in command and cuts:
            raise cuts.pop()

    with Yahoo({HER: {"INBOX": Folder(letters("Letter", 103))}}) as source:
        source.before = cut
        assert counts(run(target, user, source), "added", "left_out", "failed") == (103, 0, 0)


@pytest.mark.parametrize("options", [(), ("--sync",), ("--compare",)])
def test_a_shortfall_counts_as_failed(target, user, options):
    inbox = Folder(letters("Letter", 5))
    inbox.unlisted = {2, 5}
    with Service({HER: {"INBOX": inbox, "Work": Folder(letters("Work", 1))}}) as source:
        # New mail must not make up for the missing.
        source.before = lambda session, command: command == "UID SEARCH ALL" and inbox.add(*letters("New", 2))
        shown = run(target, user, source, *options)
    assert counts(shown, "failed", "mailboxes") == (2, 2) and shown["status"] == 1
    assert "INBOX: the source counts 2 more messages than it lists" in shown["findings"]


def test_mail_that_goes_meanwhile_is_no_failure(target, user):
    mails = letters("Letter", 6)
    inbox, going = (Folder(mails), {"SEARCH": mails[0], "RFC822.SIZE": mails[2], "BODY": mails[4]})

    def expunge(_, command):
        for word in [word for word in going if word in command]:
            inbox.remove(going.pop(word))

    with Service({HER: {"INBOX": inbox}}) as source:
        source.before = expunge
        shown = run(target, user, source)
    assert counts(shown, "added", "left_out", "failed") == (3, 2, 0) and shown["status"] == 0
    assert any(line.startswith("INBOX UID 5: it is left out") for line in shown["findings"])


def test_a_message_that_stays_unavailable_is_named_and_the_rest_comes(target, user):
    mails = letters("Letter", 60)
    with Service({HER: {"INBOX": Folder(mails), "Work": Folder(letters("Work", 1))}}) as source:
        source.unavailable = {mails[6]}
        for added in (60, 0):
            shown = run(target, user, source)
            assert counts(shown, "added", "failed") == (added, 1) and shown["status"] == 1
            assert shown["findings"][0].startswith("INBOX UID 7: ")
        assert counts(run(target, user, source, "--compare"), "failed") == (1,)
        source.unavailable = set()
        assert counts(run(target, user, source), "added", "failed") == (1, 0)


def test_an_outage_is_waited_for_and_not_held_against_messages(target, user):
    mails = letters("Letter", 60)
    with Service({HER: {"INBOX": Folder(mails)}}) as source, target.reloaded({"import.give_up": "2 min"}):
        source.unavailable = set(mails)
        source.before = lambda *_: source.logins[HER] > 2 and source.unavailable.clear()
        assert counts(run(target, user, source), "added", "failed") == (60, 0)


def test_exchange_placeholders_fail_and_its_other_folders_are_left_out(target, user):
    quoting = Mail(hosted.placeholder(2).subject.replace("\r\n", ""), header="From: boss@example.net")
    folders = {
        name: Folder([hosted.placeholder(1)]) for name in ("Kalender", "Kalender/Feiertage", "Kontakte", "Aufgaben")
    }
    folders |= {"INBOX": Folder([Mail("Offer"), hosted.placeholder(2), quoting]), "Tasks": Folder([Mail("To do")])}
    with Exchange({HER: folders}) as source, target.reloaded({"import.give_up": "2 min"}):
        source.not_connected = 3
        shown = run(target, user, source)
        assert counts(shown, "added", "left_out", "failed") == (3, 4, 1) and shown["status"] == 1
        assert "INBOX UID 2: Exchange cannot convert it, and sends a notice instead" in shown["findings"]
        assert sum("holds Exchange's calendar" in line for line in shown["findings"]) == 4
        assert sum("(1)" in line and "--folder 'Kalender/Feiertage'" in line for line in shown["findings"]) == 1
        assert counts(run(target, user, source, "--compare"), "differences", "failed") == (0, 1)
    assert subjects(target, user) == {"INBOX": named(Mail("Offer"), quoting), "Tasks": ["To do"]}
    assert "Kalender" not in target.folders(user)


def test_a_folder_called_calendar_is_mail_on_other_servers(target, user):
    folders = {name: Folder([Mail(name)]) for name in ("INBOX", "Calendar", "Contacts", "Tasks")}
    with Service({HER: folders}) as source:
        assert counts(run(target, user, source), "added") == (4,)


def email_ids(client, folder):
    client.select(folder, readonly=True)
    return set(re.findall(rb"EMAILID \((.*?)\)", b"".join(client.fetch("1:*", "(EMAILID)")[1])))


def test_gmail_is_downloaded_once_and_its_labels_share_the_content(target, user):
    a, b, sent, old, bin_ = (Mail("a", r"\Seen"), Mail("b"), Mail("sent"), Mail("old"), Mail("bin"))
    folders = gmail_folders([a, b], [sent], [old], important=[a, old], starred=[b], trash=[bin_], Work=[a, sent], x=[a])
    with Gmail({HER: folders}) as source:
        shown = run(target, user, source)
        assert counts(shown, "added", "left_out", "failed") == (8, 6, 0) and shown["status"] == 0
        assert counts(run(target, user, source), "added", "there_already") == (0, 8)
        assert list(source.downloads.values()) == [1] * 5
        assert run(target, user, source, "--compare")["status"] == 0
    marked = ("a", r"$Important \Seen")
    assert hosted.stored(target, user) == {
        "INBOX": [marked, ("b", r"\Flagged")],
        "Work": [marked, ("sent", "")],
        "x": [marked],
        "Sent": [("sent", "")],
        "Archive": [("old", "$Important")],
        "Trash": [("bin", "")],
    }
    with target.imap(user) as client:
        assert email_ids(client, "x") < email_ids(client, "INBOX")


@pytest.mark.parametrize("options", [(), ("--sync",)])
def test_mail_that_is_archived_during_the_import_comes(target, user, options):
    first, archived, failing = Mail("first"), Mail("archived"), hosted.placeholder(2)
    folders = gmail_folders([archived, failing], starred=[archived], Alpha=[first], later=[archived])
    with Gmail({HER: folders}) as source:
        source.before = lambda _, command: (
            "BODY" in command and [folders[name].remove(archived) for name in ("INBOX", "later")]
        )
        assert counts(run(target, user, source, *options), "added", "failed") == (2, 1)
    assert subjects(target, user) == {"Alpha": ["first"], "Archive": ["archived"]}


def test_a_sync_follows_gmail_labels(target, user):
    read, old = Mail("read"), Mail("old")
    folders = gmail_folders([read], archived=[old], Work=[])
    with Gmail({HER: folders}) as source:
        run(target, user, source)
        folders["INBOX"].remove(read)
        folders["Work"].add(old)
        assert counts(run(target, user, source, "--sync"), "moved", "added") == (2, 0)
    assert subjects(target, user) == {"Archive": ["read"], "Work": ["old"]}


def test_a_label_whose_record_was_lost_is_not_copied_again(target, user):
    mail = Mail("a")
    with Gmail({HER: gmail_folders([mail], Work=[mail])}) as source:
        run(target, user, source, "--folder", "INBOX")
        with target.imap(user) as client:
            client.create("Work")
            client.select("INBOX")
            client.copy("1", "Work")
        assert counts(run(target, user, source), "added") == (0,)
    assert subjects(target, user) == {"INBOX": ["a"], "Work": ["a"]}


def test_an_earlier_import_that_copied_the_views_gets_no_duplicate(target, user):
    """Patterns that name the views store the same records as 0.6.0 did without them."""
    a, old, new = Mail("a"), Mail("old"), Mail("new")
    folders = gmail_folders([a], archived=[old], important=[a, old])
    with Gmail({HER: folders}) as source:
        run(target, user, source, "--folder", "INBOX", "--folder", "[Gmail]/*")
        before = subjects(target, user)
        folders["[Gmail]/All Mail"].add(new)
        assert [counts(run(target, user, source, *more), "added") for more in ((), ("--sync",))] == [(1,), (0,)]
    assert subjects(target, user) == before | {"[Gmail]/All Mail": ["a", "new", "old"]}


@pytest.mark.parametrize("service", [Gmail, Service])
def test_mail_that_an_earlier_import_took_from_important_is_not_added_again(target, user, service):
    a, old = Mail("a"), Mail("old")
    with service({HER: gmail_folders([a], archived=[old], important=[a, old])}) as source:
        run(target, user, source, "--folder", "INBOX", "--folder", "[Gmail]/Important")
        assert counts(run(target, user, source), "added", "moved") == (0, 1)
        assert counts(run(target, user, source, "--sync"), "added", "moved") == (0, 0)
    assert subjects(target, user) == {"INBOX": ["a"], "[Gmail]/Important": ["a"], "Archive": ["old"]}


def test_gmail_without_all_mail_is_incomplete(target, user):
    folders = gmail_folders([Mail("a")], archived=[Mail("old")])
    del folders["[Gmail]/All Mail"]
    with Gmail({HER: folders}) as source:
        shown = importing.run(target, user, source.port, "--clear")
    assert counts(shown, "added", "failed") == (1, 1) and "Gmail hides All Mail" in shown["findings"][0]


def test_views_of_another_server_give_only_what_is_nowhere_else(target, user):
    """Two pairs of different mails agree in date and size."""
    a, twin = Mail("a1", seconds=10**9), Mail("a2", seconds=10**9)
    binned, kept = Mail("b1", seconds=10**9 + 1), Mail("b2", seconds=10**9 + 1)
    plain, old = Mail("plain"), Mail("old")
    folders = gmail_folders([a, plain], archived=[twin, kept, old], important=[plain, old], trash=[binned], Work=[a])
    with Service({HER: folders}) as source:
        assert run(target, user, source)["status"] == run(target, user, source, "--compare")["status"] == 0
    assert subjects(target, user) == {
        "INBOX": ["a1", "plain"],
        "Work": ["a1"],
        "Trash": ["b1"],
        "Archive": named(twin, kept, old),
    }


def test_a_move_takes_all_mail_and_stops_at_what_it_cannot_take(target, user, old):
    mails = letters("Letter", 130, flags=r"\Seen")
    inbox = Folder([*mails, hosted.placeholder(131)])
    old.users[user], old.unavailable, inbox.unlisted = {"INBOX": inbox}, {mails[9]}, {3}
    target.ctl("move", "mark", user)
    assert target.ctl("move", user, check=False).returncode == 1
    assert [line for line in target.ctl_json("move", "show", user)["differences"] if line.startswith("INBOX")] == [
        "INBOX: the source counts 1 more message than it lists",
        "INBOX: UID 10 is not copied: the source does not return it",
        "INBOX: UID 131 is not copied: Exchange cannot convert it, and sends a notice instead",
    ]

    old.unavailable, inbox.unlisted = set(), set()
    del inbox.mails[131]
    target.ctl("move", user)
    assert hosted.stored(target, user) == {"INBOX": [(subject, r"\Seen") for subject in named(*mails)]}


def test_a_move_stops_at_a_folder_below_exchanges_tasks(target, user, old, monkeypatch):
    monkeypatch.setattr(old, "greeting", Exchange.greeting)
    folders = {name: Folder() for name in ("INBOX", "Calendar", "Contacts", "Tasks")}
    old.users[user] = folders | {"Tasks/Project": Folder([Mail("Plan")])}
    target.ctl("move", "mark", user)
    assert target.ctl("move", user, check=False).returncode == 1
    [difference] = [line for line in target.ctl_json("move", "show", user)["differences"] if "Exchange" in line]
    assert difference.startswith("Tasks/Project: it is left out")


def test_after_a_move_only_the_unlisted_messages_are_looked_for_again(target, user, old):
    old.users[user] = {"INBOX": (inbox := Folder([Mail("early")]))}
    target.ctl("move", "mark", user)
    target.ctl("move", user)
    inbox.add(*(late := letters("Late", 5)))
    downloads = old.downloads.total()

    # Fetching a message twice would store it twice, once the first pass's once-key has expired.
    for unlisted, has in ({2, 4, 6}, 3), ({2, 4, 6}, 3), ({4}, 5), (set(), 6):
        inbox.unlisted = unlisted
        target.ctl("move", user, check=False)
        assert (target.folders(user)["INBOX"]["messages"], old.downloads.total() - downloads) == (has, has - 1)
    assert sorted(subjects(target, user)["INBOX"]) == sorted(["early", *named(*late)])


def test_a_message_that_is_not_listed_is_not_taken_for_deleted(target, user, old):
    hidden = Mail("hidden")
    inbox = Folder([Mail("a"), hidden, hosted.placeholder(3)])
    old.users[user] = {"INBOX": inbox}
    target.ctl("move", "mark", user)
    for unlisted in (set(), {2}):
        inbox.unlisted = unlisted
        assert target.ctl("move", user, check=False).returncode == 1
        assert target.folders(user)["INBOX"]["messages"] == 2


def test_a_sync_does_not_take_an_unlisted_message_for_moved(target, user):
    hidden = Mail("hidden")
    folders = {"INBOX": Folder([hidden])}
    with Service({HER: folders}) as source:
        run(target, user, source)
        folders["INBOX"].unlisted, folders["Work"] = {1}, Folder([hidden])
        run(target, user, source, "--sync")
    assert subjects(target, user) == {"INBOX": ["hidden"], "Work": ["hidden"]}
