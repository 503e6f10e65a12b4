"""Rows of the embedded store, and of the search index, are deleted, altered, cut, exchanged and put back: what clients
are shown stays what it was, and what is damaged is put right."""

import concurrent.futures
import contextlib
import random
import sqlite3

import pytest

from support import searching
from support.damage import PLACE, SUMMARY, RocksRows, change_index, damage, flipped, index_file, resurrect, truth
from support.everything import DELETED, change, everything, fill, modseqs, then_same
from support.listings import LISTED, end_sharing, listings, share, then_healed
from support.listings import then_notes_of_messages_are_healed, then_what_comes_back_goes_again
from support.mailbox import Mailbox
from support.patience import until
from support.server import Server
from support.tasks import run_task

READ, COLD = "read@example.org", "cold@example.org"
# In each of three mailboxes: more than an account's log holds before it is trimmed and the maps are written.
MESSAGES = 130
SHARE = 0.1
TABLES = [("mailbox_message", None), ("mailbox_map", None), ("message", PLACE), ("message", SUMMARY)]


class World:
    def __init__(self, server):
        self.server = server
        self.rows = RocksRows(server)
        self.known, self.before, self.old = {}, {}, {}

    def run(self, *task):
        return run_task(self.server, *task)["counts"]

    def see(self, user):
        return everything(self.server, user, self.known[user])

    @contextlib.contextmanager
    def stopped(self):
        self.server.stop()
        yield
        self.server.start()

    def mistreat(self, tables, seed):
        """The server is stopped for it."""
        self.server.stop()
        for table, kind in tables:
            back = resurrect(self.rows, table, self.old[table], SHARE, seed, kind)
            assert back or kind == SUMMARY or table == "mailbox_map"  # they are not changed, or not yet
            assert min(damage(self.rows, table, SHARE, seed, kind).values()) >= 1, table
        self.server.start()


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    # A queued repair would remove damage before a test has seen it.
    with Server(tmp_path_factory.mktemp("damage"), {"content.watch_rate": "0"}) as server:
        server.start()
        server.add_domain("example.org")
        world = World(server)
        for user in (READ, COLD):
            server.add_user(user)
        # One writer for each account, so that its log has the same rows in every run.
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda user: fill(server, user, MESSAGES, threads=1), (READ, COLD)))
        for user in (READ, COLD):
            world.known[user] = modseqs(server, user)
        server.stop()
        world.old = {table: world.rows.dump(table) for table, _ in TABLES}
        server.start()
        for user in (READ, COLD):
            change(server, user)
            world.known[user]["Kept"] = world.known[user].pop("Projects")
            world.before[user] = world.see(user)
        yield world


@pytest.fixture
def empty(tmp_path):
    with Server(tmp_path, {"content.watch_rate": "0"}) as server:
        server.start()
        server.add_domain("example.org")
        yield World(server)


def test_the_test_sees_what_changes(world):
    client = world.server.imap(READ)
    client.select("INBOX")
    client.uid("STORE", "1", "+FLAGS", r"(\Draft)")
    with pytest.raises(AssertionError):
        then_same(world.see(READ), world.before[READ])
    client.uid("STORE", "1", "-FLAGS", r"(\Draft)")
    client.logout()
    world.before[READ] = world.see(READ)


def test_what_is_read_is_right_at_once_and_healed_by_it(world):
    world.mistreat(TABLES[:2], 1)
    then_same(world.see(READ), world.before[READ])
    counts = world.run("solve", READ)
    assert [counts[name] for name in ("fixed", "maps_fixed", "counts_wrong", "rows_lost", "failed")] == [0] * 5
    assert "holdfast_rows_damaged_total 0\n" not in world.server.ctl("metrics").stdout


@pytest.mark.full
def test_what_nobody_reads_is_healed_by_tasks(world):
    with world.stopped():
        true = truth(world.rows)
    world.mistreat(TABLES, 2)
    counts = world.run("solve")
    assert counts["missing"] and counts["stale"] and counts["orphaned"] and counts["maps_fixed"]
    assert [counts[name] for name in ("counts_wrong", "rows_lost", "failed", "log_holes", "busy")] == [0] * 5
    filled = world.run("summaries")
    assert filled["missing"] == filled["fixed"] > 0
    again = world.run("solve")
    assert [again[name] for name in ("missing", "stale", "orphaned", "maps_fixed", "counts_wrong")] == [0] * 5
    assert world.run("summaries")["fixed"] == world.run("recount")["counts_wrong"] == 0
    with world.stopped():
        assert true <= truth(world.rows)
    for user in (READ, COLD):
        then_same(world.see(user), world.before[user])


@contextlib.contextmanager
def scrubbing(world):
    world.server.settings["content.watch_rate"] = "5000"
    world.server.reload()
    yield
    world.server.settings["content.watch_rate"] = "0"
    world.server.reload()


def then_sound(world, *subject):
    counts = world.run("repair", *subject)
    names = ("missing", "stale", "orphaned", "fixed", "maps_fixed", "counts_wrong", "rows_lost")
    assert [counts[name] for name in names] == [0] * len(names)


@pytest.mark.full
def test_the_scrub_repairs_accounts_that_nobody_uses(world):
    world.run("scrub", READ, "100000")
    assert world.server.metric("watched_accounts_total") == 0, "content.watch_rate is 0"
    world.mistreat(TABLES, 3)
    with scrubbing(world):
        counts = world.run("scrub", "all", "100000")
    assert counts["missing"] and counts["stale"] and counts["fixed"]
    assert world.server.metric("watched_accounts_total") == 2 and world.server.metric("watched_rows_total")
    assert "account-mended" in world.server.log_text()
    then_sound(world)
    for user in (READ, COLD):
        then_same(world.see(user), world.before[user])


@pytest.mark.full
def test_a_read_that_finds_damage_queues_a_repair_of_the_account(world):
    def repairs():
        tasks = world.server.ctl_json("task", "list")["tasks"]
        return [task for task in tasks if (task["kind"], task["subject"], task["state"]) == ("repair", READ, "done")]

    world.mistreat(TABLES, 6)
    with scrubbing(world):
        seen, before = world.see(READ), world.before[READ]
        # Until the repair, the vault also lists a message that was deleted from one mailbox and whose other place is lost.
        seen["vault"]["messages"] = [one for one in seen["vault"]["messages"] if one in before["vault"]["messages"]]
        then_same(seen, before)
        until(repairs)
    then_same(world.see(READ), before)
    assert repairs()[0]["counts"]["accounts"] == 1
    then_sound(world, READ)
    assert world.run("repair", COLD)["fixed"]
    then_sound(world)


@pytest.mark.full
def test_lists_are_healed_by_tasks(world):
    """Of deleted mail, of what others share, of users and of what they hold."""
    share(world.server, READ, COLD)
    world.run("usage")
    before = listings(world.server, READ, COLD)
    assert len(before["vault"]["messages"]) == DELETED and len(before["shared"]) > 3
    world.server.stop()
    for table, kind in LISTED:
        assert sum(damage(world.rows, table, 0.5, 4, kind).values()) >= 2, table
    world.server.start()
    assert listings(world.server, READ, COLD) != before
    then_healed(world.run, lambda: listings(world.server, READ, COLD), before)
    end_sharing(world.server, READ, COLD)


@pytest.mark.full
def test_what_comes_back_into_lists_goes_again(empty):
    then_what_comes_back_goes_again(empty.server, empty.rows, empty.run, empty.stopped)


def test_message_ids_and_shares_of_content_are_healed(empty):
    then_notes_of_messages_are_healed(empty.server, empty.rows, empty.run, empty.stopped)


def test_what_accounts_hold_is_written_down_anew_though_they_have_not_changed(world):
    world.run("usage")
    before = world.server.ctl_json("usage")
    world.server.stop()
    rows = world.rows.dump("usage")
    world.rows.put("usage", [row._replace(value=row.value[:9], version=row.version + 1) for row in rows])
    world.server.start()
    assert world.server.ctl_json("usage") == before
    assert world.run("usage")["fixed"] > 0
    assert world.run("usage")["fixed"] == 0
    assert world.server.ctl_json("usage") == before


@pytest.mark.full
def test_names_for_listing_are_healed(world):
    world.server.stop()
    rows = world.rows.dump("directory")
    world.rows.remove("directory", [row for row in rows if b"cold" in row.key])
    world.server.start()
    assert COLD not in world.server.ctl("user", "list").stdout
    assert world.run("directory")["fixed"] == 1
    assert COLD in world.server.ctl("user", "list").stdout
    assert world.run("directory")["fixed"] == 0


@pytest.mark.full
def test_the_scrub_lists_lost_names_again(world):
    world.server.ctl("alias", "set", "info@example.org", READ)
    world.server.stop()
    rows = world.rows.dump("directory")
    assert len([row for row in rows if b"example.org" in row.key]) >= 4
    world.rows.remove("directory", rows)
    world.server.start()
    assert COLD not in world.server.ctl("user", "list").stdout
    with scrubbing(world):
        world.run("scrub")
    assert all(user in world.server.ctl("user", "list").stdout for user in (READ, COLD))
    assert "info@example.org" in world.server.ctl("alias", "list").stdout
    assert "example.org" in world.server.ctl("domain", "list").stdout
    assert "names-listed-again" in world.server.log_text()


def test_a_damaged_row_of_the_log_is_told_and_the_rest_is_healed(world):
    """Of the account that nobody reads: its rows are damaged at the same time, but for those that only that row tells."""
    account = bytes.fromhex(world.server.ctl_json("user", "show", COLD)["account"].replace("-", ""))
    world.run("solve")  # what earlier tests have damaged may need those rows
    world.server.stop()
    log = sorted(row for row in world.rows.dump("account_log") if row.partition.startswith(account))
    assert len(log) > 60
    # Each of these is a message that came, and that nothing has changed since.
    chance = random.Random(5)
    world.rows.put("account_log", [flipped(row, chance) for row in log[100:103]])
    assert min(damage(world.rows, "message", SHARE, 5, PLACE).values()) >= 1
    world.server.start()
    counts = world.run("solve")
    assert counts["log_damaged"] == 3 and counts["log_holes"] == 1
    assert counts["fixed"] == counts["missing"] + counts["stale"] + counts["orphaned"] > 10
    assert [counts[name] for name in ("counts_wrong", "rows_lost", "failed", "busy")] == [0] * 4
    again = world.run("solve")
    assert again["fixed"] == 0 and again["log_damaged"] == 3
    # QRESYNC tells more than has changed; all else is as it was.
    then_same(*({what: seen[what] for what in seen if what[1] != "changed"} for seen in (world.see(COLD), world.before[COLD])))


def test_what_the_log_does_not_tell_any_more_is_told_and_not_made_up(world):
    """The trimmed log goes, and a row whose message began in it: the others are served."""
    world.server.stop()
    log = world.rows.dump("account_log")
    world.rows.remove("account_log", log)
    first = [row for row in world.rows.dump("mailbox_message") if row.key[-4:] == b"\0\0\0\1"]
    world.rows.remove("mailbox_message", first)
    world.server.start()
    counts = world.run("solve")
    assert counts["rows_lost"] == len(first) and counts["counts_wrong"] == len(first)
    assert counts["fixed"] == 0
    client = world.server.imap(COLD)
    client.select("INBOX", readonly=True)
    kind, data = client.uid("FETCH", "1:*", "(RFC822.SIZE)")
    assert (kind, data[0][:12]) == ("NO", b"[CORRUPTION]")
    uids = {line.split()[2] for line in client.response("FETCH")[1]}
    assert len(uids) == len(world.before[COLD]["INBOX", "messages"]) - 1 and b"1" not in uids
    assert client.uid("FETCH", "3:*", "(RFC822.SIZE)")[0] == "OK"
    client.logout()


def lose_places(file):
    """By a fault of ours: the file is sound."""
    change_index(file, "DELETE FROM place WHERE uid IN (6, 31)")


def lose_documents(file):
    change_index(file, "DELETE FROM document WHERE id IN (9, 12, 20)")


def write_by_others(file):
    with contextlib.closing(sqlite3.connect(file)) as index, index:
        index.execute("UPDATE place SET document = 3 WHERE uid IN (6, 31)")


def alter_bytes(file):
    """One in a page, and the journal's too."""
    change_index(file, "PRAGMA wal_checkpoint(TRUNCATE)")
    content = bytearray(file.read_bytes())
    for at in range(4096 + 90, len(content), 4096):
        content[at] ^= 4
    file.write_bytes(content)


def cut(file):
    change_index(file, "PRAGMA wal_checkpoint(TRUNCATE)")
    content = file.read_bytes()
    file.write_bytes(content[: len(content) // 2])


def test_searches_find_the_same_whatever_becomes_of_the_index(world):
    """At once; and the index is whole again soon after somebody has searched."""
    sought = Mailbox(world.server, "sought@example.org")
    searching.fill(sought, 40)
    searching.answers(sought)  # the index would wait for a full batch
    searching.wait_for_index(sought)
    found, near = searching.answers(sought), searching.fuzzy_answers(sought)
    assert found['UID 3:* BODY "apples"'].startswith(b"3 6 9")
    file = index_file(world.server, sought.address)
    for mistreat in (lose_places, lose_documents, write_by_others, alter_bytes, cut):
        world.server.stop()
        mistreat(file)
        world.server.start()
        assert searching.answers(sought) == found, mistreat
        assert searching.fuzzy_answers(sought) == near, mistreat

        def is_whole():
            counts = world.run("index-audit", sought.address)
            return not any(counts[name] for name in ("missing", "stale", "orphaned", "behind"))

        until(is_whole)
        assert searching.answers(sought) == found, mistreat


HIDDEN = {
    "text": "UPDATE signature_body SET bits = zeroblob(64) WHERE id = (SELECT document FROM place WHERE uid = 10)",
    "body": """INSERT INTO words(words, rowid, body) SELECT 'delete', document, 'pears' FROM place WHERE uid = 10;
INSERT INTO words(rowid, body) SELECT document, 'fruit' FROM place WHERE uid = 10""",
}


@pytest.mark.parametrize(
    "column, ask, query",
    [
        ("text", searching.answers, 'BODY "pears"'),
        ("body", searching.fuzzy_answers, 'FUZZY TEXT "paers"'),
    ],
)
def test_text_that_was_altered_unseen_is_repaired_by_the_scrub(world, column, ask, query):
    """Neither seals nor counts tell of it, so a search misses the message until its index has been looked at."""
    hidden = Mailbox(world.server, f"{column}@example.org")
    searching.fill(hidden, 12)
    searching.answers(hidden)  # the index would wait for a full batch
    searching.wait_for_index(hidden)
    found = ask(hidden)
    assert b"10" in found[query].split()
    file = index_file(world.server, hidden.address)
    world.server.stop()
    change_index(file, HIDDEN[column])
    world.server.start()
    assert b"10" not in ask(hidden)[query].split()
    # The scrub probes each message with a random part of its text.
    until(lambda: world.run("scrub", hidden.address)["fixed"])
    assert ask(hidden) == found and world.server.metric("index_watched_messages_total")
    counts = world.run("index-audit", hidden.address)
    assert [counts[name] for name in ("missing", "stale", "orphaned", "behind")] == [0] * 4


def test_an_old_index_that_comes_back_finds_the_same(world):
    again = Mailbox(world.server, "again@example.org")
    searching.fill(again, 12)
    searching.answers(again)  # the index would wait for a full batch
    searching.wait_for_index(again)
    file = index_file(world.server, again.address)
    world.server.stop()
    files = {path: path.read_bytes() for path in file.parent.glob(f"{file.name}*")}
    world.server.start()
    client = world.server.imap(again.address)
    client.select("INBOX")
    client.uid("STORE", "3,7", "+FLAGS", r"(\Deleted)")
    client.expunge()
    client.logout()
    world.server.deliver(searching.mail(13), to=again.address)
    found = searching.answers(again)
    searching.wait_for_index(again)
    world.server.stop()
    for path in file.parent.glob(f"{file.name}*"):
        path.unlink()
    for path, content in files.items():
        path.write_bytes(content)
    world.server.start()
    assert searching.answers(again) == found
    searching.wait_for_index(again)
    assert searching.answers(again) == found
