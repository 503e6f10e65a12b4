"""Users who live on an old Dovecot, and their moves."""

import imaplib
import itertools
import json
import poplib
import signal
import smtplib
import socket
import time

import pytest

from support import certificates, control, old_servers, totp
from support.backups import assert_sound, back_up, backing_up, restored
from support.importing import submit
from support.moving import await_phase, devices_running, fill, start_move, state, subjects
from support.old_servers import MASTER, MASTER_PASSWORD
from support.patience import until
from support.remembered import account, ask, mail, messages, names, numbers, ok, uidls
from support.server import PASSWORD, Server
from support.sieve import ManageSieve, listening, literal
from support.tasks import run_task

serial = itertools.count()


@pytest.fixture(scope="module")
def old():
    with old_servers.running(old_servers.Dovecot, separator=".") as running:
        yield running


def holdfast(folder, settings):
    own = {
        "move.store_passwords": "yes",
        "import.max_message": "1 MiB",
        "auth.failure_delay": "0",
        "auth.failures_per_name": 10,
        "activity.mail_log": "yes",
    }
    server = Server(folder, own | settings)
    server.settings |= listening(server)
    return server


@pytest.fixture(scope="module")
def new(tmp_path_factory, old):
    with holdfast(tmp_path_factory.mktemp("new"), old.settings()) as running:
        running.start()
        running.add_domain("example.org")
        running.add_user("local@example.org")
        running.deliver(mail("here"), "local@example.org")
        assert "local@example.org stays here" in running.ctl("move", "mark", "example.org").stdout
        yield running


@pytest.fixture
def stranger(old):
    """Only the old server knows this user."""
    address = f"user{next(serial)}@example.org"
    old.add_user(address)
    return address


@pytest.fixture
def user(new, stranger):
    new.add_user(stranger)
    return stranger


def refusal(server, recipient):
    with server.smtp() as client:
        client.ehlo()
        client.mail("sender@example.net")
        return client.rcpt(recipient)[0]


def test_logins_are_proxied_and_mail_is_relayed(old, new, stranger):
    new.deliver(mail("first", "a line\r\n" * 100_000), stranger)
    until(lambda: subjects(old.imap(stranger)) == ["first"])
    assert refusal(new, "nobody@example.org") == 550
    with pytest.raises(imaplib.IMAP4.error, match="AUTHENTICATIONFAILED"):
        new.imap(stranger, "wrong")
    assert new.ctl("move", "show", stranger, check=False).returncode == 1

    client = new.imap(stranger, tls=True)
    ok(client.append("INBOX", None, None, mail("second", "a line\r\n" * 100_000)))
    assert messages(client, "INBOX") == messages(old.imap(stranger), "INBOX")
    assert uidls(new.pop3(stranger)) == uidls(old.pop3(stranger))
    with ManageSieve(new, stranger) as sieve, ManageSieve(old, stranger) as direct:
        assert sieve.status("PUTSCRIPT", '"main"', literal("keep;")).startswith("OK")
        assert direct.ask("LISTSCRIPTS")[0] == ['"main"']
    own = mail("third").replace(b"sender@example.net", stranger.encode())
    new.submission(stranger).sendmail(stranger, ["local@example.org", stranger.replace("@", "+tag@")], own)
    until(lambda: len(subjects(client)) == 3)
    assert "third" in subjects(new.imap("local@example.org"))
    assert state(new, stranger) == "old-server"
    assert new.folders(stranger)["INBOX"]["messages"] == 0
    log = f"/v1/mail-log?recipient={stranger}"
    until(
        lambda: ("first", "sent") in {(one["subject"], one["outcome"]) for one in control.get(new.data, log)["events"]}
    )


@pytest.mark.full
@pytest.mark.parametrize(
    ("protocol", "commands", "reply"),
    [
        ("imap", 'a LOGIN {} "{}"\r\nb SELECT INBOX\r\nc LOGOUT\r\n', b"* 2 EXISTS"),
        ("pop3", "USER {}\r\nPASS {}\r\nSTAT\r\nQUIT\r\n", b"+OK 2 "),
    ],
)
def test_commands_behind_a_login_go_to_the_old_server(old, new, user, protocol, commands, reply):
    fill(old.imap(user), "INBOX", 2)
    with socket.create_connection(("127.0.0.1", new.port(protocol)), 60) as client, client.makefile("rb") as replies:
        replies.readline()
        client.sendall(commands.format(user, PASSWORD).encode())
        assert reply in replies.read()


def test_only_the_old_server_decides_a_login(old, new, stranger):
    new.add_user(stranger, "only known here")
    for log_in, error in (new.imap, imaplib.IMAP4.error), (new.submission, smtplib.SMTPAuthenticationError):
        with pytest.raises(error):
            log_in(stranger, "only known here")
    token = new.ctl_json("app-password", "create", stranger, "phone")["password"]
    with pytest.raises(poplib.error_proto):
        new.pop3(stranger, token)
    client = new.imap(stranger)
    new.ctl("user", "disable", stranger)
    with pytest.raises((imaplib.IMAP4.abort, OSError)):
        until(lambda: not client.noop())
    with pytest.raises(imaplib.IMAP4.error):
        new.imap(stranger)


def test_the_old_server_is_not_asked_for_a_login_that_is_barred_here(new, user):
    new.imap(f"{user}*{MASTER}", MASTER_PASSWORD).logout()
    new.ctl("user", "disable", user)
    with pytest.raises(imaplib.IMAP4.error, match="AUTHENTICATIONFAILED"):
        new.imap(f"{user}*{MASTER}", MASTER_PASSWORD)


def test_two_step_login_is_not_bypassed(new, user):
    path = f"/v1/users/{user}/totp"
    offer = json.loads(control.succeed(new.data, "POST", path))
    control.succeed(new.data, "PUT", path, {"key": offer["key"], "code": totp.code(offer["secret"])})
    for log_in, error in (new.imap, imaplib.IMAP4.error), (new.submission, smtplib.SMTPAuthenticationError):
        with pytest.raises(error):
            log_in(user)
    control.succeed(new.data, "DELETE", path)
    new.imap(user).logout()


@pytest.mark.full
def test_a_master_user_who_is_disabled_here_is_refused(old, user, tmp_path):
    with holdfast(tmp_path, old.settings()) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user(MASTER)
        server.ctl("move", "mark", user)
        client = server.imap(f"{user}*{MASTER}", MASTER_PASSWORD)
        server.ctl("user", "disable", MASTER)
        with pytest.raises((imaplib.IMAP4.abort, OSError)):
            until(lambda: not client.noop())
        with pytest.raises(imaplib.IMAP4.error):
            server.imap(f"{user}*{MASTER}", MASTER_PASSWORD)

        server.imap(user).logout()
        for guess in range(10):
            with pytest.raises(imaplib.IMAP4.error):
                server.imap(user, f"guess {guess}")
        with pytest.raises(imaplib.IMAP4.error):
            server.imap(user)


def test_a_masters_password_is_not_stored(old, new, stranger):
    new.imap(f"{stranger}*{MASTER}", MASTER_PASSWORD).logout()
    client = new.imap(None)
    ok(client.authenticate("PLAIN", lambda _: f"{stranger}\0{MASTER}\0{MASTER_PASSWORD}"))
    result = new.ctl("move", stranger, check=False)
    assert result.returncode == 1 and "no password here" in result.stdout
    new.imap(stranger).logout()
    new.ctl("move", stranger)
    assert state(new, stranger) == "moved"
    new.imap(stranger).logout()


def test_mail_that_comes_back_is_a_loop(new, user):
    with pytest.raises(smtplib.SMTPDataError, match=r"5\.4\.6"):
        new.deliver(f"X-Holdfast-Relayed-To: {user}\r\n".encode() + mail("again"), user)


def test_a_move_copies_everything_up_to_the_last_moment(old, new, user):
    there = old.imap(user)
    for box in "INBOX", "Work.2024", "Doomed", "Outgoing", "Entw&APw-rfe":
        fill(there, box, 4)
    ok(there.subscribe("Work.2024"))
    ok(there.setacl("Work.2024", "local@example.org", "lr"))
    ask(there, 'SETMETADATA INBOX (/private/comment "mine")', "OK")
    with ManageSieve(old, user) as sieve:
        source = 'require "fileinto"; if header :is "subject" "held" { fileinto "Projects.2024"; }'
        assert sieve.status("PUTSCRIPT", '"main"', literal(source)).startswith("OK")
        assert sieve.status("SETACTIVE", '"main"').startswith("OK")
    proxied = new.imap(user)

    task = start_move(new, user)
    await_phase(new, user, "holding")
    new.process.send_signal(signal.SIGSTOP)
    ok(there.rename("Work", "Projects"))
    ok(there.subscribe("Projects.2024"))
    ok(there.delete("Doomed"))
    ok(there.select("INBOX"))
    ok(there.uid("STORE", "1,4", "+FLAGS", r"(\Deleted)"))
    ok(there.uid("STORE", "2", "FLAGS", r"(\Answered Late)"))
    ok(there.close())
    before, kept_uidls = account(there), uidls(old.pop3(user))
    new.process.send_signal(signal.SIGCONT)
    new.deliver(mail("held"), user)
    here = new.imap(user)
    assert new.ctl_json("task", "await", task)["counts"]["added"] == 20

    with pytest.raises((imaplib.IMAP4.abort, OSError)):
        proxied.noop()
    until(lambda: "held" in subjects(here, "Projects.2024"))
    assert account(there) == before
    after = account(here)
    del after['"Projects.2024"'][1][5]
    assert numbers(here, "Projects.2024")[0] == before['"Projects.2024"'][0][0]
    after['"Projects.2024"'] = before['"Projects.2024"'][0], after['"Projects.2024"'][1]
    assert after == before
    assert uidls(new.pop3(user)) == kept_uidls
    assert names(here, "lsub") == ['"Projects.2024"']
    assert rb"\Sent" in ok(here.list('""', "Outgoing"))[0]
    assert b"local@example.org lr" in ok(here.getacl("Projects.2024"))[0].replace(b'"', b"")
    assert b"mine" in b"".join(map(bytes, ask(here, "GETMETADATA INBOX /private/comment", "METADATA")))
    assert new.ctl_json("user", "show", user)["quota"]["bytes"] == 3 << 30
    [listed] = [one for one in new.ctl_json("move", "list")["moves"] if one["address"] == user]
    assert (listed["state"], listed["messages"], listed["total"]) == ("moved", 15, 14)


def test_later_passes_only_add(old, new, user):
    there = old.imap(user)
    fill(there, "INBOX", 2)
    fill(there, "Work", 2)
    new.ctl("move", user)
    here = new.imap(user)
    new.deliver(mail("here"), user)
    old.deliver(mail("late"), user)
    fill(there, "Fresh", 1)
    ok(there.rename("Work", "Renamed"))
    new.ctl("move", user)
    expected = account(here)
    assert names(here) == ['"Fresh"', '"INBOX"', '"Work"']
    assert subjects(here) == ["here", "late", "seed 0", "seed 1"]
    assert b"late" in messages(here, "INBOX")[4][0]

    ok(there.delete("Renamed"))
    old.doveadm("expunge", "-u", user, "mailbox", "INBOX", "all")
    new.ctl("move", "finish", user)
    old.deliver(mail("too late"), user)
    new.ctl("move", user)
    assert account(here) == expected
    assert state(new, user) == "finished"


def test_differences_stop_the_move_until_they_are_accepted(old, new, user):
    there, large = old.imap(user), mail("large", "a line\r\n" * 150_000)
    ok(there.append("INBOX", None, None, large))
    fill(there, "INBOX", 1)
    for _ in range(2):
        # Nothing has been listed for the first attempt, and the second one finds one more.
        result = new.ctl("move", user, "--accept", check=False)
        assert result.returncode == 1 and "INBOX: UID 1 is not copied" in result.stdout
        assert messages(new.imap(user), "INBOX") == messages(there, "INBOX")
        if "UID 3" not in result.stdout:
            ok(there.append("INBOX", None, None, large))
    assert new.ctl("move", user, check=False).returncode == 1
    assert state(new, user) == "old-server"
    new.ctl("move", user, "--accept")
    assert numbers(new.imap(user), "INBOX") == numbers(there, "INBOX")
    assert list(messages(new.imap(user), "INBOX")) == [2]


@pytest.mark.full
def test_a_message_that_becomes_readable_keeps_its_uid(old, new, user):
    there = old.imap(user)
    ok(there.append("INBOX", None, None, mail("large", "a line\r\n" * 150_000)))
    fill(there, "INBOX", 2)
    assert new.ctl("move", user, check=False).returncode == 1
    with new.reloaded({"import.max_message": "2 MiB"}):
        new.ctl("move", user)
    assert account(new.imap(user)) == account(there)
    assert uidls(new.pop3(user)) == uidls(old.pop3(user))


@pytest.mark.full
def test_folders_that_share_a_uidvalidity_may_swap_names(old, new, user):
    there = old.imap(user)
    for box in "A", "B":
        ok(there.create(box))
        ok(there.append(box, None, None, mail(box)))
        old.doveadm("mailbox", "update", "-u", user, "--uid-validity", "4000000000", box)
    there = old.imap(user)
    task = start_move(new, user)
    await_phase(new, user, "holding")
    new.process.send_signal(signal.SIGSTOP)
    for source, target in ("A", "C"), ("B", "A"), ("C", "B"):
        ok(there.rename(source, target))
    new.process.send_signal(signal.SIGCONT)
    new.ctl("task", "await", task)
    assert subjects(new.imap(user), "A") == ["B"]
    assert account(new.imap(user)) == account(there)


def test_a_failed_last_pass_leaves_the_user_on_the_old_server(old, new, user):
    there = old.imap(user)
    fill(there, "INBOX", 1)
    ok(there.setacl("INBOX", "unknown@example.org", "lr"))
    task = start_move(new, user)
    await_phase(new, user, "holding")
    new.deliver(mail("held"), user)
    result = new.ctl("task", "await", task, check=False)
    assert result.returncode == 1 and "unknown@example.org" in result.stdout
    until(lambda: subjects(there) == ["held", "seed 0"])
    assert subjects(new.imap(user)) == ["held", "seed 0"]

    imported = control.request(new.data, "POST", f"/v1/users/{user}/folders", {"path": "Mine"})
    assert imported[0] == 503
    new.ctl("move", "unmark", user)
    assert numbers(new.imap(user), "INBOX")[0] != numbers(there, "INBOX")[0]
    assert subjects(new.imap(user)) == ["seed 0"]


@pytest.mark.full
def test_other_work_leaves_the_copy_alone(old, new, user):
    there, since_us = old.imap(user), time.time_ns() // 1000
    path = f"/v1/users/{user}"
    fill(there, "INBOX", 2)
    fill(there, "Work", 2)
    ok(there.setacl("Work", "local@example.org", "lr"))
    ok(there.append("INBOX", None, None, mail("large", "a line\r\n" * 150_000)))
    assert new.ctl("move", user, check=False).returncode == 1

    control.succeed(new.data, "PUT", f"/v1/retention/{user}/rules", {"mailbox": "INBOX", "older_than_s": 1})
    run_task(new, "retention")
    new.ctl("retention", "remove", user, "INBOX")
    task = submit(new, user, old.port("imap_tls"), "--ca", old.folder / "ca.pem", name=user)
    imported = new.ctl("task", "await", task, check=False)
    assert imported.returncode == 1 and "still lives on the old server" in imported.stdout + imported.stderr
    for method, route, body in ("GET", f"undo?since_us={since_us}", None), ("POST", "leave", {"new_mail": "keep"}):
        status, text = control.request(new.data, method, f"{path}/{route}", body)
        assert status == 422 and "still lives on the old server" in text
    assert new.folders(user)["INBOX"]["messages"] == 2

    ok(there.select("INBOX"))
    ok(there.uid("STORE", "3", "+FLAGS", r"(\Deleted)"))
    ok(there.uid("STORE", "1", "+FLAGS", r"(\Flagged)"))
    ok(there.close())
    ok(there.rename("Work", "Renamed"))
    new.ctl("move", user)
    assert control.get(new.data, f"{path}/undo?since_us={since_us}")["lines"] == []
    assert account(new.imap(user)) == account(there)


@pytest.mark.full
def test_moves_go_on_after_a_restore(old, tmp_path):
    moved, away = users = "moved@example.org", "away@example.org"
    settings = old.settings() | backing_up(tmp_path)
    (tmp_path / "first").mkdir()
    with Server(tmp_path / "first", settings) as server:
        server.start()
        server.add_domain("example.org")
        for user in users:
            old.add_user(user)
            fill(old.imap(user), "INBOX", 3)
        server.add_user(moved)
        server.ctl("move", moved)
        assert "no password here" in server.ctl("move", away, check=False).stdout
        known = uidls(server.pop3(moved))
        back_up(server)
    with restored(tmp_path / "second", settings) as server:
        assert (state(server, moved), state(server, away)) == ("moved", "old-server")
        assert uidls(server.pop3(moved)) == known
        server.ctl("move", away, "--accept")
        server.ctl("user", "password", away, text=PASSWORD + "\n")
        assert account(server.imap(away)) == account(old.imap(away))
        assert uidls(server.pop3(away)) == uidls(old.pop3(away))
        old.deliver(mail("late"), moved)
        server.ctl("move", "finish", moved)
        assert subjects(server.imap(moved)) == ["late", "seed 0", "seed 1", "seed 2"]
        assert_sound(server)


@pytest.mark.parametrize(
    "phase",
    [
        "last-pass",
        *(pytest.param(one, marks=pytest.mark.full) for one in ("copying", "holding", "switching", "switched")),
    ],
)
def test_devices_keep_running_through_a_crash(old, new, user, phase, tmp_path):
    fill(old.imap(user), "INBOX", 20)
    fill(old.imap(user), "Work", 100)
    with devices_running(tmp_path, [new], user, "Work", may_duplicate=True):
        start_move(new, user)
        await_phase(new, user, phase)
        new.kill()
        new.start()
        new.ctl("move", user, seconds=120)


@pytest.mark.full
def test_an_untrusted_or_unreachable_old_server_is_a_temporary_failure(old, stranger, tmp_path):
    other = certificates.make(tmp_path / "other", "old.example.org")
    wrong = {"move.ca_file": other / "ca.pem", "move.mail_host": f"127.0.0.1:{old.port('smtp')}"}
    with holdfast(tmp_path, old.settings() | wrong) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user(stranger)
        assert server.ctl("move", stranger, check=False).returncode == 1
        assert state(server, stranger) == "here"
        server.ctl("move", "mark", "example.org")
        with pytest.raises(imaplib.IMAP4.error, match="UNAVAILABLE"):
            server.imap(stranger)
        assert "certificate is not trusted" in server.log_text()
        assert (refusal(server, stranger), refusal(server, "unknown@example.org")) == (250, 451)


@pytest.mark.full
def test_a_domain_is_moved_followed_and_finished(old, tmp_path):
    users = [f"{name}@example.com" for name in ("ann", "ben")]
    with holdfast(tmp_path, old.settings() | {"move.follow_interval": "1 s"}) as server:
        server.start()
        server.add_domain("example.com")
        for user in users:
            old.add_user(user)
            old.deliver(mail("early"), user)
            server.add_user(user)
        assert server.ctl("move", "example.com", check=False).returncode == 1
        server.ctl("move", "mark", "example.com")
        assert server.ctl("move", "finish", "example.com", check=False).returncode == 1
        assert server.ctl_json("move", "example.com")["counts"]["users"] == 2
        old.deliver(mail("late"), users[1])
        until(lambda: subjects(server.imap(users[1])) == ["early", "late"])
        old.add_user("cid@example.com")
        assert refusal(server, "cid@example.com") == 250
        server.ctl("move", "finish", "example.com")
        assert refusal(server, "cid@example.com") == 550
        assert [one["state"] for one in server.ctl_json("move", "list", "example.com")["moves"]] == ["finished"] * 2
