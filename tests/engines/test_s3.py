"""Content in an S3 store: mail goes in and comes out, and whatever the store does, what can be served is
served, nothing acknowledged is lost and nothing is made up."""

import imaplib
import os
import re
import smtplib
import subprocess
import time

import pytest

from support import mbsync
from support.backups import noise
from support.engines import S3
from support.findings import QUICK_PROBES, findings, wait_for_finding, wait_until_healthy
from support.mailbox import Mailbox
from support.nodes import PATIENT_CASSANDRA, nodes_over
from support.on_demand import built
from support.patience import timed
from support.searching import wait_for_index
from support.server import Server

PREFIX = "server/"


def settings(tmp_path, **more):
    return {
        **S3.settings(tmp_path, f"{PREFIX}{tmp_path.name}/"),
        "content.cache": "0",  # what the store does is looked at
        "s3.part_size": "5 MiB",
        **more,
    }


@pytest.fixture
def stored(s3, tmp_path):
    """A server whose content is in the gateway."""
    with Server(tmp_path, settings(tmp_path)) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        yield server


def mail(number, size=100):
    lines = [f"line {n} of mail {number}".ljust(76, ".") for n in range(max(size // 78, 1))]
    return "\r\n".join([f"Subject: mail {number}", "From: <s@example.net>", f"Message-ID: <{number}@s>", "", *lines, ""])


def set_deadline(server, duration):
    server.settings["session.command_deadline"] = duration
    server.reload()


def refusal_to_start(server):
    """What it says as it ends. A node gives the store five seconds, and starts without its answer after that."""
    for _ in range(3):
        before = len(server.log_text())
        try:
            server.start()
        except RuntimeError as ended:
            return str(ended)
        assert re.search("content-store-(unavailable|unclaimed)", server.log_text()[before:]), "it has started"
        server.stop()
    raise AssertionError(f"the store does not answer:\n{server.log_text()}")


def keys(s3, server):
    return [key for key in s3.keys(server.settings["s3.prefix"]) if "/installation/" not in key]


def inbox(server):
    client = server.imap()
    assert client.select("INBOX")[0] == "OK"
    return client


def body(client, number):
    kind, data = client.fetch(str(number), "(BODY.PEEK[])")
    assert kind == "OK", data
    return data[0][1].decode()


def test_every_blob_store_s_suite_passes_on_the_gateway(s3, tmp_path):
    secret = tmp_path / "secret"
    secret.write_text(S3.SECRET_KEY)
    told = {
        "HOLDFAST_S3_ENDPOINT": S3.ENDPOINT,
        "HOLDFAST_S3_BUCKET": S3.BUCKET,
        "HOLDFAST_S3_ACCESS_KEY": S3.ACCESS_KEY,
        "HOLDFAST_S3_SECRET_FILE": str(secret),
    }
    done = subprocess.run([built("src/test_blob_s3")], env={**os.environ, **told}, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    assert sum(map(int, re.findall(r"PASSED  \] (\d+) test", done.stdout + done.stderr))) >= 15


def test_mail_goes_in_and_comes_out(stored, s3):
    large = noise("two parts", 12 << 20).decode()
    stored.deliver(mail(1))
    stored.deliver(large)
    assert len(keys(s3, stored)) == 2
    with inbox(stored) as client:
        assert body(client, 1).endswith(mail(1))
        assert body(client, 2).endswith(large)
        kind, data = client.fetch("2", "(BODY.PEEK[]<6000000.1000>)")
        assert kind == "OK" and data[0][1] in body(client, 2).encode()
    stored.restart()
    with inbox(stored) as client:
        assert body(client, 2).endswith(large)


def test_the_bucket_may_be_named_in_the_host(s3, tmp_path):
    # libcurl takes every name below localhost for the loopback address.
    by_host = {"s3.style": "host", "s3.endpoint": S3.ENDPOINT.replace("127.0.0.1", "s3.localhost")}
    with Server(tmp_path, settings(tmp_path, **by_host)) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        mails = [mail(1), noise("two parts", 12 << 20).decode()]
        for one in mails:
            server.deliver(one)
        assert len(keys(s3, server)) == server.ctl_json("blobs", "audit")["live"] == 2
        with inbox(server) as client:
            assert body(client, 1).endswith(mails[0]) and body(client, 2).endswith(mails[1])


def test_small_mail_kept_among_the_rows_never_meets_the_store(s3, tmp_path):
    with Server(tmp_path, settings(tmp_path, **{"content.inline_max": "8 KiB", "search.batch": 1})) as server:
        server.start()
        server.add_domain("example.org")
        mailbox = Mailbox(server, "alice@example.org")
        server.deliver(noise("large", 100000).decode())
        wait_for_index(mailbox)  # a server that stops waits for the indexer's read
        s3.pause()
        server.deliver(mail(2))
        server.restart()
        with inbox(server) as client:
            assert body(client, 2).endswith(mail(2))
        s3.resume()
        with inbox(server) as client:
            assert body(client, 1).endswith(noise("large", 100000).decode())
        assert len(keys(s3, server)) == 1


def then_a_fetch_ends_the_session(server, number):
    client = server.imap()
    client.select("INBOX")
    with pytest.raises(imaplib.IMAP4.abort, match="UNAVAILABLE"):
        client.fetch(str(number), "(BODY.PEEK[])")


def test_a_store_that_hangs_delays_content_and_nothing_else(stored, s3):
    stored.deliver(mail(1))
    with inbox(stored) as client, stored.lmtp() as sender:
        s3.pause()
        sender.ehlo()
        assert (sender.mail("sender@example.net")[0], sender.rcpt("alice@example.org")[0]) == (250, 250)
        # Without a deadline, a request to the store takes five attempts of ten seconds.
        set_deadline(stored, "1 s")
        (code, _), seconds = timed(sender.data, mail(2))
        assert code == 451 and seconds < 20
        began = time.monotonic()
        then_a_fetch_ends_the_session(stored, 1)
        assert time.monotonic() - began < 20
        set_deadline(stored, "60 s")
        began = time.monotonic()
        assert client.fetch("1", "(UID FLAGS ENVELOPE RFC822.SIZE)")[0] == "OK"
        assert client.store("1", "+FLAGS", "\\Flagged")[0] == "OK"
        assert time.monotonic() - began < 20
        s3.resume()
        assert body(client, 1).endswith(mail(1))
        # The sender comes again with what it was not promised.
        stored.deliver(mail(2))
        client.noop()
        assert client.select("INBOX")[1] == [b"2"]
        assert body(client, 2).endswith(mail(2))
        assert b"\\Flagged" in client.fetch("1", "(FLAGS)")[1][0]


def test_a_store_that_is_down_at_the_start_is_waited_for(stored, s3):
    stored.deliver(mail(1))
    stored.stop()
    s3.kill()
    stored.start()
    assert "content-store-unavailable" in stored.log_text()
    with inbox(stored) as client:
        assert client.fetch("1", "(FLAGS)")[0] == "OK"
        then_a_fetch_ends_the_session(stored, 1)
        with pytest.raises(smtplib.SMTPDataError) as refused:
            stored.deliver(mail(2))
        assert refused.value.smtp_code == 451
        s3.start()
        assert body(client, 1).endswith(mail(1))
        stored.deliver(mail(2))


def test_content_that_is_gone_takes_nothing_with_it(stored, s3):
    stored.deliver(mail(1))
    first = keys(s3, stored)
    stored.deliver(mail(2))
    assert stored.ctl_json("blobs", "audit")["suspect"] == 0
    s3.remove(first[0])
    assert stored.ctl_json("blobs", "audit", check=False)["suspect"] == 1
    stored.ctl("blobs", "tidy")
    with inbox(stored) as client:
        kind, data = client.fetch("1", "(BODY.PEEK[])")
        assert kind == "NO" and b"CORRUPTION" in data[0]
        kind, data = client.fetch("1", "(FLAGS ENVELOPE)")
        assert kind == "OK" and b"mail 1" in data[0]
        assert body(client, 2).endswith(mail(2))
    stored.restart()
    assert re.search(f"content-suspect.*{first[0][-36:]}", stored.log_text())
    with inbox(stored) as client:
        assert client.fetch("1:*", "(UID)")[1] == [b"1 (UID 1)", b"2 (UID 2)"]


def test_sealed_content_does_not_show_and_comes_back(s3, tmp_path):
    key_file = tmp_path / "keys"
    key_file.write_text("2026 " + "0123456789abcdef" * 4 + "\n")
    sealing = {"content.compression": "zstd", "content.key_file": key_file}
    with Server(tmp_path, settings(tmp_path, **sealing)) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        large = mail(2, size=2 << 20)
        server.deliver(mail(1))
        server.deliver(large)
        stored = [s3.get(key) for key in keys(s3, server)]
        assert len(stored) == 2 and not any(b"mail" in content for content in stored)
        assert max(map(len, stored)) < 1 << 20
        server.restart()
        with inbox(server) as client:
            assert body(client, 1).endswith(mail(1))
            assert body(client, 2).endswith(large)
            kind, data = client.fetch("2", "(BODY.PEEK[]<1500000.100>)")
            assert kind == "OK" and len(data[0][1]) == 100 and data[0][1].decode() in body(client, 2)
        # Whoever can write to the bucket cannot change a mail, or put one in another's place.
        one, two = keys(s3, server)
        s3.put(one, s3.get(two))
        with inbox(server) as client:
            answers = [client.fetch(str(number), "(BODY.PEEK[])") for number in (1, 2)]
        assert sorted(kind for kind, _ in answers) == ["NO", "OK"]


@pytest.mark.full
def test_cached_content_is_served_while_the_store_hangs(s3, tmp_path):
    more = {"content.cache": "16 MiB", "s3.stall_timeout": "2 s", "session.command_deadline": "3 s"}
    with Server(tmp_path, settings(tmp_path, **more)) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        server.deliver(mail(1))
        server.deliver(noise("not cached", 2 << 20))
        with inbox(server) as client:
            s3.pause()
            assert body(client, 1).endswith(mail(1))
            then_a_fetch_ends_the_session(server, 2)


def test_mbsync_gets_the_mail_that_it_asked_for_during_an_outage(s3, tmp_path):
    """The second mail is cached, so its success would move mbsync past the first."""
    more = {"content.cache": "16 MiB", "s3.stall_timeout": "2 s"}
    with Server(tmp_path, settings(tmp_path, **more)) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        server.deliver(noise("not cached", 2 << 20))
        server.deliver(mail(2))
        set_deadline(server, "3 s")
        s3.pause()
        said, _ = mbsync.start(tmp_path, server).communicate(timeout=120)
        s3.resume()
        set_deadline(server, "60 s")
        mbsync.synchronise(tmp_path, server)
        assert len(list((tmp_path / "near/INBOX/new").iterdir())) == 2
        assert "BYE" in said and "[UNAVAILABLE]" in said, said


@pytest.mark.full
def test_a_store_that_hangs_does_not_keep_the_server_from_stopping(s3, tmp_path):
    with Server(tmp_path, settings(tmp_path, **{"content.reclaim_interval": "100 ms"})) as server:
        server.start()
        s3.pause()
        time.sleep(1)
        began = time.monotonic()
        server.stop()
        assert time.monotonic() - began < 20


def test_content_that_is_damaged_is_not_shown(stored, s3):
    stored.deliver(mail(1))
    key = keys(s3, stored)[0]
    content = s3.get(key)
    s3.put(key, content[:-20] + bytes([content[-20] ^ 1]) + content[-19:])
    with inbox(stored) as client:
        kind, data = client.fetch("1", "(BODY.PEEK[])")
        assert kind == "NO" and b"CORRUPTION" in data[0]
        assert client.fetch("1", "(FLAGS)")[0] == "OK"


def test_a_part_is_shown_only_if_its_blocks_are_sound(cassandra, keyspace, s3, tmp_path):
    plain = settings(tmp_path, **{"content.compression": "none"})  # offsets in the object are those in the mail
    with nodes_over(tmp_path, cassandra, keyspace, count=1, **plain, **PATIENT_CASSANDRA) as nodes:
        [server] = nodes.servers
        server.deliver(mail(1, size=1 << 20))
        [key] = keys(s3, server)
        content = s3.get(key)
        s3.put(key, content[:900_000] + b"!" + content[900_001:])
        with inbox(server) as client:
            assert client.fetch("1", "(BODY.PEEK[]<500000.100>)")[1][0][1] == content[500_000:500_100]
            assert not server.metric("content_read_whole_total")
            kind, data = client.fetch("1", "(BODY.PEEK[]<899990.100>)")
            assert kind == "NO" and b"CORRUPTION" in data[0]


@pytest.mark.parametrize(
    ("setting", "value", "words"),
    [
        ("s3.bucket", "there-is-none", "NoSuchBucket"),
        ("s3.access_key", "nobody", "the object store responded with 40"),
        ("s3.endpoint", "127.0.0.1:9000", "http[s]://host"),
        ("s3.secret_file", "", "s3.secret_file"),
    ],
)
def test_settings_that_the_store_refuses_stop_the_start(s3, tmp_path, setting, value, words):
    with Server(tmp_path, settings(tmp_path, **{setting: value})) as server:
        assert words in refusal_to_start(server)


@pytest.mark.parametrize("sealing", ["plain", "compressed", "encrypted"])
def test_an_object_copied_back_without_its_metadata_is_verified_by_the_rows(s3, tmp_path, sealing):
    (tmp_path / "keys").write_text("2026 " + "0123456789abcdef" * 4 + "\n")
    more = {
        "plain": {"content.compression": "none"},
        "compressed": {"content.compression": "zstd"},
        "encrypted": {"content.key_file": tmp_path / "keys"},
    }
    no_index = {"search.index": "none"}  # the indexer could meet an object while it is away
    with Server(tmp_path, settings(tmp_path, **more[sealing], **no_index)) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        server.add_user("bob@example.org")
        mails = [mail(1), mail(2, size=100_000)]
        server.deliver(mails[0])
        with server.smtp() as client:
            client.sendmail("s@example.net", ["alice@example.org", "bob@example.org"], mails[1])
        objects = {key: s3.get(key) for key in keys(s3, server)}
        assert len(objects) == 2
        for key, content in objects.items():
            s3.remove(key)
            s3.put(key, content)
        with inbox(server) as client:
            assert body(client, 1).endswith(mails[0]) and body(client, 2).endswith(mails[1])
            for key, content in objects.items():
                s3.put(key, content[:-9] + bytes([content[-9] ^ 1]) + content[-8:])
            assert [client.fetch(number, "(BODY.PEEK[])")[0] for number in "12"] == ["NO", "NO"]


@pytest.mark.full
def test_a_hung_store_is_a_finding_on_an_idle_server(s3, tmp_path):
    with Server(tmp_path, settings(tmp_path, **QUICK_PROBES)) as server:
        server.start()
        assert findings(server) == []
        s3.pause()
        wait_for_finding(server, "object store is unavailable")
        assert timed(findings, server)[1] < 3
        server.ctl("ready")
        s3.resume()
        wait_until_healthy(server)
