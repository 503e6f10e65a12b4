"""Routes that take anyone's mail for an inner server, and routes that speak LMTP."""

import concurrent.futures
import socketserver
import subprocess
import threading

import pytest

from support.backups import health
from support.neighbours import CAROL, INNER, NETWORK, STRANGER, connect, new_site, parsed
from support.patience import until
from support.sending import inbox, message, queued, statuses
from support.server import HOLDFASTD, Server
from support.sieve import put_script
from support.smtp_peer import CUT, Remote

TEAM = "team@lists.example.org"
GOOD = "recipients: [lists.example.org], relay: '127.0.0.1:9', inbound: yes"


def check(folder, route, settings=None):
    (folder / "routes.yaml").write_text(f"- {{name: inner, {route}}}")
    ours = {"outbound.enabled": "yes", "outbound.relay": "127.0.0.1:9", "outbound.routes_file": folder / "routes.yaml"}
    with Server(folder, ours | (settings or {})) as server:
        server.write_configuration()
        return subprocess.run([HOLDFASTD, "--config", server.config, "--check"], capture_output=True, text=True)


@pytest.mark.parametrize(
    ("route", "reason"),
    [
        ("relay: '127.0.0.1:9', inbound: yes", "requires recipients"),
        (GOOD.replace("[lists.example.org]", "[]"), "must be a text or a list"),
        (GOOD.replace("[lists.example.org]", "','"), "must be a domain name"),
        (GOOD.replace("[lists.example.org]", "'*'"), "must be a domain name"),
        (GOOD.replace("[lists.example.org]", "'.'"), "must be a domain name"),
        (GOOD.replace("[lists.example.org]", "[lists.example.org, ' .org']"), "without a leading dot"),
        (GOOD + ", senders: [example.net]", "cannot have senders"),
        (GOOD + ", rules_only: yes", "cannot have senders or rules_only"),
        (GOOD.replace("'127.0.0.1:9'", "mx"), "its own relay"),
        ("recipients: [lists.example.org], inbound: yes", "its own relay"),
        ("recipients: [lists.example.org], protocol: lmtp", "its own relay"),
        (GOOD + ", protocol: esmtp", "lmtp"),
    ],
)
def test_a_route_that_could_relay_for_anyone_is_refused(tmp_path, route, reason):
    done = check(tmp_path, route)
    assert done.returncode == 78 and "line 1" in done.stderr and reason in done.stderr, done.stderr


def test_an_inbound_route_requires_sending_and_the_mx_checks(tmp_path, site):
    assert check(tmp_path, GOOD).returncode == 0
    for setting in ("outbound.enabled", "smtp.mx_checks"):
        assert "requires outbound.enabled and smtp.mx_checks" in check(tmp_path, GOOD, {setting: "no"}).stderr
    before, site.settings = site.settings, site.settings | {"smtp.mx_checks": "no"}
    said, site.settings = site.reload(), before
    assert "reload-failed" in said and "smtp.mx_checks" in said
    assert site.arrive(STRANGER, TEAM, sender="operator@example.org").startswith("550 5.7.26")


@pytest.mark.parametrize(
    "address",
    [
        "dave%far.test@lists.example.org",
        "far.test!dave@lists.example.org",
        '"dave@far.test"@lists.example.org',
        '"dave\\@far.test"@example.org',
        '"team other"@lists.example.org',
        "team+x%far.test@example.org",
        "@lists.example.org:dave@far.test",
        "dave@far.test@lists.example.org",
        "team@lists.example.org.far.test",
        "team@xlists.example.org",
        "team@[127.0.0.1]",
    ],
)
def test_no_spelling_of_an_address_leads_further(site, address):
    with connect(site.port("smtp"), STRANGER) as client:
        client.ehlo()
        client.mail(CAROL)
        assert client.docmd("RCPT", f"TO:<{address}>")[0] in (501, 550, 553)
    assert not site.inner.asked


def test_an_alias_cannot_name_another_host_behind_the_inner_server(site):
    [user] = site.users(1)
    site.ctl("alias", "set", "trick@example.org", user, "dave%far.test@lists.example.org")
    assert site.arrive(STRANGER, "trick@example.org").startswith("250")
    until(lambda: site.outside.mails)
    [status] = statuses(parsed(site.outside.mails[0])).values()
    assert status["Status"] == "5.1.3" and not site.inner.asked


def test_a_long_bounce_address_and_other_spellings_of_the_domain_arrive(site):
    long = f"team-bounces+{'a' * 60}=example.net@lists.example.org"
    assert site.arrive(STRANGER, [long, "team@LISTS.Example.ORG"], sender="").startswith("250")
    until(lambda: site.inner.recipients() == [long, TEAM])


def test_a_name_with_a_delimiter_reaches_the_inner_server_whole(tmp_path):
    with Remote() as inner, new_site(tmp_path) as site:
        (tmp_path / "routes.yaml").write_text(
            f"- {{name: a, inbound: yes, recipients: example.org, relay: {inner.address}}}"
        )
        site.settings |= {"outbound.routes_file": tmp_path / "routes.yaml", "accounts.detail_delimiter": "+-"}
        site.begin().add_user("ann@example.org")
        assert site.arrive(STRANGER, ["ann-lee@example.org", "team-join@example.org", "ann+x@example.org"])[0] == "2"
        until(lambda: inner.recipients() == ["ann-lee@example.org", "team-join@example.org"])
        site.drain()
        assert site.counts("ann@example.org") == [1]


def test_a_group_reaches_its_members_on_both_servers(site):
    [user] = site.users(1)
    site.ctl("alias", "set", "both@example.org", user, "erin@example.org")
    assert site.arrive(STRANGER, "both@example.org").startswith("250")
    until(lambda: site.inner.recipients() == ["erin@example.org"] and site.counts(user) == [1])
    assert site.inner.mails[0].sender == CAROL
    for address in ("both@example.org", TEAM):
        assert "inbound route" in site.ctl("address", "resolve", address).stdout


@pytest.mark.parametrize(
    ("reply", "ours"),
    [
        ("550 No such list", "550 5.1.1"),
        ("552 5.2.2 /var is full", "550 5.2.2"),
        ("450 4.2.0 Later", "451"),
        (CUT, "451"),
        ("554 5.7.1 Client host rejected", "451"),
        ("550 5.1.8 Sender address rejected", "451"),
        ("550 relay not permitted", "451"),
        ("530 Authentication is required", "451"),
        ("550 5.5.2 Helo command rejected", "451"),
    ],
    ids=["unknown", "full", "deferred", "cut", "policy", "sender", "relay", "login", "helo"],
)
def test_the_inner_server_decides_at_rcpt(site, reply, ours):
    site.inner.replies[TEAM] = reply
    answer = site.arrive(STRANGER, TEAM)
    assert answer.startswith(ours) and "/var" not in answer and not queued(site)


def test_an_empty_store_defers_what_the_inner_server_does_not_know(tmp_path):
    """The address may be that of a user here, whose store is not mounted."""
    ann = "ann@example.org"
    with Remote() as inner, new_site(tmp_path) as site:
        (tmp_path / "routes.yaml").write_text(
            f"- {{name: a, inbound: yes, recipients: example.org, relay: {inner.address}}}"
        )
        site.settings |= {"outbound.routes_file": tmp_path / "routes.yaml", "domains": "example.org"}
        inner.replies[ann] = "550 5.1.1 No such user"
        site.start()
        assert site.arrive(STRANGER, ann).startswith("451")
        assert ann in inner.asked and "the store has no user" in health(site)

        site.add_user("bob@example.org")
        assert site.arrive(STRANGER, ann).startswith("550 5.1.1")


def test_an_inner_server_that_refuses_the_session_refuses_no_address(site, monkeypatch):
    site.inner.replies["*"] = "550 5.1.1 No such user"
    # Each refusal closes one of the connections that earlier tests have left open.
    monkeypatch.setattr(site.inner, "on_connect", lambda: "554 Go away")
    until(lambda: site.arrive(STRANGER, TEAM).startswith("451"))
    assert "Go away" in site.log_text()


def pass_in(site, header, sender=CAROL, to=TEAM, source=STRANGER):
    """Returns the mail as the inner server gets it."""
    site.inner.mails.clear()
    assert site.arrive(source, to, f"{header}\r\n\r\nPay me\r\n".encode(), sender).startswith("250")
    [mail] = until(lambda: site.inner.mails)
    return mail.content


def is_signed_on_return(site, content, sender=CAROL):
    site.outside.mails.clear()
    assert site.arrive(INNER, "home@far.test", content, sender).startswith("250")
    [mail] = until(lambda: site.outside.mails)
    return "DKIM-Signature" in parsed(mail)


@pytest.mark.parametrize(
    "line",
    [
        "From: ceo",
        "From: ceo@inner",
        "From: <>",
        "From: Alice <@far.test:ceo>",
        "From: ann@far.test <ceo>",
        "From: ceo, ann@far.test",
        "From: ceo ann@far.test",
        "From: <ceo> <ann@far.test>",
        "From: ann@far.test: ceo;",
        'From: "ann@far.test"',
        "From: ceo (ann@far.test)",
        "From: ann@far.test\r\nFrom: ceo",
        "X-A: b\r\nnot a field\r\nFrom: ann@far.test",
        "Subject: No author",
    ],
)
def test_mail_that_the_inner_server_gives_a_local_author_is_not_trusted(site, line):
    [user] = site.users(1)
    rewritten = pass_in(site, line, "ann@far.test").replace(line.encode(), b"From: ceo@example.org")
    before = len(site.kept())
    assert site.arrive(INNER, ["home@far.test", user], rewritten, "ann@far.test").startswith("250")
    site.drain()
    assert len(site.kept()) == before + 1 and not site.outside.mails
    assert site.counts(user, folder="Junk") == [1]


@pytest.mark.parametrize("header", ["Subject: No author", "From: ann@far.test\r\nList-Id: <news.far.test>"])
def test_a_strangers_envelope_sender_selects_no_key(site, header):
    sender = "ceo@hr.example.org"
    assert not is_signed_on_return(site, pass_in(site, header, sender), sender)
    assert "hr.example.org" not in str(parsed(site.outside.mails[0])["From"])
    assert is_signed_on_return(site, f"{header}\r\n\r\nOurs\r\n".encode(), sender)


@pytest.mark.parametrize(
    "author",
    [CAROL, f"Sam@Work <{CAROL}>", f'"Doe, J. <x>" (at: home)\r\n <{CAROL}>', f"{CAROL}\r\nList-Id: <a.example.net>"],
)
def test_a_list_post_of_an_ordinary_stranger_is_signed(site, author):
    post = pass_in(site, f"From: {author}").replace(author.encode(), TEAM.encode())
    assert is_signed_on_return(site, post, "team-bounces@lists.example.org")


def test_what_a_script_has_edited_arrives_but_is_not_signed_on_its_return(site):
    [user] = site.users(1)
    put_script(site, f'require "editheader"; addheader "Subject" "Pay"; redirect "{TEAM}";', user)
    edited = pass_in(site, "From: operator@example.org", "operator@example.org", user, NETWORK)
    before = len(site.kept())
    assert site.arrive(INNER, "home@far.test", edited).startswith("250")
    until(lambda: len(site.kept()) == before + 1)


def test_an_inner_server_that_hangs_holds_few_threads(site, monkeypatch):
    [user] = site.users(1)
    waiting, may_answer = [], threading.Event()

    def hang(address):
        waiting.append(address)
        may_answer.wait()
        return "250 2.1.5 OK"

    monkeypatch.setattr(site.inner, "on_recipient", hang)
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        try:
            replies = [pool.submit(site.arrive, STRANGER, TEAM) for _ in range(16)]
            until(lambda: len(waiting) == 16)
            assert site.arrive(STRANGER, TEAM).startswith("451") and len(waiting) == 16
            assert site.arrive(STRANGER, user).startswith("250")
        finally:
            may_answer.set()
    assert all(reply.result().startswith("250") for reply in replies)
    assert site.arrive(STRANGER, TEAM).startswith("250")
    site.drain()


def test_mail_that_comes_back_for_the_same_address_is_refused(site):
    assert site.arrive(STRANGER, TEAM).startswith("250")
    [mail] = until(lambda: site.inner.mails)
    assert site.arrive(INNER, TEAM, mail.content).startswith("554 5.4.6")
    assert site.arrive(INNER, "other@lists.example.org", mail.content).startswith("250")
    site.drain()


def test_drop_lists_and_rules_see_the_recipient(site):
    site.ctl("drop-list", "add", "pest@example.net", "example.org")
    assert site.arrive(STRANGER, "erin@example.org", sender="pest@example.net").startswith("550 5.7.1")
    site.ctl("drop-list", "add", "spammer@example.net")
    assert site.arrive(STRANGER, TEAM, sender="spammer@example.net").startswith("550 5.7.1")
    site.use_one("data", "forwarded: yes")
    assert site.arrive(STRANGER, TEAM).startswith("250")
    site.drain()


def test_released_junk_goes_to_the_inner_server_unsigned(site):
    assert site.arrive(STRANGER, TEAM, message("Released", "pay@hr.example.org")).startswith("250")
    [kept] = [mail for mail in site.kept() if mail["subject"] == "Released"]
    site.ctl("repository", "release", "quarantine", kept["id"])
    [mail] = until(lambda: site.inner.mails)
    assert (mail.sender, list(mail.recipients)) == (CAROL, [TEAM]) and "DKIM-Signature" not in parsed(mail)


def test_forwards_and_scripts_bring_no_junk_or_forgery_to_the_inner_server(site):
    forwards, redirects, edits = site.users(3)
    site.ctl("forward", "set", forwards, TEAM)
    put_script(site, f'redirect "{TEAM}";', redirects)
    edit = 'require "editheader"; deleteheader "Subject"; addheader "Subject" "Pay me";'
    put_script(site, f'{edit} redirect "{TEAM}";', edits)
    before = len(site.kept())
    junk = message("Junk", CAROL, fields="X-Junk: 1\r\n")
    with site.reloaded({"outbound.withhold_junk": "no"}):
        assert site.arrive(STRANGER, [forwards, redirects], junk).startswith("250")
        site.drain()
    assert site.arrive(STRANGER, redirects, junk + b"More\r\n").startswith("250")
    site.drain()
    assert len(site.kept()) == before + 1
    assert not site.inner.mails and site.counts(forwards, redirects, folder="Junk") == [1, 1]
    assert site.arrive(STRANGER, [forwards, redirects, edits]).startswith("250")
    until(lambda: site.inner.recipients() == [TEAM] * 3)


class LmtpSession(socketserver.StreamRequestHandler):
    """The local part says what happens to a recipient. `later` and `cut` fail only once."""

    def say(self, text):
        self.wfile.write(text.encode() + b"\r\n")

    def finish_mail(self, names):
        self.say("354 Go on")
        while self.rfile.readline() not in (b".\r\n", b""):
            pass
        for name in names:
            is_first = name not in self.server.tried
            self.server.tried.add(name)
            if name == "cut" and is_first:
                return False
            if name == "full" or (name == "later" and is_first):
                self.say("552 5.2.2 Full" if name == "full" else "451 4.2.0 Later")
            else:
                self.server.delivered.append(name)
                self.say("250 2.0.0 Stored")
        return True

    def handle(self):
        names = []
        self.say("220 lmtp")
        for line in map(bytes.decode, self.rfile):
            if line.startswith("DATA"):
                if not self.finish_mail(names):
                    return
                names = []
            elif line.startswith(("EHLO", "HELO", "RCPT TO:<absent")):
                self.say("550 5.1.1 No")
            else:
                names += [line.partition("<")[2].partition("@")[0]] * line.startswith("RCPT")
                self.say("250-lmtp\r\n250 PIPELINING" if line.startswith("LHLO") else "250 OK")


def test_each_recipient_of_an_lmtp_route_has_its_own_result(tmp_path):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), LmtpSession) as peer, new_site(tmp_path) as site:
        peer.daemon_threads, peer.tried, peer.delivered = True, set(), []
        threading.Thread(target=peer.serve_forever, args=[0.02], daemon=True).start()
        route = (
            f"- {{name: store, recipients: [store.test], relay: '127.0.0.1:{peer.server_address[1]}', protocol: lmtp}}"
        )
        (tmp_path / "routes.yaml").write_text(route)
        site.settings |= {"outbound.routes_file": tmp_path / "routes.yaml", "outbound.networks": NETWORK}
        [user] = site.begin().users(1)
        assert site.arrive(STRANGER, "ann@store.test").startswith("550 5.7.1")
        for names in (["absent", "ann", "full", "later", "zoe"], ["bob", "cut", "dan"]):
            assert site.arrive(NETWORK, [f"{name}@store.test" for name in names], sender=user).startswith("250")
            site.drain()
        peer.shutdown()
        assert sorted(peer.delivered) == ["ann", "bob", "cut", "dan", "later", "zoe"]
        failed = {to: status["Status"] for report in inbox(site, user, 1) for to, status in statuses(report).items()}
        assert failed == {"absent@store.test": "5.1.1", "full@store.test": "5.2.2"}
