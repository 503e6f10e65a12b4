"""The search index in a real OpenSearch: its contract, and searches through IMAP that stay right whatever
becomes of it."""

import json
import os
import pathlib
import random
import shutil
import subprocess
import time
import urllib.request
import uuid

import pytest

from support.engines import PATIENT_OPENSEARCH, SCRIPTS, run
from support.mailbox import Mailbox
from support.nodes import restart_without
from support.on_demand import built
from support.patience import timed, until
from support.searching import FRUIT, answers, fill, fuzzy_answers, give_words, index, mail, varied_lines, wait_for_index
from support.server import Server
from support.relay import Relay

URL = "http://127.0.0.1:9200"
SETTINGS = {
    "search.index": "opensearch",
    "search.batch": 1,  # these tests follow single messages into the index
    "opensearch.hosts": URL,
    "opensearch.name": "searched",
    "opensearch.refresh_interval": "50 ms",
    "opensearch.replicas": "0",
}


def opensearch(*arguments, **environment):
    return run("opensearch/server", *arguments, environment=environment)


def request(method, path, body=None):
    asked = urllib.request.Request(URL + path, method=method, headers={"Content-Type": "application/json"})
    with urllib.request.urlopen(asked, None if body is None else json.dumps(body).encode(), timeout=60) as answer:
        return json.load(answer)


@pytest.fixture(scope="module")
def searched(opensearch_engine, tmp_path_factory):
    with Server(tmp_path_factory.mktemp("opensearch"), {**SETTINGS, **PATIENT_OPENSEARCH}) as server:
        server.start()
        server.add_domain("example.org")
        yield server


@pytest.fixture
def mailbox(request, searched):
    return Mailbox.for_test(searched, request.node.name)


def asked(server):
    return server.metric('search_texts_total{path="index"}')


def audit(mailbox):
    task = mailbox.server.ctl_json("task", "submit", "index-audit", mailbox.address)["id"]
    ended = mailbox.server.ctl_json("task", "await", task, check=False)
    assert ended["state"] == "done", ended
    return ended["counts"]


def then_whole(mailbox, messages):
    counts = audit(mailbox)
    assert counts["checked"] == messages
    assert [counts[name] for name in ("missing", "stale", "orphaned", "behind")] == [0, 0, 0, 0]


def test_it_keeps_the_contract_of_an_index(opensearch_engine):
    name = f"contract-{uuid.uuid4().hex[:8]}"
    command = [built("src/test_opensearch_contract"), URL, name]
    done = subprocess.run(command, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stdout + done.stderr


def test_searches_are_narrowed_and_find_the_same(mailbox):
    fill(mailbox)
    wait_for_index(mailbox)
    before = asked(mailbox.server)
    found = answers(mailbox)
    assert asked(mailbox.server) > before
    assert found['SUBJECT "number 7"'] == b"7"
    assert found['BODY "in bold"'] == b"6"
    assert found['BODY "report.pdf"'] == b"8"
    mailbox.server.deliver(mail(13), to=mailbox.address)
    client = mailbox.server.imap(mailbox.address)
    client.select("INBOX")
    assert client.uid("SEARCH", 'SUBJECT "number 13"')[1] == [b"13"]
    client.copy("1:4", "Archive")
    client.uid("STORE", "3", "+FLAGS", r"(\Deleted)")
    client.expunge()
    wait_for_index(mailbox)
    assert client.uid("SEARCH", 'BODY "apples"')[1] == [b"6 9 12"]
    client.select("Archive")
    assert client.uid("SEARCH", 'BODY "apples"')[1] == [b"3"]
    client.logout()
    until(lambda: index(mailbox)["places"] == 16)
    wait_for_index(mailbox)
    then_whole(mailbox, 16)


def test_what_is_lost_there_is_found_by_the_audit_and_mended(mailbox):
    fill(mailbox)
    wait_for_index(mailbox)
    lost = {"query": {"bool": {"filter": [{"term": {"uid": 5}}, {"term": {"account": account(mailbox)}}]}}}
    assert request("POST", "/searched-write/_delete_by_query?refresh=true", lost)["deleted"] == 1
    assert audit(mailbox)["missing"] == 1
    task = mailbox.server.ctl_json("task", "submit", "reindex-stale", mailbox.address)["id"]
    assert mailbox.server.ctl_json("task", "await", task)["counts"]["fixed"] == 1
    then_whole(mailbox, 12)
    task = mailbox.server.ctl_json("task", "submit", "reindex", mailbox.address)["id"]
    assert mailbox.server.ctl_json("task", "await", task)["counts"]["rebuilt"] == 1
    then_whole(mailbox, 12)


def place(mailbox, uid):
    filters = [{"term": {"uid": uid}}, {"term": {"account": account(mailbox)}}]
    query = {"query": {"bool": {"filter": filters}}, "docvalue_fields": ["mailbox", "generation"]}
    (hit,) = request("POST", "/searched-write/_search", query)["hits"]["hits"]
    return hit


def write_place(mailbox, uid, hit, **fields):
    """As anybody may who knows what documents look like."""
    document = {
        "account": account(mailbox),
        "generation": hit["fields"]["generation"][0],
        "mailbox": hit["fields"]["mailbox"][0],
        "uid": uid,
        "whole": True,
        "message": str(uuid.uuid4()),
        "fingerprint": 1,
        **fields,
    }
    request("PUT", f"/searched-write/_doc/{hit['_id']}?routing={account(mailbox)}&refresh=true", document)


def is_mended(mailbox):
    counts = audit(mailbox)
    return not any(counts[name] for name in ("missing", "stale", "orphaned", "behind"))


@pytest.mark.full
def test_what_is_altered_there_is_found_at_once_and_mended_behind_it(mailbox):
    fill(mailbox)
    client = mailbox.server.imap(mailbox.address)
    client.select("INBOX")
    give_words(mailbox)
    gone = place(mailbox, 3)
    client.uid("STORE", "3", "+FLAGS", r"(\Deleted)")
    client.expunge()
    wait_for_index(mailbox)
    until(lambda: index(mailbox)["places"] == 11)
    found, near = answers(mailbox), fuzzy_answers(mailbox)
    assert found['UID 3:* BODY "apples"'] == b"6 9 12"

    # Removed, other texts, less of itself, and back again.
    lost = {"query": {"bool": {"filter": [{"term": {"uid": 9}}, {"term": {"account": account(mailbox)}}]}}}
    assert request("POST", "/searched-write/_delete_by_query?refresh=true", lost)["deleted"] == 1
    write_place(mailbox, 6, place(mailbox, 6), body="rubbish", body_words="rubbish")
    routing = f"routing={account(mailbox)}&refresh=true"
    partly = place(mailbox, 12)["_id"]
    request("POST", f"/searched-write/_update/{partly}?{routing}", {"doc": {"uid": 12}})
    write_place(mailbox, 3, gone, body="some apples for you")
    assert answers(mailbox) == found
    assert fuzzy_answers(mailbox) == near
    until(lambda: is_mended(mailbox))
    then_whole(mailbox, 11)
    assert answers(mailbox) == found
    assert index(mailbox)["places"] == 11

    # Nobody searches, but mail comes: that hides nothing.
    write_place(mailbox, 6, place(mailbox, 6), body="rubbish", body_words="rubbish")
    mailbox.server.deliver(mail(13), to=mailbox.address)
    until(lambda: is_mended(mailbox))
    then_whole(mailbox, 12)
    assert client.uid("SEARCH", 'BODY "apples"')[1] == [b"6 9 12"]
    client.logout()


def account(mailbox):
    return mailbox.server.ctl_json("user", "show", mailbox.address)["account"]


def test_text_that_was_altered_unseen_is_repaired_by_the_scrub(mailbox):
    """The account's document is written once more behind it, so nothing there tells that one was altered."""
    fill(mailbox)
    give_words(mailbox)
    found, near = answers(mailbox), fuzzy_answers(mailbox)
    fields = ["message", "fingerprint"]
    filters = [{"term": {"uid": 9}}, {"term": {"account": account(mailbox)}}]
    query = {"query": {"bool": {"filter": filters}}, "docvalue_fields": fields}
    (hit,) = request("POST", "/searched-write/_search", query)["hits"]["hits"]
    known = {name: hit["fields"][name][0] for name in fields}
    write_place(mailbox, 9, place(mailbox, 9), body="rubbish", body_words="rubbish", **known)
    filters = [{"term": {"account": account(mailbox)}}]
    query = {"query": {"bool": {"filter": filters, "must_not": [{"exists": {"field": "uid"}}]}}}
    for of_account in request("POST", "/searched-write/_search", query)["hits"]["hits"]:
        path = f"/searched-write/_update/{of_account['_id']}?routing={account(mailbox)}&refresh=true"
        request("POST", path, {"doc": {}, "detect_noop": False})
    assert b"9" not in answers(mailbox)['UID 3:* BODY "apples"'].split()
    task = mailbox.server.ctl_json("task", "submit", "scrub", mailbox.address)["id"]
    assert mailbox.server.ctl_json("task", "await", task)["counts"]["fixed"] == 1
    until(lambda: answers(mailbox) == found and fuzzy_answers(mailbox) == near, seconds=60)
    then_whole(mailbox, 12)


def take_only_short_texts(is_picky, name="searched"):
    """Of bodies beyond 32 KiB no term can be made: they are refused with 400."""
    body = {"type": "text", "analyzer": "trigrams", "index_options": "docs", "norms": False}
    properties = {"term": {"type": "keyword"}, "body": {**body, "copy_to": ["term"] if is_picky else []}}
    request("PUT", f"/{name}-write/_mapping", {"properties": properties})


def test_what_it_refuses_is_a_letter_that_is_redelivered(mailbox):
    server = mailbox.server

    def letters():
        return server.ctl_json("dead-letter", "list", "--address", mailbox.address)["dead_letters"]

    def given_mail(lines):
        server.deliver("Subject: some\r\n\r\n" + varied_lines(lines) + "plums\r\n", to=mailbox.address)

    given_mail(1)
    wait_for_index(mailbox)
    take_only_short_texts(True)
    given_mail(8000)
    given_mail(1)
    wait_for_index(mailbox)
    (letter,) = letters()
    assert (letter["consumer"], letter["uid"]) == ("search", 2) and "immense term" in letter["error"]
    with server.imap(mailbox.address) as client:
        client.select("INBOX")
        assert client.uid("SEARCH", 'BODY "plums"')[1] == [b"1 2 3"]
    assert server.ctl("dead-letter", "redeliver", letter["id"], check=False).returncode == 1
    assert letters()[0]["attempts"] == 2
    take_only_short_texts(False)
    server.ctl("dead-letter", "redeliver", letter["id"])
    assert letters() == []
    then_whole(mailbox, 3)


def block_writes(blocks):
    request("PUT", "/searched-write/_settings", {"index.blocks.read_only_allow_delete": True if blocks else None})


@pytest.fixture
def default_timeouts(searched):
    restart_without(searched, PATIENT_OPENSEARCH)
    yield
    searched.settings |= PATIENT_OPENSEARCH
    searched.restart()


@pytest.mark.full
def test_whatever_becomes_of_it_searches_find_the_same(default_timeouts, mailbox):
    fill(mailbox)
    wait_for_index(mailbox)
    found = answers(mailbox)

    # Its disk is full: what comes is found all the same, and is indexed later.
    block_writes(True)
    mailbox.server.deliver(mail(7), to=mailbox.address)
    found['SUBJECT "number 7"'] += b" 13"
    now = answers(mailbox)
    assert now['SUBJECT "number 7"'] == found['SUBJECT "number 7"']
    assert index(mailbox)["indexed"] == 12
    block_writes(False)
    wait_for_index(mailbox)
    found = answers(mailbox)
    assert found['SUBJECT "number 7"'] == b"7 13"

    # Silent: nobody waits for it again and again.
    opensearch("pause")
    now, seconds = timed(answers, mailbox)
    assert now == found
    assert seconds < 30
    client = mailbox.server.imap(mailbox.address)
    client.select("INBOX")
    assert timed(client.uid, "SEARCH", "SEEN UID 1:4")[1] < 2
    client.logout()
    opensearch("resume")
    wait_for_index(mailbox)

    # Killed, and back without the files of the index: red.
    opensearch("kill")
    assert answers(mailbox) == found
    node = pathlib.Path(os.environ.get("HOLDFAST_ENGINES", SCRIPTS.parents[1] / "build-engines")) / "opensearch/node"
    for shard in node.glob("data/nodes/0/indices/*/0"):
        shutil.rmtree(shard)
    opensearch("start", HOLDFAST_OPENSEARCH_STATUS="any")
    assert request("GET", "/_cluster/health")["status"] == "red"
    assert answers(mailbox) == found

    # Empty: all of it is made anew.
    opensearch("up", "--fresh")
    assert answers(mailbox) == found

    def is_asked():
        before = asked(mailbox.server)
        assert answers(mailbox) == found
        return asked(mailbox.server) > before

    until(is_asked)
    wait_for_index(mailbox)
    then_whole(mailbox, 13)


@pytest.mark.full
def test_an_index_that_is_slow_slows_nothing_else(opensearch_engine, tmp_path):
    with Relay(("127.0.0.1", 9200)) as proxy:
        with Server(tmp_path, {**SETTINGS, "opensearch.hosts": f"http://127.0.0.1:{proxy.port}"}) as server:
            server.start()
            server.add_domain("example.org")
            mailbox = Mailbox(server, "slow@example.org")
            fill(mailbox)
            wait_for_index(mailbox)
            proxy.delay_s = 1
            assert timed(server.deliver, mail(13), mailbox.address)[1] < 1
            client = server.imap(mailbox.address)
            client.select("INBOX")
            assert timed(client.uid, "SEARCH", "UNSEEN UID 1:8")[1] < 1
            searched, seconds = timed(client.uid, "SEARCH", 'SUBJECT "number 13"')
            assert searched[1] == [b"13"] and seconds < 10
            client.logout()
            proxy.delay_s = 0
            wait_for_index(mailbox)
            then_whole(mailbox, 13)


@pytest.mark.full
def test_a_reindex_replaces_a_rebuild_that_is_still_writing(opensearch_engine, tmp_path):
    def write_again(data):
        if data.startswith(b"PUT") and b"-beside?" in data and len(overtaken) < 2:
            overtaken.append(True)
            request("PUT", staging, document)

    overtaken = []
    with Relay(("127.0.0.1", 9200)) as proxy:
        own = {"opensearch.name": "overtaken", "opensearch.hosts": f"http://127.0.0.1:{proxy.port}"}
        with Server(tmp_path, SETTINGS | PATIENT_OPENSEARCH | own) as server:
            server.start().add_domain("example.org")
            fill(mailbox := Mailbox(server, "overtaken@example.org"), 12)
            wait_for_index(mailbox)
            request("POST", "/overtaken-write/_refresh")
            query = {"query": {"bool": {"must_not": [{"exists": {"field": "uid"}}]}}}
            [live] = request("POST", "/overtaken-write/_search", query)["hits"]["hits"]
            staging = f"/overtaken-write/_doc/{live['_id'].replace('-live', '-beside')}?routing={live['_routing']}"
            request("PUT", staging, document := live["_source"] | {"generation": f"{2:016x}"})

            proxy.before = write_again
            server.ctl_json("task", "await", server.ctl_json("task", "submit", "reindex")["id"])
            assert len(overtaken) == 2
            then_whole(mailbox, 12)


def test_the_indexer_does_not_wait_for_the_next_refresh(opensearch_engine, tmp_path):
    settings = {**SETTINGS, **PATIENT_OPENSEARCH, "opensearch.name": "seldom", "opensearch.refresh_interval": "10 min"}
    with Server(tmp_path, settings) as server:
        server.start()
        server.add_domain("example.org")
        mailbox = Mailbox(server, "seldom@example.org")
        fill(mailbox)
        wait_for_index(mailbox)
        assert server.metric("index_failures_total") == 0
        then_whole(mailbox, 12)


@pytest.mark.full
def test_accounts_share_a_refresh_and_not_a_refusal(opensearch_engine, tmp_path):
    def refreshes():
        return request("GET", "/many-write/_stats/refresh")["_all"]["primaries"]["refresh"]["external_total"]

    def given_at_once(mails):
        opensearch("pause")
        try:
            for address, content in zip(addresses, mails):
                server.deliver(content, to=address)
        finally:
            opensearch("resume")

    def then_indexed(places):
        until(lambda: server.metric("index_places_total") == places and not server.metric("index_accounts_waiting"))

    settings = {**SETTINGS, "opensearch.name": "many", "opensearch.refresh_interval": "10 min", "opensearch.shards": "2"}
    settings["opensearch.search_timeout"] = "60 s"
    with Relay(("127.0.0.1", 9200)) as proxy, Server(tmp_path, {**settings, "opensearch.hosts": f"http://127.0.0.1:{proxy.port}"}) as server:
        server.start()
        server.add_domain("example.org")
        mailboxes = [Mailbox(server, f"user{number}@example.org") for number in range(16)]
        addresses = [mailbox.address for mailbox in mailboxes]
        given_at_once([mail(1)] * 16)
        then_indexed(16)
        before = refreshes()
        proxy.delay_s = 0.2
        given_at_once([mail(2)] * 16)
        then_indexed(32)
        assert refreshes() - before < 16

        take_only_short_texts(True, "many")
        given_at_once([mail(3)] * 8 + ["Subject: some\r\n\r\n" + varied_lines(8000)] + [mail(3)] * 7)
        then_indexed(48)
        proxy.delay_s = 0
        assert len(server.ctl_json("dead-letter", "list")["dead_letters"]) == 1
        assert len(server.ctl_json("dead-letter", "list", "--address", addresses[8])["dead_letters"]) == 1
        assert [index(mailbox)["places"] for mailbox in mailboxes] == [3] * 16
        then_whole(mailboxes[9], 3)


@pytest.mark.full
def test_an_indexer_that_is_killed_at_any_point_leaves_nothing_out(opensearch_engine, tmp_path):
    chance = random.Random(7)
    with Server(tmp_path, {**SETTINGS, "opensearch.name": "killed"}) as server:
        server.start()
        server.add_domain("example.org")
        mailbox = Mailbox(server, "killed@example.org")
        sent = 0
        for _ in range(5):
            for _ in range(8):
                server.deliver(mail(sent), to=mailbox.address)
                sent += 1
            client = server.imap(mailbox.address)
            client.select("INBOX")
            client.uid("COPY", f"{sent - 3}:{sent}", "Archive")
            client.uid("STORE", str(sent - 5), "+FLAGS", r"(\Deleted)")
            client.expunge()
            client.shutdown()
            time.sleep(chance.random() * 0.15)
            server.kill()
            server.start()
        wait_for_index(mailbox)
        folders = server.folders(mailbox.address)
        assert folders["INBOX"]["messages"] == sent - 5 and folders["Archive"]["messages"] == 20
        then_whole(mailbox, sent - 5 + 20)
        client = server.imap(mailbox.address)
        client.select("INBOX")
        assert client.uid("SEARCH", f'SUBJECT "number {sent - 1}"')[1] == [b"%d" % sent]
        client.logout()


def documents(mailbox):
    """All that there are of the account, asked or not."""
    request("POST", "/searched-write/_refresh")
    query = {"query": {"bool": {"filter": [{"term": {"account": account(mailbox)}}, {"exists": {"field": "uid"}}]}}}
    return request("POST", "/searched-write/_count", query)["count"]


def test_what_was_half_made_anew_does_not_stay(mailbox):
    """Under traffic, and cancelled. The task writes its one page at once, and then pauses for a second per message."""
    server = mailbox.server
    fill(mailbox, 60)
    wait_for_index(mailbox)
    found = answers(mailbox)
    task = server.ctl_json("task", "submit", "reindex", mailbox.address, "1")["id"]
    until(lambda: documents(mailbox) > 60)
    assert answers(mailbox) == found
    server.deliver(mail(61), to=mailbox.address)
    client = server.imap(mailbox.address)
    client.select("INBOX")
    assert client.uid("SEARCH", 'SUBJECT "number 61"')[1] == [b"61"]
    client.logout()
    server.ctl("task", "cancel", task)
    assert server.ctl("task", "await", task, check=False).returncode == 1
    wait_for_index(mailbox)
    until(lambda: documents(mailbox) == 61)
    then_whole(mailbox, 61)


@pytest.mark.full
def test_an_index_that_is_made_anew_under_traffic_is_whole(mailbox):
    server, left = mailbox.server, set(range(1, 61))
    fill(mailbox, 60)
    wait_for_index(mailbox)
    task = server.ctl_json("task", "submit", "reindex", mailbox.address, "6")["id"]
    client = server.imap(mailbox.address)
    client.select("INBOX")
    chance, new = random.Random(7), 60
    while server.ctl_json("task", "show", task)["state"] in ("queued", "running"):
        new += 1
        server.deliver(mail(new), to=mailbox.address)
        gone = chance.choice(sorted(left))
        left = left - {gone} | {new}
        client.uid("STORE", str(gone), "+FLAGS.SILENT", r"(\Deleted)")
        client.uid("EXPUNGE", str(gone))
        client.uid("STORE", str(chance.choice(sorted(left))), "+FLAGS.SILENT", r"(\Flagged)")
    assert server.ctl_json("task", "show", task)["state"] == "done" and new > 70
    wait_for_index(mailbox)
    until(lambda: documents(mailbox) == 60, 30)
    then_whole(mailbox, 60)
    for number, fruit in enumerate(FRUIT):
        found = client.uid("SEARCH", f'BODY "{fruit}"')[1][0].split()
        assert [int(uid) for uid in found] == [uid for uid in sorted(left) if uid % 3 == number]
    client.logout()


def indexes_of(alias):
    return set(request("GET", f"/_alias/{alias}"))


def count_of(alias, mailbox):
    request("POST", f"/{alias}/_refresh")
    query = {"query": {"bool": {"filter": [{"term": {"account": account(mailbox)}}, {"exists": {"field": "uid"}}]}}}
    return request("POST", f"/{alias}/_count", query)["count"]


@pytest.mark.full
def test_an_index_of_an_older_making_is_read_until_the_new_one_is_whole(opensearch_engine, tmp_path):
    """Under searches and deliveries, and with a kill half-way. What is not in the new one yet is asked of the old."""
    settings = {**SETTINGS, "opensearch.name": "older", "search.fuzzy": "no"}
    with Server(tmp_path, settings) as server:
        server.start()
        server.add_domain("example.org")
        mailbox = Mailbox(server, "older@example.org")
        other = Mailbox(server, "other@example.org")
        fill(mailbox, 15)
        client = server.imap(mailbox.address)
        for _ in range(3):
            client.select("INBOX")
            client.copy("1:*", "INBOX")
        client.logout()
        fill(other, 12)
        wait_for_index(mailbox)
        wait_for_index(other)
        found, near = answers(mailbox), answers(other)
        old = indexes_of("older-read")
        assert len(old) == 1 and indexes_of("older-write") == old
        server.stop()

        # The next version's documents have words. The account that is searched comes over, a page at a time.
        server.settings.update({"search.fuzzy": "yes", "search.rate": "1"})
        server.start()
        before = asked(server)
        assert answers(mailbox) == found
        assert asked(server) > before
        until(lambda: indexes_of("older-write") != old and count_of("older-write", mailbox) == 100, 30)
        assert indexes_of("older-read") == old
        assert answers(mailbox) == found
        assert fuzzy_answers(mailbox)['FUZZY SUBJECT "7 number"'] == found['SUBJECT "number 7"']
        server.kill()
        server.settings["search.rate"] = "1000"
        server.start()
        assert answers(mailbox) == found
        server.deliver(mail(7), to=mailbox.address)
        found['SUBJECT "number 7"'] += b" 121"
        now = answers(mailbox)
        assert now['SUBJECT "number 7"'] == found['SUBJECT "number 7"']
        wait_for_index(mailbox)
        until(lambda: count_of("older-write", mailbox) == 121)
        then_whole(mailbox, 121)

        # Who has not come over is still answered from the old one, until all have: then it goes.
        assert count_of("older-read", other) == 12
        assert answers(other) == near
        task = server.ctl_json("task", "submit", "reindex")["id"]
        server.ctl_json("task", "await", task)
        new = indexes_of("older-read")
        assert new != old and indexes_of("older-write") == new
        assert set(request("GET", "/older-*/_alias")) == new
        assert answers(other) == near
        assert answers(mailbox)['SUBJECT "number 7"'] == found['SUBJECT "number 7"']
        then_whole(mailbox, 121)
        then_whole(other, 12)


def older_index(name, made):
    """An index as a version before this one made it, with an account's document as `made` is one: of each message it knows
    that there is one, and not what it holds."""
    mapping = (SCRIPTS / "opensearch/older-mapping.json").read_text()
    for mark, value in {"@SHARDS@": "1", "@REPLICAS@": "0", "@REFRESH_MS@": "50"}.items():
        mapping = mapping.replace(mark, value)
    request("PUT", f"/{name}-00000001", json.loads(mapping))
    actions = [{"add": {"index": f"{name}-00000001", "alias": f"{name}-{use}"}} for use in ("read", "write")]
    request("POST", "/_aliases", {"actions": actions})
    source, routing = made["_source"], made["_routing"]
    for box, (_, uidnext) in source["covered"].items():
        for uid in range(1, uidnext):
            place = {"account": routing, "generation": source["generation"], "mailbox": box, "uid": uid, "whole": False}
            path = f"/{name}-00000001/_doc/{source['generation']}-{box}-{uid}?routing={routing}&refresh=true"
            request("PUT", path, place)
    # Last, as the indexer does it: places that were written after it count as altered.
    request("PUT", f"/{name}-00000001/_doc/{made['_id']}?routing={routing}", {"account": routing, **source})


@pytest.mark.full
def test_an_index_of_an_older_mapping_is_known_as_such_and_filled_anew(opensearch_engine, tmp_path):
    """The mapping of a version before is kept beside the tests."""
    with Server(tmp_path, {**SETTINGS, "opensearch.name": "mapped"}) as server:
        server.start()
        server.add_domain("example.org")
        mailbox = Mailbox(server, "mapped@example.org")
        fill(mailbox, 12)
        wait_for_index(mailbox)
        found = answers(mailbox)
        server.stop()
        request("POST", "/mapped-write/_refresh")
        query = {"query": {"bool": {"must_not": [{"exists": {"field": "uid"}}]}}}
        (made,) = request("POST", "/mapped-write/_search", query)["hits"]["hits"]
        for current in indexes_of("mapped-write"):
            request("DELETE", f"/{current}")
        older_index("mapped", made)

        # It is asked, as far as it goes, and nothing is written to it.
        server.start()
        before = asked(server)
        assert answers(mailbox) == found
        assert asked(server) > before
        server.deliver(mail(13), to=mailbox.address)
        wait_for_index(mailbox)
        assert indexes_of("mapped-write").isdisjoint({"mapped-00000001"})
        assert count_of("mapped-00000001", mailbox) == 12
        then_whole(mailbox, 13)
        assert fuzzy_answers(mailbox)['FUZZY SUBJECT "7 number"'] == found['SUBJECT "number 7"']
        task = server.ctl_json("task", "submit", "reindex")["id"]
        server.ctl_json("task", "await", task)
        assert indexes_of("mapped-read") == indexes_of("mapped-write") == set(request("GET", "/mapped-*/_alias"))
        assert answers(mailbox)['SUBJECT "number 7"'] == found['SUBJECT "number 7"']
        then_whole(mailbox, 13)
