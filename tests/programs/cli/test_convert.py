"""`holdfastctl convert james` translates what it can, names the rest, and never guesses where mail goes."""

import subprocess

import pytest
from james_draft import Draft

from support import certificates
from support.server import HOLDFASTD

DELIVERY = """<mailet match="All" class="RecipientRewriteTable"/>
<mailet match="RecipientIsLocal" class="LocalDelivery"/><mailet match="All" class="RemoteDelivery">{}</mailet>"""
CHECK = '<handlerchain><handler class="org.apache.james.smtpserver.fastfail.ValidRcptHandler"/></handlerchain>'
SMTP = "<smtpservers><smtpserver><bind>127.0.0.1:2525</bind>{}" + CHECK + "</smtpserver></smtpservers>"


def container(mailets="", gateway=""):
    root = f'<processor state="root">{mailets}{DELIVERY.format(gateway)}</processor>'
    return f"<mailetcontainer><processors>{root}</processors></mailetcontainer>"


def convert(folder, environment=None, **files):
    conf = folder / "conf"
    conf.mkdir()
    for name, text in ({"mailetcontainer": container(), "smtpserver": SMTP.format("")} | files).items():
        path = conf / (name.replace("_", ".") if "_" in name else f"{name}.xml")
        path.write_bytes(text if isinstance(text, bytes) else text.encode())
    return Draft(conf, folder / "draft", environment)


def check(draft):
    config = draft.folder / "holdfast.conf"
    config.write_text(config.read_text().replace("user: holdfast", f"user: root\ndata: {draft.folder}/data"))
    done = subprocess.run([HOLDFASTD, "--check", "--config", config], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


def rules_of(draft):
    lines = (draft.folder / "rules.yaml").read_text().splitlines()
    return [line.strip() for line in lines if line.startswith(("  if", "  then"))]


def is_translated(draft):
    return not any("defers" in line for line in draft.findings("left"))


def test_the_hop_limit_may_store_the_mail(tmp_path):
    path = "<repositoryPath>file://var/mail/relay-limit-exceeded/</repositoryPath>"
    mailet = f'<mailet match="RelayLimit=30" class="ToRepository">{path}</mailet>'
    draft = convert(tmp_path, mailetcontainer=container(mailet))
    assert (draft.done.returncode, draft.settings()["smtp.max_hops"]) == (0, "29")


def test_listeners_tls_ldap_and_the_gateway(tmp_path):
    certificates.make(tmp_path, "mail.example.org")
    tls = "<privateKey>file://key.pem</privateKey><certificates>file://certificate.pem</certificates></tls>"
    gateway = """<gateway>a.example.net, b.example.net:2525</gateway><gatewayPort>587</gatewayPort>
        <startTLS>true</startTLS><gatewayUsername>me</gatewayUsername><gatewayPassword>${env:GW}</gatewayPassword>"""
    draft = convert(
        tmp_path,
        {"GW": "secret-1"},
        mailetcontainer=container(gateway=gateway),
        smtpserver=f"""<smtpservers><smtpserver><bind>0.0.0.0:25</bind><maxmessagesize>20480</maxmessagesize>
            <authorizedAddresses>192.0.2.*, 10.0.0.0/255.0.0.0</authorizedAddresses>{CHECK}</smtpserver>
            <smtpserver><bind>0.0.0.0:587</bind><authorizedAddresses>0.0.0.0/0</authorizedAddresses></smtpserver>
            <smtpserver><bind>0.0.0.0:465</bind><tls socketTLS="true">{tls}</smtpserver></smtpservers>""",
        imapserver=f"""<imapservers><imapserver><bind>0.0.0.0:993</bind><tls socketTLS="true">{tls}</imapserver>
            <imapserver enabled="false"><bind>0.0.0.0:143</bind></imapserver></imapservers>""",
        usersrepository="""<usersrepository ldapHost="ldaps://ldap.example.org" principal="cn=james"
            credentials="secret-2" userBase="dc=example" userIdAttribute="mail" userObjectClass="person"
            filter="(active=1)"><supportsVirtualHosting>true</supportsVirtualHosting></usersrepository>""",
        cassandra_properties="cassandra.nodes=store.example.org",
    )
    assert (draft.done.returncode, draft.findings("left")) == (0, [])
    expected = {
        "smtp.listen": "0.0.0.0:25",
        "smtp.max_message": "20480 KiB",
        "submission.listen": "0.0.0.0:587",
        "submission.listen_tls": "0.0.0.0:465",
        "imap.listen": None,
        "imap.listen_tls": "0.0.0.0:993",
        "outbound.networks": "192.0.2.0/24, 10.0.0.0/8",
        "outbound.hold": None,
        "tls.key": str(tmp_path / "key.pem"),
        "ldap.urls": "ldaps://ldap.example.org",
        "ldap.user_filter": "(&(objectClass=person)(active=1))",
    }
    assert {name: draft.settings().get(name) for name in expected} == expected
    files = {path.name: path.read_text() for path in draft.folder.iterdir()}
    assert 'relay: "a.example.net:587, b.example.net:2525"\n  tls: starttls' in files["routes.yaml"]
    assert (files.pop("gateway-2.password"), files.pop("ldap.password")) == (
        "secret-1\n",
        "secret-2\n",
    )
    assert not any(word in text for word in ("secret-", "store.example") for text in files.values())
    assert (draft.folder / "ldap.password").stat().st_mode & 0o077 == 0
    check(draft)


@pytest.mark.parametrize(
    ("mailet", "said"),
    [
        (
            '<mailet class="com.example.Null"><token>secret</token></mailet>',
            "com.example.Null defers",
        ),
        (
            '<mailet match="com.example.Spam" class="Null"/>',
            "the matcher com.example.Spam",
        ),
        ('<mailet match="SenderIsLocal" class="Null"/>', "tests only the domain"),
        (
            r'<mailet match="SenderIsRegex=(?!a).*" class="Null"/>',
            "the condition of SenderIsRegex",
        ),
        ('<mailet match="SenderIs=${env:HOME}" class="Null"/>', "use --environment"),
        (
            '<mailet class="Null"><unless>secret</unless></mailet>',
            "its parameter unless",
        ),
        (
            '<mailet class="ToProcessor"><processor>root</processor></mailet>',
            "makes a loop",
        ),
        (
            '<mailet match="HasMailAttribute=x" class="Null"/>',
            "Java code sets the attribute x",
        ),
        (
            '<mailet class="AddSubjectPrefix"><subjectPrefix>A</subjectPrefix></mailet>'
            '<mailet notmatch="SubjectStartsWith=A" class="Null"/>',
            "an earlier mailet may change Subject",
        ),
        (
            '<mailet match="SubjectIs=A" class="Forward"><forwardTo>a@example.net</forwardTo></mailet>',
            "may be stopped",
        ),
    ],
)
def test_what_may_decide_and_is_not_understood_defers(tmp_path, mailet, said):
    draft = convert(tmp_path, mailetcontainer=container(mailet))
    assert draft.done.returncode == 1
    assert any(said in finding for finding in draft.findings("left")), draft.findings("left")
    rules = "\n".join(rules_of(draft))
    assert "defer" in rules
    assert not any(word in rules + draft.done.stdout for word in ("discard", "redirect:", "secret"))
    assert draft.settings()["outbound.hold"] == "yes"
    check(draft)


@pytest.mark.parametrize(
    ("files", "said", "setting"),
    [
        (
            {"smtpserver": SMTP.format("<authorizedAddresses>0.0.0.0/0</authorizedAddresses>")},
            "open relay",
            "outbound.networks",
        ),
        (
            {"smtpserver": SMTP.format("<tls><clientAuth/></tls>")},
            "tls.client_ports",
            "smtp.listen",
        ),
        (
            {"smtpserver": SMTP.format("<novelty>1</novelty>")},
            "novelty in smtpserver",
            "smtp.novelty",
        ),
        (
            {
                "usersrepository": """<usersrepository ldapHost="ldap://l" userBase="dc=a" userIdAttribute="mail"
                userObjectClass="person" supportsVirtualHosting="true"><restriction/></usersrepository>"""
            },
            "the restriction",
            "ldap.urls",
        ),
    ],
)
def test_no_access_is_widened(tmp_path, files, said, setting):
    draft = convert(tmp_path, **files)
    [finding] = draft.findings("left")
    assert (draft.done.returncode, said in finding, setting in draft.settings()) == (
        1,
        True,
        False,
    )


@pytest.mark.parametrize(
    ("java", "posix"),
    [
        (r"[\w.\-]+?@a\.b", r'"^([0-9A-Za-z_.-]+@a\\.b)$", case_sensitive: yes'),
        (r"(?i)a|(?:b)\@c", '"^(a|(b)@c)$"'),
    ],
)
def test_regular_expressions_match_the_whole_address(tmp_path, java, posix):
    draft = convert(
        tmp_path,
        mailetcontainer=container(f'<mailet match="SenderIsRegex={java}" class="Null"/>'),
    )
    assert rules_of(draft)[2:4] == [
        f"if: {{given_sender: {{regex: {posix}}}}}",
        "then: [discard]",
    ]
    check(draft)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "iso-8859-1"])
def test_the_declared_encoding_is_read(tmp_path, encoding):
    text = f'<?xml version="1.0" encoding="{encoding.removesuffix("-sig")}"?>\r\n'
    text += container('<mailet class="AddFooter"><text>Grüße\r\n"A"</text></mailet>')
    draft = convert(tmp_path, mailetcontainer=text.encode(encoding))
    assert rules_of(draft)[0] == r'then: [{footer: "Grüße\u000a\"A\""}]'
    check(draft)


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (
            '<!DOCTYPE a [<!ENTITY b "c">]><a>&b;</a>',
            "mailetcontainer.xml:1: a DOCTYPE",
        ),
        ("<a>\n<b></a>", "mailetcontainer.xml:2: mismatched tag"),
        ("<a>" * 25, "nested more than 24 deep"),
        ("<a>" + "<b/>" * 20000, "more than 20,000"),
        ("<a>" + " " * 2**20, "larger than 1 MiB"),
        ("<a/>", 'no processor "root"'),
        (
            container('<mailet match="SubjectIs=A" class="Null"/>' * 1000),
            "exceeds the limits",
        ),
        (
            container(f'<mailet class="RemoveMimeHeader"><name>{"a," * 200000}</name></mailet>'),
            "exceeds the limits",
        ),
    ],
    ids=lambda value: value[:20],
)
def test_bad_input_writes_nothing(tmp_path, text, said):
    draft = convert(tmp_path, mailetcontainer=text)
    assert said in draft.done.stderr
    assert (draft.done.returncode != 0, draft.folder.exists()) == (True, False)


def test_an_earlier_draft_is_kept(tmp_path):
    draft = convert(tmp_path)
    (draft.folder / "rules.yaml").write_text("edited")
    assert "File exists" in Draft(tmp_path / "conf", draft.folder).done.stderr
    assert (draft.folder / "rules.yaml").read_text() == "edited"


@pytest.mark.parametrize(
    ("matcher", "condition"),
    [
        ("TooManyLines=7", "lines_over: 7"),
        ("DSNSuccessRequested", "dsn_requested: [success]"),
        ("DSNDelayRequested=shouldMatchByDefault", "dsn_requested: [delay, default]"),
        ("DSNFailureRequested", "dsn_requested: [failure, default]"),
        ("DSNFailureRequested=shouldNotMatchByDefault", "dsn_requested: [failure]"),
        ("DSNFailureRequested=shouldMatchByDefault", None),
    ],
)
def test_matchers_for_lines_and_dsn_requests(tmp_path, matcher, condition):
    draft = convert(tmp_path, mailetcontainer=container(f'<mailet match="{matcher}" class="Null"/>'))
    assert (f"if: {{{condition}}}" in rules_of(draft)) == is_translated(draft) == bool(condition)
    check(draft)


@pytest.mark.parametrize(
    ("name", "parameters", "action"),
    [
        ("Resend", "", 'redirect: ["b@example.net"]'),
        ("Resend", "<reversePath>null</reversePath>", 'redirect: {to: ["b@example.net"], sender: "<>"}'),
        (
            "Redirect",
            "<reversePath>c@example.org</reversePath><passThrough>true</passThrough>",
            'copy: {to: ["b@example.net"], sender: "c@example.org"}',
        ),
        ("Redirect", "<inline>heads</inline>", None),
        ("Redirect", "<sender>postmaster</sender>", None),
    ],
)
def test_redirect_and_resend(tmp_path, name, parameters, action):
    parameters += "<recipients>b@example.net</recipients>"
    mailet = f'<mailet match="RecipientIs=a@example.org" class="{name}">{parameters}</mailet>'
    draft = convert(tmp_path, mailetcontainer=container(mailet))
    assert any(f"{{{action}}}" in line for line in rules_of(draft)) == is_translated(draft) == bool(action)
    check(draft)


def test_the_dkim_hook(tmp_path):
    hook = """<handler class="org.apache.james.smtpserver.DKIMHook"><onlyForSenderDomain>bank.test</onlyForSenderDomain>
        <expectedDToken>bank.test</expectedDToken></handler></handlerchain>"""
    draft = convert(tmp_path, smtpserver=SMTP.format("").replace("</handlerchain>", hook))
    assert draft.findings("left") == [] and 'dkim_domain: ["bank.test"]' in rules_of(draft)[0]
    with draft.server(tmp_path / "server") as server:
        server.start().add_domain("example.org")
        server.add_user("a@example.org")
        with server.smtp() as client:
            for sender, author, code in ("bank", "other", 530), ("other", "bank", 530), ("other", "other", 250):
                assert client.ehlo()[0] == client.mail(f"x@{sender}.test")[0] == client.rcpt("a@example.org")[0] == 250
                assert client.data(f"From: x@{author}.test\r\n\r\ntext\r\n")[0] == code
