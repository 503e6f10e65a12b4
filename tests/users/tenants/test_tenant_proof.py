"""Two tenants and the operator act at random, and mark every text that they write. After each step, each tenant reads
all that it can. It may find another's marker only if that was sent to it, or came with a domain's accounts."""

import base64
import collections
import contextlib
import imaplib
import itertools
import json
import random
import re
import time
import types
import urllib.parse

import pytest

from admin.interrupted import company, route_examples
from admin.interrupted.faults import Response
from support import control, tasks
from support.backups import back_up, backing_up
from support.console import call
from support.jmap import basic, fetch
from support.provider import log_in_for, running_provider
from support.sending import message
from support.server import PASSWORD
from support.sieve import ManageSieve, listening

MARKER = re.compile(r"zq[a-z]+[0-9]+z")
UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
DOMAINS = [f"{name}.home.test" for name in ("red", "green", "blue")]
# Everybody writes to this domain, and a tenant may claim it without proof.
FAMOUS = "famous.away.test"
STAFF = "staff@example.org"
NO_ID = "01900000-0000-7000-8000-000000000000"
RULES = "- {name: suspect, stage: data, if: {header: {name: Subject, contains: suspect}}, then: {store: quarantine}}\n"


class Tenant:
    def __init__(self, name):
        self.name, self.token, self.may_see = name, None, set()
        self.ids = set()  # that it has read, and can ask about


class Translator:
    """Stands for the server in an example of the interruption checker. A tenant sends the example's request, about
    `user` instead of Alice and `other` instead of her colleagues, and with a marker in its texts."""

    def __init__(self, world, tenant, user, other):
        self.world, self.tenant, self.status = world, tenant, None
        self.names = {company.ALICE: user, company.BOB: other, company.CAROL: other, company.BOSS: user}
        self.names |= dict.fromkeys(("example.org", company.PLAIN_DOMAIN), user.partition("@")[2])
        self.names |= {"far@example.net": f"far@{FAMOUS}", "Work": "INBOX"}
        self.marker = world.mark(tenant, *[user] * (world.owner_of(user) is tenant))

    def translate(self, text):
        return re.sub("|".join(map(re.escape, self.names)), lambda name: self.names[name[0]], text)

    def ask(self, method, path, body=None):
        body = json.loads(self.translate(json.dumps(body)))
        for field, value in (body or {}).items():
            if field in ("name", "note", "text", "path", "pattern", "expression"):
                body[field] += self.marker
            elif field in ("content", "file") and isinstance(value, str):
                body[field] = company.encoded(self.translate(base64.b64decode(value).decode()))
        path = self.translate(path).replace("more@", f"{self.marker}@")
        self.status, answer = self.world.ask(self.tenant, method, path, body)
        assert self.status < 500 and set(MARKER.findall(str(answer))) <= self.tenant.may_see, (path, answer)
        return Response(self.status, answer, "")

    def await_task(self, task):
        return tasks.end_of(self.world.server, task)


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
        self.examples, self.changed = [], set()  # those that are still to come, and the routes that have succeeded
        self.sessions = []  # each with the tenant that has opened it
        self.redirects = collections.defaultdict(set)  # where each user's scripts have sent mail
        self.quarantined = {}  # by marker: the recipient, and its tenant then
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
        welcome = {"mailbox": "INBOX", "content": company.encoded(company.mail(self.mark(tenant, f"ann@{domain}")))}
        self.do(tenant, "POST", f"/v1/users/ann@{domain}/messages", welcome)

    def forget(self, domain):
        del self.owners[domain]
        for holder in domain, f"ann@{domain}":
            self.held.pop(holder, None)

    def arrive(self, marker, to, is_stored=True, seen=()):
        self.show(marker, self.owner_of(to))
        for step in control.get(self.server.data, f"/v1/addresses/{to}")["steps"]:
            if step["rule"] not in ("user", "forward"):
                continue
            self.show(marker, self.owner_of(address := step["address"]))
            if is_stored and address not in seen:
                self.held[address].add(marker)
                for target in self.redirects[address]:
                    self.arrive(marker, target, seen=(*seen, address))

    def listed(self, kind, domain):
        return [one["address"] for one in control.get(self.server.data, f"/v1/{kind}?domain={domain}")[kind]]

    def reinstate(self, user):
        """The operator undoes whatever would keep the other actions from using this user."""
        domain = user.partition("@")[2]
        for newcomer in set(self.listed("users", domain)) - {user}:
            self.server.ctl("user", "rename", newcomer, user, check=False)
            self.server.ctl("user", "remove", newcomer, check=False)
        if user not in self.listed("users", domain):
            self.server.add_user(user)
        control.request(self.server.data, "DELETE", f"/v1/aliases/new@{domain}")
        control.request(self.server.data, "DELETE", f"/v1/retention/{user}/hold")
        control.succeed(self.server.data, "PUT", f"/v1/domains/{domain}/two-step", {"required": False})
        try:
            self.server.imap(user).logout()
        except imaplib.IMAP4.error:
            control.request(self.server.data, "DELETE", f"/v1/users/{user}/totp")
            control.succeed(self.server.data, "PUT", f"/v1/users/{user}/password", {"password": PASSWORD})
            control.succeed(self.server.data, "POST", f"/v1/users/{user}/enable")
            control.succeed(self.server.data, "DELETE", f"/v1/users/{user}/locks")

    def ids_of(self, user):
        """For the examples' paths."""
        ids = {"offer": json.loads(control.succeed(self.server.data, "POST", f"/v1/users/{user}/totp"))}
        ids["search"] = NO_ID
        lists = {"deleted": "vault", "app_password": "app-passwords", "user_token": "tokens", "identity": "identities"}
        for name, route in lists.items():
            text = control.succeed(self.server.data, "GET", f"/v1/users/{user}/{route}")
            ids[name] = (UUID.findall(text) or [NO_ID])[-1]
        ids["throwaway"] = "none@example.org"
        return ids | {"clock": types.SimpleNamespace(now=time.time), "kept": NO_ID, "token": NO_ID, "made": NO_ID}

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
            self.arrive(marker, to, not is_suspect)
            if is_suspect:
                self.quarantined[marker] = to, self.owner_of(to)
            elif sender:
                self.held[sender].add(marker)  # a forward or a redirect may return it at once

        author = sender or "stranger@far.away.test"
        with self.server.submission(sender) if sender else self.server.smtp() as client:
            client.ehlo_or_helo_if_needed()
            client.mail(author)
            if client.rcpt(to)[0] == 250:
                assert (
                    client.data(message(f"{marker} {'suspect' * is_suspect}", author, body=f"{marker}\r\n"))[0] == 250
                )

    def bounce(self):
        """Only a sender who is still with the same tenant may get the mail back, and redirect it."""
        for to, marker, sender, tenant in self.waiting:
            self.server.ctl("queue", "bounce", "--recipient", to, check=False)
            if self.owner_of(sender) is tenant:
                self.arrive(marker, sender)
        self.waiting.clear()

    def use_a_route(self):
        """Each route that a tenant has comes once before any comes again, and is also tried on a stranger."""
        user = self.random.choice(self.users())
        tenant, other = self.owner_of(user), self.random.choice([one for one in [*self.users(), STAFF] if one != user])
        if not self.examples:
            routes = {route.replace("/v1/", "") for route in self.do(tenant, "GET", "/v1/caller")["routes"]}
            routes -= set(itertools.chain(*route_examples.WITHOUT_EXAMPLE.values()))
            self.examples = [one for one in route_examples.EXAMPLES if one.covers in routes]
            assert {one.covers for one in self.examples} == {one for one in routes if not one.startswith("GET")}
            self.random.shuffle(self.examples)
        example = self.examples.pop()

        stranger = self.random.choice([one for one in [*self.users(), STAFF] if self.owner_of(one) is not tenant])
        for subject in stranger, user:
            translator = Translator(self, tenant, subject, other if subject == user else stranger)
            with example.begin(translator, self.ids_of(subject)) as run:
                run()
            assert subject == user or "{" not in example.covers or translator.status >= 400, example.name
        if translator.status < 300:
            self.changed.add(example.covers)
        if "restore" in example.covers and self.owner_of(other) is tenant:
            self.held[other] |= self.held[user]
        if "bounce" in example.covers:
            self.bounce()
        self.reinstate(user)

    def use_routes(self):
        for _ in range(10):
            self.use_a_route()

    def pass_mail_on(self):
        user, other = self.random.choices(self.users(), k=2)
        tenant, url = self.owner_of(user), f"/v1/users/{user}"
        far = f"{self.random.choice(['', 'slow'])}{self.mark(tenant, user)}@{FAMOUS}"
        way = self.random.choice(["forward", "alias", "redirect"])
        if way == "forward":
            # While a tenant has that domain, the target is local and does not exist.
            status, answer = self.ask(tenant, "PUT", f"{url}/forward", {"targets": [far], "keep_copy": True})
            assert status < 300 or (FAMOUS in self.owners and "reaches nobody" in answer["detail"]), answer
        elif way == "alias":
            self.do(tenant, "PUT", f"/v1/aliases/{user.replace('ann@', 'desk@')}", {"targets": [other, far]})
        else:
            source = f'redirect "{far}"; redirect "{other}"; keep;'
            self.do(tenant, "PUT", f"{url}/sieve/main", {"source": source, "activate": True})
            self.redirects[user] |= {other} - {f"ann@{FAMOUS}"}

    def open_sessions(self):
        for owner in self.users():
            tenant = self.owner_of(owner)
            actor = self.random.choice(self.users(tenant))
            if actor != owner:
                self.do(tenant, "PUT", f"/v1/users/{owner}/delegates/{actor}")
            self.sessions.append((tenant, log_in_for(self.server, actor, owner)))

    def release_the_quarantine(self):
        """The operator relies on the refusal for an address that has changed hands."""
        for mail in control.get(self.server.data, "/v1/repositories/quarantine/mails")["mails"]:
            url = f"/v1/repositories/quarantine/mails/{mail['id']}"
            marker = MARKER.findall(control.succeed(self.server.data, "GET", f"{url}/content"))[-1]
            to, tenant = self.quarantined.get(marker, (None, None))
            if to and self.owner_of(to) is tenant:
                self.arrive(marker, to)
            control.request(self.server.data, "POST", f"{url}/release")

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
        self.server.ctl("tenant", "add", new.name, domain, "--take-over", "--keep-access")
        self.owners[domain] = new
        new.may_see |= self.held[domain] | self.held[f"ann@{domain}"]
        new.token = (
            new.token or self.server.ctl_json("token", "create", new.name, "admin", "--tenant", new.name)["token"]
        )

    def give_up_a_domain(self):
        domain = self.random.choice(sorted(self.owners))
        self.server.ctl("user", "remove", f"ann@{domain}")
        for alias in self.listed("aliases", domain):
            self.server.ctl("alias", "remove", alias)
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
        weights = {self.send: 12, self.pass_mail_on: 4, self.delete_and_undelete: 1, self.claim_a_domain: 3}
        weights |= {
            self.transfer_a_domain: 2,
            self.give_up_a_domain: 2,
            self.depart: 1,
            self.back_up: 1,
            self.restore: 3,
            self.bounce: 2,
            self.use_routes: 6,
            self.open_sessions: 2,
            self.release_the_quarantine: 2,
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
        if name in ("search", "hit"):
            return self.searched[name]
        return {
            "address": [f"desk@{domain}" for domain in domains] if "/aliases/" in path else users,
            "account": users + own_ids,
            "domain": domains,
            "scope": [*domains, *users, "all"],
            "tenant": sorted(self.tenants),
            "mailbox": ["INBOX"],
            "uid": ["1", "2"],
            "last_uid": ["2"],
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

    def search_all(self, tenant):
        """Notes the newest searches, which are its own and another tenant's, and one of its hits."""
        body = {"scope": f"tenant:{tenant.name}", "terms": ["text:@"], "deleted": True}
        status, started = self.ask(tenant, "POST", "/v1/mail-searches", body)
        assert status in (201, 422), started
        hits = []
        if status == 201:
            tasks.end_of(self.server, started["id"])
            hits = self.do(tenant, "GET", f"/v1/mail-searches/{started['search']}/hits")["hits"]
        searches = control.get(self.server.data, "/v1/mail-searches")["searches"]
        self.searched = {"search": [one["search"] for one in searches[:2]], "hit": [one["id"] for one in hits[-1:]]}

    def read_all(self, tenant):
        self.search_all(tenant)
        for client in (client for opener, client in self.sessions if opener is tenant):
            with contextlib.suppress(imaplib.IMAP4.abort, OSError):
                if int(client.select(readonly=True)[1][0]):
                    yield "an open session", str(client.fetch("1:*", "BODY.PEEK[]"))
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
        world.open_sessions()
        world.check(history)
        for _ in range(steps):
            history.append(world.step())
            world.check(history)
        # The reading itself works.
        assert {"/v1/mail-log", "/v1/queue/mails", "IMAP", "POP3", "JMAP", "an open session"} <= world.found
        assert len(world.answered) > 40 and len(world.changed) > 10
