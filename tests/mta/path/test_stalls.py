"""Mail that hangs, or that is large, does not stop other users."""

import concurrent.futures
import smtplib
import threading

from support.jmap import Jmap
from support.jmap_sending import draft, send
from support.milter import Milter, packet
from support.patience import until
from support.ruled import Ruled
from support.sending import inbox, incoming, sending_to
from support.smtp_peer import Remote

LARGE = incoming(body=("x" * 98 + "\r\n") * 10_000)


def hang_until(event, entered, answer):
    def hang(*_):
        entered.append(True)
        assert event.wait(240)
        return answer

    return hang


def test_sends_that_wait_for_a_milter_leave_the_threads_for_reading(tmp_path):
    goes_on, entered = threading.Event(), []
    with Milter() as milter, Ruled(tmp_path, {"milter.servers": milter.address, "milter.timeout": "4 min"}) as server:
        server.settings["lanes.bulk"] = 2
        alice, bob = server.begin().users(2)
        server.send(bob)
        user = Jmap(server, alice)
        drafts = [draft(user, to=bob) for _ in range(2)]
        milter.answers["E"] = hang_until(goes_on, entered, [packet("a")])
        with concurrent.futures.ThreadPoolExecutor() as pool:
            sends = [pool.submit(send, user, one) for one in drafts]
            try:
                until(lambda: len(entered) == 2)
                assert len(inbox(server, bob)) == 1 and not any(one.done() for one in sends)
            finally:
                goes_on.set()
        assert all(one.result() for one in sends)
        until(lambda: server.counts(bob) == [3])


def test_servers_that_hang_delay_neither_local_copies_nor_large_incoming_mail(tmp_path):
    goes_on, entered = threading.Event(), []
    limits = {"outbound.concurrency": 1, "smtp.memory_budget": "2 MiB"}
    with Remote() as remote, Ruled(tmp_path, sending_to(remote, **limits)) as server:
        alice, bob = server.begin().users(2)
        remote.on_connect = hang_until(goes_on, entered, "220 remote")
        large = LARGE.replace(b"ann@example.net", alice.encode())
        try:
            with server.submission(alice) as client:
                client.sendmail(alice, ["ann@remote.example"], large)
                until(lambda: entered)
                client.sendmail(alice, [bob, "ann@remote.example"], large)
            until(lambda: server.counts(bob) == [1])
            assert not remote.mails
        finally:
            goes_on.set()
        until(lambda: len(remote.mails) == 2)


def test_large_mail_beyond_the_budget_waits_or_is_deferred_and_small_mail_passes(tmp_path):
    goes_on, entered = threading.Event(), []
    with Milter() as milter, Ruled(tmp_path, {"milter.servers": milter.address, "milter.timeout": "4 min"}) as server:
        server.settings["smtp.memory_budget"] = "20 MiB"  # half of it holds the five copies of two mails
        [alice] = server.begin().users(1)
        milter.answers["E"] = hang_until(goes_on, entered, [packet("a")])

        def send_large():
            return server.send(alice, LARGE, client=smtplib.SMTP("127.0.0.1", server.port("smtp"), timeout=240))

        with concurrent.futures.ThreadPoolExecutor(36) as pool:
            sends = [pool.submit(send_large) for _ in range(36)]
            try:
                until(lambda: len(entered) == 2 and sum(one.done() for one in sends) >= 2)
                assert server.send_lmtp([alice])[0].startswith("250 ")
                assert len(entered) == 2 and server.metric("mail_memory_reserved_bytes") <= 10 << 20
            finally:
                goes_on.set()
        codes = [one.result()[:3] for one in sends]
        assert set(codes) == {"250", "451"} and server.counts(alice) == [1 + codes.count("250")]
        until(lambda: server.metric("mail_memory_reserved_bytes") == 0)
