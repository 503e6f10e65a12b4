"""When the other side refuses mail, the mail is kept, and its user or the operator is told."""

import pytest

from support.backups import health
from support.patience import until
from support.sending import inbox, incoming, message, send_with, submit

ALICE, BOB, ANN, HOME = "alice@example.org", "bob@example.org", "ann@example.net", "alice@home.example"
REDIRECT = f'redirect "{HOME}";'


def receive(server, recipient, subject="Order", sender=ANN, **options):
    with server.smtp() as client:
        send_with(client, recipient, incoming(subject), sender=sender, **options)


def subjects(server, user=ALICE):
    return sorted(mail["Subject"] for mail in inbox(server.settle(), user))


def kept(server):
    return server.settle().ctl_json("repository", "list", "refused-forwards")["mails"]


@pytest.mark.parametrize("way", ["forward", "redirect"])
def test_a_refused_forward_is_kept_and_its_user_is_told_once_a_day(start, remote, way):
    server = start()
    remote.replies[HOME] = "550 5.7.26 The mail fails DMARC"
    if way == "forward":
        server.ctl("forward", "set", ALICE, HOME)
    else:
        server.ctl("sieve", "put", ALICE, "away", "-", text=REDIRECT)
        server.ctl("sieve", "activate", ALICE, "away")
    receive(server, ALICE, "First")
    until(lambda: remote.recipients() == [ANN])
    receive(server, ALICE, "Second", rcpt_options=["NOTIFY=NEVER"])
    until(lambda: subjects(server) == ["First", "Mail could not be forwarded", "Second"])
    assert "fails DMARC" in str(inbox(server)[1]) and inbox(server)[0]["Return-Path"] == f"<{ANN}>"
    # A redirect is a new submission, which has no NOTIFY parameter.
    assert remote.recipients() == [ANN] * (1 if way == "forward" else 2)
    assert remote.asked[HOME] == 2 and not kept(server)


@pytest.mark.parametrize("way", ["alias", "set", "copy"])
def test_a_refused_forward_without_a_mailbox_is_kept_for_the_operator(start, remote, way):
    server = start({"quota_warning.thresholds": ""})
    remote.replies[HOME] = "550 5.7.26 The mail fails DMARC"
    if way == "alias":
        server.ctl("alias", "set", "desk@example.org", HOME)
    else:
        server.ctl("user", "quota", ALICE, "10", "0")
        server.ctl("forward", way, ALICE, HOME)
    receive(server, "desk@example.org" if way == "alias" else ALICE)
    until(lambda: kept(server))
    assert "repository list refused-forwards" in health(server)

    [first] = kept(server)
    server.ctl("repository", "release", "refused-forwards", first["id"])
    until(lambda: remote.asked[HOME] == 2 and kept(server))

    del remote.replies[HOME]
    server.ctl("repository", "release", "refused-forwards", kept(server)[0]["id"])
    until(lambda: HOME in remote.recipients())
    assert remote.mails[-1].sender.startswith("SRS0=") and remote.mails[-1].content.count(b"Delivered-To") == 1
    assert "refused-forwards" not in health(server.settle())


@pytest.mark.parametrize("change", ["corrected", "group", "member replaced", "next owner"])
def test_a_release_follows_the_corrected_address(start, remote, change):
    server = start({"quota_warning.thresholds": ""})
    remote.replies[HOME] = "550 5.1.1 No such user"
    if change in ("group", "member replaced"):
        server.ctl("alias", "set", to := "desk@example.org", HOME, BOB)
    else:
        server.ctl("user", "quota", to := ALICE, "10", "0")
        server.ctl("forward", "set", ALICE, HOME)
    receive(server, to)
    [mail] = until(lambda: kept(server))
    del remote.replies[HOME]
    if change == "corrected":
        server.ctl("user", "quota", ALICE, "1G", "0")
        server.ctl("forward", "remove", ALICE)
    elif change == "next owner":
        server.ctl("user", "remove", ALICE)
        server.add_user(ALICE)
        server.ctl("forward", "copy", ALICE, HOME)
    elif change == "member replaced":
        server.ctl("alias", "set", to, ALICE, BOB)
    done = server.ctl("repository", "release", "refused-forwards", mail["id"], check=False)
    assert bool(done.returncode) == bool(kept(server)) == (change == "next owner")
    until(lambda: (HOME in remote.recipients()) == (change == "group"))
    copies = {"corrected": [1, 0], "group": [0, 1], "member replaced": [1, 2], "next owner": [0, 0]}[change]
    until(lambda: [subjects(server, user).count("Order") for user in (ALICE, BOB)] == copies)


@pytest.mark.parametrize("way", ["forward", "redirect"])
def test_a_refused_forward_that_has_a_copy_is_not_stored_again(start, remote, way):
    server = start()
    remote.replies[HOME] = "550 5.7.26 The mail fails DMARC"
    script = 'require ["fileinto", "mailbox"]; fileinto :create "Private";' + REDIRECT * (way == "redirect")
    server.ctl("sieve", "put", ALICE, "away", "-", "--activate", text=script)
    if way == "forward":
        server.ctl("forward", "copy", ALICE, HOME)
    receive(server, ALICE)
    until(lambda: remote.recipients() == [ANN])
    assert subjects(server) == ["Mail could not be forwarded"] and len(inbox(server, folder="Private", count=1)) == 1


@pytest.mark.parametrize("sender", ["", ALICE])
def test_a_refused_redirect_is_kept_whoever_has_sent_it(start, remote, sender):
    server = start()
    remote.replies[HOME] = "550 5.7.26 The mail fails DMARC"
    server.ctl("sieve", "put", ALICE, "away", "-", "--activate", text=REDIRECT)
    server.deliver(incoming("Note"), sender=sender)
    until(lambda: "Note" in subjects(server))


def test_a_late_bounce_of_forwarded_mail_is_not_forwarded(start, remote):
    server = start()
    server.ctl("forward", "set", ALICE, HOME)
    receive(server, ALICE)
    [forwarded] = until(lambda: remote.mails)
    with server.smtp() as client:
        client.sendmail("", [ALICE], b"Subject: Undeliverable\r\n\r\nIt said:\r\n\r\n" + forwarded.content)
    until(lambda: subjects(server) == ["Undeliverable"])
    receive(server, ALICE, "Away", sender="")
    until(lambda: len(remote.mails) == 2)


@pytest.mark.parametrize("way", ["set", "copy", "redirect", "alias"])
def test_the_bounce_of_a_relay_that_had_accepted_forwarded_mail_is_kept(start, remote, way):
    server = start()
    if way == "alias":
        server.ctl("alias", "set", "desk@example.org", HOME)
    elif way == "redirect":
        server.ctl("sieve", "put", ALICE, "away", "-", "--activate", text=REDIRECT)
    else:
        server.ctl("forward", way, ALICE, HOME)
    receive(server, "desk@example.org" if way == "alias" else ALICE)
    [forwarded] = until(lambda: remote.mails)
    with server.smtp() as client:
        for action in b"delayed", b"failed":
            report = b"Subject: %s\r\n\r\nStatus: 5.7.26\r\nAction: %s\r\n\r\n" % (action, action)
            client.sendmail("", [forwarded.sender], report + forwarded.content)
    until(lambda: remote.recipients() == [HOME, ANN, ANN])
    assert subjects(server) == {"copy": ["Order"], "alias": []}.get(way, ["failed"])
    assert [mail["subject"] for mail in kept(server)] == ["failed"] * (way == "alias")


def bounce(server, forwarded, content=None):
    with server.smtp() as client:
        report = b"Subject: Failure\r\n\r\nThis is a permanent error.\r\n\r\n"
        client.sendmail("", [forwarded.sender], report + (content or forwarded.content))


def test_a_late_bounce_goes_to_the_user_who_forwarded_and_to_nobody_else(start, remote):
    server = start()
    server.ctl("forward", "copy", BOB, ALICE)
    server.ctl("forward", "set", ALICE, HOME)
    receive(server, BOB)
    [forwarded] = until(lambda: remote.mails)
    bounce(server, forwarded)
    assert (subjects(server), subjects(server, BOB)) == (["Failure"], ["Order"])

    accounts = [server.ctl_json("user", "show", user)["account"].encode() for user in (ALICE, BOB)]
    assert accounts[0] in forwarded.content
    bounce(server, forwarded, forwarded.content.replace(*accounts))
    server.ctl("user", "remove", ALICE)
    server.add_user(ALICE)
    bounce(server, forwarded, forwarded.content + b"The second target has failed too.\r\n")
    assert (subjects(server), subjects(server, BOB)) == ([], ["Order"])
    assert [mail["recipients"] for mail in kept(server)] == [["postmaster"]] * 2


def test_a_released_late_bounce_goes_to_the_corrected_alias(start, remote):
    server = start()
    server.ctl("alias", "set", "desk@example.org", HOME)
    server.ctl("forward", "set", ALICE, "desk@example.org")
    receive(server, ALICE)
    bounce(server, until(lambda: remote.mails)[0])
    server.ctl("alias", "set", "desk@example.org", BOB)
    server.ctl("repository", "release", "refused-forwards", "--all")
    assert subjects(server, BOB) == ["Failure"]


@pytest.mark.parametrize("is_stored_first", [True, False])
@pytest.mark.parametrize("owner", ["user", "tenant"])
def test_a_late_bounce_is_not_released_to_the_next_owner_of_an_alias(start, remote, owner, is_stored_first):
    server = start()
    server.add_domain("shop.example")
    server.ctl("alias", "set", desk := "desk@shop.example", HOME)
    receive(server, desk)
    [forwarded] = until(lambda: remote.mails)
    if is_stored_first:
        bounce(server, forwarded)
    server.ctl("alias", "remove", desk)
    server.add_user(reader := desk if owner == "user" else "ann@shop.example")
    if owner == "tenant":
        server.ctl("tenant", "add", "firm", "shop.example", "--take-over")
        server.ctl("alias", "set", desk, reader)
    if not is_stored_first:
        bounce(server, forwarded)
    assert len(kept(server)) == 1
    server.ctl("repository", "release", "refused-forwards", "--all", check=False)
    assert subjects(server, reader) == []


def test_the_notice_of_a_refused_redirect_names_only_what_the_script_names(start, remote):
    server = start()
    remote.replies[HOME] = f"550 5.1.1 {HOME} is unknown"
    server.ctl("alias", "set", "desk@example.org", HOME)
    server.ctl("sieve", "put", BOB, "away", "-", "--activate", text='redirect "desk@example.org";')
    receive(server, BOB)
    until(lambda: len(subjects(server, BOB)) == 2)
    notice = str(inbox(server, BOB)[1])
    assert "desk@example.org" in notice and HOME not in notice


def test_a_release_does_not_take_a_members_forward_for_the_groups_own_target(start, remote):
    server = start()
    remote.replies[HOME] = "550 5.1.1 Unknown user"
    server.ctl("forward", "set", ALICE, HOME)
    server.ctl("alias", "set", "desk@example.org", ALICE, HOME)
    receive(server, "desk@example.org")
    until(lambda: kept(server))
    server.ctl("alias", "set", "desk@example.org", ALICE, BOB)
    server.ctl("repository", "release", "refused-forwards", "--all")
    until(lambda: subjects(server, BOB) == ["Order"])


@pytest.mark.parametrize("way", ["full", "reject", "error"])
def test_a_redirect_that_a_local_target_refuses_is_kept(start, way):
    server = start({"quota_warning.thresholds": ""})
    target = "gone@example.org" if way == "error" else BOB
    server.ctl("alias", "set", "gone@example.org", "error:550 5.1.6 Gone")
    if way == "full":
        server.ctl("user", "quota", BOB, "10", "0")
    else:
        server.ctl("sieve", "put", BOB, "no", "-", "--activate", text='require "reject"; reject "No";')
    server.ctl("sieve", "put", ALICE, "away", "-", "--activate", text=f'redirect "{target}";')
    receive(server, ALICE)
    until(lambda: subjects(server) == ["Mail could not be forwarded", "Order"])
    # Mail without a sender waits in the queue until a full mailbox has room.
    if way != "full":
        receive(server, ALICE, "Report", sender="")
        until(lambda: "Report" in subjects(server))


def test_the_sender_of_a_forward_fits_into_64_bytes(start, remote):
    server = start()
    server.ctl("forward", "set", ALICE, HOME)
    for length in 35, 36:
        receive(server, ALICE, sender="x" * length + "@example.net")
        until(lambda length=length: len(remote.mails) == length - 34)
    assert [mail.sender.index("@") for mail in remote.mails] == [64, len("alice")]


@pytest.mark.parametrize("domain", ["", "example.org"])
def test_a_relay_that_refuses_the_empty_sender(start, remote, domain):
    remote.on_mail = lambda mail: remote.accept(mail) if mail.sender else "550 5.7.64 Relay access denied"
    server = start({"outbound.relay_bounce_domain": domain})
    server.ctl("vacation", "set", ALICE, "--text", "Back on Monday.")
    for number in range(3):
        sender = f"customer{number}@example.net"
        server.smtp().sendmail(sender, [ALICE], message(author=sender, fields=f"To: {ALICE}\r\n"))
    until(lambda: sum(remote.asked.values()) == 3)
    assert [mail.sender for mail in remote.mails if server.settle()] == ["MAILER-DAEMON@example.org"] * len(
        remote.mails
    )
    assert len(remote.mails) == 3 * bool(domain)
    assert ("outbound.relay_bounce_domain" in health(server.settle())) == (not domain)


def test_a_bounce_for_this_machine_reaches_the_operator_but_a_stranger_does_not(start, remote):
    server = start({"outbound.networks": "127.0.0.1", "server.operator": ALICE, "server.name": "mail.example.org"})
    remote.replies[ANN] = "550 5.1.1 Gone"
    server.smtp().sendmail("root@localhost", [ANN], message(author="root@localhost"))
    assert inbox(server, count=1)[0].get_content_type() == "multipart/report"
    with server.reloaded({"outbound.networks": ""}), server.smtp() as client:
        client.ehlo()
        assert (client.mail("")[0], client.rcpt("root@localhost")[0]) == (250, 550)


def test_submission_leaves_one_of_each_single_field(start, remote):
    server = start()
    fields = f"To: {ANN}\r\nMessage-ID: <1@example.org>\r\nTo:\r\nto: b@example.net\r\nMessage-ID: <2@example.org>\r\n"
    submit(server, ANN, message(fields=fields + "Subject: Again\r\n", body="To: text\r\nTo: text\r\n"))
    until(lambda: remote.mails)
    end = (
        f"Subject: Hello\r\nTo: {ANN},\r\n b@example.net\r\nMessage-ID: <1@example.org>\r\n\r\nTo: text\r\nTo: text\r\n"
    )
    assert remote.mails[0].content.endswith(end.encode())


@pytest.mark.parametrize("command", [("domain", "quota", "example.org"), ("quota", "default")])
def test_a_lowered_quota_warns_at_once(start, command):
    server = start({"quota_warning.delay": "100 ms"})
    for number in range(50):
        server.add_user(f"a{number}@example.org")
    server.deliver(incoming(body="a line\r\n" * 20000))
    server.settle().ctl(*command, "100K", "0")
    assert "full" in inbox(server, count=2)[1]["Subject"]
    assert not inbox(server.settle(), "bob@example.org")


def test_each_member_keeps_a_group_mail_that_their_common_target_refuses(start, remote):
    server = start()
    remote.replies[HOME] = "550 5.7.26 The mail fails DMARC"
    server.ctl("alias", "set", "all@example.org", ALICE, BOB)
    for user in ALICE, BOB:
        server.ctl("forward", "set", user, HOME)
    receive(server, "all@example.org")
    until(lambda: subjects(server) == subjects(server, BOB) == ["Mail could not be forwarded", "Order"])
