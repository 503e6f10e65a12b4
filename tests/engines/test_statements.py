"""What an operation costs: the requests that reach Cassandra, counted on the way (see docs/design/data-model.md)."""

import concurrent.futures
import contextlib
import re
import threading
import time

import pytest

from support.cql_proxy import DELAY_REQUEST, CqlProxy, Fault, is_lwt, is_plain_write
from support.engines import S3
from support.nodes import Nodes
from support.patience import until
from support.sieve import put_script
from support.vault import expunge, fetch_all, listed

VIA = {"127.0.0.1": "127.0.1.1"}
VIA_APART = {"127.0.0.1": "127.0.1.2"}
# Work of the background, whenever it comes: projections and their `applied`, notes, probes, the list of nodes.
BACKGROUND = (".node ", ".dirty ", ".bucket_mark ", ".probe ", ".directory ", ".task ", ".upgrade ", ".blob_candidate WHERE")
BACKGROUND += (".repository_day WHERE", ".known_damage", ".restore_mark WHERE")  # the periodic health check
BACKGROUND += (".sending_brake WHERE",)  # the same
BACKGROUND += (".alias_target ",)  # the first fill of that index
BACKGROUND += (".queue_shard ", ".queue_slot WHERE")  # the idle queue's leases and scans
BACKGROUND += (".standing ", ".backup_state WHERE")  # the watch for copies of the store
# Consumers read the account's head, which cannot be told from a command's read.
NO_CONSUMERS = {"usage__delay": "1 h", "quota_warning__delay": "1 h", "consumer__sweep_interval": "1 h"}


class Counter:
    """Records requests as they pass. Those of one partition that travel together are one."""

    def __init__(self, proxy):
        self.requests = []
        self.is_counting = False
        self.subscription_reads = 0
        proxy.add(Fault("pass", match=self.record))

    def record(self, request):
        text = " ".join(request.statements)
        if request.is_write and ".recent " in text:  # the background work stores the \Recent markers
            return False
        if ".push_subscription " in text:  # jmap.push_delay after any commit
            self.subscription_reads += 1
            return False
        if self.is_counting and not any(word in text for word in BACKGROUND) and "system" not in text:
            self.requests.append(request)
        return False

    @contextlib.contextmanager
    def counting(self):
        self.requests, self.is_counting = [], True
        yield self
        self.is_counting = False

    @property
    def commits(self):
        return [request for request in self.requests if is_lwt(request)]

    @property
    def reads(self):
        return [request for request in self.requests if not request.is_write]

    @property
    def writes(self):
        return [request for request in self.requests if request.is_write and not is_lwt(request)]

    def texts(self):
        return [" ".join(request.statements)[:90] for request in self.requests]


def wait_for_first_sweep(server):
    """It follows the node's first heartbeat, and reads each account that has changed by then."""
    [first] = server.ctl_json("nodes")["nodes"]
    until(lambda: server.ctl_json("nodes")["nodes"][0]["seen_us"] != first["seen_us"])
    server.settle()


@pytest.fixture(scope="module")
def counted(cluster, tmp_path_factory):
    """(a server, the counter of its requests). Projections wait long enough not to be counted with a commit."""
    cluster.up(1, 1)
    folder = tmp_path_factory.mktemp("counted")
    with cluster.keyspace() as keyspace, CqlProxy(VIA) as proxy, Nodes(folder, cluster, keyspace) as nodes:
        server = nodes.start(
            cassandra__contact_points="127.0.1.1",
            cassandra__address_map="127.0.0.1=127.0.1.1:9042",
            commit__projection_delay="1500 ms",
            content__watch_rate="0",  # nor does anybody look after accounts meanwhile
            node__poll_interval="60 s",
            **NO_CONSUMERS,
        )
        server.add_domain("example.org")
        wait_for_first_sweep(server)
        yield server, Counter(proxy)


@pytest.fixture(scope="module")
def apart(cluster, gateway, tmp_path_factory):
    """As `counted`, with content in S3: (the server, the counter, the proxy, the prefix of its objects)."""
    cluster.up(1, 1)
    folder = tmp_path_factory.mktemp("apart")
    with cluster.keyspace() as keyspace, CqlProxy(VIA_APART) as proxy, Nodes(folder, cluster, keyspace) as nodes:
        server = nodes.start(
            **S3.settings(folder, "apart/"),
            cassandra__contact_points="127.0.1.2",
            cassandra__address_map="127.0.0.1=127.0.1.2:9042",
            cassandra__request_timeout="6 s",  # a request is held up for a while below
            commit__projection_delay="1500 ms",
            content__watch_rate="0",  # nor does anybody look after accounts meanwhile
            node__poll_interval="60 s",
            **NO_CONSUMERS,
            content__reclaim_interval="500 ms",
            content__purge_after="0 s",
        )
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        yield server, Counter(proxy), proxy, "apart/"


pytestmark = pytest.mark.usefixtures("cassandra")


@pytest.fixture
def session(counted, request):
    """(an IMAP client of a user of its own with INBOX selected, the counter)"""
    server, counter = counted
    address = f"c{abs(hash(request.node.name)) % 10**8}@example.org"
    server.add_user(address)
    client = server.imap(address)
    client.append("INBOX", None, None, b"Subject: x\r\n\r\nx\r\n")
    client.select("INBOX")
    yield client, counter
    client.logout()


def fill(client, count):
    for _ in range(count):
        client.append("INBOX", None, None, b"Subject: x\r\n\r\nx\r\n")
    client.noop()
    time.sleep(2.5)  # their projections are written


def test_a_cached_sieve_script_adds_no_request(counted):
    server, counter = counted
    requests = []
    for address in ("plain@example.org", "filtered@example.org"):
        server.add_user(address)
        if address.startswith("filtered"):
            put_script(server, 'require "fileinto"; if exists "subject" { fileinto "Archive"; }', address)
        with server.lmtp() as client:
            client.sendmail("ann@example.net", address, "Subject: first\r\n\r\nx\r\n")
            with counter.counting():
                client.sendmail("ann@example.net", address, "Subject: second\r\n\r\nx\r\n")
        requests.append([text for text in counter.texts() if not re.search(r"\.(user|alias|domain) ", text)])
        time.sleep(2.5)  # their projections are written
    assert len(requests[0]) == len(requests[1]), requests
    assert server.folders("filtered@example.org")["Archive"]["messages"] == 2


def test_an_append_is_its_content_and_one_commit(session):
    client, counter = session
    with counter.counting():
        assert client.append("INBOX", None, None, b"Subject: y\r\n\r\ny\r\n")[0] == "OK"
    assert len(counter.commits) == 1, counter.texts()
    # The content and what says what it is, side by side; a poll whether the mailbox is there.
    assert len(counter.writes) <= 2, counter.texts()
    assert len(counter.reads) <= 1, counter.texts()


def test_threading_is_one_read_however_many_references_there_are(session):
    client, counter = session
    for count in (0, 2, 30):
        references = " ".join(f"<{count}.{number}@example.net>" for number in range(count))
        mail = f"Message-ID: <{count}@example.net>\r\nReferences: {references}\r\n\r\ny\r\n"
        with counter.counting():
            assert client.append("INBOX", None, None, mail.encode())[0] == "OK"
        assert tables_read(counter).count("thread_key") == 1, counter.texts()


def test_content_among_the_rows_goes_in_the_write_that_says_what_it_is(counted):
    server, counter = counted
    server.settings["content.inline_max"] = "8 KiB"
    server.restart()
    server.add_user("inline@example.org")
    with server.imap("inline@example.org") as client:
        client.append("INBOX", None, None, b"Subject: x\r\n\r\nx\r\n")
        client.select("INBOX")
        wait_until_applied(counter)
        with counter.counting():
            assert client.append("INBOX", None, None, b"Subject: y\r\n\r\nsmall\r\n")[0] == "OK"
        assert len(counter.commits) == 1, counter.texts()
        assert len(counter.writes) == 1 and ".message " in counter.texts()[0], counter.texts()
        client.noop()
        assert client.fetch("2", "(BODY.PEEK[TEXT])")[1][0][1] == b"small\r\n"
    del server.settings["content.inline_max"]
    server.restart()
    with server.imap("inline@example.org") as client:
        client.select("INBOX")
        assert client.fetch("2", "(BODY.PEEK[TEXT])")[1][0][1] == b"small\r\n"


def relayed(name):
    """Only mail with a Received id has an idempotency key."""
    return f"Received: by b.example.net id {name}; Fri, 2 Oct 2026 10:00:00 +0000\r\nSubject: {name}\r\n\r\n{name}\r\n"


def test_a_delivery_reads_who_it_is_for_and_whether_it_came_before(counted):
    server, counter = counted
    server.add_user("lmtp@example.org")
    with server.lmtp() as client:
        client.sendmail("sender@example.net", ["lmtp@example.org"], relayed("x"))
        time.sleep(5.5)  # what is known of the account's limits has grown old
        with counter.counting():
            client.sendmail("sender@example.net", ["lmtp@example.org"], relayed("y"))
    assert len(counter.commits) == 1, counter.texts()
    # The key of the mail before is given up, since its sender has gone on.
    deliveries = [request for request in counter.writes if not any(".once " in text for text in request.statements)]
    assert len(deliveries) <= 2, counter.texts()
    rest = ["rule_list"] * 3 + ["user"]  # the drop lists of the server, the domain and the user
    assert tables_read(counter) in (["domain", "once", *rest], ["domain", "once", "once", *rest])


def test_jmap_push_reads_only_the_subscriptions(counted):
    server, counter = counted
    server.add_user("pushed@example.org")
    time.sleep(2.5)  # the work that earlier commits left is done
    with server.lmtp() as client, counter.counting():
        before = counter.subscription_reads
        client.sendmail("sender@example.net", ["pushed@example.org"], relayed("x"))
        until(lambda: counter.subscription_reads > before, 30)
    assert "account" not in tables_read(counter), counter.texts()


def tables_read(counter):
    """Without those that are read in the background, whenever that is."""
    tables = sorted(re.search(r"\.(\w+) WHERE", request.statements[0])[1] for request in counter.reads)
    return [table for table in tables if table not in ("usage", "cursor", "task")]


def test_a_recipient_is_known_for_moments_and_copies_go_together(counted):
    server, counter = counted
    server.add_user("soon@example.org")
    with server.lmtp() as client:
        client.sendmail("sender@example.net", ["soon@example.org"], relayed("x"))
        with counter.counting():
            client.sendmail("sender@example.net", ["soon@example.org"], relayed("y"))
            assert tables_read(counter) in (["once"], ["once", "once"])
            until(lambda: copies(counter), 10)
    # Every node has all rows, so those of several partitions are one request.
    for request in copies(counter):
        assert {".mailbox_message ", ".message ", ".once "} <= set(re.findall(r"\.\w+ ", " ".join(request.statements)))


@contextlib.contextmanager
def appending(client):
    """An APPEND that is under way; it must have been done at the end."""
    answers = []
    thread = threading.Thread(target=lambda: answers.append(client.append("INBOX", None, None, b"Subject: y\r\n\r\ny\r\n")))
    thread.start()
    try:
        yield
    finally:
        thread.join(30)
    assert answers and answers[0][0] == "OK", answers


def objects(s3, prefix):
    """Without the store's token, which is replaced on a timer."""
    return [key for key in s3.keys(prefix) if "/token_" not in key]


def copies(counter):
    """Requests that write what a commit meant into the rows of mailboxes."""
    return [request for request in counter.writes if any(".mailbox_message " in text for text in request.statements)]


def wait_until_applied(counter):
    """What came before has been copied, and the consumers have dealt with what a restart made them find."""

    def is_quiet():
        with counter.counting():
            time.sleep(2)
        return not counter.commits and not copies(counter) and not any(".cursor " in text for text in counter.texts())

    until(is_quiet, 30, shows=lambda: set(counter.texts()))


def test_the_put_and_the_row_are_on_their_way_at_once(apart, s3):
    """Neither waits for the other: each is seen to arrive while the other is held up."""
    server, counter, proxy, prefix = apart

    def is_row(request):
        return is_plain_write(request) and any(".message " in text for text in request.statements)

    with server.imap() as client:
        client.append("INBOX", None, None, b"Subject: x\r\n\r\nx\r\n")
        wait_until_applied(counter)
        with counter.counting():
            s3.pause()
            try:
                with appending(client):
                    until(lambda: any(map(is_row, counter.requests)), 4)
                    assert not counter.commits, counter.texts()
                    s3.resume()
            finally:
                s3.resume()
        assert len(counter.commits) == 1, counter.texts()
        wait_until_applied(counter)
        before = len(objects(s3, prefix))
        held = proxy.add(Fault(DELAY_REQUEST, match=is_row, seconds=4, times=1))
        with counter.counting(), appending(client):
            until(lambda: held.fired, 4)
            until(lambda: len(objects(s3, prefix)) == before + 1, 3.5)
            assert not counter.commits, counter.texts()


def test_an_append_over_s3_is_one_put_one_write_and_one_commit(apart, s3):
    server, counter, _, prefix = apart
    with server.imap() as client:
        client.append("INBOX", None, None, b"Subject: x\r\n\r\nx\r\n")
        wait_until_applied(counter)
        before = len(objects(s3, prefix))
        with counter.counting():
            assert client.append("INBOX", None, None, b"Message-ID: <y@example.net>\r\n\r\ny\r\n")[0] == "OK"
    writes = [request for request in counter.writes if not re.search(r"\.(usage|cursor) ", request.statements[0])]
    assert (len(objects(s3, prefix)) - before, len(writes), len(counter.commits)) == (1, 1, 1), counter.texts()


def test_who_asks_at_the_same_time_asks_together(apart):
    """Many sessions of one account: each answer is of a moment since the question, and few go to Cassandra."""
    server, counter, proxy, _ = apart

    def is_look(request):
        return not request.is_write and any(".account " in text for text in request.statements)

    def looks(pool, clients):
        with counter.counting():
            assert {kind for kind, _ in pool.map(lambda client: client.status("INBOX", "(MESSAGES)"), clients)} == {"OK"}
        return len(list(filter(is_look, counter.requests)))

    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(server.imap()) for _ in range(16)]
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(len(clients)))
        wait_until_applied(counter)
        stack.callback(proxy.remove, proxy.add(Fault(DELAY_REQUEST, match=is_look, seconds=0.05)))
        # Nobody waits for a look that takes a quarter of a second, as on a loaded machine it may.
        assert any(looks(pool, clients) <= 8 for _ in range(5)), counter.texts()


def test_accounts_in_idle_are_polled_together(apart):
    """One after the other, a round over thousands of them would last longer than their news may take."""
    server, _, proxy, _ = apart
    accounts = 6
    server.settings["node.poll_interval"] = "200 ms"
    server.restart()
    with contextlib.ExitStack() as stack:
        for number in range(accounts):
            server.add_user(f"idle{number}@example.org")
            client = server.imap(f"idle{number}@example.org")
            stack.callback(client.shutdown)
            client.select("INBOX")
            client.send(b"i IDLE\r\n")
            assert client.readline().startswith(b"+")
        arrivals = []

        def is_poll(request):
            polls = any("SELECT DISTINCT partition, state" in text and ".account " in text for text in request.statements)
            arrivals.extend([time.monotonic()] * polls)
            return polls

        def rounds_at_once():
            """The last poll of each came while its first one was still held up."""
            return sum(last - first < held.seconds for first, last in zip(arrivals, arrivals[accounts - 1 :]))

        held = proxy.add(Fault(DELAY_REQUEST, match=is_poll, seconds=0.3))
        stack.callback(proxy.remove, held)
        until(lambda: rounds_at_once() >= accounts, 30)
    server.settings["node.poll_interval"] = "60 s"
    server.restart()


def test_what_never_changes_is_read_once(apart):
    server, counter, _, _ = apart
    server.add_user("reader@example.org")
    with server.imap("reader@example.org") as client:
        client.append("INBOX", None, None, b"Subject: x\r\n\r\nx\r\n")
        client.select("INBOX")
        first = client.fetch("1", "(RFC822.SIZE ENVELOPE BODY.PEEK[])")
        assert first[0] == "OK"
        wait_until_applied(counter)
        with counter.counting():
            assert client.fetch("1", "(RFC822.SIZE ENVELOPE BODY.PEEK[])") == first
            assert not counter.requests, counter.texts()
            # Flags do change, and new mail comes.
            client.fetch("1", "(FLAGS)")
            assert len(counter.reads) == 1, counter.texts()
            client.uid("FETCH", "1:*", "(RFC822.SIZE)")
            assert len(counter.reads) == 2, counter.texts()


def test_deleted_mail_is_restored_and_purged_over_cassandra_and_s3(apart, s3):
    server, _, _, prefix = apart
    server.add_user("vault@example.org")
    account = "vault@example.org"
    kept = len(objects(s3, prefix))
    for number in range(3):
        server.deliver(f"Subject: mail {number}\r\n\r\nbody of {number}\r\n", to=account)
    with server.imap(account) as client:
        before = list(fetch_all(client).values())
        expunge(client)
    two, one, zero = sorted(listed(server, account=account), key=lambda message: message["subject"], reverse=True)
    assert [message["id"] for message in server.ctl_json("vault", "search", account, "text:body of 1")["messages"]] == [one["id"]]
    server.ctl("vault", "restore", account, one["id"])
    assert {message["id"] for message in listed(server, account=account)} == {zero["id"], two["id"]}
    server.ctl("vault", "purge", account, zero["id"])
    # The restored one is stored anew; what was purged goes as soon as its rows are known to be written.
    assert len(objects(s3, prefix)) <= kept + 4
    until(lambda: len(objects(s3, prefix)) == kept + 3, 45)
    with server.imap(account) as client:
        assert list(fetch_all(client, "Restored-Messages").values()) == [before[1]]
    server.ctl("vault", "restore", account, two["id"], "--mailbox", "INBOX")
    with server.imap(account) as client:
        assert list(fetch_all(client).values()) == [before[2]]
    assert server.ctl_json("user", "solve", account)["content_lost"] == 0


def test_a_mail_to_many_is_one_object_that_no_early_purge_removes(apart, s3):
    server, _, _, prefix = apart
    readers = [f"many{number}@example.org" for number in range(4)]
    for reader in readers:
        server.add_user(reader)
    before = set(objects(s3, prefix))
    mail = "Subject: to many\r\n\r\n" + "all the same\r\n" * 10000
    with server.smtp() as client:
        assert client.sendmail("sender@example.net", readers, mail) == {}
    assert len(set(objects(s3, prefix)) - before) == 1
    for reader in readers:
        assert len(set(objects(s3, prefix)) - before) == 1
        with server.imap(reader) as client:
            client.select("INBOX")
            read = client.fetch("1", "(BODY.PEEK[])")[1][0][1].decode()
            assert read.endswith("\r\n" + mail) and f"Delivered-To: {reader}" in read
            client.store("1", "+FLAGS", "\\Deleted")
            client.expunge()
        until(lambda: server.ctl_json("vault", "list", reader)["messages"], 10)
        server.ctl("vault", "purge", reader, "--all")
    assert len(set(objects(s3, prefix)) - before) == 1  # for two hours, whatever content.purge_after is


@pytest.mark.parametrize("change", ["STORE", "MOVE", "EXPUNGE"])
def test_a_change_of_a_thousand_messages_is_one_commit(session, change):
    client, counter = session
    for count in (1, 2, 4, 8, 16, 32, 64, 128, 256, 488):
        assert client.copy(f"1:{count}", "INBOX")[0] == "OK"
    assert client.select("INBOX") == ("OK", [b"1000"])
    if change == "EXPUNGE":
        client.store("1:*", "+FLAGS.SILENT", "(\\Deleted)")
    wait_until_applied(counter)
    with counter.counting():
        if change == "STORE":
            assert client.store("1:*", "+FLAGS.SILENT", "(\\Flagged)")[0] == "OK"
        elif change == "MOVE":
            assert client._simple_command("MOVE", "1:*", "Trash")[0] == "OK"
        else:
            assert client.expunge()[0] == "OK"
    assert len(counter.commits) == 1, counter.texts()
    assert not counter.writes, counter.texts()


def test_a_select_of_what_is_in_memory_is_one_read_at_most(session):
    client, counter = session
    fill(client, 20)
    client.select("INBOX")
    with counter.counting():
        client.select("INBOX")
    assert len(counter.requests) <= 1, counter.texts()


def test_a_list_with_status_of_many_folders_is_one_read(session):
    client, counter = session
    for number in range(200):
        client.create(f"many/f{number}")
    wait_until_applied(counter)
    with counter.counting():
        kind, _ = client._simple_command("LIST", '""', '"*"', "RETURN", "(STATUS (MESSAGES UNSEEN))")
    assert kind == "OK"
    assert len(counter.requests) <= 1, counter.texts()


def test_flags_are_fetched_from_memory(session):
    client, counter = session
    fill(client, 50)
    client.noop()
    with counter.counting():
        client.fetch("1:*", "(FLAGS UID)")
    assert not counter.commits and not counter.writes and len(counter.reads) <= 1, counter.texts()
