"""Running out of threads, processes, descriptors or memory only delays mail."""

import contextlib
import os
import resource
import socket
import subprocess
import time

import pytest
from children import TLS, descendants, forwarding, open_site

from support import control
from support.patience import until
from support.sending import queued, submit
from support.transport import Client

READERS = [f"reader@d{number}.test" for number in range(60)]


@pytest.fixture
def newsletter(site, names):
    """The site, with a host name for each reader, so that no two share a connection."""
    names.add(*(f"{reader.partition('@')[2]}. A 127.0.0.1" for reader in READERS))
    site.settings["outbound.host_concurrency"] = 100
    return site


def assert_all_arrives(site, peer):
    until(lambda: not queued(site), 120)
    assert sorted(to for recipients, _ in peer.mails for to in recipients) == sorted(READERS)
    assert not peer.plain_mails


def health(site):
    return site.ctl("health", check=False).stdout


def count_of(site, what):
    return len(os.listdir(f"/proc/{site.process.pid}/{what}"))


@contextlib.contextmanager
def with_spare_tasks(site, spare):
    """Starts it. The limit counts by user and spares root, so it gets a user id that nothing else has."""
    user = ["setpriv", f"--reuid={1_000_000 + os.getpid()}", "--securebits=+no_setuid_fixup"]

    def allow(count):
        for pid in (site.process.pid, *descendants(site)):
            subprocess.run([*user, "prlimit", f"--pid={pid}", f"--nproc={count}:"], check=pid == site.process.pid)

    site.settings["user"] = ""
    open_site(site, prefix=[*user, "--inh-caps=+dac_override", "--ambient-caps=+dac_override"])
    allow(count_of(site.settle(), "task") + spare)
    try:
        yield
    finally:
        allow(1000)  # LeakSanitizer needs a thread at the end


@pytest.mark.ci
def test_mail_to_many_slow_receivers_arrives_with_few_tasks(newsletter, peer):
    peer.script["GREETING"] = lambda _: time.sleep(0.3)
    with with_spare_tasks(newsletter, 16):
        submit(newsletter, READERS)
        assert_all_arrives(newsletter, peer)
        assert "raise the limit on tasks" in health(newsletter)


@pytest.mark.ci
def test_work_goes_on_without_any_further_thread(site):
    with with_spare_tasks(site, 0):
        users = [{"address": f"user{number}@example.org", "password_hash": "{PLAIN}holdfast"} for number in range(40)]
        control.succeed(site.data, "POST", "/v1/user-records", {"users": users})
        site.deliver("Subject: Hello\r\n\r\ntext\r\n", to="user39@example.org")
        with site.imap("user39@example.org") as client:
            assert client.select() == ("OK", [b"1"])
        assert "raise the limit on tasks" in health(site)


@pytest.mark.full
def test_children_keep_to_their_share_of_the_memory(newsletter, peer):
    newsletter.settings |= {"memory.limit": "128 MiB", "outbound.idle_timeout": "5 min"}
    peer.script["END"] = lambda _: peer.stalled.wait() and None
    open_site(newsletter)
    submit(newsletter, READERS)
    try:
        until(lambda: len(peer.mails) >= 25)
        assert len(descendants(newsletter, TLS)) == 25
    finally:
        peer.stalled.set()

    assert_all_arrives(newsletter, peer)
    until(lambda: len(descendants(newsletter, TLS)) <= 32, 20)

    # Attempts that end together can close more idle sessions than needed, so single attempts fill the whole share.
    for reader in READERS[:33]:
        submit(newsletter, [reader])
        until(lambda: not queued(newsletter), every=0.02)
    until(lambda: len(descendants(newsletter, TLS)) == 32, 20)


def test_clients_cannot_take_the_descriptors_of_the_store(site):
    site.settings |= {"rocksdb.write_buffer": "1 MiB", "net.max_connections_per_address": 1000}
    open_site(site, prefix=["prlimit", "--nofile=256"])
    with site.lmtp() as early, contextlib.ExitStack() as crowd:
        for _ in range(256):
            last = crowd.enter_context(socket.create_connection(("127.0.0.1", site.port("smtp")), timeout=60))
        assert last.recv(100).startswith(b"421 ")

        # This fills the write buffer several times, and each needs new files.
        for _ in range(150):
            body = "".join(os.urandom(200).hex() + "\r\n" for _ in range(120))
            early.sendmail("sender@example.net", ["alice@example.org"], f"Subject: bulk\r\n\r\n{body}")
        assert "file descriptors ran short" in health(site)

    until(lambda: count_of(site, "fd") < 150)
    with site.imap() as client:
        assert client.select() == ("OK", [b"150"])


@pytest.mark.usefixtures("web")
def test_a_lookup_without_a_socket_is_no_missing_policy(tmp_path, names, peer):
    def use_up_descriptors(_query):
        resource.prlimit(client.process.pid, resource.RLIMIT_NOFILE, (3, usual[1]))
        return True

    # The lookup of the MX record has its socket by then, and that of the policy comes next.
    usual = resource.getrlimit(resource.RLIMIT_NOFILE)
    with forwarding(names, use_up_descriptors), Client(tmp_path, names, mx_port=peer.port) as client:
        answer = client.send()
        resource.prlimit(client.process.pid, resource.RLIMIT_NOFILE, usual)
    assert answer["outcome"] == "deferred" and "policy cannot be fetched" in answer["reply"]
