"""Imports and exports of mail as other programs store it, verification against the source, and --sync."""

import base64
import bz2
import gzip
import itertools
import json
import lzma
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from support import dovecot, importing
from support.server import PASSWORD, Server, counterpart, needs

CASES = Path(__file__).parent / "cases"
SEEN, FLAGGED, ANSWERED = r"\Seen", r"\Flagged", r"\Answered"
NUMBERS = itertools.count()


class Account:
    """A new account with a manifest of its own."""

    def __init__(self, server, folder):
        self.server = server
        self.address = f"user{next(NUMBERS)}@example.org"
        self.manifest = folder / f"{self.address}.manifest"
        server.add_user(self.address)
        self.client = server.imap(self.address)

    def ctl(self, *arguments):
        """Return the counts that are not zero. The exit status must agree with them."""
        done = self.server.ctl(*arguments, as_json=True, check=False)
        self.stderr = done.stderr
        counts = {name: count for name, count in json.loads(done.stdout).items() if count}
        assert done.returncode == ("failed" in counts or "differences" in counts), done.stderr
        return counts

    def load(self, kind, source, *options):
        return self.ctl("import", kind, source, self.address, "--manifest", self.manifest, *options)

    def load_imap(self, port, name, *options):
        shown = importing.run(self.server, self.address, port, "--clear", *options, name=name)
        assert (shown["state"], shown["findings"]) == ("done", [])
        counts = shown["counts"].items()
        return {key: count for key, count in counts if count and key not in ("mailboxes", "messages", "bytes")}

    def differences(self, *options):
        return self.ctl("import", "verify", self.manifest, self.address, *options).get("differences", 0)

    def contents(self, folder="INBOX"):
        self.client.select(importing.quoted(folder), readonly=True)
        return [item[1] for item in self.client.fetch("1:*", "(BINARY.PEEK[])")[1] if isinstance(item, tuple)]

    def tree(self):
        """Return {folder: {subject: flags}} for the folders that have mail. No folder may have a duplicate."""
        found = {}
        for path, folder in self.server.folders(self.address).items():
            if folder["messages"]:
                mails = importing.mails(self.client, path)
                found[path] = {re.search(rb"Subject: (.*)\r", text)[1].decode(): flags for text, flags, _ in mails}
                assert len(found[path]) == folder["messages"]
        return found

    def store(self, folder, number, flag):
        self.client.select(folder)
        assert self.client.store(str(number), "+FLAGS", f"({flag})")[0] == "OK"


@pytest.fixture(scope="module")
def target(tmp_path_factory):
    with Server(tmp_path_factory.mktemp("formats"), {"tasks.poll_interval": "100 ms"}) as made:
        made.start()
        made.add_domain("example.org")
        yield made


@pytest.fixture
def account(target, tmp_path):
    return Account(target, tmp_path)


@pytest.fixture(scope="module")
def other():
    with dovecot.running() as made:
        yield made


def doveadm(other, location, *arguments, text=b"", settings=()):
    options = [word for setting in (f"mail_location={location}", *settings) for word in ("-o", setting)]
    command = [*counterpart("dovecot", "doveadm"), "-c", other.folder / "dovecot.conf", *options, *arguments]
    done = subprocess.run(command, input=text, capture_output=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.decode()


def mail(subject, fields="", body="text\n"):
    return f"Subject: {subject}\n{fields}\n{body}".encode()


def crlf(text):
    return text.replace(b"\n", b"\r\n")


def mbox(*messages):
    return b"".join(b"From - Mon Mar 04 10:00:00 2019\n" + message + b"\n" for message in messages)


def write(root, files):
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(content)
    return root


# ---- Maildir ----


@pytest.mark.parametrize(
    ("name", "folders"),
    [("nested", {"INBOX", "Work", "Work/2019"}), ("percent", {"INBOX", "VAT 19%"}), ("compressed", {"INBOX"})],
)
def test_sample_maildirs_arrive_whole(account, name, folders):
    assert account.load("maildir", CASES / name) == {"added": len(folders)}
    assert set(account.tree()) == folders
    assert account.differences() == 0


def test_every_maildir_layout_gives_the_same_tree(target, tmp_path):
    folders = ("INBOX", "INBOX/sub", "top", "top/sub")
    layouts = {
        "maildir++": (".", ".INBOX.sub", ".top", ".top.sub"),
        "mbsync-maildir++": (".", "..sub", ".top", ".top.sub"),
        "verbatim": ("Inbox", "Inbox/sub", "top", "top/sub"),
        "legacy": ("INBOX", "INBOX/.sub", "top", "top/.sub"),
    }
    for layout, directories in layouts.items():
        root, account = tmp_path / layout, Account(target, tmp_path)
        for folder, directory in zip(folders, directories, strict=True):
            write(root / directory, {"cur/1.a,U=1:2,S": mail(folder), ".uidvalidity": b"1\n", ".mbsyncstate": b"x"})
        (root / "Empty/cur").mkdir(parents=True)
        assert account.load("maildir", root) == {"added": 4}
        assert account.tree() == {folder: {folder: {SEEN}} for folder in folders}
        assert "Empty" in target.folders(account.address)


def test_courier_keywords_and_their_updates_are_read(account, tmp_path):
    files = {f"cur/{name}.x:2,": mail(name) for name in "abc"} | {
        "courierimapuiddb": b"1 1 4\n",
        "courierimapkeywords/:list": b"Work\n$Junk\n\na.x:0 1\nb.x:0\nc.x:0\n",
        "courierimapkeywords/.5017661.b.x": b"Old\n",
        "courierimapkeywords/b.x": b"New\n",
        "courierimapkeywords/.5017661.c.x": b"",
    }
    assert account.load("maildir", write(tmp_path / "Maildir", files)) == {"added": 3}
    assert account.tree() == {"INBOX": {"a": {"Work", "$Junk"}, "b": {"New"}, "c": set()}}


def test_what_dovecot_compresses_is_unpacked(account, other):
    root = other.folder / "mail/packed@example.net"
    location = f"maildir:{root}:LAYOUT=fs"
    text = mail("packed", body="".join(f"line {number}\n" for number in range(20_000)))
    magics = {"gz": b"\x1f\x8b", "bz2": b"BZh", "zstd": b"\x28\xb5", "lz4": b"Dovecot-LZ4"}
    doveadm(other, location, "mailbox", "create", "-u", root.name, *(f"v1.2/{name}" for name in magics))
    for name, magic in magics.items():
        settings = ("mail_plugins=zlib", f"plugin/zlib_save={name}")
        doveadm(other, location, "save", "-u", root.name, "-m", f"v1.2/{name}", text=text, settings=settings)
        (file,) = (root / "v1.2" / name).glob("[cn][ue][rw]/*")
        assert file.read_bytes().startswith(magic)
    # Dovecot still reads xz, but no longer writes it.
    write(root, {"v1.2/xz/cur/1.a:2,": lzma.compress(text)})
    assert account.load("maildir", root) == {"added": 5}
    assert all(account.contents(f"v1.2/{name}") == [crlf(text)] for name in (*magics, "xz"))
    # LZ4 has no end marker, so only the size in the name shows that whole chunks are missing.
    packed = file.read_bytes()
    file.write_bytes(packed[: 23 + int.from_bytes(packed[19:23], "big")])
    assert account.differences() == 1
    assert "truncated" in account.stderr


def test_import_and_verify_name_everything_that_is_skipped(account, tmp_path):
    skipped = {
        "cur/cut:2,": gzip.compress(mail("cut"))[:-3],
        "cur/secret:2,": b"CRYPTED\x03\x07\x02",
        "cur/empty:2,": b"",
        "stray.eml": mail("stray"),
        ".bad..name/cur/1:2,": mail("bad name"),
        "/".join("d" * 32) + "/cur/1:2,": mail("too deep below --into"),
    }
    root = write(tmp_path / "Maildir", skipped | {".z/cur/1:2,": bz2.compress(mail("fine")), "dovecot.index": b"x"})
    names = ("cur/cut", "cur/secret:2,: skipped: the file is encrypted", "cur/empty", "stray.eml", ".bad..name", "d/d")
    assert account.load("maildir", root, "--into", "Old") == {"added": 1, "failed": 6}
    assert all(name in account.stderr for name in names)
    write(root, {".late/new/1": mail("late")})
    (root / ".unused/cur").mkdir(parents=True)
    assert account.differences() == 8
    assert all(name in account.stderr for name in (*names, ".late/new/1: not imported into Old/late", "Old/unused"))


def test_verify_finds_the_source_or_says_that_it_cannot(account, tmp_path):
    root = write(tmp_path / "Maildir", {"cur/1:2,": b"CRYPTED\x03\x07\x02"})
    assert account.load("maildir", root) == {"failed": 1}
    assert account.differences() == 1
    moved = root.rename(tmp_path / "moved")
    assert account.differences() == 1
    assert "--maildir" in account.stderr
    assert account.differences("--maildir", moved) == 1
    assert "encrypted" in account.stderr
    write(moved.rename(root), {"cur/1:2,": mail("decrypted")})
    assert account.load("maildir", root) == {"added": 1}
    assert account.server.ctl(
        "import", "maildir", tmp_path / "typo", account.address, "--manifest", account.manifest, check=False
    ).returncode
    shutil.rmtree(root)
    assert account.differences() == 0
    assert "its last import was complete" in account.stderr


def test_too_many_keywords_cost_no_message(account, tmp_path):
    keywords = " ".join(f"k{number}" for number in range(100))
    write(tmp_path, {"mbox": mbox(mail("many", f"Status: R\nX-Keywords: {keywords}\n"))})
    assert account.load("mbox", tmp_path / "mbox") == {"added": 1, "failed": 1}
    assert account.tree() == {"INBOX": {"many": {SEEN}}}


def test_odd_folder_names_survive_export_and_import(target, account, other, tmp_path):
    names = ("VAT 19%", "a*b", "v1.2/..", "back\\2eslash", "x" * 300, "x" * 300 + "/y.z", "x" * 299 + "y", "Blocked")
    for name in names:
        assert account.client.create(importing.quoted(name))[0] == "OK"
        assert account.client.append(importing.quoted(name), None, None, crlf(mail(name)))[0] == "OK"
    root = write(tmp_path / "exported", {".Blocked": b""})
    assert account.ctl("export", "maildir", account.address, root) == {"written": 7, "failed": 1}
    assert "Blocked: cannot create" in account.stderr
    (root / ".Blocked").unlink()
    assert account.ctl("export", "maildir", account.address, root) == {"written": 1, "there_already": 7}
    from_files, from_imap = Account(target, tmp_path), Account(target, tmp_path)
    assert from_files.load("maildir", root) == {"added": 8}
    assert from_imap.load_imap(target.port("imap"), account.address) == {"added": 8}
    assert from_files.tree() == from_imap.tree() == {name: {name: set()} for name in names}
    # Dovecot refuses the three long names.
    shown = importing.run(target, account.address, other.port("imap"), "--clear", name="odd@example.net", goes_out=True)
    assert importing.counts(shown, "added", "failed") == (5, 3)


@pytest.mark.full
@pytest.mark.parametrize("style", ["Verbatim", "Maildir++", "Legacy"])
def test_what_mbsync_writes_is_imported(target, account, tmp_path, style):
    for name in ("INBOX", "INBOX/sub", "top", "top/sub"):
        account.client.create(name)
        account.client.append(name, f"({SEEN})", None, crlf(mail(name)))
    root = tmp_path / "mail"
    root.mkdir()
    paths = f"Inbox {root}" if style == "Maildir++" else f"Path {root}/\nInbox {root}/Inbox"
    (tmp_path / "rc").write_text(
        f"IMAPStore far\nHost 127.0.0.1\nPort {target.port('imap')}\nUser {account.address}\nPass {PASSWORD}\n"
        f"SSLType None\nAuthMechs LOGIN\n\nMaildirStore near\n{paths}\nSubFolders {style}\n\n"
        "Channel all\nFar :far:\nNear :near:\nPatterns *\nCreate Near\nSyncState *\n"
    )
    needs("mbsync")
    subprocess.run(["mbsync", "-c", tmp_path / "rc", "all"], check=True, timeout=60)
    copy = Account(target, tmp_path)
    assert copy.load("maildir", root) == {"added": 4}
    assert copy.tree() == account.tree()


# ---- mbox ----


@pytest.mark.parametrize(
    ("name", "count", "ending"),
    [
        ("no-empty-line", 3, b"\r\n\r\nA line of text.\r\n"),
        ("no-date", 2, b"\r\n\r\nA line of text.\r\n"),
        ("from-in-text", 2, b"\r\n\r\nFrom Monday on we open at nine.\r\nCarol\r\n"),
    ],
)
def test_mbox_messages_arrive_whole_and_dated(account, name, count, ending):
    assert account.load("mbox", CASES / f"{name}.mbox") == {"added": count}
    found = importing.mails(account.client, "INBOX")
    assert found[0][0].endswith(ending)
    assert [seconds for _, _, seconds in found] == [1551693600] * count


def test_thunderbird_flags_are_read(account):
    assert account.load("mbox", CASES / "thunderbird.mbox") == {"added": 2}
    assert "deleted in Thunderbird: 1" in account.stderr
    assert account.tree() == {"INBOX": {"read": {SEEN}, "read and starred": {SEEN, FLAGGED}}}
    assert account.differences() == 0


TAKEOUT = {"INBOX": {"read and starred": {SEEN, FLAGGED}}, "Sent": {"sent": {SEEN}}, "Junk": {"spam": set()}}


def test_takeout_labels_become_folders_and_flags(account):
    assert account.load("mbox", CASES / "takeout.mbox") == {"added": 3}
    assert account.tree() == TAKEOUT
    assert account.differences() == 0


def test_an_import_that_ignored_labels_is_not_duplicated(account, tmp_path):
    # Another sender in the separators turns the labels off, as in the release that wrote no origins.
    write(tmp_path, {"plain": (CASES / "takeout.mbox").read_bytes().replace(b"@xxx", b"@yyy")})
    assert account.load("mbox", tmp_path / "plain") == {"added": 3}
    lines = [json.loads(line) for line in account.manifest.read_text().splitlines()]
    old = [{key: line[key] for key in line if key not in ("origin", "identity")} for line in lines]
    account.manifest.write_text("".join(json.dumps(line) + "\n" for line in old))
    assert account.differences() == 0
    assert "names no Maildir or mbox" in account.stderr
    assert account.load("mbox", CASES / "takeout.mbox") == {"updated": 1, "moved": 2}
    assert account.load("mbox", CASES / "takeout.mbox", "--sync") == {"there_already": 3}
    assert account.tree() == TAKEOUT


def test_mbox_trees_keep_their_folders(account, tmp_path):
    files = {
        "Inbox": b"\xef\xbb\xbf" + mbox(mail("thunderbird")),
        "Inbox.msf": b"// <!-- <mdb:mork",
        "Inbox.sbd/v1.2": mbox(mail("child")),
        "Apple.mbox/mbox": mbox(mail("apple")),
        "Apple.mbox/table_of_contents": b"\x00\x0d",
        "Apple/Child.mbox/mbox": mbox(mail("apple child")),
        "lists/dovecot": mbox(mail("named like an index")),
        "lists/2019.mbox.gz": gzip.compress(mbox(mail("archive"))),
        "Empty": b"",
        "Live.mbox/Messages/1.emlx": b"12\nSubject: x\n\n",
        "notes.txt": b"no mail",
    }
    assert account.load("mbox", write(tmp_path / "Mail", files)) == {"added": 6, "failed": 2}
    assert set(account.tree()) == {"INBOX", "INBOX/v1.2", "Apple", "Apple/Child", "lists/dovecot", "lists/2019"}
    assert "Empty" in account.server.folders(account.address)
    assert account.differences() == 2
    assert "Export Mailbox" in account.stderr
    assert "notes.txt" in account.stderr


def test_dovecot_mboxes_are_read_and_written(target, account, other, tmp_path):
    root = other.folder / "mail/mbox@example.net"
    location, user = f"mbox:{root}", ("-u", root.name)
    body = "Look:\n\nFrom a@example.org Mon Mar  4 10:00:00 2019\nSubject: pasted\n\n>From here\n"
    doveadm(other, location, "mailbox", "create", *user, "Work/2019", "Emptied")
    for folder, text in (("INBOX", mail("outer", body=body)), ("Work/2019", mail("work")), ("Emptied", mail("gone"))):
        doveadm(other, location, "save", *user, "-m", folder, text=text)
    settings = ("mbox_lazy_writes=no",)
    doveadm(other, location, "flags", "add", *user, r"\Seen \Answered Urgent", "mailbox", "INBOX", settings=settings)
    doveadm(other, location, "expunge", *user, "mailbox", "Emptied", "all", settings=settings)
    assert b"FOLDER INTERNAL DATA" in (root / "Emptied").read_bytes()
    assert account.load("mbox", root) == {"added": 2}
    assert account.tree() == {"INBOX": {"outer": {SEEN, ANSWERED, "Urgent"}}, "Work/2019": {"work": set()}}
    assert account.contents()[0].endswith(crlf(b"\n\n" + body.encode()))

    account.client.append("INBOX", r"(\Flagged Later)", None, crlf(mail("second")))
    account.ctl("export", "mbox", account.address, tmp_path / "exact", "--mailbox", "INBOX")
    account.ctl("export", "mbox", account.address, root / "Back", "--mailbox", "INBOX", "--flags")
    exact, flagged = Account(target, tmp_path), Account(target, tmp_path)
    assert exact.load("mbox", tmp_path / "exact") == flagged.load("mbox", root / "Back") == {"added": 2}
    assert exact.contents() == account.contents()
    assert flagged.tree()["INBOX"] == account.tree()["INBOX"]
    shutil.chown(root / "Back", root.stat().st_uid, root.stat().st_gid)
    shown = doveadm(other, location, "fetch", *user, "flags", "mailbox", "Back")
    flags = [set(line.split()) - {r"\Recent"} for line in re.findall("flags: (.*)", shown)]
    assert flags == [{SEEN, ANSWERED, "Urgent"}, {FLAGGED, "Later"}]


# ---- --sync ----


def test_sync_follows_a_maildir(account, tmp_path):
    names = ("flagged", "moved", "copied", "deleted", "removed")
    root = write(tmp_path / "Maildir", {f"cur/{name}:2,S": mail(name) for name in names})
    assert account.load("maildir", root) == {"added": 5}
    account.client.select("INBOX")
    account.store("INBOX", int(account.client.search(None, "SUBJECT flagged")[1][0]), "Mine")
    account.store("INBOX", int(account.client.search(None, "SUBJECT removed")[1][0]), r"\Deleted")
    account.client.expunge()
    write(root, {".A/cur/copied:2,": mail("copied"), "new/new": mail("new")})
    (root / "cur/flagged:2,S").rename(root / "cur/flagged:2,F")
    (root / "cur/moved:2,S").rename(root / ".A/cur/renamed:2,RS")
    (root / "cur/removed:2,S").rename(root / ".A/cur/removed:2,S")
    (root / "cur/deleted:2,S").unlink()
    before = account.manifest.read_text()
    assert account.load("maildir", root) == {"added": 2, "there_already": 2, "updated": 1, "moved": 1}
    wanted = {
        "INBOX": {"flagged": {FLAGGED, "Mine"}, "copied": {SEEN}, "deleted": {SEEN}, "new": set()},
        "A": {"moved": {SEEN, ANSWERED}, "copied": set()},
    }
    assert account.tree() == wanted
    # A crash loses the new lines of the manifest.
    account.manifest.write_text(before)
    assert "added" not in account.load("maildir", root, "--sync")
    assert account.load("maildir", root, "--sync") == account.load("maildir", root) == {"there_already": 6}
    assert account.tree() == wanted
    assert account.differences() == 2  # the user's own two changes
    # The server still remembers the first import of this file.
    write(root, {"cur/moved:2,S": mail("moved")})
    assert account.load("maildir", root, "--sync") == {"added": 1, "there_already": 6}
    assert "moved" in account.tree()["INBOX"]


def test_sync_leaves_a_recreated_or_deleted_folder_alone(account, tmp_path):
    root = write(tmp_path / "Maildir", {f".{name}/cur/{name}:2,": mail(name) for name in "ABC"})
    assert account.load("maildir", root) == {"added": 3}
    for name in "ABC":
        account.client.delete(name)
    account.client.create("A")
    account.client.append("A", None, None, crlf(mail("Z")))
    (root / ".A/cur/A:2,").rename(root / ".A/cur/A:2,T")
    (root / ".B/cur/B:2,").rename(root / ".B/cur/B:2,T")
    (root / ".C/cur/C:2,").rename(root / ".A/cur/C:2,")
    assert account.load("maildir", root, "--sync") == {"there_already": 3}
    assert account.tree() == {"A": {"Z": set()}}
    assert account.differences() == 3


def test_sync_follows_mbox_files_whose_bytes_change(account, tmp_path):
    def message(subject, status):
        return mail(subject, f"X-Mozilla-Status: {status}\n")

    root = write(tmp_path / "Mail", {"Inbox": mbox(message("read", "0000"), message("moved", "0000"))})
    assert account.load("mbox", root) == {"added": 2}
    write(root, {"Inbox": mbox(message("read", "0001"), message("moved", "0008")), "A": mbox(message("moved", "0004"))})
    assert account.differences() == 2
    assert account.load("mbox", root) == {"updated": 1, "moved": 1}
    assert account.tree() == {"INBOX": {"read": {SEEN}}, "A": {"moved": {FLAGGED}}}
    assert account.differences() == 0
    write(root, {"Inbox": mbox(message("read", "0000"), message("moved", "0000")), "A": b""})
    assert account.load("mbox", root, "--sync") == {"updated": 1, "moved": 1}
    assert account.tree() == {"INBOX": {"read": set(), "moved": set()}}
    assert account.differences() == 0


def test_sync_follows_an_imap_server(account, other):
    port, name = other.port("imap"), "sync@example.net"
    with importing.sign_in(port, name) as client:
        for folder in ("A", "Old", "Rebuilt"):
            client.create(folder)
        for subject in ("flagged", "moved", "copied", "deleted"):
            client.append("INBOX", f"({SEEN})", None, crlf(mail(subject)))
        client.append("Old", None, None, crlf(mail("renamed")))
        client.append("Rebuilt", None, None, crlf(mail("renumbered")))
        assert account.load_imap(port, name) == {"added": 6}
        account.store("INBOX", 1, "Mine")
        client.rename("Old", "New")
        client.delete("Rebuilt")
        client.create("Rebuilt")
        client.append("Rebuilt", f"({SEEN})", None, crlf(mail("renumbered")))
        client.select("INBOX")
        client.store("1", "FLAGS", r"(\Flagged Work)")
        client.copy("2:3", "A")
        client.store("2,4", "+FLAGS", r"(\Deleted)")
        client.expunge()
    assert account.load_imap(port, name) == {"added": 1, "there_already": 1, "updated": 2, "moved": 2}
    assert account.load_imap(port, name, "--sync") == account.load_imap(port, name) == {"there_already": 6}
    assert account.tree() == {
        "INBOX": {"flagged": {FLAGGED, "Work", "Mine"}, "copied": {SEEN}, "deleted": {SEEN}},
        "A": {"moved": {SEEN}, "copied": {SEEN}},
        "New": {"renamed": set()},
        "Rebuilt": {"renumbered": {SEEN}},
    }
    words = ("export", "imap", account.address, "127.0.0.1", name, "--port", str(port), "--sync")
    refused = account.server.ctl(*words, text="x\n", check=False)
    assert "--sync is not an option" in refused.stderr
    words = ("import", "imap", "127.0.0.1", name, account.address, "--port", str(port), "--sync", "--compare")
    refused = account.server.ctl(*words, text="x\n", check=False)
    assert "cannot be used in an export or a comparison" in refused.stderr


# ---- NUL bytes ----


def test_an_imap_import_keeps_nul_bytes(target, account, other, tmp_path):
    texts = [
        b"Subject: plain\r\n\r\nNUL \0 and \x80\r\n",
        b"Subject: mixed\r\nMIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n"
        b"--b\r\nContent-Transfer-Encoding: base64\r\n\r\n" + base64.b64encode(bytes(30)) + b"\r\n"
        b"--b\r\nContent-Transfer-Encoding: 8bit\r\n\r\nNUL \0 and \x80\r\n--b--\r\n",
        "Subject: undecodable\r\nMIME-Version: 1.0\r\nContent-Transfer-Encoding: x-odd\r\n\r\n\u2014\r\n".encode(),
    ]
    with importing.sign_in(other.port("imap"), "nul@example.net") as client:
        for text in texts:
            assert client.append("INBOX", None, None, text)[0] == "OK"
    second = Account(target, tmp_path)
    assert account.load_imap(other.port("imap"), "nul@example.net") == {"added": 3}
    assert second.load_imap(target.port("imap"), account.address) == {"added": 3}
    second.ctl("export", "maildir", second.address, tmp_path / "out")
    assert sorted(crlf(file.read_bytes()) for file in (tmp_path / "out/cur").iterdir()) == sorted(texts)
    assert account.load_imap(other.port("imap"), "nul@example.net", "--compare") == {}
