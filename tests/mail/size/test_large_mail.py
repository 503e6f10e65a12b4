"""A request for a part of a large mail costs that part, and a slow client holds only a buffer."""

import binascii
import contextlib
import http.client
import itertools
import poplib
import random
import re

import pytest

from support.jmap import Jmap
from support.large_mail import Imap, in_base64, large_mail, multipart, part, reading_at_most
from support.nodes import Nodes
from support.patience import until
from support.server import Server
from upgrade.frozen import thaw

FILE = random.Random(1).randbytes(3_000_001)
TABLE = "".join(f"{n};Größe {n} \r\n" for n in range(40000)).encode() + b"grand total"
INNER = multipart(
    part("text/plain", b"inner words"), part("application/zip", in_base64(FILE[:90000]), "base64"), boundary=b"i"
)
# For each part: its type, its encoding, the encoded body and the decoded body.
PARTS = [
    ("text/plain", "7bit", b"The plans for the meeting.", b"The plans for the meeting."),
    ("application/pdf; name=drawing.pdf", "base64", in_base64(FILE), FILE),
    ("text/csv; name=a.csv", "quoted-printable", binascii.b2a_qp(TABLE), TABLE),
    ("message/rfc822", "7bit", INNER, INNER),
    ("application/zip", "base64", in_base64(FILE[:200000]) * 2 + b"-- \r\nA footer", FILE[:200000] * 2),
]
MAIL = multipart(
    *(
        part(kind, body, encoding, "Content-Disposition: attachment\r\n" * ("name" in kind))
        for kind, encoding, body, _ in PARTS
    )
)
HUGE = large_mail(9_000_000)
SETTINGS = {
    "search.index": "none",
    "content.watch_rate": 0,
    "content.purge_after": "0 ms",
    "content.reclaim_interval": "100 ms",
}
numbers = itertools.count()


@pytest.fixture(scope="module", params=["sealed", pytest.param("plain", marks=pytest.mark.full)])
def node(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("large")
    (folder / "keys").write_text(f"one {'a' * 64}\n")
    (folder / "keys").chmod(0o600)
    sealed = {"content.compression": "zstd", "content.key_file": folder / "keys"}
    plain = {"content.compression": "none"}
    with Server(folder, SETTINGS | (sealed if request.param == "sealed" else plain)).start() as server:
        server.add_domain("example.org")
        yield server


def user_with(server, *mails):
    server.add_user(user := f"user{next(numbers)}@example.org")
    with Imap(server.port("imap"), user) as client:
        client.append(mails)
    return user


def selected(server, user):
    client = server.imap(user)
    client.select()
    return client


def fetched(client, items):
    status, data = client.fetch("1", f"({items})")
    assert status == "OK", data
    return [one[1] for one in data if isinstance(one, tuple)]


def newest_file(server):
    return max((path for path in (server.data / "content").rglob("*-*") if path.is_file()), key=lambda path: path.name)


@pytest.fixture(scope="module")
def owner(node):
    return user_with(node, MAIL)


def test_every_section_and_range_has_the_right_bytes(node, owner):
    client, chance = selected(node, owner), random.Random(2)
    assert fetched(client, "BODY[] UID BODY[TEXT] BODY[4.1]") == [MAIL, MAIL.split(b"\r\n\r\n", 1)[1], b"inner words"]
    assert fetched(client, "BINARY[4.2] BODY[4.HEADER.FIELDS (Subject)]<2.5>") == [FILE[:90000], b"bject"]
    assert client.fetch("1", "(BODY[9] BINARY.SIZE[9])")[1] == [b"1 (BODY[9] NIL BINARY.SIZE[9] 0)"]
    for n, (_, _, encoded, decoded) in enumerate(PARTS, 1):
        assert fetched(client, f"BODY[{n}] BINARY[{n}]") == [encoded, decoded]
        assert client.fetch("1", f"(BINARY.SIZE[{n}])")[1][0].endswith(b" %d)" % len(decoded))
        for _ in range(6):
            at, size = chance.randrange(len(encoded)), chance.choice([1, 70000, 900000])
            got = fetched(client, f"BODY[{n}]<{at}.{size}> BINARY[{n}]<{at}.{size}>")
            assert got == [encoded[at : at + size], decoded[at : at + size]]
    assert b"\r\n".join(node.pop3(owner).retr(1)[1]) + b"\r\n" == MAIL


def test_a_response_that_fails_after_a_large_literal_is_not_begun(node, owner):
    client = selected(node, owner)
    assert client.fetch("1", f"({' '.join(['BODY.PEEK[]'] * 6)})")[0] == "NO"
    assert fetched(client, "BODY[1]") == [PARTS[0][2]] and node.metric("downloads_running") == 0


def test_a_part_costs_only_the_part(node, owner):
    client = selected(node, owner)
    for items in ("BODYSTRUCTURE BODY[1]", "BODY[2]<2000000.65536>", "BINARY[2]<2000000.100>", "BINARY.SIZE[2]"):
        with reading_at_most(node, 400_000):
            fetched(client, items)
    for words in ("the meeting", "grand total", "inner words", "drawing.pdf"):
        with reading_at_most(node, len(MAIL) / 3):
            assert client.search(None, f'BODY "{words}"')[1] == [b"1"]


def test_jmap_lists_attachments_unread_and_downloads_them(node, owner):
    jmap = Jmap(node, owner)
    with reading_at_most(node, 400_000):
        [email] = jmap.call("Email/get", ids=jmap.call("Email/query")["ids"], fetchTextBodyValues=True)["list"]
    assert email["bodyValues"]["1"]["value"] == PARTS[0][3].decode()
    assert jmap.download(email["blobId"]) == MAIL
    for listed, (*_, decoded) in zip(email["attachments"], PARTS[1:], strict=True):
        assert listed["size"] == len(decoded) and jmap.download(listed["blobId"]) == decoded
    with reading_at_most(node, 400_000):
        reply = jmap.try_download(email["attachments"][0]["blobId"], headers={"Range": "bytes=2000000-2000099"})
    assert reply.body == FILE[2000000:2000100]
    [inner] = jmap.call("Email/parse", blobIds=[email["attachments"][2]["blobId"]])["parsed"].values()
    assert jmap.download(inner["attachments"][0]["blobId"]) == FILE[:90000]


def test_stalled_downloads_stop_reading_and_outlive_a_purge(node):
    user = user_with(node, b"Subject: small\r\n\r\n", HUGE)
    file, removed = newest_file(node), node.metric("blobs_removed_total")
    with contextlib.ExitStack() as stack:
        crowd = [stack.enter_context(Imap(node.port("imap"), user, "INBOX")) for _ in range(3)]
        with reading_at_most(node, len(crowd) * len(HUGE) / 2):
            for client in crowd:
                client.send("FETCH 2 BODY.PEEK[]")
            until(lambda: node.metric("downloads_running") == len(crowd))
            other = selected(node, user)
            other.store("1:2", "+FLAGS", "\\Deleted")
            other.expunge()
            node.ctl("vault", "purge", user, "--all")
            until(lambda: node.metric("blobs_removed_total") > removed)
        assert HUGE + b")\r\n" in crowd[0].receive()
    until(lambda: not file.exists())


def damaged_near_its_end(server):
    user, file = user_with(server, MAIL), newest_file(server)
    good = file.read_bytes()
    file.write_bytes(good[:-100] + bytes([good[-100] ^ 1]) + good[-99:])
    return user, lambda: file.write_bytes(good)


def test_imap_breaks_off_at_damage_once_and_then_refuses(node):
    user, mend = damaged_near_its_end(node)
    with Imap(node.port("imap"), user, "INBOX") as client:
        client.send("FETCH 1 BODY.PEEK[]")
        sent = client.receive().split(b"}\r\n", 1)[1]
    assert 0 < len(sent) < len(MAIL) and MAIL.startswith(sent)
    client = selected(node, user)
    assert client.fetch("1", "(BODY.PEEK[])")[0] == "NO"
    assert fetched(client, "BINARY[2]") == [FILE]
    mend()
    assert fetched(client, "BODY[]") == [MAIL]


def test_pop3_breaks_off_at_damage_once_and_then_refuses(node):
    user, _ = damaged_near_its_end(node)
    client = node.pop3(user)
    client.sock.sendall(b"RETR 1\r\n")
    status, sent = client.file.read().split(b"\r\n", 1)
    assert status.startswith(b"+OK") and len(sent) < len(MAIL) and MAIL.startswith(sent)
    client.close()
    client = node.pop3(user)
    with pytest.raises(poplib.error_proto):
        client.retr(1)
    assert client.noop().startswith(b"+OK")


def test_jmap_breaks_off_at_damage_once_and_then_refuses(node):
    jmap = Jmap(node, damaged_near_its_end(node)[0])
    [email] = jmap.call("Email/get", ids=jmap.call("Email/query")["ids"], properties=["blobId"])["list"]
    with pytest.raises(http.client.IncompleteRead) as broken:
        jmap.download(email["blobId"])
    assert MAIL.startswith(broken.value.partial)
    assert jmap.try_download(email["blobId"]).status == 500


def test_each_recipient_of_shared_content_gets_the_right_part(node):
    users = [user_with(node) for _ in range(2)]
    with node.smtp() as client:
        client.sendmail("sender@example.net", users, MAIL)
    for user in users:
        whole, file = fetched(selected(node, user), "BODY[] BINARY[2]")
        assert whole.endswith(MAIL) and file == FILE


def test_older_mail_is_read_whole_once_and_needs_no_compression_setting(bare_server):
    server, user = bare_server, "alice@example.org"
    thaw(server, "no-part-map")
    server.settings = SETTINGS
    for made, start in (1, server.start), (0, server.restart):
        start()
        with selected(server, user) as client:
            assert fetched(client, "BINARY[2]<5.5>") == [bytes(range(5, 10))]
        assert server.metric("part_maps_made_total") == made
    jmap, lookalike = Jmap(server, user), b"\x89HFSEAL\x01 is how this file begins"
    assert jmap.download(jmap.upload(lookalike)["blobId"]) == lookalike
    assert server.alarms() == []


def statements_except_sweeps(postgresql):
    """After a start, the sweeps scan the table of dirty markers, whose id is 0b, more than a thousand times."""
    lines = (postgresql.folder / "log").read_bytes().splitlines()
    return sum(b"DETAIL:  parameters" in line and b"$4 = '\\x0b" not in line for line in lines)


def test_postgresql_gives_bodies_in_batches_and_a_node_without_the_key_does_not_start(tmp_path, postgresql):
    (tmp_path / "keys").write_text(f"one {'a' * 64}\n")
    with postgresql.keyspace() as database, Nodes(tmp_path, postgresql, database) as nodes:
        server = nodes.start(content__key_file=tmp_path / "keys")
        server.add_domain("example.org")
        user = user_with(server, MAIL, *[b"Subject: %d\r\n\r\ntext\r\n" % n for n in range(400)])
        postgresql.sql(f"ALTER DATABASE {database} SET log_statement = 'all'")
        client = selected(server.restart(), user)
        before = statements_except_sweeps(postgresql)
        assert len(re.findall("Subject", str(client.fetch("2:*", "(BODY.PEEK[])")[1]))) == 400
        assert 0 < statements_except_sweeps(postgresql) - before < 200
        assert fetched(client, "BODY[] BINARY[2]<777777.99999>") == [MAIL, FILE[777777 : 777777 + 99999]]
        with pytest.raises(RuntimeError, match="set content.key_file"):
            nodes.start()


def test_base64_that_continues_after_its_padding_is_read_in_ranges(node):
    mail = multipart(part("application/zip", b"eA==\r\n" + in_base64(FILE), "base64"))
    client = selected(node, user_with(node, mail))
    whole, piece = fetched(client, "BINARY[1] BINARY[1]<2000000.100>")
    assert whole == b"x" + FILE and piece == whole[2000000:2000100]
