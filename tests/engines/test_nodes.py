"""Two nodes over one Cassandra: what one does the other shows, at once when asked and soon when not."""

import itertools
import re
import smtplib
import threading
import time
import uuid

import pytest

from support.nodes import PATIENT_CASSANDRA, nodes_over
from support.patience import until

MAIL = "From: a@example.net\r\nSubject: {}\r\n\r\nbody {}\r\n"
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def nodes(cluster, tmp_path_factory):
    cluster.up(3, 1)
    cluster.set_patient(True)
    folder = tmp_path_factory.mktemp("nodes")
    # There is no bus: a node that polled as if there were one would not hear of the other in time.
    settings = {**PATIENT_CASSANDRA, "bus.poll_interval": "60 min"}
    with cluster.keyspace() as keyspace, nodes_over(folder, cluster, keyspace, **settings) as nodes:
        yield nodes


@pytest.fixture
def account(nodes):
    """A user of the test's own."""
    name = f"u{next(NUMBERS)}@example.org"
    nodes.servers[0].add_user(name)
    return name


def uids(client):
    return [int(uid) for uid in client.uid("SEARCH", "ALL")[1][0].split()]


# The fixture is there for its order: tests are put by the size of the cluster that they name.
pytestmark = pytest.mark.usefixtures("cassandra_3")


def test_what_one_node_takes_every_node_shows(nodes, account):
    one, other = nodes.servers
    one.deliver(MAIL.format("first", 1), to=account)
    client = other.imap(account)
    client.select("INBOX")
    assert client.fetch("1", "(BODY[TEXT])")[1][0][1] == b"body 1\r\n"
    other.deliver(MAIL.format("second", 2), to=account)
    reader = one.pop3(account)
    assert len(reader.list()[1]) == 2
    reader.quit()
    client.logout()


def test_flags_set_on_one_node_are_seen_on_the_other_at_noop(nodes, account):
    one, other = (server.imap(account) for server in nodes.servers)
    one.append("INBOX", None, None, MAIL.format("x", 1).encode())
    for client in (one, other):
        client.select("INBOX")
    one.store("1", "+FLAGS", "(\\Flagged $Work)")
    other.noop()
    assert b"\\Flagged" in other.response("FETCH")[1][-1]
    assert b"$Work" in other.fetch("1", "FLAGS")[1][0]
    other.uid("STORE", "1", "+FLAGS", "(\\Deleted)")
    other.expunge()
    one.noop()
    assert one.response("EXPUNGE")[1][-1] == b"1"


def test_a_mail_that_another_node_has_removed_is_read_until_that_is_told(nodes, account):
    one, other = (server.imap(account) for server in nodes.servers)
    one.append("INBOX", None, None, MAIL.format("x", 1).encode())
    for client in (one, other):
        client.select("INBOX")
        assert client.fetch("1", "(BODY.PEEK[TEXT])")[1][0][1] == b"body 1\r\n"
    one.store("1", "+FLAGS", "\\Deleted")
    one.expunge()
    one.append("INBOX", None, None, MAIL.format("y", 2).encode())
    assert other.fetch("1", "(BODY.PEEK[TEXT])")[1][0][1] == b"body 1\r\n"
    # Who asks for all there is hears of the new one.
    other.untagged_responses.clear()
    fetched = other.uid("FETCH", "1:*", "(RFC822.SIZE)")[1]
    assert b"UID 2" in b" ".join(line for line in fetched if line) or other.response("EXISTS")[1][-1] in (b"1", b"2")
    other.noop()
    assert other.fetch("1", "(BODY.PEEK[TEXT])")[1][0][1] == b"body 2\r\n"


def test_a_mailbox_that_another_node_has_emptied_takes_mail(nodes, account):
    one, other = nodes.servers
    one.ctl("user", "quota", account, "0", "1")
    # RCPT trusts a cached account that has room, so only the node that has filled it is sure to refuse that early.
    other.deliver(MAIL.format("only", 1), to=account)
    with other.lmtp() as client:
        client.ehlo_or_helo_if_needed()

        def is_taken():
            client.mail("sender@example.net")
            code, said = client.rcpt(account)
            client.rset()
            return code, said

        # The limits may be as old as five seconds, what is used may not be.
        until(lambda: is_taken()[0] != 250, 30)
        assert is_taken()[0] in (452, 552)
        with one.imap(account) as emptied:
            emptied.select("INBOX")
            emptied.store("1", "+FLAGS", "\\Deleted")
            emptied.expunge()
        assert is_taken()[0] == 250
        client.sendmail("sender@example.net", [account], MAIL.format("next", 2))
    # This node has not heard of that: it says so before it takes the whole mail, or after it.
    with one.lmtp() as client, pytest.raises((smtplib.SMTPRecipientsRefused, smtplib.SMTPDataError)):
        client.sendmail("sender@example.net", [account], MAIL.format("too many", 3))
    with other.imap(account) as client:
        client.select("INBOX")
        assert client.fetch("1:*", "(BODY[TEXT])")[1][0][1] == b"body 2\r\n"


def test_who_is_disabled_on_one_node_is_disconnected_from_the_other(nodes, account):
    one, other = nodes.servers
    client = other.imap(account)
    one.ctl("user", "disable", account)
    client.sock.settimeout(60)
    assert b"* BYE Disconnected by the administrator" in client.readline()
    one.ctl("user", "enable", account)
    with other.imap(account) as again:
        time.sleep(3)  # it is told more than once, and not of those who came later
        assert again.noop()[0] == "OK"


def test_idle_hears_of_the_other_nodes_mail(nodes, account):
    client = nodes.servers[0].imap(account)
    client.select("INBOX")
    tag = client._new_tag()
    client.send(tag + b" IDLE\r\n")
    assert client.readline().startswith(b"+")
    client.sock.settimeout(30)
    nodes.servers[1].deliver(MAIL.format("news", 1), to=account)
    while True:
        line = client.readline()
        if re.match(rb"\* 1 EXISTS", line):
            break
        assert line, "the session ended"
    client.send(b"DONE\r\n")


def append_many(server, account, count, said, failures):
    try:
        client = server.imap(account)
        for number in range(count):
            kind, data = client.append("INBOX", None, None, MAIL.format(number, number).encode())
            assert kind == "OK", data
            said.append(int(re.search(rb"APPENDUID \d+ (\d+)", data[0]).group(1)))
        client.logout()
    except Exception as error:
        failures.append(error)


def reflag(server, account, keyword, failures):
    try:
        client = server.imap(account)
        client.select("Drafts")
        for number in range(50):
            kind, data = client.store("1", "+FLAGS", f"({keyword}{number})")
            assert kind == "OK", data
        client.logout()
    except Exception as error:
        failures.append(error)


@pytest.mark.full
def test_two_nodes_change_one_account_at_once(nodes, account):
    """500 appends each into one mailbox, and 50 keywords each on one message."""
    starter = nodes.servers[0].imap(account)
    starter.append("Drafts", None, None, MAIL.format("flags", 0).encode())
    said, failures = ([], []), []
    work = [
        threading.Thread(target=append_many, args=(server, account, 500, said[n], failures))
        for n, server in enumerate(nodes.servers)
    ]
    work += [
        threading.Thread(target=reflag, args=(server, account, f"node{n}-", failures))
        for n, server in enumerate(nodes.servers)
    ]
    for thread in work:
        thread.start()
    for thread in work:
        thread.join()
    assert not failures
    assert sorted(said[0] + said[1]) == list(range(1, 1001))
    assert said[0] == sorted(said[0]) and said[1] == sorted(said[1])
    for server in nodes.servers:
        client = server.imap(account)
        client.select("INBOX", readonly=True)
        assert uids(client) == list(range(1, 1001))
        client.select("Drafts", readonly=True)
        flags = client.fetch("1", "FLAGS")[1][0].decode()
        assert {f"node{n}-{number}" for n in range(2) for number in range(50)} <= set(re.findall(r"node[\w-]+", flags))
        assert server.folders(account)["INBOX"]["messages"] == 1000


def test_nodes_are_listed(nodes):
    def listed():
        return [node["data_center"] for node in nodes.servers[1].ctl_json("nodes")["nodes"]]

    until(lambda: len(listed()) >= 2)
    assert listed() == ["dc1", "dc1"]


def test_levels_are_shown_and_have_no_fallback_to_pin_in_one_data_centre(nodes):
    server = nodes.servers[0]
    levels = {level["kind"]: level for level in server.ctl_json("consistency", "status")["levels"]}
    assert {kind: level["in_force"] for kind, level in levels.items()} == dict.fromkeys(
        ("read", "write", "delete"), "local_quorum"
    )
    refused = server.ctl("consistency", "pin", "read", "fallback", check=False)
    assert refused.returncode != 0 and "no fallback" in refused.stderr


def test_a_schema_is_made_once_and_checked(nodes):
    server = nodes.servers[0]
    for verb in ("check", "create", "upgrade", "check"):
        assert "is up to date" in server.ctl("--config", server.config, "schema", verb).stdout


def test_a_wrong_data_centre_stops_the_start(nodes):
    stray = nodes.new(consistency__data_centre="dc9", **PATIENT_CASSANDRA)
    nodes.servers.remove(stray)
    with pytest.raises(RuntimeError, match="dc9"):
        stray.start()


def test_a_killed_node_loses_nothing(nodes, account):
    one, other = nodes.servers
    client = one.imap(account)
    for number in range(20):
        client.append("INBOX", None, None, MAIL.format(number, number).encode())
    one.kill()
    reader = other.imap(account)
    reader.select("INBOX")
    assert uids(reader) == list(range(1, 21))
    assert reader.append("INBOX", None, None, MAIL.format(20, 20).encode())[0] == "OK"
    one.start()
    again = one.imap(account)
    again.select("INBOX")
    assert uids(again) == list(range(1, 22))


def test_the_sweeper_writes_what_a_killed_node_owed(cluster, nodes):
    """No client comes to the account again, and the node stays away."""
    late = nodes.start(commit__projection_delay="60 s", content__watch_rate="0", **PATIENT_CASSANDRA)
    late.add_user("owed@example.org")
    account = uuid.UUID(late.ctl_json("user", "show", "owed@example.org")["account"]).bytes
    with cluster.session(timeout=60) as session:

        def rows():
            found = session.execute(f"SELECT partition FROM {nodes.keyspace}.once")
            return sum(row.partition.startswith(account) for row in found)

        for number in range(20):
            # With such an id a delivery's key is not given up, so that nothing but the projection writes its row.
            late.deliver(f"Received: by mx.example.net id {number}; 1 Mar 2024 12:00 +0000\r\n\r\nx\r\n", to="owed@example.org")
        late.kill()
        nodes.servers.remove(late)
        until(lambda: rows() == 20, 120)
