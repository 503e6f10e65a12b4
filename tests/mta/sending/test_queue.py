"""The queue keeps mail until each recipient is settled, whatever the other server or this one does."""

import threading
import time

import pytest

from support.patience import until
from support.sending import QUICK_RETRIES, inbox, message, queued, send_with, statuses, submit, until_attempted
from support.server import Server
from support.smtp_peer import CUT, Remote

GREYLISTED = "450 4.7.1 Greylisted"


def duplicates(server, cause):
    return server.metric(f'queue_possible_duplicates_total{{cause="{cause}"}}')


def trace(server, name):
    return [(step["step"], step["outcome"], step["detail"]) for step in server.ctl_json("trace", name)["steps"]]


@pytest.mark.parametrize("lines", [1, 30000], ids=["in a row", "in the content store"])
def test_mail_reaches_outside_and_local_recipients_unchanged(start, remote, lines):
    server = start()
    content = message(body=".a line with a dot\r\n" * lines, fields="Message-ID: <one@example.org>\r\n")
    name = submit(server, ["x@one.example", "y@two.example", "z@ONE.example", "bob@example.org"], content)
    until(lambda: len(remote.recipients()) == 3 and not queued(server))
    assert sorted(len(mail.recipients) for mail in remote.mails) == [1, 2]
    assert all(mail.sender == "alice@example.org" and mail.content.endswith(content) for mail in remote.mails)
    [copy] = inbox(server, "bob@example.org", 1)
    assert copy["Delivered-To"] == "bob@example.org" and name in copy["Received"]
    for asked in (name, "<one@example.org>"):
        steps = trace(server, asked)
        assert sum(step[:2] == ("remote", "delivered") and "Queued as R" in step[2] for step in steps) == 3
        assert ("mailbox", "there") in [step[:2] for step in steps]
    assert server.alarms() == []


def test_each_recipient_has_its_own_fate(start, remote):
    server = start(QUICK_RETRIES)
    remote.replies = {"late@example.net": GREYLISTED, "gone@example.net": "550 5.1.1 No such user"}
    name = submit(server, ["now@example.net", "late@example.net", "gone@example.net"])
    [row] = until_attempted(server, attempts=3)
    assert (row["recipient"], row["state"], row["last_reply"]) == ("late@example.net", "deferred", GREYLISTED)
    assert row["next_attempt_us"] > row["accepted_us"]
    shown = server.ctl_json("queue", "show", name)["recipients"]
    assert [row["state"] for row in shown] == ["failed", "deferred", "delivered"]
    remote.replies = {}
    until(lambda: len(remote.mails) >= 2 and not queued(server))
    assert remote.recipients() == ["late@example.net", "now@example.net"]
    [report] = inbox(server, count=1)
    assert list(statuses(report)) == ["gone@example.net"]


@pytest.mark.full
def test_the_delay_doubles_up_to_its_maximum(start, remote):
    server = start({"queue.retry_min": "10 min", "queue.retry_max": "1 h"})
    remote.replies["*"] = GREYLISTED
    submit(server, "x@example.net")
    for attempt, minutes in enumerate([10, 20, 40, 60, 60], 1):
        [row] = until_attempted(server, attempts=attempt)
        assert minutes - 1 < (row["next_attempt_us"] / 1e6 - time.time()) / 60 <= minutes * 1.1
        server.ctl("queue", "flush", "--all")


def test_accepted_mail_survives_a_kill(start, remote):
    server = start(QUICK_RETRIES)
    remote.replies["*"] = GREYLISTED
    addresses = sorted(f"user{number}@example.net" for number in range(60))
    with server.submission() as client:
        for address in addresses:
            send_with(client, address, message(body="x" * 900 + "\r\n"))
        server.kill()
        client.close()
    remote.replies = {}
    server.start()
    until(lambda: not queued(server))
    assert remote.recipients() == addresses


def test_a_lost_reply_is_retried_and_counted(start, remote):
    server = start(QUICK_RETRIES)
    remote.on_mail = lambda mail: remote.accept(mail) if remote.mails else (remote.accept(mail), CUT)[1]
    name = submit(server, "x@example.net")
    until(lambda: duplicates(server, "lost_reply") == 1)
    assert len(remote.mails) == 2
    assert "possible duplicate: the reply to an earlier attempt was lost" in trace(server, name)[-1][2]


def test_a_kill_before_the_reply_is_recorded_is_counted(start, remote):
    server = start()
    killed = threading.Event()

    def accept_after_the_kill(mail):
        reply = remote.accept(mail)
        killed.wait(60)
        return reply

    remote.on_mail = accept_after_the_kill
    submit(server, "x@example.net")
    until(lambda: remote.mails)
    server.kill()
    killed.set()
    server.start()
    until(lambda: duplicates(server, "unrecorded_reply") == 1)
    assert len(remote.mails) == 2


def test_a_stop_interrupts_a_stalled_attempt_and_the_start_repeats_it(start, remote):
    server = start()
    connected, stopped = threading.Event(), threading.Event()
    remote.on_connect = lambda: (connected.set(), stopped.wait(60), "220 remote")[2]
    submit(server, "x@example.net")
    assert connected.wait(60)
    server.stop()
    stopped.set()
    server.start()
    until(lambda: not queued(server))
    assert remote.recipients() == ["x@example.net"]


def write_routes(server, text):
    path = server.folder / "routes.yaml"
    path.write_text(text)
    return {"outbound.routes_file": path}


def test_a_stalled_destination_delays_no_other(bare_server, start, remote):
    with Remote() as stalled:
        ended = threading.Event()
        stalled.on_connect = lambda: (ended.wait(120), "220 stalled")[1]
        routes = write_routes(bare_server, f"- name: a\n  recipients: stalled.example\n  relay: {stalled.address}\n")
        server = start({"outbound.concurrency": "4", **routes})
        with server.submission() as client:
            for number in range(30):
                send_with(client, f"user{number}@stalled.example", message())
            send_with(client, "x@example.net", message())
        until(lambda: remote.mails)
        assert not stalled.mails
        ended.set()
        until(lambda: len(stalled.mails) == 30)


def test_a_dead_destination_is_not_tried_for_every_mail(start, remote):
    server = start()
    connections = []
    remote.on_connect = lambda: (connections.append(1), "421 4.3.2 Closed")[1]
    with server.submission() as client:
        for number in range(40):
            send_with(client, f"user{number}@example.net", message())
    rows = until_attempted(server, 40)
    assert len(connections) < 10
    assert all("421 4.3.2 Closed" in row["last_reply"] for row in rows)
    remote.on_connect = lambda: "220 remote"
    server.ctl("queue", "flush", "--all")
    until(lambda: len(remote.mails) == 40)


def test_concurrency_and_rate_are_limited_per_destination(start, remote):
    server = start({"outbound.destination_concurrency": "3", "outbound.destination_rate": "1200"})
    running, peaks, overlap = [], [], threading.Event()

    def accept_slowly(mail):
        running.append(1)
        peaks.append(len(running))
        if len(running) > 1:
            overlap.set()
        overlap.wait(60)
        time.sleep(0.3 if len(peaks) < 10 else 0)
        running.pop()
        return remote.accept(mail)

    remote.on_mail = accept_slowly
    begun = time.monotonic()
    with server.submission() as client:
        for number in range(50):
            send_with(client, f"user{number}@example.net", message())
    until(lambda: len(remote.mails) == 50)
    assert 2 <= max(peaks) <= 3
    assert time.monotonic() - begun >= 49 / 20


def test_urgent_mail_overtakes_waiting_mail(start, remote):
    server = start({"outbound.destination_concurrency": "1"})
    connected, go = threading.Event(), threading.Event()
    remote.on_connect = lambda: (connected.set(), go.wait(60), "220 remote")[2]
    submit(server, "first@example.net")
    assert connected.wait(60)
    for name, priority in [("low", -4), ("normal", 0), ("high", 6)]:
        submit(server, f"{name}@example.net", options=[f"MT-PRIORITY={priority}"])
    go.set()
    until(lambda: len(remote.mails) == 4)
    assert [next(iter(mail.recipients))[:-12] for mail in remote.mails] == ["first", "high", "normal", "low"]


def test_future_release_waits_for_its_time_across_a_restart(start, remote):
    server = start()
    arrived = []
    remote.on_mail = lambda mail: (arrived.append(time.time()), remote.accept(mail))[1]
    begun = time.time()
    submit(server, "soon@example.net", options=["HOLDFOR=3"])
    tomorrow = time.strftime("%Y-%m-%dT%H:%M:%S+02:00", time.gmtime(begun + 86400 + 7200))
    submit(server, ["later@example.net", "bob@example.org"], options=[f"HOLDUNTIL={tomorrow}"])
    server.restart()
    server.ctl("queue", "flush", "--all")
    until(lambda: remote.mails)
    rows = until_attempted(server, 2, attempts=0)
    assert remote.recipients() == ["soon@example.net"] and arrived[0] >= begun + 3
    assert {(row["state"], row["next_attempt_us"] // 10**6) for row in rows} == {("scheduled", int(begun) + 86400)}
    assert inbox(server, "bob@example.org") == []


def test_health_reports_overdue_mail_until_it_leaves(start, remote):
    server = start({**QUICK_RETRIES, "queue.overdue_after": "1 s"})
    remote.replies["*"] = GREYLISTED
    submit(server, "x@example.net")
    until(lambda: "overdue" in str(server.ctl_json("health")))
    remote.replies = {}
    until(lambda: "overdue" not in str(server.ctl_json("health")))


@pytest.mark.embedded("another node may send what a shared queue holds")
def test_health_reports_queued_mail_after_sending_is_switched_off(start):
    server = start({"outbound.hold": "yes"})
    submit(server, "x@example.net")
    server.settings["outbound.enabled"] = "no"
    server.restart()
    until(lambda: "outbound.enabled is off" in str(server.ctl_json("health")))
    until_attempted(server, attempts=0)


def test_outbound_hold_keeps_only_outside_mail(start, remote):
    server = start({"outbound.hold": "yes", "queue.overdue_after": "1 ms"})
    submit(server, ["x@example.net", "bob@example.org"])
    assert inbox(server, "bob@example.org", 1)
    [row] = until_attempted(server, attempts=0)
    assert (row["state"], row["next_attempt_us"], remote.mails) == ("held", None, [])
    # The queue may have looked at the mail within its first millisecond.
    server.ctl("queue", "flush", "--all")
    until(lambda: "outbound.hold is holding" in str(server.ctl_json("health")))
    server.settings["outbound.hold"] = "no"
    server.reload()
    server.ctl("queue", "flush", "--all")
    until(lambda: remote.mails)


@pytest.mark.parametrize("options", [[], ["--keep-uidvalidity"]])
def test_a_restored_queue_starts_on_hold(start, remote, tmp_path, options):
    server = start({**QUICK_RETRIES, "content.store": "file"})
    remote.replies["*"] = GREYLISTED
    contents = [message(), message(body="a long line\r\n" * 30000)]
    for content in contents:
        submit(server, "x@example.net", content)
    server.ctl("backup", tmp_path / "backups")
    server.stop()
    (tmp_path / "second").mkdir()
    with Server(tmp_path / "second", server.settings) as restored:
        restored.ctl("restore", *options, tmp_path / "backups", restored.data)
        remote.replies = {}
        restored.start().restart()
        rows = until_attempted(restored, 2, attempts=0)
        assert [(row["state"], "restored" in row["possible_duplicate"]) for row in rows] == [("held", True)] * 2
        submit(restored, "fresh@example.net")
        until(lambda: remote.mails)
        assert remote.recipients() == ["fresh@example.net"]
        assert "overdue" not in str(restored.ctl_json("health"))
        restored.settings["queue.overdue_after"] = "1 ms"
        restored.restart()
        until(lambda: "2 queued deliveries are overdue" in str(restored.ctl_json("health")))
        restored.ctl("queue", "release", "--all")
        until(lambda: duplicates(restored, "restore") == 2)
        until(lambda: "overdue" not in str(restored.ctl_json("health")))
        assert all(any(mail.content.endswith(content) for mail in remote.mails) for content in contents)


def test_queued_content_is_encrypted_like_stored_mail(bare_server, start, remote):
    keys = bare_server.folder / "keys"
    keys.write_text("one " + "ab" * 32 + "\n")
    keys.chmod(0o600)
    server = start({"content.key_file": keys, "content.compression": "none"})  # zstd alone could hide the sentence
    remote.replies["*"] = GREYLISTED
    submit(server, "x@example.net", message(body="a-secret-sentence\r\n"))
    until_attempted(server)
    assert not any(b"a-secret-sentence" in path.read_bytes() for path in server.data.rglob("*") if path.is_file())
    remote.replies = {}
    server.ctl("queue", "flush", "--all")
    until(lambda: remote.mails)
    assert b"a-secret-sentence" in remote.mails[0].content
