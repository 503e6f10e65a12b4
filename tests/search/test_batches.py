"""With the configuration of init, a single server indexes mail in batches, and searches miss nothing."""

import pytest

from support.jmap_mail import Both, message, ok
from support.name_server import NameServer
from support.new_server import NewServer

pytestmark = pytest.mark.embedded("a node's own index in a cluster follows each change")

ALICE = "alice@example.org"


@pytest.fixture
def batched(tmp_path):
    with NameServer() as names, NewServer(tmp_path, names, {"search.small_account": "0"}) as server:
        server.settings |= {f"{name}.listen": f"127.0.0.1:{server.port(name)}" for name in ("lmtp", "jmap")}
        server.init()
        server.use_clock()
        server.start().add_user(ALICE)
        server.skip_time(1)
        yield server


def deliver(server, count):
    for _ in range(count):
        server.deliver(message(body="a telescope"), to=ALICE)


def indexed(server):
    server.skip_time(1)
    return server.ctl_json("index", "status", ALICE)["places"]


def test_searches_find_the_mail_that_waits_for_a_batch(batched):
    deliver(batched, 15)
    assert indexed(batched) == 0
    deliver(batched, 1)
    assert indexed(batched) == 16

    user = Both(batched, ALICE)
    searches = [
        lambda: ok(user.imap.search(None, "BODY elescop"))[0].split(),
        lambda: ok(user.imap.search(None, "FUZZY BODY telescpoe"))[0].split(),
        lambda: ok(user.imap.search(None, "FUZZY BODY telescpoe"))[0].split(),  # with the word table
        lambda: user.query(filter={"text": "telescope"}),
    ]
    for count, search in enumerate(searches, 17):
        deliver(batched, 1)
        user.imap.select("INBOX")
        assert (indexed(batched), len(search()), indexed(batched)) == (count - 1, count, count)


def test_a_purge_a_restart_and_a_day_each_bring_the_index_up_to_date(batched):
    deliver(batched, 16)
    assert indexed(batched) == 16
    with batched.imap(ALICE) as client:
        client.select("INBOX")
        client.store("1", "+FLAGS", r"(\Deleted)")
        client.expunge()
    assert indexed(batched) == 16
    batched.ctl("vault", "purge", ALICE, "--all")
    assert indexed(batched) == 15

    deliver(batched, 1)
    batched.kill()
    batched.clock.skip(3600)
    assert indexed(batched.start()) == 16

    deliver(batched, 1)
    assert indexed(batched) == 16
    for _ in range(5):
        batched.skip_time(4 * 3600)
    assert indexed(batched) == 17
