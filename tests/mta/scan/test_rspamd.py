"""Scanning and learning with a real rspamd."""

import itertools

import pytest

from support.patience import until
from support.rspamd import PASSWORD
from support.scanned import SENDER, Scanned, mail

GTUBE = "XJS*C4JDBQADN1.NSBN3*2IDNEN*GTUBE-STANDARD-ANTI-UBE-TEST-EMAIL*C.34X\r\n"
topics = itertools.count()


@pytest.fixture(scope="module")
def scanned(tmp_path_factory, rspamd):
    folder = tmp_path_factory.mktemp("rspamd")
    (folder / "password").write_text(PASSWORD)
    settings = {"rspamd.url": rspamd.url, "rspamd.learn_url": rspamd.learn_url, "rspamd.virus_symbols": "CLAM_VIRUS"}
    settings |= {"rspamd.password_file": folder / "password", "consumer.retry_most": "1 s", "consumer.tries": "100"}
    with Scanned(folder, settings) as server:
        yield server.begin()


def test_rspamd_gets_the_envelope_and_changes_the_header(scanned):
    first, second = scanned.user(), scanned.user()
    fields = "Test-Score: 1.5\r\nTest-Remove: a\r\nX-Spam-Flag: NO\r\nx-spam-score: -9\r\nTest-Remove: b\r\n"
    reply = scanned.send([first, second], mail(fields))
    assert scanned.raw(first).endswith(
        f"X-Spam-Score: 1.50\r\nTest-Envelope: 127.0.0.1 client.example.net - {SENDER} {first},{second} "
        f"{reply.split()[-1]}\r\nFrom: {SENDER}\r\nSubject: Hello\r\nTest-Score: 1.5\r\nTest-Last: one\r\n\ttwo\r\n"
        "\r\nHow are you?\r\n".encode()
    )


def test_a_user_is_named_and_keeps_their_own_fields(scanned):
    user = scanned.user()
    scanned.send(user, f"From: {user}\r\nX-Spam-Note: mine\r\n\r\nHello\r\n".encode(), login=user)
    message = scanned.only(user)
    assert message["Test-Envelope"].split()[2] == user
    assert (message["X-Spam-Note"], message["X-Spam-Score"]) == ("mine", None)


@pytest.mark.parametrize(
    ("fields", "reply", "counts", "quarantined"),
    [
        ("Test-Score: 5", "250", (1, 0), 0),
        ("Test-Score: 7", "250", (0, 1), 0),
        ("Test-Score: 25", "554 5.7.1 Message rejected as spam", (0, 0), 0),
        ("Test-Action: soft reject", "451 4.7.1 Told to soft reject", (0, 0), 0),
        ("Test-Action: quarantine", "250", (0, 0), 1),
        ("Test-Action: discard", "250", (0, 0), 0),
        ("Test-Action: phishing", "250", (1, 0), 0),
    ],
)
def test_actions(scanned, fields, reply, counts, quarantined):
    user = scanned.user()
    assert scanned.send(user, mail(fields + "\r\n")).startswith(reply)
    assert (scanned.counts(user), len(scanned.stored(user))) == (counts, quarantined)


def test_the_subject_is_rewritten_and_gtube_is_rejected(scanned):
    user = scanned.user()
    scanned.send(user, mail("Test-Score: 12\r\n"))
    message = scanned.only(user, "Junk")
    assert (message["Subject"], message["X-Spam-Flag"]) == ("[SPAM] Hello", "YES")
    assert scanned.send(user, mail(body=GTUBE)).startswith("554 5.7.1")


@pytest.mark.parametrize("content", [b"\r\n", b"no header\r\n", mail(body="a line\r\n" * 300000)], ids=len)
def test_odd_messages_pass(scanned, content):
    user = scanned.user()
    assert scanned.send(user, content, sender="").startswith("250")
    assert scanned.counts(user) == (1, 0)


def test_a_retry_is_recognised_although_the_added_fields_differ(scanned):
    user = scanned.user()
    for _ in range(2):
        assert scanned.send(user, b"Received: by a.example id 17; today\r\n" + mail()).startswith("250")
    assert scanned.counts(user) == (1, 0)


def test_sieve_sees_the_levels_and_fileinto_wins(scanned):
    user = scanned.user()
    scanned.use_script(
        user,
        'require ["spamtestplus", "virustest", "fileinto", "relational", "mailbox", "variables"];'
        'if spamtest :percent :matches "*" { set "spam" "${1}"; }'
        'if virustest :matches "*" { fileinto :create "spam ${spam} virus ${1}"; }',
    )
    scanned.send(user, mail("Test-Score: 7\r\nTest-Virus: yes\r\n"))
    scanned.send(user, mail("Test-Score: 1\r\n"))
    assert {"spam 35 virus 5", "spam 5 virus 1"} <= set(scanned.folders(user))
    assert scanned.counts(user) == (0, 0)


def new_text():
    topic = next(topics)
    return " ".join(f"topic{topic}word{number}" for number in range(40)) + "\r\n"


def lessons(server, user):
    """What was learned from this user, once everything before now has been dealt with."""
    with server.imap(user) as client:
        client.append("Drafts", None, None, mail(body=new_text()))
        client.select("Drafts")
        identity = client.fetch("*", "(EMAILID)")[1][0].decode()
        account = server.ctl_json("user", "show", user)["account"]
        client.uid("MOVE", "*", "Junk")
    last = identity.split("(M")[-1].rstrip(")").replace("-", "")

    def lines():
        return [line for line in server.log_text().splitlines() if "mail-learned" in line and account in line]

    until(lambda: lines() and last in lines()[-1].replace("-", ""))
    return [line.split("class=")[1].split()[0] for line in lines()[:-1]]


def move(client, source, target, verb="MOVE"):
    client.select(source)
    assert client.uid(verb, "*", target)[0] == "OK"


def test_moves_teach_and_deliveries_do_not(scanned, rspamd):
    user, spam, ham = scanned.user(), new_text(), new_text()
    before = rspamd.learned()
    scanned.send(user, mail("Test-Score: 7\r\n", new_text()))
    scanned.send(user, mail(body=spam))
    with scanned.imap(user) as client:
        move(client, "Junk", "Trash")
        move(client, "Trash", "Sent")
        move(client, "INBOX", "Junk")
        scanned.send(user, mail("Test-Score: 7\r\n", ham))
        move(client, "Junk", "INBOX")
    assert lessons(scanned, user) == ["spam", "ham"]
    assert rspamd.learned() == before + 3
    other = scanned.user()
    scanned.send(other, mail(body=spam))
    scanned.send(other, mail(body=ham))
    assert scanned.only(other, "Junk").get_content().split() == spam.split()
    assert float(scanned.only(other)["X-Spam-Score"]) < 0


def test_copies_teach_and_repeats_and_short_mail_do_not_block(scanned):
    user = scanned.user()
    scanned.send(user, mail(body=new_text()))
    with scanned.imap(user) as client:
        move(client, "INBOX", "Sent", "COPY")
        move(client, "INBOX", "Junk", "COPY")
        move(client, "INBOX", "Junk", "COPY")
        move(client, "Junk", "INBOX", "COPY")
        client.store("1:*", "+FLAGS", "\\Deleted")
        client.expunge()
        scanned.send(user, mail(body="Short\r\n"))
        move(client, "INBOX", "Junk")
    assert lessons(scanned, user) == ["spam", "spam", "ham", "spam"]


def test_a_clients_own_trash_folder_teaches_nothing(scanned):
    user = scanned.user()
    with scanned.imap(user) as client:
        for own in ('"Deleted Items"', "INBOX/Papierkorb"):
            client.create(own)
            scanned.send(user, mail("Test-Score: 7\r\n", new_text()))
            move(client, "Junk", own)
    assert lessons(scanned, user) == []


def test_a_wrong_password_is_reported_and_learning_catches_up(scanned):
    user = scanned.user()
    (scanned.folder / "password").write_text("wrong")
    scanned.send(user, mail(body=new_text()))
    with scanned.imap(user) as client:
        move(client, "INBOX", "Junk")
    until(lambda: "rspamd cannot learn" in scanned.findings())
    (scanned.folder / "password").write_text(PASSWORD)
    assert lessons(scanned, user) == ["spam"]
    assert "rspamd" not in scanned.findings()


def test_rspamd_as_a_milter(tmp_path, rspamd):
    with Scanned(tmp_path, {"milter.servers": rspamd.milter}) as server:
        user = server.begin().user()
        reply = server.send(user, mail("Test-Remove: a\r\nTest-Score: 7\r\nTest-Remove: b\r\nX-Spam: Yes\r\n"))
        message = server.only(user, "Junk")
        assert message["Test-Envelope"] == f"127.0.0.1 client.example.net - {SENDER} {user} {reply.split()[-1]}"
        assert (message.get_all("X-Spam"), message["Test-Remove"]) == (["Yes"], None)
        assert server.send(user, mail("Test-Score: 25\r\n")).startswith("554 5.7.1 Spam message rejected")
        assert server.send(user, mail("Test-Action: soft reject\r\n")).startswith("451 4.7.1")
        assert server.send(user, mail("Test-Action: quarantine\r\n")).startswith("250")
        assert (server.counts(user), len(server.stored(user)), server.alarms()) == ((0, 1), 1, [])
