"""Renaming, restoring, expiry, quotas, ACLs, identities, test mail, the audit log and CORS."""

import http.client
import imaplib
import json
import smtplib
import threading
import time

import pytest

from support import control
from support.patience import until
from support.server import Server
from support.vault import expunge, fetch_all, listed


def mail(subject):
    return f"Subject: {subject}\r\n\r\ntext\r\n".encode()


def call(server, method, path, body=None):
    return json.loads(control.succeed(server.data, method, f"/v1/{path}", body) or "null")


def over_http(server, method, path, body=None, **headers):
    connection = http.client.HTTPConnection("127.0.0.1", server.port("admin"), timeout=60)
    connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json", **headers})
    with connection.getresponse() as response:
        response.read()
    connection.close()
    return response


def counts(server, address):
    return {path: folder["messages"] for path, folder in server.folders(address).items() if folder["messages"]}


@pytest.mark.settings({"accounts.former_address_logs_in": "no", "auth.failure_delay": "0"})
def test_a_former_address_logs_in_only_if_the_setting_allows_it(server):
    server.ctl("user", "rename", "alice@example.org", "renamed@example.org")
    with pytest.raises(imaplib.IMAP4.error):
        server.imap("alice@example.org")


def test_a_renamed_user_keeps_mail_rights_and_the_old_address(office, hire):
    old, colleague, new = hire(), hire(), "renamed@example.org"
    office.deliver(mail("one"), to=old)
    call(office, "PUT", "aliases/crew@example.org", {"targets": [old, colleague]})
    call(office, "PUT", f"aliases/{new}", {"targets": [old]})
    call(office, "PUT", f"users/{old}/forward", {"targets": [colleague], "keep_copy": True})
    call(office, "PUT", "domains/example.org/patterns", {"pattern": "ticket-.*", "target": old})
    office.ctl("acl", "set", colleague, "Archive", old, "lr")
    before = office.folders(old)["INBOX"]
    session = office.imap(old)
    office.ctl("user", "rename", old, new)
    with pytest.raises(imaplib.IMAP4.abort):
        session.select("INBOX")
    with office.imap(old) as client:
        assert client.select("INBOX", readonly=True) == ("OK", [b"1"])
    assert office.folders(new)["INBOX"] == before
    assert call(office, "GET", "aliases/crew@example.org")["targets"] == [colleague, new]
    assert call(office, "GET", f"users/{colleague}/acl?mailbox=Archive")["entries"][1]["identifier"] == new
    office.deliver(mail("two"), to=old)
    office.ctl("alias", "remove", old)
    for address in (new, "ticket-1@example.org"):
        office.deliver(mail(address), to=address)
    assert (counts(office, new), counts(office, colleague)) == ({"INBOX": 4}, {"INBOX": 3})
    with office.imap(new) as client:
        assert client.select(f'"Other Users/{colleague}/Archive"', readonly=True)[0] == "OK"
    office.ctl("user", "remove", new)


def test_no_mail_is_refused_while_a_user_is_renamed(office, hire):
    first = name = hire()
    done, sent = threading.Event(), []

    def send():
        with office.lmtp() as client:
            while not done.is_set():
                try:
                    sent.append(client.sendmail("a@example.com", first, mail(len(sent))))
                except smtplib.SMTPException as error:
                    sent.append(error)

    sender = threading.Thread(target=send)
    sender.start()
    for new in ("hop@example.net", first, "hop@example.org", first, "last@example.net"):
        before = len(sent)
        until(lambda before=before: len(sent) > before)
        call(office, "POST", f"users/{name}/rename", {"to": new})
        name = new
    done.set()
    sender.join()
    assert sent == [{}] * counts(office, name)["INBOX"]
    until(lambda: call(office, "GET", "quota-use?domain=example.net")["users"][0]["used"]["count"] == len(sent))


def test_a_rename_does_not_take_the_address_of_another(office, hire):
    user, other = hire(), hire()
    call(office, "PUT", "aliases/taken@example.org", {"targets": [other]})
    for to, status in ((other, 409), ("taken@example.org", 409), ("a@example.com", 404), (user, 422), ("a b", 422)):
        assert control.request(office.data, "POST", f"/v1/users/{user}/rename", {"to": to})[0] == status, to
    office.ctl("user", "remove", user)


def test_emptied_folders_are_restored_to_where_they_were(office, hire):
    user = hire()
    with office.imap(user) as client:
        for folder in ("INBOX", "INBOX", "Archive"):
            client.append(folder, r"(\Seen)", None, mail(folder))
        assert office.ctl_json("folder", "empty", user, "INBOX") == {"deleted": 2}
        expunge(client, folder="Archive")
    assert office.ctl_json("vault", "restore", user, "--all", "--from", "Archive")["counts"]["restored"] == 1
    assert office.ctl_json("vault", "restore", user, "--all")["counts"] == {"total": 2, "restored": 2, "failed": 0}
    assert counts(office, user) == {"INBOX": 2, "Archive": 1}
    assert listed(office, account=user) == []


def shift_clock(server, ahead):
    server.settings["tests.clock_ahead"] = ahead
    assert "reloaded" in server.reload()


def test_old_mail_expires_and_stays_in_the_vault_for_its_retention(tmp_path):
    settings = {"domains": "example.org", "content.vault_retention": "30 d", "content.reclaim_interval": "100 ms"}
    settings["content.purge_after"] = "0 s"  # with a database, it counts from the purge
    settings["tasks.max_clock_jump"] = "90 d"
    with Server(tmp_path, settings) as server:
        server.start().add_user("alice@example.org")
        with server.imap() as client:
            for folder in ("Trash", "INBOX", "Junk"):
                client.append(folder, None, None, mail("old"))
        shift_clock(server, "10 d")
        with server.imap() as client:
            client.append("Trash", None, '"01-Jan-2001 00:00:00 +0000"', mail("new in the folder"))
        assert server.ctl_json("folder", "expire-all", r"\Trash", "1w")["counts"]["messages"] == 1
        assert server.ctl_json("folder", "expire", "alice@example.org", "Junk", "11")["counts"]["messages"] == 0
        assert counts(server, "alice@example.org") == {"INBOX": 1, "Junk": 1, "Trash": 1}
        # A purged message shows when garbage collection has run.
        shift_clock(server, "39 d")
        server.ctl("folder", "empty", "alice@example.org", "Junk")
        server.ctl("vault", "purge", "alice@example.org", listed(server)[0]["id"])
        until(lambda: server.metric("reclaimed_blobs_total") == 1)
        [kept] = listed(server)
        path = f"/v1/users/alice@example.org/vault/{kept['id']}"
        assert control.succeed(server.data, "GET", path).encode() == mail("old")
        shift_clock(server, "41 d")
        assert listed(server) == []
        until(lambda: server.metric("reclaimed_blobs_total") == 2)


def test_one_account_is_restored_from_a_backup(server, tmp_path):
    with server.imap() as client:
        client.create("Work/2026")
        for folder, subject in (("INBOX", "kept"), ("INBOX", "gone"), ("Work/2026", "filed")):
            client.append(folder, r"(\Flagged $Work)", time.time() // 10 * 10, mail(subject))
        server.deliver(mail("of bob"), to="bob@example.org")
        server.ctl("backup", tmp_path / "backup")
        expunge(client, "2")
        client.uid("MOVE", "1", "Archive")
        client.delete("Work/2026")
        command = ("restore-account", tmp_path / "backup", "--scratch", tmp_path, "--config", server.config)
        assert server.ctl_json(*command, "alice@example.org") == {"restored": 2, "present": 1, "failed": 0}
        assert list(fetch_all(client).values()) == [mail("gone")]
        assert list(fetch_all(client, "Work/2026").values()) == [mail("filed")]
        assert set(imaplib.ParseFlags(client.fetch("1", "FLAGS")[1][0])) >= {rb"\Flagged", b"$Work"}
    assert server.ctl_json(*command, "alice@example.org")["restored"] == 0
    server.ctl("user", "remove", "bob@example.org")
    assert server.ctl_json(*command, "bob@example.org", "--into", "Old")["restored"] == 1
    server.ctl("user", "enable", "bob@example.org")
    with server.imap("bob@example.org") as client:
        assert client.select("Old/INBOX")[1] == [b"1"]
    assert "in the backup" in server.ctl(*command, "carol@example.org", check=False).stderr
    assert list(tmp_path.glob("holdfast-restore-*")) == []


def test_the_default_quota_applies_and_users_are_ranked_by_it(office, hire):
    office.add_domain("ranked.example")
    small, large, idle = (hire("ranked.example") for _ in range(3))
    office.ctl("quota", "default", "1G", "2")
    try:
        office.ctl("user", "quota", large, "0", "10")
        for address in (small, small, large, large, large):
            office.deliver(mail("one"), to=address)
        with pytest.raises(smtplib.SMTPException, match="[45].2.2"):
            office.deliver(mail("one too many"), to=small)

        def ranking():
            return [
                (one["address"], one["percent"]) for one in office.ctl_json("quota", "top", "ranked.example")["users"]
            ]

        until(lambda: ranking() == [(small, 100), (large, 30), (idle, 0)])
    finally:
        office.ctl("quota", "default", "0", "0")
    office.deliver(mail("room again"), to=small)


def test_a_domain_administrator_grants_no_more_than_the_cap(office):
    office.add_domain("capped.example")
    office.ctl("quota", "cap", "capped.example", "1M", "0")
    token = office.ctl_json("token", "create", "desk", "admin", "1", "capped.example")["token"]

    def status(method, path, body=None):
        return over_http(office, method, f"/v1/{path}", body, Authorization=f"Bearer {token}").status

    user = "ann@capped.example"
    assert status("POST", "users", {"address": user, "password": "a long password"}) == 201
    assert call(office, "GET", f"users/{user}")["limit"]["bytes"] == 1 << 20
    for asked, expected, limit in ((1000, 204, 1000), ((1 << 20) + 1, 403, 1000), (0, 204, 1 << 20)):
        assert status("PUT", f"users/{user}/quota", {"bytes": asked, "count": 0}) == expected
        assert call(office, "GET", f"users/{user}")["limit"]["bytes"] == limit
    assert status("PUT", "domains/capped.example/quota-cap", {"bytes": 0, "count": 0}) == 403
    assert status("POST", f"users/{user}/rename", {"to": "ann@example.org"}) == 403
    own = call(office, "POST", f"users/{user}/expire", {"mailbox": "Trash", "older_than_s": 1})["id"]
    other = call(office, "POST", "tasks", {"kind": "directory"})["id"]
    assert (status("GET", f"tasks/{own}"), status("GET", f"tasks/{other}")) == (200, 403)
    office.ctl("user", "quota", user, "1G", "0")


def test_sharing_stays_within_the_domain(office, hire):
    owner, near, moving, far = hire(), hire(), hire(), hire("example.net")

    def may_read(user, folder):
        with office.imap(user) as client:
            return client.select(f'"Other Users/{owner}/{folder}"', readonly=True)[0] == "OK"

    assert "Unknown user" in office.ctl("acl", "set", owner, "Archive", far, "lr", check=False).stderr
    office.ctl("acl", "set", owner, "Sent", "anyone", "lr")
    office.ctl("acl", "set", owner, "Archive", moving, "rl")
    assert office.ctl_json("acl", "list", owner, "Archive")["entries"][1] == {"identifier": moving, "rights": "lr"}
    assert (may_read(near, "Sent"), may_read(far, "Sent"), may_read(moving, "Archive")) == (True, False, True)
    office.ctl("user", "rename", moving, "moved@example.net")
    assert not may_read("moved@example.net", "Archive")
    office.ctl("acl", "remove", owner, "Archive", "moved@example.net")
    office.ctl("acl", "remove", owner, "Sent", "anyone")
    assert not may_read(near, "Sent")


def test_identities(office, hire):
    user = hire()
    assert office.ctl("identity", "add", user, "boss@example.org", check=False).returncode == 1
    made = office.ctl_json("identity", "add", user, user, "Zoë", "-- \nbye")["id"]
    office.ctl("identity", "set", user, made, "Zoë Smith")
    found = {one["id"]: one for one in office.ctl_json("identity", "list", user)["identities"]}
    assert (len(found), found[made]["name"], found[made]["text_signature"]) == (2, "Zoë Smith", "-- \nbye")
    office.ctl("identity", "remove", user, made)
    assert [one["default"] for one in call(office, "GET", f"users/{user}/identities")["identities"]] == [True]


def test_a_test_mail_is_delivered_or_queued(office, hire):
    user = hire()
    office.ctl("test-mail", user, user)
    until(lambda: counts(office, user) == {"INBOX": 1})
    queued = office.ctl_json("test-mail", user, "carol@example.com")["id"]
    assert "carol@example.com" in json.dumps(call(office, "GET", f"queue/mails/{queued}"))
    for wrong in ("nobody@example.org", f"{user}>\r\nBcc: <x@example.com"):
        assert control.request(office.data, "POST", f"/v1/users/{user}/test-mail", {"to": wrong})[0] == 422


def test_reading_mail_or_hashes_is_logged(office, hire):
    user = hire()
    office.deliver(mail("secret"), to=user)
    before = len(office.log_text())
    paths = [f"/v1/users/{user}/messages/1/content", f"/v1/users/{user}/vault", "/v1/user-records"]
    for path in (f"/v1/users/{user}", paths[0] + "?mailbox=INBOX", *paths[1:]):
        control.succeed(office.data, "GET", path)
    reads = [line for line in office.log_text()[before:].splitlines() if "admin-read" in line]
    assert [path in line for path, line in zip(paths, reads, strict=True)] == [True] * 3


@pytest.mark.parametrize(
    ("origin", "is_allowed"), [("https://panel.example.org", True), ("https://example.com", False)]
)
def test_cors(office, origin, is_allowed):
    preflight = over_http(office, "OPTIONS", "/v1/users", Origin=origin)
    reply = over_http(office, "GET", "/v1/users", Origin=origin)
    assert (preflight.status, reply.status) == (204 if is_allowed else 401, 401)
    assert {one.headers["Access-Control-Allow-Origin"] for one in (preflight, reply)} == {
        origin if is_allowed else None
    }
