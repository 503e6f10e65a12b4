"""The guide's recipe for Mailman 3, with the real one."""

import email.utils

from support.mailman import Mailman
from support.name_server import free_port
from support.neighbours import CAROL, STRANGER, new_site, parsed, recipe, settings_of
from support.patience import until
from support.sending import inbox, message

ALICE, TEAM = "alice@example.org", "team@lists.example.org"


def letter(author, to, subject):
    return message(subject, author, "", f"To: {to}\r\nMessage-ID: {email.utils.make_msgid(domain='test')}\r\n")


def test_members_join_confirm_post_and_bounce(tmp_path):
    with new_site(tmp_path) as site:
        port = free_port()
        ports = {"8024": port, "smtp_port: 25": f"smtp_port: {site.port('smtp')}", "/etc/holdfast": tmp_path}
        routes, settings, mta = recipe("Mailman 3", ports)
        (tmp_path / "routes.yaml").write_text(routes)
        site.settings |= settings_of(settings)
        site.begin().add_user(ALICE)

        def write(author, to, subject):
            content = letter(author, to, subject)
            if author == ALICE:
                return site.send(to, content, ALICE, client=site.submission())
            return site.arrive(STRANGER, to, content)

        def wait_for(member, words):
            def find():
                mails = inbox(site) if member == ALICE else map(parsed, site.outside.mails)
                return [mail for mail in mails if words in mail["Subject"]]

            return until(find)[0]

        assert write(CAROL, TEAM, "Too early").startswith("451")
        with Mailman(tmp_path / "mailman", mta, port, TEAM) as mailman:
            assert write(CAROL, "other@lists.example.org", "Hello").startswith("550 5.1.1")
            for member in (CAROL, ALICE):
                assert write(member, "team-join@lists.example.org", "join").startswith("250")
                confirm = wait_for(member, "confirm")["From"].addresses[0].addr_spec
                assert confirm.startswith("team-confirm+") and write(member, confirm, "Yes").startswith("250")
                wait_for(member, "Welcome")

            # A member's address is no proof, so Mailman would distribute this.
            assert site.arrive(STRANGER, TEAM, letter(ALICE, TEAM, "Forged")).startswith("550 5.7.26")
            assert write(CAROL, TEAM, "First post").startswith("250")
            for member in (CAROL, ALICE):
                assert "team.lists.example.org" in wait_for(member, "First post")["List-Id"]

            site.outside.replies[CAROL] = "550 5.1.1 No such user"
            assert write(ALICE, TEAM, "Second post").startswith("250")
            until(lambda: mailman.query("SELECT email FROM bounceevent") == [(CAROL,)])
