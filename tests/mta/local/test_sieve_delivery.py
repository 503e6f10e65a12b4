"""What Sieve scripts do to delivered mail."""

import email
import email.policy
import json
import smtplib
import subprocess

import pytest

from support import control
from support.patience import until
from support.sending import inbox, message, queued, send_with, statuses, submit
from support.server import HOLDFASTD, Server
from support.sieve import ALICE, put_script

BOB, ANN = "bob@example.org", "ann@example.net"


def mail(subject="Hello", fields="", to=ALICE):
    return message(subject, ANN, fields=f"To: {to}\r\n{fields}")


def receive(server, content=None, to=ALICE, sender=ANN):
    with server.smtp() as client:
        return send_with(client, to, content or mail(), sender=sender)


def counts(server, user=ALICE):
    folders = json.loads(control.succeed(server.data, "GET", f"/v1/users/{user}/folders"))["folders"]
    return {folder["path"]: folder["messages"] for folder in folders if folder["messages"]}


def traced(server, operation):
    return server.ctl("trace", operation).stdout


def parsed(sent):
    return email.message_from_bytes(sent.content, policy=email.policy.default)


def test_folders_flags_and_header_edits_are_one_commit_that_a_retry_does_not_repeat(start, remote):
    server = start()
    put_script(
        server,
        """require ["fileinto", "mailbox", "imap4flags", "copy", "editheader", "envelope", "subaddress"];
        if envelope :detail "to" "news" { fileinto :create "Lists/Neuigkeiten für mich"; }
        fileinto "Archive";
        fileinto :flags "\\\\Seen $Work" "inbox";
        redirect :copy "alice@home.example";
        addheader "X-Seen-By" "sieve"; fileinto "Trash";""",
    )
    content = mail(fields="Received: from a by b id 17; Fri, 20 Nov 2026 10:00:00 +0000\r\n")
    operation = receive(server, content, to="alice+news@example.org")
    receive(server, content, to="alice+news@example.org")
    assert server.metric("sieve_runs_total") == 2 and server.metric("sieve_cache_misses_total") == 1
    assert counts(server) == {"INBOX": 1, "Archive": 1, "Trash": 1, "Lists/Neuigkeiten für mich": 1}
    assert inbox(server, folder="Trash")[0]["X-Seen-By"] == "sieve" and "X-Seen-By" not in inbox(server)[0]
    with server.imap() as client:
        client.select("INBOX")
        flags = client.fetch("1", "(FLAGS)")[1][0]
        assert b"\\Seen" in flags and b"$Work" in flags
        assert any(b"Neuigkeiten" in line for line in client.lsub()[1])
    until(lambda: remote.mails and not queued(server))
    assert server.metric("queue_accepted_total") == 1
    [forwarded] = remote.mails
    assert forwarded.sender.startswith("SRS0=") and list(forwarded.recipients) == ["alice@home.example"]
    assert forwarded.content.endswith(content) and b"Return-Path" not in forwarded.content
    assert 'fileinto "Archive"' in traced(server, operation) and "alice@home.example" in traced(server, operation)


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ('require "fileinto"; fileinto "Archive"; redirect "a@b.example"; fileinto "Missing";', "no mailbox Missing"),
        ('require ["fileinto", "mailbox"]; fileinto :create "a//b";', "name is empty"),
        ('redirect "nobody@example.org";', "cannot redirect to nobody@example.org"),
        ('require "include";\ninclude "gone";', "main, line 2"),
    ],
)
def test_a_runtime_error_keeps_the_mail_in_inbox_and_shows_in_trace(start, script, reason):
    server = start()
    put_script(server, script)
    operation = receive(server)
    assert counts(server) == {"INBOX": 1} and server.metric("queue_accepted_total") == 0
    assert reason in traced(server, operation)


def test_inbox_matches_in_any_case_and_missing_folders_can_be_created(start):
    server = start({"sieve.create_folders": "yes"})
    put_script(server, 'require "fileinto"; fileinto "inbox/Sub/";')
    receive(server)
    server.settings["sieve.create_folders"] = "no"
    server.write_configuration()
    server.reload()
    receive(server)
    assert counts(server) == {"INBOX/Sub": 2}


def test_discard_duplicate_and_reject(start, remote):
    server = start()
    put_script(
        server,
        """require ["duplicate", "reject", "ereject"];
        if duplicate { discard; stop; }
        if header :is "subject" "ascii" { reject text:\nNot\nwanted\n.\n; }
        if header :is "subject" "utf8" { reject "Unerwünscht"; }""",
    )
    receive(server, mail(fields="Message-ID: <1@example.net>\r\n"))
    assert "discard" in traced(server, receive(server, mail("again", "Message-ID: <1@example.net>\r\n")))
    with pytest.raises(smtplib.SMTPResponseException, match=r"550.*5\.7\.1.*Not wanted"):
        receive(server, mail("ascii"))
    receive(server, mail("ascii"), to=[ALICE, BOB])
    until(lambda: remote.mails)
    assert "Not wanted" in remote.mails[0].content.decode()
    assert [fields["Status"] for fields in statuses(parsed(remote.mails[0])).values()] == ["5.7.1"]
    receive(server, mail("utf8"))
    until(lambda: len(remote.mails) == 2)
    assert "Unerwünscht" in parsed(remote.mails[1]).get_payload(0).get_content()
    assert counts(server) == {"INBOX": 1} and counts(server, BOB) == {"INBOX": 1}


def test_users_who_redirect_to_each_other_lose_nothing(start):
    server = start()
    put_script(server, f'redirect "{BOB}";')
    put_script(server, f'redirect "{ALICE}";', BOB)
    receive(server)
    [kept] = inbox(server, count=1)
    assert kept.get_all("X-Sieve-Redirected-From") == [BOB, ALICE] and kept["Return-Path"] == f"<{ANN}>"
    assert counts(server, BOB) == {}


def test_without_sending_a_redirect_keeps_the_mail(start):
    server = start({"outbound.enabled": "no"})
    put_script(server, 'require "vacation"; vacation "Away"; if size :over 500 { redirect "a@b.example"; }')
    assert "outbound.enabled is off" in traced(server, receive(server))
    receive(server, mail(fields="X-Filler: " + "x" * 600 + "\r\n"))
    assert counts(server) == {"INBOX": 2}


def test_vacation_replies_once_and_is_signed_only_for_the_users_own_address(start, remote):
    server = start()
    server.ctl("dkim", "generate", "example.org")
    put_script(server, 'require "vacation"; vacation "Away";')
    put_script(server, f'require "vacation"; vacation :from "{ALICE}" "Away";', BOB)
    hostile = "=?utf-8?q?Hi=0D=0ABcc:_eve@example.com=0D=0A=0D=0Ax?="
    receive(server, mail(hostile))
    assert "has had a vacation reply" in traced(server, receive(server))
    until(lambda: remote.mails)
    receive(server, mail(to=BOB), to=BOB)
    until(lambda: len(remote.mails) == 2)
    own, foreign = map(parsed, remote.mails)
    assert (remote.mails[0].sender, remote.recipients()) == ("", [ANN, ANN])
    assert own["Auto-Submitted"].startswith("auto-replied") and "Bcc" not in own and own.get_content().strip() == "Away"
    assert "DKIM-Signature" in own and "DKIM-Signature" not in foreign
    assert counts(server) == {"INBOX": 2}


def test_the_out_of_office_reply_runs_beside_the_script_between_its_dates(start, remote):
    server = start()
    put_script(server, 'require "fileinto"; fileinto "Archive"; stop;')
    text = 'Back "soon" \\ ${x}\n.\nGrüße'
    server.ctl("vacation", "set", ALICE, "--text", text, "--until", "2020-01-31")
    receive(server, sender="early@example.net")
    server.ctl("vacation", "set", ALICE, "--subject", "Außer Haus", "--text", text, "--html", "<p>Back</p>")
    assert server.ctl_json("vacation", "show", ALICE)["text"] == text
    receive(server)
    until(lambda: remote.mails)
    reply = parsed(remote.mails[0])
    assert reply["Subject"] == "Außer Haus" and not reply.defects
    assert reply.get_body(["plain"]).get_content().splitlines() == text.splitlines()
    assert reply.get_body(["html"]).get_content().strip() == "<p>Back</p>"
    server.ctl("vacation", "remove", ALICE)
    receive(server, sender="late@example.net")
    assert counts(server) == {"Archive": 3} and server.metric("queue_accepted_total") == 1
    assert server.ctl("vacation", "set", ALICE, "--until", "next week", check=False).returncode == 64
    refused = server.ctl("vacation", "set", ALICE, "--from", "2030-02-01", "--until", "2030-01-01", check=False)
    assert "the end must be after the start" in refused.stderr


def test_the_administrators_scripts_run_around_the_users_and_reload(start, tmp_path):
    before, after, shared = tmp_path / "before", tmp_path / "after.sieve", tmp_path / "global"
    before.mkdir()
    shared.mkdir()
    (before / "10.sieve").write_text('require "fileinto"; if header :is "subject" "ad" { fileinto "Junk"; }')
    after.write_text('require "imap4flags"; addflag "$Late";')
    (shared / "archive.sieve").write_text('require "fileinto"; fileinto "Archive";')
    server = start({"sieve.before": before, "sieve.after": after, "sieve.global": shared})
    put_script(server, 'require "include"; if not header :is "subject" "Hello" { include :global "archive"; }')
    for subject in ("ad", "old", "Hello"):
        receive(server, mail(subject))
    receive(server, mail("ad"), to=BOB)
    assert counts(server) == {"Junk": 1, "Archive": 1, "INBOX": 1} and counts(server, BOB) == {"Junk": 1}
    with server.imap() as client:
        client.select()
        assert client.search(None, "KEYWORD $Late")[1] == [b"1"]
    (before / "10.sieve").write_text("keep;")
    server.reload()
    receive(server, mail("ad"), to=BOB)
    assert counts(server, BOB) == {"Junk": 1, "INBOX": 1}
    after.write_text("\nkeep")
    checked = subprocess.run([HOLDFASTD, "--config", server.config, "--check"], capture_output=True, text=True)
    assert checked.returncode != 0 and "after.sieve, line 2" in checked.stderr


def test_scripts_run_for_mail_from_the_queue_and_a_full_mailbox_sends_nothing(start):
    server = start()
    put_script(server, 'require ["fileinto", "copy"]; fileinto "Archive"; redirect "a@b.example";', BOB)
    submit(server, [BOB, "x@example.net"])
    until(lambda: counts(server, BOB) == {"Archive": 1} and server.metric("queue_accepted_total") == 3)
    server.ctl("user", "quota", BOB, "0", "1")
    with pytest.raises(smtplib.SMTPResponseException, match="552"):
        receive(server, to=BOB)
    assert server.metric("queue_accepted_total") == 3


def test_dovecots_scripts_are_imported(start, tmp_path):
    server = start()
    scripts = tmp_path / "home/sieve"
    (scripts / "tmp").mkdir(parents=True)
    (scripts / "round cube.sieve").write_text('require "include"; include "lists";')
    (scripts / "lists.sieve").write_bytes('require "fileinto"; fileinto "Archive";'.encode("utf-16"))
    (scripts / "broken.sieve").write_text('require "vnd.dovecot.pipe";')
    (scripts / "lists.svbin").write_bytes(b"\0")
    (tmp_path / "home/.dovecot.sieve").symlink_to("/srv/vmail/alice/sieve/round cube.sieve")
    done = server.ctl("sieve", "import", ALICE, tmp_path / "home", check=False)
    assert done.returncode == 1 and "broken.sieve was not imported" in done.stderr and "line 1" in done.stderr
    listed = server.ctl_json("sieve", "list", ALICE)["scripts"]
    assert [(one["name"], one["active"]) for one in listed] == [("lists", False), ("round cube", True)]
    receive(server)
    server.ctl("sieve", "deactivate", ALICE)
    receive(server)
    assert counts(server) == {"Archive": 1, "INBOX": 1}
    assert server.ctl("sieve", "get", ALICE, "lists").stdout.startswith('require "fileinto"')
    server.ctl("sieve", "activate", ALICE, "lists")
    server.ctl("sieve", "remove", ALICE, "round cube")
    server.ctl("sieve", "clear", ALICE)
    assert server.ctl_json("sieve", "list", ALICE)["scripts"] == []


def test_a_task_applies_a_script_to_a_folder(start):
    server = start()
    for subject in ("move", "copy", "flag", "drop", "send", "fail", "stay"):
        receive(server, mail(subject))
    source = """require ["fileinto", "mailbox", "copy", "imap4flags"];
        if header :is "subject" "move" { fileinto :create "Moved"; }
        if header :is "subject" "copy" { fileinto :copy "Archive"; }
        if header :is "subject" "flag" { addflag "\\\\Flagged"; }
        if header :is "subject" "drop" { discard; }
        if header :is "subject" "send" { redirect "a@b.example"; }
        if header :is "subject" "fail" { fileinto "Missing"; }"""
    server.ctl("sieve", "put", ALICE, "tidy", "-", text=source)

    def apply(*options):
        task = server.ctl_json("sieve", "apply", ALICE, "tidy", "inbox", *options)["id"]
        until(lambda: server.ctl_json("task", "show", task)["state"] not in ("queued", "running"))
        return server.ctl_json("task", "show", task)

    report = apply()
    assert report["counts"] == {"messages": 7, "moved": 1, "copied": 1, "flagged": 1, "discarded": 0, "failed": 1}
    assert "UID 6" in json.dumps(report) and counts(server) == {"INBOX": 6, "Moved": 1, "Archive": 1}
    assert apply("--discard")["counts"]["discarded"] == 1
    assert [one["Subject"] for one in inbox(server)] == ["copy", "flag", "send", "fail", "stay"]
    assert server.metric("queue_accepted_total") == 0


def test_scripts_are_encrypted_and_survive_a_backup(start, tmp_path):
    keys = tmp_path / "keys"
    keys.write_text("one " + "ab" * 32 + "\n")
    keys.chmod(0o600)
    server = start({"content.key_file": keys, "content.compression": "none"})  # zstd alone could hide the sentence
    put_script(server, "keep;")
    put_script(server, 'require "fileinto"; fileinto "Archive"; # a-secret-sentence')
    server.ctl("backup", tmp_path / "backups")
    server.stop()
    assert not any(b"a-secret-sentence" in path.read_bytes() for path in server.data.rglob("*") if path.is_file())
    (tmp_path / "second").mkdir()
    with Server(tmp_path / "second", {"content.key_file": keys}) as restored:
        restored.write_configuration()
        restored.ctl("--config", restored.config, "restore", tmp_path / "backups", restored.data)
        receive(restored.start())
        assert counts(restored) == {"Archive": 1}
