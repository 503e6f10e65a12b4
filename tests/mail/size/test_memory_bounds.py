"""Memory follows the request. The ceiling counts exactly, also under a sanitizer, so the tests set it low."""

import email.utils
import re
import smtplib
import subprocess

import pytest

from support import control
from support.jmap import Jmap
from support.large_mail import Imap, large_mail, reading_at_most
from support.patience import until
from support.server import HOLDFASTD, Server

ALICE, BOB = "alice@example.org", "bob@example.org"
COUNT = 1100
TO = "To: " + ("a@b.example," * 6 + "\r\n ") * 69 + "a@b.example\r\n"
DIGEST = (
    "Message-ID: <d@x>\r\nContent-Type: multipart/digest; boundary=b\r\n\r\n"
    + f"--b\r\n\r\n{TO}\r\ntext\r\n" * 200
    + "--b--\r\n"
)


def report(n):
    """Later ones are dated earlier, and each second one answers the one before."""
    reply = "" if n % 2 else f"References: <{n - 1}@x>\r\n"
    date = email.utils.formatdate(2e9 - n)
    return f"Subject: Report {n}\r\nDate: {date}\r\nMessage-ID: <{n}@x>\r\n{reply}\r\nbudget\r\n".encode()


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    settings = {"memory.limit": "256 MiB", "memory.per_operation": "12 MiB", "content.watch_rate": 0, "search.rate": 0}
    with Server(tmp_path_factory.mktemp("bounds"), settings | {"content.compression": "zstd"}).start() as server:
        server.add_domain("example.org")
        for user in (ALICE, BOB):
            server.add_user(user)
        with Imap(server.port("imap"), ALICE) as client:
            client.append([report(n) for n in range(1, COUNT + 1)])
        yield server


def test_sort_keys_outlast_a_restart_and_follow_changes(node):
    def check(uids):
        with node.imap() as client:
            client.select()
            assert client.uid("SORT", "(DATE)", "UTF-8", "ALL")[1][0].split() == [b"%d" % n for n in reversed(uids)]
            threads = b"".join(b"(%d %d)" % (n, n + 1) for n in reversed(uids[::2]))
            assert client.uid("THREAD", "REFERENCES", "UTF-8", "ALL")[1] == [threads]

    check(range(1, COUNT + 1))
    with Imap(node.port("imap"), ALICE, "INBOX") as client:
        client("STORE 1:2 +FLAGS (\\Deleted)")
        client("EXPUNGE")
        client.append([report(COUNT + 1), report(COUNT + 2)])
    node.restart()
    check(range(3, COUNT + 3))
    assert node.metric("summary_cache_misses_total") < 10


def test_thread_reads_no_content(node):
    with Imap(node.port("imap"), BOB, "INBOX") as client:
        client.append([large_mail(300_000)] * 10)
        until(lambda: not node.metric("index_accounts_waiting"))
        with reading_at_most(node, 300_000):
            client("THREAD REFERENCES UTF-8 ALL")


def test_a_search_of_many_folders_after_a_large_change_stays_under_the_ceiling(node):
    with Imap(node.port("imap"), ALICE, "INBOX") as client:
        for n in range(40):
            client(f"CREATE Clients/{n}")
            client.append([b"Subject: Client\r\n\r\nyearly meeting\r\n"], f"Clients/{n}")
        until(lambda: not node.metric("index_accounts_waiting"))
        client("COPY 1:* Clients/0")
    assert len(Jmap(node, ALICE).call("Email/query", filter={"text": "yearly meeting"})["ids"]) == 40


def test_a_digest_with_many_addresses_stays_under_the_ceiling(node):
    assert node.deliver(DIGEST, BOB) == {}


def test_mail_to_all_staff_takes_no_memory_for_each(node):
    staff = [f"staff{n}@example.org" for n in range(30)]
    for user in staff:
        node.add_user(user)
    with node.smtp() as client:
        assert client.sendmail("sender@example.net", staff, large_mail(1_000_000)) == {}
    assert all(node.folders(user)["INBOX"]["messages"] == 1 for user in staff)


@pytest.mark.alarms
@pytest.mark.settings({"memory.per_operation": "1 MiB"})
def test_past_the_ceiling_mail_is_deferred_and_the_server_goes_on(server):
    with server.smtp() as client, pytest.raises(smtplib.SMTPResponseException) as refusal:
        client.sendmail("sender@example.net", BOB, DIGEST)
    assert refusal.value.smtp_code // 100 == 4 and "memory-ceiling-passed" in server.log_text()
    status, [text] = server.imap().append("INBOX", None, None, DIGEST.encode())
    assert status == "NO" and b"[UNAVAILABLE]" in text and b"memory.per_operation" in text
    assert server.deliver(report(1), BOB) == {}


def test_the_vault_is_paged_within_one_expunge(node):
    node.add_user(user := "carol@example.org")
    with Imap(node.port("imap"), user, "INBOX") as client:
        client.append([report(n) for n in range(25)])
        client("STORE 1:* +FLAGS (\\Deleted)")
        client("EXPUNGE")
    path, after, paged = f"/v1/users/{user}/vault", "start", []
    while after:
        page = control.get(node.data, f"{path}?limit=10&after={after}")
        paged, after = paged + page["messages"], page.get("next")
    assert len(paged) == 25 and paged == control.get(node.data, path)["messages"]
    assert control.request(node.data, "GET", f"{path}?after=soon")[0] == 422


def test_a_limit_that_is_too_small_is_refused(bare_server):
    bare_server.settings = {"memory.limit": "512"}
    bare_server.write_configuration()
    done = subprocess.run([HOLDFASTD, "--config", bare_server.config, "--check"], capture_output=True, text=True)
    assert done.returncode and re.search("memory.limit: .* at least 128 MiB", done.stderr)
