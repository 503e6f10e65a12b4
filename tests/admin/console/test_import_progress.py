"""The progress of a domain's import on the page Tasks, in Chromium."""

from support import control, hosted
from support.page import TOKEN, sign_in
from support.patience import until
from support.server import PASSWORD, Server

USERS = ["ann@example.org", "bob@example.org"]


def throttle(session, command):
    if session.user == USERS[0] and "BODY" in command:
        raise hosted.Reply("BAD Request is throttled. Suggested Backoff Time: 299000 milliseconds")


def test_an_import_shows_its_progress_and_the_time_left(page, tmp_path):
    (tmp_path / "token").write_text(TOKEN)
    folders = {user: {"INBOX": hosted.Folder(hosted.letters("Letter", 3))} for user in USERS}
    with hosted.Exchange(folders) as source, Server(tmp_path, {"domains": "example.org"}) as server:
        server.settings |= {"admin.listen": f"127.0.0.1:{server.port('admin')}", "admin.token_file": tmp_path / "token"}
        server.start()
        for user in USERS:
            server.add_user(user)
        source.before = throttle
        body = {
            "host": "127.0.0.1",
            "port": source.port,
            "security": "clear",
            "master": hosted.MASTER,
            "password": PASSWORD,
        }
        control.succeed(server.data, "POST", "/v1/domains/example.org/imports", body)
        until(lambda: any(task["counts"].get("users_done") for task in server.ctl_json("task", "list")["tasks"]))

        sign_in(page.browser, server)
        page.open("tasks")
        page.shows("About 4 min left")
        assert "users waiting: 1" in page.text()
        bar = page.browser.find_element("css selector", "main progress[max]")
        assert (bar.get_attribute("value"), bar.get_attribute("max")) == ("3", "6")
