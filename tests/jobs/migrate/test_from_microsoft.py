"""Microsoft's list of users, and an IMAP server that offers Kerberos as Exchange does."""

import pytest

from support import dovecot, importing
from support.relay import Link, Relay
from support.slapd import rcpt

ALICE, BOB = "alice@example.org", "bob@example.org"
LISTENER = """holdfast.listener("delivered", function(event)
  if not event.imported then event:flag("\\\\Seen") end
end)"""


@pytest.mark.parametrize("separator", ["+", ";", ", ", "|"])
def test_each_local_proxy_address_takes_mail(server, separator):
    proxies = ["X500:/o=Labs/cn=Tom", "smtp:orders@example.org", "SIP:sip@example.org", "SMTP:Tom.Roth@example.org"]
    proxies += ["smtp:tom@example.org", "smtp:tom@a.onmicrosoft.com", "smtp:tom@other.test", "smtp:a+b@example.org"]
    text = f'User principal name,Proxy addresses,password_hash\ntom@example.org,"{separator.join(proxies)}",\n'
    for _ in range(2):
        done = server.ctl("user", "import", "-", "--domains", text=text)
        assert "tom@other.test is skipped" in done.stdout + done.stderr
    assert [rcpt(server, f"{name}@example.org") for name in ("orders", "tom.roth", "sip")] == [250, 250, 550]
    assert [domain["name"] for domain in server.ctl_json("domain", "list")["domains"]] == ["example.org"]


class OfferingKerberos(Link):
    offer = b"AUTH=NTLM AUTH=GSSAPI"

    def pass_replies(self):
        with self.server.makefile("rb") as lines:
            for line in lines:
                self.client.sendall(line.replace(b"AUTH=PLAIN", b"AUTH=PLAIN " + self.offer))


def test_an_import_uses_the_password_and_a_listener_can_leave_its_mail_alone(server, tmp_path):
    server.deliver(b"Subject: Old\r\n\r\n", to=BOB)
    (tmp_path / "read.lua").write_text(LISTENER.replace("if not", f'if event.account == "{ALICE}" and not'))
    server.settings["extensions.scripts"] = tmp_path / "read.lua"
    with Relay(("127.0.0.1", server.restart().port("imap")), link=OfferingKerberos) as relay:
        assert importing.run(server, ALICE, relay.port, "--clear", name=BOB)["state"] == "done"
    (tmp_path / "INBOX").write_text("From a@example.net Thu Jan  1 00:00:00 2026\nSubject: Saved\n\n")
    server.ctl("import", "mbox", tmp_path / "INBOX", ALICE, "--manifest", tmp_path / "manifest")
    server.deliver(b"Subject: New\r\n\r\n")
    folder = server.settle().folders(ALICE)["INBOX"]
    assert (folder["messages"], folder["unseen"]) == (3, 2)


@pytest.mark.parametrize("mechanism", ["CRAM-MD5", "DIGEST-MD5", "NTLM"])
def test_an_import_logs_in_beside_a_mechanism_that_the_server_cannot_check(server, mechanism):
    class Offering(OfferingKerberos):
        offer = f"AUTH={mechanism}".encode()

    server.deliver(b"Subject: Old\r\n\r\n", to=BOB)
    with Relay(("127.0.0.1", server.port("imap")), link=Offering) as relay:
        assert importing.run(server, ALICE, relay.port, "--clear", name=BOB)["state"] == "done"
    assert server.folders(ALICE)["INBOX"]["messages"] == 1


@pytest.mark.ci
def test_an_import_logs_in_where_only_cram_md5_is_offered(server, monkeypatch):
    monkeypatch.setattr(dovecot, "MORE", "auth_mechanisms = cram-md5\n")
    with dovecot.running() as source:
        assert importing.run(server, ALICE, source.port("imap"), "--clear")["state"] == "done"
