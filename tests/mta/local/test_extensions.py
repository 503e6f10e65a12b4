"""Lua extensions: the examples of the guide as they stand there, and the limits."""

import http.server
import pathlib
import re
import smtplib
import subprocess
import threading
from email.message import EmailMessage
from email.policy import SMTP

import pytest

from support import control
from support.patience import until
from support.sending import inbox, message
from support.server import HOLDFASTD, Server
from support.sieve import ALICE
from support.undoing import listing

GUIDE = (pathlib.Path(__file__).parents[3] / "docs/guides/extensions.md").read_text()
MISBEHAVING = """
local loops = {
  spin = function() while true do end end,
  caught = function() while true do pcall(function() while true do end end) end end,
  grow = function() local text = "x" while true do text = text .. text end end,
  recurse = function() local function deeper() return 1 + deeper() end return deeper() end,
  cycle = function() local own = {} own.own = own return own end,
  wide = function() local big, all = ("x"):rep(100000), {} for i = 1, 1000 do all[i] = big end return all end,
  bytes = function() return "\\xff" end,
  files = function() return io.open("/dev/null") or os.execute("true") end,
  finaliser = function() setmetatable({}, {__gc = function() while true do end end}) end,
}
holdfast.get("misbehave", function(request) return loops[request.input]() end)
holdfast.get("fetch", function(request) return {holdfast.http("POST", request.input, "ping", {"X-A: b"})} end)
holdfast.imap_command("XECHO", function(request) return request.arguments end)
holdfast.action("echo", function(mail)
  local subject = mail.headers.subject[1]
  if subject == "crash" then error("on purpose") end
  if subject == "nonsense" then return {frobnicate = true} end
  return {add_header = {["X-Echo"] = subject}}
end)
"""


class Echo(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.headers["X-A"].encode() + b" " + self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture(scope="module")
def extended(tmp_path_factory):
    folder = tmp_path_factory.mktemp("extended")
    (folder / "guide.lua").write_text("".join(re.findall(r"```lua\n(.*?)```", GUIDE, re.DOTALL)))
    (folder / "more.lua").write_text(MISBEHAVING)
    rules = re.search(r"```yml\n(.*?)```", GUIDE, re.DOTALL)[1]
    (folder / "rules").write_text(rules + "- {name: echo, stage: data, if: {recipient: bob@*}, then: {lua: echo}}\n")
    settings = {"extensions.scripts": folder, "extensions.http_timeout": "1 min", "rules.file": folder / "rules"}
    with Server(folder, settings) as server:
        server.start()
        server.add_domain("example.org")
        for name in ("alice", "bob", "legal"):
            server.add_user(f"{name}@example.org")
        yield server


def test_the_guides_condition_action_and_hook(extended):
    extended.deliver(message("BUY NOW"))
    extended.deliver(message("Printer", body="See ticket #4711.\r\n"))
    assert [one["Subject"] for one in inbox(extended, folder="Junk")] == ["BUY NOW"]
    assert [one["X-Ticket"] for one in inbox(extended, folder="Tickets")] == ["4711"]
    refused = extended.deliver(message(), [ALICE, "legal@example.org"], "ceo@competitor.example")
    assert list(refused) == [ALICE] and refused[ALICE][1].startswith(b"5.7.1 Please write to our legal department")


def test_the_guides_listener_routes_and_command(extended):
    extended.add_user("carol@example.org")
    extended.deliver(message(), "carol@example.org")
    assert extended.ctl_json("extension", "get", "unread", "carol@example.org") == {"result": {"unread": 1}}
    assert extended.ctl_json("extension", "post", "greet", '{"name": "Zoë"}')["result"]["greeting"] == "Hello, Zoë"
    status, text = control.request(extended.data, "GET", "/v1/extensions/unread?input=nobody@example.org")
    assert status == 422 and "unknown user" in text
    assert control.request(extended.data, "GET", "/v1/extensions/greet")[0] == 404
    with extended.imap("carol@example.org") as client:
        assert b"XWHOAMI" in client.capability()[1][0].split()
        assert client.xatom("XWHOAMI")[0] == "OK"
        assert client.response("XWHOAMI")[1] == [b'"carol@example.org" 6']
        client.select()
        client.store("1", "+FLAGS", "\\Deleted")
        client.expunge()
    until(lambda: "carol@example.org expunged 1 from INBOX" in extended.log_text())


def test_the_guides_replacement_and_filing_listener(extended):
    extended.add_user("dave@example.org")
    mail = EmailMessage()
    mail["Subject"] = "Due"
    mail.set_content("Regards from Acme Ltd\n")
    mail.add_attachment(b"%PDF", "application", "pdf", filename="Invoice 7.pdf")
    extended.deliver(mail.as_bytes(policy=SMTP), "dave@example.org")
    until(lambda: "Invoices" in extended.folders("dave@example.org"))
    [filed] = inbox(extended, "dave@example.org", folder="Invoices")
    assert filed.get_body().get_content().strip() == "Regards from Example Ltd"
    with extended.imap("dave@example.org") as client:
        assert listing(client, "Invoices") == [(1, "Due", r"Invoice \Flagged")] and not listing(client, "INBOX")


def test_text_from_clients_stays_text(extended):
    extended.deliver(message("=?utf-8?q?a=0D=0ABcc:_x_${sender}?="), "bob@example.org")
    [echoed] = inbox(extended, "bob@example.org")
    assert echoed["X-Echo"] == "a  Bcc: x $ {sender}" and "Bcc" not in echoed
    with extended.imap(None) as client:
        client.send(b"a XECHO x\r\n")
        assert client.readline().startswith(b"a BAD")
        client.login(ALICE, "holdfast")
        client.send(b"b xecho {8+}\r\n\r\n* BYE \r\n")
        assert b"".join(client.readline() for _ in range(3)) == b"* XECHO {8}\r\n\r\n* BYE \r\n"
        assert client.readline().startswith(b"b OK")


@pytest.mark.parametrize("subject", ["crash", "nonsense"])
def test_a_failing_action_defers_the_mail(extended, subject):
    with pytest.raises(smtplib.SMTPDataError, match="451"):
        extended.deliver(message(subject), "bob@example.org")


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("spin", "max_instructions"),
        ("caught", "max_instructions"),
        ("grow", "max_memory"),
        ("recurse", "max_memory|stack overflow"),
        ("cycle", "nested too deeply"),
        ("wide", "too large"),
        ("bytes", "UTF-8"),
        ("files", "global 'io'"),
        ("finaliser", "__gc"),
    ],
)
def test_a_misbehaving_function_ends_with_an_error(extended, name, reason):
    assert control.request(extended.data, "GET", f"/v1/extensions/misbehave?input={name}")[0] == 500
    until(lambda: re.search(reason, extended.log_text().rpartition("extension-failed")[2]))


def test_a_script_can_ask_another_service(extended):
    receiver = http.server.HTTPServer(("127.0.0.1", 0), Echo)
    threading.Thread(target=receiver.handle_request, daemon=True).start()
    answer = extended.ctl_json("extension", "get", "fetch", f"http://127.0.0.1:{receiver.server_port}/")
    receiver.server_close()
    assert answer["result"]["value"] == [200, "b ping"]


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("\nholdfast.get(", "bad.lua:2"),
        ("holdfast.listener('arrived', function() end)", "no such event"),
        ("holdfast.imap_command('FETCH', function() end)", "starts with X"),
        ("holdfast.log('x')", "only inside a registered function"),
        ("while true do end", "max_instructions"),
    ],
)
def test_check_finds_faults_in_scripts(bare_server, tmp_path, script, reason):
    (tmp_path / "bad.lua").write_text(script)
    bare_server.settings = {"extensions.scripts": tmp_path / "bad.lua"}
    bare_server.write_configuration()
    checked = subprocess.run([HOLDFASTD, "--config", bare_server.config, "--check"], capture_output=True, text=True)
    assert checked.returncode != 0 and reason in checked.stderr
