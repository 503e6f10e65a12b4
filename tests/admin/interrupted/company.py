"""The data that the examples change, and the names by which they are read back."""

import base64
import zlib
from dataclasses import dataclass, field

from support import control
from support.server import PASSWORD

ALICE, BOB, CAROL, BOSS = "alice@example.org", "bob@example.org", "carol@example.org", "boss@shop.test"
NEWCOMER = "new@example.org"  # free at first
TEAM = "team@example.org"
CALENDAR_OWNER = "01900000-0000-7000-8000-000000000001"
PLAIN_DOMAIN, NEW_DOMAIN = "unused.test", "new.test"
NEW_PASSWORD = "another password"
# Each view tries passwords that are wrong.
ANY_NUMBER_OF_GUESSES = {f"auth.failures_per_{what}": 0 for what in ("name", "address", "user")}
ANY_NUMBER_OF_GUESSES["auth.failure_delay"] = "0 ms"
RULES = """\
- name: suspicious
  stage: data
  if: {sender: suspect@example.net}
  then: {store: quarantine}
"""


def mail(name, to=ALICE, author="sender@example.net", fields=""):
    """Each name gives another size, by which a check finds the mail wherever it has gone."""
    head = f"From: {author}\r\nTo: {to}\r\n{fields}Subject: {name}\r\nMessage-ID: <{name}@example.net>\r\n\r\n"
    return head + "x" * (zlib.crc32(name.encode()) % 900) + "\r\n"


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def settings(server):
    (server.folder / "rules.yml").write_text(RULES)
    return {
        "log.level": "warning",
        "outbound.enabled": "yes",
        "outbound.hold": "yes",
        "smtp.mx_checks": "no",
        "imap.acl_within_domain": "no",
        "accounts.quota_admin": "postmaster",
        "managesieve.listen": f"127.0.0.1:{server.port('managesieve')}",
        "rules.file": server.folder / "rules.yml",
        "export.directory": server.folder,
        "backup.required": "no",
        "commit.resolve_budget": "10 ms",
        "dkim.key_for_new_domains": "no",  # an RSA key takes longer than a whole check
        **ANY_NUMBER_OF_GUESSES,
        "admin.failure_delay": "0 ms",
        "search.small_account": 100,
        "usage.delay": "0",
        "tasks.poll_interval": "50 ms",
    }


@dataclass
class Company:
    """Ids that the server has made, for the examples' paths."""

    ids: dict = field(default_factory=dict)
    passwords: list = field(default_factory=lambda: [PASSWORD, NEW_PASSWORD])


def furnish_domain(do, domain):
    do("POST", f"domains/{domain}/dkim", {"selector": "one", "algorithm": "ed25519"})
    do("POST", f"domains/{domain}/dkim", {"selector": "two", "algorithm": "ed25519"})
    do("PUT", f"domains/{domain}/drop-list/denied@example.net")
    do("PUT", f"domains/{domain}/allow-list/allowed@example.net")
    do("PUT", f"domains/{domain}/dlp/cards", {"expression": "4111", "content": True})
    do("PUT", f"domains/{domain}/sending-limit", {"recipients": 500})
    do("PUT", f"domains/{domain}/quota-cap", {"bytes": 10**9, "count": 0})
    do("PUT", f"retention/{domain}/rules", {"mailbox": "Junk", "older_than_s": 10**7})
    return do("POST", "tokens", {"name": domain, "role": "admin", "domain": domain})["id"]


def furnish_alice(server, company):
    do, ids, alice = server.do, company.ids, f"users/{ALICE}"
    for folder in ("Work/Old", "Gone"):
        do("POST", f"{alice}/folders", {"path": folder})
    for folder, names in {
        "INBOX": ["in-1", "in-2"],
        "Work": ["work-1", "work-2"],
        "Gone": ["gone-1", "gone-2"],
    }.items():
        for name in names:
            message = {"mailbox": folder, "content": encoded(mail(name)), "received_us": 10**15}
            do("POST", f"{alice}/messages", message)
    do("DELETE", f"{alice}/folders?path=Gone")
    ids["deleted"] = server.settle().do("GET", f"{alice}/vault")["messages"][0]["id"]

    app_password = do("POST", f"{alice}/app-passwords", {"name": "phone"})
    ids["app_password"] = app_password["id"]
    company.passwords.append(app_password["password"])
    ids["user_token"] = do("POST", f"{alice}/tokens", {"name": "script"})["id"]
    ids["identity"] = do("POST", f"{alice}/identities", {"email": TEAM, "name": "Team"})["id"]
    do("PUT", f"{alice}/sieve/main", {"source": "keep;", "activate": True})
    do("PUT", f"{alice}/sieve/file", {"source": 'require "fileinto"; fileinto "Archive";'})
    do("PUT", f"{alice}/vacation", {"enabled": False, "text": "Away"})
    do("PUT", f"{alice}/forward", {"targets": [CAROL], "keep_copy": True})
    do("PUT", f"{alice}/delegates/{BOB}")
    do("PUT", f"{alice}/shares/{BOB}", {"access": "write", "send_as": True})
    do("PUT", f"{alice}/drop-list/denied@example.net")
    do("PUT", f"{alice}/allow-list/allowed@example.net")
    do("PUT", f"{alice}/sending-limit", {"recipients": 50})
    do("PUT", "sieve-quota", {"bytes": 90_000})
    do("PUT", f"{alice}/sieve-quota", {"bytes": 80_000})
    do("PUT", f"{alice}/quota", {"bytes": 10**8, "count": 0})
    do("PUT", f"retention/{ALICE}/rules", {"mailbox": "Trash", "older_than_s": 10**7})


def found(server):
    do, company = server.do, Company()
    for domain in ("example.org", PLAIN_DOMAIN, "spelling.test"):
        do("POST", "domains", {"name": domain})
    do("POST", "tenants", {"name": "shop", "domains": ["shop.test", "shop-two.test"]})
    for user in (ALICE, BOB, CAROL, BOSS):
        do("POST", "users", {"address": user, "password": PASSWORD})
    do("PUT", f"aliases/{TEAM}", {"targets": [ALICE, BOB]})
    do("PUT", "aliases/postmaster@example.org", {"targets": [BOB]})
    do("PUT", "domains/spelling.test/alias", {"target": "example.org"})
    do("PUT", "domains/example.org/patterns", {"pattern": "sales-.*", "target": ALICE})
    do("PUT", "drop-list/denied@example.net")
    do("PUT", "allow-list/allowed@example.net")

    furnish_domain(do, "example.org")
    company.ids["token"] = furnish_domain(do, PLAIN_DOMAIN)
    do("POST", "tokens", {"name": "shop", "role": "admin", "tenant": "shop"})
    furnish_alice(server, company)
    do("PUT", f"users/{BOB}/acl?mailbox=Archive", {"identifier": ALICE, "rights": "lrswipte"})
    do("POST", f"users/{BOB}/messages", {"mailbox": "Archive", "content": encoded(mail("bobs")), "received_us": 10**15})

    for number, user in enumerate((ALICE, ALICE, BOSS)):
        do("POST", f"users/{user}/send", {"content": encoded(mail(f"out-{number}", "far@example.net", user))})
    server.deliver(mail("suspect"), sender="suspect@example.net")
    company.ids["kept"] = do("GET", "repositories/quarantine/mails")["mails"][0]["id"]
    return company


def found_old_server(old):
    old.server.settings |= ANY_NUMBER_OF_GUESSES
    old.server.restart()
    old.add_user(NEWCOMER)
    # It is not restored between trials, so it must not keep the mail that a check relays to it.
    script = {"source": "discard;", "activate": True}
    control.succeed(old.server.data, "PUT", f"/v1/users/{NEWCOMER}/sieve/main", script)
    with old.imap(NEWCOMER) as client:
        client.create("Work")
        for folder in ("INBOX", "Work"):
            assert (
                client.append(folder, None, '"01-Jan-2020 00:00:00 +0000"', mail(f"old-{folder}").encode())[0] == "OK"
            )
    return old
