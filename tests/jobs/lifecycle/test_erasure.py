"""Strings that were planted in a removed user's account are in no store after the periods have passed."""

import pathlib
import re

import pytest

from support.damage import RocksRows
from support.erasure import PLANTED, erase_after, plant
from support.patience import until

SCHEMA = "".join(file.read_text() for file in pathlib.Path(__file__).parents[3].glob("src/storage/schema/*.c"))
ALICE, BOB, HELD = "alice@example.org", "bob@example.org", "held@example.org"


def places_of(server, needles):
    server.stop()
    rows = RocksRows(server)
    names = re.findall(r'_table = \{\s+\.name = "(\w+)"', SCHEMA)
    assert len(names) == len(re.findall(r"\tX\(\w+,", SCHEMA))
    stores = {name: b"".join(row.partition + row.key + row.value for row in rows.dump(name)) for name in names}
    for file in server.data.rglob("*"):
        if file.is_file() and file.parent.name != "rows":
            stores[str(file)] = file.read_bytes()
    server.start()
    return {(place, needle) for place, stored in stores.items() for needle in needles if needle in stored}


def test_a_removed_user_is_erased_and_others_are_not(bare_server):
    server = bare_server
    server.settings = {"domains": "example.org", "content.reclaim_interval": "100 ms"}
    server.settings["usage.delay"] = "0"
    server.settings["content.compression"] = "none"  # compression would hide the planted strings
    server.start()
    for user in (ALICE, BOB, HELD):
        server.add_user(user)
        server.deliver("Subject: ordinary\r\n\r\nhello\r\n", user)
    needles = plant(server, ALICE)
    assert {needle for _, needle in places_of(server, needles)} == set(needles)
    server.ctl("retention", "hold", HELD)
    removed, held = (server.ctl_json("user", "remove", user)["account"] for user in (ALICE, HELD))
    server.add_user(ALICE)
    server.deliver("Subject: for the successor\r\n\r\nhello\r\n", ALICE)

    until(lambda: len(server.ctl_json("vault", "list", removed)["messages"]) == 2)
    erase_after(server, 1, erased=0)
    erase_after(server, 50, erased=0)
    assert PLANTED in server.ctl("journal", removed).stdout and server.ctl_json("journal", BOB)["events"]
    erase_after(server, 62, erased=1)
    assert places_of(server, needles) == set()
    assert not list(server.data.glob(f"index/*/{removed}*"))
    assert "thread_key" not in dict(places_of(server, [bytes.fromhex(removed.replace("-", ""))]))
    assert not server.ctl_json("journal", BOB)["events"]
    assert server.ctl_json("journal", held)["events"] and server.ctl_json("vault", "list", held)["messages"]
    for user in (ALICE, BOB):
        server.deliver("Subject: later\r\n\r\nhello\r\n", user)
        assert server.imap(user).select("INBOX")[1] == [b"2"]
    server.ctl("check")


@pytest.mark.full
def test_the_keys_of_a_thread_go_some_time_after_its_last_message(bare_server):
    server = bare_server
    server.settings = {"domains": "example.org", "usage.delay": "0"}
    server.start().add_user(ALICE)

    def deliver(subject, number, parent=""):
        server.deliver(f"Subject: {subject}\r\nMessage-ID: <{number}@x>\r\n{parent}\r\ntext\r\n", ALICE)

    def threads():
        with server.imap(ALICE) as client:
            client.select("INBOX")
            return re.findall(rb"THREADID \((\S+)\)", b"".join(client.fetch("1:*", "(THREADID)")[1]))

    def keys():
        server.stop()
        count = len(RocksRows(server).dump("thread_key"))
        server.start()
        return count

    deliver("kept", 0)
    deliver("Re: kept", 1, "In-Reply-To: <0@x>\r\n")
    for number in range(2, 22):
        deliver("deleted", number)
    kept, _, dead, *_ = threads()
    with server.imap(ALICE) as client:
        client.select("INBOX")
        client.store("1,3:*", "+FLAGS", r"\Deleted")
        client.expunge()
    erase_after(server, 50, erased=0)
    assert keys() == 22
    erase_after(server, 62, erased=0)
    until(lambda: erase_after(server, 62, erased=0) or keys() == 2)
    deliver("Re: kept", 30, "In-Reply-To: <0@x>\r\n")
    deliver("Re: deleted", 31, "In-Reply-To: <2@x>\r\n")
    deliver("Re: deleted", 32, "In-Reply-To: <2@x>\r\n")
    first, second, third, fourth = threads()
    assert first == second == kept and third == fourth != dead
    assert keys() == 6
    server.ctl("check")
