"""After a move, the user can log in, receive and filter mail; or the move stops and says why."""

import base64
import contextlib
import hashlib
import imaplib
import itertools
import os
import poplib
import re
import signal
import smtplib
import socket

import pytest

from support import control, old_servers
from support.importing import counts, run
from support.moving import await_phase, fill, start_move, state, subjects
from support.patience import until
from support.remembered import account, ask, mail, messages, names, ok, uidls
from support.ruled import Ruled
from support.server import PASSWORD
from support.sieve import ManageSieve, listening, literal

serial = itertools.count()
SHARED = "shared@example.org"
SITE = """
auth_mechanisms = plain xoauth2
mail_plugins = acl quota virtual
protocol imap {
  mail_plugins = acl quota virtual imap_acl imap_quota
  rawlog_dir = %h/rawlog
}
protocol lmtp {
  mail_plugins = acl quota virtual sieve
}
plugin {
  acl_shared_dict = file:@FOLDER@/mail/shared.db
  sieve_extensions = +vnd.dovecot.debug
}
namespace inbox {
  mailbox Everything {
    special_use = \\All
  }
}
namespace virtual {
  prefix = Virtual/
  separator = /
  location = virtual:~/virtual
  mailbox All {
    special_use = \\All
  }
}
namespace public {
  type = public
  prefix = Public/
  separator = /
  location = maildir:@FOLDER@/mail/public
}
namespace others {
  type = shared
  prefix = Colleagues/%%u/
  separator = /
  location = maildir:%%h/Maildir:LAYOUT=fs
  subscriptions = no
  list = children
}
"""
RULES = "- {name: offers, stage: data, if: {header: {name: Subject, is: offer}}, then: [junk]}"
SMALL_QUOTA = "userdb_quota_rule=*:storage=1M userdb_quota_rule2=Trash:ignore"
LARGE = mail("large", "a line\r\n" * 150_000)


@pytest.fixture(scope="module")
def old():
    with old_servers.running(old_servers.Dovecot, more=SITE) as running:
        running.write("public/.Sales/dovecot-acl", b"anyone lrwstipa\n")
        running.write("public/.Sales/cur/1.old:2,S", mail("price list"))
        yield running


@pytest.fixture(scope="module")
def new(tmp_path_factory, old):
    own = {
        "import.max_message": "1 MiB",
        "auth.failure_delay": "0",
        "imap.shared_account": SHARED,
    }
    with Ruled(tmp_path_factory.mktemp("new"), own | old.settings(), RULES) as running:
        running.settings |= listening(running)
        running.begin()
        running.add_user(SHARED)
        yield running


@pytest.fixture
def domain(new):
    name = f"d{next(serial)}.example"
    new.add_domain(name)
    new.ctl("move", "mark", name)
    return name


def add_user(old, new, domain, fields=""):
    address = f"user{next(serial)}@{domain}"
    old.add_user(address, fields)
    new.add_user(address)
    return address


@pytest.fixture
def user(old, new, domain):
    return add_user(old, new, domain)


def stopped(new, *arguments):
    """What a command says that must fail."""
    done = new.ctl(*arguments, check=False)
    assert done.returncode == 1, done.stdout
    return done.stdout + done.stderr


def differences(new, user):
    return new.ctl_json("move", "show", user)["differences"]


def works(new, user, password):
    with contextlib.suppress(imaplib.IMAP4.error):
        return bool(new.imap(user, password).logout())
    return False


def put_scripts(old, user, **scripts):
    with ManageSieve(old, user) as sieve:
        for name, source in scripts.items():
            assert sieve.status("PUTSCRIPT", f'"{name}"', literal(source)).startswith(
                "OK"
            )
        assert sieve.status("SETACTIVE", '"main"').startswith("OK")


def fill_600_kib(client, box):
    client.create(box)
    for number in range(6):
        ok(client.append(box, None, None, mail(number, ("y" * 76 + "\r\n") * 1300)))


def make_unreadable(old, user, box, subject):
    folder = old.maildir(user) / ("" if box == "INBOX" else box)
    [path] = [
        one
        for one in folder.glob("[cn][ue][rw]/*")
        if f"Subject: {subject}\n" in one.read_text()
    ]
    os.chown(path, 0, 0)
    path.chmod(0o600)
    return path


# ---- Logins ----


def test_a_password_that_was_changed_on_the_old_server_survives_the_switch(
    old, new, user
):
    reset = new.ctl("user", "password", user, text="a reset in vain\n", check=False)
    assert reset.returncode and "still lives on the old server" in reset.stderr
    old.add_user(user, password="changed after phishing")
    until(lambda: works(new, user, "changed after phishing"))
    new.ctl("move", user)
    assert works(new, user, "changed after phishing") and not works(new, user, PASSWORD)
    new.ctl("user", "password", user, text="a reset that works\n")
    assert works(new, user, "a reset that works")


def hash_of(password):
    return "{SHA256}" + base64.b64encode(hashlib.sha256(password.encode()).digest()).decode()


def log_in_with_plain(new, user, password):
    message = f"\0{user}\0{password}".encode()
    encoded = base64.b64encode(message).decode()
    client = new.imap(None)
    client.authenticate("PLAIN", lambda _: message)
    client.logout()
    pop3 = new.pop3(None)
    pop3._shortcmd(f"AUTH PLAIN {encoded}")
    pop3.quit()
    submission = new.submission(None)
    submission.ehlo()
    assert submission.docmd("AUTH", f"PLAIN {encoded}")[0] == 235
    with ManageSieve(new, None) as sieve:
        assert sieve.status("AUTHENTICATE", '"PLAIN"', f'"{encoded}"').startswith("OK")


# SASLprep changes the first, and refuses the second.
@pytest.mark.parametrize("password", ["m\u00b2\u00a0pa\u0308ss\u00b5", "secret\U0001f600pass"])
def test_a_password_is_checked_as_it_was_typed(old, new, domain, password):
    hashed, clear, changed = (f"{name}@{domain}" for name in ("hashed", "clear", "changed"))
    lines = f"{hashed}:{hash_of(password)}\n{clear}:{{PLAIN}}{password}\n{changed}:{hash_of('outdated')}\n"
    new.ctl("user", "import", "-", text=lines)
    old.add_user(changed, password=password)
    log_in_with_plain(new, changed, password)
    for user in hashed, clear, changed:
        new.ctl("move", "unmark", user)
        log_in_with_plain(new, user, password)
    with pytest.raises(imaplib.IMAP4.error, match="AUTHENTICATIONFAILED"):
        new.imap(None).authenticate("PLAIN", lambda _: f"\0{clear}\0{password}\U0001f600".encode())


@pytest.mark.full
def test_a_postmaster_who_keeps_another_password_is_named(old, new, domain):
    new.add_user(user := f"postmaster@{domain}", "made by init")
    old.add_user(user)
    lines = f"{user}:{hash_of(PASSWORD)}\nother@{domain}:{hash_of(PASSWORD)}\n"
    for _ in range(2):
        said = new.ctl("user", "import", "-", text=lines).stderr
        assert f"including {user}; change it with user password" in said
    assert "only after one login" in new.ctl("move", user, "--dry-run").stdout
    new.imap(user).logout()
    new.ctl("move", user)
    assert works(new, user, PASSWORD)


@pytest.mark.full
def test_a_first_password_can_be_set_with_a_warning(old, new, domain):
    old.add_user(user := f"first@{domain}")
    new.imap(user).logout()
    assert "no password here" in stopped(new, "move", user)
    assert (
        "old server" in new.ctl("user", "password", user, text="for later on\n").stderr
    )
    new.ctl("move", user)
    assert works(new, user, "for later on")


def test_users_who_live_here_log_in_while_the_old_server_hangs(old, new, domain):
    os.killpg(old.process.pid, signal.SIGSTOP)
    try:
        devices = [new.imap(None) for _ in range(40)]
        for number, device in enumerate(devices):
            device.send(f'a LOGIN away{number}@{domain} "{PASSWORD}"\r\n'.encode())
        until(lambda: "the old server does not answer" in str(new.ctl_json("health")))
        new.imap(SHARED).logout()
        # The first logins are still waiting, which they do for 20 s.
        assert not re.search("old-server-login-failed.*cannot log in", new.log_text())
    finally:
        os.killpg(old.process.pid, signal.SIGCONT)
    replies = [device.readline() for device in devices]
    assert sum(b"[UNAVAILABLE]" in reply for reply in replies) >= 30
    until(lambda: new.imap(SHARED).logout() and "the old server does not answer" not in str(new.ctl_json("health")))


@pytest.mark.full
def test_the_old_servers_reason_is_shown(old, new, domain):
    user = add_user(old, new, domain, "nologin=y reason=Unpaid-invoice")
    with pytest.raises(imaplib.IMAP4.error, match="Unpaid-invoice"):
        new.imap(user)
    with pytest.raises(poplib.error_proto, match="Unpaid-invoice"):
        new.pop3(user)
    with pytest.raises(smtplib.SMTPAuthenticationError, match="Unpaid-invoice"):
        new.submission(user)
    shown = run(new, SHARED, old.port("imap"), "--clear", name=user)
    assert "Unpaid-invoice" in shown["error"]

    old.add_user(
        echoing := f"echoing@{domain}", "nologin=y reason=Not-with-hunter22", "hunter22"
    )
    with pytest.raises(imaplib.IMAP4.error, match="may repeat the credentials"):
        new.imap(echoing, "hunter22")


@pytest.mark.full
def test_an_import_logs_in_with_an_access_token(old, new):
    """This Dovecot compares the token with the user's password."""
    token, source, [target] = "eyJ0" * 600, "hosted@example.net", new.users(1)
    old.add_user(source, password=token)
    old.deliver(mail("hosted"), source)
    shown = run(
        new,
        target,
        old.port("imap"),
        "--clear",
        "--oauth",
        name=source,
        password="expired",
    )
    assert shown["state"] == "failed" and "rejected the login" in shown["error"]
    shown = run(
        new,
        target,
        old.port("imap"),
        "--clear",
        "--oauth",
        "--keep-uids",
        name=source,
        password=token,
    )
    assert counts(shown, "added", "failed") == (1, 0)
    assert re.search(
        f"Login: user=<{source}>, method=XOAUTH2", (old.folder / "log").read_text()
    )


# ---- Room ----


def test_a_virtual_folder_is_not_copied(old, new, domain):
    user = add_user(old, new, domain, SMALL_QUOTA)
    old.write(f"{user}/virtual/All/dovecot-virtual", b"*\n  all\n")
    fill_600_kib(old.imap(user), "Work")
    assert len(messages(old.imap(user), "Virtual/All")) == 6
    assert "Virtual/All: it is skipped" in new.ctl("move", user).stdout
    assert new.send(user).startswith("250")
    old.deliver(mail("late"), user)
    new.ctl("move", "finish", user)
    assert {path: one["messages"] for path, one in new.folders(user).items()} == {
        "INBOX": 2,
        "Work": 6,
    }

    [target] = new.users(1)
    assert counts(
        run(new, target, old.port("imap"), "--clear", name=user), "added", "failed"
    ) == (7, 0)


def test_an_all_folder_with_mail_of_its_own_is_copied(old, new, user):
    there, date = old.imap(user), '"01-Jan-2020 00:00:00 +0000"'
    ok(there.create("Everything"))
    for box, subject in (
        ("INBOX", "both"),
        ("Everything", "both"),
        ("Everything", "only"),
    ):
        ok(there.append(box, None, date, mail(subject)))
    new.ctl("move", user)
    assert subjects(new.imap(user), "Everything") == ["both", "only"]


@pytest.mark.parametrize(
    "remedy", ["exclude", pytest.param("raise", marks=pytest.mark.full)]
)
def test_a_trash_that_begins_to_count_stops_the_move(old, new, domain, remedy):
    user = add_user(old, new, domain, SMALL_QUOTA)
    for box in "Work", "Trash":
        fill_600_kib(old.imap(user), box)
    assert "fills the quota" in stopped(new, "move", user)
    if remedy == "raise":
        control.succeed(
            new.data, "PUT", f"/v1/users/{user}/quota", {"bytes": 2 << 20, "count": 0}
        )
    new.ctl("move", user, *(["--exclude", "Trash"] if remedy == "exclude" else []))
    new.ctl("move", "finish", user)
    assert ("Trash" in new.folders(user)) == (remedy == "raise")
    assert new.send(user).startswith("250")


# ---- Filters ----


@pytest.mark.full
def test_scripts_that_would_not_work_are_named_and_their_text_is_kept(old, new, user):
    debug = 'require "vnd.dovecot.debug";\r\ndebug_log "precious";\r\n'
    main = 'require "include"; if size :over 1M { include :global "site"; } include "filing";'
    filing = (
        'require ["fileinto", "mailbox"]; if size :over 1M { fileinto "Gone"; } else { fileinto :create "New"; }'
        'if mailboxexists "Maybe" { fileinto "Maybe"; }'
    )
    for name, source in ("debug", debug), ("filing", filing), ("main", main):
        old.write(f"{user}/sieve/{name}.sieve", source.encode())
    (old.folder / "mail" / user / ".dovecot.sieve").symlink_to("sieve/main.sieve")
    stopped(new, "move", user)
    found = differences(new, user)
    assert len(found) == 3, found
    for line, text in zip(
        found,
        ("debug does not compile", "main includes site", "files into Gone"),
        strict=True,
    ):
        assert text in line
    new.ctl("move", user, "--accept")
    with ManageSieve(new, user) as sieve:
        assert 'debug_log "precious";' in str(sieve.ask("GETSCRIPT", '"debug"'))


@pytest.mark.full
def test_a_script_that_fails_when_it_runs_is_named(old, new, user):
    put_scripts(
        old,
        user,
        main='require ["ihave"]; if not ihave "vnd.dovecot.debug" { error "no debugging"; }',
    )
    assert "main fails here in line 1" in stopped(new, "move", user, "--dry-run")


@pytest.mark.full
def test_a_script_is_told_the_names_of_shared_folders(old, new, domain, user):
    colleague = add_user(old, new, domain)
    boxes = "Public/Sales", f"Colleagues/{colleague}/Team", "Colleagues/nobody/Team"
    put_scripts(old, user, main='require "fileinto";' + "".join(f'fileinto "{box}";' for box in boxes))
    said = stopped(new, "move", user, "--dry-run")
    assert "Public/Sales, which is Shared/Sales here" in said
    assert f"which is Other Users/{colleague}/Team here" in said
    assert "nobody/Team, which has no name here" in said
    assert "create_folders" not in said
    stopped(new, "move", user)
    new.ctl("move", user, "--accept")


def test_relayed_junk_keeps_its_verdict(old, new, user):
    junk = 'require ["fileinto", "mailbox"]; if header :is "X-Spam-Flag" "YES" { fileinto :create "Junk"; }'
    put_scripts(old, user, main=junk)
    for subject in "offer", "letter":
        assert new.send(user, mail(subject)).startswith("250")
    there = old.imap(user)
    until(lambda: '"Junk"' in names(there) and subjects(there) == ["letter"])
    assert subjects(there, "Junk") == ["offer"]


# ---- Addresses ----


def test_the_catch_all_takes_what_the_old_server_does_not_know(old, new, domain, user):
    old.add_user(known := f"known@{domain}")
    assert new.send(f"nobody@{domain}").startswith("550")
    new.ctl("alias", "set", f"*@{domain}", user)
    for local in "nobody", "known":
        assert new.send(f"{local}@{domain}", mail(local)).startswith("250")
    until(
        lambda: (
            subjects(old.imap(user)) == ["nobody"]
            and subjects(old.imap(known)) == ["known"]
        )
    )
    new.ctl("move", user)
    assert new.send(f"anybody@{domain}", mail("anybody")).startswith("250")
    until(lambda: subjects(new.imap(user)) == ["anybody", "nobody"])


def test_finishing_leaves_nobody_behind(old, new, domain, user):
    invoices, sales = strangers = f"invoices@{domain}", f"sales@{domain}"
    for address in strangers:
        old.add_user(address)
        assert new.send(address, mail("first")).startswith("250")
    until(lambda: not new.ctl_json("queue", "list")["recipients"])
    assert f"{user} has not been moved" in stopped(new, "move", "unmark", domain)
    assert state(new, user) == "old-server"
    assert invoices in new.ctl("move", domain).stdout
    for verb in "unmark", "finish":
        said = stopped(new, "move", verb, domain)
        assert invoices in said and sales in said
    assert new.send(invoices, mail("second")).startswith("250")
    until(lambda: len(subjects(old.imap(invoices))) == 2)

    new.ctl("alias", "set", sales, user)
    new.add_user(invoices)
    new.ctl("move", invoices)
    new.ctl("move", "finish", domain)
    assert subjects(new.imap(invoices)) == ["first", "second"]
    assert [
        new.send(f"{local}@{domain}")[:3] for local in ("invoices", "sales", "other")
    ] == ["250", "250", "550"]


@pytest.mark.full
@pytest.mark.parametrize("verb", ["unmark", "finish"])
def test_force_gives_up_what_is_left(old, new, domain, verb):
    old.add_user(stranger := f"stranger@{domain}")
    assert new.send(stranger).startswith("250")
    until(lambda: not new.ctl_json("queue", "list")["recipients"])
    new.ctl("move", verb, domain, "--force")
    assert new.send(stranger).startswith("550")
    new.ctl("move", "mark", domain)
    new.ctl("move", verb, domain)


@pytest.mark.full
def test_a_relay_to_an_mta_warns_of_its_forwards(old, tmp_path):
    old.add_user(user := "warned@example.org")
    with Ruled(
        tmp_path, old.settings() | {"move.mail_protocol": "smtp"}, RULES
    ) as server:
        server.begin().add_user(user)
        assert (
            "stop at a user's switch"
            in stopped(server, "move", "example.org", "--dry-run")
        )


@pytest.mark.full
def test_a_dry_run_tries_the_relay(old, tmp_path):
    users = "first@example.org", "second@example.org"
    with socket.socket() as dead:
        dead.bind(("127.0.0.1", 0))
        settings = old.settings() | {"move.mail_host": f"127.0.0.1:{dead.getsockname()[1]}"}
        with Ruled(tmp_path, settings, RULES) as server:
            server.begin()
            for user in users:
                old.add_user(user)
                server.add_user(user)
            for who in "example.org", users[0]:
                assert stopped(server, "move", who, "--dry-run").count("cannot be relayed to move.mail_host") == 1


# ---- Sharing ----


@pytest.mark.full
def test_public_folders_and_subscriptions_come_along(old, new, domain, user):
    colleague = add_user(old, new, domain)
    owner, reader = old.imap(colleague), old.imap(user)
    fill(owner, "Team", 1)
    ok(owner.setacl("Team", user, "lrs"))
    for box in f"Colleagues/{colleague}/Team", "Public/Sales":
        ok(reader.subscribe(box))
    importing = new, SHARED, old.port("imap"), "--clear", "--folder"
    assert counts(run(*importing, "Pubilc/*", name=user), "added", "failed") == (0, 1)
    assert counts(run(*importing, "Public/*", name=user), "added", "failed") == (1, 0)
    new.ctl("move", domain)
    here = new.imap(user)
    assert names(here, "lsub") == [f'"Other Users/{colleague}/Team"', '"Shared/Sales"']
    assert [subjects(here, box) for box in names(here, "lsub")] == [
        ["seed 0"],
        ["price list"],
    ]


@pytest.mark.full
def test_a_public_folders_rights_arrive_once_they_can_be_read(old, new, domain, user):
    old.write("public/.News/dovecot-acl", b"anyone lr\n")
    old.write("public/.News/cur/1.old:2,S", mail("news"))
    importing = new, SHARED, old.port("imap"), "--clear", "--folder", "Public/News"
    assert "its ACL cannot be read" in run(*importing, name=user)["findings"][0]
    old.doveadm("acl", "add", "-u", user, "Public/News", f"user={user}", "lookup", "read", "admin")
    assert "no imported user has it" in run(*importing, name=user)["findings"][0]
    new.ctl("move", "unmark", user)
    assert counts(run(new, user, old.port("imap"), "--clear", name=user), "failed") == (0,)
    assert counts(run(*importing, name=user), "added", "failed") == (0, 0)
    new.add_user(reader := f"reader@{domain}")
    new.ctl("move", "unmark", reader)
    assert subjects(new.imap(reader), "Shared/News") == ["news"]


# ---- Reading the source ----


@pytest.mark.parametrize(
    "box", ["Bills", pytest.param("INBOX", marks=pytest.mark.full)]
)
def test_an_unreadable_message_is_a_difference(old, new, user, box):
    fill(old.imap(user), box, 6)
    path = make_unreadable(old, user, box, "seed 3")
    [target] = new.users(1)
    shown = run(new, target, old.port("imap"), "--clear", name=user)
    assert (
        counts(shown, "added", "failed") == (5, 1)
        and f"{box} UID 4: " in shown["findings"][0]
    )
    assert f"{box}: UID 4 is not copied" in stopped(new, "move", user)
    new.ctl("move", user, "--accept")
    assert list(messages(new.imap(user), box)) == [1, 2, 3, 5, 6]
    path.chmod(0o644)
    new.ctl("move", "finish", user)
    assert subjects(new.imap(user), box) == [f"seed {number}" for number in range(6)]


@pytest.mark.full
def test_an_accepted_message_is_tried_again_and_stops_nothing(old, new, domain):
    raised, left = users = add_user(old, new, domain), add_user(old, new, domain)
    for user in users:
        ok(old.imap(user).append("INBOX", None, None, LARGE))
    stopped(new, "move", domain)
    new.ctl("move", domain, "--accept")
    assert "UID 1 is not copied" in new.ctl("move", "finish", left).stdout
    with new.reloaded({"import.max_message": "2 MiB"}):
        new.ctl("move", "finish", raised)
    assert subjects(new.imap(raised)) == ["large"]


@pytest.mark.full
def test_namesakes_stay_apart(old, new, user):
    composed, decomposed = "Caf&AOk-", "Cafe&AwE-"
    there = old.imap(user)
    for box in composed, decomposed:
        ok(there.create(box))
        ok(there.append(box, None, None, mail(box)))
    assert "clients will see it as Café (2)" in stopped(new, "move", user)
    new.ctl("move", user, "--accept")
    ok(there.append(decomposed, None, None, mail("late")))
    new.ctl("move", "finish", user)
    [target] = new.users(1)
    run(new, target, old.port("imap"), "--clear", name=user)
    for client in new.imap(user), new.imap(target):
        assert subjects(client, composed) == [composed]
        assert subjects(client, f'"{composed} (2)"') == [decomposed, "late"]


@pytest.mark.full
def test_a_domain_accepts_only_what_was_shown(old, new, domain):
    first, second = users = sorted(add_user(old, new, domain) for _ in range(2))
    for user in users:
        there = old.imap(user)
        for number in range(30):
            ok(there.setacl("INBOX", f"unknown{number}@example.org", "lr"))
    stopped(new, "move", domain)
    assert len(differences(new, second)) == 30
    assert stopped(new, "move", domain, "--accept").count(f"{second}: INBOX") == 30
    assert (state(new, first), state(new, second)) == ("moved", "old-server")
    new.ctl("move", domain, "--accept")


def test_the_last_pass_opens_only_changed_folders(old, new, user):
    there = old.imap(user)
    for box in "Same", "Flagged", "Rights":
        fill(there, box, 2)
    old.write(f"{user}/rawlog/empty", b"")
    task = start_move(new, user)
    await_phase(new, user, "holding")
    new.process.send_signal(signal.SIGSTOP)
    try:
        ok(there.select("Flagged"))
        ok(there.uid("STORE", "1", "+FLAGS", r"(\Flagged)"))
        ok(there.unselect())
        ok(there.setacl("Rights", SHARED, "lr"))
        ask(there, 'SETMETADATA Rights (/private/comment "late")', "OK")
    finally:
        new.process.send_signal(signal.SIGCONT)
    new.ctl("task", "await", task)
    sessions = [
        path.read_text()
        for path in (old.folder / "mail" / user / "rawlog").glob("*.in")
    ]
    [last_pass] = [text for text in sessions if "STATUS" in text]
    assert (
        '"Flagged" (CONDSTORE)' in last_pass and '"Same" (CONDSTORE)' not in last_pass
    )
    here = new.imap(user)
    boxes = ["Same", "Flagged", "Rights"]
    assert account(here, boxes) == account(there, boxes)
    assert SHARED.encode() in ok(here.getacl("Rights"))[0]
    assert b"late" in b"".join(
        map(bytes, ask(here, "GETMETADATA Rights /private/comment", "METADATA"))
    )


@pytest.mark.full
def test_only_what_was_recent_is_recent(old, new, user):
    there = old.imap(user)
    fill(there, "Work", 3)
    ok(there.select("Work"))
    there.logout()
    fill(old.imap(user), "Work", 1)
    new.ctl("move", user)
    assert b"RECENT 1" in ok(new.imap(user).status("Work", "(RECENT)"))[0]


# ---- Beforehand ----


def test_a_dry_run_finds_what_the_move_finds_and_changes_nothing(old, new):
    new.add_domain(domain := "unmarked.example")
    sound, troubled = (
        add_user(old, new, domain),
        add_user(old, new, domain, SMALL_QUOTA),
    )
    fill(old.imap(sound), "INBOX", 2)
    there = old.imap(troubled)
    fill_600_kib(there, "Trash")
    fill_600_kib(there, "Work")
    ok(there.append("Trash", None, None, LARGE))
    ok(there.setacl("Work", "unknown@example.org", "lr"))
    put_scripts(old, troubled, main='require "fileinto"; fileinto "Gone";')
    before = (
        account(new.imap(troubled)),
        new.ctl_json("user", "show", troubled)["quota"],
    )

    said = stopped(new, "move", domain, "--dry-run")
    found = differences(new, troubled)
    assert sound not in said and len(found) == 4 and all(line in said for line in found)
    assert (state(new, sound), state(new, troubled)) == ("here", "here")
    assert (
        account(new.imap(troubled)),
        new.ctl_json("user", "show", troubled)["quota"],
    ) == before
    assert subjects(new.imap(sound)) == []
    new.ctl("move", "mark", domain)
    stopped(new, "move", troubled, "--dry-run")
    stopped(new, "move", troubled)
    assert differences(new, troubled) == found


@pytest.mark.full
def test_a_copy_leaves_the_switch_for_later(old, new, user):
    fill(old.imap(user), "INBOX", 3)
    proxied = new.imap(user)
    planned, copied = (new.ctl_json("move", user, how)["counts"] for how in ("--dry-run", "--copy-only"))
    assert planned == copied and copied["added"] == 3 and copied["bytes"]
    assert state(new, user) == "old-server"
    ok(proxied.append("INBOX", None, None, mail("later")))
    assert "INBOX cannot be excluded" in stopped(new, "move", user, "--exclude", "*")
    assert new.ctl_json("move", user)["counts"]["added"] == 1
    assert uidls(new.pop3(user)) == uidls(old.pop3(user))


def test_a_move_stops_until_the_operator_has_decided_on_uidls_and_scripts(bare_server, old):
    address = "undecided@example.org"
    old.add_user(address)
    with old.imap(address) as client:
        ok(client.append("INBOX", None, None, mail("one")))
    bare_server.settings |= old.settings()
    del bare_server.settings["move.pop3"], bare_server.settings["move.managesieve"]
    bare_server.start().add_domain("example.org")
    bare_server.add_user(address)
    bare_server.ctl("move", "mark", "example.org")

    said = stopped(bare_server, "move", address)
    assert "move.pop3 is not set" in said and "move.managesieve is not set" in said
    assert len(differences(bare_server, address)) == 2

    bare_server.settings |= {"move.pop3": "none", "move.managesieve": "none"}
    bare_server.restart().ctl("move", address)
    assert bare_server.folders(address)["INBOX"]["messages"] == 1
