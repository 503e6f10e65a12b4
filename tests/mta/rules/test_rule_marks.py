"""Tags, flags, priorities, groups, the copy for the sender, and rules that are skipped."""

import pytest

from support import jmap_sending, sieve
from support.jmap import Jmap
from support.patience import until
from support.ruled import Ruled
from support.sending import inbox, incoming, message
from support.slapd import Slapd

LUA = """
holdfast.action("broken", function(mail) error("on purpose") end)
holdfast.action("tags", function(mail) return {add_header = {["X-Tags"] = table.concat(mail.tags, " ")}} end)
"""


def submit(server, user, recipients, content=None, sender=None):
    return server.send(recipients, content, sender=sender or user, client=server.submission(user))


def flags_in(server, user, folder="INBOX"):
    with server.imap(user) as client:
        until(lambda: int(client.select(folder)[1][0]))
        listed = client.fetch("*", "(FLAGS)")[1][0].decode()
    return set(listed.partition("FLAGS (")[2].rstrip(")").split()) - {"\\Recent"}


def relayed(remote, address):
    until(lambda: address in remote.recipients())
    return next(mail for mail in remote.mails if address in mail.recipients)


def test_tags_belong_to_one_recipient(plain):
    first, second = plain.users(2)
    plain.use(f"""
        - {{name: a, stage: data, if: {{recipient: {first}}}, then: {{tag: [old, 'from=${{sender_domain}}']}}}}
        - {{name: b, stage: data, then: {{untag: 'o*'}}}}
        - {{name: c, stage: data, if: {{tagged: old}}, then: reject}}
        - {{name: d, stage: data, if: {{tagged: 'from=*'}}, then: {{add_header: {{X-Tag: '${{match}} ${{subject}}'}}}}}}
    """)
    assert plain.send([first, second]).startswith("250 ")
    assert [plain.last(user)["X-Tag"] for user in (first, second)] == ["from=example.net Hello", None]


def test_flags_are_set_directly_and_through_the_queue(sending):
    direct, queued = sending.users(2)
    sending.use_one("data", "", r"flags: ['\Flagged', $Big], flags: $big")
    assert sending.send(direct).startswith("250 ")
    assert submit(sending, direct, [queued, "flags@example.net"]).startswith("250 ")
    assert flags_in(sending, direct) == flags_in(sending, queued) == {"\\Flagged", "$Big"}


def test_the_send_stage_knows_the_login_and_the_priority(sending):
    member, other = sending.users(2)
    sending.ctl("alias", "set", "urgent@example.org", member)
    sending.use(f"""
        - {{name: a, stage: data, if: {{group: urgent}}, then: {{priority: 4}}}}
        - {{name: b, stage: send, if: {{priority_over: 3, login: {member}, group: urgent}}, then: {{route: gateway}}}}
        - {{name: c, stage: send, if: {{priority_over: -1}}, then: {{add_header: {{X-Login: '${{login}}'}}}}}}
    """)
    assert submit(sending, member, "high@example.net").startswith("250 ")
    assert submit(sending, other, "low@example.net").startswith("250 ")
    assert f"X-Login: {member}".encode() in relayed(sending.gateway, "high@example.net").content
    assert f"X-Login: {other}".encode() in relayed(sending.remote, "low@example.net").content


def test_only_a_login_gets_a_copy_and_only_one(sending):
    user, other = sending.users(2)
    sending.use("""
        - {name: a, stage: data, if: {jmap: no}, then: file_for_sender}
        - {name: b, stage: data, if: {header: X-Refused}, then: reject}
    """)
    content = message(author=user, fields="Message-ID: <once@example.org>\r\n")
    assert sending.send_forged(other, user).startswith("250 ")
    assert submit(sending, user, other, message(author=user, fields="X-Refused: 1\r\n")).startswith("550 ")
    client = Jmap(sending, user)
    jmap_sending.send(client, jmap_sending.draft(client, other))
    assert sending.counts(user, folder="Sent") == [0]
    for _ in range(2):
        assert submit(sending, user, [other, "copy@example.net"], content).startswith("250 ")
    assert [one["Message-ID"] for one in inbox(sending, user, folder="Sent")] == ["<once@example.org>"]
    assert flags_in(sending, user, "Sent") == {"\\Seen"}
    sending.use_one("data", "", "file_for_sender: Archive/Out, discard")
    assert submit(sending, user, other).startswith("250 ")
    assert sending.counts(user, folder="Archive/Out") == [1]


def test_a_stranger_cannot_name_a_repository(plain):
    [user] = plain.users(1)
    plain.use_one("data", "", "store: 'by-${sender_domain}'")
    assert {plain.send_forged(user, sender)[:3] for sender in ("a@EXAMPLE.org", "a@example.net", "")} == {"250"}
    names = {one["name"] for one in plain.api("GET", "/v1/repositories")["repositories"]}
    assert {name for name in names if name.startswith("by-")} == {"by-example_org", "by-other"}


def test_mail_that_does_not_fit_the_quota(plain):
    [user] = plain.users(1)
    plain.ctl("user", "quota", user, "4K", "0")
    plain.use_one("data", "over_quota: yes", "defer: Full")
    assert plain.send(user, incoming(body="line\r\n" * 1000)).startswith("451 4.7.1 Full")
    assert plain.send(user).startswith("250 ")


def test_a_skipped_rule_leaves_nothing_but_its_tag(tmp_path):
    (tmp_path / "rules.lua").write_text(LUA)
    with Ruled(tmp_path, {"extensions.scripts": tmp_path / "rules.lua"}) as server:
        server.settings |= sieve.listening(server)
        user, kept, dropped = server.begin().users(3)
        sieve.put_script(server, 'require "imap4flags"; addflag "own";', user)
        rules = f"""
            - {{name: a, stage: data, then: [copy: {kept}, flags: early, add_header: {{X-Early: a}}]}}
            - name: b
              stage: data
              on_error: skip
              then: [copy: {dropped}, tag: half, flags: half, add_header: {{X-Half: a}}, lua: broken]
            - {{name: c, stage: data, then: {{lua: tags}}}}
        """
        server.use(rules)
        assert server.send(user).startswith("250 ")
        mail = server.last(user)
        assert (mail["X-Early"], mail["X-Half"], mail["X-Tags"]) == ("a", None, "failed:b")
        assert server.counts(kept, dropped) == [1, 0] and flags_in(server, user) == {"early", "own"}
        assert "rule-skipped" in server.log_text()
        server.use(rules.replace("skip", "defer"))
        assert server.send(user).startswith("451 ")


@pytest.mark.full
def test_ldap_groups_and_an_outage(tmp_path):
    with Slapd(tmp_path / "slapd") as slapd, Ruled(tmp_path, slapd.settings()) as server:
        server.begin()
        (member, dn), (unseen, unseen_dn), (other, _), (uncached, _) = (slapd.user() for _ in range(4))
        slapd.group([dn, unseen_dn], "board")
        server.use_one("rcpt", "recipient_group: board")
        assert [server.send(user)[:3] for user in (member, other)] == ["550", "250"]
        server.use_one("mail", "sender_group: board@example.org")
        senders = (unseen, other, "nobody@example.org", "ann@example.net", "")
        assert [server.send_forged(other, one)[:3] for one in senders] == ["550", "250", "250", "250", "250"]
        assert server.send(uncached).startswith("250 ")
        with slapd.stopped(), server.smtp() as client:
            client.ehlo()
            assert client.mail(uncached)[0] == 451


def test_exact_conditions_tell_spellings_and_aliases_apart(plain):
    [user] = plain.users(1)
    plain.ctl("alias", "set", f"alias-{user}", user)
    conditions = {
        "given": f"given_recipient: alias-{user}",
        "final": f"final_recipient: {user}",
        "not-given": f"given_recipient: {user}",
        "not-final": f"final_recipient: alias-{user}",
        "sender": "given_sender: {is: Ann+x@example.net, case_sensitive: yes}",
        "not-sender": "given_sender: ann@example.net",
        "subject": "header: {name: Subject, regex: '^H', case_sensitive: yes}",
        "not-subject": "header: {name: Subject, is: hello, case_sensitive: yes}",
        "not-forwarded": "forwarded: yes",
    }
    rule = "- {{name: {}, stage: data, if: {{{}}}, then: {{add_header: {{X-Fired: '${{rule}}'}}}}}}\n"
    plain.use("".join(rule.format(*item) for item in conditions.items()))
    assert plain.send([f"alias-{user}"], sender="Ann+x@EXAMPLE.net").startswith("250 ")
    assert set(plain.last(user).get_all("X-Fired")) == {"given", "final", "sender", "subject"}
