"""The result stage, and the events relayed, delayed and bounced."""

import contextlib
import threading

import pytest

from support.patience import until
from support.receiver import Receiver
from support.ruled import Ruled
from support.sending import QUICK_RETRIES, inbox, message, queued, send_with, sending_to, statuses, until_attempted
from support.smtp_peer import Remote

KEY = b"a key that both know"


def submit(server, user, recipients, **arguments):
    with server.submission(user) as client:
        content = message(author=user, fields="Message-ID: <m@example.org>\r\n")
        return send_with(client, recipients, content, sender=user, **arguments)


def kept(server, repository):
    return server.api("GET", f"/v1/repositories/{repository}/mails")["mails"]


@contextlib.contextmanager
def hooked(folder, events, settings=None):
    """A server with `remote`, and with `changes(count)`, which waits for so many (account, change)."""
    receiver = Receiver(KEY)

    def changes(count):
        def all_of_them():
            return [(body["account"], one) for _, body, _, _ in receiver.events for one in body["changes"]]

        until(lambda: len(all_of_them()) >= count)
        return all_of_them()

    (folder / "key").write_bytes(KEY)
    (folder / "hooks").write_text(f"one {receiver.url}/one {folder}/key {events}\n")
    settings = {"webhook.hooks": folder / "hooks", "webhook.timeout": "1 min", **QUICK_RETRIES, **(settings or {})}
    with contextlib.closing(receiver), Remote() as remote, Ruled(folder, sending_to(remote, **settings)) as server:
        server.remote, server.changes = remote, changes
        if "engine.kind" in settings:
            server.write_configuration()
            server.ctl("--config", server.config, "schema", "create")
        yield server.begin()


def test_a_notice_in_place_of_the_bounce_names_every_failure(sending):
    [user] = sending.users(1)
    sending.remote.replies = dict.fromkeys(["one@example.net", "two@example.net"], "550 5.1.1 Unknown")
    sending.use_one("result", "result: bounced", "{notify: {to: sender, subject: '${recipient}', text: Lost}}, discard")
    submit(sending, user, list(sending.remote.replies))
    assert sorted(one["Subject"] for one in inbox(sending, user, 2)) == list(sending.remote.replies)
    sending.remote.replies = {}


def test_rules_see_the_reply_and_keep_failed_mail(sending):
    user, watcher = sending.users(2)
    sending.remote.replies = {
        "blocked@example.net": "554 5.7.1 Listed",
        "gone@example.net": "550 5.1.1 Unknown",
        "slow@example.net": "451 4.2.0 Later",
    }
    sending.use(f"""
        - {{name: a, stage: result, then: {{notify: {{to: {watcher}, subject: '${{status}}', text: '${{reply}}'}}}}}}
        - {{name: b, stage: result, if: {{result: bounced, reply: '554 *'}}, then: {{store: blocked}}}}
        - {{name: c, stage: result, if: {{status: '5.*', login: {user}}}, then: {{store_copy: failed}}}}
    """)
    submit(sending, user, [*sending.remote.replies, "fine@example.net"])
    until_attempted(sending, attempts=3)
    sending.remote.replies = {}
    notices = inbox(sending, watcher, 5)
    until(lambda: not queued(sending))
    assert sorted(one["Subject"] for one in notices) == ["2.0.0", "2.0.0", "4.2.0", "5.1.1", "5.7.1"]
    [report] = inbox(sending, user, 1)
    assert list(statuses(report)) == ["gone@example.net"]
    [blocked], [failed] = kept(sending, "blocked"), kept(sending, "failed")
    assert (blocked["reason"], failed["reason"]) == ("rule b: 554 5.7.1 Listed", "rule c: 550 5.1.1 Unknown")
    sending.ctl("repository", "release", "blocked", blocked["id"])
    until(lambda: "blocked@example.net" in sending.remote.recipients())
    assert sending.remote.recipients().count("fine@example.net") == 1


@pytest.fixture(params=["rocksdb", pytest.param("postgresql", marks=pytest.mark.full)])
def store(request):
    """The settings of a row store."""
    if request.param == "rocksdb":
        yield {}
        return
    postgresql = request.getfixturevalue("postgresql")
    with postgresql.keyspace() as database:
        yield postgresql.settings(database)


def test_events_reach_the_submitter_or_the_operator(tmp_path, store):
    with hooked(tmp_path, "relayed,delayed,bounced", {"server.operator": "root@example.org", **store}) as server:
        user, local = server.users(2)
        server.add_user("root@example.org")
        server.remote.replies = {"gone@example.net": "550 5.1.1 Unknown", "slow@example.net": "451 4.2.0 Later"}
        mail = submit(server, user, [*server.remote.replies, local], options=["ENVID=a+2Bb"])
        until_attempted(server, attempts=3)
        del server.remote.replies["slow@example.net"]
        by_event = {one["event"]: one for account, one in server.changes(3) if account == user}
        assert by_event["bounced"].pop("peer") and by_event["bounced"] == {
            "event": "bounced",
            "mail": mail,
            "message_id": "<m@example.org>",
            "envelope_id": "a+b",
            "sender": user,
            "recipient": "gone@example.net",
            "final_recipient": "gone@example.net",
            "status": "5.1.1",
            "reply": "550 5.1.1 Unknown",
        }
        assert by_event["delayed"]["recipient"] == by_event["relayed"]["recipient"] == "slow@example.net"
        server.use_one("data", "", "bounce")
        assert server.send_forged(local, user).startswith("250 ")
        [(account, change)] = server.changes(4)[3:]
        assert (account, change["event"], change["recipient"]) == ("root@example.org", "bounced", local)
        assert server.alarms() == []


@pytest.mark.full
def test_a_crash_in_the_stage_repeats_it_but_not_the_delivery(tmp_path):
    entered, killed = threading.Event(), threading.Event()
    with Remote() as slow:
        slow.on_connect = lambda: (entered.set(), killed.wait(60), "220")[-1]
        script = f'holdfast.condition("slow", function() holdfast.http("GET", "http://{slow.address}/") end)'
        (tmp_path / "slow.lua").write_text(script)
        with hooked(tmp_path, "relayed", {"extensions.scripts": tmp_path / "slow.lua"}) as server:
            [user] = server.users(1)
            server.use("""
                - {name: a, stage: result, if: {lua: slow}, then: log}
                - {name: b, stage: result, then: {store_copy: sent}}
            """)
            submit(server, user, "fine@example.net")
            assert entered.wait(60)
            server.kill()
            killed.set()
            server.start()
            assert server.changes(1)[0][1]["event"] == "relayed"
            assert len(kept(server, "sent")) == len(server.remote.mails) == 1
