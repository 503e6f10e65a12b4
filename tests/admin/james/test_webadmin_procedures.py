"""The procedures of James's manual, each as a script would take it from start to end."""

import itertools
import os
import smtplib
import ssl
import urllib.parse

import pytest

from support import certificates
from support.patience import until
from support.server import PASSWORD, Server
from support.webadmin import WebAdmin

NUMBERS = itertools.count()
MAIL = b"From: sam@example.net\r\nSubject: kept\r\n\r\ntext\r\n"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with Server(tmp_path_factory.mktemp("procedures")) as server:
        server.settings |= {
            "admin.listen": f"127.0.0.1:{server.port('admin')}",
            "auth.failure_delay": "0",
            "tls.check_interval": "0",
        }
        yield server.start()


@pytest.fixture(scope="module")
def james(site):
    return WebAdmin.of(site)


@pytest.fixture
def domain(james):
    name = f"p{next(NUMBERS)}.example"
    james.do("PUT", f"/domains/{name}")
    return name


@pytest.fixture
def ann(site, james, domain):
    james.do("PUT", f"/users/ann@{domain}", {"password": PASSWORD})
    site.deliver(MAIL, to=f"ann@{domain}")
    return f"ann@{domain}"


def count(james, user, mailbox="INBOX"):
    return james.get(f"/users/{user}/mailboxes/{mailbox}/messageCount")


def accepts(james, user, password):
    return james.status("POST", f"/users/{user}/verify", {"password": password}) == 204


def test_a_user_is_renamed_to_one_that_was_just_created(site, james, domain, ann):
    new, team = f"anne@{domain}", f"team@{domain}"
    james.do("PUT", f"/users/{new}", {"password": "the new password"})
    james.do("PUT", f"/address/groups/{team}/{new}")
    james.do("PUT", f"/quota/users/{new}/count", 50)
    james.do("PUT", f"/address/forwards/{new}/targets/{ann}")
    assert james.status("POST", f"/users/{ann}/rename/{new}?action=rename") == 409
    james.do("DELETE", f"/address/forwards/{new}/targets/{ann}")
    assert "already exists" in site.ctl("user", "rename", ann, new, check=False).stderr
    james.task("POST", f"/users/{ann}/rename/{new}?action=rename")
    james.task("POST", f"/users/{ann}?action=deleteData&force")
    james.do("DELETE", f"/users/{ann}")
    assert james.get(f"/domains/{domain}/users") == [new]
    assert (accepts(james, new, "the new password"), accepts(james, new, PASSWORD)) == (True, False)
    for address in (ann, new, team):
        site.deliver(MAIL + address.encode() + b"\r\n", to=address)
    assert (count(james, new), james.get(f"/quota/users/{new}/count")) == (4, 50)


def test_a_rename_never_replaces_a_user_who_has_had_mail(site, james, domain, ann):
    bob = f"bob@{domain}"
    james.do("PUT", f"/users/{bob}", {"password": PASSWORD})
    james.do("PUT", f"/users/{ann}?force", {"password": "ann's password"})
    assert james.status("POST", f"/users/nobody@{domain}/rename/{bob}?action=rename") == 400
    site.deliver(MAIL, to=bob)
    james.task("DELETE", f"/users/{bob}/mailboxes/INBOX/messages")
    assert james.status("POST", f"/users/{ann}/rename/{bob}?action=rename") == 409
    assert accepts(james, ann, "ann's password")
    assert accepts(james, bob, PASSWORD)


def test_a_users_data_is_deleted_before_or_after_the_user(site, james, domain, ann):
    james.do("PUT", f"/users/{ann}/mailboxes/Work")
    james.do("PUT", f"/address/aliases/{ann}/sources/a@{domain}")
    james.do("POST", f"/vacation/{ann}", {"enabled": True, "textBody": "away"})
    james.do("PUT", f"/quota/users/{ann}/count", 7)
    assert james.get(f"/users/{ann}/allowedFromHeaders") == [f"a@{domain}", ann]
    assert james.status("POST", f"/users/{ann}") == 400
    assert james.task("POST", f"/users/{ann}?action=deleteData")["type"] == "DeleteUserDataTask"
    assert accepts(james, ann, PASSWORD)
    assert (count(james, ann), james.get(f"/quota/users/{ann}/count")) == (0, 7)
    assert james.status("GET", f"/users/{ann}/mailboxes/Work") == 404
    assert james.get(f"/users/{ann}/allowedFromHeaders") == [ann]
    assert not james.get(f"/vacation/{ann}")["enabled"]
    james.do("DELETE", f"/users/{ann}")
    assert james.status("POST", f"/users/{ann}?action=deleteData") == 400
    james.task("POST", f"/users/{ann}?action=deleteData&force")
    assert james.get(f"/domains/{domain}/users") == []


def test_a_domains_data_is_deleted(site, james, domain, ann):
    other = f"bob@o.{domain}"
    james.do("PUT", f"/domains/o.{domain}")
    james.do("PUT", f"/users/{other}", {"password": PASSWORD})
    site.deliver(MAIL, to=other)
    assert WebAdmin.of(site, domain=f"o.{domain}").status("POST", f"/domains/{domain}?action=deleteData") == 403
    assert WebAdmin.of(site, "operate").status("POST", f"/domains/{domain}?action=deleteData") == 403
    report = james.task("POST", f"/domains/{domain}?action=deleteData")
    assert report["additionalInformation"]["successfulUsersCount"] == 1
    assert (count(james, ann), count(james, other)) == (0, 1)


def test_regex_mappings_come_and_go(site, james, domain, ann):
    def path(source, mapping):
        return f"/mappings/regex/{source}/targets/{urllib.parse.quote(mapping, safe='')}"

    mappings = [path(f"*@{domain}", r"([a-z]+)\.smith@(.*):${1}@${2}"), path(f"x@{domain}", f".*@{domain}:{ann}")]
    for one in mappings:
        james.do("POST", one)
    for number, address in enumerate((f"ann.smith@{domain}", f"x@{domain}")):
        site.deliver(MAIL + b"%d\r\n" % number, to=address)
    assert count(james, ann) == 3
    with pytest.raises(smtplib.SMTPRecipientsRefused):
        site.deliver(MAIL, to=f"y@{domain}")
    for mapping in ("a@other.example:b@c", "a|b@.*:b@c", "[@]:b@c", "a@.*", "(a@.*:b@c"):
        assert james.status("POST", path(f"*@{domain}", mapping)) == 400, mapping
    assert james.status("POST", path(ann, ".*@.*:b@example.org")) == 409
    for one in mappings:
        james.do("DELETE", one)
    assert not site.ctl_json("pattern", "list", domain)["patterns"]


def test_all_folders_are_subscribed(site, james, ann):
    with site.imap(ann) as client:
        client.create("Unseen")
        client.unsubscribe("Unseen")
        client.unsubscribe("Sent")
        report = james.task("POST", f"/users/{ann}/mailboxes?task=subscribeAll")
        assert report["additionalInformation"]["subscribedCount"] == 2
        assert len(client.lsub()[1]) == len(client.list()[1])


def test_a_mail_is_sent_to_the_addresses_in_its_header(site, james, domain, ann):
    bob = f"bob@{domain}"
    james.do("PUT", f"/users/{bob}", {"password": PASSWORD})
    james.do("PUT", f"/address/aliases/{ann}/sources/noreply@{domain}")
    mail = f"From: Shop <noreply@{domain}>\nTo: {ann}\nBcc: {bob}\nSubject: hello\n\n{'text ' * 100}\n".encode()
    assert james.status("POST", "/mail-transfer-service", mail) == 204
    until(lambda: (count(james, ann), count(james, bob)) == (2, 1))
    with site.imap(bob) as client:
        client.select("INBOX")
        assert b"Bcc" not in client.fetch("1", "(RFC822)")[1][0][1]
    for bad in (b"", b"To: a@b.example\n\n", b"From: a@b.example\nTo: c@d.example\n\n", f"From: {ann}\n\n".encode()):
        assert james.status("POST", "/mail-transfer-service", bad) == 400, bad


def test_the_same_work_has_commands(site, james, ann):
    site.ctl("user", "send", ann, text=f"From: {ann}\nTo: {ann}\nSubject: note\n\ntext\n")
    until(lambda: count(james, ann) == 2)
    assert site.ctl("user", "send", ann, text="", check=False).returncode == 1
    assert site.ctl_json("folder", "subscribe-all", ann) == {"subscribed": 0}
    site.ctl("certificate", "reload")
    site.ctl("user", "delete-data", ann)
    assert count(james, ann) == 0


def test_periodic_requests_succeed(site, james, domain):
    for path in ("/deletedMessages?scope=expired", "/jmap/uploads?scope=expired"):
        james.task("DELETE", path)
        assert WebAdmin.of(site, domain=domain).status("DELETE", path) == 403
    assert james.status("PUT", "/mailRepositories/var%2Fmail%2Fnew%2F?protocol=cassandra") == 204
    assert james.get("/mailRepositories/var%2Fmail%2Fnew%2F")["size"] == 0
    assert james.status("PUT", "/mailRepositories/no%20name?protocol=file") == 400


def test_a_certificate_is_replaced_and_reloaded(site, james, tmp_path):
    def served():
        return ssl.get_server_certificate(("127.0.0.1", site.port("imap_tls")))

    old, renewed = served(), certificates.make(tmp_path / "renewed", "mail.example.org")
    os.replace(renewed / "key.pem", site.folder / "key.pem")
    assert james.status("POST", "/servers?reload-certificate") == 400
    os.replace(renewed / "certificate.pem", site.folder / "certificate.pem")
    assert served() == old
    assert james.status("POST", "/servers?reload-certificate&port=993") == 204
    assert served() == (site.folder / "certificate.pem").read_text()
