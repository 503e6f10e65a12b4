"""S/MIME signatures, made and verified by the server, against `openssl cms`."""

import concurrent.futures
import email
import re
import shutil
import subprocess
import time
from email.message import EmailMessage
from email.policy import SMTP

import pytest

from support.dkim_counterparts import Dkimpy
from support.jmap import Jmap
from support.jmap_sending import draft, send
from support.on_demand import ROOT
from support.patience import until
from support.ruled import Ruled
from support.sending import message, sending_to, submit
from support.smtp_peer import Remote

ANN, ALICE, BOB = "ann@example.net", "alice@example.org", "bob@example.org"
ENTITY = b"Content-Type: text/plain\r\n\r\nPay 100 euros.\r\n"
NESTED = b"Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\nPay 100 euros.\r\n--b--\r\n"
FOR_MAIL = "extendedKeyUsage=emailProtection"
SUBJECT = "CN=Zoë ann,O=Example Ltd"
SCRIPT = 'holdfast.action("who", function(mail) return {set_header = {Who = mail.smime .. mail.smime_subject}} end)'


class Authority:
    def __init__(self, folder):
        self.folder = folder
        self.issue("root", issuer=None, extension="basicConstraints=critical,CA:TRUE")
        self.issue("middle", issuer="root", extension="basicConstraints=critical,CA:TRUE")

    def openssl(self, *arguments, given=None):
        done = subprocess.run(["openssl", *arguments], cwd=self.folder, input=given, capture_output=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def issue(self, name, address=ANN, issuer="middle", extension=FOR_MAIL, days=2, rsa=0, subject=None):
        """Writes NAME.pem, with the key, the certificate and the intermediate one."""
        key = [f"rsa:{rsa}"] if rsa else ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
        subject = ["-utf8", "-subj", subject or f"/O=Example Ltd/CN=Zoë {name}"]
        request = self.openssl("req", "-new", "-newkey", *key, "-noenc", "-keyout", f"{name}.key", *subject)
        (self.folder / "extensions").write_text(f"{extension}\nsubjectAltName=email:{address}\n")
        signer = ["-CA", f"{issuer}.pem"] if issuer else ["-key", f"{name}.key"]
        certificate = self.openssl("x509", "-req", *signer, "-days", str(days), "-extfile", "extensions", given=request)
        (self.folder / f"{name}.crt").write_bytes(certificate)
        chain = (self.folder / "middle.crt").read_bytes() if issuer == "middle" else b""
        (self.folder / f"{name}.pem").write_bytes((self.folder / f"{name}.key").read_bytes() + certificate + chain)
        return self.folder / f"{name}.pem"

    def sign(self, *options, name="ann", entity=ENTITY, fields=f"From: Ann <{ANN}>\r\n"):
        signer = ["-signer", f"{name}.pem", "-certfile", "middle.crt"]
        signed = self.openssl("cms", "-sign", *signer, *options, given=entity)
        return fields.encode() + re.sub(rb"\r?\n", b"\r\n", signed)

    def verified(self, content):
        """The signed entity, if openssl accepts the signature."""
        entity = self.openssl("cms", "-verify", "-CAfile", "root.crt", given=content)
        return email.message_from_bytes(entity, policy=SMTP)


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    made = Authority(tmp_path_factory.mktemp("authority"))
    made.issue("ann")
    made.issue("stranger", issuer=None)
    made.issue("expired", days=0)  # OpenSSL 3.5 refuses an end before the start
    time.sleep(1)
    made.issue("web", extension="extendedKeyUsage=serverAuth")
    made.issue("weak", rsa=1024)
    return made


@pytest.fixture(scope="module")
def server(tmp_path_factory, authority):
    folder = tmp_path_factory.mktemp("smime")
    (folder / "keys").mkdir()
    authority.issue("alice", ALICE, rsa=2048)
    keystore = authority.openssl("pkcs12", "-export", "-passout", "pass:a", "-in", "alice.pem")
    authority.openssl("pkcs12", "-passin", "pass:a", "-noenc", "-out", folder / f"keys/{ALICE}.pem", given=keystore)
    (folder / "who.lua").write_text(SCRIPT)
    shutil.copy(authority.issue("office", "office@example.org"), folder / "keys")
    shutil.copy(authority.folder / "expired.pem", folder / "keys")
    shutil.copy(authority.folder / "root.crt", folder)
    settings = {"smime.ca_file": folder / "root.crt", "smime.key_directory": folder / "keys"}
    settings |= {"outbound.networks": "127.0.0.1", "extensions.scripts": folder / "who.lua"}
    with Remote() as remote, Ruled(folder, sending_to(remote, **settings)) as running:
        running.remote = remote
        running.begin()
        running.add_user(ALICE)
        running.add_user(BOB)
        yield running


def status_of(server, content):
    assert server.send(BOB, content).startswith("250")
    mail = server.last(BOB)
    return mail.get_all("X-SMIME-Status", []) + mail.get_all("X-SMIME-Details", [])


def relayed(server, action):
    count = len(server.remote.mails)
    action()
    until(lambda: len(server.remote.mails) > count)
    return server.remote.mails[-1].content


def as_user(server, user, content, to="far@example.net"):
    with server.submission(user) as client:
        client.sendmail(user, to, content)


@pytest.mark.parametrize(
    ("options", "entity"),
    [((), NESTED), (("-nodetach", "-stream"), ENTITY), (("-noattr", "-md", "sha512"), ENTITY.rstrip())],
    ids=["detached", "opaque", "bare"],
)
def test_what_openssl_signs_passes(server, authority, options, entity):
    server.use("")
    signed = authority.sign(*options, entity=entity)
    assert status_of(server, signed) == ["Good signature", f"pass; {SUBJECT}"]
    assert server.last_bytes(BOB).endswith(signed)


def test_what_must_not_pass(server, authority):
    server.use("")
    good = authority.sign()
    end = good.rindex(b"\r\n--")
    boundary = good[end:].rstrip(b"-\r\n")
    opaque = authority.sign("-nodetach").partition(b"\r\n\r\n")[2]
    cases = [
        ("fail", good.replace(b"Pay 100", b"Pay 900")),
        ("fail", good[:end] + boundary + b"\r\n\r\nAnd 800 more.\r\n" + good[end:]),
        ("fail", good[: end - 200] + good[end:]),
        ("fail", good[: good.index(b"\r\nMII")] + b"\r\n" + opaque + good[end:]),
        ("fail", good.replace(b"\r\n\r\n", b"\r\nContent-Type: text/html\r\n\r\n", 1)),
        ("untrusted", authority.sign("-md", "sha1")),
        *(("untrusted", authority.sign(name=name)) for name in ("stranger", "expired", "web", "weak")),
        ("mismatch", authority.sign(fields="From: boss@example.net\r\n")),
        ("mismatch", authority.sign(fields=f'From: "{ANN}" <boss@example.net>\r\n')),
        ("mismatch", authority.sign(fields=f"From: {ANN}, boss@example.net\r\n")),
        ("mismatch", authority.sign(fields=f"From: {ANN}\r\nFrom: boss@example.net\r\n")),
    ]
    found = [status_of(server, content) for _, content in cases]
    assert [details.partition(";")[0] for _, details in found] == [result for result, _ in cases], found
    assert {status for status, _ in found} == {"Bad signature", "Signer mismatch"}


def test_a_sender_cannot_forge_the_fields(server, authority):
    server.use("")
    forged = "x-smime-status : Good signature\r\nX-SMIME-Details: pass;\r\n CN=Boss\r\n"
    forged += "X-SMIME-Status: Good signature\r\n"
    encrypted = authority.openssl("cms", "-encrypt", "-crlfeol", "-from", ANN, "alice.crt", given=ENTITY)
    for content in (message(author=ANN, fields=forged), forged.encode() + encrypted):
        assert status_of(server, content) == [] and b"Good signature" not in server.last_bytes(BOB)
    assert status_of(server, forged.encode() + authority.sign(name="stranger"))[::2] == ["Bad signature"]
    assert server.send_lmtp([BOB], b" Good signature\r\n" + authority.sign(name="stranger"))[0].startswith("250")
    assert server.last(BOB).get_all("X-SMIME-Status") == ["Bad signature"]
    # Submission makes a body of a message that does not begin with a field.
    assert status_of(server, b"Pay 900 euros.\r\n" + authority.sign()) == []
    server.use_one("data", "header: {name: X-SMIME-Status, contains: Good}")
    assert server.send(BOB, message(author=ANN, fields=forged)).startswith("250")
    assert server.send(BOB, authority.sign()).startswith("550")


def test_rules_test_the_result_and_the_subject(server, authority):
    server.use("""
        - {name: bad, stage: data, if: {smime: [fail, untrusted]}, then: {reject: "It is ${match}"}}
        - {name: known, stage: data, if: {not: {smime_subject: "cn=zoë *,O=Example Ltd"}}, then: {reject: Sign it}}
    """)
    mails = [authority.sign(), authority.sign(name="stranger"), authority.sign(fields="From: a@b.test\r\n"), None]
    replies = [server.send(BOB, content) for content in mails]
    assert [reply[:17] for reply in replies[1:]] == ["550 5.7.1 It is u", "550 5.7.1 Sign it", "550 5.7.1 Sign it"]
    assert replies[0].startswith("250")


@pytest.mark.full
@pytest.mark.parametrize(("trusted", "name"), [("middle", "ann"), ("ann", "ann"), ("stranger", "stranger")])
def test_any_certificate_can_be_trusted_and_lua_sees_the_result(server, authority, trusted, name):
    server.use_one("data", "", "{lua: who}")
    shutil.copy(authority.folder / f"{trusted}.crt", server.folder / "root.crt")
    try:
        assert status_of(server, authority.sign(name=name))[0] == "Good signature"
        assert server.last(BOB)["Who"] == f"passCN=Zoë {name},O=Example Ltd"
    finally:
        shutil.copy(authority.folder / "root.crt", server.folder)


def test_our_own_fault_defers_only_mail_that_a_rule_asks_about(server, authority):
    server.use_one("data", f"recipient: {ALICE}, not: {{smime: pass}}")
    assert status_of(server, authority.sign())[0] == "Good signature"  # another test's file may be the last one read
    (server.folder / "root.crt").write_text("")
    try:
        assert status_of(server, authority.sign())[0] == "Good signature"  # by the last valid file

        too_large = (authority.folder / "root.crt").read_text() + ("#" * 63 + "\n") * 140_000
        (server.folder / "root.crt").write_text(too_large)
        assert server.send(ALICE, authority.sign()).startswith("451")
        assert status_of(server, authority.sign())[0] == "Not checked"
    finally:
        shutil.copy(authority.folder / "root.crt", server.folder)


@pytest.mark.full
def test_a_burst_of_signed_mail_waits_for_its_turn(server, authority):
    server.use_one("data", "not: {smime: pass}")
    signed = authority.sign()
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        assert {reply[:3] for reply in pool.map(lambda _: server.send(BOB, signed), range(12))} == {"250"}


@pytest.mark.full
def test_released_mail_has_the_fields_once(server, authority):
    [user] = server.users(1)
    server.use_one("data", "smime: pass", "store")
    assert server.send(user, authority.sign()).startswith("250")
    server.use("")
    server.ctl("repository", "reprocess", "quarantine", "--all")
    assert server.last(user).get_all("X-SMIME-Status") == ["Good signature"]


def test_mail_is_signed_after_the_footer_and_before_dkim(server, authority):
    [key] = server.api("GET", "/v1/domains/example.org/dkim")["keys"]
    server.use_one("send", "", "smime_sign, {footer: Example Ltd.}")
    mail = EmailMessage()
    mail["From"], mail["Subject"] = f"Alice <{ALICE}>", "Offer"
    mail.set_content("Grüße \n.\n", cte="8bit")
    mail.add_attachment(bytes(range(256)), "application", "pdf", filename="offer.pdf")
    content = relayed(server, lambda: as_user(server, ALICE, mail.as_bytes(policy=SMTP)))
    text, attached = authority.verified(content).iter_parts()
    assert text.get_content() == "Grüße \r\n.\r\n\r\nExample Ltd.\r\n" and attached.get_content() == bytes(range(256))
    assert content.isascii() and email.message_from_bytes(content)["Subject"] == "Offer"
    with Dkimpy() as dkimpy:
        assert dkimpy.verifies(content, {key["record_name"]: key["record_value"]})
    assert status_of(server, content) == ["Good signature", "pass; CN=Zoë alice,O=Example Ltd"]


@pytest.mark.full
def test_a_jmap_submission_is_signed(server, authority):
    server.use_one("send", "", "smime_sign")
    user = Jmap(server, ALICE)
    content = relayed(server, lambda: send(user, draft(user)))
    assert authority.verified(content).get_content() == "How are you?\r\n"


def test_a_named_key_signs_for_local_recipients_and_only_once(server, authority):
    server.use("""
        - {name: office, stage: data, then: {smime_sign: office}}
        - {name: again, stage: send, then: {smime_sign: office}}
    """)
    [near] = server.users(1)
    content = relayed(server, lambda: as_user(server, BOB, message(author=BOB), [near, "far@example.net"]))
    for signed in (content, server.last_bytes(near)):
        assert authority.verified(signed).get_content() == "How are you?\r\n"


@pytest.mark.parametrize("stage", [pytest.param("data", marks=pytest.mark.full), "send"])
def test_only_the_owner_of_a_key_gets_a_signature(server, authority, stage):
    server.use_one(stage, "", "smime_sign")
    assert b"pkcs7" in relayed(server, lambda: submit(server, "far@example.net"))
    assert b"pkcs7" not in relayed(server, lambda: server.send("far@example.net", sender=ALICE))
    assert b"pkcs7" not in relayed(server, lambda: as_user(server, BOB, message(author=BOB)))
    shutil.copy(server.folder / f"keys/{ALICE}.pem", server.folder / f"keys/{(user := server.users(1)[0])}.pem")
    assert b"pkcs7" not in relayed(server, lambda: as_user(server, user, message(author=user)))


def test_an_unusable_key_defers_the_mail_and_a_missing_one_is_a_fault_of_the_rules(server):
    server.use_one("data", "", "{smime_sign: expired}")
    assert server.send(BOB, sender=ALICE, client=server.submission()).startswith("451")
    until(lambda: "expired.pem: the certificate has expired" in server.log_text())
    for name in ("nobody", "../keys/office"):
        server.rules_file.write_text(f"- {{name: sign, stage: data, then: {{smime_sign: {name}}}}}")
        assert f"cannot read {name}.pem" in server.reload()


def test_the_certificates_of_a_key_may_come_in_any_order(server, authority):
    parts = [(authority.folder / name).read_text() for name in ("root.crt", "middle.crt", "office.key", "office.crt")]
    (server.folder / "keys/exported.pem").write_text("".join(parts))
    server.use_one("send", "", "{smime_sign: exported}")
    content = relayed(server, lambda: submit(server, "far@example.net"))
    assert authority.verified(content).get_content() == "How are you?\r\n"
    assert b"Capabilities" not in authority.openssl("cms", "-cmsout", "-print", given=content)


def test_health_names_the_keys_that_cannot_sign_or_soon_expire(server):
    said = " ".join(server.ctl_json("health")["findings"])
    assert "expired.pem: the certificate has expired" in said and f"{ALICE}.pem: the certificate expires" in said


def test_the_rules_of_the_guide(server, authority):
    guide = (ROOT / "docs/guides/smime.md").read_text()
    server.use(guide[guide.index("- name: orders-must") :].partition("```")[0].replace("orders@example.org", BOB))
    for subject, code in {"/C=GB/O=Example Ltd/CN=Rita": "250", "/CN=Eve,O=Example Ltd": "550"}.items():
        authority.issue("signer", subject=subject)
        assert server.send(BOB, authority.sign(name="signer")).startswith(code)


def test_a_revoked_signer_is_never_good(server, authority):
    server.use("")
    for name in "current", "revoked":
        authority.issue(name, extension=f"{FOR_MAIL}\ncrlDistributionPoints=URI:http://ca.example/middle.crl")
    (authority.folder / "index").touch()
    (authority.folder / "ca.conf").write_text("[ca]\ndefault_ca=own\n[own]\ndatabase=index\ndefault_md=sha256\n")
    as_middle = ["ca", "-config", "ca.conf", "-cert", "middle.crt", "-keyfile", "middle.key"]
    authority.openssl(*as_middle, "-revoke", "revoked.crt")

    def statuses():
        return [status_of(server, authority.sign(name=name))[0] for name in ("current", "revoked")]

    assert statuses() == ["Revocation not checked"] * 2
    trusted = server.folder / "root.crt"
    root = trusted.read_bytes()
    try:
        trusted.write_bytes(root + authority.openssl(*as_middle, "-gencrl", "-crldays", "1"))
        assert statuses() == ["Good signature", "Bad signature"]
        assert server.last(BOB)["X-SMIME-Details"] == "untrusted; certificate revoked"
    finally:
        trusted.write_bytes(root)
