"""Creation in Email/set. Python's `email` reads the result, and Email/get must return what was given."""

import random

import pytest
from jmap_messages import get, read_with_python

TEXT = {"textBody": [{"partId": "t"}], "bodyValues": {"t": {"value": "Hello"}}}
ANN = {"name": 'Ann "A", Lee', "email": "ann@example.org"}
ZOE = {"name": "Zoë <z>", "email": "zoe@example.org"}


def try_create(user, **drafts):
    boxes = {user.mailbox("Drafts"): True}
    return user.call("Email/set", create={key: {"mailboxIds": boxes, **draft} for key, draft in drafts.items()})


def create(user, draft):
    """The id and the content."""
    result = try_create(user, d=draft)
    assert result.get("created"), result
    created = result["created"]["d"]
    content = user.download(created["blobId"])
    assert created["size"] == len(content)
    assert max(map(len, content.split(b"\r\n"))) <= 998
    return created["id"], content


def test_every_header_form_makes_the_round_trip(user):
    fields = {
        "from": [ANN],
        "to": [ZOE, {"name": None, "email": '"a b"@example.org'}, {"name": None, "email": "unfinished"}] * 20,
        "header:Cc:asGroupedAddresses": [
            {"name": None, "addresses": [ANN]},
            {"name": "Büro", "addresses": [ZOE, ANN]},
            {"name": "Nobody", "addresses": []},
        ],
        "subject": "Re: Grüße =?utf-8?q?x?= " + "long " * 300 + "end",
        "sentAt": "2020-02-29T23:59:58+05:45",
        "messageId": ["one@example.org"],
        "references": [f"{number}@example.org" for number in range(100)],
        "header:List-Post:asURLs": ["mailto:a@example.org", "https://example.org/?a=b"],
        "header:X-Raw": " one\r\n\ttwo",
        "header:X-Many:asText:all": ["a", "ü"],
    }
    email_id, content = create(user, {**fields, **TEXT, "keywords": {"$draft": True}})
    assert get(user, email_id, *fields, "keywords") == {"id": email_id, "keywords": {"$draft": True}, **fields}
    assert content.isascii()
    message = read_with_python(content)
    assert message["Subject"] == fields["subject"]
    assert [one.display_name for one in message["Cc"].addresses] == [ANN["name"], ZOE["name"], ANN["name"]]
    assert message["Date"].datetime.isoformat() == fields["sentAt"]


def test_the_server_adds_what_a_message_must_have(user):
    for draft in ({}, {"messageId": [], "cc": [], "sentAt": None, **TEXT}):
        message = read_with_python(create(user, draft)[1])
        assert message["Date"].datetime.year >= 2024
        assert message["Message-ID"].endswith("@example.org>")
        assert (message["MIME-Version"], message["Cc"], message.get_content_type()) == ("1.0", None, "text/plain")


def test_text_html_and_attachments_are_arranged(user):
    data, forwarded = bytes(range(256)) * 9, "Subject: ü\r\n\r\nGrüße\r\n".encode()
    blob, name = user.upload(data)["blobId"], 'Übersicht "1"; ' + "日本語" * 30 + ".bin"
    email_id, content = create(
        user,
        {
            "textBody": [{"partId": "t", "language": ["de", "en-GB"]}],
            "htmlBody": [{"partId": "h", "type": "text/html"}],
            "bodyValues": {"t": {"value": "Grüße \n--\n" + "x" * 2000}, "h": {"value": "<img src=cid:p>\n"}},
            "attachments": [
                {"blobId": blob, "type": "image/png", "cid": "p", "disposition": "inline", "size": 1},
                {"blobId": blob, "name": name},
                {"blobId": user.upload(b"caf\xe9\n")["blobId"], "type": "text/plain", "charset": "iso-8859-1"},
                {"blobId": user.upload(forwarded)["blobId"], "type": "message/rfc822"},
            ],
        },
    )
    message = read_with_python(content)
    kinds = "mixed alternative plain related html png octet-stream plain rfc822 plain"
    assert [part.get_content_subtype() for part in message.walk()] == kinds.split()
    assert message["Content-Transfer-Encoding"] == "8bit"
    file, text, _ = message.iter_attachments()
    assert (file.get_filename(), file.get_content(), text.get_content()) == (name, data, "café\n")
    found = get(user, email_id, fetchTextBodyValues=True, fetchHTMLBodyValues=True)
    assert [one["value"] for one in found["bodyValues"].values()] == ["Grüße \n--\n" + "x" * 2000, "<img src=cid:p>\n"]
    assert [user.download(part["blobId"]) for part in found["attachments"]] == [data, data, b"caf\xe9\n", forwarded]
    assert (found["attachments"][1]["name"], found["textBody"][0]["language"]) == (name, ["de", "en-GB"])


def test_a_given_structure_is_kept(user):
    invitation = {"partId": "t", "header:Content-Type": " text/calendar; method=REQUEST; charset=latin1"}
    parts = [{"partId": "t", "header:X-Part:asText": "ü", "location": "https://example.org/a"}, invitation]
    structure = {"type": "multipart/alternative", "header:X-Root": " 1", "subParts": parts}
    message = read_with_python(create(user, {"bodyStructure": structure, "bodyValues": TEXT["bodyValues"]})[1])
    text, calendar = message.iter_parts()
    assert (message["X-Root"], text["X-Part"], text["Content-Location"]) == ("1", "ü", "https://example.org/a")
    assert dict(calendar["Content-Type"].params) == {"method": "REQUEST", "charset": "utf-8"}
    assert calendar.get_content() == "Hello"


def with_part(**part):
    return {"bodyStructure": part, "bodyValues": TEXT["bodyValues"]}


INJECTION = "x\r\nBcc: evil@example.net"
REFUSED = [
    ("headers", {"headers": []}),
    ("id", {"id": "M1"}),
    ("header:from", {"from": [ANN], "header:from": " a@example.org"}),
    ("header:From:asDate", {"header:From:asDate": "2020-01-01T00:00:00Z"}),
    ("header:Content-Type", {"header:Content-Type": " text/plain"}),
    ("subject", {"subject": 1}),
    ("sentAt", {"sentAt": "yesterday"}),
    ("to", {"to": ["a@example.org"]}),
    ("to", {"to": [{"email": INJECTION}]}),
    ("messageId", {"messageId": [INJECTION]}),
    *(("header:X", {"header:X": value}) for value in (INJECTION, "a\nb", "a\rb", "a\r\n", "a\r\n \r\n b", "x" * 999)),
    ("header:X\r\nBcc", {"header:X\r\nBcc": "a"}),
    ("header:X:all", {"header:X:all": "a"}),
    ("bodyStructure", {**TEXT, "bodyStructure": {"partId": "t"}}),
    ("bodyStructure/header:Subject", {"subject": "a", **with_part(partId="t", **{"header:Subject": "b"})}),
    ("textBody", {**TEXT, "textBody": [{"partId": "t"}] * 2}),
    ("textBody", {**TEXT, "textBody": [{"partId": "t", "type": "text/html"}]}),
    ("htmlBody", {**TEXT, "htmlBody": [{"partId": "t", "type": "text/plain"}]}),
    ("attachments/1", {**TEXT, "attachments": [{"partId": "t"}, 1]}),
    ("attachments/0/partId", {"attachments": [{"partId": "t"}]}),
    ("bodyValues/t", {**TEXT, "bodyValues": {"t": {"value": "a", "isTruncated": True}}}),
    ("bodyValues/t", {**TEXT, "bodyValues": {"t": {"value": "a", "isEncodingProblem": True}}}),
    ("bodyStructure/partId", with_part(partId="t", blobId="U1")),
    ("bodyStructure/partId", with_part(type="text/plain")),
    ("bodyStructure/subParts", with_part(subParts=[])),
    ("bodyStructure/type", with_part(type="text/plain", subParts=[{"partId": "t"}])),
    ("bodyStructure/type", with_part(type="multipart/mixed", partId="t")),
    ("bodyStructure/subParts/0/size", with_part(subParts=[{"partId": "t", "size": 5}])),
    ("bodyStructure/charset", with_part(blobId="U1", charset=INJECTION)),
    *(
        (f"bodyStructure/{name}", with_part(partId="t", **{name: value}))
        for name, value in {
            "headers": [],
            "charset": "utf-8",
            "header:Content-Transfer-Encoding": " base64",
            "language": [INJECTION],
            **dict.fromkeys(["type", "disposition", "cid", "location"], INJECTION),
        }.items()
    ),
]


def test_ambiguous_and_unsafe_drafts_are_refused(user):
    errors = try_create(user, **{f"d{number}": draft for number, (_, draft) in enumerate(REFUSED)})["notCreated"]
    for number, (name, draft) in enumerate(REFUSED):
        error = errors.get(f"d{number}", {})
        assert (error.get("type"), error.get("properties")) == ("invalidProperties", [name]), draft
    assert user.call("Email/get")["list"] == []


def test_free_text_cannot_add_a_field_or_an_address(user):
    to = [{"name": INJECTION, "email": "a@example.org>, <evil@example.net"}, {"email": "a@b, evil"}]
    draft = {"subject": INJECTION, "to": to, **with_part(partId="t", name=INJECTION, disposition="attachment")}
    email_id, content = create(user, draft)
    message = read_with_python(content)
    assert (message["Bcc"], message["Subject"]) == (None, "x Bcc: evil@example.net")
    assert len(message["To"].addresses) == len(get(user, email_id, "to")["to"]) == 2


def test_every_missing_blob_is_named(user, new_user):
    missing = ["Unknown", new_user().upload(b"secret")["blobId"]]
    parts = [{"blobId": blob} for blob in [*missing, user.upload(b"here")["blobId"], "Unknown"]]
    error = try_create(user, d={"attachments": parts})["notCreated"]["d"]
    assert (error["type"], error["notFound"]) == ("blobNotFound", missing)


def test_too_many_or_too_deep_parts_are_too_large(user):
    deep = {"partId": "t"}
    for _ in range(21):
        deep = {"subParts": [deep]}
    errors = try_create(user, deep=with_part(**deep), many=with_part(subParts=[{"partId": "t"}] * 500))["notCreated"]
    assert [error["type"] for error in errors.values()] == ["tooLarge"] * 2


@pytest.mark.full
def test_attachments_above_the_advertised_size_are_too_large(user):
    most = user.session["accounts"][user.account]["accountCapabilities"]["urn:ietf:params:jmap:mail"]
    blob = user.upload(bytes(most["maxSizeAttachmentsPerEmail"] // 2))["blobId"]
    assert try_create(user, d={"attachments": [{"blobId": blob}] * 3})["notCreated"]["d"]["type"] == "tooLarge"
    assert try_create(user, d={"attachments": [{"blobId": blob}] * 2})["created"]


def test_random_text_makes_the_round_trip(user):
    chance = random.Random(27)
    pieces = [*" \"\\<>(),:;@=?_%'*.", "=?", "?=", "--", "word", "ü", "日本", "😀", "x" * 70]

    def text(extra=()):
        return "".join(chance.choices([*pieces, *extra], k=chance.randint(1, 9))).strip(" ") or "a"

    for _ in range(25):
        fields = {"subject": text(), "to": [{"name": text(), "email": "a@example.org"}]}
        name, value = text(), text(["\n", " \n", "\t", "y" * 999])
        body = {"bodyStructure": {"partId": "t", "name": name}, "bodyValues": {"t": {"value": value}}}
        email_id, content = create(user, {**fields, **body})
        found = get(user, email_id, fetchAllBodyValues=True)
        assert {key: found[key] for key in fields} == fields
        assert (found["textBody"][0]["name"], found["bodyValues"]["1"]["value"]) == (name, value)
        message = read_with_python(content)
        assert (message["Subject"], message.get_content().replace("\r\n", "\n")) == (fields["subject"], value)
