"""Mail out of Maildirs and mboxes, put into accounts once: with hostile names, cut off by kill -9, repeated, and read back."""

import json
import os
import pty
import re
import signal
import subprocess
import time

import pytest

from support import dovecot
from support.importing import fill, mails as mails_of, sign_in
from support.server import HOLDFASTCTL, Server

MOST = 64 * 1024


@pytest.fixture(scope="module")
def importing(tmp_path_factory):
    with Server(tmp_path_factory.mktemp("import"), {"admin.max_message": "64 KiB"}) as made:
        made.start()
        made.add_domain("example.org")
        yield made


@pytest.fixture
def user(importing, request):
    address = f"{re.sub('[^a-z]', '-', request.node.name)[:40]}@example.org"
    importing.add_user(address)
    return address


def run(server, *arguments):
    """What `import` has said: the counts, what it complained of, its exit code."""
    done = server.ctl("import", *arguments, as_json=True, check=False)
    return json.loads(done.stdout), done.stderr, done.returncode


def verify(server, manifest, user):
    done = server.ctl("import", "verify", manifest, user, as_json=True, check=False)
    return json.loads(done.stdout), done.stderr, done.returncode


def mails(server, user, folder="INBOX"):
    """[(bytes, flags, seconds since 1970)], by UID."""
    client = server.imap(user)
    assert client.select(f'"{folder}"', readonly=True)[0] == "OK"
    found = []
    for item in client.fetch("1:*", "(FLAGS INTERNALDATE BINARY.PEEK[])")[1]:
        if isinstance(item, tuple):
            flags = set(re.search(rb"FLAGS \(([^)]*)\)", item[0]).group(1).decode().split())
            text = re.search(rb'INTERNALDATE "([^"]*)"', item[0]).group(1).decode()
            found.append((item[1], flags - {r"\Recent"}, time.strptime(text[:20].strip(), "%d-%b-%Y %H:%M:%S")[:6]))
    client.logout()
    return found


def date(seconds):
    return time.gmtime(seconds)[:6]


def make_maildir(path):
    for part in ("cur", "new", "tmp"):
        (path / part).mkdir(parents=True)
    return path


def put(maildir, name, content, seconds):
    path = os.path.join(os.fsencode(maildir), name if isinstance(name, bytes) else name.encode())
    with open(path, "wb") as file:
        file.write(content)
    os.utime(path, (seconds, seconds))


def mail(subject, body=b"hello\n"):
    return f"Subject: {subject}\n\n".encode() + body


BINARY = bytes(byte for byte in range(256) if byte not in b"\r\n") + b"\n"


def test_a_maildir_comes_whole_and_once(importing, user, tmp_path):
    root = make_maildir(tmp_path / "Maildir")
    put(root, "cur/1000.a.host:2,FRS", mail("first"), 1_000_000_000)
    put(root, "cur/3000.b.host,S=300:2,DPT", mail("third", BINARY), 1_000_000_003)
    put(root, "new/2000.c.host", mail("second").replace(b"\n", b"\r\n"), 1_000_000_002)
    archive = make_maildir(root / ".Archive.Entw&APw-rfe")
    put(archive, "cur/1.x:2,S", mail("filed"), 1_100_000_000)
    # What must not be followed, read whole, or believed.
    put(root, "cur/9.long" + "x" * 230 + ":2,S", mail("long name"), 1_200_000_000)
    put(root, "cur/9.big:2,", mail("big", b"y" * MOST), 1_200_000_001)
    put(root, "cur/9.empty:2,", b"", 1_200_000_002)
    put(root, b"cur/9.\xff\xfe:2,S", mail("no utf-8"), 1_200_000_003)
    (tmp_path / "secret").write_bytes(mail("secret"))
    (root / "cur/9.link:2,S").symlink_to(tmp_path / "secret")
    os.mkfifo(root / "cur/9.fifo:2,S")
    make_maildir(root / "...x")
    os.mkdir(os.path.join(os.fsencode(root), b".\xff"))
    (root / ".linked").symlink_to(archive)

    manifest = tmp_path / "manifest"
    told, said, code = run(importing, "maildir", root, user, "--manifest", manifest)
    assert told == {"added": 5, "there_already": 0, "failed": 8} and code == 1
    for why in ("larger than admin.max_message", "is empty", "is not valid UTF-8", "...x", "not a valid mailbox path"):
        assert why in said
    crlf = [content.replace(b"\n", b"\r\n") for content in (mail("first"), mail("second"), mail("third", BINARY), mail("long name"))]
    assert mails(importing, user) == [
        (crlf[0], {r"\Flagged", r"\Answered", r"\Seen"}, date(1_000_000_000)),
        (crlf[1], set(), date(1_000_000_002)),
        (crlf[2], {r"\Draft", "$Forwarded", r"\Deleted"}, date(1_000_000_003)),
        (crlf[3], {r"\Seen"}, date(1_200_000_000)),
    ]
    assert mails(importing, user, "Archive/Entw&APw-rfe") == [(mail("filed").replace(b"\n", b"\r\n"), {r"\Seen"}, date(1_100_000_000))]
    assert set(importing.folders(user)) >= {"Archive", "Archive/Entwürfe"} and "linked" not in importing.folders(user)

    # Flags that change in the source rename a file; it is the same message.
    os.rename(root / "cur/1000.a.host:2,FRS", root / "cur/1000.a.host:2,S")
    assert verify(importing, manifest, user)[0] == {"messages": 5, "differences": 9}  # 8 skipped, 1 with new flags
    counts = {"added": 0, "there_already": 4, "updated": 1, "moved": 0, "failed": 8}
    assert run(importing, "maildir", root, user, "--manifest", manifest)[0] == counts
    # The server knows too, for a week.
    assert run(importing, "maildir", root, user, "--manifest", tmp_path / "another")[0]["added"] == 0
    assert verify(importing, manifest, user)[0] == {"messages": 5, "differences": 8}
    assert sorted(json.loads(line)["uid"] for line in manifest.read_text().splitlines()) == [1, 1, 1, 2, 3, 4]

    client = importing.imap(user)
    client.select("INBOX")
    client.store("1", "-FLAGS", r"(\Seen)")
    client.store("2", "+FLAGS", r"(\Deleted)")
    client.uid("EXPUNGE", "2")
    client.logout()
    told, said, code = verify(importing, manifest, user)
    assert told == {"messages": 5, "differences": 10} and code == 1
    assert "UID 1 in INBOX: the flags differ" in said and "UID 2 in INBOX: message not found" in said


def test_an_import_that_was_killed_is_gone_on_with(importing, user, tmp_path):
    root = make_maildir(tmp_path / "Maildir")
    for number in range(200):
        put(root, f"cur/{number}.k:2,S", mail(number), 1_000_000_000 + number)
    manifest = tmp_path / "manifest"
    command = [HOLDFASTCTL, "--data", importing.data, "import", "maildir", root, user, "--manifest", manifest]
    # The kernel kills it when its manifest reaches this size.
    for size in (4000, 16000):
        done = subprocess.run(["prlimit", f"--fsize={size}", "--core=0", *command], capture_output=True, timeout=120)
        assert done.returncode == -signal.SIGXFSZ, done
    # As a power cut leaves it: lines that were not synced are gone, and one is half there.
    whole = manifest.read_text().splitlines(keepends=True)
    assert 25 <= len(whole) < 200
    manifest.write_text("".join(whole[:20]) + whole[20][:30])
    told, _, code = run(importing, "maildir", root, user, "--manifest", manifest)
    assert told["added"] + told["there_already"] == 200 and told["added"] <= 200 - len(whole) and code == 0
    assert [content for content, _, _ in mails(importing, user)] == [mail(number).replace(b"\n", b"\r\n") for number in range(200)]
    assert verify(importing, manifest, user)[0] == {"messages": 200, "differences": 0}


def test_a_terminal_is_told_how_far_it_is(importing, user, tmp_path):
    root = make_maildir(tmp_path / "Maildir")
    put(root, "cur/1.a", mail("one"), 1_000_000_000)
    put(root, "cur/2.a", b"", 1_000_000_001)
    here, there = pty.openpty()
    for arguments, told in (
        (("import", "maildir", root, user, "--manifest", tmp_path / "manifest"), b"\r1 messages \r\nholdfastctl: %b/cur/2.a: " % bytes(root)),
        (("export", "maildir", user, tmp_path / "out"), b"\r1 messages \r\n"),
    ):
        subprocess.run([HOLDFASTCTL, "--data", importing.data, *arguments], stdout=subprocess.DEVNULL, stderr=there, timeout=60)
        assert os.read(here, 10000).startswith(told)
    os.close(here)
    os.close(there)


MBOX = (
    b"From alice@example.net Sat Jan  3 01:05:34 1996\n"
    b"Subject: quoted\nStatus: RO\nX-Status: AF\n\n>From here\n>>From there\nFrom without an empty line before\n\n"
    b"From - Mon Sep 10 10:00:00 2001\nSubject: twin\n\nsame\n\n"
    b"From - Mon Sep 10 10:00:00 2001\nSubject: twin\n\nsame\n\n"
)


def test_an_mbox_comes_whole_and_once(importing, user, tmp_path):
    mbox, manifest = tmp_path / "mbox", tmp_path / "manifest"
    mbox.write_bytes(MBOX + b"From x\nSubject: binary\n\n" + BINARY)
    arguments = ("mbox", mbox, user, "--manifest", manifest, "--into", "Old/Mail")
    assert run(importing, *arguments) == ({"added": 4, "there_already": 0, "failed": 0}, "", 0)
    found = mails(importing, user, "Old/Mail")
    assert found[0] == (
        b"Subject: quoted\r\nStatus: RO\r\nX-Status: AF\r\n\r\nFrom here\r\n>From there\r\nFrom without an empty line before\r\n",
        {r"\Seen", r"\Answered", r"\Flagged"},
        (1996, 1, 3, 1, 5, 34),
    )
    assert found[1] == found[2] == (b"Subject: twin\r\n\r\nsame\r\n", set(), (2001, 9, 10, 10, 0, 0))
    assert found[3][0] == b"Subject: binary\r\n\r\n" + BINARY.replace(b"\n", b"\r\n")
    assert run(importing, *arguments)[0] == {"added": 0, "there_already": 4, "failed": 0}
    with mbox.open("ab") as file:
        file.write(b"\nFrom - Mon Sep 10 10:00:00 2001\nSubject: twin\n\nsame\n")
    assert run(importing, *arguments)[0] == {"added": 1, "there_already": 4, "failed": 0}
    assert verify(importing, manifest, user)[0] == {"messages": 5, "differences": 0}
    # The quoting of old: what had a '>' before it is not told apart.
    arguments = ("mbox", mbox, user, "--manifest", tmp_path / "o", "--into", "O", "--mboxo")
    assert run(importing, *arguments)[0]["added"] == 5
    assert b"\r\nFrom here\r\n>>From there\r\n" in mails(importing, user, "O")[0][0]


def test_a_folder_that_was_made_anew_gets_its_mail_again(importing, user, tmp_path):
    mbox = tmp_path / "mbox"
    mbox.write_bytes(MBOX)
    client = importing.imap(user)
    for number, added in enumerate((3, 0, 3)):
        if added:
            client.delete("Old")
        arguments = ("mbox", mbox, user, "--manifest", tmp_path / str(number), "--into", "Old")
        assert run(importing, *arguments)[0] == {"added": added, "there_already": 3 - added, "failed": 0}
        assert importing.folders(user)["Old"]["messages"] == 3
    client.logout()


def test_a_manifest_is_one_account_s(importing, user, tmp_path):
    other = f"other-{user}"
    importing.add_user(other)
    maildir = make_maildir(tmp_path / "Maildir")
    put(maildir, "new/1", mail("one"), 1_700_000_000)
    manifest = tmp_path / "manifest"
    assert run(importing, "maildir", maildir, user, "--manifest", manifest)[2] == 0
    done = importing.ctl("import", "maildir", maildir, other, "--manifest", manifest, check=False)
    assert done.returncode != 0 and f"is the manifest of {user}" in done.stderr
    assert importing.folders(other)["INBOX"]["messages"] == 0


def test_what_is_no_source_is_refused(importing, user, tmp_path):
    manifest = tmp_path / "manifest"
    (tmp_path / "text").write_text("Subject: no mbox\n")
    for arguments, why in (
        (("mbox", tmp_path / "text", user), "is not an mbox"),
        (("maildir", tmp_path, user), "is not a Maildir"),
        (("mbox", tmp_path / "nothing", user), "cannot read"),
    ):
        done = importing.ctl("import", *arguments, "--manifest", manifest, check=False)
        assert done.returncode != 0 and why in done.stderr
    root = make_maildir(tmp_path / "Maildir")
    put(root, "cur/1.a:2,S", mail("x"), 1_000_000_000)
    assert importing.ctl("import", "maildir", root, user, check=False).returncode == 64
    done = importing.ctl("import", "maildir", root, user, "--manifest", tmp_path / "text", check=False)
    assert done.returncode == 64 and "invalid manifest line" in done.stderr
    assert (tmp_path / "text").read_text() == "Subject: no mbox\n"
    _, said, code = run(importing, "maildir", root, "nobody@example.org", "--manifest", manifest)
    assert code == 1 and "nobody" in said
    command = [HOLDFASTCTL, "--socket", tmp_path / "none", "import", "maildir", root, user, "--manifest", manifest]
    assert subprocess.run(command, capture_output=True, timeout=30).returncode == 69


def test_what_is_exported_is_what_was_imported(importing, user, tmp_path):
    root = make_maildir(tmp_path / "Maildir")
    put(root, "cur/1.a:2,FRS", mail("first", BINARY), 1_000_000_000)
    put(root, "cur/2.b:2,", mail("second", b"From here\n>From there\n"), 1_000_000_001)
    put(make_maildir(root / ".Archive.Entw&APw-rfe"), "cur/1.x:2,S", mail("filed"), 1_100_000_000)
    # What is no mail with CRLF stays as it is.
    put(root, "cur/3.c:2,", b"Subject: mixed\r\n\r\na\rb\r\r\nc\r\n", 1_000_000_002)
    run(importing, "maildir", root, user, "--manifest", tmp_path / "manifest")
    importing.ctl("folder", "add", user, "v1.2")

    target = tmp_path / "exported"
    arguments = ("export", "maildir", user, target, "--manifest", tmp_path / "exports")
    done = importing.ctl(*arguments, as_json=True, check=False)
    assert json.loads(done.stdout) == {"written": 4, "there_already": 0, "failed": 0} and done.returncode == 0

    def files(maildir):
        found = [path for path in maildir.rglob("*") if path.is_file()]
        return sorted((str(path.parent.relative_to(maildir)), path.name.rpartition(":")[2], path.stat().st_mtime, path.read_bytes()) for path in found)

    assert files(target) == files(root)
    proof = importing.ctl("import", "verify", tmp_path / "exports", user, as_json=True)
    assert json.loads(proof.stdout) == {"messages": 4, "differences": 0}
    done = importing.ctl("export", "maildir", user, target, as_json=True, check=False)
    assert json.loads(done.stdout) == {"written": 0, "there_already": 4, "failed": 0} and files(target) == files(root)
    # Into another account and out of it, nothing has changed.
    other = f"other-{user}"
    importing.add_user(other)
    assert run(importing, "maildir", target, other, "--manifest", tmp_path / "second")[0]["added"] == 4
    assert mails(importing, other) == mails(importing, user)

    mbox = tmp_path / "mbox"
    assert json.loads(importing.ctl("export", "mbox", user, mbox, "--mailbox", "INBOX", as_json=True).stdout)["written"] == 3
    assert b"\n\n>From here\n>>From there\n\nFrom " in mbox.read_bytes()
    arguments = ("mbox", mbox, other, "--manifest", tmp_path / "third", "--into", "Back")
    assert run(importing, *arguments)[0]["added"] == 3
    here = mails(importing, user)
    assert [(content, when) for content, _, when in mails(importing, other, "Back")] == [(content, when) for content, _, when in here]
    assert importing.ctl("export", "mbox", user, mbox, "--mailbox", "INBOX", check=False).returncode == 1


def test_keywords_come_from_dovecot_s_maildir_and_go_back(importing, user, tmp_path):
    boxes = ("INBOX", "Labels")
    with dovecot.running() as other:
        with sign_in(other.port("imap"), "her@example.net") as client:
            fill(client, boxes, 20)
            # A letter means something else in each folder.
            for box, keywords in zip(boxes, (("Work", "$Forwarded", "$label1"), ("$label1", "Home", "Work"))):
                client.select(box)
                for number, keyword in enumerate(keywords, 1):
                    assert client.store(f"{number}:{number + 1}", "+FLAGS", f"({keyword})")[0] == "OK"
            there = [mails_of(client, box) for box in boxes]
        source, target = other.folder / "mail/her@example.net", other.folder / "mail/back@example.net"
        assert run(importing, "maildir", source, user, "--manifest", tmp_path / "in")[1:] == ("", 0)
        with importing.imap(user) as client:
            assert [mails_of(client, box) for box in boxes] == there
        importing.ctl("export", "maildir", user, target, "--manifest", tmp_path / "out")
        subprocess.run(["chown", "-R", f"--reference={source}", target], check=True)
        with sign_in(other.port("imap"), "back@example.net") as client:
            assert [mails_of(client, box) for box in boxes] == there
    with importing.imap(user) as client:
        client.select("INBOX")
        client.store("1", "-FLAGS", "(Work)")
    for manifest in ("in", "out"):
        assert verify(importing, tmp_path / manifest, user)[0] == {"messages": 20, "differences": 1}


def test_odd_keywords_cost_no_mail(importing, user, tmp_path):
    root, manifest = make_maildir(tmp_path / "Maildir"), tmp_path / "manifest"
    (root / "dovecot-keywords").write_bytes(b"0 $forwarded\n1 \\Deleted\n2 gr\xfcn\n\nrubbish\n3\n26 Beyond\n-1 Before\n25 Last")
    put(root, "cur/1.a:2,Pabcdezz{", mail("odd"), 1_000_000_000)
    put(make_maildir(root / ".Linked"), "cur/1.a:2,z", mail("waits"), 1_000_000_000)
    (root / ".Linked/dovecot-keywords").symlink_to(root / "dovecot-keywords")
    told, said, _ = run(importing, "maildir", root, user, "--manifest", manifest)
    assert told == {"added": 1, "there_already": 0, "failed": 3}
    assert "gr?n: not a valid keyword" in said and ".Linked: cannot read dovecot-keywords" in said
    assert mails(importing, user)[0][1] == {"$Forwarded", "Last"}
    assert verify(importing, manifest, user)[0] == {"messages": 1, "differences": 3}


def test_an_export_keeps_the_letters_that_are_given_and_tells_when_none_is_left(importing, user, tmp_path):
    target = make_maildir(tmp_path / "Maildir")
    (target / "dovecot-keywords").write_text("0 Theirs\n2 K0\n")
    with importing.imap(user) as client:
        for count in (1, 26):
            client.append("INBOX", f"({' '.join(f'k{number}' for number in range(count))})", None, mail(count))
    done = importing.ctl("export", "maildir", user, target, as_json=True, check=False)
    assert json.loads(done.stdout) == {"written": 2, "there_already": 0, "failed": 1} and "UID 2 is exported without k25" in done.stderr
    assert {path.name.partition(":2,")[2] for path in (target / "cur").iterdir()} == {"c", "bcdefghijklmnopqrstuvwxyz"}
    assert (target / "dovecot-keywords").read_text().startswith("0 Theirs\n1 k1\n2 K0\n3 k2\n")
