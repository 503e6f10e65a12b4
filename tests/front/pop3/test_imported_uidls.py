"""A POP3 client skips a message whose UIDL it knows, so no new message may get an imported one."""

from support import control
from support.probes import mail, ok
from support.vault import expunge


def uidls(server):
    client = server.pop3()
    listed = [line.decode().split()[1] for line in client.uidl()[1]]
    client.quit()
    return listed


def test_neither_new_mail_nor_a_copy_gets_an_imported_uidl(server):
    server.deliver(mail("imported"))
    # The source was a Holdfast, whose UIDL is the one that the next message here would get.
    imported = uidls(server)[0].removesuffix(".1") + ".2"
    control.succeed(server.data, "POST", "/v1/users/alice@example.org/imports/uidls", {"uidls": [f"1 {imported}"]})
    server.deliver(mail("new"))
    client = server.imap()
    ok(client.select("INBOX"))
    ok(client.uid("COPY", "1", "INBOX"))
    first, new, copy = uidls(server)
    assert first == imported and len({first, new, copy}) == 3

    expunge(client, "1,3")
    assert uidls(server) == [new]
