"""Where the defaults of James and Holdfast differ, a draft does what James does, or its report says so. The draft is
merged into the configuration of `init`, as the guide says."""

import base64
import contextlib
import http.client
import json
import re
import smtplib
import subprocess
import urllib.parse

import pytest
import yaml
from james_draft import Draft
from test_convert import SMTP, check, container, convert
from test_convert_against_james import connect

from support import old_servers
from support.james_server import HANDLERS, RECIPIENT_CHECK, James
from support.name_server import NameServer
from support.new_server import NewServer
from support.patience import until
from support.sending import inbox, message
from support.server import PASSWORD, needs
from support.smtp_peer import Remote
from support.webadmin import WebAdmin

ALICE, BOB, STAFF, STRANGER = "alice@example.org", "bob@example.org", "staff@example.org", "ann@example.net"
ARCHIVE = "/mailRepositories/var%2Fmail%2Fpolicy%2Fquarantine"
PIPELINE = """<mailetcontainer enableJmx="false"><context><postmaster>postmaster</postmaster></context>
<spooler><threads>2</threads><errorRepository>memory://var/mail/error/</errorRepository></spooler><processors>
<processor state="root"><mailet match="All" class="ToProcessor"><processor>transport</processor></mailet></processor>
<processor state="error"><mailet match="All" class="Null"/></processor>
<processor state="bounces"><mailet match="All" class="DSNBounce"><passThrough>false</passThrough>
  <prefix>[Lost]</prefix><messageString>Sorry from [machine].</messageString></mailet></processor>
<processor state="transport">
  <matcher name="outsider" match="org.apache.james.mailetcontainer.impl.matchers.And">
    <matcher match="RecipientIs=staff@example.org"/><matcher notmatch="SMTPAuthSuccessful"/></matcher>
  <matcher name="ours" match="org.apache.james.mailetcontainer.impl.matchers.Or">
    <matcher match="SMTPAuthSuccessful"/><matcher match="{own}"/></matcher>
  <mailet match="All" class="RemoveMimeHeader"><name>bcc</name></mailet>
  <mailet match="outsider" class="Null"/>
  <mailet match="SubjectIs=Archive" class="ToRepository">
    <repositoryPath>memory://var/mail/policy/quarantine</repositoryPath></mailet>
  <mailet match="All" class="RecipientRewriteTable"/><mailet match="RecipientIsLocal" class="LocalDelivery"/>
  <mailet match="SenderIs=bob@example.org" class="Null"/>
  <mailet match="ours" class="RemoteDelivery"><gateway>{gateway}</gateway>
    <bounceProcessor>bounces</bounceProcessor></mailet>
</processor></processors></mailetcontainer>"""


@contextlib.contextmanager
def merged(draft, folder):
    with NameServer(["example.net. A 127.0.0.1"]) as names, NewServer(folder, names) as server:
        server.init()
        config = yaml.load(server.config.read_text(), yaml.BaseLoader)
        # The operator keeps the ports and the certificate, and releases the queue.
        for name, value in draft.settings().items():
            section, key = name.split(".")
            if "listen" not in key and section != "tls" and name != "outbound.hold":
                config.setdefault(section, {})[key] = value
        server.config.write_text(yaml.dump(config))
        server.start()
        for user in ALICE, BOB:
            server.add_user(user)
        server.ctl("alias", "set", STAFF, ALICE, BOB)
        server.ctl("alias", "set", "ali@example.org", ALICE)
        server.ctl("alias", "set", "away@example.org", "far@example.net")
        yield server


def send(port, sender, to, login=None, subject="Hello"):
    with connect(port, "127.0.0.3") as client:
        if login:
            client.login(login, PASSWORD)
        # Whether a forbidden mail is refused or dropped does not matter here.
        with contextlib.suppress(smtplib.SMTPSenderRefused, smtplib.SMTPRecipientsRefused):
            client.sendmail(sender, [to], message(subject, author=login or sender))


def submit_over_jmap(server, user, to):
    def ask(method, url, body=None):
        context, path = server.tls_context(), urllib.parse.urlsplit(url).path
        headers = {"Authorization": f"Basic {secret}", "Content-Type": "application/json"}
        connection = http.client.HTTPSConnection("127.0.0.1", server.port("jmap_tls"), context=context)
        connection.request(method, path, body and json.dumps(body), headers)
        return json.load(connection.getresponse())

    def call(method, **arguments):
        using = [f"urn:ietf:params:jmap:{name}" for name in ("core", "mail", "submission")]
        calls = [[method, arguments | {"accountId": next(iter(session["accounts"]))}, "c"]]
        return ask("POST", session["apiUrl"], {"using": using, "methodCalls": calls})["methodResponses"][0][1]

    secret = base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()
    session = ask("GET", "/.well-known/jmap")
    [identity] = [one["id"] for one in call("Identity/get")["list"] if one["email"] == user]
    mail = {"mailboxIds": {call("Mailbox/get")["list"][0]["id"]: True}, "from": [{"email": user}]}
    made = call("Email/set", create={"e": mail | {"to": [{"email": to}]}})["created"]["e"]["id"]
    assert call("EmailSubmission/set", create={"s": {"emailId": made, "identityId": identity}})["created"]


def try_the_restrictions(mx, submission, gateway):
    gateway.mails.clear()
    gateway.replies["nobody@example.net"] = "550 5.1.1 Unknown"
    for spelling in (STAFF, "staff+news@example.org", "STAFF@example.org"):
        send(mx, STRANGER, spelling)
    for sender in (BOB, "bob+shop@example.org", STAFF, ""):
        send(submission, sender, "forbidden@example.net", login=BOB)

    send(mx, STRANGER, BOB, subject="Archive")
    send(mx, STRANGER, "away@example.org")
    send(submission, "ali@example.org", "friend@example.net", login=ALICE)
    send(submission, ALICE, "nobody@example.net", login=ALICE)
    until(lambda: len(gateway.mails) >= 2)


def relayed(gateway):
    return sorted(to for mail in gateway.mails for to in mail.recipients)


def assert_the_draft_holds(server, gateway):
    try_the_restrictions(server.port("smtp"), server.port("submission"), gateway)
    [bounce] = inbox(server.settle(), ALICE, 1)
    assert relayed(gateway) == ["far@example.net", "friend@example.net"] and not inbox(server, BOB)
    assert bounce["Subject"] == "[Lost] Hello" and "Sorry from mail.example.org." in str(bounce)
    assert WebAdmin.of(server).get(ARCHIVE)["size"] == 1


@pytest.mark.parametrize("own", ["SentByMailet", "RemoteAddrInNetwork=127.0.0.1"])
def test_restrictions_hold_and_other_mail_is_sent_or_kept(tmp_path, own):
    with Remote() as gateway:
        draft = convert(tmp_path, mailetcontainer=PIPELINE.format(own=own, gateway=gateway.address))
        with merged(draft, tmp_path) as server:
            assert_the_draft_holds(server, gateway)
            submit_over_jmap(server, ALICE, "jmap@example.net")
            until(lambda: "jmap@example.net" in relayed(gateway))

            server.settings["tasks.max_clock_jump"] = "0"
            server.skip_time(40 * 86400)
            assert len(server.ctl_json("repository", "list", "policy-quarantine")["mails"]) == 1


@pytest.mark.full
def test_james_does_the_same(tmp_path):
    def files(james):
        more = "<auth><announce>always</announce></auth><verifyIdentity>true</verifyIdentity>"
        more += "<authorizedAddresses>127.0.0.2/32</authorizedAddresses>"
        pipeline = {"mailetcontainer.xml": PIPELINE.format(own="SentByMailet", gateway=gateway.address)}
        return james.listeners("smtpserver", ["smtp"], more + HANDLERS.format(RECIPIENT_CHECK, "smtpserver")) | pipeline

    def count(user):
        return int(james.admin("GET", f"/users/{user}/mailboxes/INBOX/messageCount"))

    with Remote() as gateway, old_servers.running(James, more_files=files) as james:
        for user in ALICE, BOB:
            james.add_user(user)
            james.admin("PUT", f"/users/{user}/mailboxes/INBOX")
            james.admin("PUT", f"/address/groups/{STAFF}/{user}")
        james.admin("PUT", f"/address/aliases/{ALICE}/sources/ali@example.org")
        james.admin("POST", "/mappings/address/away@example.org/targets/far@example.net")

        try_the_restrictions(james.port("smtp"), james.port("smtp"), gateway)
        assert until(lambda: count(ALICE)) == 1 and count(BOB) == 0
        assert relayed(gateway) == ["far@example.net", "friend@example.net"]
        assert json.loads(james.admin("GET", ARCHIVE))["size"] == 1
        with merged(Draft(james.folder / "conf", tmp_path / "draft"), tmp_path) as server:
            assert_the_draft_holds(server, gateway)


def test_absent_settings_are_reported(tmp_path):
    listener = "<smtpservers><smtpserver><bind>127.0.0.1:25</bind></smtpserver></smtpservers>"
    pipeline = container('<mailet match="RemoteAddrNotInNetwork=10.*" class="Null"/>')
    draft = convert(tmp_path, smtpserver=listener, mailetcontainer=pipeline)
    assert draft.done.returncode == 1
    assert all(word in str(draft.findings("left")) for word in ("ValidRcptHandler", "outbound.networks"))
    assert "verifyIdentity" in draft.done.stdout
    assert "also stop users who log in" in " ".join(draft.done.stdout.split())


def test_passwords_stay_off_for_submission_alone(tmp_path):
    listener = SMTP.format("<auth><plainAuthEnabled>false</plainAuthEnabled></auth>").replace("2525", "587")
    with merged(convert(tmp_path, smtpserver=listener), tmp_path) as server:
        assert server.imap().select()[0] == "OK"
        with pytest.raises(smtplib.SMTPAuthenticationError):
            server.submission()


@pytest.mark.parametrize(("encoding", "text"), [("windows-1252", "Grüße €"), ("GBK", "你好")])
def test_other_encodings_are_decoded(tmp_path, encoding, text):
    xml = container(f'<mailet match="All" class="AddFooter"><text>{text}</text></mailet>')
    draft = convert(tmp_path, mailetcontainer=f'<?xml version="1.0" encoding="{encoding}"?>{xml}'.encode(encoding))
    assert yaml.safe_load((draft.folder / "rules.yaml").read_text())[0]["then"] == [{"footer": text}]


@pytest.mark.full
def test_the_printed_commands_turn_a_keystore_into_pem_files(tmp_path):
    make = "-genkeypair -keyalg EC -alias james -dname CN=james -storetype JKS -storepass secret -keypass secret"
    subprocess.run([needs("keytool"), *make.split(), "-keystore", tmp_path / "Jo's keys"], check=True)
    tls = """<tls startTLS="true"><keystore>file://Jo's keys</keystore></tls>"""
    draft = convert(tmp_path, smtpserver=SMTP.format(tls))
    commands = re.search("`(cd .*)`", (draft.folder / "report.txt").read_text())[1]
    commands = commands.replace("PKCS12", "PKCS12 -srcstorepass secret -deststorepass secret")
    subprocess.run(["sh", "-c", commands.replace(" -in ", " -passin pass:secret -in ")], check=True)
    assert "james" in (draft.folder / "certificate.pem").read_text()
    check(draft)
