"""Importing CSV, a group's policy and unlocking, in Chromium."""

from support.console import MARKUP
from support.logins import log_in
from support.page import TOKEN, sign_in
from support.patience import until
from support.ruled import Ruled
from support.sending import message, send_with, sending_to
from support.server import PASSWORD
from support.smtp_peer import Remote


def test_a_file_is_previewed_and_imported(console, site, domain, tmp_path):
    text = f"Email;Name;Password;Members\nzoe;Zoë {MARKUP};{PASSWORD}\nbert;Bert\nall;;;zoe\n"
    (tmp_path / "staff.csv").write_text(text, encoding="utf-16")
    console.open("users")
    console.submit("import", file=str(tmp_path / "staff.csv"), domain=domain)
    console.shows("To add: 2 rows. With errors: 1 row.", "dialog")
    console.look("import-preview")
    assert log_in(site, f"zoe@{domain}") == "wrong"
    console.press("confirm-import")
    console.shows("Added: 2 rows", "dialog")
    console.press("dialog-close")
    assert log_in(site, f"zoe@{domain}") == "ok"

    console.open(f"aliases?contains={domain}")
    console.do(f"policy-all@{domain}", writers="members", send_as=False)
    console.shows("only members may write; members may not send as it")
    console.look("alias-policy")


def test_a_lock_is_shown_and_lifted(console, site, user):
    with site.reloaded({"auth.failures_per_name": 1}):
        assert [log_in(site, user, "a guess"), log_in(site, user)] == ["wrong", "temporary"]
        console.open(f"users/{user}")
        console.shows("Locked out")
        console.look("user-locked")
        console.do("unlock")
        console.lacks("Locked out")
        assert log_in(site, user) == "ok"


def test_mail_that_the_brake_holds_is_shown_and_released(page, tmp_path):
    (tmp_path / "token").write_text(TOKEN)
    with Remote() as remote, Ruled(tmp_path, sending_to(remote)) as site:
        site.settings |= {"admin.listen": f"127.0.0.1:{site.port('admin')}", "admin.token_file": tmp_path / "token"}
        [user] = site.begin().users(1)
        remote.replies["*"] = "550 5.1.1 No such user"
        with site.submission(user) as client:
            send_with(client, [f"a{number}@far.test" for number in range(40)], message(author=user), user)
        until(lambda: site.ctl_json("user", "brake", user)["held"])
        sign_in(page.browser, site)
        page.open(f"users/{user}")
        page.shows("did not exist")
        page.do("release-brake")
        page.lacks("Mail is held")
