"""One task imports a whole domain from stand-ins for Google, Microsoft and a server with a master user."""

import contextlib
import itertools
import threading

import pytest
from imported_company import MASTER, add_company, counts, inboxes, report, run, start, states

from support import hosted, hosted_tokens
from support.hosted import Exchange, Folder, Gmail, Mail, Reply, Service, gmail_folders, letters, named, subjects
from support.patience import until
from support.server import PASSWORD, Server
from support.tasks import end_of, show


@pytest.fixture(scope="module")
def target(tmp_path_factory):
    with Server(tmp_path_factory.mktemp("target")) as made:
        yield made.start()


def secret_files(server):
    return list(server.data.glob("IMPORT_SECRET-*"))


def test_a_domain_comes_in_one_task_and_again_only_its_changes(target):
    domain, users = add_company(target, 12)
    with Service(inboxes(users, 3)) as source:
        status, shown = run(target, domain, source, "--master", hosted.MASTER)
        assert (status, *counts(shown, "users_done", "total", "added", "failed")) == (0, 12, 36, 36, 0)
        assert report(target, domain)[0] == 0

        folders = source.users[users[0]]
        read, filed, _ = folders["INBOX"].mails.values()
        read.flags, folders["Work"] = r"\Seen", Folder([filed, Mail("new")])
        folders["INBOX"].remove(filed)
        source.downloads.clear()
        status, shown = run(target, domain, source, "--master", hosted.MASTER)
        assert (status, *counts(shown, "added", "updated", "moved", "there_already")) == (0, 1, 1, 1, 34)
        assert named(*source.downloads) == ["new", filed.subject]

        read.flags = ""
        status, shown = run(target, domain, source, "--master", hosted.MASTER, "--compare")
        assert (status, *counts(shown, "messages", "differences")) == (1, 37, 1)
    for user in users[1:]:
        assert subjects(target, user) == {"INBOX": named(*letters(user, 3))}


def test_the_report_names_each_message_that_did_not_come(target, tmp_path):
    domain, (ann, bob, gone, other) = add_company(target, 4)
    notices = [hosted.placeholder(uid) for uid in range(2, 1102)]
    folders = {"ann": {"INBOX": Folder([Mail("for ann"), *notices])}, "bob": {"INBOX": Folder([Mail("for bob")])}}
    (tmp_path / "users.csv").write_text(
        f"New address;Old name\r\n{ann};ann\r\n{bob.upper()}; bob\r\n{gone};gone\r\n", "utf-16"
    )
    with Service(folders) as source:
        status, shown = run(target, domain, source, "--master", hosted.MASTER, "--users", tmp_path / "users.csv")
    assert (status, *counts(shown, "users", "users_done", "users_failed", "added")) == (1, 3, 2, 1, 2)
    assert [line.partition(":")[0] for line in shown["findings"]] == [ann, gone]
    assert [subjects(target, user) for user in (ann, bob, other)] == [
        {"INBOX": ["for ann"]},
        {"INBOX": ["for bob"]},
        {},
    ]

    status, users = report(target, domain)
    assert status == 1 and [user["state"] for user in users.values()] == ["done", "done", "failed", "not_imported"]
    assert [finding["uid"] for finding in users[ann]["findings"]] == list(range(2, 1102))
    assert "rejected the login" in users[gone]["findings"][0]["reason"]
    text = target.ctl("import", "report", domain, check=False).stdout
    assert "  failed    INBOX UID 2 of 2020-09-13 12:26:40 UTC: Exchange cannot convert it" in text
    assert f"{bob} (from bob): done, total 1, messages 1, added 1" in text


@pytest.mark.parametrize(
    ("rows", "why"),
    [
        ("a,user0@D\nb,nobody@D", "line 2: nobody@"),
        ("a,user0@D\nb,user0@O", "line 2: user0@"),
        ("a,user0@D\nA,user1@D", "line 2 repeats"),
        ("a,user0@D\nb,user0@D", "line 2 repeats"),
        ("a,user0@D\nuser1@D", "line 2 must have"),
        ("mail,login\nuser0@D,user1@D", "line 1 does not say which column"),
        ("old,new name,new address\na,user1@D,user0@D", "line 1 does not say which column"),
        ("old,new password,mail\na,user1@D,user0@D", "line 1 does not say which column"),
        ("a,user0@D\nold,new\nb,user1@D", "line 2: new"),
        ("a,user0@D,user1@D", "line 1 must have"),
        ("Email\nuser0.example\nuser1@D", "line 2 is neither"),
        ("old,new\n", "names no user"),
    ],
)
def test_a_doubtful_file_starts_nothing(target, tmp_path, rows, why):
    (domain, _), (other, _) = add_company(target, 2), add_company(target, 1)
    (tmp_path / "users.csv").write_text(rows.replace("@D", f"@{domain}").replace("@O", f"@{other}"))
    with Service({}) as source:
        status, said = run(target, domain, source, "--master", hosted.MASTER, "--users", tmp_path / "users.csv")
    assert status and why in said and not source.logins
    assert states(target, domain) == (1, ["not_imported"] * 2)


def run_with_file(server, domain, source, folder, rows):
    (folder / "users.csv").write_text(rows)
    return run(server, domain, source, "--master", hosted.MASTER, "--users", folder / "users.csv")


@pytest.mark.parametrize(
    ("rows", "warns"),
    [
        ("ann.example.org\nUSER", True),
        ("ann @example.org\nUSER", True),
        ("old.ann,ann.example.org\nUSER,USER", True),
        ("Email address\nUSER", False),
        ("old,new,phone\nUSER,USER,1", False),
        ("USER", False),
    ],
)
def test_a_header_that_may_be_a_mistyped_user_gets_a_warning(target, tmp_path, rows, warns):
    domain, [user] = add_company(target, 1)
    file = tmp_path / "users.csv"
    file.write_text(rows.replace("USER", user))
    with Service(inboxes([user], 1)) as source:
        words = ("import", "domain", domain, "127.0.0.1", "--clear", "--port", str(source.port))
        done = target.ctl(*words, "--master", hosted.MASTER, "--users", file, text=PASSWORD, seconds=120)
    assert subjects(target, user) == {"INBOX": [f"{user} 0"]}
    assert ("line 1 of the file was taken for a header" in done.stderr) == warns


@pytest.mark.parametrize(
    "rows",
    [
        "Old and new names, by admin@example.net\n\nold;new\nsmith;USER\nold;new\n",
        '#TYPE Selected.Mailbox\r\n"Name","NewAddress","OldName","Newsletter"\r\n"Smith, J","USER","smith",""\r\n',
        "Our users\naddress,old\nUSER,smith",
        "sep=;\nsmith;USER",
    ],
)
def test_titles_and_further_columns_are_ignored(target, tmp_path, rows):
    domain, (john,) = add_company(target, 1)
    with Service(inboxes(["smith"], 1)) as source:
        status, said = run_with_file(target, domain, source, tmp_path, rows.replace("USER", john))
    assert status == 0 and subjects(target, john) == {"INBOX": ["smith 0"]}, said


def test_a_user_keeps_the_old_name(target, tmp_path):
    domain, (john,) = add_company(target, 1)
    with Service({"smith": {"INBOX": Folder([Mail("own")])}, john: {"INBOX": Folder([Mail("other")])}}) as source:
        assert run_with_file(target, domain, source, tmp_path, f"typo,{john}")[0] == 1
        assert run_with_file(target, domain, source, tmp_path, f"smith,{john}")[0] == 0
        assert run(target, domain, source, "--master", hosted.MASTER)[0] == 0
        status, said = run_with_file(target, domain, source, tmp_path, john)
        assert status and f"import forget {john}" in said and subjects(target, john) == {"INBOX": ["own"]}

        target.ctl("import", "forget", john)
        assert states(target, domain) == (1, ["not_imported"])
        assert counts(run(target, domain, source, "--master", hosted.MASTER)[1], "added") == (1,)
    assert subjects(target, john) == {"INBOX": ["other", "own"]}


def test_an_old_name_stays_with_its_user_whatever_else_changes(target, tmp_path):
    domain, (js, john) = add_company(target, 2)
    master = ("--master", hosted.MASTER)
    with Service({john: {"INBOX": Folder([Mail("own")])}, js: {"INBOX": Folder([Mail("other")])}}) as source:
        (tmp_path / "users").write_text(f"{john},{js}")
        assert run(target, domain, source, *master, "--users", tmp_path / "users", "--into", "Old")[0] == 0

        assert "would both get the mail" in run(target, domain, source, *master, "--skip", js)[1]
        assert f"import forget {js}" in run_with_file(target, domain, source, tmp_path, js)[1]
        words = ("import", "domain", domain, "localhost", "--clear", "--port", str(source.port), *master)
        assert "name the host in the same way" in target.ctl(*words, text="secret\n", check=False).stderr
    assert subjects(target, john) == {} and sum(subjects(target, js).values(), []) == ["own"]


def test_another_letter_case_is_the_same_old_name(target, tmp_path):
    domain, (ann,) = add_company(target, 1)
    with Service(dict.fromkeys(("ann", "Ann"), {"INBOX": Folder([Mail("a")])})) as source:
        for name in ("ann", "Ann"):
            assert run_with_file(target, domain, source, tmp_path, f"{name},{ann}")[0] == 0
    assert subjects(target, ann) == {"INBOX": ["a"]}


def test_a_name_that_begins_like_a_title_does_not_reverse_the_columns(target, tmp_path):
    domain, (ann, bob) = add_company(target, 2)
    with Service(inboxes([ann, bob], 1)) as source:
        status, said = run_with_file(target, domain, source, tmp_path, f"newman,paul.example.org\n{ann},{bob}")
    assert status and "does not say which column" in said and subjects(target, ann) == subjects(target, bob) == {}


def test_either_title_gives_the_order_of_the_columns(target, tmp_path):
    domain, (ann, bob) = add_company(target, 2)
    with Service(inboxes([ann, bob], 1)) as source:
        run_with_file(target, domain, source, tmp_path, f"address,old\n{ann},{bob}")
        assert "would both get the mail" in run(target, domain, source, "--master", hosted.MASTER)[1]
    assert [subjects(target, user) for user in (ann, bob)] == [{"INBOX": [f"{bob} 0"]}, {}]


def test_the_report_succeeds_only_if_no_user_or_folder_was_passed_over(target, tmp_path):
    domain, (ann, postmaster) = add_company(target, 2)
    options = ("--master", hosted.MASTER, "--skip", postmaster)
    with Service({ann: {"INBOX": Folder([Mail("a")]), "Work": Folder([Mail("b")])}}) as source:
        assert run_with_file(target, domain, source, tmp_path, ann)[0] == 0
        assert states(target, domain) == (1, ["done", "not_imported"])
        for pattern, status, state in (("Work", 1, "partial"), ("!INBOX", 0, "done")):
            assert run(target, domain, source, *options, "--folder", pattern)[0] == 0
            assert states(target, domain) == (status, [state, "skipped"])
            assert [finding["folder"] for finding in report(target, domain)[1][ann]["findings"]] == ["INBOX"]


def test_gmails_marker_at_the_end_of_a_refusal_is_throttling(target):
    domain, (ann,) = add_company(target, 1)

    def throttle(_, command):
        if command.startswith('EXAMINE "Gone'):
            raise Reply("NO [NONEXISTENT] Unknown Mailbox: Gone (Failure) [THROTTLED]")
        if "BODY" in command and source.logins[ann] < 3:
            raise Reply("NO Some messages could not be FETCHed (Failure) [THROTTLED]")

    with Gmail({ann: gmail_folders(letters("a", 2), Gone=[])}) as source:
        source.before = throttle
        assert counts(run(target, domain, source, "--master", hosted.MASTER)[1], "added", "failed") == (2, 1)


def test_archived_mail_leaves_inbox_only_while_another_folder_has_it(target):
    domain, (ann,) = add_company(target, 1)
    mails = [Mail(name) for name in ("expunged", "marked", "archived", "deleted")] + [Mail("stays", flags="[Gmail]/x")]
    with Gmail({ann: gmail_folders(mails, Work=mails)}) as source, target.imap(ann) as client:
        assert run(target, domain, source, "--master", hosted.MASTER)[0] == 0
        assert run(target, domain, source, "--master", hosted.MASTER, "--compare")[0] == 0
        client.select("Work")
        client.store("1:2", "+FLAGS", r"\Deleted")
        client.uid("EXPUNGE", "1")
        for mail in mails[:4]:
            source.users[ann]["INBOX"].remove(mail)
        for folder in source.users[ann].values():
            folder.remove(mails[3])
        for moved in 1, 0:
            assert counts(run(target, domain, source, "--master", hosted.MASTER)[1], "moved", "failed") == (moved, 0)
    assert subjects(target, ann) == {"INBOX": ["deleted", "expunged", "marked", "stays"], "Work": named(*mails[1:])}
    assert ("stays", "[Gmail_/x") in hosted.stored(target, ann)["INBOX"]


def test_a_silent_message_and_a_folder_that_ends_the_session_fail_alone(target):
    domain, (ann,) = add_company(target, 1)
    released = threading.Event()

    def misbehave(session, command):
        if command.startswith('EXAMINE "Bad'):
            raise Reply("* BYE Internal error")
        if session.name == "INBOX" and "BODY" in command and 2 in session.chosen(command.split()[2])[0]:
            released.wait()

    folders = {"Bad": Folder([Mail("bad")]), "INBOX": Folder(letters("a", 3)), "Work": Folder([Mail("w")])}
    with Service({ann: folders}) as source, target.reloaded({"import.give_up": "300 ms", "import.timeout": "700 ms"}):
        source.before = misbehave
        assert run(target, domain, source, "--master", hosted.MASTER)[0] == 1
        released.set()
    findings = report(target, domain)[1][ann]["findings"]
    assert [(finding["folder"], finding.get("uid")) for finding in findings] == [("Bad", None), ("INBOX", 2)]
    assert subjects(target, ann) == {"INBOX": ["a 0", "a 2"], "Work": ["w"]}


def test_microsofts_token_is_renewed(target):
    domain, users = add_company(target, 3)
    with hosted_tokens.Microsoft() as tokens, Exchange(inboxes(users, 60), tokens) as source:
        options = ("--microsoft", "example.onmicrosoft.com", "--client-id", tokens.CLIENT, "--token-url", tokens.url)
        fetches = itertools.count(1)
        source.before = lambda _, command: "BODY" in command and next(fetches) == 2 and tokens.valid.clear()
        source.not_connected, tokens.outages, tokens.lifetime = 2, 1, "3599"
        status, shown = run(target, domain, source, *options, "--at-once", "1", secret=tokens.SECRET)
        assert (status, *counts(shown, "added", "failed"), tokens.issued) == (0, 180, 0, 2)


def test_wrong_credentials_stop_the_task_early(target):
    domain, users = add_company(target, 30)
    with hosted_tokens.Microsoft() as tokens, Exchange(inboxes(users, 1), tokens) as source:
        options = ("--microsoft", "example.onmicrosoft.com", "--client-id", tokens.CLIENT, "--token-url", tokens.url)
        status, shown = run(target, domain, source, *options, secret="wrong")
        assert (status, shown["state"]) == (1, "failed") and "AADSTS7000215" in shown["error"]
        assert "rejected the login" in run(target, domain, source, "--master", "m", "--at-once", "1")[1]["error"]
        assert source.logins.total() == 10 and report(target, domain)[0] == 1


def test_a_secret_is_not_sent_to_a_token_url_without_tls(target):
    domain, _ = add_company(target, 1)
    with hosted_tokens.Microsoft() as tokens:
        options = ("--microsoft", "t", "--client-id", tokens.CLIENT, "--token-url", tokens.url)
        done = target.ctl("import", "domain", domain, "127.0.0.1", *options, text=tokens.SECRET + "\n", check=False)
    assert "must be an https URL" in done.stderr and not tokens.issued


def test_one_users_daily_limit_is_waited_out_while_the_others_go_on(target, tmp_path):
    domain, (limited, *others) = add_company(target, 3)
    mails = {user: letters(user, 70) for user in (limited, *others)}
    with (
        hosted_tokens.Google(tmp_path) as tokens,
        Gmail(
            {user: gmail_folders(own[:60], archived=own[60:], Work=own[:5]) for user, own in mails.items()}, tokens
        ) as source,
        target.reloaded({"import.give_up": "1 ms"}),
    ):
        source.allowance[limited] = 55
        task = start(target, domain, source, google=True, password=tokens.key, at_once=1)
        until(
            lambda: counts(show(target, task), "users_done", "users_waiting") == (2, 1) and source.logins[limited] > 2
        )
        shown, waiting = show(target, task), report(target, domain)[1][limited]
        assert shown["counts"]["seconds_left"] > 0 and shown["counts"]["total"] == 3 * 135
        assert waiting["state"] == "unfinished" and "bandwidth limits" in waiting["error"] and waiting["retry_us"]
        del source.allowance[limited]
        assert counts(end_of(target, task), "users_done", "messages", "added", "failed") == (3, 3 * 135, 3 * 75, 0)
    own = mails[limited]
    assert subjects(target, limited) == {
        "INBOX": named(*own[:60]),
        "Work": named(*own[:5]),
        "Archive": named(*own[60:]),
    }


def test_a_long_backoff_frees_the_thread(target):
    domain, (throttled, other) = add_company(target, 2)

    def throttle(session, command):
        if session.user == throttled and "BODY" in command:
            raise Reply("BAD Request is throttled. Suggested Backoff Time: 299000 milliseconds")

    with Exchange(inboxes([throttled, other], 1)) as source:
        source.before = throttle
        task = start(target, domain, source, **MASTER, at_once=1)
        until(lambda: counts(show(target, task), "users_done", "users_waiting") == (1, 1))
        assert show(target, task)["counts"]["seconds_left"] > 200
        single = ("import", "imap", "127.0.0.1", "x", throttled, "--clear", "--port", str(source.port))
        assert task in target.ctl(*single, text="x\n", check=False).stderr
        assert task in run(target, domain, source, "--master", hosted.MASTER)[1]
        target.ctl("task", "cancel", task)
        assert end_of(target, task)["state"] == "cancelled"
    until(lambda: not secret_files(target))


def test_a_source_that_keeps_failing_for_one_user_is_given_up(target):
    domain, (broken, other) = add_company(target, 2)

    def fail(session, command):
        if session.user == broken and command.startswith("EXAMINE"):
            raise Reply("BAD User is authenticated but not connected.")

    with Exchange(inboxes([broken, other], 1)) as source, target.reloaded({"import.give_up": "500 ms"}):
        source.before = fail
        status, shown = run(target, domain, source, "--master", hosted.MASTER)
    assert (status, *counts(shown, "users_done", "users_failed")) == (1, 1, 1)
    assert "abandoned" in report(target, domain)[1][broken]["error"]


def test_only_one_user_at_a_time_reads_a_large_message(target):
    domain, users = add_company(target, 2)
    together = threading.Barrier(2)
    met = []

    def meet(_, command):
        if "BODY" in command:
            with contextlib.suppress(threading.BrokenBarrierError):
                met.append(together.wait(1))

    with Service({user: {"INBOX": Folder([Mail("large", size=4_300_000)])} for user in users}) as source:
        source.before = meet
        assert counts(run(target, domain, source, "--master", hosted.MASTER)[1], "added") == (2,)
    assert not met


class Gate:
    """Holds back each user's second batch."""

    def __init__(self, source):
        self.opened, self.waiting = threading.Event(), set()
        source.before = self.hold

    def hold(self, session, command):
        if command.startswith("UID FETCH 51") and "BODY" in command:
            self.waiting.add(session.user)
            self.opened.wait()


def test_it_resumes_after_a_crash_and_mail_goes_only_to_the_chosen_accounts(target):
    domain, users = add_company(target, 4)
    with Service(inboxes(users, 60)) as source:
        gate = Gate(source)
        task = start(target, domain, source, **MASTER, at_once=2)
        until(lambda: len(gate.waiting) == 2)
        target.kill()
        gate.waiting.clear()
        target.start()
        until(lambda: len(gate.waiting) == 2)
        target.ctl("user", "remove", users[3])
        target.add_user(users[3])
        gate.opened.set()
        shown = end_of(target, task)
    assert counts(shown, "users_done", "users_failed", "messages", "added") == (3, 1, 180, 180) and shown["runs"] == 2
    assert [target.folders(user)["INBOX"]["messages"] for user in users] == [60, 60, 60, 0]
    assert set(source.downloads.values()) <= {1, 2} and states(target, domain)[1][3] == "not_imported"


def test_a_user_who_is_removed_during_the_turn_stops_only_that_import(target):
    domain, (removed, other) = add_company(target, 2)
    with Service(inboxes([removed, other], 60)) as source:
        gate = Gate(source)
        task = start(target, domain, source, **MASTER)
        until(lambda: len(gate.waiting) == 2)
        target.ctl("user", "remove", removed)
        gate.opened.set()
        shown = end_of(target, task)
    assert counts(shown, "users_done", "users_failed") == (1, 1)
    assert shown["findings"] == [f"{removed}: the user has been removed or renamed"]


@pytest.mark.embedded("it reads the store's files")
def test_the_secret_is_never_in_the_store_and_goes_with_the_task(target, tmp_path):
    domain, users = add_company(target, 1)

    def holders(folder):
        return [path for path in folder.rglob("*") if path.is_file() and tokens.SECRET.encode() in path.read_bytes()]

    with hosted_tokens.Microsoft() as tokens, Exchange(inboxes(users, 60), tokens) as source:
        gate = Gate(source)
        fields = {"tenant": "t", "client_id": tokens.CLIENT, "token_url": tokens.url, "password": tokens.SECRET}
        until(lambda: not secret_files(target))
        task = start(target, domain, source, **fields)
        until(lambda: gate.waiting)
        (kept,) = secret_files(target)
        assert holders(target.folder) == [kept] and kept.stat().st_mode & 0o777 == 0o600
        gate.opened.set()
        assert counts(end_of(target, task), "added") == (60,)
    until(lambda: not secret_files(target))
