"""SearchSnippet/get."""

import re

from jmap_messages import store

HTML = (
    "Subject: =?utf-8?q?<b>_Stra=C3=9Fe_&_Tor?=\r\nContent-Type: text/html; charset=utf-8\r\n\r\n"
    "<style>tor</style><p>The <i>big</i>\r\nTOR of &lt;script&gt; ÄPFEL</p>"
).encode()


def snippet(user, email_id, condition):
    result = user.call("SearchSnippet/get", emailIds=[email_id], filter=condition)
    [found] = result["list"]
    assert (found["emailId"], result["notFound"]) == (email_id, None)
    return found["subject"], found["preview"]


def test_terms_are_marked_and_the_rest_is_escaped(user):
    email_id = store(user, HTML)
    assert snippet(user, email_id, {"text": "strasse tor äpfel"}) == (
        "&lt;b&gt; <mark>Straße</mark> &amp; <mark>Tor</mark>",
        "The big <mark>TOR</mark> of &lt;script&gt; <mark>ÄPFEL</mark>",
    )
    assert snippet(user, email_id, {"body": '"big tor" <script'}) == (
        None,
        "The <mark>big TOR</mark> of <mark>&lt;script</mark>&gt; ÄPFEL",
    )
    assert snippet(user, email_id, {"subject": "tor"})[1] is None
    for condition in (None, {"text": "absent"}, {"from": "tor"}, {"operator": "NOT", "conditions": [{"text": "tor"}]}):
        assert snippet(user, email_id, condition) == (None, None)


def test_a_preview_is_short_and_begins_near_the_first_match(user):
    for filler in ("wört ", "& ", "&", "needle "):
        lines = (filler * 100 + "\r\n") * 50
        email_id = store(user, f"Content-Type: text/plain; charset=utf-8\r\n\r\n{lines}needle{lines}".encode())
        preview = snippet(user, email_id, {"body": "needle"})[1]
        assert 230 < len(preview.encode()) <= 255
        assert "<mark>needle</mark>" in preview[:60]
        assert re.fullmatch(r"([^<>&]|&amp;|<mark>[a-z]+</mark>)*", preview)


def test_bad_arguments(user):
    assert user.call("SearchSnippet/get", emailIds=["nonsense"])["notFound"] == ["nonsense"]
    assert user.error("SearchSnippet/get", emailIds=[], filter={"colour": "red"})["type"] == "unsupportedFilter"
    assert user.error("SearchSnippet/get", emailIds=[], filter={"text": 1})["type"] == "invalidArguments"
    assert user.error("SearchSnippet/get")["type"] == "invalidArguments"
    assert (
        user.error("SearchSnippet/get", emailIds=[f"M{number}" for number in range(20000)])["type"] == "requestTooLarge"
    )
