"""What an operator learns without asking: mail about findings, the silence of the ping, and failed periodic tasks."""

import email
import http.server
import re
import threading

import pytest

from support.damage import cut_head
from support.findings import findings, wait_for_finding, wait_until_healthy
from support.milter import Milter
from support.patience import code_of, timed, until
from support.server import Server
from support.smtp_peer import Peer

ALICE, BOB = "alice@example.org", "bob@example.org"
QUICK = {"server.operator": ALICE, "health.mail_interval": "100 ms", "health.notify_after": "1 s"}


class Monitor(http.server.ThreadingHTTPServer):
    def __init__(self):
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(handler):
                self.paths.append(handler.path)
                handler.send_response(200)
                handler.end_headers()

            def log_message(handler, *_):
                pass

        super().__init__(("127.0.0.1", 0), Handler)
        self.paths = []
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


def notices(server):
    with server.imap(ALICE) as client:
        count = int(client.select("INBOX")[1][0])
        return [email.message_from_bytes(client.fetch(str(n + 1), "BODY[]")[1][0][1]) for n in range(count)]


def send_in(server):
    with server.smtp() as client:
        return client.sendmail("sender@example.net", [BOB], "Subject: in\r\n\r\ntext\r\n")


@pytest.mark.full
@pytest.mark.parametrize("despite_warnings", ["yes", "no"])
def test_a_lasting_warning_gives_one_mail_and_one_when_it_clears_and_may_silence_the_ping(tmp_path, despite_warnings):
    with Milter() as milter, Monitor() as monitor:
        url = f"http://127.0.0.1:{monitor.server_port}/ping/secret"
        ping = {"health.ping_url": url, "health.ping_despite_warnings": despite_warnings}
        with Server(tmp_path, QUICK | ping | {"milter.servers": milter.address}) as server:
            server.start().add_domain("example.org")
            server.add_user(ALICE)
            server.add_user(BOB)
            until(lambda: len(monitor.paths) > 1)
            milter.answers["O"] = [None]
            assert code_of(timed(send_in, server)[0]) == 451
            # One more ping may be under way. The notice then takes ten of its intervals.
            pings = len(monitor.paths) + 1
            [notice] = until(lambda: notices(server))
            assert re.fullmatch(r"mail.example.org: needs attention: .*filter is failing[^;]*", notice["Subject"])
            assert notice["Auto-Submitted"] == "auto-generated"
            assert "filter is failing" in notice.get_payload()
            timed(send_in, server)
            if despite_warnings == "yes":
                until(lambda: len(monitor.paths) > pings + 15)
            else:
                assert len(monitor.paths) <= pings
            assert len(notices(server)) == 1

            # A new process still knows what the operator was told.
            milter.reset()
            server.restart()
            _, notice = until(lambda: len(found := notices(server)) > 1 and found)
            assert re.match(r"mail.example.org: cleared: .*filter is failing", notice["Subject"])
            assert "filter is failing" in notice.get_payload()
            pings = len(monitor.paths)
            until(lambda: len(monitor.paths) > pings + 15)
            assert len(notices(server)) == 2 and set(monitor.paths) == {"/ping/secret"}
            assert "secret" not in server.log_text()


def test_an_operator_who_does_not_exist_is_a_finding_before_any_other(tmp_path):
    with Server(tmp_path, QUICK | {"domains": "example.org"}) as server:
        wait_for_finding(server.start(), "set server.operator")
        server.add_user(ALICE)
        wait_until_healthy(server)


def test_a_full_mailbox_of_the_operator_is_a_finding_and_delays_the_notice(tmp_path):
    with Milter() as milter, Server(tmp_path, QUICK | {"milter.servers": milter.address}) as server:
        server.start().add_domain("example.org")
        server.add_user(ALICE)
        server.add_user(BOB)
        server.ctl("user", "quota", ALICE, "10", "0")
        milter.answers["O"] = [None]
        timed(send_in, server)
        wait_for_finding(server, "make room in the mailbox of server.operator")
        server.ctl("user", "quota", ALICE, "0", "0")
        until(lambda: any("filter is failing" in notice.get_payload() for notice in notices(server)))
        until(lambda: len(findings(server)) == 1)


def test_health_says_when_the_relay_refuses_every_mail(tmp_path):
    with Peer(RCPT="550 5.7.1 Client host blocked") as peer:
        settings = {"domains": "example.org", "outbound.enabled": "yes", "outbound.relay": f"127.0.0.1:{peer.port}"}
        with Server(tmp_path, settings) as server:
            server.start().add_user(ALICE)

            def send_and_await_bounces(*domains):
                count = len(notices(server)) + len(domains)
                with server.submission() as client:
                    for domain in domains:
                        client.sendmail(ALICE, f"far@{domain}.example", f"From: {ALICE}\r\n\r\ntext\r\n")
                until(lambda: len(notices(server)) == count)

            send_and_await_bounces(*"aa")
            assert not findings(server)
            send_and_await_bounces("a")
            wait_for_finding(server, "Client host blocked")
            peer.script.clear()
            with server.submission() as client:
                client.sendmail(ALICE, "far@a.example", f"From: {ALICE}\r\n\r\ntext\r\n")
            wait_until_healthy(server)


@pytest.mark.parametrize("url", ["example.net/ping", "https://user:secret@example.net/"])
def test_a_bad_ping_url_is_refused(tmp_path, url):
    server = Server(tmp_path, {"health.ping_url": url}).start(wait=False)
    assert server.process.wait(120) == 78 and "health.ping_url" in server.log_text()


def test_a_periodic_task_that_has_failed_is_a_finding_until_it_succeeds(tmp_path):
    with Server(tmp_path, {"domains": "example.org"}) as server:
        server.start().add_user(ALICE)
        _, put_back = cut_head(server, ALICE)
        assert server.ctl("task", "await", server.ctl_json("task", "submit", "scrub")["id"], check=False).returncode
        put_back()
        wait_for_finding(server, "the periodic task scrub has failed")
        assert "holdfastctl task submit scrub" in findings(server)[0]
        server.ctl("task", "submit", "scrub")
        wait_until_healthy(server)


def test_a_periodic_task_that_no_node_takes_is_a_finding(tmp_path):
    with Server(tmp_path, {"tasks.at_once": 0, "tasks.tidy_interval": "100 ms"}) as server:
        server.start()
        until(lambda: server.ctl_json("task", "list")["tasks"])
        assert not findings(server)
        with server.reloaded({"tests.clock_ahead": "2 h"}):
            wait_for_finding(server, "task tidy has been waiting for 2 h")
