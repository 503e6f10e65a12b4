"""Drop lists and DLP patterns."""

from support import control
from support.sending import incoming, message


def test_drop_lists_of_the_server_a_domain_and_a_user(plain):
    one, two = plain.users(2)
    plain.add_domain("other.example")
    plain.add_user("far@other.example")
    plain.use_one("rcpt", "drop_list: yes")

    def refused(sender):
        return [plain.send(user, sender=sender)[0] == "5" for user in (one, two, "far@other.example")]

    assert refused("a@all.example") == [False] * 3
    plain.ctl("drop-list", "add", "ALL.example")
    plain.ctl("drop-list", "add", "b@some.example", "example.org")
    plain.ctl("drop-list", "add", "bücher.example", one)
    assert refused("a@all.example") == [True] * 3
    assert refused("B+x@some.example") == [True, True, False]
    assert refused("c@some.example") == refused("a@sub.all.example") == refused("") == [False] * 3
    assert refused("a@xn--bcher-kva.example") == [True, False, False]
    [entry] = plain.ctl_json("drop-list", "list", "example.org")["senders"]
    assert (entry["sender"], entry["type"]) == ("b@some.example", "address")
    plain.restart()
    assert "all.example" in plain.ctl("drop-list", "list").stdout
    plain.ctl("drop-list", "remove", "all.example")
    assert refused("a@all.example") == [False] * 3


def test_a_drop_list_affects_one_member_of_a_group(plain):
    one, two = plain.users(2)
    plain.ctl("alias", "set", "both@example.org", one, two)
    plain.ctl("drop-list", "add", "ann@example.net", one)
    plain.use_one("data", "drop_list: yes", "discard")
    assert plain.send("both@example.org").startswith("250 ") and plain.counts(one, two) == [0, 1]


def test_mail_whose_author_a_user_has_blocked_goes_to_junk(server):
    server.ctl("drop-list", "add", "news@shop.example", "alice@example.org")
    content = b"From: Shop <news@shop.example>\r\nSubject: offer\r\n\r\n"
    for user, counts in ("alice@example.org", [0, 1]), ("bob@example.org", [1, 0]):
        server.deliver(content, user, sender="bounce-17@mailer.example")
        with server.imap(user) as client:
            assert [int(client.select(folder)[1][0]) for folder in ("INBOX", "Junk")] == counts


def test_lists_go_with_their_owner(plain):
    for _ in range(2):
        plain.add_domain("brief.example")
        plain.add_user("a@brief.example")
        for path in ("domains/brief.example", "users/a@brief.example"):
            assert plain.api("GET", f"/v1/{path}/drop-list") == {"senders": []}
            plain.api("PUT", f"/v1/{path}/drop-list/x.example")
        assert plain.api("GET", "/v1/domains/brief.example/dlp") == {"patterns": []}
        plain.api("PUT", "/v1/domains/brief.example/dlp/a", {"expression": "a"})
        plain.api("DELETE", "/v1/users/a@brief.example")
        plain.api("DELETE", "/v1/domains/brief.example")


def test_bad_input_is_refused(plain):
    for method, path, body, status, text in [
        ("PUT", "drop-list/*@a.example", None, 422, "no wildcards"),
        ("PUT", "drop-list/a%20b", None, 422, "domain"),
        ("PUT", "users/nobody@example.org/drop-list/a.example", None, 404, "nobody"),
        ("DELETE", "drop-list/absent.example", None, 404, "no entry"),
        ("PUT", "domains/example.org/dlp/a", {"expression": "(a"}, 422, "invalid regular expression"),
        ("PUT", "domains/example.org/dlp/a", {"expression": "a", "content": False}, 422, "must be true"),
        ("POST", "rules/test", {"recipients": ["a@example.org"], "client": "host"}, 422, "IP address"),
    ]:
        response = control.request(plain.data, method, f"/v1/{path}", body)
        assert response[0] == status and text in response[1], response


def test_dlp_patterns_of_the_senders_domain(sending):
    author, colleague = sending.users(2)
    sending.ctl("dlp", "set", "example.org", "card", r"\b[0-9]{4}( [0-9]{4}){3}\b", "--explanation", "Cards")
    sending.ctl("dlp", "set", "example.org", "rival", r"@rival\.example$", "--recipients")
    sending.use_one("data", "recipient_local: no, dlp: sender", "reject: 'Pattern ${match}'")

    def submit(recipient, sender=author, **content):
        client = sending.submission(author)
        return sending.send(recipient, message(author=author, **content), sender=sender, client=client)

    card = "4111 1111 1111 1111"
    encoded = {"fields": "Content-Transfer-Encoding: quoted-printable\r\n", "body": "4111 11=\r\n11 1111 1111\r\n"}
    assert submit("a@far.example", subject=card).startswith("550 5.7.1 Pattern card")
    assert submit("a@far.example", sender="", **encoded).startswith("550 5.7.1 Pattern card")
    assert submit("a@Rival.example").startswith("550 5.7.1 Pattern rival")
    assert submit(colleague, subject=card).startswith("250 ")
    assert submit("a@far.example", subject="b@rival.example").startswith("250 ")
    assert card not in sending.log_text()
    listed = sending.ctl_json("dlp", "list", "example.org")["patterns"]
    assert [(row["name"], row["content"], row["recipients"]) for row in listed] == [
        ("card", True, False),
        ("rival", False, True),
    ]
    sending.use_one("data", "dlp: recipient")
    assert sending.send(colleague, incoming(card)).startswith("550 ")
    sending.ctl("dlp", "remove", "example.org", "card")
    assert sending.send(colleague, incoming(card)).startswith("250 ")
