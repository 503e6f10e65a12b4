"""What the placeholders in the rows stand for. data.py adds those that name the site's lasting data."""

import email
import hashlib
import re
import time
from collections.abc import Callable
from typing import Any

from support import totp
from support.jmap import basic
from support.patience import until
from support.server import PASSWORD
from wide import data
from wide.admin_client import AdminClient
from wide.site import ALICE, BOB, CAROL, DOMAIN, SUSPECT, log_in
from wide.steps import admin, all_pages, deliver, giving, jmap, pick, python, task
from wide.trial import Thing, Trial

FAR = "far@example.net"
ED25519 = {"algorithm": "ed25519"}


def computed(function: Callable[[Trial], Any]) -> Thing:
    return Thing(python(function))


def created(request: str, body: object = None, key: str = "id", remove: str = "") -> Thing:
    return Thing(pick(admin(request, body), key), [admin(remove)] if remove else [])


def named(name: str, request: str, body: object = None, remove: str = "") -> Thing:
    return Thing(giving(name, admin(request, body)), [admin(remove)] if remove else [])


def listener(trial: Trial, port: str, authorization: str = "") -> AdminClient:
    client = AdminClient(trial.site.server.port(port), authorization)
    trial.callback(client.close)
    return client


def as_anybody(trial: Trial) -> AdminClient:
    return listener(trial, "self_service")


def as_user(trial: Trial) -> AdminClient:
    return listener(trial, "self_service", basic(trial["address"]))


def as_domain_administrator(trial: Trial) -> AdminClient:
    token = trial.run(admin("POST tokens", {"name": "desk", "role": "admin", "domain": DOMAIN}))
    trial.callback(trial.run, admin(f"DELETE tokens/{token['id']}"))
    return listener(trial, "admin", f"Bearer {token['token']}")


def fill_folder(trial: Trial) -> str:
    name, client = f"Batch{trial['n']}", trial.site.imap(trial["address"])
    data.add_batch(trial.site, client, name)
    client.close()
    return name


def add_to_old_server(trial: Trial) -> str:
    address = f"old{trial['n']}@{DOMAIN}"
    trial.site.old.add_user(address)
    client = log_in(trial.site.old.port("imap"), address)
    data.append(client, "INBOX", [trial["content"]])
    client.close()
    return address


def delete_one(trial: Trial) -> Any:
    trial.run(admin("POST users/{address}/messages", {"mailbox": "{folder}", "content": "{encoded}"}))
    trial.run(admin("DELETE users/{address}/messages?mailbox={folder}"))
    trial.site.settle()
    return trial.run(pick(admin("GET users/{address}/vault?mailbox={folder}"), "messages", 0, "id"))


def quarantine_one(trial: Trial) -> Any:
    trial.run(deliver("{fresh}", SUSPECT))
    return trial.run(pick(admin("GET repositories/quarantine/mails?recipient={fresh}"), "mails", 0, "id"))


def schedule_one(trial: Trial) -> Any:
    with trial.site.server.submission(trial["address"]) as client:
        client.sendmail(trial["address"], BOB, trial["outgoing"], ["HOLDFOR=3600"])
    return trial.run(pick(admin("GET users/{address}/scheduled"), "mails", 0, "id"))


def open_session(trial: Trial) -> Any:
    trial.callback(trial.site.imap(trial["fresh"]).close)
    return trial.run(pick(admin("GET sessions?address={fresh}"), "sessions", 0, "session"))


def fail_a_task(trial: Trial) -> Any:
    """This kind of task requires an address."""
    return trial.site.end_of(trial.run(admin("POST tasks", {"kind": "accept-loss"}))["id"])["id"]


def fail_a_webhook(trial: Trial) -> Any:
    site = trial.site
    hook = f"crm {site.receiver.url}/ {site.write_file('key', site.receiver.key.decode())} delivered\n"
    site.restart_with({"webhook.hooks": site.write_file("hooks", hook), "consumer.tries": 1})
    site.settle()
    site.receiver.behave["/"] = [500]
    trial.run(deliver(CAROL))
    return until(lambda: site.admin.ask("GET", "dead-letters")["dead_letters"], 10, 0.02)[0]["id"]


def mail_a_link(trial: Trial) -> str:
    """The secret that confirms a recovery address."""
    site, outside = trial.site, f"private{trial['n']}@example.net"
    with site.server.reloaded({"outbound.hold": "no"}):
        trial.run(admin("PUT users/{address}/recovery-address", {"address": outside}, via=as_user))
        [sent] = until(lambda: [one for one in site.relay.mails if outside in one.recipients], 10, 0.02)
    text = email.message_from_bytes(sent.content).get_payload(decode=True)
    return str(re.findall(r"/link\.html#(\S+)", bytes(text).decode())[0])


def new_email(content: str, mailbox: str = "{inbox}") -> Thing:
    def run(trial: Trial) -> Any:
        new = {"blobId": trial.jmap.upload(trial[content].encode())["blobId"], "mailboxIds": {mailbox: True}}
        return trial.run(pick(jmap("Email/import", emails={"e": new}), "created", "e", "id"))

    return computed(run)


def uploaded(template: str) -> Thing:
    return computed(lambda trial: trial.jmap.upload(trial.fill(template).encode())["blobId"])


DIRECTORY: dict[str, object] = {
    "address": ALICE,
    "account": "{address}",
    "scope": "{address}",
    "domain": DOMAIN,
    "delegate": BOB,
    "grantee": BOB,
    "target": BOB,
    "sender": "listed@example.net",
    "fresh": named(
        f"fresh{{n}}@{DOMAIN}",
        "POST users",
        {"address": f"fresh{{n}}@{DOMAIN}", "password": PASSWORD},
        "DELETE users/{fresh}",
    ),
    "unused": Thing(giving(f"new{{n}}@{DOMAIN}"), [admin("DELETE users/{unused}"), admin("DELETE aliases/{unused}")]),
    "alias": named(
        f"list{{n}}@{DOMAIN}", f"PUT aliases/list{{n}}@{DOMAIN}", {"targets": [BOB, CAROL]}, "DELETE aliases/{alias}"
    ),
    "spare_domain": named("spare{n}.test", "POST domains", {"name": "spare{n}.test"}, "DELETE domains/{spare_domain}"),
    "tenant": Thing(
        giving("firm{n}", admin("POST tenants", {"name": "firm{n}", "domains": ["firm{n}.test"]})),
        [admin("POST tenants/{tenant}/purge", {})],
    ),
    "boss": created("POST users", {"address": "boss@{tenant}.test", "password": PASSWORD}, "address"),
    "selector": created(
        "POST domains/{domain}/dkim",
        {"selector": "s{n}"} | ED25519,
        "selector",
        "DELETE domains/{domain}/dkim/{selector}",
    ),
    "dlp_pattern": named(
        "cards", "PUT domains/{domain}/dlp/cards", {"expression": "4111"}, "DELETE domains/{domain}/dlp/cards"
    ),
    "alias_table": computed(
        lambda trial: data.encoded("".join(f"{alias} {to}\n" for alias, to in data.aliases(trial.site).items()))
    ),
    "sheet": computed(lambda trial: data.encoded(f"address,password\n{trial['unused']},{PASSWORD}\n")),
}
ACCESS: dict[str, object] = {
    "proof": computed(lambda trial: data.encoded(f"\0{trial['address']}\0{PASSWORD}")),
    "token": created("POST tokens", {"name": "script", "role": "read"}, remove="DELETE tokens/{token}"),
    "user_token": created(
        "POST users/{address}/tokens", {"name": "script"}, remove="DELETE users/{address}/tokens/{user_token}"
    ),
    "app_password": created(
        "POST users/{address}/app-passwords",
        {"name": "phone"},
        remove="DELETE users/{address}/app-passwords/{app_password}",
    ),
    "offer": Thing(admin("POST users/{address}/totp"), [admin("DELETE users/{address}/totp")]),
    "totp_key": computed(lambda trial: trial["offer"]["key"]),
    "totp_code": computed(lambda trial: totp.code(trial["offer"]["secret"])),
    "invitation": computed(
        lambda trial: trial.run(admin("POST invitations", {"address": "{unused}"}))["url"].partition("#")[2]
    ),
    "mailed_link": computed(mail_a_link),
    "session": computed(open_session),
}
MAIL: dict[str, object] = {
    "content": computed(lambda trial: data.mail(trial.site)),
    "encoded": computed(lambda trial: data.encoded(trial["content"])),
    "literal": computed(lambda trial: data.literal(trial["content"])),
    "sha": computed(lambda trial: hashlib.sha256(trial["content"].encode()).hexdigest()),
    "bytes": computed(lambda trial: len(trial["content"])),
    "outgoing": computed(lambda trial: data.mail(trial.site, author=trial["address"], to=FAR)),
    "encoded_outgoing": computed(lambda trial: data.encoded(trial["outgoing"])),
    "new_uid": created("POST users/{address}/messages", {"mailbox": "INBOX", "content": "{encoded}"}, "uid"),
    "delivered": Thing(deliver()),
    "folder": created(
        "POST users/{address}/folders", {"path": "Spare{n}"}, "path", "DELETE users/{address}/folders?path={folder}"
    ),
    "batch": Thing(python(fill_folder), [admin("DELETE users/{address}/folders?path={batch}")]),
    "message": computed(delete_one),
    "script": named("spare", "PUT users/{address}/sieve/spare", {"source": "{source}"}, "DELETE users/{address}/sieve"),
    "source": "keep;",
    "identity": created(
        "POST users/{address}/identities",
        {"email": "{address}", "name": "Other"},
        remove="DELETE users/{address}/identities/{identity}",
    ),
    "throwaway": created(
        "POST users/{address}/throwaways", {"note": "shop"}, "address", "DELETE users/{address}/throwaways/{throwaway}"
    ),
    "scheduled": Thing(python(schedule_one), [admin("DELETE users/{address}/scheduled/{scheduled}")]),
    "queued": Thing(
        pick(admin("POST users/{address}/send", {"content": "{encoded_outgoing}"}), "id"),
        [all_pages("POST queue/delete", {"id": "{queued}"})],
    ),
    "repository": "quarantine",
    "quarantined": Thing(python(quarantine_one), [admin("DELETE repositories/quarantine/mails/{quarantined}")]),
    "searched": Thing(task("POST mail-searches", {"scope": DOMAIN, "terms": [f"subject:{data.CIRCULAR}"]})),
    "search": computed(lambda trial: trial["searched"]["search"]),
    "search_task": computed(lambda trial: trial["searched"]["id"]),
    "hit": Thing(pick(admin("GET mail-searches/{search}/hits?limit=1"), "hits", 0, "id")),
    "old_user": computed(add_to_old_server),
    "old_port": computed(lambda trial: trial.site.old.port("imap")),
}
JMAP: dict[str, object] = {
    "jmap_account": computed(lambda trial: trial.jmap.account),
    "push_url": computed(lambda trial: f"https://127.0.0.1:{trial.site.server.port('jmap_tls')}/"),
    "new_email": new_email("content"),
    "draft": new_email("outgoing", "{work}"),
    "asking": computed(lambda trial: data.mail(trial.site, fields=f"Disposition-Notification-To: {FAR}\r\n")),
    "asks_for_receipt": new_email("asking"),
    "upload": uploaded("{content}"),
    "script_upload": uploaded("keep;"),
    "own_identity": computed(
        lambda trial: next(one["id"] for one in trial.run(jmap("Identity/get"))["list"] if one["email"] == ALICE)
    ),
}
SERVER: dict[str, object] = {
    "now": computed(lambda _: time.time_ns() // 1000),
    "task": Thing(pick(task("POST tasks", {"kind": "recount", "subject": BOB}), "id")),
    "failed_task": computed(fail_a_task),
    "letter": Thing(python(fail_a_webhook), [admin("DELETE dead-letters/{letter}")]),
    "checkpoint": created("POST checkpoints", remove="DELETE checkpoints/{checkpoint}"),
    "staging": created("POST backup/staging", remove="DELETE backup/staging/{staging}"),
    "account_id": Thing(pick(admin("GET users/{address}"), "account")),
}
THINGS = DIRECTORY | ACCESS | MAIL | JMAP | SERVER
