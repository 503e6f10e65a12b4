"""Who can reach which blob, Blob/copy, Email/import and Email/parse."""

import base64

from jmap_messages import get, multipart, store, try_import

from support.jmap import Jmap
from support.server import Server

MAIL = b"Subject: inner\r\n\r\nHello\r\n"


def share_inbox(owner, sharee):
    with owner.server.imap(owner.address) as client:
        assert client.create("Private")[0] == client.setacl("INBOX", sharee.address, "lrswi")[0] == "OK"


def test_an_upload_is_only_its_uploaders(user, new_user):
    guest = new_user()
    share_inbox(user, guest)
    own, theirs = user.upload(b"own")["blobId"], guest.upload(b"theirs", account=user.account)["blobId"]
    assert (user.download(own), guest.download(theirs, user.account)) == (b"own", b"theirs")
    for who, blob, account in ((guest, own, user), (guest, own, guest), (user, theirs, user), (guest, theirs, guest)):
        assert who.try_download(blob, account.account).status == 404
    assert user.download(user.upload(b"")["blobId"]) == b""


def test_a_sharee_reaches_only_the_blobs_of_shared_mail(user, new_user):
    guest = new_user()
    share_inbox(user, guest)
    shared = get(user, store(user, MAIL))
    private = get(user, store(user, MAIL, mailbox=user.mailbox("Private")))
    hidden = [private["blobId"], private["textBody"][0]["blobId"]]
    assert guest.download(shared["blobId"], user.account) == MAIL
    assert [guest.try_download(blob, user.account).status for blob in hidden] == [404, 404]
    assert guest.call("Email/parse", accountId=user.account, blobIds=hidden)["notFound"] == hidden
    snippets = guest.call(
        "SearchSnippet/get", accountId=user.account, emailIds=[private["id"]], filter={"text": "Hello"}
    )
    assert (snippets["list"], snippets["notFound"]) == ([], [private["id"]])
    part = shared["textBody"][0]["blobId"]
    result = guest.call("Blob/copy", fromAccountId=user.account, blobIds=[part, *hidden])
    assert guest.download(result["copied"][part]) == b"Hello\r\n"
    assert {blob: error["type"] for blob, error in result["notCopied"].items()} == dict.fromkeys(hidden, "notFound")
    assert user.error("Blob/copy", fromAccountId=guest.account, blobIds=[])["type"] == "fromAccountNotFound"


def test_malformed_blob_ids_name_nothing(user):
    blob = user.upload(MAIL)["blobId"]
    ids = [
        "",
        "U",
        blob + "_",
        blob + "_00",
        blob + "_1",
        blob.upper(),
        "X" + blob[1:],
        "B" + blob[1:],
        blob + "_0" * 11,
    ]
    assert user.call("Email/parse", blobIds=ids)["notFound"] == ids


def test_uploads_survive_a_restart_are_displaced_oldest_first_and_expire(tmp_path):
    with Server(tmp_path, {"jmap.upload_quota": "3 KiB", "jmap.upload_lifetime": "1 h"}) as server:
        server.start()
        server.add_domain("example.org")
        server.add_user("alice@example.org")
        user = Jmap(server, "alice@example.org")
        blobs = [user.upload(bytes([number]) * 1024)["blobId"] for number in range(5)]
        server.kill()
        server.settings["tests.clock_ahead"] = "55 min"
        server.start()
        assert [user.try_download(blob).status for blob in blobs] == [404, 404, 200, 200, 200]
        assert user.download(blobs[2]) == b"\2" * 1024
        server.settings["tests.clock_ahead"] = "61 min"
        server.restart()
        assert user.try_download(blobs[4]).status == 404


def test_parse_follows_nested_and_encoded_messages(user):
    encoded = b"Content-Type: message/rfc822\r\nContent-Transfer-Encoding: base64\r\n\r\n" + base64.encodebytes(MAIL)
    middle = b"Subject: middle\r\n" + multipart(b"mixed", b"\r\ntext", encoded)
    found = get(user, store(user, multipart(b"mixed", b"Content-Type: message/rfc822\r\n\r\n" + middle)))
    for subject in ("middle", "inner"):
        [part] = found["attachments"]
        assert part["type"] == "message/rfc822"
        found = user.call("Email/parse", blobIds=[part["blobId"]], fetchTextBodyValues=True)["parsed"][part["blobId"]]
        assert found["subject"] == subject
    assert (found["bodyValues"]["1"]["value"], found["preview"]) == ("Hello\n", "Hello")
    assert user.download(found["textBody"][0]["blobId"]) == b"Hello\r\n"
    imported = user.call(
        "Email/import", emails={"m": {"blobId": part["blobId"], "mailboxIds": {user.mailbox("INBOX"): True}}}
    )
    assert user.download(imported["created"]["m"]["blobId"]) == MAIL


def test_parse_sorts_its_blobs_and_has_no_metadata(user):
    mail, picture = user.upload(MAIL)["blobId"], user.upload(b"\x89PNG\r\n\x1a\n")["blobId"]
    nulls = dict.fromkeys(["id", "mailboxIds", "keywords", "receivedAt", "threadId"])
    result = user.call(
        "Email/parse", blobIds=[mail, picture, "Unknown", picture], properties=[*nulls, "size", "blobId"]
    )
    assert result["parsed"] == {mail: {**nulls, "size": len(MAIL), "blobId": mail}}
    assert (result["notParsable"], result["notFound"]) == ([picture], ["Unknown"])
    assert user.error("Email/parse")["type"] == "invalidArguments"


def test_import_repairs_line_ends_and_dates_by_the_newest_received_field(user):
    lines = b"Received: by b; Tue, 1 Jul 2003 10:00:00 +0200\nReceived: by a; 1 Jul 2003 07:00 +0000\n\nZo\xc3\xab\n"
    created = try_import(user, lines)["created"]["m"]
    assert user.download(created["blobId"]) == lines.replace(b"\n", b"\r\n")
    assert created["size"] == len(lines) + 4
    assert get(user, created["id"], "receivedAt")["receivedAt"] == "2003-07-01T08:00:00Z"
    binary = multipart(b"mixed", b"Content-Type: image/png\r\nContent-Transfer-Encoding: binary\r\n\r\n\0\n\1")
    assert user.download(try_import(user, binary)["created"]["m"]["blobId"]) == binary


def test_import_refuses_bad_input(user):
    for content in (b"", b"no message"):
        assert try_import(user, content)["notCreated"]["m"]["type"] == "invalidEmail"
    for name, value in (
        ("blobId", "Unknown"),
        ("blobId", None),
        ("mailboxIds", {}),
        ("subject", "x"),
        ("receivedAt", 1),
    ):
        error = try_import(user, MAIL, **{name: value})["notCreated"]["m"]
        assert (error["type"], error["properties"]) == ("invalidProperties", [name])
    assert user.error("Email/import", ifInState="old", emails={})["type"] == "stateMismatch"
    assert user.call("Email/get")["list"] == []
