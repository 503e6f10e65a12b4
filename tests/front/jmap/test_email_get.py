"""Email/get: header forms, body parts and values, and what it reads."""

import base64

import pytest
from jmap_messages import get, multipart, store

HEADER = (
    b'From: "  Ann  Lee" <ann@example.net>\r\n'
    b"To: bob@example.org (Bob), Team: =?utf-8?q?Zo=C3=AB?= <zoe@example.org>,\r\n"
    b' "a b"@example.org;, Nobody:;, last@example.org\r\n'
    b"Subject: first\r\n"
    b"Subject:  =?iso-8859-1?q?Gr=FC?=\r\n =?utf-8?b?w59l?= e\xcc\x81 x=?utf-8?q?y?= =?nonsense?q?z?=\r\n"
    b"Date: Tue, 1 Jul 2003 10:52:37 -0230 (NDT)\r\n"
    b"Message-ID: (a <comment>) <one@example.net>\r\n"
    b"References: <a@example.net>\r\n\t<b@example.net>\r\n"
    b"In-Reply-To: nonsense\r\n"
    b"List-Post: <mailto:list@example.org> (post), <https://example.org/\r\n a(1)>\r\n"
    b"X-Odd: caf\xe9 =?utf-8?q?a=00b=0Ac?=\r\n"
    b"\r\nHello\r\n"
)
BOB, ZOE = {"name": "Bob", "email": "bob@example.org"}, {"name": "Zoë", "email": "zoe@example.org"}
QUOTED, LAST = {"name": None, "email": '"a b"@example.org'}, {"name": None, "email": "last@example.org"}
FORMS = {
    "from": [{"name": "Ann  Lee", "email": "ann@example.net"}],
    "to": [BOB, ZOE, QUOTED, LAST],
    "cc": None,
    "subject": "Grüße é x=?utf-8?q?y?= =?nonsense?q?z?=",
    "sentAt": "2003-07-01T10:52:37-02:30",
    "messageId": ["one@example.net"],
    "references": ["a@example.net", "b@example.net"],
    "inReplyTo": None,
    "header:TO:asGroupedAddresses": [
        {"name": None, "addresses": [BOB]},
        {"name": "Team", "addresses": [ZOE, QUOTED]},
        {"name": "Nobody", "addresses": []},
        {"name": None, "addresses": [LAST]},
    ],
    "header:references": " <a@example.net>\r\n\t<b@example.net>",
    "header:Subject:asText:all": ["first", "Grüße é x=?utf-8?q?y?= =?nonsense?q?z?="],
    "header:List-Post:asURLs": ["mailto:list@example.org", "https://example.org/a(1)"],
    "header:Cc:all": [],
}
LIST_PROPERTIES = (
    "id blobId threadId mailboxIds keywords size receivedAt from to cc bcc sender replyTo subject sentAt messageId "
    "inReplyTo references preview hasAttachment header:List-Id:asText"
).split()


def test_header_forms_are_the_same_from_the_summary_and_from_the_content(user):
    email_id = store(user, HEADER)
    assert get(user, email_id, *FORMS) == {"id": email_id, **FORMS}
    whole = get(user, email_id, *FORMS, "headers", "header:X-Odd", "header:X-Odd:asText", "header:X-Odd:asDate")
    assert {name: whole[name] for name in FORMS} == FORMS
    assert whole["headers"][2] == {"name": "Subject", "value": " first"}
    assert len(whole["headers"]) == 10
    assert whole["header:X-Odd"] == " caf\ufffd =?utf-8?q?a=00b=0Ac?="
    assert whole["header:X-Odd:asText"] == "café abc"
    assert whole["header:X-Odd:asDate"] is None


def test_bad_properties_and_arguments_are_refused(user):
    bad = "nonsense header: header:From:asDate header:Received:asText header:Subject:asURLs header:X:all:asText"
    for name in [*bad.split(), "header:X:asNothing", "header:a b", "header:X:", "header:X:all:all"]:
        assert user.error("Email/get", ids=[], properties=[name])["type"] == "invalidArguments", name
    for arguments in ({"bodyProperties": ["subject"]}, {"maxBodyValueBytes": -1}, {"fetchAllBodyValues": 1}):
        assert user.error("Email/get", ids=[], **arguments)["type"] == "invalidArguments"


def test_defaults_and_unknown_ids(user, new_user):
    email_id = store(user, HEADER, keywords={"$seen": True}, receivedAt="2020-02-03T04:05:06Z")
    foreign = store(new_user(), HEADER)
    result = user.call("Email/get", ids=["nonsense", email_id, foreign])
    assert result["notFound"] == ["nonsense", foreign]
    [found] = result["list"]
    assert set(found) == {*LIST_PROPERTIES[:-1], "bodyValues", "textBody", "htmlBody", "attachments"}
    assert (found["keywords"], found["receivedAt"]) == ({"$seen": True}, "2020-02-03T04:05:06Z")
    assert (found["size"], found["preview"], found["bodyValues"]) == (len(HEADER), "Hello", {})
    assert user.call("Email/get", properties=[])["list"] == [{"id": email_id}]


def test_a_message_list_reads_no_content(user):
    def reads():
        return user.server.metric("jmap_content_reads_total")

    ids = [store(user, HEADER), store(user, b"X-Other: 1\r\n\r\n")]
    before = reads()
    assert len(user.call("Email/get", ids=ids, properties=LIST_PROPERTIES)["list"]) == 2
    assert reads() == before
    user.call("Email/get", ids=ids, properties=["header:X-Other"])
    assert reads() == before + 2


def test_a_header_too_large_for_the_summary_is_read_from_the_content(user):
    recipients = [f"person{number}@example.org" for number in range(1000)]
    email_id = store(user, ("To: " + ",\r\n ".join(recipients) + "\r\n\r\nHello\r\n").encode())
    assert [one["email"] for one in get(user, email_id, "to")["to"]] == recipients


def leaf(letter, kind=b"text/plain", disposition=b""):
    header = b"Content-Type: %s\r\nContent-ID: <%s>\r\n" % (kind, letter)
    return header + (b"Content-Disposition: %s\r\n" % disposition if disposition else b"") + b"\r\nX: " + letter


def lists_of(found):
    return ["".join(part["cid"] for part in found[name]) for name in ("textBody", "htmlBody", "attachments")]


def test_the_example_structure_of_rfc_8621(user):
    text = multipart(b"mixed", leaf(b"B"), leaf(b"C", b"image/jpeg", b"inline"), leaf(b"D"))
    html = multipart(b"related", leaf(b"E", b"text/html"), leaf(b"F", b"image/jpeg"))
    files = leaf(b"G", b"image/jpeg", b"attachment"), leaf(b"H", b"application/x-excel"), leaf(b"J", b"message/rfc822")
    inner = multipart(b"mixed", multipart(b"alternative", text, html), *files)
    email_id = store(user, multipart(b"mixed", leaf(b"A"), inner, leaf(b"K")))
    found = get(user, email_id, "textBody", "htmlBody", "attachments", "bodyStructure", "hasAttachment")
    assert lists_of(found) == ["ABCDK", "AEK", "CFGHJ"]
    assert found["hasAttachment"]
    root = found["bodyStructure"]
    assert (root["type"], root["partId"], root["blobId"], len(root["subParts"])) == ("multipart/mixed", None, None, 3)
    for part in found["attachments"]:
        assert (user.download(part["blobId"]), part["size"]) == (b"X: " + part["cid"].encode(), 4)
    for option, expected in (("Text", "ABDK"), ("HTML", "AEK"), ("All", "ABDEK")):
        values = get(user, email_id, "bodyValues", **{f"fetch{option}BodyValues": True})["bodyValues"]
        assert "".join(value["value"][-1] for value in values.values()) == expected


def test_a_lone_alternative_serves_both_lists(user):
    found = get(user, store(user, multipart(b"alternative", leaf(b"A", b"text/html"), leaf(b"B", b"text/calendar"))))
    assert lists_of(found) == ["A", "A", "B"]


def test_has_attachment_without_a_disposition(user):
    kinds = {
        b"message/rfc822": True,
        b"application/pdf": True,
        b"text/plain; name=a.txt": True,
        b"image/png; name=a.png": True,
        b"image/png; name=a.png\r\nContent-ID: <a>": False,
        b"text/plain": False,
        b"application/pgp-signature": False,
    }
    for kind, expected in kinds.items():
        email_id = store(user, multipart(b"mixed", b"\r\ntext", b"Content-Type: %s\r\n\r\nX: y" % kind))
        assert get(user, email_id, "hasAttachment")["hasAttachment"] == expected, kind


def test_the_properties_of_a_part(user):
    part = (
        b"Content-Type: Application/PDF; name=other\r\nContent-Transfer-Encoding: base64\r\n"
        b"Content-Disposition: ATTACHMENT (why);\r\n filename*0*=utf-8''%C3%BC; filename*1=.pdf\r\n"
        b"Content-Language: en, (also) de-CH\r\nContent-Location: https://example.org/\r\n a\r\n\r\n"
    )
    expected = {
        "partId": "1",
        "size": 256,
        "name": "ü.pdf",
        "type": "application/pdf",
        "charset": None,
        "disposition": "attachment",
        "cid": None,
        "language": ["en", "de-CH"],
        "location": "https://example.org/a",
        "subParts": None,
        "header:content-type": " Application/PDF; name=other",
    }
    email_id = store(user, multipart(b"mixed", part + base64.b64encode(bytes(range(256)))))
    [found] = get(user, email_id, "attachments", bodyProperties=[*expected, "blobId"])["attachments"]
    assert user.download(found.pop("blobId")) == bytes(range(256))
    assert found == expected


def test_body_values(user):
    html = b'ab <a title="1>2" href=x>c'
    cases = [
        (b"plain; charset=iso-8859-1", b"caf\xe9\r\nb", 0, "café\nb", False, False),
        (b"plain; charset=utf-8", b"a\xffb", 0, "a\ufffdb", True, False),
        (b"plain; charset=shift_jis", b"a\x81", 0, "a\ufffd", True, False),
        (b"plain; charset=nonsense", b"abc", 0, "abc", True, False),
        (b"plain\r\nContent-Transfer-Encoding: x-odd", b"abc", 0, "abc", True, False),
        (b"plain; charset=utf-8", "a€b".encode(), 3, "a", False, True),
        (b"plain; charset=utf-8", "a€b".encode(), 4, "a€", False, True),
        (b"plain", b"a\r\nb", 3, "a\nb", False, False),
        (b"html", html, 20, "ab ", False, True),
        (b"html", html, 25, html[:25].decode(), False, True),
        (b"html", b"1 < 2 and more", 5, "1 < 2", False, True),
    ]
    for kind, body, most, value, is_problem, is_truncated in cases:
        email_id = store(user, b"Content-Type: text/%s\r\n\r\n%s" % (kind, body))
        found = get(user, email_id, "bodyValues", fetchAllBodyValues=True, maxBodyValueBytes=most)["bodyValues"]
        assert found == {"1": {"value": value, "isEncodingProblem": is_problem, "isTruncated": is_truncated}}


@pytest.mark.full
def test_the_memory_of_a_response_is_bounded_across_its_calls(user):
    email_id = store(user, b"Subject: large\r\n\r\n" + (b"x" * 998 + b"\r\n") * 30000)
    arguments = {"accountId": user.account, "ids": [email_id], "properties": ["bodyValues"], "fetchAllBodyValues": True}
    responses = user.request([["Email/get", arguments, "c"]] * 6)["methodResponses"]
    assert [body.get("type") for _, body, _ in responses] == [None] * 4 + ["requestTooLarge"] * 2
    assert get(user, email_id, "bodyValues", fetchAllBodyValues=True, maxBodyValueBytes=9)["bodyValues"]["1"][
        "isTruncated"
    ]
