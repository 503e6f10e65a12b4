"""Random set-ups of the features that act on a message, with mail sent through each protocol.

For every seed:
- each final recipient of an accepted mail has it, has passed it on, was bounced, or is set up to discard it;
- every stored message is reachable over IMAP and JMAP;
- no folder and no outside address gets more than 2 * (R + 1) + D copies of a mail with R recipients, where D is the
  number of `redirect` commands in all scripts. A rule can double each recipient, and the milter can add one.
"""

import collections
import email
import email.policy
import os
import random
import re

import pytest

from support import control
from support.jmap import Jmap
from support.jmap_sending import envelope, store, try_send
from support.milter import packet
from support.patience import until
from support.sending import message, queued, statuses
from support.sieve import put_script

SEEDS = range(1, 1 + int(os.environ.get("HOLDFAST_COMBINATIONS", "10")))
MAILS = 6


class Setup:
    """Configures a domain of its own, and remembers what it has done."""

    def __init__(self, server, seed):
        self.server, self.random = server, random.Random(seed)
        self.domain = f"d{seed}.example"
        self.users = [f"u{i}@{self.domain}" for i in range(5)]
        self.outside = [f"o{i}@far{seed}.example" for i in range(3)]
        self.sender = f"sender@{self.domain}"
        self.leads_to = {}  # aliases and forwards
        self.redirects = collections.defaultdict(list)  # by Sieve
        self.files_for = {}  # the owner of the shared folder that a script names
        self.discarding, self.refusing = set(), set()
        self.rule_discards, self.rule_junks, self.rule_redirects = set(), set(), {}
        server.add_domain(self.domain)
        for user in [*self.users, self.sender]:
            server.add_user(user)
        server.remote.replies[self.outside[0]] = "550 5.1.1 No such user"
        self.add_aliases()
        self.add_scripts()
        self.add_rules()
        self.limit_users()

    def chance(self, share):
        return self.random.random() < share

    def alias(self, address, targets):
        self.server.api("PUT", f"/v1/aliases/{address}", {"targets": targets})
        self.leads_to[address] = targets

    def add_aliases(self):
        self.group = f"team@{self.domain}"
        self.alias(self.group, self.random.sample(self.users, 4) + self.outside[1:2] * self.chance(0.4))
        self.alias(f"all@{self.domain}", [self.group, *self.random.sample(self.users + self.outside, 2)])
        self.alias(f"*@{self.domain}", [self.random.choice([*self.users, self.group])])
        # A forward leads only to later users, because the server refuses loops.
        for i, user in enumerate(self.users):
            if self.chance(0.3):
                targets = self.random.sample(self.users[i + 1 :] + self.outside, 2) + [user] * self.chance(0.7)
                self.server.api("PUT", f"/v1/users/{user}/forward", {"targets": targets})
                self.leads_to[user] = targets
        self.addresses = [*self.users, self.group, f"all@{self.domain}", f"anything@{self.domain}"]

    def shared_filing(self, user):
        owner = self.files_for[user] = self.random.choice([other for other in self.users if other != user])
        with self.server.imap(owner) as client:
            client.create("Team")
            if self.chance(0.6):
                assert client.setacl("Team", user, self.random.choice(["lrsip", "lr"]))[0] == "OK"
        return f'fileinto :create "Other Users/{owner}/Team";'

    def redirect(self, user, address, tag):
        self.redirects[user].append(address)
        return f'redirect {tag} "{address}";'

    def script_of(self, user):
        kind = self.random.choice(["none", "folder", "shared", "shared", "redirect", "vacation", "reject", "discard"])
        if kind == "shared":
            return self.shared_filing(user)
        if kind == "redirect":
            targets = self.random.sample([*self.users, *self.outside, self.group], 2)
            return "".join(self.redirect(user, to, self.random.choice(["", ":copy"])) for to in targets)
        if kind == "discard":
            self.discarding.add(user)
        if kind == "reject":
            self.refusing.add(user)
        texts = {"folder": 'fileinto :create "A/B";', "vacation": 'vacation "Away";', "reject": 'ereject "No";'}
        return {**texts, "discard": "discard;", "none": "keep;"}[kind]

    def add_scripts(self):
        all_copy_to_group = self.chance(0.25)
        for user in self.users:
            script = self.redirect(user, self.group, ":copy") if all_copy_to_group else self.script_of(user)
            put_script(self.server, f'require ["fileinto", "mailbox", "copy", "vacation", "ereject"]; {script}', user)

    def add_rules(self):
        rules = ["- {name: large, stage: data, if: {size_over: 4K}, then: reject}"]
        for i, address in enumerate(self.random.sample(self.users + self.outside, 3)):
            other = self.random.choice(self.users)
            actions = ["reject", "discard", "store", "store", "junk", f"redirect: {other}", f"copy: {other}"]
            action = self.random.choice([*actions, "add_header: {X-Seen: here}", "bounce"])
            rules.append(f"- {{name: r{i}, stage: data, if: {{recipient: {address}}}, then: [{action}]}}")
            if action == "discard":
                self.rule_discards.add(address)
            elif action == "junk":
                self.rule_junks.add(address)
            elif action.startswith("redirect"):
                self.rule_redirects[address] = other
        self.server.use("\n".join(rules))

    def limit_users(self):
        for user in [user for user in self.users if self.chance(0.15)]:
            self.refusing.add(user)
            self.server.api("PUT", f"/v1/users/{user}/quota", {"bytes": 100, "count": 0})
        self.disabled = [user for user in self.users if self.chance(0.15)]
        self.set_enabled(False)

    def set_enabled(self, enabled):
        for user in self.disabled:
            self.server.api("PUT", f"/v1/users/{user}/enabled", {"enabled": enabled})

    def expand(self, address):
        if address.startswith("anything@"):
            address = f"*@{self.domain}"
        targets = self.leads_to.get(address, [address])
        if address in self.disabled:  # a suspended forward leaves the mail in the mailbox
            targets = [address if target in self.outside else target for target in targets]
        return {final for target in targets for final in ([target] if target == address else self.expand(target))}


class Sent:
    """One mail. `accepted` are the addresses for which the server has taken responsibility."""

    def __init__(self, setup, number):
        self.setup, server, chosen = setup, setup.server, setup.random
        self.subject = f"mail-{number}-{setup.domain}"
        self.protocol = chosen.choice(["smtp", "smtp", "lmtp", "submission", "jmap"])
        self.is_submitted = self.protocol in ("submission", "jmap")
        self.sender = setup.sender if self.is_submitted else f"stranger@far-{setup.domain}"
        reachable = setup.addresses + setup.outside * self.is_submitted
        self.recipients = chosen.sample(reachable, chosen.choice([1, 1, 2, 3]))
        fields = f"To: {self.recipients[0]}\r\n" + f"Message-ID: <{self.subject}@a>\r\n" * setup.chance(0.8)
        self.content = message(self.subject, self.sender, "text\r\n" * (1000 if setup.chance(0.25) else 1), fields)
        self.replacement = chosen.choice(setup.users) if self.protocol != "lmtp" and setup.chance(0.4) else None
        server.milter.reset()
        if self.replacement:
            server.milter.at_end(packet("-", f"<{self.recipients[0]}>"), packet("+", f"<{self.replacement}>"))
        self.accepted = self.by_jmap() if self.protocol == "jmap" else self.by_smtp()
        if self.replacement and self.recipients[0] in self.accepted:
            self.accepted[0] = self.replacement

    def by_jmap(self):
        user = Jmap(self.setup.server, self.sender)
        created = try_send(user, store(user, self.content), envelope=envelope(self.sender, self.recipients))
        return list(self.recipients) if "id" in created else []

    def by_smtp(self):
        server = self.setup.server
        with server.submission(self.sender) if self.is_submitted else getattr(server, self.protocol)() as client:
            client.ehlo()
            assert client.mail(self.sender)[0] == 250
            named = [address for address in self.recipients if client.rcpt(address)[0] == 250]
            if not named:
                return []
            codes = [client.data(self.content)[0]]
            codes += [client.getreply()[0] if self.protocol == "lmtp" else codes[0] for _ in named[1:]]
        return [address for address, code in zip(named, codes, strict=True) if code == 250]


class Evidence:
    """Where each subject has turned up, as clients and the relay see it."""

    def __init__(self, setup):
        self.setup, server = setup, setup.server
        self.copies = collections.Counter()  # by subject, address and folder
        self.bounced = set()
        for user in [*setup.users, setup.sender]:
            self.read_account(user)
        for mail in server.remote.mails:
            for address in mail.recipients:
                self.add(mail.content, address, "")
        for held in server.api("GET", "/v1/repositories/quarantine/mails?limit=1000")["mails"]:
            self.copies.update((held["subject"], address, "quarantine") for address in held["recipients"])

    def add(self, content, address, folder):
        parsed = email.message_from_bytes(content, policy=email.policy.default)
        if parsed.get_content_type() == "multipart/report":
            subject = re.search(rb"Subject: (mail-\S+)", content)[1].decode()
            self.bounced |= {(subject, failed) for failed in statuses(parsed)}
        else:
            self.copies[parsed["Subject"], address, folder] += 1

    def read_account(self, user):
        server, seen = self.setup.server, 0
        stored = sum(folder["messages"] for folder in server.folders(user).values())
        with server.imap(user) as client:
            names = [line.decode().split(' "/" ')[1] for line in client.list()[1] if b"Noselect" not in line]
            for name in names:
                if name.startswith('"Other Users/') or client.select(name, readonly=True)[1] == [b"0"]:
                    continue
                for part in client.fetch("1:*", "(BODY.PEEK[])")[1][::2] if client.state == "SELECTED" else []:
                    self.add(part[1], user, name.strip('"'))
                    seen += 1
        assert seen == stored, f"IMAP shows {seen} of the {stored} messages of {user}"
        assert len(Jmap(server, user).call("Email/query")["ids"]) == stored

    def has(self, subject, address):
        return any(key[:2] == (subject, address) for key in self.copies)

    def accounts_for(self, subject, given, final, passed=frozenset()):
        """For one final target of an address. A rule for a recipient applies to either of the two."""
        setup = self.setup
        if self.has(subject, final) or (subject, setup.files_for.get(final), "Team") in self.copies:
            return True
        if final in setup.discarding or {given, final} & setup.rule_discards:
            return True
        # A report does not reveal the account behind an address.
        if (subject, final) in self.bounced or (final in setup.refusing and (subject, given) in self.bounced):
            return True
        # A repository lists a recipient with one target as it was given.
        if (subject, given, "quarantine") in self.copies and len(setup.expand(given)) == 1:
            return True
        # Junk is not forwarded, and stays with the user whose forward it is.
        if final in setup.outside and {given, final} & setup.rule_junks:
            owners = [user for user in setup.users if final in setup.leads_to.get(user, [])]
            if any((subject, user, "Junk") in self.copies for user in owners):
                return True
        if final in passed:
            return False  # mail that only goes round is nowhere
        by_rule = [(given, setup.rule_redirects[one]) for one in {given, final} if one in setup.rule_redirects]
        by_script = [(target, target) for target in setup.redirects[final]]
        return any(
            self.accounts_for(subject, named, one, passed | {final})
            for named, target in by_rule + by_script
            for one in setup.expand(target)
        )


def settle(server):
    until(lambda: not queued(server) and not queued(server))


def release_all(server):
    """A release fails for a recipient whose mailbox is full, and the mail then stays."""
    for held in server.api("GET", "/v1/repositories/quarantine/mails?limit=1000")["mails"]:
        path = f"/v1/repositories/quarantine/mails/{held['id']}/release"
        assert control.request(server.data, "POST", path)[0] in (204, 409)


@pytest.mark.parametrize("seed", SEEDS)
def test_accepted_mail_is_somewhere_and_does_not_multiply(site, seed):
    setup = Setup(site, seed)
    mails = [Sent(setup, number) for number in range(MAILS)]
    settle(site)
    release_all(site)
    settle(site)
    setup.set_enabled(True)
    evidence = Evidence(setup)
    redirect_count = sum(map(len, setup.redirects.values()))
    assert any(mail.accepted for mail in mails)
    for mail in mails:
        for recipient in mail.accepted:
            lost = [one for one in setup.expand(recipient) if not evidence.accounts_for(mail.subject, recipient, one)]
            assert not lost, f"{mail.subject} by {mail.protocol} to {recipient} is nowhere for {lost}"
        bound = 2 * (len(mail.recipients) + 1) + redirect_count
        most = max((count for key, count in evidence.copies.items() if key[0] == mail.subject), default=0)
        assert most <= bound, f"{mail.subject} has multiplied to {most} copies"
