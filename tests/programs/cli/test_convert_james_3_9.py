"""`holdfastctl convert james` converts or reports every setting of James 3.9."""

import re

import pytest
from test_convert import SMTP, check, container, convert, is_translated

from support.sending import message

LISTENER = "connectionBacklog connectiontimeout connectionLimit connectionLimitPerIP bossWorkerCount ioWorkerCount"
LISTENER += " maxExecutorCount useEpoll gracefulShutdown"
OIDC = "auth.oidc.oidcConfigurationURL auth.oidc.jwksURL auth.oidc.claim auth.oidc.scope"
# These are the keys in the manual of James 3.9, without those that other tests convert.
KEYS = {
    "smtpserver": f"{LISTENER} {OIDC} connectBacklog connectionTimeout proxyFirst heloEhloEnforcement disabledFeatures",
    "imapserver": f"{LISTENER} {OIDC} compress maxLineLength inMemorySizeLimit literalSizeLimit timeout enableIdle "
    "idleTimeInterval idleTimeIntervalUnit disabledCaps jmxName concurrentRequests maxQueueSize proxyFirst "
    "ignoreIDLEUponProcessing highWriteBufferWaterMark lowWriteBufferWaterMark idCommandResponse imapPackages "
    "additionalConnectionChecks customProperties",
    "pop3server": LISTENER,
    "managesieveserver": LISTENER,
    "usersrepository": "verifyFailureDelay algorithm hashingMode",
    "domainlist": "domainnames autodetect autodetectIP defaultDomain read.cache.enable read.cache.expiracy",
    "dnsservice": "autodiscover authoritative maxcachesize negativeCacheTTL singleIPperMX verbose",
    "recipientrewritetable": "mappingLimit",
}
LDAP = """<usersrepository {} userBase="dc=example" userIdAttribute="mail" userObjectClass="person">
    <enableVirtualHosting>true</enableVirtualHosting>{}</usersrepository>"""


@pytest.mark.parametrize("file", KEYS)
def test_each_key_that_is_not_converted_is_reported(tmp_path, file):
    keys = [key for key in KEYS[file].split() if not key.startswith("auth.")]
    oidc = "".join(f"<{key[10:]}>1</{key[10:]}>" for key in KEYS[file].split() if key.startswith("auth."))
    text = "".join(f"<{key}>1</{key}>" for key in keys) + f"<auth><oidc>{oidc}</oidc></auth>" * bool(oidc)
    if file.endswith("server"):
        text = f"<{file}><bind>127.0.0.1:2525</bind>{text}</{file}>"
    draft = convert(tmp_path, **{file: f"<root>{text}</root>"})
    words = re.split("[ ,:]", " ".join(draft.findings("left") + draft.findings("differs")))
    assert [key for key in keys + ["auth"] * bool(oidc) if key not in words] == []


@pytest.mark.parametrize(
    ("properties", "separator", "folder"),
    [
        ("#james.mailbox.folder.delimiter=slash\n", "dot", "a/b"),
        ("james.mailbox.folder.delimiter=slash\n", "slash", "a.b"),
        ("\ufeffjames.mailbox.folder.delimiter : SLASH \r\n", "slash", "a.b"),
        ("james.mailbox.folder.delimiter=pipe", "slash", None),
    ],
)
def test_the_separator_is_that_of_james(tmp_path, properties, separator, folder):
    mailet = '<mailet match="All" class="WithStorageDirective"><targetFolderName>a.b</targetFolderName></mailet>'
    draft = convert(tmp_path, jvm_properties=properties, mailetcontainer=container(mailet))
    assert draft.settings()["imap.separator"] == separator
    if folder:
        assert f'folder: "{folder}"' in (draft.folder / "rules.yaml").read_text()
    assert ("delimiter" in str(draft.findings("left"))) == (not folder)


@pytest.mark.parametrize(
    ("value", "said"), [("strict", ""), ("True", ""), ("relaxed", "a relaxed"), ("disabled", "without"), ("x", "of")]
)
def test_verify_identity(tmp_path, value, said):
    draft = convert(tmp_path, smtpserver=SMTP.format(f"<verifyIdentity>{value}</verifyIdentity>"))
    findings = [line for line in draft.findings("left") + draft.findings("differs") if "verifyIdentity" in line]
    assert len(findings) == bool(said) and all(f"{said} verifyIdentity" in line for line in findings)


def test_several_ldap_hosts_and_administrators(tmp_path):
    hosts = 'ldapHosts="ldap://one.example.org,ldaps://two.example.org" resolveLocalPartAttribute="uid"'
    names = "".join(f"<administratorId>{name}@example.org</administratorId>" for name in "ab")
    draft = convert(tmp_path, usersrepository=LDAP.format(hosts, f"<administratorIds>{names}</administratorIds>"))
    assert draft.findings("left") == []
    assert draft.settings()["ldap.urls"] == "ldap://one.example.org,ldaps://two.example.org"
    assert draft.settings()["ldap.login_attributes"] == "uid"
    assert draft.settings()["auth.administrators"] == "a@example.org, b@example.org"
    check(draft)


def test_rspamd_scans_and_learns(tmp_path):
    mailet = """<mailet match="All" class="org.apache.james.rspamd.RspamdScanner">
        <rewriteSubject>true</rewriteSubject><onMailetException>ignore</onMailetException></mailet>"""
    draft = convert(
        tmp_path,
        mailetcontainer=container(mailet),
        rspamd_properties="rspamdUrl=http://127.0.0.1:11334\nrspamdPassword=secret-1\nperUserBayes=false\n",
        listeners="<listeners><listener><class>org.apache.james.rspamd.RspamdListener</class></listener></listeners>",
    )
    assert draft.findings("left") == [] and "secret-1" not in draft.done.stdout
    expected = {"url": "http://127.0.0.1:11333", "learn_url": "http://127.0.0.1:11334", "on_failure": "accept"}
    assert {name: draft.settings()[f"rspamd.{name}"] for name in expected} == expected
    assert (draft.folder / "rspamd.password").read_text() == "secret-1\n"
    check(draft)


def test_rspamd_without_its_url_defers(tmp_path):
    mailet = '<mailet match="All" class="org.apache.james.rspamd.RspamdScanner"/>'
    assert not is_translated(convert(tmp_path, mailetcontainer=container(mailet)))


@pytest.mark.parametrize(
    ("mailet", "delivered"), [("PerSenderRateLimit", 4), ("PerRecipientRateLimit", 2), ("GlobalRateLimit", 2)]
)
def test_mail_above_a_rate_limit_takes_the_other_processor(tmp_path, mailet, delivered):
    limit = f"""<mailet match="All" class="{mailet}"><duration>3600</duration><count>2</count><size>100M</size>
        <exceededProcessor>over</exceededProcessor></mailet>"""
    over = """<processor state="over"><mailet match="All" class="SetMimeHeader"><name>X</name><value>1</value></mailet>
        <mailet match="All" class="ToRepository"><repositoryPath>memory://var/mail/over/</repositoryPath></mailet>
        </processor></processors>"""
    draft = convert(tmp_path, mailetcontainer=container(limit).replace("</processors>", over))
    assert is_translated(draft), draft.done.stdout
    with draft.server(tmp_path / "server") as server:
        server.start().add_domain("example.org")
        server.add_user("alice@example.org")
        for sender in ["ann@example.net"] * 3 + ["ben@example.net"] * 3:
            server.smtp().sendmail(sender, ["alice@example.org"], message(author=sender))
        assert server.folders("alice@example.org")["INBOX"]["messages"] == delivered
        assert len(server.ctl_json("repository", "list", "over")["mails"]) == 6 - delivered
