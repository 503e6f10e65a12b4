"""EmailSubmission and MDN, with a loopback server as the rest of the world."""

import concurrent.futures
import datetime
import email
import email.policy
import http.client
import itertools
import shutil
import time

import pytest

from support.jmap import Jmap
from support.jmap_push import Events
from support.jmap_sending import (
    cancel,
    changes,
    draft,
    envelope,
    identity_of,
    send,
    send_later,
    settled,
    store,
    submission,
    try_send,
)
from support.patience import until
from support.ruled import Ruled
from support.sending import QUICK_RETRIES, inbox, message, queued, sending_to
from support.smtp_peer import Remote

LIMITS = {"smtp.max_recipients": "5", "smtp.max_message": "64 KiB", "submission.max_hold": "1 d"}
DISPLAYED = {"actionMode": "manual-action", "sendingMode": "mdn-sent-manually", "type": "displayed"}


@pytest.fixture(scope="module")
def remote():
    with Remote() as running:
        running.extensions.append("DSN")
        yield running


@pytest.fixture(scope="module")
def jmap_server(tmp_path_factory, remote):
    with Ruled(tmp_path_factory.mktemp("submission"), sending_to(remote, **QUICK_RETRIES, **LIMITS), "[]") as running:
        running.begin().ctl("dkim", "generate", "example.org")
        yield running


@pytest.fixture(autouse=True)
def forget_mail(jmap_server, remote):
    remote.replies.clear()
    until(lambda: not queued(jmap_server))
    remote.mails.clear()


@pytest.fixture
def ruled(jmap_server):
    yield jmap_server
    jmap_server.use("[]")


def test_a_draft_is_signed_sent_and_filed(jmap_server, remote, user, new_user):
    friend = new_user().address
    copies = f"Cc: {friend}, Team: al@example.net;\r\nBcc: hidden@example.net, ann@EXAMPLE.net\r\n"
    id = draft(user, "Ann <ann@example.net>", copies)
    move = {"mailboxIds": {user.mailbox("Sent"): True}, "keywords/$seen": True}
    arguments = {
        "create": {"s": {"identityId": identity_of(user), "emailId": id}},
        "onSuccessUpdateEmail": {"#s": move},
    }
    call = ["EmailSubmission/set", {"accountId": user.account, **arguments}, "c"]
    sent, filed = user.request([call])["methodResponses"]
    created = sent[1]["created"]["s"]
    assert (filed[0], list(filed[1]["updated"]), filed[2]) == ("Email/set", [id], "c")
    [stored] = user.call("Email/get", ids=[id])["list"]
    assert stored["mailboxIds"] == move["mailboxIds"] and stored["bcc"] and stored["threadId"] == created["threadId"]
    assert created["undoStatus"] == "final" and cancel(user, created["id"]) == "cannotUnsend"

    outside = ["al@example.net", "ann@example.net", "hidden@example.net"]
    assert settled(user, created["id"]) == {
        friend: ("yes", "250 2.0.0 Delivered to the mailbox"),
        **dict.fromkeys(outside, ("unknown", "250 2.0.0 Queued as R1")),
    }
    [mail] = remote.mails
    assert (mail.sender, sorted(mail.recipients)) == (user.address, outside)
    parsed = email.message_from_bytes(mail.content)
    assert parsed["DKIM-Signature"] and parsed["Date"] and parsed["Message-ID"]
    assert "with HTTP" in parsed["Received"] and "127.0.0.1" not in parsed["Received"]
    assert b"hidden" not in mail.content and inbox(jmap_server, friend)[0]["Bcc"] is None
    until(lambda: "Queued as R1" in jmap_server.ctl("trace", created["id"][1:]).stdout)


def test_a_given_envelope_carries_dsn_parameters(remote, user):
    wanted = {
        "mailFrom": {"email": user.address, "parameters": {"RET": "HDRS", "ENVID": "a b+c"}},
        "rcptTo": [{"email": "x@example.net", "parameters": {"NOTIFY": "SUCCESS", "ORCPT": "rfc822;x+1@example.net"}}],
    }
    id = draft(user)
    create = {
        "s": {"identityId": identity_of(user), "emailId": id, "envelope": wanted},
        "bad": {"emailId": draft(user)},
    }
    arguments = {"accountId": user.account, "create": create, "onSuccessDestroyEmail": ["#s", "#bad"]}
    sent, destroyed = user.request([["EmailSubmission/set", arguments, "c"]])["methodResponses"]
    assert destroyed[1]["destroyed"] == [id]
    settled(user, sent[1]["created"]["s"]["id"])
    assert submission(user, sent[1]["created"]["s"]["id"])["envelope"] == wanted
    [mail] = remote.mails
    assert {"RET=HDRS", "ENVID=a+20b+2Bc"} <= set(mail.parameters.split())
    assert mail.recipients == {"x@example.net": "NOTIFY=SUCCESS ORCPT=rfc822;x+2B1@example.net"}


def test_status_follows_the_queue(jmap_server, remote, user, new_user):
    group = f"team-{user.address}"
    jmap_server.ctl("alias", "set", group, new_user().address, new_user().address)
    remote.replies.update({"slow@one.example": "450 4.7.1 Greylisted", "gone@two.example": "550 5.1.1 No such user"})
    empty = user.call("EmailSubmission/get")["state"]
    id = send(user, draft(user, f"slow@one.example, gone@two.example, {group}"))

    def status():
        return [(one["delivered"], one["smtpReply"]) for one in submission(user, id)["deliveryStatus"].values()]

    delivered = ("yes", "250 2.0.0 Delivered to the mailbox")
    until(lambda: status() == [("queued", "450 4.7.1 Greylisted"), ("no", "550 5.1.1 No such user"), delivered])
    state = user.call("EmailSubmission/get")["state"]
    with Events(user, "EmailSubmission") as events:
        remote.replies.clear()
        assert settled(user, id)["slow@one.example"] == ("unknown", "250 2.0.0 Queued as R1")
        final = user.call("EmailSubmission/get")["state"]
        while events.changed()[user.account]["EmailSubmission"] != final:
            pass
    assert final != state
    assert changes(user, "EmailSubmission", state) == ([], [id], [])
    assert changes(user, "EmailSubmission", empty) == ([id], [], [])
    assert inbox(jmap_server, user.address, 1)[0].get_content_type() == "multipart/report"
    assert user.call("EmailSubmission/set", destroy=[id])["destroyed"] == [id]
    assert changes(user, "EmailSubmission", state) == ([], [], [id])


def test_each_refusal_has_its_error_and_sends_nothing(jmap_server, remote, user, new_user):
    other, me, good = new_user().address, user.address, draft(user)
    to = ["x@example.net"]
    invalid = ["nobody@example.org", "no address", "a@example.net>\r\nRCPT TO:<b@example.net", ""]
    wrong_envelope = {"type": "invalidProperties", "properties": ["envelope"]}
    cases = [
        ("Mx", {}, {"type": "invalidProperties", "properties": ["emailId"]}),
        (good, {"identityId": identity_of(new_user())}, {"type": "invalidProperties", "properties": ["identityId"]}),
        (good, {"sendAt": "2030-01-01T00:00:00Z"}, {"type": "invalidProperties", "properties": ["sendAt"]}),
        (good, {"envelope": 5}, wrong_envelope),
        (good, {"envelope": envelope(me, to, HOLDFOR="86401")}, wrong_envelope),
        (good, {"envelope": envelope(me, to, RET="FULL HOLDFOR=1")}, wrong_envelope),
        (good, {"envelope": envelope(me, to, NOVEL=None)}, wrong_envelope),
        (good, {"envelope": envelope(other, to)}, {"type": "forbiddenMailFrom"}),
        (good, {"envelope": envelope(me, [])}, {"type": "noRecipients"}),
        (good, {"envelope": envelope(me, to + invalid)}, {"type": "invalidRecipients", "invalidRecipients": invalid}),
        (
            draft(user, ", ".join(f"{n}@example.net" for n in range(6))),
            {},
            {"type": "tooManyRecipients", "maxRecipients": 5},
        ),
        (draft(user, "undisclosed-recipients:;"), {}, {"type": "noRecipients"}),
        (draft(user, author=other), {}, {"type": "forbiddenFrom"}),
        (draft(user, author=f"{me}, {other}"), {}, {"type": "invalidEmail", "properties": ["from"]}),
        (draft(user, fields="Received: by a\r\n" * 101), {}, {"type": "invalidEmail"}),
        (draft(user, body="long line\r\n" * 7000), {}, {"type": "tooLarge", "maxSize": 65536}),
    ]
    for id, properties, expected in cases:
        assert try_send(user, id, **properties).items() >= expected.items(), properties
    assert user.call("EmailSubmission/get")["list"] == [] and not queued(jmap_server) and not remote.mails


def test_rules_and_rate_limits_are_those_of_smtp_submission(ruled, remote, user):
    id = draft(user, "a@example.net, b@example.net")
    for stage in ("auth", "mail", "data"):
        ruled.use_one(stage, "listener: submission, client: 127.0.0.0/8")
        assert try_send(user, id)["type"] == "forbiddenToSend", stage
    ruled.use_one("rcpt", "recipient: b@example.net")
    assert try_send(user, id)["invalidRecipients"] == ["b@example.net"]
    ruled.use_one("rcpt", "recipient: b@example.net", "defer")
    assert try_send(user, id)["type"] == "rateLimit"
    assert user.call("EmailSubmission/get")["list"] == [] and not remote.mails

    ruled.use_one("data", "recipient: b@example.net", "reject: Not there")
    status = settled(user, send(user, id))
    assert status["a@example.net"][0] == "unknown" and status["b@example.net"][0] == "no"
    assert "Not there" in status["b@example.net"][1] and remote.recipients() == ["a@example.net"]

    ruled.use_one("mail", "rate_over: {per: login, messages: 2, period: 1h}", "defer")
    settled(user, send(user, id))
    sent = ruled.send(user.address, sender=user.address, client=ruled.submission(user.address))
    assert sent.startswith("250") and try_send(user, id)["type"] == "rateLimit"


def test_delayed_mail_is_listed_and_can_be_cancelled(jmap_server, remote, user, new_user):
    limits = user.session["accounts"][user.account]["accountCapabilities"]["urn:ietf:params:jmap:submission"]
    assert limits["maxDelayedSend"] == 86400 and "DSN" in limits["submissionExtensions"]
    friend = new_user().address
    when = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=2)).strftime("%Y-%m-%dT%H:%M:%SZ")
    late = send(user, draft(user), envelope=envelope(user.address, ["x@example.net", friend], HOLDUNTIL=when))
    early = send_later(user, ["y@example.net"], 600)
    assert (submission(user, late)["sendAt"], submission(user, late)["undoStatus"]) == (when, "pending")
    query = {"filter": {"undoStatus": "pending"}, "sort": [{"property": "sentAt"}]}
    found = user.call("EmailSubmission/query", **query)
    assert found["ids"] == [early, late] and len(queued(jmap_server)) == 3
    email_id = submission(user, early)["emailId"]
    for condition, ids in [({"after": when}, [late]), ({"before": when}, [early]), ({"emailIds": [email_id]}, [early])]:
        assert user.call("EmailSubmission/query", filter=condition)["ids"] == ids
    refused = user.call("EmailSubmission/set", update={late: {"undoStatus": "final"}, early: {"envelope": None}})
    assert {error["type"] for error in refused["notUpdated"].values()} == {"invalidProperties"}

    assert cancel(user, late) is None and submission(user, late)["undoStatus"] == "canceled"
    moved = user.call("EmailSubmission/queryChanges", sinceQueryState=found["queryState"], **query)
    assert late in moved["removed"] and late not in [one["id"] for one in moved["added"]]
    user.call("EmailSubmission/set", update={early: {"undoStatus": "canceled"}}, destroy=[early])
    until(lambda: not queued(jmap_server))
    assert not remote.mails and inbox(jmap_server, friend) == [] and inbox(jmap_server, user.address) == []
    until(lambda: "Cancelled by the sender" in jmap_server.ctl("trace", early[1:]).stdout)


@pytest.mark.full
def test_cancelling_at_the_release_time_either_stops_the_mail_or_fails(jmap_server, remote, user):
    email_id, identity = draft(user), identity_of(user)
    release = int(time.time()) + 3
    when = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(release))
    addresses = [f"r{number}@example.net" for number in range(16)]
    create = {
        address.partition("@")[0]: {
            "identityId": identity,
            "emailId": email_id,
            "envelope": envelope(user.address, [address], HOLDUNTIL=when),
        }
        for address in addresses
    }
    ids = [one["id"] for one in user.call("EmailSubmission/set", create=create)["created"].values()]

    def cancel_near_release(number):
        time.sleep(max(0, release - 0.1 + 0.04 * number - time.time()))
        return cancel(user, ids[number])

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        results = list(pool.map(cancel_near_release, range(len(ids))))
    until(lambda: not queued(jmap_server))
    assert set(results) <= {None, "cannotUnsend"}
    assert remote.recipients() == sorted(address for address, late in zip(addresses, results, strict=True) if late)
    assert [submission(user, id)["undoStatus"] for id in ids] == ["final" if late else "canceled" for late in results]


def test_submissions_and_cancellations_survive_a_kill(jmap_server, remote, user):
    remote.replies["*"] = "450 4.7.1 Greylisted"
    kept, stopped, forgotten = (
        send_later(user, [f"{name}@example.net"], 600) for name in ("kept", "stopped", "forgotten")
    )
    assert cancel(user, stopped) is None
    user.call("EmailSubmission/set", destroy=[forgotten])
    now = send(user, draft(user, "now@example.net"))
    jmap_server.kill()
    remote.replies.clear()
    jmap_server.settings["tests.clock_ahead"] = "11 min"  # past the release time, also for the tests that follow
    jmap_server.start()
    assert settled(user, kept)["kept@example.net"][0] == settled(user, now)["now@example.net"][0] == "unknown"
    until(lambda: not queued(jmap_server))
    assert remote.recipients() == ["forgotten@example.net", "kept@example.net", "now@example.net"]
    assert cancel(user, kept) == "cannotUnsend"


@pytest.mark.full
def test_kills_under_load_lose_no_acknowledged_mail_and_strand_no_record(jmap_server, remote, user):
    email_id, identity, numbers, acknowledged = draft(user), identity_of(user), itertools.count(), []

    def send_until_killed():
        for number in numbers:
            to = [f"n{number}@one.example", f"n{number}@two.example"]
            wanted = envelope(user.address, to, **({"HOLDFOR": "1"} if number % 2 else {}))
            create = {"s": {"identityId": identity, "emailId": email_id, "envelope": wanted}}
            try:
                assert user.call("EmailSubmission/set", create=create)["created"]
            except (OSError, http.client.HTTPException):
                return
            acknowledged.extend(to)

    for kills in range(1, 6):
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            senders = [pool.submit(send_until_killed) for _ in range(3)]
            until(lambda kills=kills: len(acknowledged) >= 30 * kills)
            jmap_server.kill()
        assert [sender.result() for sender in senders] == [None] * 3
        jmap_server.start()
    until(lambda: not queued(jmap_server))
    status = {}
    for id in user.call("EmailSubmission/query")["ids"]:
        status |= settled(user, id)
    assert set(acknowledged) <= set(status) == set(remote.recipients())
    assert all(reply.startswith("250 2.0.0 Queued as R") for _, reply in status.values())


@pytest.mark.full
@pytest.mark.embedded("it uses the store's files")
def test_a_state_that_a_restore_has_discarded_is_unknown(tmp_path):
    with Ruled(tmp_path, rules="[]") as server:
        user = Jmap(server.begin(), server.users(1)[0])
        id = identity_of(user)
        server.stop()
        shutil.copytree(server.data, tmp_path / "copy", ignore=shutil.ignore_patterns("control"))
        server.start()
        lost = user.call("Identity/set", update={id: {"name": "Lost"}})["newState"]
        server.stop()
        shutil.rmtree(server.data)
        (tmp_path / "copy").rename(server.data)
        server.start()
        user.call("Identity/set", update={id: {"name": "Kept"}})
        assert user.error("Identity/changes", sinceState=lost)["type"] == "cannotCalculateChanges"


def send_receipt(user, email_id, keyword="$mdnsent", **properties):
    arguments = {
        "accountId": user.account,
        "identityId": identity_of(user),
        "send": {"m": {"forEmailId": email_id, "disposition": DISPLAYED, **properties}},
        "onSuccessUpdateEmail": {"#m": {f"keywords/{keyword}": True}},
    }
    result = user.request([["MDN/send", arguments, "c"]])["methodResponses"][0][1]
    return (result["sent"] or result["notSent"])["m"]


def only_email(user):
    query = {"filter": {"inMailbox": user.mailbox("INBOX")}}
    until(lambda: user.call("Email/query", **query)["ids"])
    [found] = user.call("Email/get", ids=user.call("Email/query", **query)["ids"])["list"]
    return found


def test_a_receipt_goes_round(user, new_user):
    reader = new_user()
    original = draft(user, reader.address, f"Disposition-Notification-To: {user.address}\r\nMessage-ID: <1@a>\r\n")
    send(user, original)
    given = {
        "subject": "Gelesen: Grüße",
        "textBody": "Schön.",
        "reportingUA": "pc; Mailer 1",
        "includeOriginalMessage": True,
        "extensionFields": {"X-Note": "one"},
    }
    sent = send_receipt(reader, only_email(reader)["id"], **given)
    assert (sent["finalRecipient"], sent["originalMessageId"]) == (f"rfc822; {reader.address}", "<1@a>")
    assert only_email(reader)["keywords"] == {"$mdnsent": True}
    assert send_receipt(reader, only_email(reader)["id"])["type"] == "mdnAlreadySent"

    receipt, plain = only_email(user)["blobId"], user.upload(message())["blobId"]
    result = user.call("MDN/parse", blobIds=[receipt, plain, "Unone"])
    assert (result["notParsable"], result["notFound"]) == ([plain], ["Unone"])
    parsed = result["parsed"][receipt]
    parsed["textBody"] = parsed["textBody"].rstrip()
    assert parsed == {**sent, **given, "disposition": DISPLAYED, "forEmailId": original}


def test_a_receipt_is_checked_and_has_no_sender(remote, user):
    id = store(user, message(fields="Disposition-Notification-To: Ann <ann@example.net>\r\n"), "INBOX")
    for properties, expected in [
        ({"keyword": "$seen"}, "invalidProperties"),
        ({"disposition": {**DISPLAYED, "type": "Displayed"}}, "invalidProperties"),
        ({"reportingUA": "a\r\nError: b"}, "invalidProperties"),
        ({"extensionFields": {"Disposition": "x"}}, "invalidProperties"),
        ({"finalRecipient": "rfc822; ann@example.net"}, "forbiddenFrom"),
        ({"forEmailId": draft(user)}, "notFound"),
    ]:
        assert send_receipt(user, id, **properties)["type"] == expected, properties
    assert user.error("MDN/send", identityId="Ix", send={})["type"] == "invalidArguments"
    send_receipt(user, id, subject="Read\r\nBcc: eve@example.net")
    until(lambda: remote.mails)
    [mail] = remote.mails
    report = email.message_from_bytes(mail.content, policy=email.policy.default)
    assert (mail.sender, list(mail.recipients), report["Bcc"]) == ("", ["ann@example.net"], None)
    assert report.get_param("report-type") == "disposition-notification" and report["DKIM-Signature"]
    assert report.get_payload(1).get_payload(0)["Disposition"] == "manual-action/MDN-sent-manually; displayed"


def test_an_untidy_receipt_is_parsed(user):
    content = (
        b"Content-Type: multipart/report; boundary=b\n\n--b\n\nFailed\n--b\n"
        b"Content-Type: Message/Disposition-Notification\n\n\nMDN-Gateway: dns; gate\nError: one\nerror: two\n"
        b"Disposition: Automatic-Action / MDN-Sent-Automatically (rule);\n Processed/error\n--b--\n"
    )
    [parsed] = user.call("MDN/parse", blobIds=[user.upload(content)["blobId"]])["parsed"].values()
    assert list(parsed["disposition"].values()) == ["automatic-action", "mdn-sent-automatically", "processed"]
    assert (parsed["error"], parsed["mdnGateway"], parsed["forEmailId"]) == (["one", "two"], "dns; gate", None)


def test_the_vacation_response_is_sent(jmap_server, remote, user):
    away = {"isEnabled": True, "subject": "Away", "textBody": "Back soon", "htmlBody": "<p>Back soon</p>"}
    user.call("VacationResponse/set", update={"singleton": away})
    jmap_server.send(user.address, message(author="ann@example.net", fields=f"To: {user.address}\r\n"))
    until(lambda: remote.mails)
    reply = email.message_from_bytes(remote.mails[0].content, policy=email.policy.default)
    assert reply["Subject"] == "Away" and reply.get_body(["html"]).get_content().strip() == away["htmlBody"]
