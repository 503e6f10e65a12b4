"""The rows of the tasks, and of the routes that start them or show their results."""

import time
from typing import Any

from support.old_servers import MASTER, MASTER_PASSWORD
from support.server import PASSWORD
from wide import data
from wide.data import MOVER
from wide.route_rows import PAGE, operation_of, reading, route
from wide.row import ACCOUNTS, ALL_DATA, FOLDERS, MESSAGES, QUEUE, Row
from wide.site import BOB, DOMAIN
from wide.steps import admin, make, pick, python, require, task
from wide.things import computed, named
from wide.trial import Thing, Trial

SEARCHED = ACCOUNTS | MESSAGES | FOLDERS
OF_BATCH: dict[str, Any] = {"all_of": MESSAGES, "once": True}


def starts(kind: str, request: str, body: object = None, variant: str = "", *, counts: str = "", **row: Any) -> Row:
    return Row(
        operation_of(request), task(request, body, kind=kind, counts=counts), variant, also=f"task {kind}", **row
    )


def submitted(kind: str, subject: str = "", variant: str = "", *, counts: str = "", **row: Any) -> Row:
    body = {"kind": kind} | ({"subject": subject} if subject else {})
    return Row(f"task {kind}", task("POST tasks", body, counts=counts), variant, also="POST tasks", **row)


def submit_and_cancel(trial: Trial) -> None:
    """The meter would wait for the end of a task that was submitted earlier."""
    slow = trial.run(admin("POST tasks", {"kind": "check", "rate": 1}))["id"]
    trial.run(admin(f"POST tasks/{slow}/cancel"))
    require((ended := trial.site.end_of(slow))["state"] == "cancelled", ended)


def add_key(trial: Trial) -> None:
    keys = trial.site.write_file("keys", f"first {trial.site.text.random.randbytes(32).hex()}\n")
    keys.chmod(0o600)
    trial.site.restart_with({"content.key_file": keys, "content.accept_plain": "yes"})


OF_ALL = (
    "check repair gc gc-only-copy scrub solve solve-rows solve-maps recount directory content audit tidy tidy-force "
    "summaries upgrade erase usage index-audit reindex-stale reindex-failed"
)
PURGE_ONE = admin("DELETE users/{address}/vault/{message}")
KEEP_ALL = {"mailbox": "INBOX", "older_than_s": 10**8}
MAINTENANCE = [
    *(submitted(kind, all_of=ALL_DATA) for kind in OF_ALL.split()),
    *(submitted(kind, BOB, "of a small account") for kind in ("check", "repair", "reindex", "accept-loss")),
    submitted("reindex", all_of=ALL_DATA, once=True),
    submitted("quota-warnings", all_of=ACCOUNTS),
    submitted("erase-purged", all_of=ALL_DATA, before=[PURGE_ONE]),
    submitted(
        "retention",
        variant="with nothing to delete",
        all_of=SEARCHED,
        before=[admin(f"PUT retention/{DOMAIN}/rules", KEEP_ALL)],
        after=[admin(f"DELETE retention/{DOMAIN}/rules?mailbox=INBOX")],
    ),
    starts("expire", "POST expire", KEEP_ALL, "with nothing to delete", all_of=SEARCHED),
    Row("POST tasks/{task}/cancel", python(submit_and_cancel), "with the submission"),
]

RECALL, PUT_BACK = (f"POST mail-searches/{{search}}/{verb}" for verb in ("recall", "put-back"))
SEARCH = {"scope": DOMAIN, "terms": [f"subject:{data.CIRCULAR}"], "deleted": True}
DELETED_ONE = [make("now"), make("message")]
UNDO = {"since_us": "{now}", "mailbox": "{folder}"}
RECALLS = [
    starts("mail-search", "POST mail-searches", SEARCH, counts="hits", all_of=SEARCHED),
    route("GET mail-searches", before=[make("search")]),
    *reading("mail-searches/{search}", f"? /hits?{PAGE} /hits/{{hit}}"),
    route("GET mail-searches/{search}/tasks/{task}", at={"task": "{search_task}"}),
    route("GET mail-searches/{search}/waiting", all_of=QUEUE),
    starts("undo", "POST users/{address}/undo", UNDO, "of one change", counts="restored", before=DELETED_ONE),
    route(
        "GET users/{address}/undo/{task}",
        at={"task": Thing(pick(task("POST users/{address}/undo", UNDO), "id"))},
        before=DELETED_ONE,
    ),
]

EMPTY_BATCH = admin("DELETE users/{address}/messages?mailbox={batch}")
FILE_INTO = {"source": 'require "fileinto"; fileinto "{folder}";'}
FROM_VAULT = "POST users/{{account}}/{}-vault?mailbox={{batch}}".format
MAIL = [
    starts("mail-recall", RECALL, counts="recalled", all_of=SEARCHED, once=True, after=[task(PUT_BACK)]),
    starts("mail-put-back", PUT_BACK, counts="put_back", all_of=ACCOUNTS, once=True, before=[task(RECALL)]),
    starts("archive", "POST users/{address}/archive", counts="messages", all_of=MESSAGES | FOLDERS, once=True),
    starts(
        "sieve",
        "POST users/{address}/sieve/{script}/apply",
        {"folder": "{batch}"},
        counts="moved",
        at=FILE_INTO,
        **OF_BATCH,
    ),
    starts(
        "expire",
        "POST users/{address}/expire",
        {"mailbox": "{batch}", "older_than_s": 1},
        counts="messages",
        before=[make("batch"), python(lambda _: time.sleep(1))],
        **OF_BATCH,
    ),
    starts("vault-restore", FROM_VAULT("restore"), {}, counts="restored", before=[EMPTY_BATCH], **OF_BATCH),
    starts("vault-purge", FROM_VAULT("purge"), counts="purged", before=[EMPTY_BATCH], **OF_BATCH),
    starts(
        "undo",
        "POST users/{address}/undo",
        {"since_us": "{now}"},
        "of a whole folder",
        counts="restored",
        before=[make("batch"), make("now"), EMPTY_BATCH],
        **OF_BATCH,
    ),
]

RUN = task("POST backup", {})
BACKUPS = [
    starts("backup", "POST backup", {"full": True}, "full", counts="messages", all_of=ALL_DATA, once=True),
    starts(
        "backup", "POST backup", {}, "after one delivery", all_of=ALL_DATA, once=True, before=[RUN, make("delivered")]
    ),
    route("GET backup", before=[RUN], once=True),
    starts("backup", "POST backup/prune", {}, all_of=ALL_DATA, once=True, before=[RUN]),
    starts(
        "restore-account",
        "POST backup/restore-account",
        {"account": "{address}", "mailbox": "{batch}"},
        counts="restored",
        before=[make("batch"), RUN, EMPTY_BATCH],
        **OF_BATCH,
    ),
]

OLD = {"host": "127.0.0.1", "port": "{old_port}", "security": "clear"}
FROM_OLD = OLD | {"user": MOVER, "password": PASSWORD, "mailboxes": ["Batch"]}
TO_OLD = OLD | {"user": "{old_user}", "password": PASSWORD, "mailboxes": ["{batch}"]}
IMPORTS, EXPORTS = "POST users/{address}/imports", "POST users/{address}/exports"
FRESH = {"address": "{fresh}"}
IMPORTED: dict[str, Any] = {"at": FRESH, "before": [task(IMPORTS, FROM_OLD)], "once": True}
DOMAIN_IMPORT = OLD | {"master": MASTER, "password": MASTER_PASSWORD, "users": "{names}"}
ONE_NAME = FRESH | {"names": computed(lambda trial: data.encoded(trial.fill("{old_user},{fresh}\n")))}
IMPORT_DOMAIN = task("POST domains/{domain}/imports", DOMAIN_IMPORT)
TRANSFERS = [
    starts("import", IMPORTS, FROM_OLD, counts="added", at=FRESH, **OF_BATCH),
    starts(
        "import-sync", IMPORTS, FROM_OLD | {"sync": True}, "again", counts="there_already", all_of=MESSAGES, **IMPORTED
    ),
    starts(
        "import-compare",
        IMPORTS,
        FROM_OLD | {"compare": True},
        "compare",
        counts="messages",
        all_of=MESSAGES,
        **IMPORTED,
    ),
    route(f"GET users/{{address}}/imports?{PAGE}", **IMPORTED),
    route("DELETE users/{address}/imports", all_of=MESSAGES, **IMPORTED),
    starts("export", EXPORTS, TO_OLD, counts="added", **OF_BATCH),
    starts(
        "export-compare",
        EXPORTS,
        TO_OLD | {"compare": True},
        "compare",
        counts="messages",
        before=[task(EXPORTS, TO_OLD)],
        **OF_BATCH,
    ),
    starts("import-domain", "POST domains/{domain}/imports", DOMAIN_IMPORT, "of one user", counts="added", at=ONE_NAME),
    *reading("", "domains/{domain}/imports users/{address}/imports/findings", at=ONE_NAME, before=[IMPORT_DOMAIN]),
]

MARK, UNMARK, MOVE, FINISH = (f"POST moves/{{who}}/{verb}" for verb in ("mark", "unmark", "run", "finish"))
NEWCOMER = {"who": named("{old_user}", "POST users", {"address": "{old_user}", "password": PASSWORD})}
MOVED = [task(MARK), task(MOVE, {})]
MOVES = [
    starts("move", MARK, at=NEWCOMER, after=[task(UNMARK)]),
    starts("move", UNMARK, at=NEWCOMER, before=[task(MARK)]),
    starts("move", MOVE, {}, "a small account", counts="added", at=NEWCOMER, before=[task(MARK)], after=[task(FINISH)]),
    starts("move", FINISH, at=NEWCOMER, before=MOVED),
    submitted("move-follow", at=NEWCOMER, before=MOVED, after=[task(FINISH)]),
    starts(
        "move",
        MOVE,
        {},
        "a large account",
        counts="added",
        at={"who": named(MOVER, "POST users", {"address": MOVER, "password": PASSWORD})},
        before=[task(MARK)],
        **OF_BATCH,
    ),
]
ROWS = [*MAINTENANCE, *RECALLS]
BULK = [*BACKUPS, *MAIL, *TRANSFERS, *MOVES]
ENCRYPTION = starts(
    "encrypt",
    "POST store/encrypt",
    {},
    counts="encrypted_objects",
    before=[python(add_key)],
    small=True,
    all_of=ALL_DATA,
    once=True,
)
