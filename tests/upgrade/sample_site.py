"""Adds to the sample mail whatever else a feature level can store, reads all of it back, and tries its safeguards."""

import hashlib
import imaplib
import json

from support import control, totp
from support.backups import assert_sound, back_up, key_file
from support.console import call
from support.jmap import Jmap, basic
from support.jmap_sending import draft, send, settled
from support.patience import until
from support.sending import inbox, message, queued, submit
from support.server import PASSWORD
from support.sieve import put_script
from support.tasks import run_task
from support.vault import expunge, listed
from upgrade import sample_mail
from upgrade.sample_mail import ALICE, BOB, mail

FILTERED, GUARDED, HELD, AWAY, LEAVER = (
    f"{name}@example.org" for name in ("filtered", "guarded", "held", "away", "leaver")
)
BOSS, SUSPENDED = "boss@shop.example", "boss@firm.example"
STOLEN, PHISHED, STRICT = "stolen@office.example", "phished@office.example", "user@strict.example"
RULES = "- {name: doubt, stage: data, if: {body: doubtful}, then: {store: quarantine}}\n"
UPLOAD = b"the bytes of an upload"
# The long message is too large for a row of the queue.
QUEUED = {
    "deferred@example.net": message("deferred", body="It waits for its next attempt.\r\n"),
    "held@example.net": message("held", body="It waits for the operator.\r\n" * 12_000),
}
SCHEDULED = "scheduled@example.net"
MAIL_LOG = "mail-log?since_us=1"
JMAP_TYPES = ("Mailbox", "Email", "Identity", "EmailSubmission", "VacationResponse")
OF_SERVER = ("aliases", "drop-list", "forwards", "queue/mails", "quota", "repositories", "retention", "tenants")
OF_DOMAIN = ("", "/alias", "/dkim", "/dlp", "/drop-list", "/patterns", "/quota-cap", "/sending-limit")
OF_USER = ("", "/app-passwords", "/delegates", "/drop-list", "/folders", "/forward", "/identities", "/send-as")
OF_USER += ("/sending-limit", "/shares", "/sieve", "/tokens", "/totp", "/vacation", "/vault", "/journal")


def settings(server, relay):
    """The writer and every reader have these. The files that they name are in the frozen store."""
    (server.folder / "admin.token").write_text("0123456789abcdef" * 2)
    return {
        "admin.listen": f"127.0.0.1:{server.port('admin')}",
        "admin.token_file": server.folder / "admin.token",
        "admin.self_service_listen": f"127.0.0.1:{server.port('self_service')}",
        "auth.failure_delay": "0",
        "backup.directory": server.folder / "backup",
        "backup.interval": "0",
        "backup.max_age": "30 d",
        "content.accept_plain": "yes",
        "content.key_file": server.folder / "keys",
        "outbound.hold": "no",
        "outbound.relay": relay.address,
        "queue.retry_min": "4 h",
        "queue.retry_max": "4 h",
        "rules.file": server.folder / "rules.yaml",
    }


# ---- Writing ----


def fill_directory(server):
    for user in FILTERED, GUARDED, HELD, AWAY, LEAVER:
        server.add_user(user)
    server.add_domain("example.com")
    for command in (
        "domain-alias set example.com example.org",
        "dkim generate example.org --algorithm ed25519",
        "dlp set example.org secret top.secret --content",
        f"drop-list add spammer@example.net {FILTERED}",
        f"pattern set example.org ticket-[0-9]+ {FILTERED}",
        "quota default 2G 0",
        "quota cap example.org 10G 0",
        f"delegate grant {AWAY} {FILTERED}",
        f"forward copy {AWAY} {FILTERED}",
        f"vacation set {AWAY} --text Away",
        f"identity add {ALICE} team@example.org Team",
    ):
        server.ctl(*command.split())
    put_script(server, "discard;", FILTERED, "unused", activate=False)
    put_script(server, 'require "fileinto"; fileinto "Archive";', FILTERED)
    return {
        "app_password": server.ctl_json("app-password", "create", FILTERED, "phone")["password"],
        "user_token": server.ctl_json("user-token", "create", FILTERED, "phone")["token"],
        "read_token": server.ctl_json("token", "create", "monitoring", "read")["token"],
    }


def fill_queue(server, relay):
    relay.replies["*"] = "450 4.2.0 Later"
    for recipient, content in QUEUED.items():
        submit(server, recipient, content)
    until(lambda: [row["state"] for row in queued(server)] == ["deferred"] * len(QUEUED))
    server.ctl("queue", "hold", "--recipient", "held@example.net")
    submit(server, SCHEDULED, options=["HOLDFOR=86400"])
    server.deliver(message("quarantined", "dora@example.net", "doubtful\r\n"), HELD)


def fill_level_2(server):
    server.deliver(mail("evidence"), HELD)
    server.ctl("domain", "sending-limit", "example.org", "500")
    server.ctl("retention", "hold", HELD)
    server.ctl("retention", "expire", "example.org", r"\Trash", "30")
    with server.imap(HELD) as client:
        expunge(client)
    offer = server.ctl_json("totp", "offer", GUARDED)
    server.ctl("totp", "enable", GUARDED, offer["key"], totp.code(offer["secret"], now=wall_clock(server)))
    return {"totp": offer["secret"]}


def fill_level_3(server):
    return {"recovery_code": server.ctl_json("totp", "recovery-codes", GUARDED)["codes"][0]}


def fill_level_4(server):
    server.ctl("alias", "set", "board@example.org", LEAVER, HELD)
    server.ctl("user", "leave", LEAVER)
    return {
        "smtp_password": server.ctl_json("app-password", "create", FILTERED, "scanner", "--only", "smtp")["password"]
    }


def fill_level_5(server):
    for name, user in ("shop", BOSS), ("firm", SUSPENDED):
        server.ctl("tenant", "add", name, f"{name}.example")
        server.add_user(user)
        server.deliver(mail(f"for-{name}"), user)
    server.ctl("tenant", "limit", "shop", "--users", "1")
    server.ctl("tenant", "suspend", "firm")
    return {"tenant_token": server.ctl_json("token", "create", "shop", "admin", "--tenant", "shop")["token"]}


def fill_level_6(server):
    server.ctl("tenant", "add-admin", "shop", BOSS)
    server.ctl("tenant", "limit", "shop", "--quota-cap", "1G")
    return {}


def fill_level_8(server):
    server.ctl("user", "send-as", FILTERED, "example.org")
    return {}


def fill_level_9(server):
    for domain in "office.example", "strict.example":
        server.add_domain(domain)
    for user in STOLEN, PHISHED, STRICT:
        server.add_user(user)
    server.ctl("totp", "require", "strict.example")
    server.ctl("user", "lockdown", STOLEN)
    server.ctl("alias", "set", "all@office.example", "users:@office.example")
    kept, closed = (server.ctl_json("throwaway", "create", PHISHED, note)["address"] for note in ("kept", "closed"))
    server.ctl("throwaway", "close", PHISHED, closed)

    server.deliver(message("invoice", "bank@example.net"), PHISHED)
    search = server.ctl_json("mail", "search", "office.example", "from:bank@example.net")["search"]
    server.ctl("mail", "recall", search)
    return {"throwaway": kept, "closed_throwaway": closed, "search": search}


FILLERS = {2: fill_level_2, 3: fill_level_3, 4: fill_level_4, 5: fill_level_5, 6: fill_level_6, 8: fill_level_8}
FILLERS[9] = fill_level_9


def fill(server, level, relay):
    """The sample mail is stored plain, and the rest compressed and encrypted. Returns what a reader must know."""
    (server.folder / "rules.yaml").write_text(RULES)
    key_file(server.folder / "keys")
    encrypting = server.settings | settings(server, relay) | {"content.compression": "zstd"}
    server.settings = encrypting | {"content.compression": "none"}
    del server.settings["content.key_file"], server.settings["content.accept_plain"]
    sample_mail.fill(server.start())
    server.settle()

    server.settings = encrypting
    server.restart().deliver(mail("encrypted", 7000))
    secrets = fill_directory(server)
    alice = Jmap(server, ALICE)
    settled(alice, send(alice, draft(alice, BOB)))
    upload = alice.upload(UPLOAD)["blobId"]
    fill_queue(server, relay)
    for since, filler in FILLERS.items():
        if level >= since:
            secrets |= filler(server)
    read(server)  # The first read creates each user's default identity.
    back_up(server.settle())
    recorded = {"level": level, "secrets": secrets, "upload": upload, "backup": read(server.settle())}

    sample_mail.fill_more(server)
    return recorded | {"data": read(server.settle())}


def wall_clock(server):
    return server.clock.now() + server.clock.shared[1]


# ---- Reading ----


def read_routes(server):
    """Returns {path: body}. The body of a refusal is its status, and content is its SHA-256."""
    found = {}

    def get(path):
        status, text = control.request(server.data, "GET", f"/v1/{path}")
        if status != 200:
            found[path] = status
        elif "/content" in path:
            found[path] = hashlib.sha256(text.encode()).hexdigest()
        else:
            found[path] = json.loads(text)
        return found[path]

    for path in (*OF_SERVER, "tokens", MAIL_LOG):
        get(path)
    for domain in [one["name"] for one in get("domains")["domains"]]:
        for path in OF_DOMAIN:
            get(f"domains/{domain}{path}")
    for user in [one["address"] for one in get("users")["users"]]:
        for path in OF_USER:
            get(f"users/{user}{path}")
        for script in found[f"users/{user}/sieve"]["scripts"]:
            get(f"users/{user}/sieve/{script['name']}")
        for one in get(f"users/{user}/messages?mailbox=INBOX")["messages"]:
            get(f"users/{user}/messages/{one['uid']}/content?mailbox=INBOX")
    # The queue is listed by the time of the next attempt, which a restore changes.
    found["queue/mails"]["recipients"].sort(key=lambda row: row["id"])
    for row in found["queue/mails"]["recipients"]:
        get(f"queue/mails/{row['id']}")
    for one in get("repositories/quarantine/mails")["mails"]:
        get(f"repositories/quarantine/mails/{one['id']}")
        get(f"repositories/quarantine/mails/{one['id']}/content")
    return found


def read(server):
    found = sample_mail.read(server)
    found["admin"]["routes"] = read_routes(server)
    alice = Jmap(server, ALICE)
    found["jmap"] = {name: alice.call(f"{name}/get") for name in JMAP_TYPES}
    return found


# ---- Safeguards ----


def is_refused(log_in, *credentials):
    try:
        log_in(*credentials).logout()
    except imaplib.IMAP4.error as error:
        return "AUTHENTICATIONFAILED" in str(error) or "CONTACTADMIN" in str(error)
    return False


def try_credentials(server, recorded):
    secrets, admin = recorded["secrets"], server.port("admin")
    assert not is_refused(server.imap, FILTERED, secrets["app_password"])
    assert is_refused(server.imap, sample_mail.CAROL)
    assert Jmap(server, FILTERED, token=secrets["user_token"]).session["username"] == FILTERED
    assert call(admin, f"Bearer {secrets['read_token']}", "GET", "/v1/domains")[0] == 200
    assert call(admin, f"Bearer {secrets['read_token']}", "POST", "/v1/domains", {"name": "new.example"})[0] == 403
    if recorded["level"] >= 4:
        assert is_refused(server.imap, FILTERED, secrets["smtp_password"]) and is_refused(server.imap, LEAVER)
        server.submission(FILTERED, secrets["smtp_password"]).quit()


def try_second_factor(server, recorded):
    def status(code):
        return call(server.port("self_service"), basic(GUARDED), "GET", "/v1/caller", code=code)[0]

    assert status(None) == 401 and is_refused(server.imap, GUARDED)
    assert status(totp.code(recorded["secrets"]["totp"], now=wall_clock(server))) == 200
    if code := recorded["secrets"].get("recovery_code"):
        assert [status(code), status(code)] == [200, 401]


def try_legal_hold(server):
    """It keeps deleted mail for longer than the vault does. This moves the server's clock."""
    assert "legal hold" in server.ctl("vault", "purge", HELD, "--all", check=False).stderr
    assert listed(server, account=ALICE)
    server.settings["tests.clock_ahead"] = "40 d"
    server.reload()
    server.ctl("clock", "accept")
    run_task(server, "gc")
    assert not listed(server, account=ALICE)
    assert "Subject: evidence" in server.ctl("vault", "export", HELD, "-").stdout


def try_tenants(server, recorded):
    def ask(*request):
        return call(server.port("admin"), f"Bearer {recorded['secrets']['tenant_token']}", *request)

    assert [ask("GET", f"/v1/users/{user}")[0] for user in (BOSS, ALICE, SUSPENDED)] == [200, 403, 403]
    assert "limit" in str(ask("POST", "/v1/users", {"address": "second@shop.example", "password": PASSWORD}))
    assert is_refused(server.imap, SUSPENDED) and not is_refused(server.imap, BOSS)


def try_level_9(server, recorded):
    secrets = recorded["secrets"]
    assert is_refused(server.imap, STOLEN) and is_refused(server.imap, STRICT)
    assert not inbox(server, PHISHED)
    with server.smtp() as client:
        client.ehlo("mx.example.net")
        client.mail("dora@example.net")
        addresses = secrets["throwaway"], secrets["closed_throwaway"], "all@office.example"
        assert [client.rcpt(address)[0] for address in addresses] == [250, 550, 550]

    with server.submission(PHISHED) as client:
        client.sendmail(PHISHED, "all@office.example", message("to all", PHISHED))
    assert [one["Subject"] for one in inbox(server, PHISHED, 1)] == ["to all"]


def try_delivery(server):
    """The forward, the pattern and the domain alias lead to the script, and the drop list stops its sender."""
    for recipient in AWAY, "ticket-7@example.org", "filtered@example.com":
        server.deliver(message(recipient, "dora@example.net"), recipient)
    with server.smtp() as client:
        client.ehlo("mx.example.net")
        client.mail("spammer@example.net")
        assert client.rcpt(FILTERED)[0] == 550
    assert len(inbox(server, FILTERED, 3, "Archive")) == 3 and not inbox(server, FILTERED)

    server.ctl("repository", "release", "quarantine", "--all")
    assert [one["Subject"] for one in inbox(server, HELD, 1)] == ["quarantined"]


def try_queue(server, relay):
    assert not relay.mails
    for recipient in QUEUED:
        server.ctl("queue", "release", "--recipient", recipient)
        server.ctl("queue", "flush", "--recipient", recipient)
    until(lambda: [row["recipient"] for row in queued(server)] == [SCHEDULED], shows=lambda: queued(server))
    assert relay.recipients() == sorted(QUEUED)
    for sent in relay.mails:
        [recipient] = sent.recipients
        assert sent.content.endswith(QUEUED[recipient].partition(b"\r\n\r\n")[2])


def try_safeguards(server, recorded, relay):
    try_credentials(server, recorded)
    if recorded["level"] >= 2:
        try_second_factor(server, recorded)
    if recorded["level"] >= 5:
        try_tenants(server, recorded)
    if recorded["level"] >= 9:
        try_level_9(server, recorded)
    try_queue(server, relay)
    try_delivery(server)
    if recorded["level"] >= 2:
        try_legal_hold(server)


def assert_upgraded(server, recorded, relay):
    assert server.metric("feature_level_enabled") >= 8
    found, alice = read(server), Jmap(server, ALICE)
    # On a shared store, a quiet account gets an empty commit, which gives these a new state without any change.
    for name in "Mailbox", "Email":
        state = found["jmap"][name]["state"] = recorded["data"]["jmap"][name]["state"]
        changes = alice.call(f"{name}/changes", sinceState=state)
        assert changes["created"] == changes["updated"] == changes["destroyed"] == [], changes
    # A page of the mail log ends after a time limit. Level 1 counts sent recipients only in memory.
    ignored = ["next"] + ["sent_today"] * (recorded["level"] == 1)
    sample_mail.assert_same(found, recorded["data"], ignored)
    assert alice.download(recorded["upload"]) == UPLOAD
    sample_mail.assert_healthy_and_writable(server, recorded["data"])
    if search := recorded["secrets"].get("search"):
        hits = control.get(server.data, f"/v1/mail-searches/{search}/hits")["hits"]
        assert [hit["address"] for hit in hits] == [PHISHED]
    try_safeguards(server, recorded, relay)
    assert_sound(server)
