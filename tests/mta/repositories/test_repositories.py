"""Mail repositories through holdfastctl and REST."""

import json
import subprocess

from support import control
from support.patience import until
from support.scanned import SENDER, Scanned, held, holding_server
from support.server import HOLDFASTCTL


def hold(server, recipients, content=None, repository="quarantine", **arguments):
    """The id of the stored mail."""
    assert server.send(recipients, content or held(repository), **arguments).startswith("250")
    return server.stored(recipients if isinstance(recipients, str) else recipients[0], repository)[0]["id"]


def download(server, repository, name):
    command = [HOLDFASTCTL, "--data", server.data, "repository", "download", repository, name]
    return subprocess.run(command, capture_output=True, check=True, timeout=60).stdout


def test_list_show_and_download(holding):
    user = holding.user()
    content = held("review", subject="=?utf-8?q?Gr=C3=BC=C3=9Fe=1B[2J?=", body="8 bits: ü\r\n")
    name = hold(holding, user, content, "review")
    assert {"name": "review", "mails": 1} in holding.ctl_json("repository", "list")["repositories"]
    shown = holding.ctl_json("repository", "show", "review", name)
    assert (shown["sender"], shown["recipients"], shown["subject"]) == (SENDER, [user], "Grüße\x1b[2J")
    assert (shown["client_address"], shown["helo"], shown["protocol"]) == ("127.0.0.1", "client.example.net", "smtp")
    for arguments in ("list", "review", "--contains", "GRÜ"), ("show", "review", name):
        text = holding.ctl("repository", *arguments).stdout
        assert name in text and user in text and "\x1b" not in text
    assert "is empty" in holding.ctl("repository", "delete", "review", "--contains", " ", check=False).stderr
    saved = download(holding, "review", name)
    assert saved.endswith(content) and b"Received: from client" in saved and len(saved) == shown["bytes"]
    assert "has no mail" in holding.ctl("repository", "show", "quarantine", name, check=False).stderr
    assert holding.counts(user) == (0, 0)


def test_pages_filters_and_bulk_actions(holding):
    user = holding.user()
    names = [hold(holding, user, sender=sender) for sender in ("a@one.example", "b@one.example", "", "c@none.example")]
    path, seen, after = f"/v1/repositories/quarantine/mails?recipient={user}&limit=3", [], ""
    for _ in range(2):
        page = json.loads(control.succeed(holding.data, "GET", path + after))
        seen, after = seen + [one["id"] for one in page["mails"]], f"&after={page['next']}"
    assert seen == names[::-1]
    assert control.request(holding.data, "GET", path + "&after=nonsense")[0] == 422
    for wrong in (), ("--sender", ""), (names[0], "--all"):
        assert holding.ctl("repository", "delete", "quarantine", *wrong, check=False).returncode == 64
    assert holding.ctl_json("repository", "delete", "quarantine", "--sender", "one.example") == {"mails": 2}
    assert holding.ctl_json("repository", "release", "quarantine", "--sender", "<>") == {"mails": 1}
    assert [one["id"] for one in holding.stored(user)] == names[3:] and holding.counts(user) == (1, 0)


def test_release_reaches_local_and_remote_recipients(holding):
    user = holding.user()
    name = hold(holding, [user, "far@example.net"], f"From: {user}\r\nX-Hold: quarantine\r\n\r\n".encode(), login=user)
    assert holding.ctl("repository", "release", "quarantine", name).stdout == "Released 1 mail.\n"
    until(lambda: holding.remote.recipients() == ["far@example.net"])
    assert len(holding.only(user).get_all("Received")) == 1 and holding.stored(user) == []


def test_a_partial_release_keeps_the_mail_for_the_others(holding):
    user, full = holding.user(), holding.user()
    name = hold(holding, [user, full])
    holding.ctl("user", "quota", full, "10", "0")
    done = holding.ctl("repository", "release", "quarantine", name, check=False)
    assert done.returncode == 1 and f"for 1 of 2 recipients; {full}" in done.stderr
    assert holding.stored(full)[0]["recipients"] == [full]
    holding.ctl("user", "quota", full, "0", "0")
    holding.ctl("repository", "release", "quarantine", name)
    assert (holding.counts(user), holding.counts(full), holding.stored(full)) == ((1, 0), (1, 0), [])


def test_errors_show_in_health_until_they_are_reprocessed(holding):
    user, rules = holding.user(), holding.folder / "rules.yaml"
    original, name = rules.read_text(), hold(holding, user, repository="errors")
    assert "1 accepted mail could not be processed" in holding.findings()
    assert holding.ctl_json("repository", "reprocess", "errors", "--all") == {"mails": 1}
    [again] = holding.stored(user, "errors")
    assert again["id"] != name
    rules.write_text("- {name: no, stage: data, then: [reject: Barred]}")
    holding.reload()
    assert "Barred" in holding.ctl("repository", "reprocess", "errors", again["id"], check=False).stderr
    rules.write_text("")
    holding.reload()
    holding.ctl("repository", "reprocess", "errors", again["id"])
    rules.write_text(original)
    holding.reload()
    assert holding.counts(user) == (1, 0) and "processed" not in holding.findings()


def test_the_expire_command_deletes_by_age(holding):
    user = holding.user()
    hold(holding, user, repository="old")
    assert holding.ctl_json("repository", "expire", "old", "--older-than", "1h") == {"mails": 0}
    until(lambda: holding.ctl_json("repository", "expire", "old", "--older-than", "1s") == {"mails": 1})
    assert "old" not in holding.ctl("repository", "list").stdout.split()


def test_mail_is_encrypted_and_survives_a_kill_and_a_restore(tmp_path):
    keys = tmp_path / "keys"
    keys.write_text("one " + "ab" * 32 + "\n")
    keys.chmod(0o600)
    content = held(body="a-secret-sentence\r\n" * 10000)
    # Compression alone could hide the sentence.
    settings = {"content.key_file": keys, "content.store": "file", "content.compression": "none"}
    with holding_server(tmp_path, settings) as server:
        user = server.begin().user()
        name = hold(server, user, content)
        server.kill()
        assert not any(b"a-secret-sentence" in path.read_bytes() for path in server.data.rglob("*") if path.is_file())
        server.start().ctl("backup", tmp_path / "backups")
    (tmp_path / "second").mkdir()
    with Scanned(tmp_path / "second", server.settings) as restored:
        restored.write_configuration()
        restored.ctl("restore", tmp_path / "backups", restored.data, "--config", restored.config)
        restored.start().ctl("repository", "release", "quarantine", name)
        assert restored.raw(user).endswith(content)


def test_repeating_an_unfinished_release_gives_one_copy(tmp_path):
    """Without a queue, a group with a full member leaves what a crash would: a copy, and the mail still stored."""
    with holding_server(tmp_path, {"outbound.enabled": "no"}) as server:
        user, full = server.begin().user(), server.user()
        server.ctl("alias", "set", "group@example.org", user)
        name = hold(server, "group@example.org")
        server.ctl("alias", "add-member", "group@example.org", full)
        server.ctl("user", "quota", full, "10", "0")
        assert server.ctl("repository", "release", "quarantine", name, check=False).returncode == 1
        assert server.counts(user) == (1, 0)
        server.kill()
        server.start().ctl("user", "quota", full, "0", "0")
        server.ctl("repository", "release", "quarantine", name)
        assert (server.counts(user), server.counts(full), server.stored("group@example.org")) == ((1, 0), (1, 0), [])
