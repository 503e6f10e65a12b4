"""Lua reads and changes messages, in rules and in listeners; and the scripts of etc/lua."""

import email.utils
import pathlib
import random
import shutil
import time
import zlib
from email.message import EmailMessage
from email.policy import SMTP

import pytest

from support.everything import ok
from support.patience import until
from support.ruled import Ruled
from support.sending import incoming, message, sending_to
from support.smtp_peer import Remote
from support.undoing import Account, act

SHIPPED = pathlib.Path(__file__).parents[3] / "etc/lua"
SCRIPT = r"""
local function adler(bytes)
  local a, b = 1, 0
  for i = 1, #bytes do a = (a + bytes:byte(i)) % 65521 b = (b + a) % 65521 end
  return b << 16 | a
end

local function describe(mail)
  local lines = {mail:raw(1, 4), #mail:raw(mail.size - 9, mail.size + 5), mail.headers.subject[1]}
  for _, part in ipairs(mail:parts()) do
    local content = part.leaf and part.size < 200000 and adler(part:content()) or "-"
    lines[#lines + 1] = table.concat({part.depth, part.type, part.name, content, #(part.headers["x-mark"] or {})}, ":")
  end
  return table.concat(lines, "|")
end

holdfast.action("describe", function(mail) return {add_header = {["X-Seen"] = describe(mail)}} end)
holdfast.action("swallow", function(mail) mail:raw() end)
holdfast.condition("replaces", function(mail) return mail:parts()[1]:replace("x") end)
holdfast.action("bytes", function(mail) mail:parts()[1]:replace("\xff") end)
holdfast.action("inject", function(mail) mail:parts()[1]:replace("x", {type = "text/plain\r\nBcc: x"}) end)
holdfast.action("container", function(mail) mail:parts()[1]:replace("x", {type = "multipart/mixed"}) end)

holdfast.action("greet", function(mail)
  local part = mail:parts()[2]
  local done = part:replace(mail.recipient .. " — " .. part:content())
  return {add_header = {["X-Replaced"] = tostring(done)}}
end)
holdfast.action("convert", function(mail)
  mail:parts()[3]:replace("\0\255--\n", {type = "application/x-new", attachment = 'neu "ä".bin'})
end)

holdfast.listener("moved", function(event)
  holdfast.log("moved " .. event.account .. " to " .. event.mailbox .. ".")
  if event.mailbox == "Read" then
    holdfast.log("read " .. event.account .. " " .. describe(event) .. " end")
  elseif event.mailbox == "Sort" or event.mailbox == "Fail" then
    event:flag("Sorted", "\\Seen", "Dropped")
    event:unflag("\\Flagged", "Dropped")
    event:move("Done/Now")
    assert(event.mailbox == "Sort", "on purpose")
  elseif event.mailbox == "Half" then
    event:flag("Sorted")
    event:move(("deep/"):rep(50) .. "er")
  elseif event.mailbox == "Again" then
    event:flag("Once")
    assert(event.uid == 1, "the second")
  elseif event.mailbox == "Stay" then
    event:flag("Stayed")
    event:move("Stay")
  end
end)
holdfast.listener("calendar", function(event) event:flag("Meeting" .. #event:parts()) end)
"""
INVITATION = (
    "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nMETHOD:REQUEST\r\nBEGIN:VTIMEZONE\r\nTZID:Paris\r\nEND:VTIMEZONE\r\n"
    "BEGIN:VEVENT\r\nBEGIN:VALARM\r\nUID:alarm\r\nEND:VALARM\r\nUID:first-\r\n half@example.net\r\n"
    'RECURRENCE-ID;TZID="A:B":20270105T100000\r\nDTSTAMP:20261201T080000Z\r\nSUMMARY:Café\r\nEND:VEVENT\r\n'
    "BEGIN:VEVENT\r\nUID:second\r\nSEQUENCE:9\r\nEND:VEVENT\r\nEND:VCALENDAR\r\n"
)


@pytest.fixture(scope="module")
def scripted(tmp_path_factory):
    folder = tmp_path_factory.mktemp("scripted")
    shutil.copytree(SHIPPED, folder / "lua")
    (folder / "lua/test.lua").write_text(SCRIPT)
    settings = {"extensions.scripts": folder / "lua", "extensions.max_memory": "2 MiB"}
    settings |= {"consumer.retry_first": "100 ms", "consumer.retry_most": "100 ms", "consumer.tries": "100"}
    with Remote() as remote, Ruled(folder, sending_to(remote, **settings)) as server:
        server.remote = remote
        yield server.begin()


def with_files(*files):
    mail = EmailMessage()
    mail["From"], mail["Subject"] = "ann@example.net", "Grüße"
    mail.set_content("Déjà vu\n", charset="iso-8859-1", params={"format": "flowed"})
    for number, content in enumerate(files):
        mail.add_attachment(content, "image", "png", filename=f"{number}.png", headers=["X-Mark: 1"])
    return mail.as_bytes(policy=SMTP)


def flags_in(account, folder):
    return [flags for _, flags in account.state().get(folder, [])]


def until_flagged(account, keyword):
    until(lambda: flags_in(account, "INBOX") == [keyword])


def test_rules_and_listeners_read_parts_of_a_mail_that_exceeds_their_memory(scripted):
    account = Account(scripted)
    medium, large = (random.Random(1).randbytes(size) for size in (50_000, 3_000_000))
    text = zlib.adler32("Déjà vu\r\n".encode())
    parts = f"0:multipart/mixed::-:0|1:text/plain::{text}:0|1:image/png:0.png:-:1"
    expected = f"|10|Grüße|{parts}|1:image/png:1.png:{zlib.adler32(medium)}:1"
    scripted.use_one("data", "", "{lua: describe}")
    assert scripted.send(account.address, with_files(large, medium)).startswith("250")
    until_flagged(account, "BIG_MESSAGE")
    assert scripted.last(account.address)["X-Seen"] == "From" + expected
    account.add("Read")
    ok(account.desk.uid("MOVE", "1", "Read"))
    until(lambda: f"read {account.address} " in scripted.log_text())
    assert f"Retu{expected} end" in scripted.log_text()
    scripted.use_one("data", "", "{lua: swallow}")
    assert scripted.send(account.address, with_files(large)).startswith("451")
    assert "do not fit into extensions.max_memory" in scripted.log_text()


def test_replacements_add_up_for_each_recipient_and_precede_the_footer(scripted):
    users = [Account(scripted).address for _ in range(2)]
    scripted.use_one("data", "", "{footer: Ltd.}, {lua: greet}, {lua: convert}, {lua: greet}")
    assert scripted.send(users, with_files(b"old", b"kept")).startswith("250")
    for user in users:
        mail = scripted.last(user)
        text, converted, kept = mail.iter_parts()
        assert text.get_content().split() == [user, "—", user, "—", "Déjà", "vu", "Ltd."]
        assert text.get_param("format") == "flowed" and not any(part.defects for part in mail.walk())
        assert (converted.get_content_type(), converted.get_filename()) == ("application/x-new", 'neu "ä".bin')
        assert (converted.get_content(), converted["X-Mark"], kept.get_content()) == (b"\0\xff--\n", "1", b"kept")


def test_a_part_is_replaced_at_the_send_stage(scripted):
    user = Account(scripted).address
    scripted.use_one("send", "", "{lua: greet}")
    with scripted.submission(user) as client:
        client.sendmail(user, "far@example.net", with_files(b"x").replace(b"ann@example.net", user.encode()))
    until(lambda: scripted.remote.mails)
    sent = email.message_from_bytes(scripted.remote.mails[0].content, policy=SMTP)
    assert sent.get_body().get_content().strip() == "far@example.net — Déjà vu"


def test_a_signed_part_is_not_replaced(scripted):
    user = Account(scripted).address
    signed = with_files(b"signature").replace(b"multipart/mixed", b"multipart/signed")
    scripted.use_one("data", "", "{lua: greet}")
    scripted.send(user, signed)
    assert scripted.last(user)["X-Replaced"] == "false" and scripted.last_bytes(user).endswith(signed)


@pytest.mark.parametrize(
    ("condition", "action", "reason"),
    [
        ("lua: replaces", "log", "only an action at"),
        ("", "{lua: bytes}", "must be UTF-8"),
        ("", "{lua: inject}", "expected a type"),
        ("", "{lua: container}", "expected a type"),
    ],
)
def test_a_wrong_replacement_defers_the_mail(scripted, condition, action, reason):
    scripted.use_one("data", condition, action)
    assert scripted.send(Account(scripted).address).startswith("451")
    until(lambda: reason in scripted.log_text().rpartition("extension-failed")[2])


def test_a_listener_changes_its_message_and_undo_takes_that_back(scripted):
    account = Account(scripted)
    account.add("Sort")
    account.add("Stay")
    account.add("INBOX", "one", "two", flags=r"(\Flagged)")
    account.mark()
    act(account.desk, "INBOX", "one", "MOVE", "Sort")
    until(lambda: flags_in(account, "Done/Now") == [r"Sorted \Seen"])
    events = account.get("journal", since_us=account.since, by="lua")["events"]
    assert {event["actor"]["name"] for event in events} == {"lua:moved"}
    account.undo(by="lua:moved")
    # Events come in order, so the listener has seen the undo when it has acted on this.
    act(account.desk, "INBOX", "two", "MOVE", "Stay")
    until(lambda: flags_in(account, "Stay") == [r"Stayed \Flagged"])
    assert flags_in(account, "Sort") == [r"\Flagged"] and not flags_in(account, "Done/Now")
    log = scripted.log_text()
    assert log.count(f"moved {account.address} to Sort.") == 2 and f"{account.address} to Done/Now." not in log


@pytest.mark.parametrize("folder", ["Fail", "Half"])
def test_a_listener_whose_function_or_move_fails_sets_no_flag(scripted, folder):
    account = Account(scripted)
    account.add(folder)
    account.add("INBOX", "one")
    before = set(account.state())
    act(account.desk, "INBOX", "one", "MOVE", folder)
    until(lambda: scripted.log_text().count(f"moved {account.address} to {folder}.") > 1)
    assert flags_in(account, folder) == [""] and set(account.state()) == before


def test_a_repeated_event_does_not_repeat_the_change(scripted):
    account = Account(scripted)
    account.add("Again")
    account.add("INBOX", "one", "two")
    ok(account.desk.select())
    ok(account.desk.uid("MOVE", "1:2", "Again"))
    until(lambda: flags_in(account, "Again") == ["Once", ""])
    act(account.desk, "Again", "one", "STORE", "FLAGS", "()")
    calls = scripted.log_text().count(f"moved {account.address} to Again.")
    until(lambda: scripted.log_text().count(f"moved {account.address} to Again.") >= calls + 3)
    assert flags_in(account, "Again") == ["", ""]


def test_the_calendar_chain(scripted):
    account = Account(scripted)
    fields = "Content-Type: text/calendar; charset=iso-8859-1; method=REQUEST\r\nX-Meeting-Sequence: 666\r\n"
    scripted.use_one("data", "", "{lua: calendar-attachment}, {lua: calendar-headers}")
    scripted.send(account.address, incoming(body="", fields=fields) + INVITATION.encode("iso-8859-1"))
    until_flagged(account, "Meeting2")
    mail = scripted.last(account.address)
    assert {name: value for name, value in mail.items() if name.upper().startswith("X-MEETING")} == {
        "X-MEETING-METHOD": "REQUEST",
        "X-MEETING-UID": "first-half@example.net",
        "X-MEETING-RECURRENCE-ID": "20270105T100000",
        "X-MEETING-DTSTAMP": "20261201T080000Z",
    }
    [attached] = mail.iter_parts()
    assert mail.get_content_type() == "multipart/mixed" and attached.is_attachment()
    assert (attached.get_content(), attached.get_param("method")) == (INVITATION, "REQUEST")


@pytest.mark.parametrize(
    "calendar",
    [
        "no calendar\r\n",
        "BEGIN:VEVENT\r\nUID:" + "${" * 140 + "\r\nSEQUENCE:\r\nEND:VEVENT\r\n",
        "END:X\r\nBEGIN:\r\n" + "a:\r\n" * 100_000,
        ('""' * 400 + "\r\n") * 600,
    ],
    ids=["text", "values", "lines", "quotes"],
)
def test_an_odd_calendar_is_delivered_without_fields(scripted, calendar):
    user = Account(scripted).address
    scripted.use_one("data", "", "{lua: calendar-headers}")
    assert scripted.send(user, incoming(body=calendar, fields="Content-Type: text/calendar\r\n")).startswith("250")
    assert b"X-MEETING" not in scripted.last_bytes(user)


def test_late_mail(scripted):
    user = Account(scripted).address
    scripted.use_one("data", "lua: late")

    def is_late(hours, zone):
        written = time.time() - hours * 3600 + int(zone) * 36
        date = email.utils.formatdate(written).replace("-0000", zone)
        return scripted.send(user, incoming(fields=f"Date: {date}\r\n")).startswith("550")

    assert [is_late(23.9, "-0800"), is_late(24.1, "+0900"), is_late(24 * 330, "+0000")] == [False, True, True]
    assert scripted.send(user, incoming(fields="Date: 1 Anf 2001 10:00\r\n")).startswith("250")
    assert scripted.send(user).startswith("250")


def test_the_sender_of_late_mail_gets_a_reply(scripted):
    scripted.use_one("data", "lua: late", "{notify: {to: sender, subject: Sorry, text: Your mail was late.}}")
    sender, user = Account(scripted), Account(scripted)
    for hours in (1, 25):
        date = email.utils.formatdate(time.time() - hours * 3600)
        content = message(author=sender.address, fields=f"Date: {date}\r\n")
        client = scripted.submission(sender.address)
        assert scripted.send(user.address, content, sender.address, client=client).startswith("250")
    until(lambda: len(flags_in(user, "INBOX")) == 2 and flags_in(sender, "INBOX"))
    assert len(flags_in(sender, "INBOX")) == 1
