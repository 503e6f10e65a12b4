"""The action notify, and the site's wording in reports and warnings."""

import email
import email.message
import email.policy
import pathlib
import re

import pytest

from support.patience import until
from support.ruled import Ruled
from support.sending import QUICK_RETRIES, inbox, incoming, message, queued, sending_to, statuses
from support.smtp_peer import Remote

GUIDE = (pathlib.Path(__file__).parents[3] / "docs/guides/templates.md").read_text()
HOSTILE = "=?utf-8?q?Gr=C3=BC=C3=9Fe=0D=0ABcc:_x@example.net_${id}?="


def drained(server):
    until(lambda: not queued(server))


def test_a_notice_goes_out_once_with_the_original(sending):
    first, second, watcher = sending.users(3)
    notice = f"to: [sender, {watcher}], subject: 'Got ${{subject}}', text: 'Für ${{recipient}}', attach: message"
    sending.use_one("data", "", f"notify: {{{notice}}}")
    content = incoming(HOSTILE, fields="Message-ID: <n1@example.net>\r\n")
    assert sending.send([first, second], content, sender="once@example.net").startswith("250 ")
    drained(sending)
    [sent] = [mail for mail in sending.remote.mails if "once@example.net" in mail.recipients]
    reply = email.message_from_bytes(sent.content, policy=email.policy.default)
    assert (sent.sender, reply["Auto-Submitted"], reply["In-Reply-To"]) == ("", "auto-replied", "<n1@example.net>")
    assert (reply["From"], reply["Bcc"]) == ("postmaster@example.org", None)
    assert re.fullmatch(r"Got Grüße..Bcc: x@example.net \$\{id\}", reply["Subject"])
    text, original = reply.iter_parts()
    assert text.get_content().strip() == f"Für {first}"
    assert original.get_content().get_content().strip() == "How are you?"
    assert sending.send([first, second], content, sender="once@example.net").startswith("250 ")
    drained(sending)
    texts = sorted(one.get_body().get_content().strip() for one in inbox(sending, watcher))
    assert texts == sorted([f"Für {first}", f"Für {second}"])


def test_no_notice_feeds_a_loop_or_precedes_a_refusal(sending):
    [user], author = sending.users(1), "loop@example.net"
    sending.use("""
        - {name: a, stage: data, then: {notify: {to: sender, subject: Thanks, text: Thanks}}}
        - {name: b, stage: data, if: {header: X-Later}, then: defer}
        - {name: c, stage: data, if: {header: X-Junk}, then: junk}
    """)
    fields = ["Auto-Submitted: auto-replied", "List-Id: <a.example.net>", "Precedence: bulk", "X-Junk: 1", "X-Later: 1"]
    codes = [sending.send(user, incoming(fields=f"{field}\r\n"), author)[:3] for field in fields]
    assert codes == ["250"] * 4 + ["451"] and sending.send(user, sender="").startswith("250 ")
    assert sending.send(user, incoming(fields="Auto-Submitted: no\r\n"), sender=author).startswith("250 ")
    drained(sending)
    [sent] = [mail for mail in sending.remote.mails if author in mail.recipients]
    assert email.message_from_bytes(sent.content, policy=email.policy.default).get_content().strip() == "Thanks"


def test_a_notice_carries_nothing_that_was_withheld_or_stripped(sending):
    user, forwarder = sending.users(2)
    sending.ctl("forward", "set", forwarder, "private@example.net")
    notice = "{notify: {to: recipient, subject: Note, text: Note, attach: message}}"
    sending.use_one("data", "", f"junk, {notice}")
    assert sending.send(forwarder).startswith("250 ")
    sending.use_one("data", "", f"{{strip_attachments: {{name: '*.exe'}}}}, {notice}")
    mail = email.message.EmailMessage()
    mail["From"] = "ann@example.net"
    mail.set_content("text")
    mail.add_attachment("the program", filename="a.exe")
    assert sending.send(user, mail.as_bytes(policy=email.policy.SMTP)).startswith("250 ")
    drained(sending)
    assert not [one for one in sending.remote.mails if "private@example.net" in one.recipients and not one.sender]
    assert ["the program" in one.as_string() for one in inbox(sending, user)] == [False, False]


@pytest.mark.full
def test_a_notice_from_lua_has_lines_but_no_variables(tmp_path):
    (tmp_path / "reply.lua").write_text(r"""
        holdfast.action("reply", function(mail)
          return {notify = {to = "sender", from = mail.recipient, subject = "Re", text = "a\n${client}"}}
        end)
    """)
    with Remote() as remote, Ruled(tmp_path, sending_to(remote)) as server:
        server.settings["extensions.scripts"] = tmp_path / "reply.lua"
        user, author = server.begin().users(2)
        server.use_one("data", "", "lua: reply")
        assert server.send(user, sender=author, client=server.submission(author)).startswith("250 ")
        reply = server.last(author)
        assert (reply["From"], reply.get_content().splitlines()) == (user, ["a", "$ {client}"])


def test_the_templates_of_the_guide(tmp_path):
    templates = tmp_path / "templates.yaml"
    delay = "delay: {default: {subject: Später, text: '${recipient} bis ${until}'}}\n"
    templates.write_text(re.search("```yml(.*?)```", GUIDE, re.S)[1] + delay)
    settings = {"templates.file": templates, "quota_warning.thresholds": "50", "quota_warning.delay": "0 s"}
    settings |= {"queue.delay_warning": "1 ms", **QUICK_RETRIES}
    with Remote() as remote, Ruled(tmp_path, sending_to(remote, **settings)) as server:
        remote.replies = {"gone@example.net": "550 5.1.1 No such user", "slow@example.net": "451 4.2.0 Later"}
        german, slow, full = server.begin().users(3)
        server.add_domain("example.com")
        server.add_user("eve@example.com")

        def report_for(user, recipients, count=1):
            content = message(HOSTILE, author=user)
            assert server.send(recipients, content, sender=user, client=server.submission(user)).startswith("250 ")
            return inbox(server, user, count)[-1]

        report = report_for(german, "gone@example.net")
        text = report.get_payload(0).get_content()
        assert report["Subject"].startswith("Unzustellbar: Grüße") and report["Bcc"] is None
        assert text.startswith("Ihre Nachricht") and "<gone@example.net>" in text and "550 5.1.1 No such user" in text
        assert statuses(report)["gone@example.net"]["Status"] == "5.1.1"
        report = report_for("eve@example.com", "gone@example.net")
        assert report["Subject"].startswith("Not delivered: ")
        assert "could not be delivered" in report.get_payload(0).get_content()
        report = report_for(slow, "slow@example.net")
        assert report["Subject"] == "Später" and report.get_payload(0).get_content().startswith("slow@example.net bis ")

        server.ctl("user", "quota", full, "1M", "2")
        server.deliver(message(), full)
        warning = inbox(server, full, 2)[-1]
        assert warning["Subject"] == "Ihr Postfach ist zu 50 % voll"
        assert warning.get_content().strip() == "Sie belegen 0.00 von 1.00 MiB."

        templates.write_text("bounce: {default: {subject: '${nothing}'}}")
        assert "line 1: unknown variable" in server.reload()
        assert report_for(german, "gone@example.net", 2)["Subject"].startswith("Unzustellbar")
        templates.write_text("bounce: {default: {subject: Neu}}")
        assert " reloaded" in server.reload()
        assert report_for(german, "gone@example.net", 3)["Subject"] == "Neu"


def test_the_guide_s_examples_load(sending):
    guide = (pathlib.Path(__file__).parents[3] / "docs/guides/rules.md").read_text()
    examples = re.findall("```yml(.*?)```", guide.partition("### Tags")[2].partition("## Testing")[0], re.S)
    sending.use("".join(examples))
    assert "keep-blocked-mail" in sending.ctl("rules", "list").stdout


def test_only_a_local_mailbox_hears_of_automatic_mail(sending):
    user, operator, forwarder = sending.users(3)
    sending.ctl("forward", "set", forwarder, "private@example.net")
    notice = f"{{notify: {{to: [recipient, {operator}, {forwarder}], subject: Held, text: Held}}}}"
    sending.use_one("data", "", f"{notice}, store")
    before = sending.settle().log_text().count("rule-notice-withheld")
    for sender in ("cron@example.net", ""):
        assert sending.send(user, incoming(fields="Auto-Submitted: auto-generated\r\n"), sender).startswith("250")
    assert list(sending.settle().counts(user, operator)) == [0, 1]
    assert sending.log_text().count("rule-notice-withheld") == before + 5
