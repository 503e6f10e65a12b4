"""The section "Leaving Holdfast" of the guide."""

import subprocess

import pytest

from support import old_servers
from support.everything import ok
from support.sending import message
from support.server import PASSWORD

ALICE = "alice@example.org"


@pytest.mark.full
def test_dovecot_takes_the_mail_with_its_uids(server):
    def shown(client):
        status = ok(client.status("INBOX", "(UIDVALIDITY)"))[0].split()[-1]
        client.select("INBOX")
        return status, ok(client.uid("SEARCH", "ALL"))

    for subject in "abc":
        server.deliver(message(subject))
    client = server.imap()
    client.select("INBOX")
    client.store("1", "+FLAGS", "\\Deleted")
    client.expunge()
    with old_servers.running(old_servers.Dovecot) as dovecot:
        dovecot.add_user(ALICE)
        options = {"host": server.address, "port": server.port("imap"), "user": ALICE, "password": PASSWORD}
        words = [word for name, value in options.items() for word in ("-o", f"imapc_{name}={value}")]
        dovecot.doveadm(*words, "backup", "-R", "-u", ALICE, "imapc:")
        assert shown(dovecot.imap(ALICE)) == shown(server.imap())


def test_an_exported_dkim_key_fits_its_record(server):
    server.ctl("dkim", "generate", "example.org", "--selector", "kept")
    private = server.ctl("dkim", "export", "example.org", "kept").stdout
    public = subprocess.check_output(["openssl", "pkey", "-pubout"], input=private, text=True)
    assert "".join(public.splitlines()[1:-1]) in str(server.ctl_json("dkim", "show", "example.org", "kept"))
