"""Two nodes over Cassandra, told of each other's changes by RabbitMQ, with one index in OpenSearch: what either takes comes
into the index and is found from both, whatever becomes of hints and nodes."""

import pytest

from support.mailbox import Mailbox
from support.nodes import is_live, neighbours_over
from support.patience import until
from support.searching import answers, index, mail, wait_for_index


@pytest.fixture
def neighbours(cassandra, rabbitmq, opensearch_engine, tmp_path):
    with neighbours_over(tmp_path, cassandra, rabbitmq) as made:
        yield made


def seen_from(server, mailbox):
    """The same mailbox by another node."""
    other = Mailbox.__new__(Mailbox)
    other.server, other.address = server, mailbox.address
    return other


def then_whole(mailbox, messages):
    task = mailbox.server.ctl_json("task", "submit", "index-audit", mailbox.address)["id"]
    counts = mailbox.server.ctl_json("task", "await", task)["counts"]
    assert counts["checked"] == messages
    assert [counts[name] for name in ("missing", "stale", "orphaned", "behind")] == [0] * 4


def test_what_either_takes_is_found_from_both_by_the_index(neighbours):
    one, other = neighbours.one, neighbours.other
    mailbox = Mailbox(one, "alice@example.org")
    for number in range(1, 13):
        (one, other)[number % 2].deliver(mail(number), to=mailbox.address)
        client = (other, one)[number % 2].imap(mailbox.address)
        client.select("INBOX", readonly=True)
        assert client.uid("SEARCH", f'SUBJECT "number {number}"')[1][0].split()[-1] == b"%d" % number
        client.logout()
    wait_for_index(mailbox)
    before = [server.metric('search_texts_total{path="index"}') for server in (one, other)]
    found = answers(mailbox)
    assert found['UID 3:* BODY "apples"'] == b"3 6 9 12" and answers(seen_from(other, mailbox)) == found
    assert all(server.metric('search_texts_total{path="index"}') > count for server, count in zip((one, other), before))
    then_whole(mailbox, 12)


def given_mail_of_both(neighbours, after_each=lambda accounts: None):
    mailboxes = [Mailbox(neighbours.one, f"user{number}@example.org") for number in range(8)]
    accounts = [neighbours.one.ctl_json("user", "show", mailbox.address)["account"] for mailbox in mailboxes]
    for number in range(3):
        for mailbox, server in zip(mailboxes, 4 * (neighbours.one, neighbours.other)):
            server.deliver(mail(number), to=mailbox.address)
        after_each(accounts)
    return mailboxes


def test_hints_that_come_twice_late_and_out_of_order_do_no_harm(neighbours):
    echo = neighbours.stranger()

    def tell_again(accounts):
        echo.stdin.write("".join(f"publish {account} {modseq}\n" for modseq in (9, 2, 9, 1) for account in reversed(accounts)))
        echo.stdin.flush()

    for mailbox in given_mail_of_both(neighbours, tell_again):
        wait_for_index(mailbox)
        then_whole(mailbox, 3)


def test_hints_that_are_lost_leave_nothing_out(neighbours):
    """Strangers in the group take most of them and do nothing. Nobody searches, so nothing but the notes tells."""
    neighbours.other.settings["node.role"] = "front"
    neighbours.other.restart()
    for _ in range(6):
        neighbours.stranger("group=index").stdout.readline()
    for mailbox in given_mail_of_both(neighbours):
        wait_for_index(mailbox)
        then_whole(mailbox, 3)


def test_mail_of_a_node_that_went_with_its_hints_is_indexed_by_another(neighbours):
    """The broker is away, and the node is killed between commit and publish."""
    one, other = neighbours.one, neighbours.other
    mailbox = Mailbox(one, "alice@example.org")
    one.deliver(mail(0), to=mailbox.address)
    wait_for_index(mailbox)
    neighbours.rabbitmq.kill()
    for server in (one, other):
        until(lambda server=server: not is_live(server))
    for number in range(1, 5):
        other.deliver(mail(number), to=mailbox.address)
    other.kill()
    assert index(mailbox)["indexed"] < 5
    until(lambda: index(mailbox)["indexed"] == 5)
    then_whole(mailbox, 5)
    other.start()


def test_the_committing_node_indexes_and_a_front_node_uses_the_queue(neighbours):
    one, other = neighbours.one, neighbours.other
    mailbox = Mailbox(one, "alice@example.org")
    other.settings["node.role"] = "front"
    other.restart()
    until(lambda: is_live(other))
    before = one.metric("bus_received_total")
    one.deliver(mail(1), to=mailbox.address)
    wait_for_index(mailbox)
    assert one.metric("bus_received_total") == before
    other.deliver(mail(2), to=mailbox.address)
    until(lambda: one.metric("bus_received_total") >= before + 2)
    wait_for_index(mailbox)


def test_a_notification_that_skips_the_queues_reaches_idle(neighbours):
    one, other = neighbours.one, neighbours.other
    mailbox = Mailbox(one, "alice@example.org")
    client = other.imap(mailbox.address)
    client.select("INBOX")
    client.send(b"a IDLE\r\n")
    assert client.readline().startswith(b"+")
    before = until(lambda: other.metric("watched_account_hints_total"))
    one.deliver(mail(1), to=mailbox.address)
    until(lambda: other.metric("watched_account_hints_total") > before)
    assert b"EXISTS" in client.readline()
    client.shutdown()
