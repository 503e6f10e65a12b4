"""RFC 3501 has message/global as a basic part. libetpan lists no mail of a folder in which one is not."""

from format.messages.imap_client import ImapClient
from support.server import PASSWORD

ALICE = "alice@example.org"
GLOBAL = 'Content-Type: message/global; message="global"\r\n\r\nSubject: grün ") (\r\n\r\nbody\r\n'
MAIL = (
    "Content-Type: multipart/mixed; boundary=b\r\n\r\n"
    f"--b\r\n{GLOBAL}\r\n--b\r\nContent-Type: message/rfc822\r\n\r\n{GLOBAL}\r\n--b\r\n\r\nlast\r\n--b--\r\n"
)


def test_only_imap4rev2_sees_its_inside(bare_server):
    bare_server.start().add_domain("example.org")
    bare_server.add_user(ALICE)
    bare_server.deliver(MAIL.encode())
    with ImapClient(bare_server.port("imap"), ALICE, PASSWORD) as old:
        old.ask(b"EXAMINE INBOX")
        rev1 = old.fetch("1", "BODY BODYSTRUCTURE")[1]
    with ImapClient(bare_server.port("imap"), ALICE, PASSWORD) as new:
        new.ask(b"ENABLE IMAP4rev2")
        new.ask(b"EXAMINE INBOX")
        rev2 = new.fetch("1", "BODY BODYSTRUCTURE")[1]
    for item in ("BODY", "BODYSTRUCTURE"):
        for part in (rev2[item][0], rev2[item][1][8]):
            assert part[1].lower() == b"global" and len(part[7]) == 10
            del part[7:10]
        assert rev1[item] == rev2[item]
