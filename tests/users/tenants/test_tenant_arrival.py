"""Types the commands of providers.md and leaving-hosted.md, for three customers at once."""

import concurrent.futures
import contextlib
import re
import shlex
import threading

from support import hosted_tokens
from support.console import call
from support.hosted import Exchange, Folder, Gmail, Mail, gmail_folders, subjects
from support.on_demand import ROOT
from support.patience import until
from support.provider import outsider, running_provider, send, until_received
from support.server import PASSWORD
from support.tasks import end_of


def commands(guide, title):
    """Those of a section, in blocks or in its text, without the redirection of their input."""
    text = (ROOT / "docs/guides" / guide).read_text().split(f"## {title}\n")[1].split("\n## ")[0]
    found = re.findall(r"^    holdfastctl ([^<\n]+)|`holdfastctl\s([^`]+)`", text, re.M)
    return [block or inline for block, inline in found]


class Arrival:
    def __init__(self, server, name, tokens):
        self.server, self.name, self.domain, self.tokens = server, name, f"{name}.test", tokens
        self.users = self.ann, self.bob = f"ann@{self.domain}", f"bob@{self.domain}"
        self.is_google = isinstance(tokens, hosted_tokens.Google)
        folders = gmail_folders if self.is_google else lambda mails: {"INBOX": Folder(mails)}
        accounts = {user: folders([Mail(f"early {user}")]) for user in self.users}
        self.source = (Gmail if self.is_google else Exchange)(accounts, tokens)

    def type(self, command, text=PASSWORD, **more):
        command = re.sub(r"shop\.example|example\.org", self.domain, command).replace("shop", self.name)
        return self.server.ctl(*shlex.split(command), text=text + "\n", seconds=120, **more).stdout

    def ask(self, method, path, body=None):
        status, answer = call(self.server.port("admin"), f"Bearer {self.token}", method, path, body)
        assert status < 300, answer
        return answer

    def sign_up(self):
        *steps, later = commands("providers.md", "Add a customer")
        assert later.startswith("domain hosted")
        for command in steps:
            self.type(command)
        [command] = commands("providers.md", "The customer's administrators")
        self.token = re.search(r'"token": "(.*?)"', self.type(command, as_json=True))[1]
        self.type("user import -", f"Email,Name,Password\n{self.bob},Bob,{PASSWORD}")

    def bring_mail(self):
        [command] = commands("leaving-hosted.md", "Google Workspace" if self.is_google else "Microsoft 365")
        stand_in = f"127.0.0.1 --clear --port {self.source.port} --token-url {self.tokens.url}"
        command, replaced = re.subn(r"\S+\.com", stand_in, command)
        assert replaced == 1
        command = command.replace("DIRECTORY_ID", "directory").replace("APPLICATION_ID", hosted_tokens.Microsoft.CLIENT)
        self.type(command, self.tokens.key if self.is_google else self.tokens.SECRET)

    def records(self, command):
        lines = self.type(command).split("; Optional")[0].splitlines()
        return [line.replace(" IN ", " ", 1) for line in lines]


def import_while_other_work_goes_on(server, customers, pool):
    opened, reading = threading.Event(), set()

    def hold(session, command):
        if "BODY" in command:
            reading.add(session.user.partition("@")[2])
            opened.wait()

    for one in customers:
        one.source.before = hold
    imports = [pool.submit(one.bring_mail) for one in customers]
    try:
        until(lambda: len(reading) == len(customers))
        for one in customers:
            assert end_of(server, one.ask("POST", f"/v1/users/{one.ann}/restore-vault", {})["id"])["state"] == "done"
            shown = one.ask("GET", f"/v1/domains/{one.domain}/imports")["users"]
            assert [user["state"] for user in shown] == ["unfinished"] * 2
    finally:
        opened.set()
    for one in imports:
        one.result()


def test_three_customers_move_in_at_once(tmp_path):
    with contextlib.ExitStack() as stack:
        enter = stack.enter_context
        server = enter(running_provider(tmp_path, {"dkim.key_for_new_domains": "yes"}, ttl=0))
        google, microsoft = enter(hosted_tokens.Google(tmp_path)), enter(hosted_tokens.Microsoft())
        customers = [Arrival(server, *one) for one in (("baker", google), ("florist", google), ("tailor", microsoft))]
        pool = enter(concurrent.futures.ThreadPoolExecutor(len(customers)))
        for one in customers:
            enter(one.source)
        list(pool.map(Arrival.sign_up, customers))
        import_while_other_work_goes_on(server, customers, pool)

        print_records, *switch, last_report = commands("leaving-hosted.md", "The cutover")
        records = [record for one in customers for record in one.records(print_records)]
        server.names.add("1.0.0.127.in-addr.arpa. PTR mail.example.org.", *records)
        for one in customers:
            assert send(server, one.ann, outsider()) and "domain hosted" in one.type(switch[-1], check=False)
            for command in switch:
                one.type(command)
            for user in one.users:
                one.source.users[user]["INBOX"].add(Mail("late"))
        list(pool.map(Arrival.bring_mail, customers))

        for one in customers:
            one.type(last_report)
            one.type(commands("providers.md", "Add a customer")[0])
            for user in one.users:
                assert subjects(server, user) == {"INBOX": [f"early {user}", "late"]}
                assert f"{10 << 20}" in str(server.imap(user).getquotaroot("INBOX"))
            assert send(server, one.bob, reader := outsider()) is None
            until_received(server, reader)

        # The provider's own name loses its address, which is no fault of the customer's records.
        server.names.replace("mail.example.org.", "A")
        checked = customers[0].ask("GET", f"/v1/domains/{customers[0].domain}/dns/check")
        assert {record["status"] for record in checked["records"]} == {"ok", "lookup_failed"}
