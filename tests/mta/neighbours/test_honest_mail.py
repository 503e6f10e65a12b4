"""Honest mail passes between Holdfast and its neighbours, even if it is not quite right."""

import pytest

from support.backups import health
from support.neighbours import CAROL, NETWORK, STRANGER, connect, new_site, parsed
from support.patience import until
from support.sending import message

TEAM = "team@lists.example.org"


@pytest.mark.parametrize(
    ("field", "name", "is_trusted"),
    [
        ("From: Berg, Alice <{}>\r\n", "Berg, Alice", True),
        ("From: =?utf-8?Q?B=C3=A4r,_Alice?= <{}>\r\n", "Bär, Alice", True),
        ('From: Berg, Alice "Ali" <{}> (Sales)\r\n', "Berg, Alice Ali", True),
        ("", "", True),
        ("From: boss, {}\r\n", None, False),
    ],
)
def test_a_post_keeps_its_trust_if_its_author_cannot_be_rewritten(site, field, name, is_trusted):
    [user] = site.users(1)
    with site.submission(user) as client:
        client.sendmail(user, [TEAM], f"{field.format(user)}Subject: Minutes\r\n\r\ntext\r\n")
    until(lambda: site.inner.mails)
    post = parsed(site.inner.mails[0])
    assert ("X-Holdfast-Untrusted" not in post) == is_trusted
    if is_trusted:
        assert [(one.display_name, one.addr_spec) for one in post["From"].addresses] == [(name, user)]


def test_a_forged_author_of_a_domain_hosted_elsewhere_is_not_signed_on_its_return(site):
    site.ctl("tenant", "add", "store", "store.test", "--elsewhere")
    assert site.arrive(STRANGER, TEAM, message(author="ceo@store.test")).startswith("250")
    until(lambda: site.inner.mails)
    assert site.arrive(NETWORK, "dave@far.test", site.inner.mails[0].content).startswith("250")
    site.drain()
    assert not site.outside.mails and site.kept()


def test_mail_that_an_inner_server_refuses_is_kept_if_an_alias_has_led_there(site, monkeypatch):
    site.ctl("alias", "set", "crew@example.org", TEAM)
    monkeypatch.setattr(site.inner, "on_mail", lambda _: "554 5.7.1 Not wanted")
    assert site.arrive(STRANGER, TEAM).startswith("250")
    assert site.arrive(STRANGER, "crew@example.org").startswith("250")
    site.drain()
    [mail] = site.kept("refused-forwards")
    site.ctl("repository", "delete", "refused-forwards", mail["id"])


def test_a_strangers_long_lines_reach_an_inner_server_within_the_limit(site):
    content = message(author=CAROL, fields=f"X-Long: {'word ' * 300}\r\n", body="x" * 3000 + "\r\n")
    assert site.arrive(STRANGER, TEAM, content).startswith("250")
    until(lambda: site.inner.mails)
    [mail] = site.inner.mails
    assert max(map(len, mail.content.split(b"\r\n"))) <= 998 and parsed(mail).get_content().strip() == "x" * 3000


def test_a_list_with_many_former_members_reaches_the_others(site):
    site.add_domain("members.test")
    site.add_user("last@members.test")
    members = [f"gone{number}@members.test" for number in range(25)] + ["last@members.test"]
    with connect(site.port("smtp"), NETWORK) as client:
        assert len(client.sendmail(TEAM, members, message(author=TEAM))) == 25
    assert site.counts("last@members.test") == [1]


def test_a_catch_all_or_a_second_route_that_would_misdirect_mail(tmp_path):
    route = "- {{name: {}, inbound: yes, relay: '127.0.0.1:9', recipients: [example.org]}}\n"
    with new_site(tmp_path) as site:
        [user] = site.begin().users(1)
        site.ctl("alias", "set", "*@example.org", user)
        (tmp_path / "routes.yaml").write_text(route.format("first") + route.format("second"))
        site.settings["outbound.routes_file"] = tmp_path / "routes.yaml"
        findings = health(site.restart())
        assert "catch-all *@example.org" in findings and "inbound route second never gets" in findings
        site.ctl("alias", "remove", "*@example.org")
        assert "inner server" in site.ctl("alias", "set", "*@example.org", user, check=False).stderr
        assert "catch-all" not in health(site)


def sent_back(site, to, replaced=b"", by=b""):
    """The inner server returns its last mail, as an alias or a list there would."""
    until(lambda: site.inner.mails)
    reply = site.arrive(NETWORK, to, site.inner.mails.pop().content.replace(replaced, by))
    site.drain()
    return reply[:3]


def test_an_inner_server_opens_no_closed_group(site):
    member, colleague, other = site.users(3)
    site.ctl("alias", "set", staff := f"staff.{member}", member)
    site.ctl("alias", "policy", staff, "--writers", "users")
    assert site.arrive(STRANGER, TEAM).startswith("250") and sent_back(site, staff) == "550"
    assert site.arrive(STRANGER, TEAM).startswith("250") and sent_back(site, [staff, other]) == "250"
    assert site.counts(member, other) == [0, 1]

    assert site.send(TEAM, sender=colleague, client=site.submission(colleague)).startswith("250")
    assert sent_back(site, staff) == "250" and site.counts(member) == [1]


@pytest.mark.parametrize(("author", "is_sent"), [("ceo@example.org", False), (f"Carol via Team <{TEAM}>", True)])
def test_an_author_that_an_inner_server_has_put_in_is_signed_only_if_it_is_the_list(site, author, is_sent):
    assert site.arrive(STRANGER, TEAM).startswith("250")
    assert sent_back(site, "dave@far.test", f"From: {CAROL}".encode(), f"From: {author}".encode()) == "250"
    assert [b"d=example.org" in mail.content for mail in site.outside.mails] == [True] * is_sent


def test_a_domain_alias_leaves_the_inner_server_its_addresses(site):
    site.add_domain("main.test")
    site.add_domain("guild.test")
    site.add_user("here@main.test")
    site.ctl("domain-alias", "set", "guild.test", "main.test")
    try:
        assert site.arrive(STRANGER, ["here@guild.test", "there@guild.test"]).startswith("250")
        site.drain()
        assert site.counts("here@main.test") == [1] and site.inner.recipients() == ["there@guild.test"]
    finally:
        site.ctl("domain-alias", "remove", "guild.test")
