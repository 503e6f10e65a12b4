"""Two tenants and the operator act at random, and mark every text that they write. After each step, each tenant reads
all that it can. It may find another's marker only if that was sent to it, or came with a domain's accounts."""

import collections
import itertools
import json
import random
import re
import urllib.parse

import pytest

from support import control, tasks
from support.backups import back_up, backing_up
from support.console import call
from support.jmap import basic, fetch
from support.provider import running_provider
from support.sending import message
from support.sieve import ManageSieve, listening

MARKER = re.compile(r"zq[a-z]+[0-9]+z")
UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
DOMAINS = [f"{name}.home.test" for name in ("red", "green", "blue")]
# Everybody writes to this domain, and a tenant may claim it without proof.
FAMOUS = "famous.away.test"
STAFF = "staff@example.org"
RULES = "- {name: suspect, stage: data, if: {header: {name: Subject, contains: suspect}}, then: {store: quarantine}}\n"


class Tenant:
    def __init__(self, name):
        self.name, self.token, self.may_see = name, None, set()
        self.ids = set()  # that it has read, and can ask about


class World:
    def __init__(self, server, seed):
        self.server, self.random, self.numbers = (server, random.Random(seed), itertools.count())
        self.probes = random.Random(seed)  # chooses which stranger a tenant asks about
        self.tenants = {name: Tenant(name) for name in ("shop", "firm")}
        self.owners = {}  # of the domains that exist, apart from the operator's
        self.held = collections.defaultdict(set)  # the markers that a user or a domain takes along in a transfer
        self.saved = {}  # those of the users in the last backup
        self.waiting = []  # queued mail: its recipient, its marker, its sender, and the sender's tenant
        self.found, self.answered = set(), set()
        self.operations = control.get(server.data, "/openapi.json")["paths"]
        server.add_user(STAFF)
        server.receiver.script["RCPT"] = lambda line: "slow" in line and "450 4.2.0 Later"
        for domain, name in zip(DOMAINS, itertools.cycle(self.tenants)):
            self.add_domain(name, domain)

    # ---- The model ----

    def users(self, tenant=None):
        return [f"ann@{domain}" for domain, owner in sorted(self.owners.items()) if tenant in (None, owner)]

    def owner_of(self, name):
        return self.owners.get(name.rpartition("@")[2])

    def mark(self, author, *holders):
        marker = f"zq{author.name if author else 'operator'}{next(self.numbers)}z"
        self.show(marker, author)
        for holder in holders:
            self.held[holder].add(marker)
        return marker

    def show(self, marker, tenant):
        if tenant:
            tenant.may_see.add(marker)

    def ask(self, tenant, method, path, body=None):
        return call(self.server.port("admin"), f"Bearer {tenant.token}", method, path, body)

    def do(self, tenant, method, path, body=None):
        status, answer = self.ask(tenant, method, path, body)
        assert status < 300, (path, answer)
        return answer

    def add_domain(self, name, domain, *options):
        tenant = self.owners[domain] = self.tenants[name]
        self.server.ctl("tenant", "add", name, domain, *options)
        tenant.token = tenant.token or self.server.ctl_json("token", "create", name, "admin", "--tenant", name)["token"]
        self.server.add_user(f"ann@{domain}")

    def forget(self, domain):
        del self.owners[domain]
        for holder in domain, f"ann@{domain}":
            self.held.pop(holder, None)

    # ---- What they do ----

    def send(self):
        sender = self.random.choice([user for user in self.users() if FAMOUS not in user] + [STAFF, None])
        local = [f"{name}@{domain}" for domain in self.owners if domain != FAMOUS for name in ("ann", "desk", "nobody")]
        marker = self.mark(sender and self.owner_of(sender))
        far = [f"{name}@{FAMOUS}" for name in ("ann", f"slow{marker}")] * 5 * bool(sender)
        to = self.random.choice([*local, *far, STAFF])
        is_suspect = self.random.random() < 0.25
        if to.startswith("slow") and not is_suspect:
            self.waiting.append((to, marker, sender, self.owner_of(sender)))
        if FAMOUS not in to:
            self.show(marker, self.owner_of(to))
            for step in control.get(self.server.data, f"/v1/addresses/{to}")["steps"]:
                if step["rule"] in ("user", "forward"):
                    self.show(marker, self.owner_of(step["address"]))
                    self.held[step["address"]].add(marker)

        author = sender or "stranger@far.away.test"
        with self.server.submission(sender) if sender else self.server.smtp() as client:
            client.ehlo_or_helo_if_needed()
            client.mail(author)
            if client.rcpt(to)[0] == 250:
                assert (
                    client.data(message(f"{marker} {'suspect' * is_suspect}", author, body=f"{marker}\r\n"))[0] == 250
                )

    def bounce(self):
        """Only a sender who is still with the same tenant may get the mail back."""
        for to, marker, sender, tenant in self.waiting:
            self.server.ctl("queue", "bounce", "--recipient", to)
            if self.owner_of(sender) is tenant:
                self.held[sender].add(marker)
        self.waiting.clear()

    def configure(self):
        user = self.random.choice(self.users())
        tenant, domain, url = (self.owner_of(user), user.partition("@")[2], f"/v1/users/{user}")
        marker = self.mark(tenant, user)
        self.do(
            tenant,
            *self.random.choice(
                [
                    ("PUT", f"{url}/forward", {"targets": [f"{marker}@{FAMOUS}"], "keep_copy": True}),
                    ("PUT", f"{url}/forward", {"targets": [f"slow{marker}@{FAMOUS}"], "keep_copy": True}),
                    (
                        "PUT",
                        f"/v1/aliases/desk@{domain}",
                        {"targets": [self.random.choice(self.users()), f"{marker}@{FAMOUS}"]},
                    ),
                    ("POST", f"{url}/folders", {"path": marker}),
                    ("PUT", f"{url}/sieve/main", {"source": f"# {marker}\r\nkeep;", "activate": True}),
                    ("PUT", f"{url}/vacation", {"enabled": False, "subject": marker, "text": marker}),
                    ("POST", f"{url}/app-passwords", {"name": marker}),
                    ("PUT", f"{url}/drop-list/{marker}.test"),
                    ("PUT", f"/v1/domains/{domain}/allow-list/{marker}.test"),
                    ("PUT", f"/v1/domains/{domain}/patterns", {"pattern": marker, "target": user}),
                ]
            ),
        )

    def delete_and_undelete(self):
        user = self.random.choice(self.users())
        tenant = self.owner_of(user)
        self.do(tenant, "DELETE", f"/v1/users/{user}/messages?mailbox=INBOX")
        if self.random.random() < 0.5:
            tasks.end_of(self.server, self.do(tenant, "POST", f"/v1/users/{user}/restore-vault", {"to": user})["id"])

    def claim_a_domain(self):
        if free := [domain for domain in (FAMOUS, *DOMAINS) if domain not in self.owners]:
            domain = self.random.choice(free)
            self.add_domain(self.random.choice(sorted(self.tenants)), domain, *["--elsewhere"] * (domain == FAMOUS))

    def transfer_a_domain(self):
        domain = self.random.choice(sorted(self.owners))
        [new] = [one for one in self.tenants.values() if one is not self.owners[domain]]
        self.server.ctl("tenant", "release", self.owners[domain].name, domain)
        self.server.ctl("tenant", "add", new.name, domain, "--take-over")
        self.owners[domain] = new
        new.may_see |= self.held[domain] | self.held[f"ann@{domain}"]
        new.token = (
            new.token or self.server.ctl_json("token", "create", new.name, "admin", "--tenant", new.name)["token"]
        )

    def give_up_a_domain(self):
        domain = self.random.choice(sorted(self.owners))
        self.server.ctl("user", "remove", f"ann@{domain}")
        self.server.ctl("alias", "remove", f"desk@{domain}", check=False)
        self.server.ctl("domain", "remove", domain)
        self.forget(domain)
        self.claim_a_domain()

    def depart(self):
        """A stranger then takes the name."""
        name = self.random.choice(sorted(self.tenants))
        if self.tenants[name].token:
            self.server.ctl("tenant", "remove", name, "--everything")
        for user in self.users(self.tenants[name]):
            self.forget(user.partition("@")[2])
        self.tenants[name] = Tenant(name)
        self.claim_a_domain()

    def back_up(self):
        back_up(self.server)
        self.saved = {user: set(self.held[user]) for user in self.users()}

    def restore(self):
        """The operator does not know whose the address was, and relies on the refusal."""
        if not self.saved:
            return self.back_up()
        source = self.random.choice(sorted(self.saved))
        target = source if source in self.users() and self.random.random() < 0.7 else self.random.choice(self.users())
        if not self.server.ctl("restore-account", source, "--to", target, "--scripts", check=False).returncode:
            self.held[target] |= self.saved[source]
        return None

    def step(self):
        weights = {self.send: 12, self.configure: 6, self.delete_and_undelete: 1, self.claim_a_domain: 3}
        weights |= {
            self.transfer_a_domain: 2,
            self.give_up_a_domain: 2,
            self.depart: 1,
            self.back_up: 1,
            self.restore: 3,
            self.bounce: 2,
        }
        [action] = self.random.choices(list(weights), list(weights.values()))
        action()
        self.server.settle()
        return action.__name__

    # ---- What a tenant can read ----

    def values_for(self, tenant, name, path):
        """A route with a new kind of parameter fails here, until it is given values."""
        foreign = self.probes.choice([user for user in [*self.users(), STAFF] if self.owner_of(user) is not tenant])
        users = [*self.users(tenant), foreign]
        domains = [user.partition("@")[2] for user in users]
        own_ids = sorted(tenant.ids)[-3:]
        if name == "task":
            return [one["id"] for one in control.get(self.server.data, "/v1/tasks")["tasks"] if one["subject"]][-4:]
        return {
            "address": [f"desk@{domain}" for domain in domains] if "/aliases/" in path else users,
            "account": users + own_ids,
            "domain": domains,
            "scope": [*domains, *users, "all"],
            "tenant": sorted(self.tenants),
            "mailbox": ["INBOX"],
            "uid": ["1", "2"],
            "script": ["main"],
            "selector": ["none"],
            "message": own_ids,
            "since_us": ["1"],
        }[name]

    def read_route(self, tenant, path):
        operation = self.operations[path]["get"]
        parameters = [one for one in operation["parameters"] if one.get("required") or one["name"] == "mailbox"]
        for values in itertools.product(*(self.values_for(tenant, one["name"], path) for one in parameters)):
            given = list(zip(parameters, values, strict=True))
            url = path.format(**{one["name"]: value for one, value in given})
            query = {one["name"]: value for one, value in given if one["in"] == "query"}
            while query is not None:
                status, answer = self.ask(tenant, "GET", url + "?" * bool(query) + urllib.parse.urlencode(query))
                assert status in (200, 403, 404, 422), (url, answer)
                if status == 200:
                    self.answered.add(path)
                    tenant.ids |= set(UUID.findall(str(answer))) if "vault" in path else set()
                yield url, str(answer)
                after = isinstance(answer, dict) and answer.get("next")
                query = query | {"after": after} if after else None

    def read_protocols(self, user):
        with self.server.imap(user) as client:
            folders = client.list()[1]
            yield "IMAP", str(folders)
            for folder in folders:
                status, [count] = client.select(folder.decode().rpartition('"/" ')[2], readonly=True)
                if status == "OK" and int(count):
                    yield "IMAP", str(client.fetch("1:*", "BODY.PEEK[]"))

        client = self.server.pop3(user)
        yield ("POP3", str([client.retr(number + 1) for number in range(client.stat()[0])]))
        client.quit()

        with ManageSieve(self.server, user) as client:
            yield ("ManageSieve", str([client.ask("LISTSCRIPTS"), client.ask('GETSCRIPT "main"')]))

        headers = {"Authorization": basic(user), "Content-Type": "application/json"}
        session = json.loads(fetch(self.server, "GET", "/jmap/session", headers=headers).body)
        methods = "Email/get", "Mailbox/get", "Identity/get", "VacationResponse/get"
        calls = [[method, {"accountId": account}, "0"] for account in session["accounts"] for method in methods]
        body = json.dumps({"using": list(session["capabilities"]), "methodCalls": calls})
        reply = fetch(self.server, "POST", urllib.parse.urlparse(session["apiUrl"]).path, body, headers)
        assert reply.status == 200
        yield "JMAP", f"{session} {reply.body}"

    def read_all(self, tenant):
        for route in self.do(tenant, "GET", "/v1/caller")["routes"]:
            method, path = route.split()
            if method == "GET" and path != "/openapi.json":
                yield from self.read_route(tenant, path)
        for user in self.users(tenant):
            yield (
                "a lockdown's preview",
                str(self.do(tenant, "POST", f"/v1/users/{user}/lockdown", {"preview": True})),
            )
            yield from self.read_protocols(user)

    def check(self, history):
        for tenant in (one for one in self.tenants.values() if one.token):
            for place, text in self.read_all(tenant):
                markers = set(MARKER.findall(text))
                self.found |= {place for _ in markers}
                assert markers <= tenant.may_see, (
                    f"{tenant.name} reads {markers - tenant.may_see} in {place} after {history}"
                )


@pytest.mark.parametrize(
    ("seed", "steps"), [(1, 25), *(pytest.param(seed, 100, marks=pytest.mark.full) for seed in range(2, 6))]
)
def test_no_tenant_reads_anothers_marker(tmp_path, seed, steps):
    (tmp_path / "rules.yaml").write_text(RULES)
    with running_provider(tmp_path, backing_up(tmp_path) | {"rules.file": tmp_path / "rules.yaml"}) as server:
        server.settings |= listening(server) | {"pop3.listen": f"127.0.0.1:{server.port('pop3')}"}
        server.restart()
        world, history = World(server, seed), []
        for _ in range(steps):
            history.append(world.step())
            world.check(history)
        # The reading itself works.
        assert {"/v1/mail-log", "/v1/queue/mails", "IMAP", "POP3", "JMAP"} <= world.found
        assert len(world.answered) > 40
