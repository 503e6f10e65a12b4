"""After a restore, no client takes a reused UID or UIDL for mail that it already knows."""

import concurrent.futures
import imaplib
import json
import shutil
import subprocess

import pytest

from support import control, importing
from support.patience import until
from support.server import HOLDFASTD, Server

ALICE = "alice@example.org"


def deliver(server, *subjects):
    for subject in subjects:
        server.deliver(f"Subject: {subject}\r\n\r\nabout {subject}\r\n")


def uidls(server):
    client = server.pop3()
    found = [line.split()[1] for line in client.uidl()[1]]
    client.quit()
    return found


def validities(server, user=ALICE):
    return {path: folder["uidvalidity"] for path, folder in server.folders(user).items()}


def assert_renewed(after, before):
    assert after.keys() == before.keys() and len(set(after.values())) == len(after)
    assert all(after[path] > before[path] for path in before), (after, before)


def restore(server, target, *options, check=True):
    return server.ctl("--config", server.config, "restore", server.folder / "backups", target, *options, check=check)


def serve(server, data):
    if server.is_running():
        server.stop()
    server.data = data
    return server.start()


def test_each_restore_has_a_new_uidvalidity_and_keeps_the_uidls(server, tmp_path):
    with server.imap() as client:
        for number in range(100):  # puts the account's counter well ahead of the clock
            client.create(f"folder{number}")
    deliver(server, "one", "two")
    server.ctl("backup", tmp_path / "backups")
    deliver(server, "lost")
    seen, before = uidls(server), validities(server)
    for name in ("first", "second"):
        restore(server, tmp_path / name)
    for name in ("first", "second"):
        after = validities(serve(server, tmp_path / name))
        assert_renewed(after, before)
        deliver(server, name)
        *old, new = uidls(server)
        assert old == seen[:2] and new not in seen
        seen, before = [*seen, new], after


def test_restores_at_the_same_time_differ(server, tmp_path):
    server.ctl("backup", tmp_path / "backups")
    targets = [tmp_path / f"copy{number}" for number in range(3)]
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda target: restore(server, target), targets))
    assert len({validities(serve(server, target))["INBOX"] for target in targets}) == 3


def test_an_option_keeps_the_uidvalidity(server, tmp_path):
    deliver(server, "one")
    before = validities(server), uidls(server)
    server.ctl("backup", tmp_path / "backups")
    restore(server, tmp_path / "moved", "--keep-uidvalidity")
    serve(server, tmp_path / "moved")
    assert (validities(server), uidls(server)) == before


def test_an_unfinished_restore_does_not_serve(server, tmp_path):
    before = validities(server)
    server.ctl("backup", tmp_path / "backups")
    server.stop()
    # The restore fails after it has copied every file, when it reads the settings.
    target = tmp_path / "restored"
    failed = server.ctl("--config", tmp_path / "missing", "restore", tmp_path / "backups", target, check=False)
    assert failed.returncode != 0 and (target / "FORMAT").read_text().strip().isdigit()
    command = [HOLDFASTD, "--config", server.config, "--data", target]
    refused = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)
    assert refused.returncode == 78 and f"uidvalidity renew --offline {target}" in refused.stderr
    server.ctl("--config", server.config, "uidvalidity", "renew", "--offline", target)
    assert_renewed(validities(serve(server, target)), before)


@pytest.mark.embedded("it uses the store's files")
def test_a_snapshot_is_renewed_before_it_serves(server, tmp_path):
    deliver(server, "one")
    server.stop()
    shutil.copytree(server.data, tmp_path / "snapshot", ignore=shutil.ignore_patterns("control"))
    deliver(server.start(), "lost")
    seen, before = uidls(server), validities(server)
    server.ctl("--config", server.config, "uidvalidity", "renew", "--offline", tmp_path / "snapshot")
    assert_renewed(validities(serve(server, tmp_path / "snapshot")), before)
    deliver(server, "new")
    old, new = uidls(server)
    assert old == seen[0] and new not in seen


@pytest.mark.embedded("it uses the store's files")
def test_an_offline_renewal_creates_no_store(bare_server):
    """As on a Cassandra node whose settings were not named."""
    bare_server.write_configuration()
    bare_server.data.mkdir()
    (bare_server.data / "FORMAT").write_text("5\n")
    command = ("--config", bare_server.config, "uidvalidity", "renew", "--offline", bare_server.data)
    assert "--config" in bare_server.ctl(*command, check=False).stderr
    assert {path.name for path in bare_server.data.iterdir()} == {"FORMAT", "LOCK"}


def test_uidls_survive_several_renewals_and_a_move(server):
    for subject in ("one", "two", "three"):
        deliver(server, subject)
        known, before, bobs = uidls(server), validities(server), validities(server, "bob@example.org")
        assert server.ctl_json("uidvalidity", "renew", ALICE)["outcome"] == "renewed"
        assert_renewed(validities(server), before)
        assert uidls(server) == known and validities(server, "bob@example.org") == bobs
    for source, target in (("INBOX", "Archive"), ("Archive", "INBOX")):
        with server.imap() as client:
            client.select(source)
            assert client.uid("MOVE", "1:*", target)[0] == "OK"
        server.ctl("uidvalidity", "renew")
    assert uidls(server) == known and len(set(known)) == 3


@pytest.mark.parametrize("command", [("NOOP",), ("STORE", "1", "+FLAGS", r"(\Seen)"), ("FETCH", "1", "(BODY[])")])
def test_a_session_with_the_mailbox_selected_is_closed(server, command):
    deliver(server, "one")
    client = server.imap()
    client.select("INBOX")
    assert len(server.ctl_json("uidvalidity", "renew")["accounts"]) == 2
    with pytest.raises(imaplib.IMAP4.abort, match="UIDVALIDITY"):
        for _ in range(3):
            client.xatom(*command)
    with server.imap() as client:
        client.select("INBOX")
        assert int(client.response("UIDVALIDITY")[1][0]) == validities(server)["INBOX"]


def test_an_idle_session_is_closed(server):
    client = server.imap()
    client.select("INBOX")
    client.sock.settimeout(30)
    client.send(b"a IDLE\r\n")
    assert client.readline().startswith(b"+")
    server.ctl("uidvalidity", "renew")
    assert client.readline().startswith(b"* BYE The UIDVALIDITY")


@pytest.mark.settings({"search.batch": 1})
def test_the_search_index_follows(server):
    deliver(server, "pears", "plums")
    until(lambda: server.ctl_json("index", "status", ALICE)["indexed"] == 2)
    server.ctl("uidvalidity", "renew")
    deliver(server, "more pears")
    for _ in range(2):
        with server.imap() as client:
            client.select("INBOX")
            assert client.search(None, "TEXT", "pears")[1] == [b"1 3"]
        until(lambda: server.ctl_json("index", "status", ALICE)["indexed"] == 3)


def test_imports_and_exports_are_not_repeated(server, tmp_path):
    (tmp_path / "other").mkdir()
    with Server(tmp_path / "other") as other:
        other.start()
        other.add_domain("example.net")
        other.add_user("her@example.net")

        def run(names, *options, goes_out):
            report = importing.run(server, ALICE, other.port("imap"), "--clear", *options, goes_out=goes_out)
            return importing.counts(report, *names.split())

        other.deliver("Subject: theirs\r\n\r\n", to="her@example.net")
        deliver(server, "ours")
        assert run("added", goes_out=False) == (1,) and run("added", goes_out=True) == (1,)
        manifest = tmp_path / "manifest"
        manifest.write_text(server.ctl("import", "manifest", ALICE).stdout)
        server.ctl("uidvalidity", "renew")
        assert run("added", goes_out=False) == (0,) and run("added", goes_out=True) == (0,)
        assert run("messages differences", "--compare", goes_out=True) == (2, 0)
        verdict = json.loads(server.ctl("import", "verify", manifest, ALICE, as_json=True).stdout)
        assert verdict == {"messages": 2, "differences": 0}


def test_the_api_renews_a_page_of_accounts_at_a_time(server):
    def post(query):
        command = ["curl", "-sS", "-X", "POST", "--unix-socket", server.data / "control"]
        done = subprocess.run(
            [*command, f"http://localhost/v1/uidvalidity/renew?{query}"], capture_output=True, check=True
        )
        return json.loads(done.stdout)

    pages = [post("limit=1")]
    while pages[-1]["next"]:
        pages.append(post(f"limit=1&after={pages[-1]['next']}"))
    *listed, last = [[account["address"] for account in page["accounts"]] for page in pages]
    assert (sorted(listed), last) == ([[ALICE], ["bob@example.org"]], [])  # Cassandra orders them by token
    assert post("after=nonsense")["status"] == 422


def test_fewer_uids_are_skipped_near_the_limit_of_signed_clients(server):
    kept = {"mailbox": "Archive", "uidvalidity": 7, "uidnext": 2**31 - 1601}
    for is_complete in (False, True):
        control.succeed(server.data, "POST", f"/v1/users/{ALICE}/imports/uids", kept | {"complete": is_complete})
    server.ctl("uidvalidity", "renew", ALICE)
    assert server.folders(ALICE)["Archive"]["uidnext"] == 2**31 - 1501
