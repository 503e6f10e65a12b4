"""The rows of the admin API's routes, except those that start a task."""

from typing import Any

from support.server import PASSWORD
from wide import data
from wide.row import ACCOUNTS, ALIASES, ALL_DATA, CONNECTIONS, FOLDERS, LOGS, MESSAGES, ONE_ACCOUNT, QUEUE, SHARERS, Row
from wide.site import ALICE, BOB, CAROL, DOMAIN, SUSPECT, TEAM
from wide.steps import admin, all_pages, make, python
from wide.things import ED25519, FAR, as_anybody, as_domain_administrator, as_user
from wide.trial import Trial

QUOTA = {"bytes": 10**12, "count": 10**8}
NO_QUOTA = {"bytes": 0, "count": 0}
PAGE = "limit=10"
NEW_PASSWORD = "vivid otter plume quarry"
FRESH = {"address": "{fresh}"}
ALIAS = {"address": "{alias}"}
SPARE = {"domain": "{spare_domain}"}
BOSS = {"address": "{boss}"}


def operation_of(request: str) -> str:
    return request.partition("?")[0]


def route(request: str, body: object = None, variant: str = "", *, via: Any = None, **row: Any) -> Row:
    return Row(operation_of(request), admin(request, body, via=via), variant, **row)


def paged(request: str, body: dict[str, object] | None = None, variant: str = "", **row: Any) -> Row:
    return Row(operation_of(request), all_pages(request, body), variant, **row)


def reading(prefix: str, paths: str, **row: Any) -> list[Row]:
    return [route(f"GET {prefix}{path}", **row) for path in paths.split()]


def listing(path: str, **row: Any) -> list[Row]:
    """One page is one thing."""
    first = f"GET {path}{'&' if '?' in path else '?'}{PAGE}"
    return [route(first, variant="a page"), paged(f"GET {path}", variant="all", **row)]


def setting(path: str, body: object = None, *, shown: str = "", removal: str = "", **row: Any) -> list[Row]:
    """Rows that set it, show it and remove it."""
    put, delete = admin(f"PUT {path}", body), admin(f"DELETE {path}{removal}")
    return [
        route(f"PUT {path}", body, after=[delete], **row),
        route(f"GET {shown or path}", before=[put], after=[delete], **row),
        route(f"DELETE {path}{removal}", before=[put], **row),
    ]


def remove_checkpoints(trial: Trial) -> None:
    for checkpoint in trial.run(admin("GET checkpoints"))["checkpoints"]:
        trial.run(admin(f"DELETE checkpoints/{checkpoint['id']}"))


LISTS = [
    row
    for path in (
        f"{of}{kind}-list" for of in ("", "domains/{domain}/", "users/{address}/") for kind in ("drop", "allow")
    )
    for row in setting(f"{path}/{{sender}}", shown=path)
]
SERVER = [
    *reading("/", "health ready metrics openapi.json"),
    *reading("", "health status overview history config caller sign-in bus nodes data-centers store"),
    *reading("", "rules task-kinds consumers uncertain certificate tests/idle quota usage retention tenants domains"),
    *reading(
        "", "tokens tasks/{task} checkpoints moves moves/{address} extensions/{extension}", at={"extension": "show"}
    ),
    route(f"GET tasks?{PAGE}"),
    route("POST extensions/{extension}", {"input": {}}, at={"extension": "do"}),
    route("POST rules/test", {"sender": SUSPECT, "recipients": [ALICE]}),
    route("POST certificate/reload"),
    route("POST certificate/challenges", {"response": "token{n}.thumbprint"}),
    route("POST suspects/release"),
    route("POST clock/accept"),
    route("POST store/take-over"),
    route("DELETE store/copy", embedded=True),
    route("POST tokens", {"name": "more", "role": "read"}),
    route("DELETE tokens/{token}"),
    route("DELETE tasks/{task}", at={"task": "{failed_task}"}),
    *listing("sessions", all_of=CONNECTIONS),
    route("GET sessions?address={address}", variant="of one user"),
    route("DELETE sessions/{session}"),
    *setting("sieve-quota", {"bytes": 90000}),
    # A task then compares each user's use with the new quota.
    route("PUT quota", QUOTA, after=[admin("PUT quota", NO_QUOTA)], all_of=ACCOUNTS),
    route(f"GET quota-use?{PAGE}", all_of=ACCOUNTS),
    route("GET calendar-copies/{account_id}", before=[admin("POST calendar-copies/{account_id}", {"content": "AAAA"})]),
    route("POST calendar-copies/{account_id}", {"content": "{encoded}"}),
]
DOMAINS = [
    route("POST domains", {"name": "new{n}.test"}, after=[admin("DELETE domains/new{n}.test")]),
    route("DELETE domains/{domain}", at=SPARE),
    route("GET domains/{domain}"),
    *reading("domains/{domain}/", "dkim dkim/{selector} dns dns/check quota-cap sending-limit two-step reports"),
    route("GET domains/{domain}/diagnosis?block_lists=list.example.net"),
    route("PUT domains/{domain}/quota", QUOTA, after=[admin("PUT domains/{domain}/quota", NO_QUOTA)], all_of=ACCOUNTS),
    route("PUT domains/{domain}/quota-cap", QUOTA, after=[admin("PUT domains/{domain}/quota-cap", NO_QUOTA)]),
    route("PUT domains/{domain}/sending-limit", {"recipients": 0}),
    route("PUT domains/{domain}/hosted", {"hosted": "elsewhere"}, at=SPARE),
    route("PUT domains/{domain}/two-step", {"required": True}, at=SPARE),
    *setting("domains/{domain}/alias", {"target": DOMAIN}, at=SPARE),
    *setting("domains/{domain}/patterns", {"pattern": "help-.*", "target": BOB}, removal="?pattern=help-.*"),
    *setting(
        "domains/{domain}/dlp/{dlp_pattern}",
        {"expression": "4111"},
        shown="domains/{domain}/dlp",
        at={"dlp_pattern": "cards"},
    ),
    route("POST domains/{domain}/dkim", ED25519, at=SPARE),
    route("POST domains/{domain}/dkim-rotation", at=SPARE, before=[make("selector")]),
    route("POST domains/{domain}/dkim/{selector}/export"),
    route(
        "POST domains/{domain}/dkim/{selector}/activate?force=true",
        at=SPARE,
        before=[admin("POST domains/{domain}/dkim", ED25519)],
    ),
    route("POST domains/{domain}/dkim/{selector}/retire", at=SPARE),
    route("DELETE domains/{domain}/dkim/{selector}"),
    route(
        "POST domains/{domain}/alias-sync",
        {"file": "{alias_table}", "dry_run": True},
        "dry run",
        all_of=ALIASES | ACCOUNTS,
    ),
]
ADMINISTRATOR = "tenants/{tenant}/administrators/{address}"
TENANTS = [
    route(
        "POST tenants", {"name": "new{n}", "domains": ["new{n}.test"]}, after=[admin("POST tenants/new{n}/purge", {})]
    ),
    route("GET tenants/{tenant}", before=[make("boss")]),
    route("PUT tenants/{tenant}/limits", {"max_users": 5}),
    route(f"PUT {ADMINISTRATOR}", at=BOSS),
    route(f"DELETE {ADMINISTRATOR}", at=BOSS, before=[admin(f"PUT {ADMINISTRATOR}")]),
    route("POST tenants/{tenant}/suspend", before=[make("boss")]),
    route("POST tenants/{tenant}/resume", before=[make("boss"), admin("POST tenants/{tenant}/suspend")]),
    route("DELETE tenants/{tenant}/domains/{domain}", at={"domain": "{tenant}.test"}),
    route("DELETE tenants/{tenant}", before=[admin("DELETE tenants/{tenant}/domains/{tenant}.test")]),
    paged("POST tenants/{tenant}/purge", {"preview": False}, before=[make("boss")]),
]
DISABLE, ENABLE = (admin(f"POST users/{{address}}/{verb}") for verb in ("disable", "enable"))
LEAVE = {"new_mail": "forward", "forward_to": BOB, "colleague": CAROL}
USERS = [
    *listing("users?details=1", all_of=ACCOUNTS),
    route("GET users?contains=alice", variant="a search", all_of=ACCOUNTS),
    *listing("user-records", all_of=ACCOUNTS),
    route("GET users/{address}"),
    *reading("users/{address}/", "summary index locks brake send-as sending-limit totp recovery-address quarantine"),
    route("POST users", {"address": "{unused}", "password": PASSWORD}),
    route("POST user-records", {"users": [{"address": "{unused}", "password_hash": "{PLAIN}" + PASSWORD}]}),
    route("POST user-sheet", {"file": "{sheet}"}),
    route("DELETE users/{address}", at=FRESH),
    route("POST users/{address}/delete-data", at=FRESH),
    route("POST users/{address}/rename", {"to": "{unused}"}, at=FRESH),
    route("POST users/{address}/leave", LEAVE, at=FRESH),
    route("POST users/{address}/lockdown", {}, at=FRESH),
    route("POST users/{address}/disable", after=[ENABLE]),
    route("POST users/{address}/enable", before=[DISABLE]),
    route("PUT users/{address}/enabled", {"enabled": False}, after=[ENABLE]),
    route("POST users/{address}/confirm-rights"),
    route("PUT users/{address}/password", {"password": PASSWORD}),
    route("POST users/{address}/verify", {"password": PASSWORD}),
    route("PUT users/{address}/quota", QUOTA),
    route("PUT users/{address}/sending-limit", {"recipients": 0}),
    route(
        "PUT users/{address}/send-as",
        {"domains": [DOMAIN]},
        after=[admin("PUT users/{address}/send-as", {"domains": []})],
    ),
    *(route(f"DELETE users/{{address}}/{what}") for what in ("sessions", "locks", "brake")),
]
ALIAS_ROWS = [
    *listing("aliases", all_of=ALIASES),
    route(f"GET aliases?member={BOB}", variant="a search", all_of=ALIASES),
    *reading("", "aliases/{address} aliases/{address}/policy addresses/{address}", at=ALIAS),
    route("GET addresses/{address}", variant="of the team", at={"address": TEAM}, all_of=SHARERS),
    route("PUT aliases/{address}", {"targets": [BOB, CAROL]}, at={"address": "{unused}"}),
    route("DELETE aliases/{address}", at=ALIAS),
    route("PUT aliases/{address}/policy", {"send_as": False}, at=ALIAS),
    route("PUT aliases/{address}/targets/{target}", at=ALIAS | {"target": ALICE}),
    route("PUT aliases/{address}/recipients/{target}", at={"address": "{unused}"}),
    route("DELETE aliases/{address}/targets/{target}", at=ALIAS),
    *setting("users/{address}/forward", {"targets": [CAROL], "keep_copy": True}),
    paged("GET forwards"),
    route("POST users/{address}/throwaways", {"note": "shop"}, at=FRESH),
    route("GET users/{address}/throwaways", before=[make("throwaway")]),
    route("DELETE users/{address}/throwaways/{throwaway}"),
]
TOTP = {"key": "{totp_key}", "code": "{totp_code}"}
ENROL = admin("PUT users/{address}/totp", TOTP)
CONFIRM_LINK = admin("POST link/redeem", {"secret": "{mailed_link}"}, via=as_anybody)
SHARE = "users/{address}/acl?mailbox=INBOX"
ACCESS = [
    route("GET users/{address}/tokens", before=[make("user_token")]),
    route("POST users/{address}/tokens", {"name": "more"}),
    route("DELETE users/{address}/tokens/{token}", at={"token": "{user_token}"}),
    route("GET users/{address}/app-passwords", before=[make("app_password")]),
    route("POST users/{address}/app-passwords", {"name": "more"}),
    route("DELETE users/{address}/app-passwords/{app_password}"),
    route("POST users/{address}/phones", {"name": "more"}),
    route("POST users/{address}/totp"),
    route("PUT users/{address}/totp", TOTP, at=FRESH),
    route("DELETE users/{address}/totp", at=FRESH, before=[ENROL]),
    route("POST users/{address}/totp/recovery-codes", at=FRESH, before=[ENROL]),
    route(
        "POST users/{address}/totp/confirm",
        {"code": "{totp_code}"},
        at=FRESH,
        before=[admin("PUT users/{address}/totp", TOTP, via=as_domain_administrator)],
    ),
    route("POST invitations", {"address": "{unused}"}),
    route("DELETE users/{address}/invitation", at={"address": "{unused}"}, before=[make("invitation")]),
    route("POST link/open", {"secret": "{invitation}"}, via=as_anybody),
    route("POST link/redeem", {"secret": "{invitation}", "password": NEW_PASSWORD}, via=as_anybody),
    route("PUT users/{address}/recovery-address", {"address": FAR}, at=FRESH, via=as_user),
    route("DELETE users/{address}/recovery-address", at=FRESH, before=[CONFIRM_LINK]),
    route("POST forgot-password", {"address": "{address}"}, at=FRESH, via=as_anybody, before=[CONFIRM_LINK]),
    *setting("users/{address}/delegates/{delegate}", shown="users/{address}/delegates"),
    *setting("users/{address}/shares/{grantee}", {"access": "read"}, shown="users/{address}/shares", all_of=FOLDERS),
    route(f"GET {SHARE}"),
    route(
        f"PUT {SHARE}",
        {"identifier": BOB, "rights": "lr"},
        after=[admin(f"PUT {SHARE}", {"identifier": BOB, "rights": ""})],
    ),
]
PREFERENCES = [
    route("GET users/{address}/sieve", before=[make("script")]),
    route("PUT users/{address}/sieve", {"active": "{script}"}),
    route("DELETE users/{address}/sieve", before=[make("script")]),
    route("GET users/{address}/sieve/{script}"),
    route("PUT users/{address}/sieve/{script}", {"source": "stop;"}),
    route("DELETE users/{address}/sieve/{script}"),
    *setting("users/{address}/sieve-quota", {"bytes": 80000}),
    *setting("users/{address}/vacation", {"enabled": False, "text": "Away"}),
    route("GET users/{address}/identities"),
    route("POST users/{address}/identities", {"email": "{address}", "name": "More"}),
    route("PUT users/{address}/identities/{identity}", {"name": "Renamed"}),
    route("DELETE users/{address}/identities/{identity}"),
    *setting(
        "retention/{scope}/rules",
        {"mailbox": "Junk", "older_than_s": 10**8},
        shown="retention/{scope}",
        removal="?mailbox=Junk",
    ),
    route("PUT retention/{scope}/hold", after=[admin("DELETE retention/{scope}/hold")]),
    route("DELETE retention/{scope}/hold", before=[admin("PUT retention/{scope}/hold")]),
]
CHANGE = {"mailbox": "INBOX", "uid": "{new_uid}", "sha256": "{sha}", "bytes": "{bytes}", "destination": "Work"}
MAIL = [
    route("GET users/{address}/folders", all_of=FOLDERS),
    route(
        "POST users/{address}/folders", {"path": "New{n}"}, after=[admin("DELETE users/{address}/folders?path=New{n}")]
    ),
    route("DELETE users/{address}/folders?path={folder}"),
    route("POST users/{address}/subscribe-all", all_of=FOLDERS),
    *listing("users/{address}/messages?mailbox=INBOX", all_of=MESSAGES),
    *reading("users/{address}/messages/{uid}", "?mailbox=INBOX /content?mailbox=INBOX"),
    route("POST users/{address}/messages", {"mailbox": "INBOX", "content": "{encoded}", "source": "old"}),
    route("GET users/{address}/contents/{uid}/{last_uid}?mailbox=INBOX"),
    route("POST users/{address}/imports/messages", {"messages": [{"mailbox": "INBOX", "content": "{encoded}"}]}),
    route("POST users/{address}/imports/uploads", {"contents": ["{encoded}"]}),
    route("POST users/{address}/imports/changes", CHANGE | {"flags": ["\\Seen"]}),
    route("POST users/{address}/imports/uids", {"mailbox": "{folder}", "uidvalidity": "{n}", "uidnext": 9}),
    route("POST users/{address}/imports/uidls", {"uidls": ["{new_uid} old{n}"]}),
    route(f"GET users/{{account}}/vault?{PAGE}", variant="a page"),
    route("GET users/{account}/vault", variant="all", all_of=MESSAGES),
    route("GET users/{account}/vault/{message}"),
    route("DELETE users/{account}/vault/{message}"),
    route("POST users/{account}/vault/{message}/restore", {"mailbox": "Work"}),
    route(f"GET users/{{account}}/journal?{PAGE}", variant="a page"),
    route(f"GET users/{{account}}/journal?{PAGE}&subject=absent", variant="a search", all_of=ONE_ACCOUNT),
    route("GET users/{address}/undo?since_us={now}", variant="of one change", before=[make("now"), make("message")]),
    route("GET trace/{id}?address={address}", at={"id": "{delivered}"}),
    route(f"GET mail-log?{PAGE}", variant="a page"),
    paged("GET mail-log?subject=absent", variant="a search", all_of=LOGS | QUEUE),
    route("POST users/{address}/solve", all_of=ONE_ACCOUNT),
    route("POST users/{address}/index/rebuild", all_of=MESSAGES | FOLDERS, once=True),
]
QUEUED, SCHEDULED, KEPT = ({"mail": f"{{{name}}}"} for name in ("queued", "scheduled", "quarantined"))
ONE: dict[str, object] = {"id": "{queued}"}
QUEUE_ROWS = [
    route("POST users/{address}/send", {"content": "{encoded_outgoing}"}),
    route("POST users/{address}/test-mail", {"to": FAR}),
    route("GET users/{address}/scheduled", before=[make("scheduled")]),
    route("DELETE users/{address}/scheduled/{mail}", at=SCHEDULED),
    *listing("queue/mails", all_of=QUEUE),
    paged(f"GET queue/mails?login={BOB}", variant="a search", all_of=QUEUE),
    *reading("queue/mails/", "{mail} {mail}/subject", at=QUEUED),
    *(route(f"POST queue/{verb}", ONE, "one") for verb in ("flush", "hold", "delete", "bounce")),
    route("POST queue/release", ONE, "one", before=[admin("POST queue/hold", ONE)]),
    route("GET repositories", all_of=QUEUE),
    *listing("repositories/{repository}/mails", all_of=QUEUE),
    *reading("repositories/{repository}/mails/", "{mail} {mail}/content {mail}/preview", at=KEPT),
    route("DELETE repositories/{repository}/mails/{mail}", at=KEPT),
    *(route(f"POST repositories/{{repository}}/mails/{{mail}}/{verb}", at=KEPT) for verb in ("release", "reprocess")),
]
STORE = [
    paged("GET blobs", all_of=ALL_DATA),
    paged("POST blobs/tidy", all_of=ALL_DATA),
    route("POST checkpoints", embedded=True, after=[python(remove_checkpoints)]),
    *(route(f"POST checkpoints/{{checkpoint}}/{verb}", embedded=True) for verb in ("renew", "saved")),
    route("DELETE checkpoints/{checkpoint}", embedded=True),
    route("POST backup/accept-risk"),
    route("POST backup/staging"),
    route("DELETE backup/staging/{id}", at={"id": "{staging}"}),
]
ROWS = [*SERVER, *LISTS, *DOMAINS, *TENANTS, *USERS, *ALIAS_ROWS, *ACCESS, *PREFERENCES, *MAIL, *QUEUE_ROWS, *STORE]

EVERY: dict[str, object] = {"all": True}
OF_QUEUE: dict[str, Any] = {"variant": "all", "all_of": QUEUE, "once": True}
RECONNECT = python(lambda trial: trial.site.connect_idlers())
BULK = [
    route("DELETE users/{address}/messages?mailbox={batch}", all_of=MESSAGES, once=True),
    *(paged(f"POST queue/{verb}", EVERY, **OF_QUEUE) for verb in ("flush", "hold", "release", "bounce")),
    paged("POST queue/delete", EVERY, before=[python(lambda trial: data.fill_queue(trial.site))], **OF_QUEUE),
    paged("GET queue/mails", variant="just emptied", before=[all_pages("POST queue/delete", EVERY)], once=True),
    paged("POST repositories/{repository}/expire", {"older_than_s": 0}, all_of=QUEUE, once=True),
    paged("POST compact", all_of=ALL_DATA, once=True, embedded=True, compacts=True),
    route("POST users/{address}/uidvalidity/renew", all_of=FOLDERS),
    paged("POST uidvalidity/renew", all_of=ACCOUNTS | FOLDERS | CONNECTIONS, once=True, after=[RECONNECT]),
]
# The first of these restarts the server with a webhook, which would add to the cost of each later delivery.
DEAD_LETTERS = [
    route("GET dead-letters", before=[make("letter")]),
    route("GET dead-letters/{letter}"),
    route("DELETE dead-letters/{letter}"),
    route("POST dead-letters/{letter}/redeliver"),
    *(route(f"POST {verb}-dead-letters", {}, before=[make("letter")]) for verb in ("redeliver", "delete")),
]
LARGE: dict[str, Any] = {"variant": "a large account", "once": True}
END_OF_ALICE = [
    route("POST users/{address}/lockdown", {}, all_of=FOLDERS, **LARGE),
    route("POST users/{address}/leave", LEAVE, all_of=FOLDERS, **LARGE),
    route("DELETE users/{address}", all_of=ONE_ACCOUNT | SHARERS, **LARGE),
]
