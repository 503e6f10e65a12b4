"""Rows in Cassandra are deleted, altered, cut, exchanged and put back while nodes serve from them; and the tasks that put
right what is derived, on nodes that are killed and under traffic."""

import contextlib
import random
import re
import threading
import time
import uuid

import pytest

from support.damage import PLACE, SUMMARY, CassandraRows, damage, flipped, resurrect, truth
from support.everything import DELETED, change, everything, fill, modseqs, ok, then_same
from support.listings import LISTED, end_sharing, listings, share, then_healed
from support.listings import then_notes_of_messages_are_healed, then_what_comes_back_goes_again
from support.nodes import Nodes
from support.patience import deadline, until
from support.searching import mail

ALICE, BOB, CAROL = (f"{name}@example.org" for name in ("alice", "bob", "carol"))
# In each of three mailboxes: more than an account's log holds before it is trimmed and the maps are written.
MESSAGES = 130
SHARE = 0.1
TABLES = [("mailbox_message", None), ("mailbox_map", None), ("message", PLACE), ("message", SUMMARY)]
SOUND = ("missing", "stale", "orphaned", "maps_fixed", "counts_wrong", "rows_lost", "failed", "log_holes")

# The fixture is there for its order: tests are put by the size of the cluster that they name.
pytestmark = pytest.mark.usefixtures("cassandra")


class World:
    def __init__(self, nodes, rows):
        self.nodes, self.rows = nodes, rows
        self.one, self.other = nodes.servers
        self.old, self.known, self.before = {}, {}, {}

    def submit(self, *task):
        return self.one.ctl_json("task", "submit", *task)["id"]

    def end_of(self, task, server=None):
        ended = (server or self.one).ctl_json("task", "await", task, check=False)
        assert ended["state"] == "done", ended
        return ended

    def run(self, *task):
        return self.end_of(self.submit(*task))["counts"]

    def then_sound(self, *subject):
        counts = self.run("solve", *subject)
        assert {name: counts[name] for name in SOUND} == dict.fromkeys(SOUND, 0)

    def wait_until_applied(self):
        """Rows are written soon after the commit that they tell of."""
        end = deadline(30)
        last = None
        while (now := [len(self.rows.dump(table)) for table, _ in TABLES[:3]]) != last:
            assert time.monotonic() < end
            last = now
            time.sleep(0.5)

    def store_applied(self, server, user):
        """Other nodes take rows for owed, and do not judge them, until a commit of their writer says that they are written."""
        with server.imap(user) as client:
            for subscribe in (client.subscribe, client.unsubscribe, client.subscribe):
                ok(subscribe("INBOX"))

    def wait_until_mapped(self, user):
        """Maps follow the log once an account is quiet; until then they cannot be read without it.
        Returns the rows of the log that they no longer need. Any further commit can trim others."""
        log = log_of(self, user)
        # Some are copied before they go, and are read where they still stand.
        tail = {row.key[1:] for row in self.rows.dump("account") if row.partition[:16] == log[0].partition[:16]}
        newest = max(row.version for row in log if row.key[1:] not in tail)
        own = ids_of_mailboxes(self.one, user, 0)
        until(lambda: any(row.partition in own and row.version >= newest for row in self.rows.dump("mailbox_map")))
        # That they do is written with the next change on the node that wrote them.
        for server in (self.one, self.other):
            server.deliver(mail(0), to=user)
        return [row for row in log if row.version <= newest]

    def mistreat(self, tables, seed):
        for table, kind in tables:
            resurrect(self.rows, table, self.old[table], SHARE, seed, kind)
            assert sum(damage(self.rows, table, SHARE, seed, kind).values()) >= 3, table


@pytest.fixture(scope="module")
def world(cluster, tmp_path_factory):
    cluster.up(1, 1)
    folder = tmp_path_factory.mktemp("damage")
    with cluster.keyspace() as keyspace, cluster.session(timeout=60) as session, Nodes(folder, cluster, keyspace) as nodes:
        for name in ("one", "other"):
            # A queued repair would remove damage before a test has seen it.
            settings = {"content.watch_rate": "0", "tasks.lease": "10 s", "search.index": "fts5"}
            settings |= {"backup.directory": folder / "backup", "backup.interval": "0"}
            nodes.start(server__name=f"{name}.example.org", **settings)
        world = World(nodes, CassandraRows(session, keyspace))
        world.one.add_domain("example.org")
        for user in (ALICE, BOB, CAROL):
            world.one.add_user(user)
        fill(world.one, ALICE, MESSAGES)
        fill(world.other, BOB, 10)
        fill(world.other, CAROL, 3)
        world.known = modseqs(world.one, ALICE)
        world.wait_until_applied()
        world.old = {table: world.rows.dump(table) for table, _ in TABLES}
        change(world.one, ALICE)
        world.known["Kept"] = world.known.pop("Projects")
        world.wait_until_applied()
        for server, user in ((world.one, ALICE), (world.other, BOB), (world.other, CAROL)):
            world.store_applied(server, user)
        world.before = everything(world.one, ALICE, world.known)
        until(lambda: len(world.rows.dump("mailbox_map")) >= 3)
        yield world


def test_what_is_read_is_right_at_once_and_healed_by_it(world):
    world.other.stop()  # its background work may have loaded the maps
    world.mistreat(TABLES[:2], 1)
    world.other.start()
    # One has the mailboxes open, the other has to read its maps.
    for server in (world.one, world.other):
        then_same(everything(server, ALICE, world.known), world.before)
    world.then_sound(ALICE)
    world.run("solve")


def test_what_nobody_reads_is_healed_by_tasks(world):
    true = truth(world.rows)
    world.mistreat(TABLES, 2)
    counts = world.run("solve")
    assert counts["missing"] and counts["stale"] and counts["maps_fixed"]
    filled = world.run("summaries")
    assert filled["missing"] == filled["fixed"] > 0
    world.then_sound()
    assert world.run("summaries")["fixed"] == world.run("recount")["counts_wrong"] == 0
    assert true <= truth(world.rows)
    then_same(everything(world.other, ALICE, world.known), world.before)


def test_the_scrub_repairs_accounts_that_nobody_uses(world):
    servers = world.one, world.other
    account = world.one.ctl_json("user", "show", ALICE)["account"]

    def is_mended():
        lines = "".join(server.log_text() for server in servers).splitlines()
        return any("account-mended" in line and account in line for line in lines)

    world.mistreat(TABLES, 7)
    for server in servers:
        server.settings["content.watch_rate"] = "5000"
        server.reload()
    world.run("scrub", ALICE, "100000")
    assert is_mended()
    for server in servers:
        server.settings["content.watch_rate"] = "0"
        server.reload()
    world.then_sound(ALICE)
    assert world.run("summaries", ALICE)["fixed"] == 0
    then_same(everything(world.other, ALICE, world.known), world.before)
    world.run("solve")
    world.run("summaries")


def test_lists_are_healed_by_tasks(world):
    """Of deleted mail, of what others share, of users and of what they hold."""
    share(world.one, ALICE, BOB)
    world.wait_until_applied()
    world.run("usage")
    before = listings(world.one, ALICE, BOB)
    assert len(before["vault"]["messages"]) == DELETED and len(before["shared"]) > 3
    for table, kind in LISTED:
        assert sum(damage(world.rows, table, 0.5, 4, kind).values()) >= 2, table
    assert listings(world.other, ALICE, BOB) != before
    then_healed(world.run, lambda: listings(world.other, ALICE, BOB), before)
    end_sharing(world.one, ALICE, BOB)


def test_what_comes_back_into_lists_goes_again(world):
    then_what_comes_back_goes_again(world.one, world.rows, world.run, contextlib.nullcontext)


def test_message_ids_and_shares_of_content_are_healed(world):
    then_notes_of_messages_are_healed(world.one, world.rows, world.run, contextlib.nullcontext)


def test_a_change_that_counts_by_damaged_rows_is_right(world):
    assert sum(damage(world.rows, "mailbox_message", 0.3, 3).values()) > 20
    client = world.one.imap(ALICE)
    ok(client.select("INBOX"))
    ok(client.uid("STORE", "1:*", "+FLAGS.SILENT", r"(\Deleted)"))
    size = int(re.search(rb"SIZE (\d+)", ok(client.status("INBOX", "(SIZE)"))[0]).group(1))
    assert b"DELETED-STORAGE %d)" % -(-size // 1024) in ok(client.status("INBOX", "(DELETED-STORAGE)"))[0]
    damage(world.rows, "mailbox_message", 0.3, 4)
    ok(client.uid("STORE", "1:*", "-FLAGS.SILENT", r"(\Deleted)"))
    assert b"DELETED-STORAGE 0)" in ok(client.status("INBOX", "(DELETED-STORAGE)"))[0]
    client.logout()
    world.run("solve")
    assert world.run("recount")["counts_wrong"] == 0
    world.wait_until_applied()
    world.before = everything(world.one, ALICE, world.known)


def test_every_kind_of_task_runs_over_cassandra(world):
    # The kinds that need an input, an address, a key or a fallback store have tests of their own.
    kinds = [kind["kind"] for kind in world.one.ctl_json("task", "kinds")["kinds"] if not kind["needs_input"]]
    kinds = [kind for kind in kinds if kind not in ("accept-loss", "encrypt", "move-content", "empty-fallback")]
    assert len(kinds) >= 13
    # All at once: two nodes take two each, and none is in the way of another.
    for kind, task in [(kind, world.submit(kind)) for kind in kinds]:
        ended = world.end_of(task)
        assert ended["counts"].get("failed", 0) == 0, ended
        for name in ("counts_wrong", "content_lost", "orphaned", "rows_lost", "missing", "unreadable"):
            assert ended["counts"].get(name, 0) == 0 or kind.startswith(("index", "reindex")), (kind, ended)


def test_a_killed_nodes_task_is_finished_by_the_other(world):
    whole = world.run("solve")
    task = world.submit("solve", "all", str(whole["checked"] // 5))
    servers = {"one.example.org": world.one, "other.example.org": world.other}
    until(lambda: world.one.ctl_json("task", "show", task)["state"] == "running")
    holder = servers.pop(world.one.ctl_json("task", "show", task)["node"])
    (left,) = servers.values()
    holder.kill()
    ended = world.end_of(task, left)
    assert ended["runs"] == 2
    # The last changes are held against their rows by the node that wrote these, or once another change says that they are written.
    assert {**ended["counts"], "checked": 0} == {**whole, "checked": 0}
    holder.start()


def test_a_task_is_cancelled_half_way_and_leaves_all_sound(world):
    task = world.submit("solve", ALICE, "20")
    until(lambda: world.one.ctl_json("task", "show", task)["state"] == "running")
    world.other.ctl("task", "cancel", task)
    assert world.one.ctl("task", "await", task, check=False).returncode == 1
    assert world.one.ctl_json("task", "show", task)["state"] == "cancelled"
    then_same(everything(world.one, ALICE, world.known), world.before)


def test_tasks_of_several_subjects_run_under_traffic(world):
    """Throttled, they take as long as they are told to; nothing that comes meanwhile is taken for damage."""
    is_over = threading.Event()
    failures, sent = [], []

    def send(server, user):
        try:
            while not is_over.is_set():
                server.deliver(mail(len(sent)), to=user)
                sent.append(user)
        except Exception as error:
            failures.append(error)

    threads = [
        threading.Thread(target=send, args=work) for work in ((world.one, ALICE), (world.other, BOB))
    ]
    for thread in threads:
        thread.start()
    begun = time.monotonic()
    tasks = [world.submit("solve", ALICE, "1000"), world.submit("solve", BOB), world.submit("recount", CAROL)]
    ended = [world.end_of(task)["counts"] for task in tasks]
    seconds = time.monotonic() - begun
    is_over.set()
    for thread in threads:
        thread.join()
    assert not failures and len(sent) > 4
    assert seconds > ended[0]["checked"] / 1000 / 2
    for counts in ended:
        assert [counts[name] for name in SOUND] == [0] * len(SOUND), counts
    world.then_sound()
    for user in (ALICE, BOB):
        assert world.other.folders(user)["INBOX"]["messages"] >= sent.count(user)


def log_of(world, user):
    """What has been trimmed off the account's own rows, in its order."""
    account = bytes.fromhex(world.one.ctl_json("user", "show", user)["account"].replace("-", ""))
    return sorted(row for row in world.rows.dump("account_log") if row.partition.startswith(account))


def test_a_damaged_row_of_the_log_is_told_and_the_rest_is_healed(world):
    known = modseqs(world.one, ALICE)
    world.wait_until_applied()
    before = everything(world.one, ALICE, known)
    log = log_of(world, ALICE)
    assert len(log) > 110
    # Each of these is a message that came, and that nothing has changed since.
    chance = random.Random(5)
    world.rows.put("account_log", [flipped(row, chance) for row in log[100:103]])
    assert sum(damage(world.rows, "message", SHARE, 5, PLACE).values()) > 10
    counts = world.run("solve", ALICE)
    assert counts["log_damaged"] == 3 and counts["log_holes"] == 1
    assert counts["fixed"] == counts["missing"] + counts["stale"] + counts["orphaned"] > 10
    assert [counts[name] for name in ("counts_wrong", "rows_lost", "failed", "busy")] == [0] * 4
    again = world.run("solve", ALICE)
    assert again["fixed"] == 0 and again["log_damaged"] == 3
    # QRESYNC tells more than has changed; all else is as it was.
    for server in (world.one, world.other):
        seen = everything(server, ALICE, known)
        then_same(*({what: all[what] for what in all if what[1] != "changed"} for all in (seen, before)))


def ids_of_mailboxes(server, user, messages):
    """Of those with more messages than that."""
    client = server.imap(user)
    client._simple_command("LIST", '""', '"*"', "RETURN", "(STATUS (MESSAGES MAILBOXID))")
    told = re.findall(rb"MESSAGES (\d+) MAILBOXID \(F([0-9a-f-]+)\)", b"".join(client.response("STATUS")[1]))
    client.logout()
    return {uuid.UUID(name.decode()).bytes for count, name in told if int(count) > messages}


def test_what_only_damaged_rows_of_the_log_told_is_told_as_lost_and_not_made_up(world):
    """The log is damaged, and a row of each mailbox whose message began in it is gone: the others are served."""
    chance = random.Random(6)
    log = world.wait_until_mapped(ALICE)
    world.rows.put("account_log", [flipped(row, chance) for row in log[:100] + log[103:]])
    # Of each large mailbox the first: of small ones the account itself may have the whole log.
    large = ids_of_mailboxes(world.one, ALICE, 100)
    first = [row for row in world.rows.dump("mailbox_message") if row.key[-4:] == b"\0\0\0\1" and row.partition[:16] in large]
    assert first
    world.rows.remove("mailbox_message", first)
    counts = world.run("solve", ALICE)
    assert 100 < counts["log_damaged"] <= len(log)
    assert counts["rows_lost"] == counts["counts_wrong"] == len(first) and counts["fixed"] == 0
    for server in (world.one, world.other):
        server.restart()  # of what it has shown it remembers what never changes
        client = server.imap(ALICE)
        client.select("INBOX", readonly=True)
        kind, data = client.uid("FETCH", "1:*", "(RFC822.SIZE)")
        assert (kind, data[0][:12]) == ("NO", b"[CORRUPTION]")
        assert b"UID 1 " not in b"".join(client.response("FETCH")[1])
        assert client.uid("FETCH", "3:*", "(RFC822.SIZE)")[0] == "OK"
        client.logout()
