"""Credentials, scripts, ACLs and stale copies in a cut and a failover, without hints."""

import imaplib
import smtplib
import time

import pytest

from support.centres import eventually, status
from support.jmap import Jmap
from support.patience import until
from support.probes import ok, pop3_texts, send, send_by_smtp, view, wait_for_texts
from support.sieve import put_script

pytestmark = [pytest.mark.full, pytest.mark.timeout(2400)]
BACKLOG = 500


def may_log_in(server, user, password):
    try:
        server.imap(user, password).logout()
    except imaplib.IMAP4.error as refusal:
        assert "AUTHENTICATIONFAILED" in str(refusal)
        return False
    return True


def reply_to_unknown(server):
    """The code for an unknown user, which an unknown domain must get too."""
    codes = set()
    for address in ("nobody@example.org", "nobody@new.example"):
        with pytest.raises(smtplib.SMTPRecipientsRefused) as refusal:
            send_by_smtp(server, address, "unknown")
        codes.add(refusal.value.recipients[address][0])
    [code] = codes
    return code


def set_acl(server, owner, guest, rights):
    with server.imap(owner) as client:
        ok(client.setacl("INBOX", guest, rights) if rights else client.deleteacl("INBOX", guest))


def findings(server):
    return str(server.ctl_json("health"))


def test_a_cut_converges_and_shows_nothing_stale(centres):
    one, two = centres.servers
    user, guest = centres.add_user("dc1"), centres.add_user("dc2")
    set_acl(one, user, guest, "lr")
    app = one.ctl_json("app-password", "create", user, "phone")
    token = one.ctl_json("token", "create", "cut", "read")
    one.ctl("delegate", "grant", user, guest)
    send(one, user, "before")
    assert may_log_in(two, user, app["password"]) and reply_to_unknown(two) == 550
    assert "home is dc1" in str(two.ctl("check", user, check=False))

    centres.cut()
    for command in (
        f"app-password revoke {user} {app['id']}",
        f"token revoke {token['id']}",
        f"delegate revoke {user} {guest}",
    ):
        assert "has not reached every data centre" in one.ctl(*command.split()).stderr
    until(lambda: "have not reached every data centre" in findings(one))
    assert may_log_in(two, user, app["password"]) and reply_to_unknown(two) == 451
    begun = time.monotonic()
    for number in range(BACKLOG):
        send(one, user, f"cut {number}")
    arrival_s = time.monotonic() - begun
    put_script(one, 'require "fileinto"; fileinto "Archive";', user)

    with two.imap(user) as client:
        for kind, data in (client.select("INBOX", True), client.status("INBOX", "(UIDNEXT)"), client.list()):
            assert kind == "NO" and b"[UNAVAILABLE]" in data[0], data
    with two.imap(guest) as client:
        ok(client._simple_command("LIST", '""', "*", "RETURN", "(STATUS (UIDNEXT))"))
        assert any(user.split("@")[0].encode() in line for line in client.response("LIST")[1])
        assert len(client.response("STATUS")[1]) == 6
    # POP3 and JMAP clients lose nothing by an older copy: a JMAP client is told to start again.
    assert pop3_texts(two, user) == ["before"]
    home, away = Jmap(one, user), Jmap(two, user)
    stale = away.call("Email/query")["queryState"]
    state = home.call("Email/query")["queryState"]
    assert away.error("Email/changes", sinceState=state)["type"] == "cannotCalculateChanges"
    until(lambda: status(one)["dc1"]["unreplicated_messages"] >= BACKLOG, 120)

    centres.heal()
    begun = time.monotonic()
    while pending := one.metric("replication_pending_messages"):
        until(lambda pending=pending: one.metric("replication_pending_messages") < pending, 300)
        print(f"{time.monotonic() - begun:.1f} s: fewer than {pending} are pending")
    print(f"{BACKLOG} messages arrived in {arrival_s:.1f} s, and were resent in {time.monotonic() - begun:.1f} s")
    until(lambda: "have not reached" not in findings(one) + findings(two), 120)
    assert away.call("Email/changes", sinceState=stale, maxChanges=10)["created"] and reply_to_unknown(two) == 550

    # Only a second cut shows what dc2 has in its own replicas.
    centres.cut()
    assert not may_log_in(two, user, app["password"])
    assert token["id"] not in two.ctl("token", "list", as_json=True).stdout
    assert guest not in two.ctl("delegate", "list", user).stdout
    two.ctl("dc", "failover", "dc1", "--to", "dc2")
    send(two, user, "filtered")
    wait_for_texts(two, user, ["filtered"], "Archive")
    assert len(eventually(lambda: view(two, user)).texts) == BACKLOG + 1 and reply_to_unknown(two) == 550

    # The survivor ends access without a majority, while the old home revokes an ACL.
    set_acl(one, user, guest, None)
    assert "has not reached" in two.ctl("user", "password", user, text="changed password\n").stderr
    two.ctl("user", "disable", guest)
    assert two.ctl("user", "quota", user, "0", "5", check=False).returncode != 0
    assert may_log_in(two, user, "changed password")
    centres.heal()
    centres.wait_until_reconciled()
    refused = two.ctl("dc", "rejoin", "dc1", check=False)
    assert refused.returncode != 0 and "nodetool repair" in refused.stderr and "--force" in refused.stderr
    centres.restore()
    for server in centres.servers:
        assert not server.ctl_json("user", "show", guest)["enabled"]
        with server.imap(user, "changed password") as client:
            assert guest.encode() not in ok(client.getacl("INBOX"))[0]
