"""Moves from a real Apache James."""

import http.server
import imaplib
import json
import threading

import pytest

from support import control, old_servers
from support.james_server import James
from support.moving import fill, subjects
from support.patience import until
from support.remembered import account, ask, mail, ok
from support.server import PASSWORD, Server

pytestmark = pytest.mark.full


@pytest.fixture(scope="module")
def james():
    with old_servers.running(James) as old:
        yield old


def test_a_user_moves_with_uids_metadata_and_password(james, tmp_path):
    user = "carol@example.org"
    james.add_user(user)
    there = james.imap(user)
    fill(there, "INBOX", 5)
    fill(there, james.box("Work/2024"), 5)
    ok(there.xatom("SETMETADATA", "INBOX", '(/private/comment "kept")'))
    with Server(tmp_path, james.settings()) as new:
        new.start().add_domain("example.org")
        new.ctl("move", "mark", "example.org")
        proxied = new.imap(user, PASSWORD)
        new.smtp().sendmail("sender@example.net", [user], mail("relayed"))
        until(lambda: "relayed" in subjects(proxied))
        before = account(there)
        new.ctl("move", user)
        here = new.imap(user, PASSWORD)
        assert account(here, before) == before
        assert b"kept" in ask(here, "GETMETADATA INBOX /private/comment", "METADATA")[0]


def test_scripts_are_a_difference_that_can_be_accepted(james, tmp_path):
    user = "dave@example.org"
    james.add_user(user)
    settings = james.settings() | {"move.managesieve": f"sieve://127.0.0.1:{james.port('managesieve')}"}
    with Server(tmp_path, settings) as new:
        new.start().add_domain("example.org")
        new.add_user(user)
        new.ctl("move", "mark", user)
        new.imap(user).logout()
        assert new.ctl("move", user, check=False).returncode == 1
        assert "no scripts are copied" in new.ctl("move", "show", user).stdout
        new.ctl("move", user, "--accept")


def test_one_command_copies_the_site_and_names_what_it_left(james, tmp_path):
    ann, ben = "ann@site.example", "ben@site.example"
    away = {"enabled": True, "fromDate": "2020-01-01T10:00:00Z", "subject": "Away", "textBody": "Zurück im Mai"}
    for request in [
        ("PUT", "/domains/site.example"),
        ("PUT", "/domains/other.example"),
        ("PUT", f"/users/{ann}", {"password": PASSWORD}),
        ("PUT", f"/users/{ben}", {"password": PASSWORD}),
        ("PUT", "/domains/site.example/aliases/other.example"),
        ("PUT", f"/address/aliases/{ann}/sources/a.berg@site.example"),
        ("PUT", f"/address/groups/team@site.example/{ann}"),
        ("PUT", f"/address/groups/team@site.example/{ben}"),
        ("PUT", f"/address/forwards/{ben}/targets/{ben}"),
        ("PUT", f"/address/forwards/{ben}/targets/ben@far.example"),
        ("POST", f"/mappings/address/info@site.example/targets/{ann}"),
        ("POST", f"/mappings/address/*@site.example/targets/{ann}"),
        ("POST", f"/mappings/regex/any@site.example/targets/(.*)@site.example:{ann}"),
        ("PUT", f"/quota/users/{ann}", {"count": -1, "size": 5000000}),
        ("PUT", "/quota/domains/site.example", {"count": 100, "size": None}),
        ("POST", f"/vacation/{ann}", away),
        ("PUT", f"/users/{ann}/authorizedUsers/{ben}"),
    ]:
        james.admin(*request)
    with Server(tmp_path, james.settings()) as new:
        new.start()
        for _ in range(2):
            done = new.ctl("user", "import-james", james.url, check=False, as_json=True)
            [left] = json.loads(done.stdout)["left"]
            assert done.returncode == 1 and "any@site.example" in left["what"] and "Regex" in left["reason"]
        assert "Sieve scripts" in new.ctl("user", "import-james", james.url + "/", check=False).stdout
        paths = ["/address/groups/team@site.example", f"/address/forwards/{ben}", f"/users/{ann}/authorizedUsers"]
        for path in [*paths, "/quota/domains/site.example", "/domains/site.example/aliases"]:
            ours, theirs = control.get(new.data, path), json.loads(james.admin("GET", path))
            if isinstance(ours, dict):
                assert ours["domain"] == theirs["domain"]
            else:
                assert sorted(ours, key=str) == sorted(theirs, key=str)
        assert control.get(new.data, f"/quota/users/{ann}")["user"] == {"count": -1, "size": 5000000}
        with pytest.raises(imaplib.IMAP4.error):
            new.imap(ann)
        new.ctl("move", "mark", "site.example")
        assert "no password" in new.ctl("move", ann, check=False).stdout + new.ctl("move", "show", ann).stdout
        new.imap(ann).logout()
        new.ctl("move", ann)
        assert control.get(new.data, f"/vacation/{ann}").items() >= away.items()
        addresses = ["a.berg@site.example", "ann@other.example", "info@site.example", "team@site.example"]
        assert new.ctl_json("alias", "show", "*@site.example")["targets"] == [ann]
        for address in addresses:
            new.smtp().sendmail("", [address], mail(address))
        until(lambda: subjects(new.imap(ann)) == addresses)
        wrong = new.ctl("user", "import-james", f"http://127.0.0.1:{new.port('jmap')}", check=False)
        assert wrong.returncode and "status 404" in wrong.stderr


def test_a_webadmin_that_wants_a_token(tmp_path):
    """Our own WebAdmin routes stand in for a James with JWT."""
    (tmp_path / "source").mkdir()
    with Server(tmp_path / "source") as source, Server(tmp_path) as new:
        source.settings["admin.listen"] = f"127.0.0.1:{source.port('admin')}"
        source.start().add_domain("example.org")
        source.add_user("ann@example.org")
        (tmp_path / "token").write_text(source.ctl_json("token", "create", "copy", "admin")["token"] + "\r\n")
        command = ["user", "import-james", f"http://{source.settings['admin.listen']}"]
        assert "--token-file" in new.start().ctl(*command, check=False).stderr
        assert new.ctl_json(*command, "--token-file", tmp_path / "token")["users"] == 1


def test_a_webadmin_that_wants_a_password(server, tmp_path):
    """James 3.9 expects the password in the field Password, and the stand-in has no domains or users."""

    class WebAdmin(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = {"/domains": b"[]", "/users": b"[]", "/mappings": b"{}"}.get(self.path)
            self.send_response(401 if self.headers["Password"] != "the secret" else 200 if body else 404)
            self.end_headers()
            self.wfile.write(body or b"")

    (tmp_path / "password").write_text("the secret\r\n")
    with http.server.HTTPServer(("127.0.0.1", 0), WebAdmin) as james:
        threading.Thread(target=james.serve_forever).start()
        try:
            command = ["user", "import-james", f"http://127.0.0.1:{james.server_port}"]
            assert "--password-file" in server.ctl(*command, check=False).stderr
            assert server.ctl_json(*command, "--password-file", tmp_path / "password")["left"] == []
        finally:
            james.shutdown()
