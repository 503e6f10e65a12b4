"""An example of each route that changes something, and of each kind of task."""

import functools
import hashlib

from admin.interrupted.company import (
    ALICE,
    BOB,
    BOSS,
    CALENDAR_OWNER,
    CAROL,
    NEW_DOMAIN,
    NEW_PASSWORD,
    NEWCOMER,
    PLAIN_DOMAIN,
    TEAM,
    encoded,
    mail,
)
from admin.interrupted.operations import await_tasks, route, task
from support import totp
from support.console import call
from support.old_servers import MASTER, MASTER_PASSWORD
from support.patience import until
from support.server import PASSWORD

# What cannot be interrupted on one server with the embedded engine, and where its interruptions are tested.
WITHOUT_EXAMPLE = {
    "requires Cassandra; see tests/engines": [
        "PUT consistency/{kind}/pin",
        "DELETE consistency/{kind}/pin",
        "POST data-centers/{data_center}/drain",
        "POST data-centers/{data_center}/failover",
        "POST data-centers/{data_center}/rejoin",
        "POST users/{address}/move",
        "reconcile",
        "scrub-part",
        "backup-part",
    ],
    "requires an object store; see test_content_fault_table.py": ["move-content", "empty-fallback"],
    "requires a key; see tests/storage/stores/test_encryption.py": ["POST store/encrypt", "encrypt"],
    "changes no row; see tests/storage/stores/test_distant_bucket.py": ["POST users/{address}/imports/uploads"],
    "one step of holdfastctl's copy to another engine; see tests/storage/postgresql": [
        "POST store/copy",
        "DELETE store/copy",
        "POST store/stop",
    ],
    "changes only this process or its files": [
        "DELETE sessions/{session}",
        "DELETE users/{address}/sessions",
        "POST checkpoints/{checkpoint}/renew",
        "POST checkpoints/{checkpoint}/saved",
        "DELETE checkpoints/{checkpoint}",
        "DELETE backup/staging/{id}",
        "POST certificate/reload",
        "POST extensions/{extension}",
    ],
    "needs a link from a mail, on the self-service listener; see tests/admin/own_account": [
        "PUT users/{address}/recovery-address",
        "POST forgot-password",
        "POST link/open",
        "POST link/redeem",
    ],
    "requires rspamd, and is a reprocess for one recipient; see tests/mta/scan/test_own_release.py": [
        "POST users/{address}/quarantine/{mail}/release"
    ],
    "the background has resolved the commit first; see src/mail/store/uncertain_test.c": [
        "POST uncertain/{operation}/resolve"
    ],
}

QUOTA = {"bytes": 10**7, "count": 1000}
EVERY_MAIL = {"all": True}


def asking(*requests):
    """A preparation that makes these requests, and keeps the id of the last as `made`."""

    def prepare(server, ids):
        for request in requests:
            made = server.do(*request)
            await_tasks(server)
        ids["made"] = isinstance(made, dict) and made.get("id")

    return prepare


SEARCH = {"scope": "example.org", "terms": ["subject:work-1"], "deleted": True}


def search_mail(server, ids):
    ids["search"] = server.do("POST", "mail-searches", SEARCH)["search"]
    await_tasks(server)


def recall_mail(server, ids):
    search_mail(server, ids)
    server.do("POST", f"mail-searches/{ids['search']}/recall")
    await_tasks(server)


def made(name):
    return lambda ids: {name: ids["made"]}


# ---- Domains, tenants and users ----

LEAVER = ("POST", f"users/{ALICE}/leave", {"new_mail": "forward", "forward_to": BOB})
UNUSED = {"domain": PLAIN_DOMAIN}
SHOP = {"tenant": "shop"}
SHEET = f"address,password,name\n{NEWCOMER},{PASSWORD},New Comer\nboss@{NEW_DOMAIN},{PASSWORD},\n"


def turn_on_totp(server, ids):
    offer_totp(server, ids)
    server.do("PUT", f"users/{ALICE}/totp", totp_body(ids))


def with_console(server):
    return {"admin.listen": f"127.0.0.1:{server.port('admin')}"}


def enrol_unconfirmed(server, ids):
    token = server.do("POST", "tokens", {"name": "desk", "role": "admin", "domain": "example.org"})["token"]
    offer_totp(server, ids)
    assert call(server.port("admin"), f"Bearer {token}", "PUT", f"/v1/users/{ALICE}/totp", totp_body(ids))[0] == 204


def offer_totp(server, ids):
    ids["offer"], ids["clock"] = server.do("POST", f"users/{ALICE}/totp"), server.clock


def totp_body(ids):
    return {"key": ids["offer"]["key"], "code": totp.code(ids["offer"]["secret"], now=ids["clock"].now())}


def protect(server, ids):
    turn_on_totp(server, ids)
    server.do("PUT", f"retention/{ALICE}/hold")


def empty_the_shop(server, ids):
    server.do("DELETE", f"users/{BOSS}")
    for domain in ("shop.test", "shop-two.test"):
        server.do("DELETE", f"tenants/shop/domains/{domain}")


DIRECTORY = [
    route("POST domains", {"name": NEW_DOMAIN}),
    route("DELETE domains/{domain}", at=UNUSED),
    route("DELETE domains/{domain}", at={"domain": "shop-two.test"}, variant="of a tenant"),
    route("PUT domains/{domain}/quota", QUOTA),
    route("PUT domains/{domain}/quota-cap", QUOTA),
    route("PUT domains/{domain}/hosted", {"hosted": "elsewhere"}, at=UNUSED),
    route("PUT domains/{domain}/sending-limit", {"recipients": 7}),
    route("PUT domains/{domain}/alias", {"target": "example.org"}, at=UNUSED),
    route("DELETE domains/{domain}/alias", at={"domain": "spelling.test"}),
    route("PUT domains/{domain}/patterns", {"pattern": "help-.*", "target": BOB}),
    route("DELETE domains/{domain}/patterns", query="?pattern=sales-.*"),
    route("POST domains/{domain}/dkim", {"selector": "three", "algorithm": "ed25519"}),
    route("DELETE domains/{domain}/dkim/{selector}", at={"selector": "two"}),
    route("POST domains/{domain}/dkim/{selector}/export", at={"selector": "two"}),
    route("POST domains/{domain}/dkim/{selector}/activate", at={"selector": "two"}, query="?force=true"),
    route("POST domains/{domain}/dkim-rotation"),
    route("POST domains/{domain}/dkim/{selector}/retire", at={"selector": "one"}),
    route("PUT quota", QUOTA),
    route("POST tenants", {"name": "firm", "domains": [PLAIN_DOMAIN, NEW_DOMAIN]}),
    route("DELETE tenants/{tenant}", at=SHOP, prepare=empty_the_shop),
    route("DELETE tenants/{tenant}/domains/{domain}", at=SHOP | {"domain": "shop-two.test"}),
    route("POST tenants/{tenant}/purge", {}, at=SHOP),
    route("PUT tenants/{tenant}/administrators/{address}", at=SHOP | {"address": BOSS}),
    route(
        "DELETE tenants/{tenant}/administrators/{address}",
        at=SHOP | {"address": BOSS},
        prepare=asking(("PUT", f"tenants/shop/administrators/{BOSS}")),
    ),
    route("PUT tenants/{tenant}/limits", {"max_users": 5}, at=SHOP),
    route("POST tenants/{tenant}/suspend", at=SHOP),
    route("POST tenants/{tenant}/resume", at=SHOP, prepare=asking(("POST", "tenants/shop/suspend"))),
    route("POST tokens", {"name": "more", "role": "read"}, creates=True),
    route("DELETE tokens/{token}"),
    route("POST users", {"address": NEWCOMER, "password": PASSWORD}),
    route(
        "POST user-records", {"users": [{"address": NEWCOMER, "password_hash": "{PLAIN}" + PASSWORD, "quota": QUOTA}]}
    ),
    route("POST user-sheet", {"file": encoded(SHEET), "create_domains": True}),
    route("DELETE users/{address}"),
    route("POST users/{address}/delete-data", prepare=protect, creates=True),
    route("POST users/{address}/delete-data", variant="without a hold"),
    route("POST users/{address}/rename", {"to": NEWCOMER}),
    route(
        "POST users/{address}/rename",
        {"to": NEWCOMER, "replace_unused": True},
        variant="over an unused user",
        prepare=asking(("POST", "users", {"address": NEWCOMER, "password": NEW_PASSWORD})),
    ),
    route("POST users/{address}/leave", {"new_mail": "forward", "forward_to": BOB, "colleague": CAROL}),
    route("POST users/{address}/lockdown", {}),
    route("POST users/{address}/disable"),
    route("POST users/{address}/enable", prepare=asking(LEAVER)),
    route("PUT users/{address}/enabled", {"enabled": False}),
    route("POST users/{address}/confirm-rights"),
    route("PUT users/{address}/password", {"password": NEW_PASSWORD}),
    route("POST users/{address}/verify", {"password": PASSWORD}),
    route("DELETE users/{address}/locks"),
    route("POST calendar-copies/{account_id}", {"content": "AAAA"}, at={"account_id": CALENDAR_OWNER}, creates=True),
    route("PUT users/{address}/quota", QUOTA),
    route("PUT users/{address}/sending-limit", {"recipients": 7}),
    route("DELETE users/{address}/brake"),
    route("PUT users/{address}/send-as", {"domains": [PLAIN_DOMAIN]}),
    route("POST domains/{domain}/alias-sync", {"file": encoded(f"new: {BOB}\n{TEAM} {CAROL}, new\n"), "force": True}),
    route("PUT aliases/{address}", {"targets": [CAROL, BOB]}, at={"address": NEWCOMER}),
    route("DELETE aliases/{address}", at={"address": TEAM}),
    route("PUT aliases/{address}/policy", {"send_as": False}, at={"address": TEAM}),
    route("PUT aliases/{address}/targets/{target}", at={"address": TEAM, "target": CAROL}),
    route("PUT aliases/{address}/recipients/{target}", at={"address": NEWCOMER, "target": CAROL}),
    route("DELETE aliases/{address}/targets/{target}", at={"address": TEAM, "target": BOB}),
    route("PUT users/{address}/forward", {"targets": [CAROL]}, at={"address": BOB}),
    route("DELETE users/{address}/forward"),
]

# ---- Access ----


def with_phones(server):
    return {
        "admin.self_service_listen_tls": f"127.0.0.1:{server.port('self_service_tls')}",
        "autoconfig.enabled": "yes",
    }


ACCESS = [
    route("POST users/{address}/tokens", {"name": "more"}, creates=True),
    route("DELETE users/{address}/tokens/{token}", at=lambda ids: {"token": ids["user_token"]}),
    route("POST users/{address}/app-passwords", {"name": "more"}, creates=True),
    route("DELETE users/{address}/app-passwords/{app_password}"),
    route("POST users/{address}/phones", {"name": "more"}, creates=True, settings=with_phones),
    route("POST invitations", {"address": NEWCOMER}, settings=with_phones),
    route(
        "DELETE users/{address}/invitation",
        prepare=asking(("POST", "invitations", {"address": ALICE})),
        settings=with_phones,
    ),
    route("DELETE users/{address}/recovery-address"),
    route("PUT domains/{domain}/two-step", {"required": True}, at=UNUSED),
    route("POST users/{address}/totp"),
    route("PUT users/{address}/totp", totp_body, prepare=offer_totp),
    route("DELETE users/{address}/totp", prepare=turn_on_totp),
    route(
        "POST users/{address}/totp/confirm",
        lambda ids: {"code": totp_body(ids)["code"]},
        prepare=enrol_unconfirmed,
        settings=with_console,
    ),
    route("POST users/{address}/totp/recovery-codes", prepare=turn_on_totp),
    route("PUT users/{address}/delegates/{delegate}", at={"delegate": CAROL}),
    route("DELETE users/{address}/delegates/{delegate}", at={"delegate": BOB}),
    route("PUT users/{address}/shares/{grantee}", {"access": "read", "send_as": True}, at={"grantee": CAROL}),
    route("DELETE users/{address}/shares/{grantee}", at={"grantee": BOB}),
    route("PUT users/{address}/acl", {"identifier": CAROL, "rights": "lr"}, query="?mailbox=Work"),
]

# ---- Settings of users, domains and the server ----

LISTS = [
    route(
        f"{method} {scope}{kind}-list/{{sender}}", at={"sender": sender if method == "DELETE" else "more@example.net"}
    )
    for scope in ("", "domains/{domain}/", "users/{address}/")
    for kind, sender in (("drop", "denied@example.net"), ("allow", "allowed@example.net"))
    for method in ("PUT", "DELETE")
]
ALICES = {"scope": ALICE}


def make_throwaway(server, ids):
    ids["throwaway"] = server.do("POST", f"users/{ALICE}/throwaways", {"note": "shop"})["address"]


def schedule_mail(server, ids):
    with server.submission(ALICE) as client:
        client.sendmail(ALICE, BOB, mail("later", BOB, ALICE), ["HOLDFOR=3600"])
    ids["made"] = server.do("GET", f"users/{ALICE}/scheduled")["mails"][0]["id"]


SETTINGS = [
    *LISTS,
    route("POST users/{address}/throwaways", {"note": "shop"}, creates=True),
    route("DELETE users/{address}/throwaways/{throwaway}", prepare=make_throwaway),
    route("DELETE users/{address}/scheduled/{mail}", at=made("mail"), prepare=schedule_mail),
    route(
        "PUT domains/{domain}/dlp/{dlp_pattern}", {"expression": "secret", "content": True}, at={"dlp_pattern": "more"}
    ),
    route("DELETE domains/{domain}/dlp/{dlp_pattern}", at={"dlp_pattern": "cards"}),
    route("POST rules/test", {"sender": "suspect@example.net", "recipients": [ALICE]}),
    route("PUT users/{address}/sieve", {"active": "file"}),
    route("DELETE users/{address}/sieve"),
    route("PUT users/{address}/sieve/{script}", {"source": "stop;", "activate": True}, at={"script": "file"}),
    route("PUT sieve-quota", {"bytes": 7000}),
    route("DELETE sieve-quota"),
    route("PUT users/{address}/sieve-quota", {"bytes": 7000}),
    route("DELETE users/{address}/sieve-quota"),
    route("DELETE users/{address}/sieve/{script}", at={"script": "file"}),
    route("PUT users/{address}/vacation", {"enabled": False, "text": "Back soon"}),
    route("DELETE users/{address}/vacation"),
    route("POST users/{address}/identities", {"email": ALICE, "name": "More"}, creates=True),
    route("PUT users/{address}/identities/{identity}", {"name": "Renamed"}),
    route("DELETE users/{address}/identities/{identity}"),
    route("PUT retention/{scope}/rules", {"mailbox": "Work", "older_than_s": 10**9}, at=ALICES),
    route("DELETE retention/{scope}/rules", at=ALICES, query="?mailbox=Trash"),
    route("PUT retention/{scope}/hold", at=ALICES),
    route("DELETE retention/{scope}/hold", at=ALICES, prepare=asking(("PUT", f"retention/{ALICE}/hold"))),
    route("POST certificate/challenges", {"response": "token.thumbprint"}),
]

# ---- Mail ----


def deleted(ids):
    return {"message": ids["deleted"]}


def kept(ids):
    return {"repository": "quarantine", "mail": ids["kept"]}


def keep_again(server):
    """The rule stores the mail under a new id before the old one is deleted, so a repetition can leave two."""
    server.deliver(mail("suspect"), sender="suspect@example.net")


def with_webhook(server):
    (server.folder / "key").write_bytes(server.receiver.key)
    (server.folder / "hooks").write_text(f"crm {server.receiver.url}/ {server.folder}/key delivered\n")
    return {"webhook.hooks": server.folder / "hooks", "consumer.tries": 1}


def make_dead_letter(server, ids):
    server.receiver.behave["/"] = [500]
    server.deliver(mail("dead"), CAROL)
    until(lambda: server.do("GET", "dead-letters")["dead_letters"])
    ids["letter"] = server.do("GET", "dead-letters")["dead_letters"][0]["id"]


DEAD_LETTER = {"settings": with_webhook, "prepare": make_dead_letter}
IMPORTED = {"mailbox": "Work", "content": encoded(mail("imported")), "source": "old"}
IMPORT = asking(("POST", f"users/{ALICE}/messages", IMPORTED))
CHANGE = {
    "mailbox": "Work",
    "uid": 1,
    "sha256": hashlib.sha256(mail("work-1").encode()).hexdigest(),
    "bytes": len(mail("work-1")),
    "flags": ["\\Seen"],
    "destination": "Archive",
}
EXPIRY = {"mailbox": "Work", "older_than_s": 1}
MAIL = [
    route("POST users/{address}/folders", {"path": "More/Below"}),
    route("DELETE users/{address}/folders", query="?path=Work/Old"),
    route("DELETE users/{address}/folders", query="?path=Archive", at={"address": BOB}, variant="with mail"),
    route("POST users/{address}/subscribe-all"),
    route("POST users/{address}/messages", IMPORTED),
    route("POST users/{address}/imports/messages", {"messages": [IMPORTED, IMPORTED | {"source": "older"}]}),
    route("DELETE users/{address}/messages", query="?mailbox=Work"),
    route("DELETE users/{address}/imports", prepare=IMPORT),
    route("POST users/{address}/imports/changes", CHANGE),
    route("POST users/{address}/imports/uids", {"mailbox": "Junk", "uidvalidity": 7, "uidnext": 9}),
    route("POST users/{address}/imports/uidls", {"uidls": ["1 first"]}),
    route("POST users/{address}/uidvalidity/renew"),
    route("POST uidvalidity/renew"),
    route("POST users/{account}/vault/{message}/restore", {"mailbox": "Back"}, at=deleted),
    route(
        "POST users/{account}/vault/{message}/restore", {"mailbox": "Back", "to": BOB}, at=deleted, variant="to another"
    ),
    route("DELETE users/{account}/vault/{message}", at=deleted),
    route("POST users/{account}/restore-vault", {}, runs="vault-restore"),
    route("POST users/{account}/purge-vault", runs="vault-purge"),
    route("POST mail-searches", SEARCH, runs="mail-search"),
    route("POST mail-searches/{search}/recall", prepare=search_mail, runs="mail-recall"),
    route("POST mail-searches/{search}/put-back", prepare=recall_mail, runs="mail-put-back", loss_shows="'lost': 1"),
    route("POST users/{address}/undo", {"since_us": 1, "mailbox": "Gone"}, runs="undo"),
    route("POST users/{address}/expire", EXPIRY, runs="expire"),
    route("POST expire", EXPIRY, runs="expire"),
    route("POST users/{address}/sieve/{script}/apply", {"folder": "INBOX"}, at={"script": "file"}, runs="sieve"),
    route("POST users/{address}/archive", runs="archive"),
    route(
        "POST users/{address}/send", {"content": encoded(mail("sent", f"{BOB}, far@example.net", ALICE))}, creates=True
    ),
    route("POST users/{address}/test-mail", {"to": "far@example.net"}, creates=True),
    *(route(f"POST queue/{verb}", EVERY_MAIL) for verb in ("flush", "hold", "release", "delete", "bounce")),
    route("POST repositories/{repository}/mails/{mail}/release", at=kept),
    route("POST repositories/{repository}/mails/{mail}/reprocess", at=kept, creates=True, duplicate=keep_again),
    route("DELETE repositories/{repository}/mails/{mail}", at=kept),
    route("POST repositories/{repository}/expire", {"older_than_s": 0}, at=kept),
    route("DELETE dead-letters/{letter}", **DEAD_LETTER),
    route("POST dead-letters/{letter}/redeliver", **DEAD_LETTER),
    route("POST redeliver-dead-letters", {}, **DEAD_LETTER),
    route("POST delete-dead-letters", {}, **DEAD_LETTER),
]

# ---- Other servers. The server is its own counterpart, whose sessions meet no fault. ----


def remote(user, **more):
    return lambda ids: (
        {"host": "127.0.0.1", "port": ids["imap"], "security": "clear", "user": user, "password": PASSWORD} | more
    )


TRANSFERS = [
    route(
        "POST users/{address}/imports",
        remote(BOB, into="From", mailboxes=["Archive"], **options),
        variant=kind,
        runs=kind,
    )
    for kind, options in {"import": {}, "import-sync": {"sync": True}}.items()
] + [
    route("POST users/{address}/imports", remote(CAROL, compare=True), variant="compare", runs="import-compare"),
    route("POST users/{address}/exports", remote(CAROL, mailboxes=["Work"]), runs="export"),
    route(
        "POST users/{address}/exports",
        remote(CAROL, mailboxes=["Junk"], compare=True),
        variant="compare",
        runs="export-compare",
    ),
]


def with_old_server(server):
    return server.old.settings() | {"move.follow_interval": "0"}


def from_old_server(ids):
    source = {"host": "127.0.0.1", "port": ids["old_imap"], "security": "clear"}
    return source | {"master": MASTER, "password": MASTER_PASSWORD, "users": encoded(f"{NEWCOMER},{NEWCOMER}\n")}


# The first read gives the default identity its id.
NEW_USER = ("POST", "users", {"address": NEWCOMER, "password": PASSWORD}), ("GET", f"users/{NEWCOMER}/identities")
MARK, MOVE = ("POST", f"moves/{NEWCOMER}/mark"), ("POST", f"moves/{NEWCOMER}/run", {})
move = functools.partial(route, at={"who": NEWCOMER}, settings=with_old_server, runs="move")
MOVES = [
    route("POST domains/{domain}/imports", from_old_server, prepare=asking(*NEW_USER), runs="import-domain"),
    move("POST moves/{who}/mark", prepare=asking(*NEW_USER)),
    move("POST moves/{who}/unmark", prepare=asking(*NEW_USER, MARK)),
    move("POST moves/{who}/run", {}, prepare=asking(*NEW_USER, MARK)),
    move("POST moves/{who}/finish", prepare=asking(*NEW_USER, MARK, MOVE)),
    task("move-follow", settings=with_old_server, prepare=asking(*NEW_USER, MARK, MOVE)),
]

# ---- Maintenance ----


def with_backup(server):
    return {"backup.directory": server.state / "backup", "backup.interval": "0"}


def fail_a_task(server, ids):
    """The task requires an address."""
    ids.update(made=server.do("POST", "tasks", {"kind": "accept-loss"})["id"])
    until(lambda: server.do("GET", f"tasks/{ids['made']}")["state"] == "failed")


RUN = ("POST", "backup", {})
backup = functools.partial(route, settings=with_backup)
OF_ALL = "check repair gc scrub solve solve-rows solve-maps recount directory content audit tidy tidy-force summaries"
MAINTENANCE = [
    task("gc-only-copy"),
    task("erase-purged", prepare=lambda server, ids: server.do("DELETE", f"users/{ALICE}/vault/{ids['deleted']}")),
    task("quota-warnings"),
    *(task(kind) for kind in f"{OF_ALL} upgrade erase usage index-audit reindex-stale reindex-failed".split()),
    task("reindex", loss_shows="injected"),  # in a dead letter
    task("accept-loss", ALICE, loss_shows="was lost"),
    task("retention", prepare=asking(("PUT", f"retention/{ALICE}/rules", EXPIRY))),
    route(
        "POST tasks/{task}/cancel",
        at=made("task"),
        settings=lambda _: {"tasks.at_once": 0},
        prepare=lambda server, ids: ids.update(made=server.do("POST", "tasks", {"kind": "check"})["id"]),
    ),
    route("DELETE tasks/{task}", at=made("task"), prepare=fail_a_task),
    route("POST users/{address}/solve"),
    route("POST users/{address}/index/rebuild"),
    route("POST blobs/tidy"),
    route("POST compact"),
    route("POST suspects/release"),
    route("POST clock/accept"),
    route("POST store/take-over"),
    route("POST checkpoints"),
    backup("POST backup", {}, runs="backup"),
    backup("POST backup/prune", {}, prepare=asking(RUN), runs="backup"),
    backup("POST backup/accept-risk"),
    backup("POST backup/staging"),
    backup(
        "POST backup/restore-account",
        {"account": ALICE},
        runs="restore-account",
        prepare=asking(RUN, ("DELETE", f"users/{ALICE}/messages?mailbox=Work")),
    ),
]

EXAMPLES = [*DIRECTORY, *ACCESS, *SETTINGS, *MAIL, *TRANSFERS, *MOVES, *MAINTENANCE]
