"""What real clients rely on, although the RFCs do not promise it."""

import concurrent.futures
import gzip
import json
import socket

import pytest

from support.jmap_mail import Mirror, message, ok
from support.server import Server


@pytest.fixture(scope="module")
def jmap_server(tmp_path_factory):
    settings = {"jmap.max_objects_in_get": 20, "jmap.max_concurrent_uploads": 1}
    with Server(tmp_path_factory.mktemp("habits"), settings) as running:
        running.start()
        running.add_domain("example.org")
        yield running
        assert running.alarms() == []


def test_an_upload_above_the_limit_waits_for_its_turn_and_gets_200(user):
    head = f"POST /jmap/upload/{user.account} HTTP/1.1\r\nHost: localhost\r\nAuthorization: {user.authorization}\r\n"
    with (
        socket.create_connection(("127.0.0.1", user.server.port("jmap")), 60) as first,
        concurrent.futures.ThreadPoolExecutor(5) as pool,
    ):
        first.sendall(f"{head}Content-Length: 1\r\nExpect: 100-continue\r\n\r\n".encode())
        assert b" 100 " in first.recv(1000)
        others = [pool.submit(user.http, "POST", f"/jmap/upload/{user.account}", b"x" * 9999) for _ in range(5)]
        assert not concurrent.futures.wait(others, 0.3).done
        first.sendall(b"x")
        assert b" 200 " in first.recv(1000)
        assert [(one.result().status, one.result().json()["size"]) for one in others] == [(200, 9999)] * 5


@pytest.mark.parametrize(("accepted", "encoding"), [("br, GZIP;q=0.5", "gzip"), ("gzip;q=0.0", None), ("br", None)])
def test_a_response_is_compressed_on_request(user, accepted, encoding):
    calls = [["Core/echo", {"text": "word " * 2000}, "c"]]
    body = json.dumps({"using": ["urn:ietf:params:jmap:core"], "methodCalls": calls})
    reply = user.http("POST", "/jmap/api", body, {"Content-Type": "application/json", "Accept-Encoding": accepted})
    assert reply.headers["Content-Encoding"] == encoding
    assert json.loads(gzip.decompress(reply.body) if encoding else reply.body)["methodResponses"] == calls


@pytest.mark.full
def test_a_query_without_a_limit_lists_a_large_folder(both):
    both.append_many(10050)
    assert len(both.query(sort=[{"property": "receivedAt"}])) == 10050


def test_changes_fit_into_a_get(both):
    mirror = Mirror(both.call, [])
    mirror.sync()
    before = both.call("Email/query")["queryState"]
    both.append_many(45)
    mirror.sync()
    assert set(mirror.objects["Email"]) == set(both.query())
    assert both.error("Email/queryChanges", sinceQueryState=before)["type"] == "cannotCalculateChanges"
    assert len(both.call("Email/queryChanges", sinceQueryState=before, maxChanges=100)["added"]) == 45


def test_every_registered_role_can_be_given(both):
    for role in ("important", "memos", "scheduled", "snoozed", "flagged", "outbox"):
        made = both.create_mailbox(role, role=role)
        assert both.call("Mailbox/query", filter={"role": role})["ids"] == [made]
    ok(both.imap.xatom("LIST", '(SPECIAL-USE) "" *'))
    listed = b"\n".join(both.imap.response("LIST")[1])
    assert b"\\Important" in listed and b"outbox" not in listed


def test_a_star_after_a_word_finds_the_words_that_begin_so(both):
    found = both.append(message("Harvest report", "plums, 2*3"))
    both.append()
    for text, expected in (("harvest* plu*", [found]), ('"harvest rep"*', [found]), ("2*3", [found]), ("pear*", [])):
        assert both.query(filter={"text": text}) == expected, text


def save_draft(user, blob, old=()):
    draft = {
        "mailboxIds": {user.mailbox("Drafts"): True},
        "keywords": {"$draft": True},
        "attachments": [{"blobId": blob, "type": "application/pdf", "name": "plan.pdf"}],
    }
    return user.call("Email/set", create={"d": draft}, destroy=list(old))


def attachment_of(user, email):
    return user.call("Email/get", ids=[email], properties=["attachments"])["list"][0]["attachments"][0]["blobId"]


@pytest.mark.parametrize("size", [7, 300000])
def test_a_draft_is_saved_again_with_the_parts_of_a_destroyed_version(both, new_user, size):
    draft = save_draft(both, both.upload(b"x" * size)["blobId"])["created"]["d"]["id"]
    part = attachment_of(both, draft)
    for _ in range(2):
        draft = save_draft(both, part, [draft])["created"]["d"]["id"]
    assert both.download(attachment_of(both, draft)) == b"x" * size
    sharee = new_user()
    ok(both.imap.setacl("Drafts", sharee.address, "lr"))
    assert [sharee.try_download(part, account).status for account in (both.account, sharee.account)] == [404, 404]


def test_a_draft_stays_if_its_new_version_cannot_be_saved(both):
    draft = save_draft(both, both.upload(b"x")["blobId"])["created"]["d"]["id"]
    other = both.append()
    result = save_draft(both, "unknown", [draft, other])
    assert (result["destroyed"], list(result["notDestroyed"]), both.query()) == ([other], [draft], [draft])


def test_replies_with_other_prefixes_and_tags_join_the_thread(both):
    def thread_of(subject, **fields):
        return both.email(both.append(message(subject, **fields)))["threadId"]

    thread = thread_of("Plan: 10:30", Message_ID="<root@x>")
    for prefix in (
        "AW:",
        "SV: AW:",
        "Antw: Re:",
        "RE :",
        "回复：",
        "***SPAM*** Re:",
        "(EXT) Odp:",
        "External mail: Re:",
    ):
        assert thread_of(f"{prefix} Plan: 10:30", References="<root@x>") == thread, prefix
    assert thread_of("Re: Plan: 10:30 [EXTERNAL]", References="<root@x>") == thread
    assert thread not in (thread_of("AW: Plan: 11:30", References="<root@x>"), thread_of("AW: Plan: 10:30"))
    subjects = ok(both.imap.thread("ORDEREDSUBJECT", "UTF-8", "ALL"))[0]
    assert subjects.startswith(b"(1 5)(2 12)(3)")


@pytest.mark.parametrize(
    ("container", "part", "expected"),
    [
        ("mixed", 'application/pdf; name="a.pdf"\r\nContent-Disposition: inline; filename=a.pdf', True),
        ("mixed", "image/jpeg\r\nContent-Disposition: inline; filename=a.jpg\r\nContent-Id: <a>", True),
        ("related", "image/jpeg\r\nContent-Disposition: inline; filename=a.jpg\r\nContent-Id: <a>", False),
        ("signed", "application/pgp-signature\r\nContent-Disposition: inline; filename=signature.asc", False),
        ("mixed", "text/plain\r\nContent-Disposition: inline", False),
    ],
)
def test_a_named_inline_file_is_an_attachment(both, container, part, expected):
    body = f"--b\r\nContent-Type: text/html\r\n\r\nText\r\n--b\r\nContent-Type: {part}\r\n\r\ndata\r\n--b--"
    email = both.append(message(body=body, Content_Type=f"multipart/{container}; boundary=b"))
    assert both.call("Email/get", ids=[email], properties=["hasAttachment"])["list"][0]["hasAttachment"] == expected


def test_a_text_search_is_exact_while_mail_is_moved(both):
    for _ in range(12):
        both.append(message(body="walnut"))
    both.append()
    mirror = Mirror(both.call, [("Email", {"filter": {"text": "walnut"}})])
    mirror.results[0] = mirror.query(0)
    expected = mirror.results[0][0]

    def move():
        for _ in range(25):
            for source, target in (("INBOX", "Archive"), ("Archive", "INBOX")):
                ok(both.imap.select(source))
                for _ in range(4):
                    ok(both.imap.xatom("MOVE", "1", target))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        moving = pool.submit(move)
        while not moving.done():
            mirror.follow_query(0)
            assert mirror.results[0][0] == expected
        moving.result()
    assert len(expected) == 12
