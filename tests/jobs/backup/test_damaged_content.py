"""Health's advice for damaged content brings back each kind of it, or the command says what stays damaged."""

import pytest

from jobs.backup.reader import Backup
from support import control
from support.advice import follow, until_ended
from support.backups import ALICE, BOB, back_up, backing_up, with_users
from support.jmap import Jmap
from support.probes import mail, view
from support.sieve import put_script
from support.vault import expunge, listed

pytestmark = pytest.mark.embedded("it damages the files of the content store")

FILE_HEADER_BYTES = {b"holdblob": 40, b"holdblid": 56}
DAMAGED = f"damaged or missing for {ALICE}"
SCRIPT = 'require "fileinto"; fileinto "Archive";'


@pytest.fixture
def site(tmp_path):
    with with_users(tmp_path / "site", backing_up(tmp_path, content__store="file", content__inline_max=0)) as site:
        yield site


def content_of(path):
    stored = path.read_bytes()
    return Backup(path.parent).plain(None, stored[FILE_HEADER_BYTES[stored[:8]] :])


def flip_last_bit(path):
    stored = path.read_bytes()
    path.write_bytes(stored[:-1] + bytes([stored[-1] ^ 1]))


def damage(server, words, harm=flip_last_bit):
    """Damages the content that has each of these words, and lets `check` find it."""
    server.settle().stop()
    contents = {path: content_of(path) for path in (server.data / "content").rglob("*") if path.is_file()}
    for word in words:
        for path in (path for path, content in contents.items() if word in content):
            harm(path)
    assert f"content lost {len(words)}" in server.start().ctl("check", check=False).stdout


def uidls(server):
    return server.pop3().uidl()[1]


@pytest.mark.parametrize("harm", [flip_last_bit, lambda path: path.unlink()], ids=["damaged", "missing"])
def test_restore_account_brings_back_every_kind_of_content(site, harm):
    site.deliver(mail("in a folder"))
    site.deliver(mail("in the vault"))
    expunge(site.imap(), "2")
    control.succeed(site.data, "POST", f"/v1/users/{ALICE}/imports/uidls", {"uidls": ["2 imported-uidl"]})
    put_script(site, SCRIPT)
    user = Jmap(site, ALICE)
    user.call("Identity/set", create={"new": {"email": ALICE, "name": "Signature name"}})
    identities = user.call("Identity/get")["list"]
    back_up(site)
    damage(site, [b"in a folder", b"in the vault", b"imported-uidl", b"fileinto", b"Signature name"], harm)

    follow(site, DAMAGED, "restore-account", ADDRESS=ALICE)
    until_ended(site, "damaged or missing")
    site.ctl("check")
    assert Jmap(site, ALICE).call("Identity/get")["list"] == identities and len(uidls(site)) == 1
    site.deliver(mail("filtered"))
    assert view(site, ALICE).texts == ["in a folder"] and view(site, ALICE, "Archive").texts == ["filtered"]
    [deleted] = listed(site)
    site.ctl("vault", "restore", ALICE, deleted["id"])
    assert view(site, ALICE, "Restored-Messages").texts == ["in the vault"]


def test_what_the_run_lacks_fails_the_command_and_no_older_script_takes_its_place(site):
    put_script(site, 'redirect "former@example.net";')
    back_up(site)
    put_script(site, SCRIPT)
    site.ctl("gc")
    site.ctl("folder", "add", ALICE, "Drop")
    with site.imap() as client:
        client.append("Drop", None, None, mail("in the vault"))
        expunge(client, folder="Drop")
    damage(site, [b"fileinto", b"in the vault"])

    # Into another account, the command has nothing to do with that content.
    site.ctl("restore-account", ALICE, "--to", BOB)
    failed = follow(site, DAMAGED, "restore-account", check=False, ADDRESS=ALICE)
    [deleted] = listed(site)
    assert failed.returncode == 1 and '"sieve" stays damaged' in failed.stdout and deleted["id"] in failed.stdout

    site.ctl("vault", "purge", ALICE, deleted["id"])
    site.ctl("repair", ALICE, "--accept-loss")
    site.ctl("check")
    until_ended(site, "damaged or missing")
    assert "former" not in site.ctl("sieve", "list", ALICE).stdout


def test_the_advice_for_damage_that_a_client_has_met_brings_the_mail_back(site):
    site.deliver(mail("contract"))
    back_up(site)
    site.settle().stop()
    [path] = (path for path in (site.data / "content").rglob("*") if path.is_file())
    flip_last_bit(path)
    client = site.start().imap()
    client.select("INBOX")
    assert client.fetch("1", "BODY.PEEK[]")[0] == "NO"

    follow(site, "check names the accounts", "restore-account", ADDRESS=ALICE)
    until_ended(site, "damaged or missing")
    assert view(site, ALICE).texts == ["contract"]
