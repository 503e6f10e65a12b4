"""The link between the data centres is cut and restored, and no operator does anything."""

import imaplib

import pytest

from support.centres import eventually, status
from support.patience import timed, until
from support.probes import expunge, mail, ok, pop3_texts, selected, send, send_by_smtp, view, wait_for_texts

pytestmark = [pytest.mark.full, pytest.mark.timeout(1200)]
STATUS_BOUND_S = 5
# Lets IMAP show the copy in a data centre that cannot reach the home.
STALE_READS = {"imap__risk_stale_mailboxes": "yes"}


def assert_read_only(server, user, texts):
    with server.imap(user) as client:
        with pytest.raises(client.readonly):
            client.select("INBOX")
        ok(client.select("INBOX", readonly=True))
        kind, data = client.append("INBOX", None, None, mail("refused"))
        assert kind == "NO" and b"[UNAVAILABLE]" in data[0], data
    assert view(server, user).texts == pop3_texts(server, user) == texts
    assert server.ctl_json("user", "show", user)["read_only"]


def assert_backlog_is_shown(server, centre):
    now, seconds = timed(status, server)
    assert seconds < STATUS_BOUND_S
    assert now["cut"] and not now["directory_writable"]
    assert now[centre]["unreplicated_messages"] >= 6 and now[centre]["replication_lag_us"] > 0, now
    assert "does not answer" in str(server.ctl_json("health"))
    assert server.metric("data_centres_unreachable") == 1


def assert_no_backlog(server):
    for centre in status(server)["data_centers"]:
        assert centre["unreplicated_messages"] == centre["replication_lag_us"] == 0, centre


@pytest.mark.representative
def test_both_sides_accept_all_mail_and_converge(centres):
    centres.start_both(**STALE_READS)
    users = {name: centres.add_user(name) for name in ("dc1", "dc2")}
    for name, user in users.items():
        send(centres.server_in(name), user, "before")
        send(centres.server_in(name), user, "expunged")
    centres.cut()
    sent = ["before"]
    for name, other in (("dc1", "dc2"), ("dc2", "dc1")):
        server = centres.server_in(name)
        assert_read_only(server, users[other], ["before", "expunged"])
        for number in range(3):
            sent.append(f"{name} {number}")
            for user in users.values():
                (send_by_smtp if number else send)(server, user, sent[-1])
        with selected(server, users[name]) as client:
            ok(client.uid("STORE", "1", "+FLAGS", "(\\Flagged)"))
            expunge(client, 2)
        wait_for_texts(server, users[name], ["before", *sent[-3:]])
    for name in users:
        eventually(lambda name=name: assert_backlog_is_shown(centres.server_in(name), name), 60)
    for command in ("dc drain dc1", "dc rejoin dc2", f"user move {users['dc1']} dc2"):
        done = centres.one.ctl(*command.split(), check=False)
        assert done.returncode != 0 and "needs every data centre" in done.stderr, done

    centres.cluster.heal()

    def shows_all(server, user):
        """While the other side catches up, a refusal must be a temporary one."""
        try:
            return sorted(view(server, user).texts) == sorted(sent)
        except (AssertionError, imaplib.IMAP4.abort) as refusal:
            assert "[UNAVAILABLE]" in str(refusal)
            return False

    until(lambda: all([shows_all(server, user) for server in centres.servers for user in users.values()]), 300)
    for user in users.values():
        seen = view(centres.one, user)
        assert seen == view(centres.two, user) and seen.flags["before"] == {"\\Flagged"}
    eventually(lambda: assert_no_backlog(centres.one))

    # Each side must now have everything in its own replicas, which only a second cut can show.
    centres.cut()
    centres.start_both(**STALE_READS)
    for name, other in (("dc1", "dc2"), ("dc2", "dc1")):
        wait_for_texts(centres.server_in(name), users[other], sent)


def test_cold_accounts_are_read_without_a_local_quorum(centres):
    users = [centres.add_user(name) for name in ("dc1", "dc2")]
    for user in users:
        send(centres.one, user, "one")
        send(centres.two, user, "two")
    other = centres.add_user("dc1")
    centres.start_both(consistency__read_fallback_consistency="quorum")
    for node in (2, 3):
        centres.cluster.kill(node)
    until(lambda: not {2, 3} & centres.cluster.sees(1))
    # The surviving replica stalls until its requests to the others time out. Probing another account keeps ours cold.
    eventually(lambda: centres.one.imap(other).logout())
    for user in users:
        for server in centres.servers:
            # In dc2, an account of dc1 is now only a copy, which IMAP refuses and POP3 serves.
            is_copy = (server, user) == (centres.two, users[0])
            with server.imap(user) as client:
                kind, data = client.list()
            if is_copy:
                assert kind == "NO" and b"[UNAVAILABLE]" in data[0], data
            else:
                assert kind == "OK" and any(line.endswith((b"INBOX", b'"INBOX"')) for line in data), data
                assert view(server, user).texts == ["one", "two"]
            assert pop3_texts(server, user) == ["one", "two"]
    centres.heal()
    for user in users:
        send(centres.one, user, "three")
        wait_for_texts(centres.two, user, ["one", "two", "three"])
